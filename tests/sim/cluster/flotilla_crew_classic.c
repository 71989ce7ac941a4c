/* The classic protocol: JoinGroup, SyncGroup, Heartbeat, LeaveGroup. One member leads, and gives each partition
 * to somebody else in each generation. */
#include "proto/gen/consumer_assignment.h"
#include "proto/gen/heartbeat.h"
#include "proto/gen/join_group.h"
#include "proto/gen/leave_group.h"
#include "proto/gen/sync_group.h"
#include "tests/sim/cluster/flotilla_crew_private.h"

enum { GHOST_MS = 10000 /* a request that nobody answered may be obeyed so much later */ };

/* ---- the judge --------------------------------------------------------------------------------- */

static void a_partition_has_one_owner(struct hand *m, int partition)
{
    struct crew *c = m->crew;
    struct owner *o = &c->owners[m->generation % GENERATIONS][partition];
    bool is_same = strcmp(o->id, m->id) == 0 || (m->instance != NULL && o->member >= 0 &&
                                                 c->members[o->member].instance != NULL);
    if (o->generation == m->generation && o->member >= 0 && !is_same)
        BROKEN(m, "partition %d has two owners in generation %d: %s and %s", partition,
               m->generation, o->id, m->id);
    o->generation = m->generation;
    o->member = m->number;
    snprintf(o->id, sizeof o->id, "%s", m->id);
}

/* Among modern members each has an epoch of its own. */
static void judge_owner(struct hand *m, int partition)
{
    if (m->crew->protocol == CREW_MIXED)
        judge_given(m, partition);
    else
        a_partition_has_one_owner(m, partition);
}

static void who_was_succeeded_commits_nothing(struct hand *m)
{
    const struct crew *c = m->crew;
    if (c->protocol == CREW_MIXED) {
        judge_commit_of_given(m);
        return;
    }
    if (m->generation < c->generation && m->sent_ms > c->generation_ms)
        BROKEN(m, "generation %d commits when %d is assigned", m->generation, c->generation);
    /* A later coordinator knows the successor only if that has got an assignment. */
    bool knows_successor = c->is_taker_stored || desk_post(m)->opened_ms < c->taken_ms;
    if (m->instance != NULL && m->joined_ms < c->taken_asked_ms && m->sent_ms > c->taken_ms &&
        knows_successor)
        BROKEN(m, "a static member commits that was replaced: %s", m->id);
}

/* Its id is stored with its first assignment. Until then it may be lost with its coordinator, as in Kafka:
 * the next one knows the id before it. */
static bool may_be_unknown(const struct hand *m)
{
    desk_post(m); /* as it is now */
    return m->heard_ms <= m->joined_ms && m->joined_ms <= m->crew->moved_ms + JOIN_ANSWER_MS;
}

static void nobody_is_fenced_by_nobody(struct hand *m)
{
    const struct crew *c = m->crew;
    bool is_wanted =
        (c->ghost_ms != 0 && c->ghost_ms + GHOST_MS > sim_now_ms(c->sim)) || may_be_unknown(m);
    for (const struct hand *o = c->members; o < c->members + CREW; o++)
        if (o != m && o->asked_ms != 0 && o->asked_ms + GHOST_MS > m->asked_ms) is_wanted = true;
    if (m->instance == NULL || !is_wanted)
        BROKEN(m, "%s is fenced, and no other has joined by its name", m->id);
}

/* Were it told to come again, it would take the name back, and so on for ever. */
static void who_was_replaced_is_fenced(struct hand *m)
{
    const struct post *p = desk_post(m);
    if (m->instance != NULL && p->holder[0] != '\0' && strcmp(p->holder, m->id) != 0 &&
        p->holder_ms < m->sent_ms)
        BROKEN(m, "%s was replaced by %s, and is not fenced", m->id, p->holder);
}

/* P14: a new coordinator goes on with it. */
static void an_assignment_is_committed_before_it_is_told(struct hand *m, struct slice assignment)
{
    struct committed is;
    if (!desk_committed(m, &is)) return;
    if (is.generation < m->generation)
        BROKEN(m, "%s is assigned in generation %d, and %d is committed", m->id, m->generation,
               is.generation);
    if (is.generation == m->generation && is.has_member && !slice_equal(is.assignment, assignment))
        BROKEN(m, "%s is assigned something else than what is committed", m->id);
}

