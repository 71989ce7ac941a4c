#include "controller/cli/views/activity_view.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/time_text.h"
#include "controller/cli/format/escape.h"
#include "controller/cli/format/show.h"

enum { TOPICS_SHOWN = 3 };

static const struct column partition_columns[] = {
    { "PARTITION", "partition", COLUMN_NUMBER },
    { "WRITES", "writes", COLUMN_NUMBER },
    { "READS", "reads", COLUMN_NUMBER },
    { 0 },
};

static const struct column client_columns[] = {
    { "PRINCIPAL", "principal", COLUMN_TEXT }, { "ADDRESS", "address", COLUMN_TEXT },
    { "CLIENT ID", "client_id", COLUMN_TEXT }, { "SOFTWARE", "software", COLUMN_TEXT },
    { "WRITES", "writes", COLUMN_NUMBER },     { "READS", "reads", COLUMN_NUMBER },
    { "IDLE", "idle", COLUMN_NUMBER },         { "REQUESTS", "requests", COLUMN_PROSE },
    { "TOPICS", "names", COLUMN_PROSE },       { "ROLE", "role", COLUMN_PROSE },
    { "GROUPS", "group_names", COLUMN_PROSE }, { 0 },
};

static const struct column error_columns[] = {
    { "PRINCIPAL", "principal", COLUMN_TEXT }, { "ADDRESS", "address", COLUMN_TEXT },
    { "CLIENT ID", "client_id", COLUMN_TEXT }, { "REQUEST", "request", COLUMN_TEXT },
    { "ERROR", "cause", COLUMN_TEXT },         { "TIMES", "count", COLUMN_NUMBER },
    { "AGO", "idle", COLUMN_NUMBER },          { "TOPIC", "topic", COLUMN_PROSE },
    { "GROUP", "group", COLUMN_PROSE },        { 0 },
};

static json_t *rate_cell(const json_t *row, const char *key)
{
    char text[16];
    if (json_is_null(json_object_get(row, key))) return json_string("unknown");
    return json_sprintf("%s/s", show_bytes(tree_number(row, key), text));
}

static void add_rate_cells(json_t *row)
{
    json_object_set_new(row, "writes", rate_cell(row, "written_bytes_per_second"));
    json_object_set_new(row, "reads", rate_cell(row, "read_bytes_per_second"));
}

static const char *role_of(const json_t *use)
{
    if (!json_is_true(json_object_get(use, "is_writer"))) return "reader";
    return json_is_true(json_object_get(use, "is_reader")) ? "writer and reader" : "writer";
}

static json_t *names_cell(const json_t *rows, const char *key)
{
    size_t n = json_array_size(rows);
    if (n == 0) return json_null();
    json_t *names = json_array();
    for (size_t i = 0; i < n && i < TOPICS_SHOWN; i++)
        json_array_append(names, json_object_get(json_array_get(rows, i), key));
    if (n > TOPICS_SHOWN) json_array_append_new(names, json_sprintf("+%zu", n - TOPICS_SHOWN));
    return names;
}

static void add_idle_cell(json_t *row)
{
    json_object_set_new(row, "idle",
                        json_string(
                            duration_text(tree_number(row, "idle_ms"), DURATION_SHORT).text));
}

static void add_client_cells(json_t *row)
{
    const json_t *requests = json_object_get(row, "requests_per_second");
    add_rate_cells(row);
    add_idle_cell(row);
    json_object_set_new(row, "names", names_cell(json_object_get(row, "topics"), "topic"));
    json_object_set_new(row, "group_names", names_cell(json_object_get(row, "groups"), "group"));
    if (requests != NULL)
        json_object_set_new(row, "requests", json_sprintf("%.1f/s", json_real_value(requests)));
    else
        json_object_set_new(row, "role", json_string(role_of(row)));
}

static void add_remainder(const json_t *rows, size_t rows_max, struct text *text)
{
    if (json_array_size(rows) > rows_max)
        text_add(text, "... and %zu more; see flotilla cluster connections --clients\n",
                 json_array_size(rows) - rows_max);
}

