/* How members join, are recognized, are fenced and leave, in the consumer and streams protocols. */
#include "broker/group/consumer/modern_group_impl.h"

static bool is_empty(struct slice s)
{
    return !slice_is_null(s) && s.n == 0;
}

const char *modern_check_ids(const struct modern_sender *s, struct slice group_id,
                             struct slice rack_id)
{
    if (group_id.n == 0) return "GroupId can't be empty.";
    if (is_empty(s->instance_id)) return "InstanceId can't be empty.";
    if (is_empty(rack_id)) return "RackId can't be empty.";
    if (s->member_id.n == 0) return "MemberId can't be empty.";
    if (s->epoch < MODERN_LEFT_FOR_A_WHILE) return "MemberEpoch is invalid.";
    if (s->epoch == MODERN_LEFT_FOR_A_WHILE && slice_is_null(s->instance_id))
        return "InstanceId can't be null.";
    return NULL;
}

/* Now, if all that it tells is committed; else with the store that is next, or the last one under way. */
void modern_answer(struct modern_group *g, struct classic_wait *w)
{
    bool is_stored = !g->wants_store && !g->is_storing;
    w->store = g->wants_store ? g->store_next : g->store_next - 1;
    w->member = NULL;
    list_init(&w->node);
    list_push_back(is_stored ? &g->answered : &g->waiting, &w->node);
}

void modern_answer_now(struct modern_group *g, struct classic_wait *w)
{
    list_init(&w->node);
    list_push_back(&g->answered, &w->node);
}

static void reject(struct modern_sender *s, enum kafka_error error, const char *message)
{
    s->error = error;
    s->message = message;
}

/* One that says its epoch of before may have missed the answer that told it the new one: no harm, if it
 * uses only what is its own. */
bool modern_check_epoch(struct modern_sender *s, const struct modern_member *m, bool may_retry)
{
    int32_t said = s->epoch;
    if (said == MODERN_JOINS || said == m->epoch) return true;
    if (said == m->previous_epoch && said < m->epoch && may_retry) return true;
    reject(
        s, KAFKA_FENCED_MEMBER_EPOCH,
        arena_printf(s->arena,
                     "The consumer group member has a %s member epoch (%d) than the one known by "
                     "the group coordinator (%d). The member must abandon all its partitions and "
                     "rejoin.",
                     said > m->epoch ? "greater" : "smaller", said, m->epoch));
    return false;
}

static void refuse_stranger(struct modern_group *g, struct modern_sender *s)
{
    char id[TRACE_ESCAPED_SIZE], name[TRACE_ESCAPED_SIZE];
    reject(s, KAFKA_UNKNOWN_MEMBER_ID,
           arena_printf(s->arena, "Member %s is not a member of group %s.",
                        trace_escape(s->member_id, id), trace_escape(buf_slice(g->name), name)));
}

void modern_reject_for_memory(struct modern_sender *s)
{
    reject(s, KAFKA_GROUP_MAX_SIZE_REACHED,
           "The coordinator has reached its memory limit for group members. Remove unused "
           "consumers, or subscribe to fewer topics.");
}

static struct modern_member *make(struct modern_group *g, struct modern_sender *s)
{
    if (HASH_COUNT(g->by_id) >= g->all->members_max) {
        reject(s, KAFKA_GROUP_MAX_SIZE_REACHED,
               arena_printf(s->arena,
                            "The group has reached its limit of %u members. Remove members, or "
                            "raise the brokers' group.max.size.",
                            g->all->members_max));
        return NULL;
    }
    if (g->all->account != NULL && account_is_full(g->all->account)) {
        modern_reject_for_memory(s);
        return NULL;
    }
    return modern_member_new_extended(g->all->account, s->member_id, g->protocol->member_bytes);
}

/* The member that holds this instance id, or NULL, rejected: somebody else has it, or nobody. */
static struct modern_member *find_static(struct modern_group *g, struct modern_sender *s)
{
    char id[TRACE_ESCAPED_SIZE], instance[TRACE_ESCAPED_SIZE], other[TRACE_ESCAPED_SIZE];
    struct modern_member *m = modern_find_instance(g, s->instance_id);
    bool joins = s->epoch == MODERN_JOINS;
    if (m == NULL) {
        refuse_stranger(g, s);
        return NULL;
    }
    if (slice_equal(m->id, s->member_id)) return m;
    /* A classic one does not say that it leaves: it is back with the new protocol. */
    bool has_left = m->epoch == MODERN_LEFT_FOR_A_WHILE || m->is_classic;
    if (joins && has_left && modern_find(g, s->member_id) == NULL) {
        modern_rename(g, m, s->member_id);
        return m;
    }
    trace_escape(s->member_id, id);
    trace_escape(s->instance_id, instance);
    trace_escape(m->id, other);
    if (joins)
        reject(
            s, KAFKA_UNRELEASED_INSTANCE_ID,
            arena_printf(s->arena,
                         "Static member %s with instance id %s cannot join the group because the "
                         "instance id is owned by %s member.",
                         id, instance, other));
    else
        reject(s, KAFKA_FENCED_INSTANCE_ID,
               arena_printf(s->arena,
                            "Static member %s with instance id %s was fenced by member %s.", id,
                            instance, other));
    return NULL;
}

struct modern_member *modern_admit(struct modern_group *g, struct modern_sender *s, bool *is_new)
{
    bool joins = s->epoch == MODERN_JOINS, is_static = !slice_is_null(s->instance_id);
    bool is_known = is_static && (!joins || modern_find_instance(g, s->instance_id) != NULL);
    struct modern_member *m = is_known ? find_static(g, s) : modern_find(g, s->member_id);
    *is_new = m == NULL;
    if (m != NULL) return m;
    if (is_known) return NULL;
    if (joins) return make(g, s);
    refuse_stranger(g, s);
    return NULL;
}

void modern_enter(struct modern_group *g, struct modern_member *m, enum modern_member_state state,
                  int32_t epoch)
{
    m->previous_epoch = m->epoch; /* also if that stays: it has said it, so it had been told */
    m->epoch = epoch;
    m->state = state;
    m->is_assigned_changed = true;
    modern_changed(g, m);
    modern_want_store(g);
}

/* Its partitions stay its own for the rest of its session. */
static void leave_for_a_while(struct modern_group *g, struct modern_member *m)
{
    modern_release(g, m);
    partition_set_clear(&m->revoking);
    modern_hold(g, m);
    modern_forget_revocation(g, m);
    modern_enter(g, m, MODERN_STABLE, MODERN_LEFT_FOR_A_WHILE);
}

void modern_depart(struct modern_group *g, const struct modern_sender *s, struct modern_member *m)
{
    if (s->epoch == MODERN_LEFT_FOR_A_WHILE) {
        leave_for_a_while(g, m);
    } else {
        modern_remove(g, m);
        modern_raise(g, MODERN_MEMBER_LEFT, s->member_id);
    }
}
