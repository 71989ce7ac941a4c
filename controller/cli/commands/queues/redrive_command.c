/* flotilla queue redrive: starts a redrive at the brokers, or finds the same one running, and waits for it. */
#include <inttypes.h>

#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/queues/previewed_ends.h"
#include "controller/cli/commands/queues/redrive_client.h"
#include "proto/redrive_failure.h"

enum { POLL_MS = 200 };

struct redriving {
    struct cli *cli;
    struct brokers *brokers;
    struct redrive_request q;
    const char *name;  /* as the operator gave it */
    const char *topic; /* of the dead letters */
};

static bool is_active(const struct redrive_task *task)
{
    return task->status == REDRIVE_STATUS_RUNNING || task->status == REDRIVE_STATUS_CANCELLING;
}

/* NULL if none is running. */
static const struct redrive_task *running_task(const struct redrive_response *a)
{
    for (uint32_t i = 0; i < a->tasks.n; i++)
        if (a->tasks.at[i].status == REDRIVE_STATUS_RUNNING) return &a->tasks.at[i];
    return NULL;
}

/* Sends the request, and sets the numbers of *task, but none of its texts. */
static int ask_about(struct redriving *r, enum redrive_action action, struct redrive_task *task)
{
    struct arena outer = scratch_begin(r->cli);
    struct redrive_response a;
    r->q.action = action;
    int failed = redrive_client_require(r->cli, r->brokers, &r->q, &a);
    uint32_t i = 0;
    while (failed == CLI_DONE && i < a.tasks.n && !uuid_equal(a.tasks.at[i].id, r->q.task_id)) i++;
    if (failed == CLI_DONE && i == a.tasks.n)
        failed = cli_fail(r->cli, CLI_FAILED, "%s no longer knows this redrive", r->topic);
    if (failed == CLI_DONE) {
        const struct redrive_task *found = &a.tasks.at[i];
        *task = (struct redrive_task){ .status = found->status,
                                       .failure = found->failure,
                                       .moved = found->moved,
                                       .left = found->left };
    }
    scratch_end(r->cli, outer);
    return failed;
}

/* The timeout counts from the last progress. */
static int await_end(struct redriving *r, struct redrive_task *task)
{
    struct cli *cli = r->cli;
    uint64_t progress_ms = loop_now_ms(&cli->loop);
    int failed = CLI_DONE;
    while (failed == CLI_DONE && is_active(task)) {
        int64_t moved = task->moved;
        if (loop_now_ms(&cli->loop) - progress_ms > cli->timeout_ms)
            return cli_fail(
                cli, CLI_TIMED_OUT,
                "the redrive has moved %" PRId64 " dead letters, and now waits; it "
                "continues by itself. Its target may be full: see flotilla cluster status",
                moved);
        loop_pause(&cli->loop, POLL_MS);
        failed = ask_about(r, REDRIVE_ACTION_LIST, task);
        if (task->moved > moved) progress_ms = loop_now_ms(&cli->loop);
    }
    return failed;
}

static bool is_fifo(const struct redriving *r)
{
    return topic_name_has_fifo_suffix(slice_of_text(r->topic)) ||
           topic_name_has_fifo_suffix(slice_of_text(r->name));
}

/* The task counts the dead letters that have stayed, but not their reasons. */
static const char *why_left(struct redriving *r, int64_t left)
{
    if (is_fifo(r))
        return arena_printf(&r->cli->arena,
                            "%" PRId64
                            " stayed. Dead letters that workers of %s hold stay, and so do "
                            "the later ones of their message group, to keep its order. Repeat the "
                            "redrive when the workers have released them. Those without a known "
                            "source move only with --from %s --to QUEUE",
                            left, r->topic, r->topic);
    return arena_printf(
        &r->cli->arena,
        "%" PRId64 " stayed, because workers of %s held them or they have no known "
        "source. To move those without one, run flotilla queue redrive --from %s --to QUEUE",
        left, r->topic, r->topic);
}

/* Reports the dead letters that have stayed. */
static int report_left(struct redriving *r, const struct redrive_task *task)
{
    struct cli *cli = r->cli;
    if (task->status == REDRIVE_STATUS_FAILED)
        return cli_fail(cli, CLI_FAILED,
                        "the redrive has moved %" PRId64 " of the dead letters in %s, and has left "
                        "others. %s",
                        task->moved, r->topic, redrive_failure_explain(task->failure));
    if (task->status == REDRIVE_STATUS_COMPLETED && task->moved < r->q.chosen.n)
        return cli_fail(cli, CLI_FAILED,
                        "%" PRId64
                        " of %u chosen dead letters moved from %s. The others are finished, "
                        "held by a worker, or not from this queue; see flotilla queue peek",
                        task->moved, r->q.chosen.n, r->topic);
    if (task->status == REDRIVE_STATUS_COMPLETED && task->left > 0) {
        const char *why = why_left(r, task->left);
        if (task->moved == 0) return cli_fail(cli, CLI_FAILED, "no dead letter has moved: %s", why);
        cli_warn(cli, "%s", why);
    }
    return CLI_DONE;
}

