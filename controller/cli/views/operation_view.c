#include "controller/cli/views/operation_view.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/limits.h"
#include "common/base/time_text.h"
#include "controller/cli/views/status_view.h"

static json_t *bytes_text(uint64_t bytes)
{
    char text[16];
    return json_string(show_bytes(bytes, text));
}

static json_t *brokers_tree(const struct int32_array *brokers)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < brokers->n; i++)
        json_array_append_new(all, json_integer(brokers->at[i]));
    return all;
}

/* ---- operations ---- */

const struct cluster_status_operation *operation_find(const struct cluster_status_response *s,
                                                      uint64_t operation_id)
{
    for (uint32_t i = 0; i < s->operations.n; i++)
        if (s->operations.at[i].operation_id == operation_id) return &s->operations.at[i];
    return NULL;
}

bool operation_has_ended(const struct cluster_status_operation *o)
{
    return o->state == CLUSTER_STATUS_OPERATION_STATE_DONE ||
           o->state == CLUSTER_STATUS_OPERATION_STATE_CANCELLED;
}

static json_t *description(const struct cluster_status_operation *o)
{
    const char *suffix = o->is_automatic ? " (automatic)" : "";
    char text[LIMIT_TOPIC_NAME + 64];
    switch (o->kind) {
    case OPERATION_KIND_REBALANCE: return json_sprintf("rebalance%s", suffix);
    case OPERATION_KIND_DECOMMISSION: return json_sprintf("decommission broker %d", o->broker_id);
    case OPERATION_KIND_EVACUATION:
        return json_sprintf("evacuate broker %d%s", o->broker_id, suffix);
    case OPERATION_KIND_MAINTENANCE: return json_sprintf("maintenance of broker %d", o->broker_id);
    case OPERATION_KIND_LEADER_RETURN:
        return json_sprintf("return leadership to broker %d", o->broker_id);
    case OPERATION_KIND_REPLICATION:
        snprintf(text, sizeof text, "set replication of %.*s to %d", (int)o->topic.n,
                 o->topic.n > 0 ? (const char *)o->topic.at : "", o->replication);
        return show_text(slice_of_text(text));
    case OPERATION_KIND_REASSIGNMENT: break;
    }
    return json_string("reassign partitions");
}

const char *operation_progress_line(const struct cluster_status_operation *o,
                                    char out[OPERATION_LINE_SIZE])
{
    struct text text = { 0 };
    char bytes[16];
    int64_t moves = (int64_t)o->moves_done + o->moves_running + o->moves_waiting;
    if (o->kind == OPERATION_KIND_REASSIGNMENT)
        text_add(&text, "%" PRId64 " partition%s moving", moves, moves == 1 ? "" : "s");
    else if (moves > 0)
        text_add(&text, "%d of %" PRId64 " moves done", o->moves_done, moves);
    if (o->moves_running > 0 || o->moves_waiting > 0)
        text_add(&text, ", %s left", show_bytes(o->bytes_left, bytes));
    if (o->bytes_left > 0 && o->remaining_ms >= 0)
        text_add(&text, ", about %s", duration_text(o->remaining_ms + 1000, DURATION_FINE).text);
    if (o->detail.n > 0)
        text_add(&text, "%s%s%.*s", moves > 0 ? "; " : "",
                 o->state == CLUSTER_STATUS_OPERATION_STATE_BLOCKED ? "blocked by: " : "",
                 (int)o->detail.n, (const char *)o->detail.at);
    char *line = text_take(&text);
    snprintf(out, OPERATION_LINE_SIZE, "%s", line);
    free(line);
    return out;
}

static json_t *operation_tree(const struct cluster_status_operation *o)
{
    return json_pack("{s:o, s:s, s:o, s:s, s:b, s:o, s:o, s:o, s:o, s:i, s:i, s:i, s:I, s:o, s:o}",
                     "id", show_positive(o->operation_id), "kind", operation_kind_text(o->kind),
                     "description", description(o), "state",
                     cluster_status_operation_state_text(o->state), "is_automatic", o->is_automatic,
                     "broker", show_id(o->broker_id), "topic", show_text(o->topic), "replication",
                     show_positive((uint64_t)o->replication), "started_ms",
                     show_positive((uint64_t)o->started_ms), "moves_done", o->moves_done,
                     "moves_running", o->moves_running, "moves_waiting", o->moves_waiting,
                     "bytes_left", (json_int_t)o->bytes_left, "remaining_ms",
                     show_id(o->remaining_ms), "detail", show_text(o->detail));
}

