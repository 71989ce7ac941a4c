#include "controller/cli/views/backup_view.h"

#include <inttypes.h>

#include "common/base/time_text.h"
#include "common/remote/backup_progress.h"
#include "controller/cli/views/status_view.h"

json_t *backup_view_duration(int64_t ms)
{
    return ms < 0 ? json_null() : json_string(duration_text(ms, DURATION_FINE).text);
}

static const char *plural(uint64_t n)
{
    return n == 1 ? "" : "s";
}

/* ---- JSON ---- */

json_t *backup_view_problems(const struct backup_health *h)
{
    json_t *problems = json_array();
    struct err why;
    for (uint32_t i = 0; i < h->faults.n; i++)
        json_array_append_new(problems, show_text(h->faults.at[i]));
    for (size_t i = 0; i < BACKUP_PARTS; i++) {
        const struct backup_part part = backup_health_part(h, i);
        const struct backup_progress *p = part.progress;
        if (backup_part_is_late(part, h->age_max_ms, &why))
            json_array_append_new(problems, show_text(slice_of_text(why.text)));
        if (p->unreported > 0)
            json_array_append_new(
                problems, json_sprintf("the backup of the %s is not known in full, because some "
                                       "partitions have no leader that reports",
                                       part.name));
    }
    return problems;
}

static json_t *progress_row(const struct backup_progress *p)
{
    return json_pack("{s:I, s:I, s:o, s:o}", "age_ms", (json_int_t)p->age_ms, "size_bytes",
                     (json_int_t)p->size_bytes, "delay", show_nonempty(p->delay), "fault",
                     show_nonempty(p->fault));
}

static json_t *records_row(const struct backup_progress *p)
{
    json_t *row = progress_row(p);
    tree_put_number(row, "partitions", p->partitions);
    tree_put_number(row, "offsets", p->offsets);
    tree_put_number(row, "waiting_offsets", p->waiting_offsets);
    return row;
}

json_t *backup_view_tree(const struct backup_health *h)
{
    if (h == NULL) return json_null();
    json_t *offsets = progress_row(&h->offsets), *metadata = progress_row(&h->metadata);
    tree_put_number(offsets, "groups", h->offsets.groups);
    tree_put_number(metadata, "backups", h->metadata_backups);
    json_object_set_new(metadata, "key_id", show_nonempty(h->key_id));
    json_object_set_new(metadata, "history_warning", show_nonempty(h->history_warning));
    return json_pack("{s:o, s:o, s:o, s:I, s:I, s:o}", "records", records_row(&h->records),
                     "offsets", offsets, "metadata", metadata, "max_age_ms",
                     (json_int_t)h->age_max_ms, "untiered_topics", (json_int_t)h->untiered_topics,
                     "problems", backup_view_problems(h));
}

json_t *backup_view_topics(const struct backup_health *h)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < h->topics.n; i++) {
        const struct backup_topic *t = &h->topics.at[i];
        json_t *row = records_row(&t->progress);
        json_object_set_new(row, "topic", show_text(t->name));
        json_object_set_new(row, "is_paused", json_boolean(t->is_paused));
        if (t->is_paused || t->progress.unreported > 0)
            json_object_set_new(row, "age_ms", json_null());
        json_array_append_new(rows, row);
    }
    return rows;
}

/* ---- tables ---- */

static json_t *topic_note(const struct backup_topic *t)
{
    if (t->progress.fault.n > 0) return show_text(t->progress.fault);
    return t->is_paused ? json_string("remote.log.copy.disable has stopped its uploads")
                        : show_nonempty(t->progress.delay);
}

void backup_view_add_topics(struct text *text, const struct backup_health *h)
{
    static const struct column columns[] = { { "TOPIC", "topic", COLUMN_TEXT },
                                             { "PARTITIONS", "partitions", COLUMN_NUMBER },
                                             { "OFFSETS", "offsets", COLUMN_NUMBER },
                                             { "SIZE", "size", COLUMN_NUMBER },
                                             { "NOT UPLOADED", "waiting_offsets", COLUMN_NUMBER },
                                             { "AGE", "age", COLUMN_NUMBER },
                                             { "NOTE", "note", COLUMN_PROSE },
                                             { 0 } };
    json_t *rows = backup_view_topics(h);
    char bytes[16];
    for (uint32_t i = 0; i < h->topics.n; i++) {
        const struct backup_progress *p = &h->topics.at[i].progress;
        json_t *row = json_array_get(rows, i);
        json_object_set_new(row, "size", json_string(show_bytes(p->size_bytes, bytes)));
        json_object_set_new(row, "note", topic_note(&h->topics.at[i]));
        if (!json_is_null(json_object_get(row, "age_ms")))
            json_object_set_new(row, "age", backup_view_duration((int64_t)p->age_ms));
    }
    status_add_table(text, rows, columns);
}

static json_t *metadata_content(const struct backup_health *h)
{
    if (h->metadata.partitions == 0) return json_string("nothing until there is a topic");
    return json_sprintf("%u backup%s, %s", h->metadata_backups, plural(h->metadata_backups),
                        h->key_id.n > 0 ? "encrypted" : "without users");
}

void backup_view_add_parts(struct text *text, const struct backup_health *h)
{
    static const struct column columns[] = { { "A RESTORE RETURNS", "part", COLUMN_TEXT },
                                             { "AGE", "age", COLUMN_NUMBER },
                                             { "CONTENT", "content", COLUMN_TEXT },
                                             { "DELAY", "delay", COLUMN_PROSE },
                                             { 0 } };
    uint32_t paused_n = 0;
    char bytes[16];
    json_t *rows = json_array();
    json_t *contents[BACKUP_PARTS] = {
        json_sprintf("%s of %u topic%s", show_bytes(h->records.size_bytes, bytes), h->topics.n,
                     plural(h->topics.n)),
        json_sprintf("%" PRIu64 " group%s", h->offsets.groups, plural(h->offsets.groups)),
        metadata_content(h),
    };
    for (size_t i = 0; i < BACKUP_PARTS; i++) {
        const struct backup_part part = backup_health_part(h, i);
        json_array_append_new(rows, json_pack("{s:s, s:o, s:o, s:o}", "part", part.name, "age",
                                              backup_view_duration((int64_t)part.progress->age_ms),
                                              "content", contents[i], "delay",
                                              show_nonempty(part.progress->delay)));
    }
    status_add_table(text, rows, columns);
    for (uint32_t i = 0; i < h->topics.n; i++) paused_n += h->topics.at[i].is_paused;
    if (h->untiered_topics > 0)
        text_add(text, "\n%u untiered topic%s would return empty.\n", h->untiered_topics,
                 plural(h->untiered_topics));
    if (paused_n > 0)
        text_add(text, "\nThe age leaves out %u topic%s with remote.log.copy.disable.\n", paused_n,
                 plural(paused_n));
}

void backup_view_add_problems(struct text *text, const json_t *problems)
{
    for (size_t i = 0; i < json_array_size(problems); i++)
        text_add(text, "%sProblem: %s\n", i == 0 ? "\n" : "",
                 json_string_value(json_array_get(problems, i)));
}