/* P14: else a new coordinator would fence the static member that is back, in the name of the one before. */
static void who_joins_a_committed_generation_is_in_it(struct hand *m)
{
    struct committed is;
    if (desk_committed(m, &is) && is.generation == m->generation && !is.has_member &&
        desk_post(m)->opened_ms < m->sent_ms && desk_has(m))
        BROKEN(m, "%s has joined generation %d, which is committed without it", m->id,
               m->generation);
}

/* All the time since it came to an earlier generation than m's, at the same coordinator. */
static bool has_stayed_away(const struct hand *o, const struct hand *m)
{
    return o->is_on && o->step == WORK && o->generation < m->generation &&
           desk_post(o) == desk_post(m) && desk_is_steady_since(o, o->came_ms) &&
           desk_is_steady_since(m, m->sent_ms);
}

/* Nobody would assign, or nobody would read what is assigned. A static member keeps its place, not the lead. */
static void a_generation_is_of_those_who_came(struct hand *m, struct slice leader)
{
    const struct crew *c = m->crew;
    for (const struct hand *o = c->members; o < c->members + CREW; o++) {
        if (c->protocol == CREW_MIXED || !has_stayed_away(o, m)) continue;
        if (slice_equal_text(leader, o->id))
            BROKEN(m, "%s leads generation %d, and has not come to it", o->id, m->generation);
        for (uint32_t i = 0; o->instance == NULL && i < m->seen_n; i++)
            if (strcmp(m->seen[i], o->id) == 0)
                BROKEN(m, "%s is in generation %d, and has not come to it", o->id, m->generation);
    }
}

/* It has assigned. A commit before that is taken only if the generation is given up already. */
static void nothing_is_committed_while_partitions_change_hands(struct hand *m)
{
    if (m->has_committed_early && desk_post(m)->opened_ms < m->came_ms)
        BROKEN(m, "%s commits in generation %d before that is assigned", m->id, m->generation);
}

/* As clients do. True: nothing was wrong. */
static bool obey(struct hand *m, int16_t error)
{
    switch (error) {
    case KAFKA_NONE: return true;
    case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
    case KAFKA_NOT_COORDINATOR: hand_go_on(m, FIND, KAFKA_RETRY_MS); return false;
    case KAFKA_UNKNOWN_MEMBER_ID:
        who_is_heard_in_time_stays(m);
        who_was_replaced_is_fenced(m);
        m->id[0] = '\0';
        m->sure_ms = 0;
        hand_go_on(m, JOIN, 0);
        return false;
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_REBALANCE_IN_PROGRESS: hand_go_on(m, JOIN, 0); return false;
    case KAFKA_FENCED_INSTANCE_ID:
        nobody_is_fenced_by_nobody(m);
        m->was_fenced = true;
        hand_turn_off(m);
        return false;
    default: BROKEN(m, "a member is answered with error %d when it %s", error, hand_does(m));
    }
}

/* ---- JOIN -------------------------------------------------------------------------------------- */

static void on_joined(struct kafka_request *r, enum status result, struct reader *body);

static void join(struct hand *m)
{
    struct writer w;
    struct join_group_request q;
    /* A subscription to one topic; its last byte is for the assignor. */
    uint8_t wish[] = "\0\0\0\0\0\1\0\6orders\0\0\0\1";
    wish[sizeof wish - 1] = m->wishes;
    struct join_group_protocol turns = { slice_of_text("turns"), slice_of(wish, sizeof wish) };
    kafka_begin(m->k, &m->request, m->coordinator, API_JOIN_GROUP, &w);
    join_group_request_init(&q);
    q.group_id = slice_of_text(m->crew->group);
    q.session_timeout_ms = SESSION_MS;
    q.rebalance_timeout_ms = REBALANCE_MS;
    q.member_id = slice_of_text(m->id);
    q.group_instance_id = slice_of_text(m->instance);
    q.protocol_type = slice_of_text("consumer");
    q.protocols = (struct join_group_protocol_array){ .at = &turns, .n = 1 };
    join_group_request_encode(&w, m->request.version, &q);
    m->sent_ms = sim_now_ms(m->crew->sim);
    if (m->instance != NULL && m->id[0] == '\0') m->asked_ms = m->sent_ms;
    m->came_ms = m->sent_ms;
    m->had = m->has_positions ? m->mine : 0;
    hand_drop(m);
    kafka_send(&m->request, &w, JOIN_ANSWER_MS, on_joined);
}