json_t *operations_tree(const struct cluster_status_response *s)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < s->operations.n; i++)
        json_array_append_new(all, operation_tree(&s->operations.at[i]));
    return all;
}

const struct column operation_columns[] = {
    { "ID", "id", COLUMN_NUMBER },
    { "OPERATION", "description", COLUMN_TEXT },
    { "STATE", "state", COLUMN_TEXT },
    { "PROGRESS", "progress", COLUMN_PROSE },
    { 0 },
};

json_t *operation_rows(const struct cluster_status_response *s, enum operations_choice which)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < s->operations.n; i++) {
        const struct cluster_status_operation *o = &s->operations.at[i];
        char line[OPERATION_LINE_SIZE];
        if (which == OPERATIONS_RUNNING && operation_has_ended(o)) continue;
        json_t *row = operation_tree(o);
        json_object_set_new(row, "progress",
                            show_text(slice_of_text(operation_progress_line(o, line))));
        json_array_append_new(rows, row);
    }
    return rows;
}

/* ---- reassignments ---- */

json_t *move_tree(const struct cluster_status_move *move)
{
    if (move == NULL) return json_null();
    return json_pack("{s:o, s:o, s:I}", "operation", show_positive(move->operation_id),
                     "original_brokers", brokers_tree(&move->original_brokers), "bytes_left",
                     (json_int_t)move->bytes_left);
}

const struct column reassignment_columns[] = {
    { "TOPIC", "topic", COLUMN_TEXT },
    { "PARTITION", "partition", COLUMN_NUMBER },
    { "FROM", "original_brokers", COLUMN_TEXT },
    { "TO", "brokers", COLUMN_TEXT },
    { "LEFT", "left", COLUMN_NUMBER },
    { "OPERATION", "operation", COLUMN_NUMBER },
    { "BLOCKED BY", "blocked_by", COLUMN_PROSE },
    { 0 },
};

json_t *reassignment_rows(const struct cluster_status_response *s)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        if (p->move == NULL) continue;
        json_t *row =
            json_pack("{s:o, s:i, s:o, s:o, s:o}", "topic", show_text(p->topic), "partition",
                      p->partition, "brokers", status_assignment(p), "left",
                      bytes_text(p->move->bytes_left), "blocked_by", show_text(p->blocked_by));
        json_object_update_new(row, move_tree(p->move));
        json_array_append_new(rows, row);
    }
    return rows;
}

/* ---- plans ---- */

static uint64_t copy_bytes_of(const struct admin_command_plan *plan)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < plan->moves.n; i++) bytes += plan->moves.at[i].copy_bytes;
    return bytes;
}

static json_t *planned_move_tree(const struct admin_command_planned_move *m)
{
    return json_pack("{s:o, s:i, s:o, s:o, s:I}", "topic", show_text(m->topic), "partition",
                     m->partition, "from", brokers_tree(&m->from_brokers), "to",
                     brokers_tree(&m->to_brokers), "copy_bytes", (json_int_t)m->copy_bytes);
}

static json_t *rate_tree(int64_t bytes_per_second)
{
    return bytes_per_second < 0 ? json_null() : json_integer(bytes_per_second);
}

static json_t *planned_broker_tree(const struct admin_command_planned_broker *b)
{
    return json_pack("{s:i, s:i, s:i, s:i, s:i, s:I, s:I, s:o, s:o}", "node_id", b->node_id,
                     "replicas_before", b->replicas_before, "replicas_after", b->replicas_after,
                     "leaders_before", b->leaders_before, "leaders_after", b->leaders_after,
                     "bytes_before", (json_int_t)b->bytes_before, "bytes_after",
                     (json_int_t)b->bytes_after, "traffic_before", rate_tree(b->traffic_before),
                     "traffic_after", rate_tree(b->traffic_after));
}