static int report(struct redriving *r, const struct redrive_task *task)
{
    struct cli *cli = r->cli;
    if (report_left(r, task) != CLI_DONE) return CLI_FAILED;
    json_t *tree =
        json_pack("{s:o, s:s, s:s, s:I, s:I}", "queue", show_text(slice_of_text(r->name)),
                  "dead_letter_topic", r->topic, "status", redrive_status_text(task->status),
                  "moved", (json_int_t)task->moved, "left", (json_int_t)task->left);
    if (task->status == REDRIVE_STATUS_RUNNING)
        return cli_done(cli, tree, "The dead letters in %s are moving\n", r->topic);
    int failed =
        cli_done(cli, tree, "%" PRId64 " dead letter%s moved from %s%s\n", task->moved,
                 task->moved == 1 ? "" : "s", r->topic,
                 task->status == REDRIVE_STATUS_COMPLETED ? "" : " before the cancellation");
    bool is_cut_short = task->status != REDRIVE_STATUS_COMPLETED && !args_has(cli->args, "cancel");
    return is_cut_short ? CLI_FAILED : failed;
}

static struct uuid new_task_id(struct cli *cli)
{
    uint8_t random[sizeof(struct uuid)];
    env_random(cli->opts->env, random, sizeof random);
    return uuid_from_random(random);
}

/* A task keeps the order only among its own dead letters, so a FIFO queue stops once one has stayed. */
int redrive_move_chosen(struct cli *cli, struct brokers *b, const struct redrive_request *q,
                        const char *topic, int64_t *moved)
{
    struct redriving r = { cli, b, *q, arena_text(&cli->arena, q->name), topic };
    struct redrive_task sum = { .status = REDRIVE_STATUS_COMPLETED }, task;
    for (uint32_t next = 0; next < q->chosen.n; next += r.q.chosen.n) {
        uint32_t rest = q->chosen.n - next;
        if (sum.left > 0 && is_fifo(&r)) {
            sum.left += rest;
            break;
        }
        r.q.chosen.at = q->chosen.at + next;
        r.q.chosen.n = rest < REDRIVE_CHOSEN_MAX ? rest : REDRIVE_CHOSEN_MAX;
        r.q.task_id = new_task_id(cli);
        int failed = ask_about(&r, REDRIVE_ACTION_START, &task);
        if (failed == CLI_DONE) failed = await_end(&r, &task);
        if (failed != CLI_DONE) return failed;
        *moved = sum.moved += task.moved;
        sum.left += task.left;
        if (task.status == REDRIVE_STATUS_CANCELLED)
            return cli_fail(cli, CLI_FAILED,
                            "the redrive was cancelled after %" PRId64 " dead letters", sum.moved);
        if (task.status != REDRIVE_STATUS_FAILED) continue;
        sum.status = task.status;
        sum.failure = task.failure;
    }
    r.q.chosen.n = 0; /* those that were finished meanwhile are no failure */
    return report_left(&r, &sum);
}

static bool is_same_work(const struct redriving *r, const struct redrive_response *a,
                         const struct redrive_task *task)
{
    return r->q.chosen.n == 0 && slice_equal(task->group_id, a->group_id) &&
           slice_equal(task->destination, r->q.destination) &&
           (r->q.max_per_second == 0 || r->q.max_per_second == task->max_per_second);
}

static int parse_chosen(struct cli *cli, struct redrive_chosen_letter_array *out)
{
    out->at = arena_array(&cli->arena, cli->args->options_n + 1, sizeof *out->at);
    ASSERT(out->at != NULL);
    const char *id;
    for (size_t i = 0; (id = args_repeated(cli->args, "id", i)) != NULL; i++) {
        struct redrive_chosen_letter *l = &out->at[out->n];
        uint64_t offset;
        if (!staged_id_parse(slice_of_text(id), &l->partition, &offset))
            return cli_fail(
                cli, CLI_USAGE,
                "invalid --id '%s': expected an ID that flotilla queue peek has printed, such as 0-17",
                cli_name(cli, id));
        l->offset = (int64_t)offset;
        const struct redrive_chosen_letter *same = out->at;
        while (same->partition != l->partition || same->offset != l->offset) same++;
        out->n += same == l;
    }
    return CLI_DONE;
}

