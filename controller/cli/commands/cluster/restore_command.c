#include "controller/cli/commands/cluster/restore_command.h"

#include "controller/cli/client/confirm.h"
#include "controller/cli/client/remote_client.h"
#include "controller/cli/views/restore_view.h"
#include "proto/gen/api.h"
#include "proto/status_code.h"

enum { PAUSE_MS = 200 };

const char restore_command_help[] =
    "Run it on a new cluster without topics whose nodes have the `remote` options of the lost one. It\n"
    "brings back the topics, their uploaded records, the settings, users, ACLs, quotas and the groups'\n"
    "offsets. This cluster takes the bucket over, so the old one can no longer write to it.\n"
    "On the cluster that owns the bucket, --dry-run shows what a restore would bring back now.\n"
    "\n"
    "The command waits until clients can connect. The restore goes on without it; run it again to\n"
    "follow the progress. If only the controllers were lost, use\n"
    "flotilla-controller --restore-from-bucket instead, which loses no records.\n";

const struct option restore_command_options[] = {
    { .name = "dry-run",
      .kind = OPTION_FLAG,
      .help = "print what each topic would lose, and change nothing" },
    CONFIRM_OPTION,
    { 0 },
};

static bool is_not_leading(const void *response)
{
    enum status s = status_of_code(((const struct restore_cluster_response *)response)->error_code);
    return s == STATUS_NOT_LEADER || s == STATUS_NOT_READY;
}

static const struct exchange restore_exchange = {
    .api_key = API_RESTORE_CLUSTER,
    .is_idempotent = true,
    .is_not_leading = is_not_leading,
};

struct conversation {
    struct cli *cli;
    struct restore_cluster_request request;
    struct arena arena; /* of the last response */
    struct restore_cluster_response response;
    char progress[512];
};