json_t *plan_tree(const struct admin_command_plan *plan, struct slice obstacle)
{
    json_t *moves = json_array(), *brokers = json_array();
    for (uint32_t i = 0; i < plan->moves.n; i++)
        json_array_append_new(moves, planned_move_tree(&plan->moves.at[i]));
    for (uint32_t i = 0; i < plan->brokers.n; i++)
        json_array_append_new(brokers, planned_broker_tree(&plan->brokers.at[i]));
    return json_pack("{s:o, s:o, s:I, s:b, s:o}", "moves", moves, "brokers", brokers, "copy_bytes",
                     (json_int_t)copy_bytes_of(plan), "is_partial", plan->is_partial, "blocked_by",
                     obstacle.n > 0 ? show_text(obstacle) : json_null());
}

static void add_moves(struct text *text, const struct admin_command_plan *plan)
{
    static const struct column columns[] = {
        { "TOPIC", "topic", COLUMN_TEXT },     { "PARTITION", "partition", COLUMN_NUMBER },
        { "FROM", "from", COLUMN_TEXT },       { "TO", "to", COLUMN_TEXT },
        { "COPIES", "copies", COLUMN_NUMBER }, { 0 },
    };
    json_t *rows = json_array();
    for (uint32_t i = 0; i < plan->moves.n; i++) {
        json_t *row = planned_move_tree(&plan->moves.at[i]);
        json_object_set_new(row, "copies", bytes_text(plan->moves.at[i].copy_bytes));
        json_array_append_new(rows, row);
    }
    status_add_table(text, rows, columns);
}

static json_t *traffic_change(const struct admin_command_planned_broker *b)
{
    char before[16], after[16];
    if (b->traffic_before < 0) return json_string("unknown");
    return json_sprintf("%s/s -> %s/s", show_bytes((uint64_t)b->traffic_before, before),
                        show_bytes((uint64_t)b->traffic_after, after));
}

static void add_brokers(struct text *text, const struct admin_command_plan *plan)
{
    static const struct column columns[] = {
        { "BROKER", "node_id", COLUMN_NUMBER },  { "REPLICAS", "replicas", COLUMN_NUMBER },
        { "LEADERS", "leaders", COLUMN_NUMBER }, { "SIZE", "size", COLUMN_NUMBER },
        { "TRAFFIC", "traffic", COLUMN_NUMBER }, { 0 },
    };
    json_t *rows = json_array();
    for (uint32_t i = 0; i < plan->brokers.n; i++) {
        const struct admin_command_planned_broker *b = &plan->brokers.at[i];
        char before[16], after[16];
        json_array_append_new(
            rows,
            json_pack("{s:i, s:o, s:o, s:o, s:o}", "node_id", b->node_id, "replicas",
                      json_sprintf("%d -> %d", b->replicas_before, b->replicas_after), "leaders",
                      json_sprintf("%d -> %d", b->leaders_before, b->leaders_after), "size",
                      json_sprintf("%s -> %s", show_bytes(b->bytes_before, before),
                                   show_bytes(b->bytes_after, after)),
                      "traffic", traffic_change(b)));
    }
    status_add_table(text, rows, columns);
}

char *plan_text(const struct admin_command_plan *plan, struct slice obstacle)
{
    struct text text = { 0 };
    char bytes[16];
    if (plan->moves.n == 0)
        text_add(&text, "Dry run: no partition would move.\n");
    else
        text_add(&text, "Dry run: %" PRIu32 " partition%s would change, copying %s.%s\n",
                 plan->moves.n, plan->moves.n == 1 ? "" : "s",
                 show_bytes(copy_bytes_of(plan), bytes),
                 plan->is_partial ? " More moves are planned as these finish." : "");
    add_moves(&text, plan);
    add_brokers(&text, plan);
    if (obstacle.n > 0)
        text_add(&text, "\nBlocked by: %.*s\n", (int)obstacle.n, (const char *)obstacle.at);
    return text_take(&text);
}
