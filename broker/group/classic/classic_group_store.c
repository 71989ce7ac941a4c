/* What outlives a coordinator: the consumer group as it stands in __consumer_offsets.
 *
 * Stored is the assignment of each generation, that nobody is left, and the new id of a static member
 * that came back. Whoever gets partitions by it hears so when it is committed; a coordinator that was
 * deposed meanwhile has promised nothing. */
#include <stdlib.h>

#include "broker/group/classic/classic_group_impl.h"

enum { AGAIN_MS = 1000 };

bool classic_group_wants_store(const struct classic_group *g)
{
    return g->wants_store;
}

uint64_t classic_group_store(struct classic_group *g, struct group_metadata_value *out)
{
    ASSERT(g->wants_store);
    ASSERT(g->state != CLASSIC_PREPARING);
    g->wants_store = false;
    g->stores_running++;
    free(g->saved.at);
    g->saved = (struct group_metadata_value_member_array){ 0 };
    g->saved.at = calloc(classic_members_n(g) + 1, sizeof *g->saved.at);
    ASSERT(g->saved.at != NULL);
    for (const struct classic_member *m = NULL; (m = classic_group_next_member(g, m)) != NULL;)
        g->saved.at[g->saved.n++] = (struct group_metadata_value_member){
            .member_id = m->is.id,
            .group_instance_id = m->is.instance_id,
            .client_id = m->is.client_id,
            .client_host = m->is.client_host,
            .rebalance_timeout_ms = m->rebalance_timeout_ms,
            .session_timeout_ms = m->session_timeout_ms,
            .subscription = classic_member_metadata(m, classic_text(g->protocol)),
            .assignment = m->assignment,
        };
    group_metadata_value_init(out);
    out->protocol_type = classic_text(g->protocol_type);
    out->generation = g->generation;
    out->protocol = g->protocol == NULL ? SLICE_NULL : buf_slice(g->protocol);
    out->leader = g->leader == NULL ? SLICE_NULL : g->leader->is.id;
    out->members = g->saved;
    return g->change;
}

void classic_group_store_all(struct classic_group *g)
{
    if (g->state == CLASSIC_STABLE || g->state == CLASSIC_EMPTY) classic_want_store(g);
}

/* ---- stored ------------------------------------------------------------------------------------ */

/* Each gets what it was assigned, or hears why not. */
static void assignment_stored(struct classic_group *g, enum kafka_error error, uint64_t now_ms)
{
    if (error == KAFKA_NONE) classic_enter(g, CLASSIC_STABLE);
    LIST_FOR_EACH(node, &g->members)
    {
        struct classic_member *m = LIST_ENTRY(node, struct classic_member, node);
        struct classic_sync *s = m->sync;
        if (s == NULL) continue;
        m->sync = NULL;
        if (error == KAFKA_NONE)
            classic_answer_sync(g, s, m);
        else
            classic_refuse_sync(g, s, error);
        classic_expect(g, m, now_ms);
    }
    if (error != KAFKA_NONE)
        classic_rebalance(g, CLASSIC_ASSIGNMENT_NOT_STORED, SLICE_NULL, SLICE_NULL, now_ms);
}

/* A static member is back in its generation. If it leads, it is told so only where it can be told, too,
 * to leave all as it is (KIP-814); else it hears its old id as the leader's, and takes itself for a
 * follower. */
static void answer_returned(struct classic_group *g, struct classic_member *m)
{
    struct classic_join *j = classic_take_join(g, m);
    classic_answer_join(g, j, m);
    if (m != g->leader) return;
    if (j->version >= 9) {
        j->a.skip_assignment = true;
        return;
    }
    j->a.leader = slice_of_text(j->id_before);
    j->a.members = (struct join_group_member_array){ 0 };
}

