/* flotilla cluster events: lists the events of the day's history. */
#include "common/base/time_text.h"
#include "common/config/point_in_time.h"
#include "controller/cli/client/history_client.h"

enum { DEFAULT_COUNT = 200 };

static const struct column columns[] = {
    { "TIME", "time", COLUMN_TEXT },     { "KIND", "kind", COLUMN_TEXT },
    { "OBJECT", "object", COLUMN_TEXT }, { "BY", "principal", COLUMN_TEXT },
    { "WHAT", "message", COLUMN_PROSE }, { 0 },
};

/* Leaves *out as it is without the option. */
static bool read_time(struct cli *cli, const char *option, int64_t *out)
{
    const char *text = args_text(cli->args, option, NULL);
    struct point_in_time time;
    struct err err = { { 0 } };
    if (text == NULL) return true;
    int64_t now_ms = env_wall_ms(cli->opts->env);
    enum status s = point_in_time_parse(text, now_ms, &time, &err);
    if (s != STATUS_OK) {
        cli_fail(cli, CLI_USAGE, "--%s %s: %s", option, text,
                 s == STATUS_MALFORMED ? "expected " POINT_IN_TIME_FORMS : err.text);
        return false;
    }
    if (time.lacks_zone)
        cli_warn(cli, "--%s %s has no time zone, so it is read as UTC", option, text);
    if (strcmp(option, "until") == 0) time.wall_ms = point_in_time_upper_bound(text, now_ms);
    *out = time.wall_ms > 0 ? time.wall_ms : 0;
    return true;
}

int run_cluster_events(struct cli *cli, const struct args *args)
{
    struct describe_history_request q = {
        .until_ms = INT64_MAX,
        .topic = slice_of_text(args_text(args, "topic", NULL)),
        .broker_id = (int32_t)args_number(args, "broker", -1),
        .group = slice_of_text(args_text(args, "group", NULL)),
        .kind = slice_of_text(args_text(args, "kind", NULL)),
        .events_max = (uint32_t)args_number(args, "count", DEFAULT_COUNT),
    };
    if (!read_time(cli, "from", &q.from_ms) || !read_time(cli, "until", &q.until_ms))
        return CLI_USAGE;
    if (q.from_ms > q.until_ms) return cli_fail(cli, CLI_USAGE, "--from is later than --until");
    struct describe_history_response r;
    int failed = history_client_ask(cli, &q, &r);
    if (failed != CLI_DONE) return failed;
    failed = cli_show(cli, history_client_events(&r), columns);
    if (r.omitted_events > 0)
        cli_warn(cli, "only the newest %u of %u events are listed; raise --count, or use --until",
                 r.events.n, r.events.n + r.omitted_events);
    if (r.dropped_before_ms > 0)
        cli_warn(cli, "the history is at its size limit, so events before %s may be missing",
                 time_text_of(r.dropped_before_ms).text);
    return failed;
}
