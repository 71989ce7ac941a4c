/* A consumer group's life
 *
 *            the first member                 all came, or time is up          stored
 *     EMPTY -----------------> PREPARING ----------------------> COMPLETING ----------> STABLE
 *       ^                       |     ^     generation_begin          |                   |
 *       +---- nobody came ------+     +------- classic_rebalance -----+-------------------+
 *
 * A member waits in JoinGroup from when it comes until the generation begins (`join`), then in SyncGroup
 * until its assignment is stored (`sync`). While it waits, its silence means nothing; else its session
 * runs (classic_expect). */
#include <stdio.h>
#include <stdlib.h>

#include "broker/group/classic/classic_group_impl.h"
#include "broker/group/classic/classic_protocol.h"
#include "broker/group/core/subscription.h"

const char *classic_reason_word(enum classic_reason reason)
{
    static const char *const words[] = {
#define X(name, word) word,
        CLASSIC_REASON_LIST(X)
#undef X
    };
    return words[reason];
}

const char *classic_state_name(enum classic_state state)
{
    switch (state) {
    case CLASSIC_EMPTY: return "Empty";
    case CLASSIC_PREPARING: return "PreparingRebalance";
    case CLASSIC_COMPLETING: return "CompletingRebalance";
    case CLASSIC_STABLE: return "Stable";
    }
    UNREACHABLE();
}

void classic_enter(struct classic_group *g, enum classic_state to)
{
    static const uint8_t to_allowed[] = {
        [CLASSIC_EMPTY] = 1u << CLASSIC_PREPARING,
        [CLASSIC_PREPARING] = 1u << CLASSIC_EMPTY | 1u << CLASSIC_COMPLETING,
        [CLASSIC_COMPLETING] = 1u << CLASSIC_PREPARING | 1u << CLASSIC_STABLE,
        [CLASSIC_STABLE] = 1u << CLASSIC_PREPARING,
    };
    ASSERT((to_allowed[g->state] >> to) & 1u);
    g->state = to;
}

/* ---- members ----------------------------------------------------------------------------------- */

static struct classic_member *member_at(struct list *node)
{
    return LIST_ENTRY(node, struct classic_member, node);
}

struct classic_member *classic_find(struct classic_member *table, struct slice id)
{
    struct classic_member *m = NULL;
    if (id.n > 0) HASH_FIND(hh, table, id.at, id.n, m);
    return m;
}

struct classic_member *classic_find_instance(const struct classic_group *g, struct slice instance)
{
    struct classic_member *m = NULL;
    if (instance.n > 0) HASH_FIND(hh_instance, g->by_instance, instance.at, instance.n, m);
    return m;
}

static void index_add(struct classic_group *g, struct classic_member *m)
{
    HASH_ADD_KEYPTR(hh, g->by_id, m->is.id.at, m->is.id.n, m);
    if (m->is.instance_id.n > 0)
        HASH_ADD_KEYPTR(hh_instance, g->by_instance, m->is.instance_id.at, m->is.instance_id.n, m);
}

static void index_remove(struct classic_group *g, struct classic_member *m)
{
    HASH_DELETE(hh, g->by_id, m);
    if (m->is.instance_id.n > 0) HASH_DELETE(hh_instance, g->by_instance, m);
}

void classic_insert(struct classic_group *g, struct classic_member *m)
{
    index_add(g, m);
    list_push_back(&g->members, &m->node);
    m->repeats_at_join = rebalance_causes_join(&g->causes);
    classic_protocols_add(&g->protocols, m);
    if (g->leader == NULL) g->leader = m;
}

void classic_rename(struct classic_group *g, struct classic_member *m,
                    const struct classic_identity *who)
{
    index_remove(g, m);
    classic_member_rename(m, who);
    m->repeats_at_join = rebalance_causes_join(&g->causes);
    index_add(g, m);
}

void classic_remove(struct classic_group *g, struct classic_member *m)
{
    rebalance_causes_leave(&g->causes, classic_member_name(m), m->repeats_at_join);
    classic_refuse(g, m, KAFKA_UNKNOWN_MEMBER_ID);
    classic_disarm(g, &m->silence);
    index_remove(g, m);
    list_remove(&m->node);
    classic_protocols_remove(&g->protocols, m);
    if (g->leader == m) g->leader = g->by_id == NULL ? NULL : member_at(g->members.next);
    classic_member_free(m);
}

