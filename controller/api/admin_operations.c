/* The admin commands that start and cancel operations. Each one only records the operation; the
 * balancer carries it out. Starting what already runs succeeds, so a command can be repeated. */
#include "controller/api/admin_command.h"
#include "controller/plan/machines.h"

#include <inttypes.h>

#include "controller/plan/seen.h"
#include "controller/reconcile/progress.h"

static struct store *store_of(const struct admin_command *c)
{
    return metadata_group_store(c->controller->metadata);
}

static void refuse_for_memory(struct admin_command *take_c)
{
    admin_command_refuse(take_c, STATUS_NO_MEMORY, "The request exceeds the memory limit.");
}

/* The need_ functions answer the command when they return false. */

static bool need_operations(struct admin_command *c, struct operation_rows *out)
{
    if (query_operations(store_of(c), c->arena, out) == STATUS_OK) return true;
    refuse_for_memory(c);
    return false;
}

static bool need_broker(struct admin_command *c, const struct wanted *w)
{
    if (wanted_broker_find(w, c->q.broker_id) != NULL) return true;
    admin_command_refuse(
        c, STATUS_NOT_FOUND,
        "Broker %d is not in this cluster. A broker that was removed can join again "
        "with an empty data directory.",
        c->q.broker_id);
    return false;
}

/* The brokers that can keep replicas in the long run, other than `except`. */
static size_t count_open_brokers(const struct wanted *w, int32_t except)
{
    size_t n = 0;
    for (size_t i = 0; i < w->brokers_n; i++)
        n += !w->brokers[i].place.is_closed && w->brokers[i].place.node_id != except;
    return n;
}

/* ---- dry runs ---- */

static bool copy_placement(struct arena *a, const struct placement *p, struct int32_array *out)
{
    *out = (struct int32_array){ .at = arena_array(a, p->n, sizeof *out->at) };
    for (; out->at != NULL && out->n < p->n; out->n++) out->at[out->n] = p->brokers[out->n];
    return out->at != NULL;
}

static bool describe_moves(struct arena *a, const struct survey *s, struct admin_command_plan *out)
{
    uint32_t n = 0;
    for (size_t i = 0; i < s->plan.partitions_n; i++) n += s->partitions[i].operation != NULL;
    if (!admin_command_planned_move_array_init(&out->moves, a, n)) return false;
    struct admin_command_planned_move *to = out->moves.at;
    for (size_t i = 0; i < s->plan.partitions_n; i++) {
        const struct balance_partition *p = &s->plan.partitions[i];
        if (s->partitions[i].operation == NULL) continue;
        to->topic = arena_slice(a, slice_of_text(s->partitions[i].wanted->topic));
        to->partition = s->partitions[i].wanted->partition;
        to->copy_bytes = p->size_bytes * balance_copies(p);
        if (slice_is_null(to->topic) || !copy_placement(a, &p->from, &to->from_brokers) ||
            !copy_placement(a, &p->to, &to->to_brokers))
            return false;
        to++;
    }
    return true;
}

static int64_t served_by(const struct survey *s, const struct balance_load *load)
{
    return s->knows_traffic ? (int64_t)load->traffic[BALANCE_SERVED_RECENTLY] : -1;
}

/* NULL if the arena is full. */
static struct admin_command_plan *describe_plan(struct arena *a, const struct survey *s)
{
    struct admin_command_plan *plan = arena_alloc(a, sizeof *plan);
    if (plan == NULL || !describe_moves(a, s, plan) ||
        !admin_command_planned_broker_array_init(&plan->brokers, a, (uint32_t)s->plan.brokers_n))
        return NULL;
    plan->is_partial = s->plan.is_partial;
    for (size_t i = 0; i < s->plan.brokers_n; i++) {
        const struct balance_broker *b = &s->plan.brokers[i];
        plan->brokers.at[i] = (struct admin_command_planned_broker){
            .node_id = b->node_id,
            .replicas_before = (int32_t)b->before.replicas,
            .replicas_after = (int32_t)b->after.replicas,
            .leaders_before = (int32_t)b->before.leaders,
            .leaders_after = (int32_t)b->after.leaders,
            .bytes_before = b->before.bytes,
            .bytes_after = b->after.bytes,
            .traffic_before = served_by(s, &b->before),
            .traffic_after = served_by(s, &b->after),
        };
    }
    return plan;
}

