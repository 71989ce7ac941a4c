#include "controller/cli/views/outsider_view.h"

#include <stdio.h>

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

void outsider_view_put(const struct cluster_status_response *s, json_t *status)
{
    json_t *missing = json_array();
    for (uint32_t i = 0; i < s->missing_controllers.n; i++)
        json_array_append_new(missing, show_text(s->missing_controllers.at[i]));
    json_object_set_new(status, "missing_controllers", missing);
    json_object_set_new(status, "rejected_brokers", rejected_rows(s));
}

static bool has_foreign_broker(const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->rejected_brokers.n; i++) {
        struct uuid theirs = s->rejected_brokers.at[i].cluster_id;
        if (!uuid_is_zero(theirs) && !uuid_equal(theirs, s->cluster_id)) return true;
    }
    return false;
}

void outsider_view_add(const struct cluster_status_response *s, struct config_text *text)
{
    if (s->missing_controllers.n > 0)
        config_text_add(text, "\nSome configured controllers are not members of the quorum. Remove "
                              "them from `controllers`, or start\nthem with empty data directories "
                              "and run:\n");
    for (uint32_t i = 0; i < s->missing_controllers.n; i++)
        config_text_add(text, "  flotilla controller add %.*s --wait\n",
                        (int)s->missing_controllers.at[i].n,
                        (const char *)s->missing_controllers.at[i].at);
    status_add_table(text, rejected_rows(s), rejected_columns);
    if (has_foreign_broker(s))
        config_text_add(text,
                        "\nIf the controllers lost their data and bootstrapped a new cluster, keep "
                        "the brokers' data, and see\n--restore and --restore-from-brokers in "
                        "flotilla-controller --help. Otherwise, correct those brokers'\n"
                        "`controllers`.\n");
}

bool outsider_view_missing_controller(const struct cluster_status_response *s, char *line,
                                      size_t size)
{
    if (s->missing_controllers.n == 0) return false;
    struct slice first = s->missing_controllers.at[0];
    snprintf(line, size,
             "controller %.*s is configured, but is not a member of the quorum of %u; add it with "
             "flotilla controller add, or remove it from the controllers' configuration",
             (int)first.n, (const char *)first.at, s->controllers.n);
    return true;
}

bool outsider_view_rejected_broker(const struct cluster_status_response *s, char *line, size_t size)
{
    if (s->rejected_brokers.n == 0) return false;
    const struct cluster_status_rejected_broker *b = s->rejected_brokers.at;
    snprintf(line, size, "broker %d is rejected: %.*s", b->node_id, (int)b->reason.n,
             (const char *)b->reason.at);
    return true;
}