void classic_remove_pending(struct classic_group *g, struct classic_member *m)
{
    HASH_DELETE(hh, g->pending, m);
    classic_disarm(g, &m->silence);
}

/* ---- their time -------------------------------------------------------------------------------- */

void classic_arm(struct classic_group *g, struct classic_alarm *a, uint64_t at_ms,
                 classic_ring *ring)
{
    a->ring = ring;
    deadlines_arm(&g->alarms, &a->deadline, at_ms);
}

void classic_disarm(struct classic_group *g, struct classic_alarm *a)
{
    deadlines_disarm(&g->alarms, &a->deadline);
}

void classic_expect(struct classic_group *g, struct classic_member *m, uint64_t now_ms)
{
    if (m->joined_ms == 0) m->joined_ms = now_ms;
    if (m->join == NULL && m->sync == NULL)
        classic_arm(g, &m->silence, now_ms + (uint32_t)m->session_timeout_ms, classic_on_silence);
    else
        classic_disarm(g, &m->silence);
}

void classic_on_silence(struct classic_group *g, struct classic_alarm *a, uint64_t now_ms)
{
    struct classic_member *m = CONTAINER_OF(a, struct classic_member, silence);
    char id[CLASSIC_MEMBER_ID_SIZE];
    slice_to_text(m->is.id, id, sizeof id);
    rebalance_causes_expire(&g->causes, classic_member_name(m),
                            (int64_t)(now_ms - m->joined_ms) - m->session_timeout_ms);
    classic_remove(g, m);
    classic_go_on_without(g, CLASSIC_MEMBER_SILENT, slice_of_text(id), SLICE_NULL, now_ms);
}

void classic_group_stood_still(struct classic_group *g, uint64_t now_ms)
{
    LIST_FOR_EACH(node, &g->members)
    {
        struct classic_member *m = member_at(node);
        if (m->join == NULL && m->sync == NULL) classic_expect(g, m, now_ms);
    }
}

uint64_t classic_group_deadline_ms(const struct classic_group *g)
{
    const struct deadline *first = deadlines_first(&g->alarms);
    return first == NULL ? UINT64_MAX : first->at;
}

/* Answers name members, and who is silent is one no more: so they go first, and the rest rings at once after
 * them. */
void classic_group_tick(struct classic_group *g, uint64_t now_ms)
{
    struct deadline *first;
    while (list_is_empty(&g->answered) && (first = deadlines_first(&g->alarms)) != NULL &&
           first->at <= now_ms) {
        struct classic_alarm *a = CONTAINER_OF(first, struct classic_alarm, deadline);
        classic_disarm(g, a);
        a->ring(g, a, now_ms);
    }
}

/* ---- answers ----------------------------------------------------------------------------------- */

static void answer(struct classic_group *g, struct classic_wait *w)
{
    w->member = NULL;
    list_remove(&w->node);
    list_push_back(&g->answered, &w->node);
}

struct classic_wait *classic_group_next_answer(struct classic_group *g)
{
    struct list *node = list_pop_front(&g->answered);
    return node == NULL ? NULL : LIST_ENTRY(node, struct classic_wait, node);
}

void classic_refuse_join(struct classic_group *g, struct classic_join *j, enum kafka_error why)
{
    join_group_response_init(&j->a);
    j->a.error_code = (int16_t)why;
    j->a.member_id = j->q->member_id;
    answer(g, &j->wait);
}

void classic_refuse_sync(struct classic_group *g, struct classic_sync *s, enum kafka_error why)
{
    sync_group_response_init(&s->a);
    s->a.error_code = (int16_t)why;
    answer(g, &s->wait);
}

void classic_answer_leave(struct classic_group *g, struct classic_leave *l)
{
    answer(g, &l->wait);
}

struct classic_join *classic_take_join(struct classic_group *g, struct classic_member *m)
{
    struct classic_join *j = m->join;
    if (j == NULL) return NULL;
    m->join = NULL;
    g->joined_n--;
    return j;
}