/* Its subscription is another one: all have to come again, whatever they are doing. */
static void change_mind(struct hand *m)
{
    m->wishes++;
    hand_go_on(m, JOIN, 0);
}

static bool is_to_assign(const struct hand *m)
{
    return !m->skips && m->seen_n > 0;
}

static void go_on_in_generation(struct hand *m)
{
    m->has_committed_early = false;
    if (is_to_assign(m) && hand_has_whim(m, 10)) hand_get_busy(m);
    if (hand_has_whim(m, 12))
        change_mind(m);
    else /* at once: then what members say meets what is on its way into the ledger */
        hand_go_on(m, SYNC, m->crew->has_whims ? 0 : sim_random(m->crew->sim, STEP_MS));
}

static void on_joined(struct kafka_request *r, enum status result, struct reader *body)
{
    struct hand *m = CONTAINER_OF(r, struct hand, request);
    struct crew *c = m->crew;
    struct join_group_response a;
    struct arena arena;
    bool was_new = m->id[0] == '\0';
    if (result != STATUS_OK && m->instance != NULL) c->ghost_ms = sim_now_ms(c->sim);
    if (!hand_hears(m, result)) return;
    arena_init(&arena, MIB(1));
    join_group_response_decode(body, r->version, &arena, &a);
    if (a.error_code == KAFKA_NONE || a.error_code == KAFKA_MEMBER_ID_REQUIRED)
        slice_to_text(a.member_id, m->id, sizeof m->id);
    /* A repeated JoinGroup does not extend the time in which the member must send its SyncGroup. */
    bool owes_sync = a.generation_id == m->generation && m->synced_generation != m->generation;
    if (a.generation_id != m->generation + 1) m->had = 0; /* others may have moved on in them */
    m->generation = a.generation_id;
    m->skips = a.skip_assignment;
    m->seen_n = a.members.n;
    ASSERT(a.members.n <= SEEN);
    for (uint32_t i = 0; i < a.members.n; i++)
        slice_to_text(a.members.at[i].member_id, m->seen[i], sizeof m->seen[i]);
    int16_t error = a.error_code;
    if (error == KAFKA_NONE) a_generation_is_of_those_who_came(m, a.leader);
    hand_decoded(m, body, &arena);
    if (error == KAFKA_MEMBER_ID_REQUIRED) {
        hand_go_on(m, JOIN, 0);
        return;
    }
    if (!obey(m, error)) return;
    who_joins_a_committed_generation_is_in_it(m);
    if (!owes_sync) m->sure_ms = m->sent_ms;
    if (m->instance != NULL && was_new) {
        m->joined_ms = c->taken_ms = sim_now_ms(c->sim);
        c->taken_asked_ms = m->sent_ms;
        c->is_taker_stored = false;
    }
    go_on_in_generation(m);
}

/* ---- what members tell each other ---------------------------------------------------------------- */

static struct buf *assignment_of(const struct hand *m, uint32_t bits)
{
    struct consumer_assignment x;
    struct consumer_assignment_topic t = { .name = slice_of_text(m->crew->topic) };
    struct writer w;
    int32_t partitions[CREW_PARTITIONS];
    t.partitions.at = partitions;
    for (int32_t p = 0; p < CREW_PARTITIONS; p++)
        if ((bits >> p & 1u) != 0) partitions[t.partitions.n++] = p;
    consumer_assignment_init(&x);
    x.topics = (struct consumer_assignment_topic_array){ .at = &t, .n = bits != 0 };
    x.user_data = SLICE_NULL;
    writer_init(&w, NULL);
    consumer_assignment_encode(&w, 0, &x);
    return writer_finish_buf(&w);
}

