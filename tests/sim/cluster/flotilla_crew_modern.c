/* The protocol "consumer" (KIP-848): heartbeats alone. The coordinator says what each member shall have; a
 * member lets go of the rest, says so with its next heartbeat, and only then others get it. */
#include "common/base/uuid.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "tests/sim/cluster/flotilla_crew_private.h"

enum { JOINS = 0, LEAVES = -1, LEAVES_FOR_A_WHILE = -2, MODERN_SESSION_MS = 4000 };
enum { GHOST_MS = 10000 /* a request that nobody answered may be obeyed so much later */ };

/* ---- the judge --------------------------------------------------------------------------------- */

void judge_given(struct hand *m, int partition)
{
    struct crew *c = m->crew;
    uint64_t now_ms = sim_now_ms(c->sim);
    bool is_old =
        m->sent_ms + m->speaks->patience_ms <= now_ms; /* perhaps it hung, and reads now */
    for (const struct hand *o = c->members; o < c->members + CREW; o++) {
        if (o == m || !o->is_on || (o->mine >> partition & 1u) == 0 ||
            o->heard_ms + o->speaks->patience_ms <= now_ms)
            continue;
        if (is_old) return;
        BROKEN(m, "partition %d is given to %s, and %s has it", partition, m->id, o->id);
    }
    c->places[partition].owner = m->number;
    c->places[partition].owner_ms = now_ms;
}

void judge_commit_of_given(struct hand *m)
{
    for (int p = 0; p < CREW_PARTITIONS; p++) {
        const struct place *at = &m->crew->places[p];
        if ((m->mine >> p & 1u) != 0 && at->owner != m->number && m->sent_ms > at->owner_ms)
            BROKEN(m, "%s commits partition %d, which is another's by now", m->id, p);
    }
}

/* Another member has the instance id, or had it and its session is not over. A new coordinator starts
 * every session again. */
static void a_name_is_taken_by_somebody(struct hand *m)
{
    const struct crew *c = m->crew;
    uint64_t now_ms = sim_now_ms(c->sim);
    bool is_coordinator_new = desk_post(m)->unsteady_ms + MODERN_SESSION_MS + SLACK_MS > m->sent_ms;
    bool is_taken = c->named_ms != 0 &&
                    (c->named_ms + MODERN_SESSION_MS + GHOST_MS > now_ms || is_coordinator_new);
    for (const struct hand *o = c->members; o < c->members + CREW; o++)
        is_taken |= o != m && o->is_on && o->instance != NULL;
    if (m->instance == NULL || !is_taken)
        BROKEN(m, "%s is refused for its name, and nobody else has it", m->id);
}

/* P14: a new coordinator goes on with it. */
static void an_epoch_is_committed_before_it_is_told(struct hand *m, int32_t epoch)
{
    struct committed is;
    if (desk_committed(m, &is) && is.generation < epoch)
        BROKEN(m, "%s is told epoch %d, and %d is committed", m->id, epoch, is.generation);
}

/* One answer may be lost. Who is farther behind may use what is another's by now. */
static void who_was_left_behind_does_not_go_on(struct hand *m)
{
    if (m->says_old_epoch)
        BROKEN(m, "%s goes on in epoch %d, and was in %d and %d since", m->id, m->epochs_before[1],
               m->epochs_before[0], m->generation);
}

/* Others wait for those partitions. */
static void who_does_not_let_go_in_time_is_out(struct hand *m)
{
    if (m->clings_to != 0 && m->sent_ms > m->told_ms + REBALANCE_MS + SLACK_MS &&
        desk_is_steady_since(m, m->told_ms))
        BROKEN(m, "%s has not let go in its rebalance timeout, and is a member still", m->id);
}

/* ---- heartbeats -------------------------------------------------------------------------------- */

static void on_beaten(struct kafka_request *r, enum status result, struct reader *body);

static void send_heartbeat(struct hand *m, int32_t epoch,
                           void (*cb)(struct kafka_request *r, enum status result,
                                      struct reader *body))
{
    struct writer w;
    struct consumer_group_heartbeat_request q;
    struct slice topics[] = { slice_of_text(m->crew->topic), slice_of_text("never-made") };
    int32_t partitions[CREW_PARTITIONS];
    struct consumer_group_heartbeat_topic_partitions mine = { .topic_id = m->topic_id,
                                                              .partitions.at = partitions };
    kafka_begin(m->k, &m->request, m->coordinator, API_CONSUMER_GROUP_HEARTBEAT, &w);
    consumer_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text(m->crew->group);
    q.member_id = slice_of_text(m->id);
    q.member_epoch = epoch;
    q.instance_id = slice_of_text(m->instance);
    if (m->is_news) { /* else it is as it was */
        for (int32_t p = 0; p < CREW_PARTITIONS; p++)
            if ((m->mine >> p & 1u) != 0) partitions[mine.partitions.n++] = p;
        q.rebalance_timeout_ms = REBALANCE_MS;
        q.subscribed_topic_names = (struct string_array){ .at = topics, .n = 1u + m->wishes % 2 };
        q.topic_partitions =
            (struct consumer_group_heartbeat_topic_partitions_array){ .at = &mine,
                                                                      .n = mine.partitions.n > 0 };
    }
    consumer_group_heartbeat_request_encode(&w, m->request.version, &q);
    m->sent_ms = sim_now_ms(m->crew->sim);
    kafka_send(&m->request, &w, KAFKA_ANSWER_MS, cb);
}

static void join(struct hand *m)
{
    if (m->id[0] == '\0') snprintf(m->id, sizeof m->id, "hand%d-%" PRIu64, m->number, ++m->lives);
    hand_drop(m);
    m->is_news = true;
    m->says_old_epoch = false;
    m->generation = m->epochs_before[0] = m->epochs_before[1] = 0;
    send_heartbeat(m, JOINS, on_beaten);
}