void classic_refuse(struct classic_group *g, struct classic_member *m, enum kafka_error why)
{
    struct classic_join *j = classic_take_join(g, m);
    struct classic_sync *s = m->sync;
    m->sync = NULL;
    if (j != NULL) classic_refuse_join(g, j, why);
    if (s != NULL) classic_refuse_sync(g, s, why);
}

static struct join_group_member_array show_members(struct classic_group *g)
{
    free(g->shown.at);
    g->shown = (struct join_group_member_array){ 0 };
    g->shown.at = calloc(classic_members_n(g), sizeof *g->shown.at);
    ASSERT(g->shown.at != NULL);
    LIST_FOR_EACH(node, &g->members)
    {
        const struct classic_member *m = member_at(node);
        g->shown.at[g->shown.n++] = (struct join_group_member){
            .member_id = m->is.id,
            .group_instance_id = m->is.instance_id,
            .metadata = classic_member_metadata(m, classic_text(g->protocol)),
        };
    }
    return g->shown;
}

/* The generation that is, to a member of it. Its leader sees everybody. */
void classic_answer_join(struct classic_group *g, struct classic_join *j,
                         const struct classic_member *m)
{
    join_group_response_init(&j->a);
    j->a.generation_id = g->generation;
    j->a.protocol_type = classic_text(g->protocol_type);
    j->a.protocol_name = classic_text(g->protocol);
    j->a.leader = g->leader->is.id;
    j->a.member_id = m->is.id;
    if (m == g->leader) j->a.members = show_members(g);
    answer(g, &j->wait);
}

void classic_answer_sync(struct classic_group *g, struct classic_sync *s,
                         const struct classic_member *m)
{
    sync_group_response_init(&s->a);
    s->a.protocol_type = classic_text(g->protocol_type);
    s->a.protocol_name = classic_text(g->protocol);
    s->a.assignment = m->assignment;
    answer(g, &s->wait);
}

/* ---- a generation begins ----------------------------------------------------------------------- */

static classic_ring on_join_end, on_sync_end;

void classic_want_store(struct classic_group *g)
{
    g->wants_store = true;
    g->change++;
}

static uint32_t rebalance_timeout_ms(const struct classic_group *g)
{
    int32_t longest = 1;
    LIST_FOR_EACH(node, &g->members)
    if (member_at(node)->rebalance_timeout_ms > longest)
        longest = member_at(node)->rebalance_timeout_ms;
    return (uint32_t)longest;
}

/* Who leads must have come; somebody has. */
static void elect_leader(struct classic_group *g)
{
    struct list *node = g->members.next;
    if (g->leader->join != NULL) return;
    while (member_at(node)->join == NULL) node = node->next;
    g->leader = member_at(node);
}

static void generation_begin(struct classic_group *g, uint64_t now_ms)
{
    char name[TRACE_ESCAPED_SIZE], protocol[TRACE_ESCAPED_SIZE], leader[TRACE_ESCAPED_SIZE];
    struct slice elected = classic_protocol_elect(&g->protocols, &g->members);
    buf_unref(g->protocol);
    g->protocol = buf_copy(g->all->account, elected);
    elect_leader(g);
    classic_enter(g, CLASSIC_COMPLETING);
    LIST_FOR_EACH(node, &g->members)
    {
        struct classic_member *m = member_at(node);
        struct classic_join *j = classic_take_join(g, m);
        m->has_synced = false;
        if (j == NULL) continue; /* static, and away: its session runs */
        classic_answer_join(g, j, m);
        m->knows_its_id = true;
        classic_expect(g, m, now_ms);
    }
    classic_arm(g, &g->sync_end, now_ms + rebalance_timeout_ms(g), on_sync_end);
    TRACE_INFO(
        g->all->trace,
        "group generation started consumer_group=%s generation=%d members=%u protocol=%s leader=%s",
        trace_escape(buf_slice(g->name), name), g->generation, classic_members_n(g),
        trace_escape(elected, protocol), trace_escape(g->leader->is.id, leader));
}

