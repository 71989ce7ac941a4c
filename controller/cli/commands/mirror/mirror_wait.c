#include "controller/cli/commands/mirror/mirror_wait.h"

#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/cli/commands/mirror/mirror_view.h"
#include "controller/cli/commands/mirror/schemas_view.h"

enum { POLL_MS = 250, REST_PER_WORK = 4, REST_MS_MAX = 5000, LOG_LINE_MS = 5000 };

void ticker_show(struct cli *cli, struct ticker *t, const char *line)
{
    uint64_t now_ms = loop_now_ms(&cli->loop);
    if (cli->opts->relay != NULL) return; /* the console would take it for a warning */
    if (cli->opts->err_width == 0 && t->has_shown && now_ms - t->shown_ms < LOG_LINE_MS) return;
    *t = (struct ticker){ .shown_ms = now_ms, .has_shown = true };
    cli_progress(cli, line);
}

int ticker_pause(struct cli *cli, struct ticker *t, uint64_t begun_ms, const char *line)
{
    enum { PAUSE_MS = 500 };
    if (args_has(cli->args, "timeout") && loop_now_ms(&cli->loop) - begun_ms >= cli->timeout_ms)
        return cli_fail(cli, CLI_TIMED_OUT, "gave up after %g s: %s",
                        (double)cli->timeout_ms / 1000, line);
    ticker_show(cli, t, line);
    loop_pause(&cli->loop, PAUSE_MS);
    return CLI_DONE;
}

/* Returns CLI_DONE with a verdict, or the failure of the request. */
static int look(struct cli *cli, const char *name, enum mirror_goal goal, struct progress *progress,
                enum progress_verdict *verdict, struct err *line)
{
    struct describe_mirrors_mirror_array found;
    struct arena arena;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    unsigned details = goal == MIRROR_PROMOTED ? MIRROR_TOPICS : MIRROR_PARTITIONS;
    if (goal == MIRROR_COMPLETE) details |= MIRROR_GROUPS;
    int result = mirrors_describe_quietly(cli, name, details, &arena, &found, line);
    uint64_t now_ms = loop_now_ms(&cli->loop);
    if (result == CLI_DONE)
        *verdict = goal == MIRROR_PROMOTED ? progress_of_promotion(progress, found.at, line)
                                           : progress_of_copy(progress, found.at, now_ms, line);
    if (*verdict == PROGRESS_DONE && goal == MIRROR_COMPLETE &&
        mirror_view_is_incomplete(found.at, line))
        *verdict = PROGRESS_WAITING;
    if (*verdict == PROGRESS_DONE && goal != MIRROR_PROMOTED &&
        schemas_view_is_pending(found.at, line))
        *verdict = PROGRESS_WAITING;
    arena_close(&arena);
    return result;
}

/* A terminal would cut the remedy off the progress line. */
static void warn_once(struct cli *cli, struct err *warned, const char *line)
{
    if (cli->opts->err_width == 0 || strcmp(warned->text, line) == 0) return;
    err_set(warned, "%s", line);
    cli_progress(cli, NULL);
    cli_warn(cli, "%s", line);
}

int mirror_wait(struct cli *cli, const char *name, enum mirror_goal goal, struct progress *progress)
{
    struct ticker ticker = { 0 };
    struct err line, warned = { 0 };
    uint64_t begun_ms = loop_now_ms(&cli->loop);
    for (;;) {
        enum progress_verdict verdict = PROGRESS_TROUBLE;
        uint64_t asked_ms = loop_now_ms(&cli->loop);
        int result = look(cli, name, goal, progress, &verdict, &line);
        uint64_t now_ms = loop_now_ms(&cli->loop), rest_ms = (now_ms - asked_ms) * REST_PER_WORK;
        if (result != CLI_DONE && result != CLI_TIMED_OUT)
            return cli_fail(cli, (enum cli_exit)result, "%s", line.text);
        if (verdict == PROGRESS_DONE) break;
        if (verdict == PROGRESS_STUCK)
            return cli_fail(cli, CLI_FAILED, "%s; see flotilla mirror status %s", line.text, name);
        if (args_has(cli->args, "timeout") && now_ms - begun_ms >= cli->timeout_ms)
            return cli_fail(cli, CLI_TIMED_OUT, "mirror %s goes on, but is not %s after %g s: %s",
                            name, goal == MIRROR_PROMOTED ? "promoted" : "caught up",
                            (double)cli->timeout_ms / 1000, line.text);
        if (verdict == PROGRESS_TROUBLE) err_wrap(&line, "retrying");
        if (verdict == PROGRESS_OBSTRUCTED) warn_once(cli, &warned, line.text);
        ticker_show(cli, &ticker, line.text);
        if (rest_ms > REST_MS_MAX) rest_ms = REST_MS_MAX;
        loop_sleep(&cli->loop, rest_ms);
        if (rest_ms < POLL_MS) loop_pause(&cli->loop, POLL_MS - rest_ms);
    }
    /* A log keeps the earlier lines, and would end with one that is outdated. */
    if (goal == MIRROR_PROMOTED && ticker.has_shown) cli_progress(cli, line.text);
    cli_progress(cli, NULL);
    return CLI_DONE;
}