static void beat(struct hand *m)
{
    if (m->clings_to != 0 && !hand_is_busy(m)) {
        m->mine &= ~m->clings_to;
        m->clings_to = 0;
        m->is_news = true;
    }
    if (hand_has_whim(m, 15)) { /* one topic more, or less: a new epoch for all */
        m->wishes++;
        m->is_news = true;
    }
    /* As a heartbeat does that was held up on its way for long. */
    m->says_old_epoch = m->epochs_before[1] != 0 && hand_has_whim(m, 20);
    send_heartbeat(m, m->says_old_epoch ? m->epochs_before[1] : m->generation, on_beaten);
}

static void enter_epoch(struct hand *m, int32_t epoch)
{
    if (epoch == m->generation) return;
    m->crew->generations++;
    m->epochs_before[1] = m->epochs_before[0];
    m->epochs_before[0] = m->generation;
    m->generation = epoch;
}

/* It has much to finish first, and commits meanwhile. */
static void cling(struct hand *m, uint32_t revoked)
{
    if (revoked != 0 && m->clings_to == 0) {
        if (!hand_has_whim(m, 3)) return;
        hand_get_busy(m);
        m->told_ms = sim_now_ms(m->crew->sim);
    }
    m->clings_to = revoked;
}

/* It goes on with what it may keep, and says so. */
static void take(struct hand *m, const struct consumer_group_heartbeat_assignment *a)
{
    uint32_t given = 0;
    for (uint32_t i = 0; i < a->topic_partitions.n; i++) {
        const struct consumer_group_heartbeat_topic_partitions *t = &a->topic_partitions.at[i];
        m->topic_id = t->topic_id;
        for (uint32_t k = 0; k < t->partitions.n; k++) given |= 1u << t->partitions.at[k];
    }
    for (int p = 0; p < CREW_PARTITIONS; p++)
        if (((given & ~m->mine) >> p & 1u) != 0) judge_given(m, p);
    if ((given & ~m->mine) != 0) m->has_positions = false;
    cling(m, m->mine & ~given);
    m->is_news = (given | m->clings_to) != m->mine;
    m->mine = given | m->clings_to;
}

static void on_beaten(struct kafka_request *r, enum status result, struct reader *body)
{
    struct hand *m = CONTAINER_OF(r, struct hand, request);
    struct consumer_group_heartbeat_response a;
    struct arena arena;
    if (result != STATUS_OK) m->is_news = true; /* who knows what it heard */
    if (!hand_hears(m, result)) return;
    arena_init(&arena, MIB(1));
    consumer_group_heartbeat_response_decode(body, r->version, &arena, &a);
    int16_t error = a.error_code;
    if (a.heartbeat_interval_ms * 2 > MODERN_SESSION_MS)
        BROKEN(m, "one heartbeat that is lost ends a session: they come every %d ms",
               a.heartbeat_interval_ms);
    if (error == KAFKA_NONE) {
        an_epoch_is_committed_before_it_is_told(m, a.member_epoch);
        who_was_left_behind_does_not_go_on(m);
        who_does_not_let_go_in_time_is_out(m);
        enter_epoch(m, a.member_epoch);
        m->is_news = false;
        if (a.assignment != NULL) take(m, a.assignment);
        if (m->clings_to == 0 && !desk_was_deposed(m))
            m->heard_ms = m->sure_ms = m->sent_ms; /* else its time runs */
    }
    hand_decoded(m, body, &arena);
    if (!crew_modern.obey(m, error)) return;
    if (m->mine != 0 && !m->has_positions)
        hand_go_on(m, FETCH, 0);
    else
        hand_rest(m);
}

static void on_left(struct kafka_request *r, enum status result, struct reader *body)
{
    hand_turn_off(CONTAINER_OF(r, struct hand, request));
}

static void leave(struct hand *m)
{
    m->is_news = false;
    send_heartbeat(m, m->instance != NULL ? LEAVES_FOR_A_WHILE : LEAVES, on_left);
}

static bool obey(struct hand *m, int16_t error)
{
    switch (error) {
    case KAFKA_NONE: return true;
    case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
    case KAFKA_NOT_COORDINATOR:
        m->is_news = true;
        hand_go_on(m, FIND, KAFKA_RETRY_MS);
        return false;
    case KAFKA_STALE_MEMBER_EPOCH: /* of a commit: its next heartbeat tells it the new one */
        hand_go_on(m, WORK, 0);
        return false;
    case KAFKA_UNKNOWN_MEMBER_ID:
    case KAFKA_FENCED_MEMBER_EPOCH:
    case KAFKA_GROUP_ID_NOT_FOUND:
        if (error == KAFKA_UNKNOWN_MEMBER_ID) who_is_heard_in_time_stays(m);
        hand_drop(m);
        hand_go_on(m, JOIN, 0);
        return false;
    case KAFKA_UNRELEASED_INSTANCE_ID:
    case KAFKA_FENCED_INSTANCE_ID:
        a_name_is_taken_by_somebody(m);
        m->was_fenced = true;
        hand_turn_off(m);
        return false;
    default: BROKEN(m, "a member is answered with error %d when it %s", error, hand_does(m));
    }
}

const struct crew_speaks crew_modern = {
    .join = join,
    .beat = beat,
    .leave = leave,
    .obey = obey,
    .judge_commit = judge_commit_of_given,
    .commit_version = 9,
    .session_ms = MODERN_SESSION_MS,
    .patience_ms =
        REBALANCE_MS, /* its session is longer: it can be told to let go and not hear it */
};