static void join_complete(struct classic_group *g, uint64_t now_ms)
{
    LIST_FOR_EACH_SAFE(node, &g->members)
    {
        struct classic_member *m = member_at(node);
        if (m->join == NULL && slice_is_null(m->is.instance_id)) classic_remove(g, m);
    }
    if (g->joined_n == 0 && g->by_id != NULL) { /* static ones: until they come, or fall silent */
        classic_arm(g, &g->join_end, now_ms + rebalance_timeout_ms(g), on_join_end);
        return;
    }
    classic_disarm(g, &g->join_end);
    g->quiet_end_ms = 0;
    g->generation = g->generation == INT32_MAX ? 1 : g->generation + 1;
    if (g->by_id != NULL) {
        generation_begin(g, now_ms);
        return;
    }
    buf_unref(g->protocol);
    g->protocol = NULL;
    classic_enter(g, CLASSIC_EMPTY);
    classic_want_store(g);
}

void classic_maybe_complete(struct classic_group *g, uint64_t now_ms)
{
    if (g->state == CLASSIC_PREPARING && g->quiet_end_ms == 0 && g->pending == NULL &&
        g->joined_n == classic_members_n(g))
        join_complete(g, now_ms);
}

void classic_renew_quiet(struct classic_group *g, uint64_t now_ms)
{
    uint32_t delay_ms = g->all->initial_delay_ms;
    uint64_t end_ms = now_ms + (delay_ms > 0 ? delay_ms : CLASSIC_QUIET_MS);
    if (g->quiet_end_ms == 0) return;
    classic_arm(g, &g->join_end, end_ms < g->quiet_end_ms ? end_ms : g->quiet_end_ms, on_join_end);
}

static void on_join_end(struct classic_group *g, struct classic_alarm *a, uint64_t now_ms)
{
    if (g->pending != NULL && now_ms < g->quiet_end_ms)
        classic_renew_quiet(g, now_ms);
    else
        join_complete(g, now_ms);
}

/* ---- and ends ---------------------------------------------------------------------------------- */

/* Who did not ask for its partitions in all this time would keep them from the others. */
static void on_sync_end(struct classic_group *g, struct classic_alarm *a, uint64_t now_ms)
{
    uint32_t before = classic_members_n(g);
    LIST_FOR_EACH_SAFE(node, &g->members)
    if (!member_at(node)->has_synced) classic_remove(g, member_at(node));
    if (classic_members_n(g) < before)
        classic_rebalance(g, CLASSIC_ASSIGNMENT_NOT_FETCHED, SLICE_NULL, SLICE_NULL, now_ms);
}

static void explain(struct classic_group *g, enum classic_reason reason, struct slice who,
                    struct slice said)
{
    char name[TRACE_ESCAPED_SIZE], member[TRACE_ESCAPED_SIZE], text[TRACE_ESCAPED_SIZE];
    snprintf(g->why, sizeof g->why, "%s%s%s%s%s%s", classic_reason_word(reason),
             who.n > 0 ? " member=" : "", trace_escape(who, member), said.n > 0 ? " said=\"" : "",
             trace_escape(said, text), said.n > 0 ? "\"" : "");
    TRACE_INFO(g->all->trace, "group rebalance started consumer_group=%s generation=%d reason=%s",
               trace_escape(buf_slice(g->name), name), g->generation, g->why);
}

/* All are to come again: those in SyncGroup hear it now, the others with their next heartbeat. */
void classic_rebalance(struct classic_group *g, enum classic_reason reason, struct slice who,
                       struct slice said, uint64_t now_ms)
{
    bool is_first = g->state == CLASSIC_EMPTY;
    uint32_t time_ms = rebalance_timeout_ms(g);
    g->all->rebalances[reason]++;
    g->causes.rebalances++;
    explain(g, reason, who, said);
    LIST_FOR_EACH(node, &g->members)
    {
        struct classic_member *m = member_at(node);
        struct classic_sync *s = m->sync;
        if (m->join != NULL)
            m->join->wait.store = 0; /* static, just back: it has come to this, too */
        if (s == NULL) continue;
        m->sync = NULL;
        classic_refuse_sync(g, s, KAFKA_REBALANCE_IN_PROGRESS);
        classic_expect(g, m, now_ms);
    }
    classic_disarm(g, &g->sync_end);
    g->assignment_change = 0;
    classic_enter(g, CLASSIC_PREPARING);
    if (is_first) {
        bool is_capped = g->all->initial_delay_ms == 0 && time_ms > CLASSIC_QUIET_MAX_MS;
        g->quiet_end_ms = now_ms + (is_capped ? CLASSIC_QUIET_MAX_MS : time_ms);
        classic_renew_quiet(g, now_ms);
    } else {
        classic_arm(g, &g->join_end, now_ms + time_ms, on_join_end);
        classic_maybe_complete(g, now_ms);
    }
}

