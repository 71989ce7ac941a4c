/* Adds the outdated nodes and their remedies to the status.
 *
 * Of the outdated copies of a partition, the status offers only the newest. `broker accept`
 * refuses one that is over two seconds older without --force. A snapshot without a date, such as
 * one of release 0.5.0, counts as the oldest.
 *
 * If another node was accepted or recovered after an outdated copy was made, the status offers
 * `broker accept` instead of `broker replace`, because only that compares the logs. Otherwise
 * only the operator knows that the running majority was restored too. */
#include "controller/api/status_outdated.h"

#include <stdio.h>
#include <string.h>

#include "controller/plan/seen.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/hello.h"

/* Each of them costs a pass over all partitions. The others count as offline until their turn. */
enum { LISTED_MAX = 32 };

bool outdated_has_original(struct controller *c, struct process_id node)
{
    return mesh_is_up(c->node.mesh, node) ||
           (node.role == PROCESS_CONTROLLER && node.node_id == c->config->node_id);
}

static bool is_outdated(struct controller *c, int32_t broker)
{
    struct process_id node = { broker, PROCESS_BROKER };
    const struct outdated_node *copy = outdated_nodes_find(&c->outdated, node, NULL);
    return copy != NULL && !copy->is_clone && !outdated_has_original(c, node);
}

struct subject {
    struct controller *controller;
    int32_t broker;
};

/* Another copy that is being accepted is about to vote, so it is awaited like an offline voter.
 * Otherwise two copies could return together, and outvote the replica that has the records. */
static bool stays_out(void *arg, int32_t broker)
{
    const struct subject *s = arg;
    if (broker == s->broker) return true;
    if (!is_outdated(s->controller, broker)) return false;
    const struct outdated_node *node =
        outdated_nodes_find(&s->controller->outdated, (struct process_id){ broker, PROCESS_BROKER },
                            NULL);
    return node->decision != HELLO_DECISION_ACCEPT;
}

static const struct outdated_node *copy_on(struct controller *c, int32_t broker)
{
    return outdated_nodes_find(&c->outdated, (struct process_id){ broker, PROCESS_BROKER }, NULL);
}

/* The first copies that are accepted form the majority, so the newest must be among them. */
static const struct outdated_node *newest_copy(struct controller *c,
                                               const struct wanted_partition *p,
                                               const struct outdated_node *newest)
{
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        const struct outdated_node *other = copy_on(c, r->broker);
        if (r->voter && r->fate != FATE_LOST && is_outdated(c, r->broker) &&
            other->decision == HELLO_DECISION_NONE && other->ran_until_ms > newest->ran_until_ms)
            newest = other;
    }
    return newest;
}

const struct outdated_node *outdated_dependents(struct controller *c, int32_t broker,
                                                struct dependents out[DEPENDENCES])
{
    const struct outdated_node *own = copy_on(c, broker), *newest = own;
    enum { NUMBERS_BYTES = 40 };
    struct seen seen;
    struct dependence_query q = { reconciler_wanted(c->reconciler), &seen, broker, stays_out,
                                  &(struct subject){ c, broker } };
    uint32_t unnamed[DEPENDENCES] = { 0 };
    sessions_seen(c->sessions, &seen);
    memset(out, 0, DEPENDENCES * sizeof *out);
    for (size_t i = 0; i < q.wanted->partitions_n; i++) {
        const struct wanted_partition *p = &q.wanted->partitions[i];
        enum dependence d = dependence_of(&q, p);
        if (d == DEPENDENCE_NONE) continue;
        if (own != NULL) newest = newest_copy(c, p, newest);
        size_t used = strlen(out[d].names), left = sizeof out[d].names - used;
        out[d].n++;
        if (strlen(p->topic) + NUMBERS_BYTES > left)
            unnamed[d]++;
        else
            snprintf(out[d].names + used, left, "%s%s-%d", used > 0 ? ", " : "", p->topic,
                     p->partition);
    }
    for (size_t d = 0; d < DEPENDENCES; d++) {
        size_t used = strlen(out[d].names);
        if (unnamed[d] > 0)
            snprintf(out[d].names + used, sizeof out[d].names - used, " and %u more", unnamed[d]);
    }
    return newest != own ? newest : NULL;
}

static bool list_running_voters(struct controller *c, const struct wanted_partition *p,
                                struct arena *arena, struct hello_assigned_replica *out)
{
    struct seen seen;
    sessions_seen(c->sessions, &seen);
    out->running_voters.at = arena_array(arena, p->n, sizeof *out->running_voters.at);
    if (out->running_voters.at == NULL) return false;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
        const struct seen_broker *b = seen_broker_find(&seen, r->broker);
        const struct seen_replica *x = seen_replica_find(b, p->raft_group, r->replica_id);
        /* The last report counts, so that a broker that has just stopped is not outvoted. */
        if (r->voter && r->fate != FATE_LOST && !is_outdated(c, r->broker) && x != NULL &&
            x->state != SEEN_FAULTY)
            out->running_voters.at[out->running_voters.n++] = r->replica_id;
    }
    return true;
}