/* The message is what would block the operation, if anything. */
static void dry_run(struct admin_command *take_c, const struct operation_row *row)
{
    struct admin_command *c = take_c;
    struct survey s;
    struct progress progress = { .detail = "" };
    bool is_complete = survey_open(&s, c->controller->reconciler, row);
    if (is_complete) {
        c->plan = describe_plan(c->arena, &s);
        progress_assess(&s, &s.operations.at[0], &progress);
    }
    survey_close(&s);
    if (c->plan == NULL)
        refuse_for_memory(c);
    else if (s.is_premature)
        admin_command_refuse(c, STATUS_NOT_READY, "%s", progress.detail);
    else
        admin_command_done(c, progress.state == OPERATION_IS_BLOCKED ? progress.detail : "");
}

/* ---- starting and ending ---- */

static void start(struct admin_command *take_c, const struct operation_row *row,
                  const struct operation_row *running, const char *message)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_START_OPERATION };
    if (c->q.is_dry_run) {
        dry_run(c, row);
        return;
    }
    if (running != NULL) {
        c->operation_id = running->operation_id;
        admin_command_done(c, "this operation was started before and is still running");
        return;
    }
    metadata_command_start_operation_init(&m.start_operation);
    m.start_operation.kind = row->kind;
    m.start_operation.broker_id = row->broker;
    m.start_operation.topic_id = row->topic_id;
    m.start_operation.replication = row->replication;
    m.start_operation.started_ms = env_wall_ms(c->controller->env);
    admin_command_propose(c, &m, message);
}

/* The id of a proposed operation must differ from 0, which stands for the moves of no operation. */
static struct operation_row proposal(enum operation_kind kind, int32_t broker)
{
    return (struct operation_row){ .operation_id = UINT64_MAX, .kind = kind, .broker = broker };
}

static void cancel(struct admin_command *take_c, const struct operation_row *row)
{
    static const char *const messages[] = {
        [OPERATION_KIND_REBALANCE] = "cancelled. Partitions that were still moving return to their "
                                     "original replicas",
        [OPERATION_KIND_DECOMMISSION] = "recommissioned. It accepts new replicas again, and those "
                                        "that were moved away return to it",
        [OPERATION_KIND_EVACUATION] = "cancelled. Partitions that were still moving return to "
                                      "their original replicas",
        [OPERATION_KIND_MAINTENANCE] = "maintenance ended. Leadership returns to the broker",
        [OPERATION_KIND_LEADER_RETURN] = "cancelled",
        [OPERATION_KIND_REPLICATION] =
            "cancelled. All partitions return to their original replicas",
    };
    struct metadata_command m = { .kind = METADATA_COMMAND_END_OPERATION };
    metadata_command_end_operation_init(&m.end_operation);
    m.end_operation.operation_id = row->operation_id;
    m.end_operation.is_cancelled = true;
    admin_command_propose(
        take_c, &m,
        arena_printf(take_c->arena, "%s%s", messages[row->kind],
                     row->is_automatic ? ". auto_rebalance starts it again unless it is turned off"
                                       : ""));
}

void admin_rebalance(struct admin_command *take_c)
{
    struct operation_rows rows;
    if (!need_operations(take_c, &rows)) return;
    struct operation_row row = proposal(OPERATION_KIND_REBALANCE, -1);
    start(take_c, &row, operation_rows_find(&rows, row.kind, -1), "started");
}

