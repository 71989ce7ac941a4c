#include "controller/cli/commands/records/record_search.h"

#include <inttypes.h>

enum { PROGRESS_EVERY_MS = 250 };

bool record_search_is_wanted(const struct args *args)
{
    for (enum record_condition kind = 0; kind < RECORD_CONDITIONS_N; kind++)
        if (args_has(args, record_condition_names[kind])) return true;
    return false;
}

int record_search_open(struct record_search *s, struct cli *cli,
                       const struct record_decoding *decoding)
{
    const struct args *args = cli->args;
    bool ignores_case = args_has(args, "ignore-case");
    *s = (struct record_search){ .cli = cli, .shown_ms = loop_now_ms(&cli->loop) };
    if (!record_search_is_wanted(args))
        return ignores_case ? cli_fail(cli, CLI_USAGE, "--ignore-case needs a --grep option")
                            : CLI_DONE;
    if (args_has(args, "group") || args_has(args, "share"))
        return cli_fail(cli, CLI_USAGE,
                        "a search cannot be combined with --group or --share, because the group "
                        "would lose the records that do not match");
    s->filter = record_filter_new(
        &(struct record_filter_opts){ .decoding = *decoding, .ignores_case = ignores_case });
    for (enum record_condition kind = 0; kind < RECORD_CONDITIONS_N; kind++) {
        const char *name = record_condition_names[kind], *text;
        struct err err;
        for (size_t i = 0; (text = args_repeated(args, name, i)) != NULL; i++)
            if (!record_filter_add(s->filter, kind, text, &err))
                return cli_fail(cli, CLI_USAGE, "invalid --%s '%.80s': %s", name, text, err.text);
    }
    return CLI_DONE;
}

void record_search_close(struct record_search *s)
{
    record_filter_free(s->filter);
}

bool record_search_accepts(struct record_search *s, const char *topic, const struct record *record)
{
    if (s->filter == NULL) return true;
    s->searched_n++;
    if (!record_filter_matches(s->filter, topic, record)) return false;
    s->matches_n++;
    cli_progress(s->cli, NULL);
    return true;
}

void record_search_show_progress(struct record_search *s, uint64_t offsets_left)
{
    char line[128];
    if (s->filter == NULL || s->cli->opts->err_width == 0) return;
    uint64_t now_ms = loop_now_ms(&s->cli->loop);
    if (now_ms - s->shown_ms < PROGRESS_EVERY_MS) return;
    s->shown_ms = now_ms;
    double done = (double)s->searched_n / ((double)s->searched_n + (double)offsets_left + 1);
    snprintf(line, sizeof line, "searched %" PRId64 " records (%d%%), found %" PRId64,
             s->searched_n, (int)(100 * done), s->matches_n);
    cli_progress(s->cli, line);
}

void record_search_report(struct record_search *s)
{
    if (s->filter == NULL) return;
    const struct record_filter_doubts *doubts = record_filter_doubts(s->filter);
    cli_progress(s->cli, NULL);
    if (doubts->n > 0)
        cli_warn(s->cli, "matches may be missing, because %" PRId64 " %s could not be decoded: %s",
                 doubts->n, doubts->n == 1 ? "record" : "records", doubts->first_reason.text);
    if (s->matches_n == 0) cli_warn(s->cli, "no record matches; searched %" PRId64, s->searched_n);
}
