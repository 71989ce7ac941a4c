/* The points and the events of a chart. A point has the rates per second of the time up to `time`. */
#include "common/history/history_set.h"
#include "controller/cli/client/history_client.h"
#include "controller/console/views.h"

enum { POINTS = 360, EVENTS_MAX = 1000 };

static json_t *point_row(const struct describe_history_point *p)
{
    double seconds = (double)p->duration_ms / 1000;
    json_t *row = json_pack("{s:I, s:I, s:b, s:b, s:f, s:f, s:f, s:f, s:f, s:f, s:f, s:f}", "time",
                            (json_int_t)p->time_ms, "duration_ms", (json_int_t)p->duration_ms,
                            "follows_gap", p->follows_gap, "is_partial", p->is_partial,
                            "produced_bytes", (double)p->traffic.produced_bytes / seconds,
                            "produced_records", (double)p->traffic.produced_records / seconds,
                            "fetched_bytes", (double)p->traffic.fetched_bytes / seconds, "lag",
                            p->backlog.lag, "waiting", p->backlog.waiting, "in_flight",
                            p->backlog.in_flight, "sent_per_second", p->backlog.sent_per_second,
                            "finished_per_second", p->backlog.finished_per_second);
    const struct history_traffic *r = &p->traffic;
    json_object_set_new(row, "rejections", json_real((double)r->rejections / seconds));
    json_object_set_new(row, "other_errors",
                        json_real(((double)r->errors - (double)r->rejections) / seconds));
    if (r->writes == 0) return row;
    json_object_set_new(row, "mean_write_ms",
                        json_real((double)r->write_us / (double)r->writes / 1000));
    json_object_set_new(row, "slowest_write_ms", json_real((double)r->slowest_write_us / 1000));
    return row;
}

int view_history(struct cli *cli, const json_t *parameters)
{
    bool has_topic = json_object_get(parameters, "topic") != NULL;
    const char *topic = has_topic ? view_topic(cli, parameters) : NULL;
    if (has_topic && topic == NULL) return CLI_USAGE;
    const char *group = json_string_value(json_object_get(parameters, "group"));
    if (group != NULL && strlen(group) > INT16_MAX)
        return cli_fail(cli, CLI_USAGE, "the group id is longer than %d bytes", INT16_MAX);
    const char *kind = json_string_value(json_object_get(parameters, "kind"));
    if (kind != NULL && strcmp(kind, "finding") != 0)
        return cli_fail(cli, CLI_USAGE, "the kind must be finding");
    int64_t span_ms = view_number(parameters, "span_ms", HISTORY_KEPT_MS, HISTORY_KEPT_MS);
    int64_t until_ms = view_number(parameters, "until_ms", 0, INT64_MAX);
    struct describe_history_request q = {
        .from_ms = until_ms - span_ms,
        .until_ms = until_ms > 0 ? until_ms : INT64_MAX,
        .topic = slice_of_text(topic),
        .broker_id = (int32_t)view_number(parameters, "broker", -1, INT32_MAX),
        .group = slice_of_text(group),
        .kind = slice_of_text(kind),
        .includes_context = has_topic || group != NULL,
        .events_max = EVENTS_MAX,
        .step_ms = span_ms > POINTS ? (uint32_t)(span_ms / POINTS) : 1,
    };
    if (kind != NULL) q.step_ms = 0;
    struct describe_history_response r;
    int failed = history_client_ask(cli, &q, &r);
    if (failed != CLI_DONE) return failed;
    json_t *points = json_array();
    for (uint32_t i = 0; i < r.points.n; i++)
        json_array_append_new(points, point_row(&r.points.at[i]));
    return view_print(cli, json_pack("{s:I, s:o, s:o, s:I, s:I}", "wall_ms", (json_int_t)r.wall_ms,
                                     "points", points, "events", history_client_events(&r),
                                     "omitted_events", (json_int_t)r.omitted_events,
                                     "dropped_before_ms", (json_int_t)r.dropped_before_ms));
}