static bool need_brokers_to_spare(struct admin_command *c, const struct wanted *w)
{
    size_t others = count_open_brokers(w, c->q.broker_id);
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        struct placement assigned = wanted_assignment(p);
        if (p->deleting || assigned.n <= others) continue;
        admin_command_refuse(c, STATUS_CONFLICT,
                             "%s-%d has %zu replica%s, but only %zu broker%s would be left. Add a "
                             "broker first%s%s.",
                             p->topic, (int)p->partition, assigned.n, assigned.n == 1 ? "" : "s",
                             others, others == 1 ? "" : "s",
                             others > 0 ? ", or lower the number with flotilla topic replication "
                                        : "",
                             others > 0 ? p->topic : "");
        return false;
    }
    return true;
}

static bool is_removed(struct admin_command *c)
{
    struct broker_row row;
    return query_broker(store_of(c), c->arena, c->q.broker_id, &row) == STATUS_OK &&
           row.state == BROKER_REMOVED;
}

void admin_broker_decommission(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct operation_rows rows;
    if (!need_operations(c, &rows)) return;
    const struct wanted *w = reconciler_wanted(c->controller->reconciler);
    struct operation_row row = proposal(OPERATION_KIND_DECOMMISSION, c->q.broker_id);
    const struct operation_row *running = operation_rows_find(&rows, row.kind, row.broker);
    if (is_removed(c)) {
        admin_command_done(c, "it has already been removed");
        return;
    }
    if (!need_broker(c, w) || (running == NULL && !need_brokers_to_spare(c, w))) return;
    start(c, &row, running,
          "decommission started. It gets no new replicas, and is removed once it is empty");
}

static void cancel_on_broker(struct admin_command *take_c, enum operation_kind kind,
                             const char *if_none)
{
    struct admin_command *c = take_c;
    struct operation_rows rows;
    if (!need_operations(c, &rows) || !need_broker(c, reconciler_wanted(c->controller->reconciler)))
        return;
    const struct operation_row *row = operation_rows_find(&rows, kind, c->q.broker_id);
    if (row != NULL)
        cancel(c, row);
    else
        admin_command_done(c, if_none);
}

void admin_broker_recommission(struct admin_command *take_c)
{
    cancel_on_broker(take_c, OPERATION_KIND_DECOMMISSION,
                     "it is not being decommissioned. Nothing was changed");
}

void admin_maintenance_end(struct admin_command *take_c)
{
    cancel_on_broker(take_c, OPERATION_KIND_MAINTENANCE,
                     "it is not in maintenance. Nothing was changed");
}

void admin_maintenance_begin(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct operation_rows rows;
    if (!need_operations(c, &rows)) return;
    const struct wanted *w = reconciler_wanted(c->controller->reconciler);
    struct operation_row row = proposal(OPERATION_KIND_MAINTENANCE, c->q.broker_id);
    const struct operation_row *running = operation_rows_find(&rows, row.kind, row.broker);
    if (!need_broker(c, w)) return;
    for (size_t i = 0; i < w->brokers_n && running == NULL && !c->q.is_forced; i++) {
        if (!w->brokers[i].is_in_maintenance ||
            machines_may_stop_together(w, c->q.broker_id, w->brokers[i].place.node_id))
            continue;
        admin_command_refuse(
            c, STATUS_CONFLICT,
            "Broker %d is already in maintenance, and stopping both brokers can "
            "cost a partition its quorum. End that maintenance first, or add --force.",
            (int)w->brokers[i].place.node_id);
        return;
    }
    start(c, &row, running, "maintenance started. Leadership moves to the other brokers");
}