static uint32_t bits_of(struct hand *m, struct slice assignment, struct arena *a)
{
    struct consumer_assignment x;
    struct reader rd = reader_of(assignment);
    uint32_t bits = 0;
    if (assignment.n == 0) return 0;
    consumer_assignment_decode(&rd, 0, a, &x);
    if (reader_done(&rd) != STATUS_OK) BROKEN(m, "%s gets an assignment that is none", m->id);
    for (uint32_t i = 0; i < x.topics.n; i++)
        for (uint32_t k = 0; k < x.topics.at[i].partitions.n; k++)
            bits |= 1u << x.topics.at[i].partitions.at[k];
    return bits;
}

/* ---- SYNC -------------------------------------------------------------------------------------- */

static void on_synced(struct kafka_request *r, enum status result, struct reader *body);

/* Some leaders do not name whom they give nothing. */
static void leave_one_out(struct hand *m)
{
    uint64_t out = sim_random(m->crew->sim, m->seen_n);
    memmove(m->seen[out], m->seen[--m->seen_n], ID_SIZE);
}

/* In each generation a partition is somebody else's, if there are others. */
static void send_sync(struct hand *m)
{
    struct writer w;
    struct sync_group_request q;
    struct sync_group_assignment assignments[SEEN];
    struct buf *shares[SEEN] = { NULL };
    uint32_t bits[SEEN] = { 0 };
    kafka_begin(m->k, &m->request, m->coordinator, API_SYNC_GROUP, &w);
    sync_group_request_init(&q);
    q.group_id = slice_of_text(m->crew->group);
    q.generation_id = m->generation;
    q.member_id = slice_of_text(m->id);
    q.group_instance_id = slice_of_text(m->instance);
    q.protocol_type = slice_of_text("consumer");
    q.protocol_name = slice_of_text("turns");
    if (is_to_assign(m)) {
        if (m->seen_n > 1 && hand_has_whim(m, 5)) leave_one_out(m);
        for (uint32_t p = 0; p < CREW_PARTITIONS; p++)
            bits[(p + (uint32_t)m->generation) % m->seen_n] |= 1u << p;
        for (uint32_t i = 0; i < m->seen_n; i++) {
            shares[i] = assignment_of(m, bits[i]);
            assignments[i] =
                (struct sync_group_assignment){ slice_of_text(m->seen[i]), buf_slice(shares[i]) };
        }
        q.assignments = (struct sync_group_assignment_array){ .at = assignments, .n = m->seen_n };
    }
    sync_group_request_encode(&w, m->request.version, &q);
    for (uint32_t i = 0; i < SEEN; i++) buf_unref(shares[i]);
    m->sent_ms = sim_now_ms(m->crew->sim);
    kafka_send(&m->request, &w, JOIN_ANSWER_MS, on_synced);
}

static void beat(struct hand *m);

/* Other threads of a client go on while one assigns: heartbeats, and commits by the clock. */
static void sync(struct hand *m)
{
    uint32_t had = m->had;
    m->had = 0;
    if (had != 0 && is_to_assign(m) && m->crew->protocol == CREW_CLASSIC && hand_has_whim(m, 4))
        hand_commit(m, had);
    else if (hand_is_busy(m))
        beat(m);
    else
        send_sync(m);
}

static void on_synced(struct kafka_request *r, enum status result, struct reader *body)
{
    struct hand *m = CONTAINER_OF(r, struct hand, request);
    struct crew *c = m->crew;
    struct sync_group_response a;
    struct arena arena;
    if (!hand_hears(m, result)) return;
    arena_init(&arena, MIB(1));
    sync_group_response_decode(body, r->version, &arena, &a);
    int16_t error = a.error_code;
    uint32_t mine = error == KAFKA_NONE ? bits_of(m, a.assignment, &arena) : 0;
    if (error == KAFKA_NONE) an_assignment_is_committed_before_it_is_told(m, a.assignment);
    hand_decoded(m, body, &arena);
    if (!obey(m, error)) return;
    nothing_is_committed_while_partitions_change_hands(m);
    m->mine = mine;
    m->synced_generation = m->generation;
    c->is_taker_stored |= m->instance != NULL && m->joined_ms == c->taken_ms;
    m->heard_ms = m->sure_ms = m->sent_ms;
    m->busy_until_ms = 0;
    for (int p = 0; p < CREW_PARTITIONS; p++)
        if ((mine >> p & 1u) != 0) judge_owner(m, p);
    if (m->generation > c->generation && c->protocol != CREW_MIXED) {
        c->generation = m->generation;
        c->generation_ms = sim_now_ms(c->sim);
        c->generations++;
    }
    hand_go_on(m, mine != 0 ? FETCH : WORK, 0);
}