static void returns_stored(struct classic_group *g, uint64_t number, enum kafka_error error,
                           uint64_t now_ms)
{
    LIST_FOR_EACH(node, &g->members)
    {
        struct classic_member *m = LIST_ENTRY(node, struct classic_member, node);
        if (m->join == NULL || m->join->wait.store > number) continue;
        if (error == KAFKA_NONE)
            answer_returned(g, m);
        else
            classic_refuse(g, m, error);
        classic_expect(g, m, now_ms);
    }
}

/* Who comes next would else wait for members that have left. */
static void on_again(struct classic_group *g, struct classic_alarm *a, uint64_t now_ms)
{
    if (g->state == CLASSIC_EMPTY) classic_want_store(g);
}

void classic_group_stored(struct classic_group *g, uint64_t number, enum kafka_error error,
                          uint64_t now_ms)
{
    ASSERT(g->stores_running > 0);
    g->stores_running--;
    LIST_FOR_EACH_SAFE(node, &g->leaving) /* they have left, stored or not */
    {
        struct classic_leave *l = LIST_ENTRY(node, struct classic_leave, wait.node);
        if (l->wait.store <= number) classic_answer_leave(g, l);
    }
    if (g->state == CLASSIC_COMPLETING && g->assignment_change == number)
        assignment_stored(g, error, now_ms);
    else if (g->state == CLASSIC_STABLE)
        returns_stored(g, number, error, now_ms);
    else if (g->state == CLASSIC_EMPTY && error != KAFKA_NONE &&
             error !=
                 KAFKA_UNKNOWN_SERVER_ERROR) /* never: there is nothing that it would replace */
        classic_arm(g, &g->again, now_ms + AGAIN_MS, on_again);
    if (g->has_unstored_returns && g->state == CLASSIC_STABLE) classic_want_store(g);
    g->has_unstored_returns = false;
}

/* ---- a new coordinator goes on ----------------------------------------------------------------- */

static void member_load(struct classic_group *g, const struct group_metadata_value *stored,
                        const struct group_metadata_value_member *from)
{
    struct classic_identity who = { .id = from->member_id,
                                    .instance_id = from->group_instance_id,
                                    .client_id = from->client_id,
                                    .client_host = from->client_host };
    struct join_group_protocol protocol = { .name = stored->protocol,
                                            .metadata = from->subscription };
    struct classic_member *m = classic_member_new(g->all->account, &who);
    classic_member_want(m, &(struct join_group_protocol_array){ .at = &protocol, .n = 1 });
    classic_member_assign(m, from->assignment);
    m->session_timeout_ms = from->session_timeout_ms > 0 ? from->session_timeout_ms : 1;
    m->rebalance_timeout_ms = from->rebalance_timeout_ms;
    m->knows_its_id = m->has_synced = m->is_loaded = true;
    classic_insert(g, m);
}

struct classic_group *classic_group_load(struct classic_groups *all, struct slice name,
                                         const struct group_metadata_value *stored, uint64_t now_ms)
{
    struct classic_group *g = classic_group_new(all, name);
    g->protocol_type = buf_copy(all->account, stored->protocol_type);
    g->generation = stored->generation;
    for (uint32_t i = 0; i < stored->members.n; i++) member_load(g, stored, &stored->members.at[i]);
    if (g->by_id == NULL) return g;
    struct classic_member *leader = classic_find(g->by_id, stored->leader);
    if (leader != NULL) g->leader = leader;
    g->protocol = buf_copy(all->account, stored->protocol);
    g->state = CLASSIC_STABLE;
    LIST_FOR_EACH(node, &g->members)
    classic_expect(g, LIST_ENTRY(node, struct classic_member, node), now_ms);
    if (classic_members_n(g) > all->members_max)
        classic_rebalance(g, CLASSIC_TOO_MANY_MEMBERS, SLICE_NULL, SLICE_NULL, now_ms);
    return g;
}

void classic_group_call_again(struct classic_group *g, uint64_t now_ms)
{
    if (g->state == CLASSIC_STABLE)
        classic_rebalance(g, CLASSIC_MEMBER_LEFT, SLICE_NULL, SLICE_NULL, now_ms);
}