void admin_topic_replication(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct operation_rows rows;
    struct topic_row topic;
    if (!need_operations(c, &rows) || !admin_find_active_topic(c, &topic)) return;
    size_t brokers = count_open_brokers(reconciler_wanted(c->controller->reconciler), -1);
    int32_t n = c->q.replication;
    if (n < 1 || n > LIMIT_REPLICATION || (size_t)n > brokers) {
        admin_command_refuse(
            c, STATUS_INVALID,
            "Cannot set the replication factor to %d: it must be between 1 and %d, "
            "and the cluster has %zu available broker%s.",
            (int)n, LIMIT_REPLICATION, brokers, brokers == 1 ? "" : "s");
        return;
    }
    struct operation_row row = proposal(OPERATION_KIND_REPLICATION, -1);
    const struct operation_row *running = operation_rows_find_topic(&rows, topic.topic_id);
    row.topic_id = topic.topic_id;
    row.replication = n;
    start(c, &row, running != NULL && running->replication == n ? running : NULL,
          arena_printf(c->arena, "changing to %d replica%s per partition", (int)n,
                       n == 1 ? "" : "s"));
}

void admin_operation_cancel(struct admin_command *take_c)
{
    struct operation_rows rows;
    if (!need_operations(take_c, &rows)) return;
    for (size_t i = 0; i < rows.n; i++) {
        if (rows.at[i].operation_id != take_c->q.operation_id ||
            rows.at[i].outcome != OPERATION_RUNNING)
            continue;
        cancel(take_c, &rows.at[i]);
        return;
    }
    admin_command_refuse(take_c, STATUS_NOT_FOUND,
                         "Operation %" PRIu64 " is not running; see flotilla cluster operations.",
                         take_c->q.operation_id);
}

/* ---- reassignments ---- */

static void cancel_reassignments(struct admin_command *take_c, uint64_t *raft_groups, size_t n,
                                 const char *message)
{
    struct metadata_command m = { .kind = METADATA_COMMAND_CANCEL_REASSIGNMENTS };
    metadata_command_cancel_reassignments_init(&m.cancel_reassignments);
    m.cancel_reassignments.raft_groups.at = raft_groups;
    m.cancel_reassignments.raft_groups.n = (uint32_t)n;
    admin_command_propose(take_c, &m, message);
}

static void cancel_all_reassignments(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct reassignment_rows rows;
    uint64_t *raft_groups = NULL;
    size_t n = 0;
    if (query_reassignments(store_of(c), c->arena, &rows) == STATUS_OK)
        raft_groups = arena_array(c->arena, rows.n, sizeof *raft_groups);
    if (raft_groups == NULL) {
        refuse_for_memory(c);
        return;
    }
    for (size_t i = 0; i < rows.n; i++)
        if (rows.at[i].operation_id == 0) raft_groups[n++] = rows.at[i].raft_group;
    const char *others = n < rows.n ? ". Operations keep moving other partitions; stop them with "
                                      "flotilla cluster cancel"
                                    : "";
    if (n == 0)
        admin_command_done(c, n < rows.n ? "all of them belong to operations; stop those with "
                                           "flotilla cluster cancel"
                                         : "none is in progress. Nothing was changed");
    else
        cancel_reassignments(c, raft_groups, n,
                             arena_printf(c->arena,
                                          "cancelled. The partitions return to their original "
                                          "replicas%s",
                                          others));
}

void admin_reassignment_cancel(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct reassignment_row row;
    if (slice_is_null(c->q.topic)) {
        cancel_all_reassignments(c);
        return;
    }
    uint64_t raft_group = admin_find_raft_group(c);
    if (raft_group == 0) return;
    if (query_reassignment(store_of(c), raft_group, &row) && row.is_running &&
        row.operation_id != 0)
        admin_command_refuse(c, STATUS_CONFLICT,
                             "Operation %" PRIu64 " is moving this partition, and would move it "
                             "again. To stop it, run: flotilla cluster cancel %" PRIu64,
                             row.operation_id, row.operation_id);
    else
        cancel_reassignments(
            c, &raft_group, 1,
            "reassignment cancelled. The partition returns to its original replicas");
}
