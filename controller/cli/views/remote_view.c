#include "controller/cli/views/remote_view.h"

#include "controller/cli/views/backup_view.h"
#include "controller/cli/views/status_view.h"

static json_t *node_object(enum node_role role, int32_t node_id)
{
    const char *name = role == NODE_ROLE_BROKER ? "broker" : "controller";
    return json_pack("{s:o, s:s, s:i}", "node", json_sprintf("%s %d", name, node_id), "role", name,
                     "node_id", node_id);
}

/* ---- nodes ---- */

/* The step that failed, or else the first with a warning, or NULL. */
static const struct remote_check_step *notable_step(const struct remote_node *node)
{
    const struct remote_check_step *notable = NULL;
    for (uint32_t i = 0; i < node->steps.n; i++) {
        const struct remote_check_step *step = &node->steps.at[i];
        if (step->result > (notable != NULL ? notable->result : REMOTE_STEP_RESULT_PASSED))
            notable = step;
    }
    return notable;
}

/* A probe is newer than the health, so it takes precedence. */
static const char *node_state(const struct remote_node *node, struct slice location)
{
    const struct remote_check_step *step = notable_step(node);
    if (node->problem.n > 0) return "unknown";
    if (node->bucket.health == REMOTE_HEALTH_UNCONFIGURED) return "no_bucket";
    if (!slice_equal(node->bucket.location, location)) return "other_bucket";
    if (node->steps.n > 0)
        return step != NULL && step->result == REMOTE_STEP_RESULT_FAILED ? "failed" : "ok";
    switch (node->bucket.health) {
    case REMOTE_HEALTH_OK: return "ok";
    case REMOTE_HEALTH_UNAVAILABLE: return "unavailable";
    case REMOTE_HEALTH_REJECTED: return "rejected";
    case REMOTE_HEALTH_FENCED: return "fenced";
    default: return "unknown";
    }
}

static json_t *node_detail(const struct remote_node *node, const char *state)
{
    const struct remote_check_step *step = notable_step(node);
    char text[1024];
    if (node->problem.n > 0) return show_text(node->problem);
    if (strcmp(state, "no_bucket") == 0)
        return json_string("its configuration file has no remote.bucket");
    if (strcmp(state, "other_bucket") == 0)
        snprintf(text, sizeof text, "it has %.*s, unlike the controller leader",
                 (int)node->bucket.location.n, (const char *)node->bucket.location.at);
    else if (step != NULL)
        snprintf(text, sizeof text, "%.*s: %.*s", (int)step->name.n, (const char *)step->name.at,
                 (int)step->message.n, (const char *)step->message.at);
    else
        return node->steps.n > 0 ? json_null() : show_nonempty(node->bucket.message);
    return show_text(slice_of_text(text));
}

static json_t *step_rows(const struct remote_check_step_array *steps)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < steps->n; i++) {
        const struct remote_check_step *s = &steps->at[i];
        const char *result = s->result == REMOTE_STEP_RESULT_PASSED    ? "passed"
                             : s->result == REMOTE_STEP_RESULT_WARNING ? "warning"
                                                                       : "failed";
        json_array_append_new(rows,
                              json_pack("{s:o, s:s, s:I, s:o}", "step", show_text(s->name),
                                        "result", result, "duration_ms", (json_int_t)s->duration_ms,
                                        "message", show_nonempty(s->message)));
    }
    return rows;
}

json_t *remote_view_nodes(const struct remote_node_array *nodes, struct slice location)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < nodes->n; i++) {
        const struct remote_node *node = &nodes->at[i];
        const char *state = node_state(node, location);
        json_t *row = node_object(node->role, node->node_id);
        tree_put(row, "state", json_string(state));
        tree_put(row, "bucket", show_nonempty(node->bucket.location));
        tree_put(row, "detail", node_detail(node, state));
        if (node->steps.n > 0) tree_put(row, "steps", step_rows(&node->steps));
        json_array_append_new(rows, row);
    }
    return rows;
}

