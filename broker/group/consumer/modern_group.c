/* Members of a modern consumer group: who they are, what they have, and how long they may be silent.
 *
 * Every partition that a member has, or is to let go of, is a holding; only a partition without one goes
 * to somebody else. */
#include "broker/group/consumer/modern_group.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/group/consumer/modern_group_impl.h"
#include "broker/group/core/assignor.h"
#include "common/base/array.h"

const char *modern_reason_word(enum modern_reason reason)
{
    static const char *const words[] = {
#define X(name, word) word,
        MODERN_REASON_LIST(X)
#undef X
    };
    return words[reason];
}

/* ---- members ----------------------------------------------------------------------------------- */

static struct modern_member *member_at(struct list *node)
{
    return LIST_ENTRY(node, struct modern_member, node);
}

struct modern_member *modern_find(const struct modern_group *g, struct slice id)
{
    struct modern_member *m = NULL;
    if (id.n > 0) HASH_FIND(hh, g->by_id, id.at, id.n, m);
    return m;
}

struct modern_member *modern_find_instance(const struct modern_group *g, struct slice instance)
{
    struct modern_member *m = NULL;
    if (instance.n > 0) HASH_FIND(hh_instance, g->by_instance, instance.at, instance.n, m);
    return m;
}

static bool is_repeated(const struct consumer_member_value_protocol_array *protocols, uint32_t i)
{
    for (uint32_t k = 0; k < i; k++)
        if (slice_equal(protocols->at[k].name, protocols->at[i].name)) return true;
    return false;
}

/* Calls `count` once for each protocol that a classic member offers. */
static void count_protocols(struct modern_group *g, const struct modern_member *m,
                            void (*count)(struct name_counts *counts, struct slice name))
{
    struct consumer_member_value said;
    struct arena a;
    if (!m->is_classic) return;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    modern_member_said(m, &a, &said);
    const struct consumer_member_value_protocol_array *protocols =
        &said.classic_member_metadata->supported_protocols;
    for (uint32_t i = 0; i < protocols->n; i++)
        if (!is_repeated(protocols, i)) count(&g->protocols, protocols->at[i].name);
    arena_close(&a);
}

/* The group keeps counts of its members' metadata, so that no request has to visit all members. */
void modern_index(struct modern_group *g, struct modern_member *m)
{
    if (m->instance_id.n > 0)
        HASH_ADD_KEYPTR(hh_instance, g->by_instance, m->instance_id.at, m->instance_id.n, m);
    if (m->assignor.n > 0) name_counts_add(&g->assignor_votes, m->assignor);
    count_protocols(g, m, name_counts_add);
    g->classic_n += m->is_classic;
    /* The old reference is dropped last, so that an unchanged pattern keeps its matches. */
    struct modern_pattern *before = m->pattern;
    m->pattern = m->regex.n > 0 ? modern_pattern_ref(g, m->regex) : NULL;
    modern_pattern_unref(g, before);
}

void modern_unindex(struct modern_group *g, struct modern_member *m)
{
    if (m->instance_id.n > 0) HASH_DELETE(hh_instance, g->by_instance, m);
    if (m->assignor.n > 0) name_counts_remove(&g->assignor_votes, m->assignor);
    count_protocols(g, m, name_counts_remove);
    g->classic_n -= m->is_classic;
}

bool modern_update(struct modern_group *g, struct modern_member *m,
                   const struct consumer_member_value *said)
{
    modern_unindex(g, m);
    bool is_changed = modern_member_say(m, said);
    modern_index(g, m);
    return is_changed;
}

void modern_insert(struct modern_group *g, struct modern_member *m)
{
    HASH_ADD_KEYPTR(hh, g->by_id, m->id.at, m->id.n, m);
    modern_index(g, m);
    list_push_back(&g->members, &m->node);
    m->repeats_at_join = rebalance_causes_join(&g->causes);
}

/* Its records go with the next store. */
static void bury(struct modern_group *g, struct slice id)
{
    ARRAY_GROW(g->gone, g->gone_capacity, g->gone_n + 1);
    g->gone[g->gone_n++] = buf_copy(g->all->account, id);
    modern_want_store(g);
}