static void add_table(const json_t *rows, size_t rows_max, void (*add_cells)(json_t *row),
                      const struct column *columns, struct text *text)
{
    json_t *shown = json_array();
    for (size_t i = 0; i < json_array_size(rows) && i < rows_max; i++) {
        add_cells(json_array_get(rows, i));
        json_array_append(shown, json_array_get(rows, i));
    }
    char *table = show_table(shown, columns);
    text_add(text, "%s", table);
    add_remainder(rows, rows_max, text);
    free(table);
    json_decref(shown);
}

static void add_errors(const json_t *clients, size_t rows_max, struct text *text)
{
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(clients); i++) {
        const json_t *errors = json_object_get(json_array_get(clients, i), "errors");
        for (size_t j = 0; j < json_array_size(errors); j++) {
            json_t *row = json_copy(json_array_get(errors, j));
            json_object_update_missing(row, json_array_get(clients, i));
            json_array_append_new(rows, row);
        }
    }
    if (json_array_size(rows) > 0) {
        text_add(text, "\nErrors in the last hour, including those that clients retry:\n");
        add_table(rows, rows_max, add_idle_cell, error_columns, text);
    }
    json_decref(rows);
}

/* A name must not be able to forge a line with a remedy. */
static void add_line(const char *prefix, const json_t *string, struct text *text)
{
    if (!json_is_string(string)) return;
    char *escaped = escape_line(show_string(string));
    text_add(text, "%s%s\n", prefix, escaped);
    free(escaped);
}

static void add_refusal(const json_t *row, struct text *text)
{
    const json_t *remedies = json_object_get(row, "remedies");
    json_t *idle = json_string(duration_text(tree_number(row, "idle_ms"), DURATION_SHORT).text);
    uint64_t count = tree_number(row, "count");
    add_line("", json_object_get(row, "message"), text);
    text_add(text, "  seen    %" PRIu64 " time%s, last %s ago\n", count, count == 1 ? "" : "s",
             json_string_value(idle));
    for (size_t i = 0; i < json_array_size(remedies); i++) {
        const json_t *remedy = json_array_get(remedies, i);
        add_line(i == 0 ? "  remedy  " : "  or      ", json_object_get(remedy, "description"),
                 text);
        add_line("            ", json_object_get(remedy, "command"), text);
    }
    json_decref(idle);
}

void activity_view_add(json_t *tree, size_t rows_max, struct text *text)
{
    const json_t *partitions = json_object_get(tree, "partitions");
    const json_t *clients = json_object_get(tree, "clients");
    const json_t *refusals = json_object_get(tree, "refusals");
    const json_t *unknown = json_object_get(tree, "unknown_brokers");
    if (json_array_size(clients) == 0) {
        text_add(text, "No recent client is known.\n");
    } else {
        text_add(text, "Recent clients, with the rates of the last 20 seconds:\n");
        add_table(clients, rows_max, add_client_cells, client_columns, text);
    }
    if (json_object_get(tree, "known_for_ms") != NULL &&
        (partitions != NULL || json_array_size(clients) == 0)) {
        json_t *age =
            json_string(duration_text(tree_number(tree, "known_for_ms"), DURATION_SHORT).text);
        text_add(text, "This covers the time since a broker last started, %s ago.\n",
                 json_string_value(age));
        json_decref(age);
    }
    if (json_is_true(json_object_get(tree, "is_truncated")))
        text_add(text, "The brokers have listed only their busiest clients.\n");
    if (partitions != NULL && json_array_size(clients) > 0) {
        text_add(text, "\n");
        add_table(partitions, SIZE_MAX, add_rate_cells, partition_columns, text);
    }
    if (partitions == NULL) add_errors(clients, rows_max, text);
    if (json_array_size(refusals) > 0) text_add(text, "\nRefused or throttled in the last hour:\n");
    for (size_t i = 0; i < json_array_size(refusals) && i < rows_max; i++)
        add_refusal(json_array_get(refusals, i), text);
    add_remainder(refusals, rows_max, text);
    for (size_t i = 0; i < json_array_size(unknown); i++)
        text_add(text, "The clients of broker %d are unknown: it has not reported them.\n",
                 (int)json_integer_value(json_array_get(unknown, i)));
}
