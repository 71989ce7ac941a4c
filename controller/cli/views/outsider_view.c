#include "controller/cli/views/outsider_view.h"

#include "controller/cli/views/status_view.h"

static const struct column rejected_columns[] = {
    { "REJECTED BROKER", "node_id", COLUMN_NUMBER },
    { "FROM", "address", COLUMN_TEXT },
    { "CLUSTER", "cluster_id", COLUMN_TEXT },
    { "REASON", "reason", COLUMN_PROSE },
    { 0 },
};

static json_t *rejected_rows(const struct cluster_status_response *s)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < s->rejected_brokers.n; i++) {
        const struct cluster_status_rejected_broker *b = &s->rejected_brokers.at[i];
        json_array_append_new(rows,
                              json_pack("{s:i, s:o, s:o, s:o}", "node_id", b->node_id, "address",
                                        show_text(b->address), "cluster_id",
                                        show_uuid(b->cluster_id), "reason", show_text(b->reason)));
    }
    return rows;
}

static json_t *missed_topic_rows(const struct cluster_status_response *s)
{
    json_t *all = json_array();
    for (uint32_t i = 0; i < s->missed_topics.n; i++) {
        const struct cluster_status_missed_topic *t = &s->missed_topics.at[i];
        json_t *name = t->topic.n > 0 ? show_text(t->topic) : json_null();
        json_array_append_new(all, json_pack("{soso}", "topic", name, "topic_id",
                                             show_uuid(t->topic_id)));
    }
    return all;
}

void outsider_view_put(const struct cluster_status_response *s, json_t *status)
{
    json_t *missing = json_array();
    for (uint32_t i = 0; i < s->missing_controllers.n; i++)
        json_array_append_new(missing, show_text(s->missing_controllers.at[i]));
    json_object_set_new(status, "missed_topics", missed_topic_rows(s));
    json_object_set_new(status, "missing_controllers", missing);
    json_object_set_new(status, "rejected_brokers", rejected_rows(s));
}

void outsider_view_add(const struct cluster_status_response *s, struct text *text)
{
    status_add_table(text, rejected_rows(s), rejected_columns);
}