void modern_rename(struct modern_group *g, struct modern_member *m, struct slice id)
{
    bury(g, m->id);
    HASH_DELETE(hh, g->by_id, m);
    modern_member_rename(m, id);
    m->repeats_at_join = rebalance_causes_join(&g->causes);
    HASH_ADD_KEYPTR(hh, g->by_id, m->id.at, m->id.n, m);
    m->is_said_changed = m->is_assigned_changed = m->is_target_changed = true;
    modern_changed(g, m);
}

static void take_out(struct modern_group *g, struct modern_member *m)
{
    modern_release(g, m);
    deadlines_disarm(&g->alarms, &m->silence.deadline);
    deadlines_disarm(&g->alarms, &m->revocation.deadline);
    modern_unindex(g, m);
    g->protocol->close_member(g, m);
    list_remove(&m->changed_node);
    list_remove(&m->sent_node);
    HASH_DELETE(hh, g->by_id, m);
    list_remove(&m->node);
    modern_member_free(m);
}

void modern_remove(struct modern_group *g, struct modern_member *m)
{
    rebalance_causes_leave(&g->causes, modern_member_name(m), m->repeats_at_join);
    bury(g, m->id);
    take_out(g, m);
}

void modern_group_remove_all(struct modern_group *g)
{
    if (g->by_id == NULL) return;
    LIST_FOR_EACH_SAFE(node, &g->members) modern_remove(g, member_at(node));
    modern_raise(g, MODERN_MEMBER_LEFT, SLICE_NULL);
}

void modern_raise(struct modern_group *g, enum modern_reason reason, struct slice who)
{
    char name[TRACE_ESCAPED_SIZE], member[TRACE_ESCAPED_SIZE];
    g->epoch = g->epoch == INT32_MAX ? 1 : g->epoch + 1;
    g->is_epoch_changed = true;
    g->all->rebalances[reason]++;
    g->causes.rebalances++;
    const struct modern_member *changed =
        reason == MODERN_MEMBER_CHANGED ? modern_find(g, who) : NULL;
    if (changed != NULL) rebalance_causes_request(&g->causes, modern_member_name(changed));
    snprintf(g->why, sizeof g->why, "%s%s%s", modern_reason_word(reason),
             who.n > 0 ? " member=" : "", trace_escape(who, member));
    TRACE_INFO(g->all->trace, "group rebalance started consumer_group=%s epoch=%d reason=%s",
               trace_escape(buf_slice(g->name), name), g->epoch, g->why);
    modern_want_store(g);
}

/* ---- what they have ---------------------------------------------------------------------------- */

const struct modern_member *modern_holder(struct modern_group *g, struct topic_partition p)
{
    return partition_map_get(&g->holders, p);
}

/* A partition's place in the sets of its member: a pattern of one character may match all there is. */
enum { HOLDING_BYTES = 2 * sizeof(struct topic_partition) };

static void hold(struct modern_group *g, struct modern_member *m, const struct partition_set *set)
{
    if (g->all->account != NULL) account_add(g->all->account, set->n * HOLDING_BYTES);
    for (uint32_t i = 0; i < set->n; i++) {
        const struct modern_member *before = partition_map_put(&g->holders, set->at[i], m);
        ASSERT(before == NULL); /* nobody else has it */
    }
}

static void release(struct modern_group *g, const struct partition_set *set)
{
    for (uint32_t i = 0; i < set->n; i++) {
        const struct modern_member *before = partition_map_put(&g->holders, set->at[i], NULL);
        ASSERT(before != NULL);
    }
    if (g->all->account != NULL) account_subtract(g->all->account, set->n * HOLDING_BYTES);
}

void modern_hold(struct modern_group *g, struct modern_member *m)
{
    hold(g, m, &m->assigned);
    hold(g, m, &m->revoking);
}

void modern_release(struct modern_group *g, const struct modern_member *m)
{
    release(g, &m->assigned);
    release(g, &m->revoking);
}

/* ---- their time -------------------------------------------------------------------------------- */

