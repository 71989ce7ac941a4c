/* What members ask of their consumer group, one request after the other. Where the rules are not
 * Kafka's, docs/reference/kafka-compatibility.md says so. */
#include <stdio.h>

#include "broker/group/classic/classic_group_impl.h"
#include "broker/group/classic/classic_protocol.h"
#include "broker/group/core/subscription.h"
#include "common/base/utf8.h"

/* A client's part of a member id; the rest says which one it is. */
enum { ID_NAMED_BYTES = CLASSIC_MEMBER_ID_SIZE - UUID_TEXT_SIZE - 1 };

static void wait_begin(struct classic_wait *w, enum classic_wait_kind kind)
{
    w->kind = kind;
    list_init(&w->node);
    w->member = NULL;
    w->store = 0;
}

/* Who says it is this member: is it, still? A static one whose instance has another id by now was
 * replaced, and must not go on (KIP-345). */
static enum kafka_error member_check(const struct classic_group *g, struct slice id,
                                     struct slice instance_id, struct classic_member **out)
{
    if (!slice_is_null(instance_id)) {
        const struct classic_member *holder = classic_find_instance(g, instance_id);
        if (holder == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
        if (!slice_equal(holder->is.id, id)) return KAFKA_FENCED_INSTANCE_ID;
    }
    *out = classic_find(g->by_id, id);
    return *out == NULL ? KAFKA_UNKNOWN_MEMBER_ID : KAFKA_NONE;
}

/* ---- JoinGroup --------------------------------------------------------------------------------- */

static bool says_more(const struct classic_member *m,
                      const struct join_group_protocol_array *wanted)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < wanted->n; i++)
        bytes += wanted->at[i].name.n + wanted->at[i].metadata.n;
    return bytes > m->protocols_bytes->size_bytes;
}

static bool has_room(const struct classic_group *g, const struct join_group_request *q,
                     const struct classic_member *m)
{
    const struct account *a = g->all->account;
    if (a != NULL &&
        (m == NULL ? account_is_full(a) : account_is_flooded(a) && says_more(m, &q->protocols)))
        return false;
    if (q->member_id.n == 0 && HASH_COUNT(g->pending) >= LIMIT_GROUP_PENDING) return false;
    switch (g->state) {
    case CLASSIC_EMPTY: return true;
    case CLASSIC_PREPARING: /* if the limit was lowered, who comes last has to go */
        return (m != NULL && m->has_joined) || g->joined_n < g->all->members_max;
    case CLASSIC_COMPLETING:
    case CLASSIC_STABLE: return m != NULL || classic_members_n(g) < g->all->members_max;
    }
    UNREACHABLE();
}

/* Whether the others, all but this one, can work with who asks. */
static bool is_agreeable(const struct classic_group *g, const struct join_group_request *q,
                         const struct classic_member *but)
{
    if (q->protocol_type.n == 0) return false;
    if (g->by_id != NULL && !slice_equal(q->protocol_type, classic_text(g->protocol_type)))
        return false;
    return classic_protocol_is_common(&g->protocols, &q->protocols, but);
}

/* m: the member that asks, or that the one who asks takes the place of. */
static enum kafka_error join_check(const struct classic_group *g,
                                   const struct join_group_request *q, struct classic_member *m)
{
    if (q->session_timeout_ms < g->all->session_timeout_min_ms ||
        q->session_timeout_ms > g->all->session_timeout_max_ms)
        return KAFKA_INVALID_SESSION_TIMEOUT;
    if (q->protocols.n > LIMIT_GROUP_PROTOCOLS) return KAFKA_INVALID_REQUEST;
    if (!has_room(g, q, m)) return KAFKA_GROUP_MAX_SIZE_REACHED;
    if (!is_agreeable(g, q, m)) return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    if (q->member_id.n == 0 || classic_find(g->pending, q->member_id) != NULL) return KAFKA_NONE;
    return member_check(g, q->member_id, q->group_instance_id, &m);
}