void remote_view_add_nodes(struct text *text, const struct remote_node_array *nodes,
                           struct slice location)
{
    static const struct column columns[] = { { "NODE", "node", COLUMN_TEXT },
                                             { "STATE", "state", COLUMN_TEXT },
                                             { "DETAIL", "detail", COLUMN_PROSE },
                                             { 0 } };
    if (location.n > 0)
        text_add(text, "bucket %.*s\n", (int)location.n, (const char *)location.at);
    else
        text_add(text, "The controller leader has no bucket.\n");
    status_add_table(text, remote_view_nodes(nodes, location), columns);
}

size_t remote_view_failing_nodes(const struct remote_node_array *nodes, struct slice location)
{
    size_t n = 0;
    for (uint32_t i = 0; i < nodes->n; i++)
        n += strcmp(node_state(&nodes->at[i], location), "ok") != 0;
    return n;
}

/* ---- topics and partitions ---- */

static json_t *reported(const struct remote_usage *u, uint64_t value)
{
    return u->reported_partitions > 0 ? json_integer((json_int_t)value) : json_null();
}

static void put_usage(json_t *row, const struct remote_usage *u)
{
    tree_put(row, "local_bytes", reported(u, u->local_bytes));
    tree_put(row, "remote_bytes", reported(u, u->remote_bytes));
    tree_put(row, "objects", reported(u, u->objects));
    tree_put(row, "damaged_objects", reported(u, u->damaged_objects));
    tree_put(row, "upload_lag_ms", show_id(u->upload_lag_ms));
    tree_put(row, "error", show_nonempty(u->error));
}

/* Adds the cells that only tables have. */
static json_t *with_words(json_t *take_row, const struct remote_usage *u)
{
    char bytes[16];
    if (u->reported_partitions == 0) return take_row;
    tree_put(take_row, "local", json_string(show_bytes(u->local_bytes, bytes)));
    tree_put(take_row, "remote", json_string(show_bytes(u->remote_bytes, bytes)));
    tree_put(take_row, "lag", backup_view_duration(u->upload_lag_ms));
    return take_row;
}

static json_t *partition_row(const struct remote_usage *u)
{
    json_t *row = json_pack("{s:i, s:o, s:o, s:o}", "partition", u->partition, "leader",
                            show_id(u->leader_broker_id), "local_start_offset",
                            reported(u, u->local_start_offset), "uploaded_end_offset",
                            reported(u, u->uploaded_end_offset));
    put_usage(row, u);
    return row;
}

json_t *remote_view_topic(const struct describe_remote_topic *topic)
{
    json_t *row =
        json_pack("{s:o, s:i, s:i}", "topic", show_text(topic->name), "partition_count",
                  topic->partition_count, "reported_partitions", topic->total.reported_partitions);
    put_usage(row, &topic->total);
    if (topic->partitions.n == 0) return row;
    json_t *partitions = json_array();
    for (uint32_t i = 0; i < topic->partitions.n; i++)
        json_array_append_new(partitions, partition_row(&topic->partitions.at[i]));
    tree_put(row, "partitions", partitions);
    return row;
}

#define USAGE_COLUMNS                                                                              \
    { "LOCAL", "local", COLUMN_NUMBER }, { "REMOTE", "remote", COLUMN_NUMBER },                    \
        { "OBJECTS", "objects", COLUMN_NUMBER }, { "UPLOAD LAG", "lag", COLUMN_NUMBER },           \
    {                                                                                              \
        "ERROR", "error", COLUMN_PROSE                                                             \
    }