static void lose(struct modern_group *g, struct modern_member *m, enum modern_reason reason)
{
    struct buf *id = buf_copy(NULL, m->id);
    modern_remove(g, m);
    modern_raise(g, reason, buf_slice(id));
    buf_unref(id);
}

static void on_silence(struct modern_group *g, struct modern_alarm *a, uint64_t now_ms)
{
    struct modern_member *m = CONTAINER_OF(a, struct modern_member, silence);
    rebalance_causes_expire(&g->causes, modern_member_name(m),
                            (int64_t)(m->heard_ms - m->joined_ms));
    lose(g, m, MODERN_MEMBER_SILENT);
}

static void on_not_revoked(struct modern_group *g, struct modern_alarm *a, uint64_t now_ms)
{
    lose(g, CONTAINER_OF(a, struct modern_member, revocation), MODERN_PARTITIONS_NOT_REVOKED);
}

void modern_arm(struct modern_group *g, struct modern_alarm *a, uint64_t at_ms,
                void (*ring)(struct modern_group *g, struct modern_alarm *a, uint64_t now_ms))
{
    a->ring = ring;
    deadlines_arm(&g->alarms, &a->deadline, at_ms);
}

static struct modern_timing own_timing(const struct modern_group *g)
{
    return g->protocol->timing(cluster_group_config(g->all->cluster, buf_slice(g->name)));
}

static int32_t session_timeout_ms(const struct modern_group *g)
{
    int64_t own_ms = own_timing(g).session_timeout_ms;
    return own_ms > 0 ? (int32_t)own_ms : g->all->session_timeout_ms;
}

int32_t modern_heartbeat_interval_ms(const struct modern_group *g)
{
    struct modern_timing own = own_timing(g);
    int32_t session_ms = session_timeout_ms(g), third_ms = session_ms / 3;
    if (own.heartbeat_interval_ms > 0 && own.heartbeat_interval_ms < session_ms)
        return (int32_t)own.heartbeat_interval_ms;
    if (own.session_timeout_ms > 0 && third_ms < g->all->heartbeat_interval_ms) return third_ms;
    return g->all->heartbeat_interval_ms;
}

void modern_expect(struct modern_group *g, struct modern_member *m, uint64_t now_ms)
{
    int32_t time_ms = m->session_timeout_ms > 0 ? m->session_timeout_ms : session_timeout_ms(g);
    if (m->joined_ms == 0) m->joined_ms = now_ms;
    m->heard_ms = now_ms;
    modern_arm(g, &m->silence, now_ms + (uint32_t)time_ms, on_silence);
}

void modern_group_stood_still(struct modern_group *g, uint64_t now_ms)
{
    LIST_FOR_EACH(node, &g->members)
    {
        struct modern_member *m = member_at(node);
        modern_expect(g, m, now_ms);
        if (deadline_is_armed(&m->revocation.deadline)) modern_expect_revocation(g, m, now_ms);
    }
}

void modern_expect_revocation(struct modern_group *g, struct modern_member *m, uint64_t now_ms)
{
    uint32_t time_ms = m->rebalance_timeout_ms > 0 ? (uint32_t)m->rebalance_timeout_ms : 0;
    modern_arm(g, &m->revocation, now_ms + time_ms, on_not_revoked);
}

void modern_forget_revocation(struct modern_group *g, struct modern_member *m)
{
    deadlines_disarm(&g->alarms, &m->revocation.deadline);
}

uint64_t modern_group_deadline_ms(const struct modern_group *g)
{
    const struct deadline *first = deadlines_first(&g->alarms);
    return first == NULL ? UINT64_MAX : first->at;
}

void modern_group_tick(struct modern_group *g, uint64_t now_ms)
{
    struct deadline *first;
    while ((first = deadlines_first(&g->alarms)) != NULL && first->at <= now_ms) {
        struct modern_alarm *a = CONTAINER_OF(first, struct modern_alarm, deadline);
        deadlines_disarm(&g->alarms, first);
        a->ring(g, a, now_ms);
    }
}