void classic_go_on_without(struct classic_group *g, enum classic_reason reason, struct slice who,
                           struct slice said, uint64_t now_ms)
{
    if (g->state == CLASSIC_PREPARING)
        classic_maybe_complete(g, now_ms);
    else if (g->state != CLASSIC_EMPTY)
        classic_rebalance(g, reason, who, said, now_ms);
}

/* ---- facts ------------------------------------------------------------------------------------- */

bool classic_group_is_idle(const struct classic_group *g)
{
    return g->state == CLASSIC_EMPTY && g->pending == NULL && g->stores_running == 0 &&
           !g->wants_store && !deadline_is_armed(&g->again.deadline) && list_is_empty(&g->answered);
}

void classic_group_facts(const struct classic_group *g, struct classic_facts *out)
{
    *out = (struct classic_facts){
        .state = g->state,
        .generation = g->generation,
        .protocol_type = classic_text(g->protocol_type),
        .protocol = classic_text(g->protocol),
        .leader_id = g->leader == NULL ? slice_of("", 0) : g->leader->is.id,
        .members = classic_members_n(g),
        .causes = &g->causes,
        .why = g->why,
    };
}

const struct classic_member *classic_group_next_member(const struct classic_group *g,
                                                       const struct classic_member *after)
{
    struct list *node = after == NULL ? g->members.next : after->node.next;
    return node == &g->members ? NULL : member_at(node);
}

bool classic_group_has(const struct classic_group *g, struct slice member_id)
{
    return classic_find(g->by_id, member_id) != NULL;
}

bool classic_group_add_topics(const struct classic_group *g, struct name_counts *topics)
{
    if (!slice_equal_text(classic_text(g->protocol_type), SUBSCRIPTION_PROTOCOL_TYPE)) return true;
    LIST_FOR_EACH(node, &g->members)
    {
        struct slice subscription =
            classic_member_metadata(member_at(node), classic_text(g->protocol));
        if (!subscription_add_topics(subscription, topics)) return false;
    }
    return true;
}

/* ---- its beginning and end --------------------------------------------------------------------- */

struct classic_group *classic_group_new(struct classic_groups *all, struct slice name)
{
    struct classic_group *g = calloc(1, sizeof *g);
    ASSERT(g != NULL);
    ASSERT(all->session_timeout_min_ms > 0);
    g->all = all;
    if (all->account != NULL) account_add(all->account, sizeof *g);
    g->name = buf_copy(all->account, name);
    list_init(&g->members);
    list_init(&g->answered);
    list_init(&g->leaving);
    deadlines_init(&g->alarms);
    return g;
}

void classic_group_end(struct classic_group *g, enum kafka_error why)
{
    LIST_FOR_EACH(node, &g->members)
    classic_refuse(g, member_at(node), why);
    while (!list_is_empty(&g->leaving)) {
        struct classic_leave *l = LIST_ENTRY(g->leaving.next, struct classic_leave, wait.node);
        l->error = why;
        classic_answer_leave(g, l);
    }
}

void classic_group_free(struct classic_group *g)
{
    struct classic_member *m, *next;
    ASSERT(list_is_empty(&g->leaving));
    while (g->by_id != NULL) classic_remove(g, member_at(g->members.next));
    ASSERT(list_is_empty(&g->answered)); /* whoever waited was told, by classic_group_end */
    HASH_ITER(hh, g->pending, m, next)
    {
        classic_remove_pending(g, m);
        classic_member_free(m);
    }
    deadlines_close(&g->alarms);
    buf_unref(g->name);
    buf_unref(g->protocol_type);
    buf_unref(g->protocol);
    free(g->shown.at);
    free(g->saved.at);
    if (g->all->account != NULL) account_subtract(g->all->account, sizeof *g);
    free(g);
}
