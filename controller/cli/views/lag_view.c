#include "controller/cli/views/lag_view.h"

#include <inttypes.h>

#include "common/base/time_text.h"
#include "common/health/wait.h"
#include "controller/cli/views/problem_view.h"

static const char *const trends[] = { [LAG_TREND_STEADY] = "steady",
                                      [LAG_TREND_SHRINKING] = "shrinking",
                                      [LAG_TREND_UNKNOWN] = NULL,
                                      [LAG_TREND_GROWING] = "growing" };

static void put_summary(const struct lag_summary *s, json_t *object)
{
    json_object_update_new(
        object,
        json_pack("{s:o, s:s?, s:o, s:o, s:o, s:o, s:o}", "lag_ms", show_id(s->age_ms), "trend",
                  trends[s->trend], "written_per_second", problem_view_rate(s->written_per_second),
                  "read_per_second", problem_view_rate(s->read_per_second), "catches_up_in_ms",
                  show_id(s->catches_up_in_ms), "loses_records_in_ms",
                  show_id(s->loses_records_in_ms), "missed_records",
                  show_id(s->is_complete || s->missed_records > 0 ? s->missed_records : -1)));
}

void lag_view_put(const struct lag_report *report, json_t *group)
{
    struct lag_summary unknown;
    lag_summary_init(&unknown);
    unknown.trend = LAG_TREND_UNKNOWN;
    put_summary(report != NULL && report->topics.n > 0 ? &report->summary : &unknown, group);
    json_t *topics = report != NULL ? json_array() : json_null();
    const struct wait_facts *worst = NULL;
    for (uint32_t i = 0; report != NULL && i < report->topics.n; i++) {
        const struct lag_report_topic *t = &report->topics.at[i];
        json_t *row = json_pack("{s:o, s:o}", "topic", show_text(t->name), "lag",
                                show_id(t->summary.is_complete ? t->summary.records : -1));
        if (t->partitions.n > 0) put_summary(&t->summary, row); /* a list stays short */
        json_object_set_new(row, "wait", problem_view_wait(t->wait));
        if (t->wait != NULL && (worst == NULL || wait_is_worse(t->wait, worst))) worst = t->wait;
        json_array_append_new(topics, row);
    }
    json_object_set_new(group, "wait", problem_view_wait(worst));
    json_object_set_new(group, "topics", topics);
    const struct problem_array none = { .is_null = true };
    problem_view_put_each_finding(report != NULL ? &report->findings : &none, group);
}

static void put_words(json_t *row)
{
    const json_t *age_ms = json_object_get(row, "lag_ms"),
                 *findings = json_object_get(row, "findings");
    json_t *codes = json_array(), *last = NULL;
    const json_t *wait = json_object_get(row, "wait");
    bool is_at_least = json_is_true(json_object_get(wait, "is_at_least"));
    if (json_is_integer(age_ms))
        json_object_set_new(row, "behind",
                            json_sprintf("%s%s", is_at_least ? "at least " : "",
                                         duration_of(json_integer_value(age_ms)).text));
    if (json_is_object(wait)) json_object_set(row, "position", json_object_get(wait, "position"));
    for (size_t i = 0; i < json_array_size(findings); i++) {
        json_t *code = json_object_get(json_array_get(findings, i), "code");
        if (!json_equal(code, last)) json_array_append(codes, code);
        last = code;
    }
    if (last != NULL) json_object_set(row, "finding", codes);
    json_decref(codes);
}

json_t *lag_view_with_words(json_t *take_rows)
{
    for (size_t i = 0; i < json_array_size(take_rows); i++) put_words(json_array_get(take_rows, i));
    return take_rows;
}

static void add_topic(const struct lag_report_topic *t, struct text *text)
{
    const struct lag_summary *s = &t->summary;
    text_add(text, "topic %.*s: lag %" PRId64 "%s", (int)t->name.n, (const char *)t->name.at,
             s->records, s->is_complete ? "" : " or more");
    if (s->age_ms > 0 && t->wait != NULL)
        text_add(text, ", waited %s", wait_measure_text(t->wait).text);
    else if (s->age_ms >= 0)
        text_add(text, ", %s behind", duration_of(s->age_ms).text);
    if (s->trend != LAG_TREND_UNKNOWN)
        text_add(text, ", %s (%.1f/s written, %.1f/s read)", trends[s->trend],
                 s->written_per_second, s->read_per_second);
    if (s->catches_up_in_ms > 0)
        text_add(text, ", catches up in %s", duration_of(s->catches_up_in_ms).text);
    if (s->loses_records_in_ms >= 0)
        text_add(text, ", may lose records %s", wait_forecast_text(s->loses_records_in_ms).text);
    if (t->wait != NULL && t->wait->cause != WAIT_READING && wait_cause_name(t->wait) != NULL)
        text_add(text, "; partition %d: %s", t->wait->partition, wait_cause_text(t->wait).text);
    text_add(text, "\n");
}

void lag_view_add(const struct lag_report *report, struct text *text)
{
    if (report == NULL) return;
    for (uint32_t i = 0; i < report->topics.n; i++)
        if (report->topics.at[i].summary.age_ms != 0) add_topic(&report->topics.at[i], text);
    problem_view_add_each_finding(&report->findings, text);
}

void lag_view_fill(const struct lag_report *report, struct group_lines *lines)
{
    for (uint32_t i = 0; report != NULL && i < report->topics.n; i++) {
        struct lag_report_topic *t = &report->topics.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++) {
            const struct lag_report_partition *p = &t->partitions.at[j];
            const struct group_line *found = group_lines_find(lines, t->name, p->index);
            if (found == NULL) continue;
            struct group_line *line = &lines->at[found - lines->at];
            /* On a mirror, a consumer may resume elsewhere than the stored offset. */
            if (line->members_n == 0 && line->committed != p->committed_offset) {
                if (line->committed < 0 || p->records < 0 || t->summary.records == INT64_MAX)
                    continue;
                line->end = p->end_offset;
                t->summary.records -= p->records;
                if (__builtin_add_overflow(t->summary.records, group_lag(line),
                                           &t->summary.records))
                    t->summary.records = INT64_MAX;
                continue;
            }
            line->is_reported = true;
            line->committed = p->committed_offset;
            line->end = p->end_offset;
            line->lag = p->records;
            line->age_ms = p->age_ms;
            line->wait = p->wait;
        }
    }
}