/* ---- WORK -------------------------------------------------------------------------------------- */

static void on_beaten(struct kafka_request *r, enum status result, struct reader *body);

static void beat(struct hand *m)
{
    struct writer w;
    struct heartbeat_request q;
    kafka_begin(m->k, &m->request, m->coordinator, API_HEARTBEAT, &w);
    heartbeat_request_init(&q);
    q.group_id = slice_of_text(m->crew->group);
    q.generation_id = m->generation;
    q.member_id = slice_of_text(m->id);
    q.group_instance_id = slice_of_text(m->instance);
    heartbeat_request_encode(&w, m->request.version, &q);
    m->sent_ms = sim_now_ms(m->crew->sim);
    kafka_send(&m->request, &w, KAFKA_ANSWER_MS, on_beaten);
}

/* It may have much to finish first, and commits meanwhile; or it commits once more; or it comes at once. */
static void come_again(struct hand *m)
{
    if (m->busy_until_ms == 0 && hand_has_whim(m, 6)) hand_get_busy(m);
    if (hand_is_busy(m)) {
        hand_rest(m);
        return;
    }
    m->joins_next = m->mine != 0 && sim_random(m->crew->sim, 2) == 0;
    hand_go_on(m, m->joins_next ? WORK : JOIN, 0);
}

static void on_beaten(struct kafka_request *r, enum status result, struct reader *body)
{
    struct hand *m = CONTAINER_OF(r, struct hand, request);
    struct heartbeat_response a;
    struct arena arena;
    if (!hand_hears(m, result)) return;
    arena_init(&arena, MIB(1));
    heartbeat_response_decode(body, r->version, &arena, &a);
    hand_decoded(m, body, &arena);
    if (a.error_code == KAFKA_REBALANCE_IN_PROGRESS && m->step == WORK) {
        come_again(m);
        return;
    }
    if (!obey(m, a.error_code)) return;
    if (m->step == SYNC) { /* it is still assigning */
        hand_go_on(m, SYNC, 4 * STEP_MS);
        return;
    }
    /* A coordinator that is still loading accepts any heartbeat, also that of a removed member. */
    if (desk_is_steady_since(m, m->sent_ms) && !desk_was_deposed(m))
        m->heard_ms = m->sure_ms = m->sent_ms;
    if (hand_has_whim(m, 30))
        change_mind(m);
    else
        hand_rest(m);
}

/* ---- LEAVE ------------------------------------------------------------------------------------- */

static void on_left(struct kafka_request *r, enum status result, struct reader *body)
{
    hand_turn_off(CONTAINER_OF(r, struct hand, request));
}

static void leave(struct hand *m)
{
    struct writer w;
    struct leave_group_request q;
    struct leave_group_member who = { .member_id = slice_of_text(m->id),
                                      .group_instance_id = slice_of_text(m->instance) };
    kafka_begin(m->k, &m->request, m->coordinator, API_LEAVE_GROUP, &w);
    leave_group_request_init(&q);
    q.group_id = slice_of_text(m->crew->group);
    q.members = (struct leave_group_member_array){ .at = &who, .n = 1 };
    leave_group_request_encode(&w, m->request.version, &q);
    kafka_send(&m->request, &w, KAFKA_ANSWER_MS, on_left);
}

const struct crew_speaks crew_classic = {
    .join = join,
    .sync = sync,
    .beat = beat,
    .leave = leave,
    .obey = obey,
    .judge_commit = who_was_succeeded_commits_nothing,
    .commit_version = 8,
    .patience_ms = SESSION_MS,
    .session_ms = SESSION_MS,
};