/* It has come, and waits for the others. */
static void member_join(struct classic_group *g, struct classic_member *m, struct classic_join *j)
{
    struct classic_join *before = classic_take_join(g, m);
    if (before != NULL) classic_refuse_join(g, before, KAFKA_REBALANCE_IN_PROGRESS);
    classic_protocols_remove(&g->protocols, m);
    classic_member_want(m, &j->q->protocols);
    classic_protocols_add(&g->protocols, m);
    m->session_timeout_ms = j->q->session_timeout_ms;
    m->rebalance_timeout_ms =
        j->q->rebalance_timeout_ms > 0 ? j->q->rebalance_timeout_ms : j->q->session_timeout_ms;
    m->join = j;
    m->has_joined = true;
    j->wait.member = m;
    g->joined_n++;
    classic_disarm(g, &m->silence);
}

static void member_add(struct classic_group *g, struct classic_member *m, struct classic_join *j,
                       uint64_t now_ms)
{
    if (g->by_id == NULL) {
        buf_unref(g->protocol_type);
        g->protocol_type = buf_copy(g->all->account, j->q->protocol_type);
    }
    classic_insert(g, m);
    member_join(g, m, j);
    classic_arm(g, &m->silence, now_ms + CLASSIC_JOIN_MAX_MS, classic_on_silence);
    if (g->state != CLASSIC_PREPARING) {
        classic_rebalance(g, CLASSIC_MEMBER_JOINED, m->is.id, j->q->reason, now_ms);
        return;
    }
    classic_renew_quiet(g, now_ms);
    classic_maybe_complete(g, now_ms);
}

static void on_pending_end(struct classic_group *g, struct classic_alarm *a, uint64_t now_ms)
{
    struct classic_member *m = CONTAINER_OF(a, struct classic_member, silence);
    classic_remove_pending(g, m);
    classic_member_free(m);
    classic_maybe_complete(g, now_ms);
}

/* It gets its id first, and comes again with it: so a client whose connection ends while it waits is the
 * same member afterwards, not one more (KIP-394). */
static void member_invite(struct classic_group *g, struct classic_member *m, struct classic_join *j,
                          uint64_t now_ms)
{
    m->knows_its_id = true;
    HASH_ADD_KEYPTR(hh, g->pending, m->is.id.at, m->is.id.n, m);
    classic_arm(g, &m->silence, now_ms + (uint32_t)j->q->session_timeout_ms, on_pending_end);
    classic_renew_quiet(g, now_ms);
    classic_refuse_join(g, j, KAFKA_MEMBER_ID_REQUIRED);
    j->a.member_id = m->is.id;
}

/* A static member that is back wants what it had: the same protocol would assign it, for the same
 * topics. */
static bool is_as_before(const struct classic_group *g, const struct classic_member *m,
                         const struct join_group_protocol_array *wanted)
{
    struct slice protocol = classic_text(g->protocol);
    for (uint32_t i = 0; i < wanted->n; i++) {
        if (!slice_equal(wanted->at[i].name, protocol)) continue;
        return !slice_equal_text(classic_text(g->protocol_type), SUBSCRIPTION_PROTOCOL_TYPE) ||
               subscription_is_same(classic_member_metadata(m, protocol), wanted->at[i].metadata);
    }
    return false;
}

/* Then its vote is the same, and the election need not be repeated. */
static bool offers_same_protocols(const struct classic_member *m,
                                  const struct join_group_protocol_array *wanted)
{
    if (m->protocols.n != wanted->n) return false;
    for (uint32_t i = 0; i < wanted->n; i++)
        if (!slice_equal(m->protocols.at[i].name, wanted->at[i].name)) return false;
    return true;
}