static int ask(struct conversation *c)
{
    struct err err;
    arena_close(&c->arena);
    arena_init(&c->arena, LIMIT_REQUEST_ARENA_BYTES);
    enum status s = controllers_ask(cli_controllers(c->cli), &restore_exchange, &c->request,
                                    c->cli->timeout_ms, &c->arena, &c->response, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(c->cli, s, &err);
    if (c->response.error_code == 0) return CLI_DONE;
    return cli_fail_with(c->cli, failure_of_code(c->response.error_code), "cluster",
                         c->response.error_message);
}

static int ask_while(struct conversation *c, enum restore_cluster_action action,
                     enum restore_cluster_state state)
{
    c->request.action = action;
    int failed = ask(c);
    for (; failed == CLI_DONE && c->response.state == state; failed = ask(c)) {
        if (!slice_equal_text(c->response.detail, c->progress)) {
            slice_to_text(c->response.detail, c->progress, sizeof c->progress);
            cli_progress(c->cli, c->progress);
        }
        loop_sleep(&c->cli->loop, PAUSE_MS);
    }
    cli_progress(c->cli, NULL);
    return failed;
}

static int fail_if_blocked(const struct conversation *c)
{
    const struct restore_cluster_preview *p = c->response.preview;
    if (p == NULL || slice_is_null(p->obstacle)) return CLI_DONE;
    return cli_fail(c->cli, CLI_FAILED, "cannot restore: %.*s", (int)p->obstacle.n,
                    (const char *)p->obstacle.at);
}

static int dry_run(const struct conversation *c)
{
    const struct restore_cluster_preview *p = c->response.preview;
    if (p == NULL)
        return cli_fail(c->cli, CLI_FAILED,
                        "a restore is running; follow it with `flotilla cluster restore`");
    int failed = c->cli->is_json ? cli_show(c->cli, restore_preview_tree(p), NULL)
                                 : cli_print(c->cli, restore_preview_text(p));
    return failed == CLI_DONE && !p->is_own ? fail_if_blocked(c) : failed;
}

static int begin(struct conversation *c)
{
    int failed =
        c->cli->is_json ? CLI_DONE : cli_print(c->cli, restore_preview_text(c->response.preview));
    if (failed == CLI_DONE) failed = fail_if_blocked(c);
    if (failed != CLI_DONE) return failed;
    if (!confirm(c->cli, "Restore it here? If that cluster still runs, it loses its bucket."))
        return CLI_FAILED;
    failed = ask_while(c, RESTORE_CLUSTER_ACTION_START, RESTORE_CLUSTER_STATE_READING);
    return failed == CLI_DONE ? fail_if_blocked(c) : failed;
}

static bool has_gaps(const json_t *preview_row)
{
    return json_integer_value(json_object_get(preview_row, "partitions_with_gaps")) > 0;
}

/* Returns an object with a text for each affected topic. Only the brokers find corrupt objects, and
 * only the preview covers the partitions whose leaders do not report. `preview` may be JSON null. */
static json_t *problems_of(const json_t *preview, const struct describe_remote_response *remote)
{
    json_t *problems = json_object();
    const json_t *rows = json_object_get(preview, "topics");
    for (uint32_t i = 0; i < remote->topics.n; i++) {
        const struct describe_remote_topic *t = &remote->topics.at[i];
        if (t->total.error.n == 0) continue;
        json_t *name = show_text(t->name);
        json_object_set_new(problems, json_string_value(name), show_text(t->total.error));
        json_decref(name);
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const char *name = json_string_value(json_object_get(row, "topic"));
        if (has_gaps(row) && json_object_get(problems, name) == NULL)
            json_object_set_new(problems, name,
                                json_sprintf("the restore lost %s",
                                             json_string_value(json_object_get(row, "loses"))));
    }
    return problems;
}

static bool has_lost_records(const json_t *preview, const struct describe_remote_response *remote)
{
    const json_t *rows = json_object_get(preview, "topics");
    for (uint32_t i = 0; i < remote->topics.n; i++)
        if (remote->topics.at[i].total.lost_offsets > 0) return true;
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (has_gaps(json_array_get(rows, i))) return true;
    return false;
}

static char *result_text(const char *headline, json_t *problems)
{
    struct config_text text = { 0 };
    config_text_add(&text, "%s\n", headline);
    for (void *i = json_object_iter(problems); i != NULL; i = json_object_iter_next(problems, i))
        config_text_add(&text, "Warning: topic %s: %s\n", json_object_iter_key(i),
                        json_string_value(json_object_iter_value(i)));
    return config_text_take(&text);
}

static int show_result(struct cli *cli, json_t *take_tree, const char *headline)
{
    struct describe_remote_response remote;
    int failed = remote_describe(cli, NULL, &remote);
    if (failed != CLI_DONE) {
        json_decref(take_tree);
        cli_progress(cli, "The restore has ended. Run the command again to see its losses.");
        return failed;
    }
    const json_t *preview = json_object_get(take_tree, "preview");
    json_t *problems = problems_of(preview, &remote);
    bool has_losses = has_lost_records(preview, &remote);
    json_object_set_new(take_tree, "problems", problems);
    if (cli->is_json) {
        failed = cli_show(cli, take_tree, NULL);
    } else {
        failed = cli_print(cli, result_text(headline, problems));
        json_decref(take_tree);
    }
    return failed == CLI_DONE && has_losses ? CLI_DONE_WITH_LOSS : failed;
}

static int restore(struct conversation *c)
{
    const struct restore_cluster_preview *p = c->response.preview;
    bool was_done = c->response.state == RESTORE_CLUSTER_STATE_DONE;
    json_t *tree = json_pack("{s:b, s:o}", "changed", !was_done, "preview",
                             p != NULL ? restore_preview_tree(p) : json_null());
    int failed = p != NULL ? begin(c) : CLI_DONE;
    if (failed == CLI_DONE)
        failed = ask_while(c, RESTORE_CLUSTER_ACTION_STATUS, RESTORE_CLUSTER_STATE_RUNNING);
    if (failed == CLI_DONE && c->response.state != RESTORE_CLUSTER_STATE_DONE)
        failed = cli_fail(c->cli, CLI_FAILED, "the restore has not begun; run the command again");
    if (failed != CLI_DONE) {
        json_decref(tree);
        return failed;
    }
    json_object_set_new(tree, "ended", show_time(c->response.ended_ms));
    return show_result(c->cli, tree,
                       was_done ? "This cluster has already been restored."
                                : "The cluster is restored. Restart its clients.");
}

int restore_command_run(struct cli *cli, const struct args *args)
{
    struct conversation c = { .cli = cli };
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    arena_init(&c.arena, LIMIT_REQUEST_ARENA_BYTES);
    env_random(cli->opts->env, &c.request.token, sizeof c.request.token);
    bool is_dry_run = args_has(args, "dry-run");
    c.request.action = RESTORE_CLUSTER_ACTION_STATUS;
    int failed = ask(&c);
    if (failed == CLI_DONE && (is_dry_run || c.response.state == RESTORE_CLUSTER_STATE_NONE))
        failed = ask_while(&c, RESTORE_CLUSTER_ACTION_PREVIEW, RESTORE_CLUSTER_STATE_READING);
    if (failed == CLI_DONE) failed = is_dry_run ? dry_run(&c) : restore(&c);
    arena_close(&c.arena);
    return failed;
}