static bool is_assigned(const struct wanted_replica *r, int32_t broker)
{
    return r->broker == broker && r->fate != FATE_LOST;
}

bool outdated_list_assigned(struct controller *c, int32_t broker, struct arena *arena,
                            struct hello_assigned_replica_array *out)
{
    const struct wanted *w = reconciler_wanted(c->reconciler);
    uint32_t n = 0;
    if (wanted_broker_find(w, broker) == NULL) return false;
    for (size_t i = 0; i < w->partitions_n; i++)
        for (size_t j = 0; j < w->partitions[i].n; j++)
            n += is_assigned(&w->partitions[i].replicas[j], broker);
    if (!hello_assigned_replica_array_init(out, arena, n)) return false;
    out->n = 0;
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++) {
            if (!is_assigned(r, broker)) continue;
            struct hello_assigned_replica *x = &out->at[out->n++];
            /* A forced recovery that has not run yet needs the log that it starts from. */
            x->replica_id = r->refound_from != 0 && !r->created ? r->refound_from : r->replica_id;
            x->raft_group = p->raft_group;
            if (!list_running_voters(c, p, arena, x)) return false;
        }
    }
    return true;
}

struct restore_search {
    const struct outdated_node *copy;
    bool is_found;
};

/* An acceptance or a recovery sets the start counter to the wall clock. */
static void find_later_restore(void *arg, const struct greeting *run)
{
    struct restore_search *s = arg;
    bool is_own =
        run->process.role == PROCESS_BROKER && run->process.node_id == s->copy->process.node_id;
    s->is_found |= !is_own && run->boot > UINT32_MAX && (int64_t)run->boot > s->copy->ran_until_ms;
}

/* The running majority may then come from older snapshots. Only accepting the copy compares the logs. */
static bool predates_restore(struct controller *c, const struct broker_row *row,
                             const struct outdated_node *copy)
{
    const struct identity *self = &c->node.identity;
    /* A recovery voids the registrations, which also finds a copy that has run since. */
    struct restore_search s = { copy, .is_found = row->registered_ms == 0 };
    find_later_restore(&s, &(struct greeting){ .process = self->process, .boot = self->boot });
    acquaintances_each(c->node.known, find_later_restore, &s);
    return s.is_found;
}

static bool describe(struct controller *c, struct arena *arena, const struct outdated_node *node,
                     struct cluster_status_outdated_node *out)
{
    struct dependents all[DEPENDENCES] = { 0 };
    const char *address = arena_printf(arena, "%s:%u", node->ip, node->port);
    if (address == NULL) return false;
    out->role = (enum node_role)node->process.role;
    out->node_id = node->process.node_id;
    out->address = slice_of_text(address);
    out->is_clone = node->is_clone || outdated_has_original(c, node->process) ||
                    outdated_nodes_find(&c->outdated, node->process, NULL) != node;
    if (out->is_clone || node->process.role != PROCESS_BROKER) return true;
    struct broker_row row;
    out->is_given_up =
        query_broker(metadata_group_store(c->metadata), arena, out->node_id, &row) != STATUS_OK ||
        row.state == BROKER_REMOVED || !uuid_equal(row.folder_id, node->folder_id);
    const struct outdated_node *newer = outdated_dependents(c, out->node_id, all);
    if (newer != NULL) out->newer_copy = newer->process.node_id;
    out->needed_by = arena_slice(arena, slice_of_text(all[DEPENDENCE_NEEDED].names));
    if (all[DEPENDENCE_NEEDED].n == 0 && !out->is_given_up && predates_restore(c, &row, node))
        out->needed_by = slice_of_text("any records that the other restored nodes lack");
    out->undecided = arena_slice(arena, slice_of_text(all[DEPENDENCE_UNKNOWN].names));
    return !slice_is_null(out->needed_by) && !slice_is_null(out->undecided);
}

static bool add_disputed(struct controller *c, struct arena *arena,
                         struct cluster_status_disputed_node_array *out)
{
    outdated_nodes_prune(&c->disputed, NULL, env_now_ms(c->env));
    if (!cluster_status_disputed_node_array_init(out, arena, (uint32_t)c->disputed.n)) return false;
    for (uint32_t i = 0; i < out->n; i++) {
        const struct outdated_node *node = &c->disputed.at[i];
        out->at[i].role = (enum node_role)node->process.role;
        out->at[i].node_id = node->process.node_id;
        out->at[i].witness = arena_slice(arena, slice_of_text(node->disputed_by));
        if (slice_is_null(out->at[i].witness)) return false;
    }
    return true;
}

bool status_add_outdated(struct controller *c, struct arena *arena,
                         struct cluster_status_response *out)
{
    outdated_nodes_prune(&c->outdated, NULL, env_now_ms(c->env));
    uint32_t n = c->outdated.n < LISTED_MAX ? (uint32_t)c->outdated.n : LISTED_MAX;
    if (!cluster_status_outdated_node_array_init(&out->outdated_nodes, arena, n)) return false;
    for (uint32_t i = 0; i < n; i++)
        if (!describe(c, arena, &c->outdated.at[i], &out->outdated_nodes.at[i])) return false;
    return add_disputed(c, arena, &out->disputed_nodes);
}