/* It has a new id under its instance's name. Who had the name until now is fenced. */
static void member_return(struct classic_group *g, struct classic_member *m,
                          const struct classic_identity *who, struct classic_join *j,
                          uint64_t now_ms)
{
    bool is_same = is_as_before(g, m, &j->q->protocols);
    bool keeps_vote = offers_same_protocols(m, &j->q->protocols);
    classic_refuse(g, m, KAFKA_FENCED_INSTANCE_ID);
    slice_to_text(m->is.id, j->id_before, sizeof j->id_before);
    classic_rename(g, m, who);
    member_join(g, m, j);
    if (g->state == CLASSIC_PREPARING) {
        classic_maybe_complete(g, now_ms);
    } else if (g->state == CLASSIC_COMPLETING) { /* the leader may be assigning to its old id */
        classic_rebalance(g, CLASSIC_STATIC_MEMBER_RETURNED, m->is.id, j->q->reason, now_ms);
    } else if (!is_same ||
               (!keeps_vote && !slice_equal(classic_protocol_elect(&g->protocols, &g->members),
                                            buf_slice(g->protocol)))) {
        classic_rebalance(g, CLASSIC_MEMBER_CHANGED, m->is.id, j->q->reason, now_ms);
    } else if (g->stores_running > 0) {
        /* A store holds the whole group, so all members that return meanwhile share the next. */
        g->has_unstored_returns = true;
        j->wait.store = g->change + 1;
    } else {
        classic_want_store(g); /* then classic_group_stored answers it */
        j->wait.store = g->change;
    }
}

static void join_new(struct classic_group *g, struct classic_join *j, struct classic_member *before,
                     uint64_t now_ms)
{
    char id[CLASSIC_MEMBER_ID_SIZE], random[UUID_TEXT_SIZE];
    struct slice instance_id = j->q->group_instance_id;
    struct slice named = slice_is_null(instance_id) ? j->client_id : instance_id;
    size_t n = utf8_shorten(named, ID_NAMED_BYTES).n;
    if (n > 0) memcpy(id, named.at, n);
    uuid_to_text(j->random, random);
    snprintf(id + n, sizeof id - n, "-%s", random);
    struct classic_identity who = { .id = slice_of(id, n + UUID_TEXT_SIZE),
                                    .instance_id = instance_id,
                                    .client_id = j->client_id,
                                    .client_host = j->client_host };
    if (before != NULL)
        member_return(g, before, &who, j, now_ms);
    else if (slice_is_null(instance_id) && j->version >= 4)
        member_invite(g, classic_member_new(g->all->account, &who), j, now_ms);
    else
        member_add(g, classic_member_new(g->all->account, &who), j, now_ms);
}

static void join_again(struct classic_group *g, struct classic_join *j, struct classic_member *m,
                       uint64_t now_ms)
{
    bool wants_other = !classic_member_wants(m, &j->q->protocols);
    if (g->state == CLASSIC_PREPARING) {
        member_join(g, m, j);
        classic_maybe_complete(g, now_ms);
    } else if (wants_other || (g->state == CLASSIC_STABLE && m == g->leader)) {
        member_join(g, m, j);
        rebalance_causes_request(&g->causes, classic_member_name(m));
        classic_rebalance(g, wants_other ? CLASSIC_MEMBER_CHANGED : CLASSIC_LEADER_CAME_AGAIN,
                          m->is.id, j->q->reason, now_ms);
    } else { /* it missed the answer */
        classic_answer_join(g, j, m);
        classic_expect(g, m, now_ms);
    }
}

/* No room: then it is no member, and no pending one, either; what it had goes to the others. */
static void join_turn_away(struct classic_group *g, struct classic_join *j,
                           struct classic_member *m, struct classic_member *pending,
                           uint64_t now_ms)
{
    char id[CLASSIC_MEMBER_ID_SIZE];
    classic_refuse_join(g, j, KAFKA_GROUP_MAX_SIZE_REACHED);
    j->a.member_id = slice_of("", 0);
    if (m != NULL) {
        slice_to_text(m->is.id, id, sizeof id);
        classic_remove(g, m);
        classic_go_on_without(g, CLASSIC_MEMBER_LEFT, slice_of_text(id), SLICE_NULL, now_ms);
    }
    if (pending != NULL) {
        classic_remove_pending(g, pending);
        classic_member_free(pending);
    }
    classic_maybe_complete(g, now_ms);
}

