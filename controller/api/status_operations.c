#include "controller/api/status_operations.h"

#include "common/config/rate_setting.h"
#include "controller/api/reassignment.h"
#include "controller/reconcile/balancer.h"

struct describing {
    struct controller *controller;
    struct arena *arena;
    struct operation_rows operations;
    struct reassignment_rows reassignments;
    struct cluster_status_response *response;
};

static int32_t count_running(const struct describing *d, uint64_t operation_id)
{
    int32_t n = 0;
    for (size_t i = 0; i < d->reassignments.n; i++)
        n += d->reassignments.at[i].operation_id == operation_id;
    return n;
}

static void add_progress(const struct describing *d, const struct operation_row *row,
                         struct cluster_status_operation *to)
{
    const struct balancer_report *report =
        balancer_report(reconciler_balancer(d->controller->reconciler), to->operation_id);
    to->state = CLUSTER_STATUS_OPERATION_STATE_RUNNING;
    to->moves_running = count_running(d, to->operation_id);
    to->moves_done = row->operation_id != 0 ? (int32_t)row->moves_started - to->moves_running : 0;
    if (report == NULL) {
        to->detail = slice_of_text("planning");
        return;
    }
    const struct progress *p = &report->progress;
    if (p->state == OPERATION_IS_BLOCKED) to->state = CLUSTER_STATUS_OPERATION_STATE_BLOCKED;
    if (p->state == OPERATION_IS_HOLDING) to->state = CLUSTER_STATUS_OPERATION_STATE_HOLDING;
    /* The report is older than the tables: moves that have started since are no longer waiting. */
    uint32_t started_since = row->moves_started - report->moves_started;
    to->moves_waiting =
        p->moves_waiting > started_since ? (int32_t)(p->moves_waiting - started_since) : 0;
    to->bytes_left = p->bytes_left;
    to->remaining_ms = report->remaining_ms;
    if (p->detail[0] != '\0') to->detail = arena_slice(d->arena, slice_of_text(p->detail));
}

static void add_operation(const struct describing *d, const struct operation_row *row)
{
    struct cluster_status_operation *to = &d->response->operations.at[d->response->operations.n++];
    to->operation_id = row->operation_id;
    to->kind = row->kind;
    to->is_automatic = row->is_automatic;
    to->broker_id = row->broker;
    if (row->kind == OPERATION_KIND_REPLICATION) to->topic = slice_of_text(row->topic);
    to->replication = row->replication;
    to->started_ms = row->started_ms;
    to->moves_done = row->outcome == OPERATION_DONE ? (int32_t)row->moves_started : 0;
    switch (row->outcome) {
    case OPERATION_RUNNING: add_progress(d, row, to); break;
    case OPERATION_DONE: to->state = CLUSTER_STATUS_OPERATION_STATE_DONE; break;
    case OPERATION_CANCELLED: to->state = CLUSTER_STATUS_OPERATION_STATE_CANCELLED; break;
    }
}

static bool add_operations(const struct describing *d)
{
    if (!cluster_status_operation_array_init(&d->response->operations, d->arena,
                                             (uint32_t)d->operations.n + 1))
        return false;
    d->response->operations.n = 0;
    for (size_t i = 0; i < d->operations.n; i++) add_operation(d, &d->operations.at[i]);
    if (count_running(d, 0) > 0)
        add_operation(d,
                      &(struct operation_row){ .kind = OPERATION_KIND_REASSIGNMENT, .broker = -1 });
    return true;
}

static void add_mode(const struct describing *d, struct cluster_status_broker *b)
{
    if (operation_rows_find(&d->operations, OPERATION_KIND_DECOMMISSION, b->node_id) != NULL)
        b->mode = slice_of_text("decommissioning");
    else if (operation_rows_find(&d->operations, OPERATION_KIND_MAINTENANCE, b->node_id) != NULL)
        b->mode = slice_of_text("maintenance");
}

/* A reassignment that began below feature level 2 has no row. */
static bool add_move(const struct describing *d, struct cluster_status_partition *to)
{
    const struct wanted_partition *p =
        reconciler_partition(d->controller->reconciler, to->raft_group);
    const struct reassignment_row *row = reassignment_rows_find(&d->reassignments, to->raft_group);
    struct reassignment unrecorded;
    if (p == NULL || (row == NULL && !reassignment_find(p, &unrecorded))) return true;
    const int32_t *original = row != NULL ? row->original.brokers : unrecorded.before;
    size_t n = row != NULL ? row->original.n : unrecorded.before_n;
    int32_t *copy = arena_array(d->arena, n, sizeof *copy);
    to->move = arena_alloc(d->arena, sizeof *to->move);
    if (copy == NULL || to->move == NULL) return false;
    memcpy(copy, original, n * sizeof *copy);
    to->move->operation_id = row != NULL ? row->operation_id : 0;
    to->move->original_brokers = (struct int32_array){ .at = copy, .n = (uint32_t)n };
    to->move->bytes_left = survey_bytes_left(d->controller->sessions, p);
    return true;
}

bool status_add_operations(struct controller *c, struct arena *a,
                           struct cluster_status_response *response)
{
    struct store *store = metadata_group_store(c->metadata);
    struct describing d = { .controller = c, .arena = a, .response = response };
    struct config_rows settings;
    if (query_operations(store, a, &d.operations) != STATUS_OK ||
        query_reassignments(store, a, &d.reassignments) != STATUS_OK ||
        query_cluster_configs(store, a, &settings) != STATUS_OK || !add_operations(&d))
        return false;
    for (size_t i = 0; i < settings.n; i++)
        if (strcmp(settings.at[i].name, rate_setting_name(RATE_SETTING_TRANSFER)) == 0)
            response->transfer_bytes_per_second = rate_setting_value(settings.at[i].value);
    for (uint32_t i = 0; i < response->brokers.n; i++) add_mode(&d, &response->brokers.at[i]);
    for (uint32_t i = 0; i < response->partitions.n; i++)
        if (!add_move(&d, &response->partitions.at[i])) return false;
    return true;
}