/* Limits the redrive to the previewed dead letters. The caller releases *ends. */
static int bound(struct redriving *r, json_t **ends)
{
    int failed = previewed_ends_get(r->cli, r->brokers, &r->topic, 1, ends);
    if (failed != CLI_DONE || *ends == NULL) return failed;
    struct int64_array *offsets = &r->q.end_offsets;
    /* The extra 0 keeps the array from being empty, which would mean no bound. */
    offsets->n = (uint32_t)json_array_size(json_object_get(*ends, r->topic)) + 1;
    offsets->at = arena_array(&r->cli->arena, offsets->n, sizeof *offsets->at);
    ASSERT(offsets->at != NULL);
    for (uint32_t i = 0; i < offsets->n; i++)
        offsets->at[i] = previewed_end(*ends, r->topic, (int32_t)i);
    return CLI_DONE;
}

static int redrive(struct cli *cli, const struct args *args, json_t **ends)
{
    const char *queue = args_positional(args, 0), *from = args_text(args, "from", NULL);
    if ((queue == NULL) == (from == NULL))
        return cli_fail(cli, CLI_USAGE, "give either QUEUE or --from DEAD-LETTER-QUEUE");
    const char *name = from != NULL ? from : queue;
    enum cli_exit exit;
    struct redriving r = { .cli = cli,
                           .name = name,
                           .brokers = cli_brokers(cli, &exit),
                           .q = { .action = REDRIVE_ACTION_LIST,
                                  .name = slice_of_text(name),
                                  .name_kind = from != NULL ? REDRIVE_NAME_KIND_DEAD_LETTER_TOPIC
                                                            : REDRIVE_NAME_KIND_ANY,
                                  .destination = slice_of_text(args_text(args, "to", "")),
                                  .max_per_second = (int32_t)args_number(args, "rate", 0) } };
    if (r.brokers == NULL) return exit;
    if (parse_chosen(cli, &r.q.chosen) != CLI_DONE) return CLI_USAGE;
    struct redrive_response a;
    int failed = redrive_client_require(cli, r.brokers, &r.q, &a);
    if (failed != CLI_DONE) return failed;
    r.topic = arena_text(&cli->arena, a.topic);
    bool cancels = args_has(args, "cancel");
    if (!cancels && r.q.chosen.n == 0) failed = bound(&r, ends);
    /* Count again, to cover all dead letters below the ends. */
    if (failed == CLI_DONE && *ends != NULL)
        failed = redrive_client_require(cli, r.brokers, &r.q, &a);
    if (failed != CLI_DONE) return failed;
    int64_t at_most = r.q.chosen.n > 0 && r.q.chosen.n < a.unfinished ? r.q.chosen.n : a.unfinished;
    const struct redrive_task *running = running_task(&a);
    if (cancels && running == NULL)
        return cli_fail(cli, CLI_NOT_FOUND, "no redrive of %s is running", r.topic);
    if (cancels && args_number(args, "start-time", running->started_ms) != running->started_ms)
        return cli_fail(
            cli, CLI_FAILED,
            "nothing was changed, because that redrive of %s has ended, and another is running",
            r.topic);
    if (cancels && a.group_id.n > 0 && !slice_equal(running->group_id, a.group_id))
        return cli_fail(
            cli, CLI_FAILED,
            "the running redrive moves other dead letters; to cancel it, run flotilla queue redrive --from %s --cancel",
            r.topic);
    enum redrive_action action = cancels ? REDRIVE_ACTION_CANCEL : REDRIVE_ACTION_START;
    /* A start with the id of the running task only completes what an interrupted one has left out. */
    bool joins = running != NULL && (cancels || is_same_work(&r, &a, running));
    r.q.task_id = joins ? running->id : new_task_id(cli);
    const char *what =
        cancels ? arena_printf(&cli->arena, "cancel the redrive of %s", r.topic)
                : arena_printf(&cli->arena, "move up to %" PRId64 " dead letters out of %s",
                               at_most, r.topic);
    if (args_is_dry_run(args)) {
        r.q.action = REDRIVE_ACTION_CHECK;
        if (!cancels) failed = redrive_client_require(cli, r.brokers, &r.q, &a);
        if (failed != CLI_DONE) return failed;
        return dry_run_done(cli,
                            json_pack("{s:s, s:I, s:O*}", "dead_letter_topic", r.topic, "at_most",
                                      (json_int_t)at_most, "ends", *ends),
                            "%s", what);
    }
    if (!joins && !confirm_for_topics(cli, &r.topic, 1, "Really %s?", what)) return CLI_FAILED;
    struct redrive_task task = { .moved = 0 };
    failed = ask_about(&r, action, &task);
    r.q.name = slice_of_text(r.topic); /* the queue may be deleted or changed meanwhile */
    r.q.name_kind = REDRIVE_NAME_KIND_DEAD_LETTER_TOPIC;
    if (failed == CLI_DONE && !args_has(args, "no-wait")) failed = await_end(&r, &task);
    return failed == CLI_DONE ? report(&r, &task) : failed;
}

int run_queue_redrive(struct cli *cli, const struct args *args)
{
    json_t *ends = NULL;
    int result = redrive(cli, args, &ends);
    json_decref(ends);
    return result;
}