void classic_group_join(struct classic_group *g, struct classic_join *j, uint64_t now_ms)
{
    const struct join_group_request *q = j->q;
    struct classic_member *pending = classic_find(g->pending, q->member_id);
    struct classic_member *m = q->member_id.n > 0 ? classic_find(g->by_id, q->member_id)
                                                  : classic_find_instance(g, q->group_instance_id);
    enum kafka_error why = join_check(g, q, m);
    wait_begin(&j->wait, CLASSIC_WAIT_JOIN);
    if (why == KAFKA_GROUP_MAX_SIZE_REACHED) {
        join_turn_away(g, j, m, pending, now_ms);
    } else if (why != KAFKA_NONE) {
        classic_refuse_join(g, j, why);
    } else if (q->member_id.n == 0) {
        join_new(g, j, m, now_ms);
    } else if (pending != NULL) {
        classic_remove_pending(g, pending);
        member_add(g, pending, j, now_ms);
    } else {
        join_again(g, j, m, now_ms);
    }
}

/* ---- SyncGroup --------------------------------------------------------------------------------- */

static bool contradicts(struct slice said, const struct buf *known)
{
    return !slice_is_null(said) && known != NULL && !slice_equal(said, buf_slice(known));
}

static enum kafka_error sync_check(const struct classic_group *g,
                                   const struct sync_group_request *q, struct classic_member **m)
{
    enum kafka_error why = member_check(g, q->member_id, q->group_instance_id, m);
    if (why != KAFKA_NONE) return why;
    if (q->generation_id != g->generation) return KAFKA_ILLEGAL_GENERATION;
    if (contradicts(q->protocol_type, g->protocol_type) ||
        contradicts(q->protocol_name, g->protocol))
        return KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    return g->state == CLASSIC_PREPARING ? KAFKA_REBALANCE_IN_PROGRESS : KAFKA_NONE;
}

/* With far too little memory nobody gets more than he had. */
static bool has_room_for(const struct classic_group *g,
                         const struct sync_group_assignment_array *assignments)
{
    size_t before = 0, now = 0;
    if (g->all->account == NULL || !account_is_flooded(g->all->account)) return true;
    for (const struct classic_member *m = NULL; (m = classic_group_next_member(g, m)) != NULL;)
        before += m->assignment.n;
    for (uint32_t i = 0; i < assignments->n; i++) now += assignments->at[i].assignment.n;
    return now <= before;
}

/* Whom the leader leaves out gets nothing. */
static void assign(struct classic_group *g, const struct sync_group_assignment_array *assignments)
{
    LIST_FOR_EACH(node, &g->members)
    classic_member_assign(LIST_ENTRY(node, struct classic_member, node), slice_of("", 0));
    for (uint32_t i = 0; i < assignments->n; i++) {
        struct classic_member *m = classic_find(g->by_id, assignments->at[i].member_id);
        if (m != NULL) classic_member_assign(m, assignments->at[i].assignment);
    }
    classic_want_store(g); /* then classic_group_stored answers all */
    g->assignment_change = g->change;
}

void classic_group_sync(struct classic_group *g, struct classic_sync *s, uint64_t now_ms)
{
    struct classic_member *m = NULL;
    enum kafka_error why = sync_check(g, s->q, &m);
    if (why == KAFKA_NONE && m == g->leader && !has_room_for(g, &s->q->assignments))
        why = KAFKA_COORDINATOR_NOT_AVAILABLE; /* it comes again */
    wait_begin(&s->wait, CLASSIC_WAIT_SYNC);
    if (why != KAFKA_NONE) {
        classic_refuse_sync(g, s, why);
        return;
    }
    struct classic_sync *before = m->sync;
    m->sync = NULL;
    m->has_synced = true;
    if (before != NULL) classic_refuse_sync(g, before, KAFKA_REBALANCE_IN_PROGRESS);
    if (g->state == CLASSIC_STABLE) {
        classic_answer_sync(g, s, m);
    } else {
        m->sync = s;
        s->wait.member = m;
        if (m == g->leader && g->assignment_change == 0) assign(g, &s->q->assignments);
    }
    classic_expect(g, m, now_ms);
}

/* ---- LeaveGroup -------------------------------------------------------------------------------- */