/* ---- its beginning and end --------------------------------------------------------------------- */

struct modern_group *modern_group_new(struct modern_groups *all, struct slice name)
{
    return modern_create(all, &modern_consumer_protocol, name);
}

struct modern_group *modern_create(struct modern_groups *all,
                                   const struct modern_protocol *protocol, struct slice name)
{
    struct modern_group *g = calloc(1, protocol->group_bytes);
    ASSERT(g != NULL);
    ASSERT(all->session_timeout_ms > 0);
    g->all = all;
    g->holders.account = all->account;
    g->protocol = protocol;
    if (all->account != NULL) account_add(all->account, g->protocol->group_bytes);
    g->name = buf_copy(all->account, name);
    g->epoch = 1;
    g->is_epoch_changed = true; /* there is no record of it */
    g->first_version = cluster_version(all->cluster);
    g->assignor = &assignors[0];
    g->store_next = 1;
    list_init(&g->members);
    list_init(&g->changed);
    list_init(&g->sent);
    list_init(&g->waiting);
    list_init(&g->answered);
    deadlines_init(&g->alarms);
    return g;
}

void modern_group_free(struct modern_group *g)
{
    ASSERT(list_is_empty(&g->waiting));
    ASSERT(list_is_empty(&g->answered)); /* whoever waited was told, by modern_group_end */
    while (!list_is_empty(&g->members)) take_out(g, member_at(g->members.next));
    for (uint32_t i = 0; i < g->gone_n; i++) buf_unref(g->gone[i]);
    free(g->gone);
    deadlines_close(&g->alarms);
    g->protocol->close_group(g);
    buf_unref(g->name);
    if (g->all->account != NULL) account_subtract(g->all->account, g->protocol->group_bytes);
    free(g);
}

bool modern_group_is_idle(const struct modern_group *g)
{
    return g->by_id == NULL && !g->is_storing && !g->wants_store && !g->is_behind &&
           list_is_empty(&g->answered);
}

/* ---- facts ------------------------------------------------------------------------------------- */

static const char *state_of(const struct modern_group *g)
{
    if (g->by_id == NULL) return "Empty";
    if (g->epoch != g->target_epoch) return "Assigning";
    LIST_FOR_EACH(node, &g->members)
    {
        const struct modern_member *m = member_at(node);
        if (m->epoch != g->target_epoch || m->state != MODERN_STABLE) return "Reconciling";
    }
    return "Stable";
}

void modern_group_facts(const struct modern_group *g, struct modern_facts *out)
{
    const char *state = state_of(g);
    *out = (struct modern_facts){ .state = state,
                                  .is_stable = strcmp(state, "Stable") == 0,
                                  .epoch = g->epoch,
                                  .target_epoch = g->target_epoch,
                                  .assignor = g->assignor->name,
                                  .members = HASH_COUNT(g->by_id),
                                  .causes = &g->causes,
                                  .why = g->why };
}

const struct modern_member *modern_group_next_member(const struct modern_group *g,
                                                     const struct modern_member *after)
{
    struct list *node = after == NULL ? g->members.next : after->node.next;
    return node == &g->members ? NULL : member_at(node);
}

enum kafka_error modern_group_check(const struct modern_group *g, struct slice member_id,
                                    int32_t epoch)
{
    if (g->by_id == NULL && epoch < 0) return KAFKA_NONE; /* a tool, with nobody in the way */
    const struct modern_member *m = modern_find(g, member_id);
    if (m == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    if (m->epoch == epoch) return KAFKA_NONE;
    return m->is_classic ? KAFKA_ILLEGAL_GENERATION : KAFKA_STALE_MEMBER_EPOCH;
}

bool modern_group_had(const struct modern_group *g, struct slice member_id, int32_t epoch,
                      struct topic_partition p)
{
    const struct modern_member *m = modern_find(g, member_id);
    if (m == NULL || epoch > m->epoch) return false;
    const struct topic_partition *its = partition_set_find(&m->assigned, p);
    if (its == NULL) its = partition_set_find(&m->revoking, p);
    return its != NULL && epoch >= its->since;
}