void remote_view_add_partitions(struct text *text, const struct describe_remote_topic *topic)
{
    static const struct column columns[] = { { "PARTITION", "partition", COLUMN_NUMBER },
                                             { "LOCAL START", "local_start_offset", COLUMN_NUMBER },
                                             { "UPLOADED TO", "uploaded_end_offset",
                                               COLUMN_NUMBER },
                                             USAGE_COLUMNS,
                                             { 0 } };
    json_t *rows = json_array();
    for (uint32_t i = 0; i < topic->partitions.n; i++) {
        const struct remote_usage *u = &topic->partitions.at[i];
        json_array_append_new(rows, with_words(partition_row(u), u));
    }
    status_add_table(text, rows, columns);
}

/* ---- remote status ---- */

static json_t *purge_rows(const struct describe_remote_response *r)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < r->purges.n; i++)
        json_array_append_new(rows,
                              json_pack("{s:o, s:o}", "topic", show_nonempty(r->purges.at[i].name),
                                        "topic_id", show_uuid(r->purges.at[i].topic_id)));
    return rows;
}

json_t *remote_view_status(const struct describe_remote_response *r)
{
    json_t *topics = json_array();
    for (uint32_t i = 0; i < r->topics.n; i++)
        json_array_append_new(topics, remote_view_topic(&r->topics.at[i]));
    return json_pack("{s:o, s:o, s:o, s:i, s:o, s:o}", "bucket", show_nonempty(r->location),
                     "nodes", remote_view_nodes(&r->nodes, r->location), "topics", topics,
                     "purge_count", r->purge_count, "purges", purge_rows(r), "backup",
                     backup_view_tree(r->backup));
}

static json_t *topic_table_row(const struct describe_remote_topic *t)
{
    json_t *row = with_words(remote_view_topic(t), &t->total);
    if (t->total.reported_partitions < t->partition_count)
        tree_put(row, "partition_count",
                 json_sprintf("%d of %d", t->total.reported_partitions, t->partition_count));
    return row;
}

void remote_view_add_status(struct text *text, const struct describe_remote_response *r)
{
    static const struct column topic_columns[] = { { "TOPIC", "topic", COLUMN_TEXT },
                                                   { "PARTITIONS", "partition_count",
                                                     COLUMN_NUMBER },
                                                   USAGE_COLUMNS,
                                                   { 0 } };
    static const struct column purge_columns[] = { { "DELETED TOPIC", "topic", COLUMN_TEXT },
                                                   { "ID", "topic_id", COLUMN_TEXT },
                                                   { 0 } };
    json_t *topics = json_array();
    remote_view_add_nodes(text, &r->nodes, r->location);
    for (uint32_t i = 0; i < r->topics.n; i++)
        json_array_append_new(topics, topic_table_row(&r->topics.at[i]));
    status_add_table(text, topics, topic_columns);
    if (r->topics.n == 0) text_add(text, "\nNo broker reports a tiered partition.\n");
    for (uint32_t i = 0; i < r->topics.n; i++) remote_view_add_partitions(text, &r->topics.at[i]);
    if (r->purge_count > 0)
        text_add(text, "\nThe objects of %d deleted topic%s are still to be removed.\n",
                 r->purge_count, r->purge_count == 1 ? "" : "s");
    status_add_table(text, purge_rows(r), purge_columns);
    if (r->backup == NULL) return;
    json_t *problems = backup_view_problems(r->backup);
    backup_view_add_parts(text, r->backup);
    backup_view_add_problems(text, problems);
    json_decref(problems);
}

/* ---- cluster status ---- */

static json_t *finding_rows(const struct cluster_status_response *s)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < s->remote_findings.n; i++) {
        const struct cluster_status_remote_finding *f = &s->remote_findings.at[i];
        json_t *row = node_object(f->role, f->node_id);
        tree_put(row, "topic", show_nonempty(f->topic));
        tree_put(row, "partition", show_id(f->partition));
        tree_put(row, "detail", show_text(f->detail));
        json_array_append_new(rows, row);
    }
    return rows;
}

void remote_findings_put(const struct cluster_status_response *s, json_t *tree)
{
    tree_put(tree, "bucket", show_nonempty(s->bucket));
    tree_put(tree, "remote_findings", finding_rows(s));
}