static enum kafka_error leave_one(struct classic_group *g, const struct leave_group_member *who,
                                  bool *was_member)
{
    struct classic_member *m = classic_find(g->pending, who->member_id);
    if (m != NULL) {
        classic_remove_pending(g, m);
        classic_member_free(m);
        return KAFKA_NONE;
    }
    if (who->member_id.n == 0) { /* an admin sends it away by its instance's name */
        m = classic_find_instance(g, who->group_instance_id);
        if (m == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    } else {
        enum kafka_error why = member_check(g, who->member_id, who->group_instance_id, &m);
        if (why != KAFKA_NONE) return why;
    }
    classic_remove(g, m);
    *was_member = true;
    return KAFKA_NONE;
}

void classic_group_leave(struct classic_group *g, struct classic_leave *l, uint64_t now_ms)
{
    const struct leave_group_member *gone = NULL;
    wait_begin(&l->wait, CLASSIC_WAIT_LEAVE);
    l->error = KAFKA_NONE;
    for (uint32_t i = 0; i < l->members->n; i++) {
        const struct leave_group_member *who = &l->members->at[i];
        struct leave_group_member_result *result = &l->results.at[i];
        bool was_member = false;
        result->member_id = who->member_id;
        result->group_instance_id = who->group_instance_id;
        result->error_code = (int16_t)leave_one(g, who, &was_member);
        if (was_member) gone = who;
    }
    if (gone == NULL)
        classic_maybe_complete(g, now_ms);
    else
        classic_go_on_without(g, CLASSIC_MEMBER_LEFT,
                              gone->member_id.n > 0 ? gone->member_id : gone->group_instance_id,
                              gone->reason, now_ms);
    if (!g->wants_store) {
        classic_answer_leave(g, l);
        return;
    }
    l->wait.store = g->change; /* nobody is left: a new coordinator must not wait for the dead */
    list_push_back(&g->leaving, &l->wait.node);
}

/* ---- Heartbeat, OffsetCommit ------------------------------------------------------------------- */

enum kafka_error classic_group_heartbeat(struct classic_group *g, const struct heartbeat_request *q,
                                         uint64_t now_ms)
{
    struct classic_member *m = NULL;
    enum kafka_error why = member_check(g, q->member_id, q->group_instance_id, &m);
    if (why != KAFKA_NONE) return why;
    if (q->generation_id != g->generation) return KAFKA_ILLEGAL_GENERATION;
    classic_expect(g, m, now_ms);
    return g->state == CLASSIC_PREPARING ? KAFKA_REBALANCE_IN_PROGRESS : KAFKA_NONE;
}

enum kafka_error classic_group_commit(struct classic_group *g, struct slice member_id,
                                      struct slice instance_id, int32_t generation, uint64_t now_ms)
{
    struct classic_member *m = NULL;
    if (generation < 0 && g->state == CLASSIC_EMPTY) return KAFKA_NONE;
    enum kafka_error why = member_check(g, member_id, instance_id, &m);
    if (why != KAFKA_NONE) return why;
    if (generation != g->generation) return KAFKA_ILLEGAL_GENERATION;
    classic_expect(g, m, now_ms);
    /* COMPLETING: it does not know yet whether the partition is still its own */
    return g->state == CLASSIC_COMPLETING ? KAFKA_REBALANCE_IN_PROGRESS : KAFKA_NONE;
}

/* ---- nobody listens any more ------------------------------------------------------------------- */

void classic_group_forget(struct classic_group *g, struct classic_wait *w, uint64_t now_ms)
{
    struct classic_member *m = w->member;
    list_remove(&w->node);
    if (m == NULL) return; /* LeaveGroup */
    w->member = NULL;
    if (w->kind == CLASSIC_WAIT_SYNC) {
        m->sync = NULL;
        m->has_synced = false;
    } else if (g->state == CLASSIC_PREPARING) {
        /* The join still counts, as in Kafka. Otherwise each restart of a crashing member would make
         * the rebalance wait for another session timeout, until the rebalance timeout. */
        m->join = NULL;
    } else {
        classic_take_join(g, m);
    }
    if (m->knows_its_id || !slice_is_null(m->is.instance_id)) { /* it may come again */
        classic_expect(g, m, now_ms);
        return;
    }
    classic_remove(g, m);
    classic_maybe_complete(g, now_ms);
}
