#include "controller/cli/client/confirm.h"
#include "controller/cli/client/remote_client.h"
#include "controller/cli/commands/remote/backup_commands.h"
#include "controller/cli/commands/remote/remote_claim.h"
#include "controller/cli/views/backup_view.h"
#include "controller/cli/views/remote_view.h"

static int fail_if_unhealthy(struct cli *cli, const struct remote_node_array *nodes,
                             struct slice location, const json_t *problems)
{
    size_t failing = remote_view_failing_nodes(nodes, location);
    if (failing > 0)
        return cli_fail(cli, CLI_FAILED, "check failed on %zu of %u nodes", failing, nodes->n);
    if (json_array_size(problems) == 0) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "check failed: %s",
                    json_string_value(json_array_get(problems, 0)));
}

static int show_check(struct cli *cli, const struct check_remote_response *r, json_t *problems)
{
    struct config_text text = { 0 };
    bool has_passed =
        remote_view_failing_nodes(&r->nodes, r->location) + json_array_size(problems) == 0;
    if (cli->is_json)
        return cli_show(cli,
                        json_pack("{s:o, s:b, s:o, s:O}", "bucket",
                                  r->location.n > 0 ? show_text(r->location) : json_null(),
                                  "passed", has_passed, "nodes",
                                  remote_view_nodes(&r->nodes, r->location), "problems", problems),
                        NULL);
    remote_view_add_nodes(&text, &r->nodes, r->location);
    backup_view_add_problems(&text, problems);
    return cli_print(cli, config_text_take(&text));
}

static int run_check(struct cli *cli, const struct args *args)
{
    struct check_remote_response r;
    int failed = remote_check(cli, NULL, &cli->arena, &r);
    if (failed != CLI_DONE) return failed;
    json_t *problems = json_array();
    if (remote_view_failing_nodes(&r.nodes, r.location) == 0) failed = backups_check(cli, problems);
    if (failed == CLI_DONE) failed = show_check(cli, &r, problems);
    if (failed == CLI_DONE) failed = fail_if_unhealthy(cli, &r.nodes, r.location, problems);
    json_decref(problems);
    return failed;
}

static int show_status(struct cli *cli, const struct describe_remote_response *r)
{
    struct config_text text = { 0 };
    if (cli->is_json) return cli_show(cli, remote_view_status(r), NULL);
    remote_view_add_status(&text, r);
    return cli_print(cli, config_text_take(&text));
}

static int run_status(struct cli *cli, const struct args *args)
{
    struct describe_remote_response r;
    const char *topic = args_positional(args, 0);
    bool checks = args_has(args, "check") || args_has(args, "max-age");
    if (checks && topic != NULL)
        return cli_fail(cli, CLI_USAGE,
                        "--check and --max-age cover the whole cluster; omit TOPIC");
    int failed = remote_describe(cli, topic, &r);
    if (failed != CLI_DONE) return failed;
    if (r.backup != NULL)
        r.backup->age_max_ms =
            (uint64_t)args_number(args, "max-age", (int64_t)r.backup->age_max_ms);
    failed = show_status(cli, &r);
    if (failed != CLI_DONE || !checks) return failed;
    if (r.backup == NULL) return backups_fail_unreported(cli, r.location);
    json_t *problems = backup_view_problems(r.backup);
    failed = fail_if_unhealthy(cli, &r.nodes, r.location, problems);
    json_decref(problems);
    return failed;
}

static const struct option status_options[] = {
    { .name = "check",
      .kind = OPTION_FLAG,
      .help = "exit with 1 if a node cannot use the bucket, or the backup has a problem" },
    BACKUP_MAX_AGE_OPTION,
    { 0 },
};

static int purge_prefix(struct cli *cli, const char *id)
{
    struct purge_remote_request q;
    struct purge_remote_response r;
    purge_remote_request_init(&q);
    if (!uuid_from_text(id, &q.topic_id))
        return cli_fail(
            cli, CLI_USAGE,
            "--topic-id: '%s' is not a topic id, which has 22 characters and begins the "
            "keys of the topic's objects",
            id);
    q.is_dry_run = args_is_dry_run(cli->args);
    if (!q.is_dry_run &&
        !confirm(cli, "Delete all objects of the topic with id %s from the bucket?", id))
        return CLI_FAILED;
    int failed = remote_purge(cli, &q, &r);
    if (failed != CLI_DONE) return failed;
    if (q.is_dry_run)
        return dry_run_done(cli, json_pack("{s:s}", "topic_id", id),
                            "delete all objects of topic id %s", id);
    return cli_done(cli, json_pack("{s:s}", "topic_id", id),
                    "Objects of topic id %s, if the bucket has any, are being deleted; see "
                    "flotilla remote status.\n",
                    id);
}

static int purge_preserved(struct cli *cli, const char *topic, int32_t partition)
{
    struct purge_remote_request q = { .topic = slice_of_text(topic), .partition = partition };
    struct purge_remote_response r;
    q.is_dry_run = args_is_dry_run(cli->args);
    if (!q.is_dry_run &&
        !confirm(cli,
                 "The objects that a recovery of %s has left may be the only copy of acknowledged "
                 "records. Delete them?",
                 cli_name(cli, topic)))
        return CLI_FAILED;
    int failed = remote_purge(cli, &q, &r);
    if (failed != CLI_DONE) return failed;
    if (q.is_dry_run)
        return dry_run_done(
            cli, json_pack("{s:o}", "topic", show_text(q.topic)),
            "delete the unreferenced objects of %s, which flotilla remote status counts",
            cli_name(cli, topic));
    json_t *partitions = json_array();
    for (uint32_t i = 0; i < r.partitions.n; i++)
        json_array_append_new(partitions, json_integer(r.partitions.at[i]));
    return cli_done(cli,
                    json_pack("{s:o, s:o}", "topic", show_text(q.topic), "partitions", partitions),
                    "The leaders of %u partition%s of %s will delete the unreferenced objects.\n",
                    r.partitions.n, r.partitions.n == 1 ? "" : "s", cli_name(cli, topic));
}

static int run_purge(struct cli *cli, const struct args *args)
{
    const char *topic = args_positional(args, 0), *id = args_text(args, "topic-id", NULL);
    if ((topic == NULL) == (id == NULL))
        return cli_fail(cli, CLI_USAGE, "give either TOPIC or --topic-id");
    if (topic != NULL)
        return purge_preserved(cli, topic, (int32_t)args_number(args, "partition", -1));
    if (args_has(args, "partition"))
        return cli_fail(cli, CLI_USAGE, "--partition cannot be used with --topic-id");
    return purge_prefix(cli, id);
}

static const struct option purge_options[] = {
    { .name = "partition",
      .kind = OPTION_NUMBER,
      .value = "N",
      .help = "only this partition",
      .max = INT32_MAX },
    { .name = "topic-id",
      .kind = OPTION_TEXT,
      .value = "ID",
      .help = "delete all objects of a topic that the cluster no longer knows" },
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

const struct command remote_commands[] = {
    { .group = "remote",
      .name = "check",
      .is_read_only = true,
      .summary = "Test every kind of request to the bucket from every node",
      .help =
          "Each broker and controller writes, reads, lists and deletes a small object under check/.\n"
          "Then the backups of the metadata and the offsets are read back. The exit status is 1 if a\n"
          "node fails, is offline or has another bucket than the controller leader, or if the backup\n"
          "has a problem. The JSON has the duration of each request.\n",
      .examples = "flotilla remote check\n",
      .run = run_check },
    { .group = "remote",
      .name = "status",
      .is_read_only = true,
      .positionals = "[TOPIC]",
      .summary = "Show the size, upload lag and errors of tiered topics",
      .help =
          "With a topic, it also shows each partition. LOCAL is the size on the leader's disk, and\n"
          "records below LOCAL START are only in the bucket. UPLOAD LAG is how long the oldest record\n"
          "has been waiting for its upload; it normally stays below remote.upload_every.\n"
          "Without a topic, it also shows the age of what a restore would bring back, as far as the\n"
          "nodes know without reading the bucket.\n",
      .examples = "flotilla remote status\nflotilla remote status orders\n",
      .options = status_options,
      .run = run_status },
    { .group = "remote",
      .name = "upload",
      .summary = "Upload now, and wait until records, offsets and metadata are in the bucket",
      .help =
          "It covers everything that was committed before the command, except topics that are not\n"
          "tiered or have remote.log.copy.disable. It waits for open transactions. The exit status is\n"
          "1 if the backup has a known fault, and 3 after --timeout or two minutes without progress.\n"
          "The uploads go on after an interruption. It needs Alter on the cluster.\n",
      .examples = "flotilla remote upload\nflotilla remote upload --dry-run\n",
      .options = remote_upload_options,
      .run = remote_upload_run },
    { .group = "remote",
      .name = "verify",
      .is_read_only = true,
      .summary = "Read the bucket, and show what a restore would bring back and how old that is",
      .help =
          "The nodes download every object that a restore would use, which the store may charge for.\n"
          "Changed metadata is uploaded first, and what is damaged is uploaded again if the cluster\n"
          "still has it. The key is compared by its fingerprint, and does not leave this machine.\n"
          "The exit status is 1 if an object is missing or corrupt, the key is wrong or a part is too\n"
          "old, and 3 after --timeout or two minutes without progress. It needs Alter on the cluster.\n",
      .examples = "flotilla remote verify --key-file backup.key\n"
                  "flotilla remote verify --key-file backup.key --quick --max-age 30m\n",
      .options = remote_verify_options,
      .run = remote_verify_run },
    { .group = "remote",
      .name = "purge",
      .positionals = "[TOPIC]",
      .summary = "Delete objects that the cluster keeps only as a precaution",
      .help =
          "Retention and topic deletion need no purge. Two kinds of objects are never deleted\n"
          "automatically, because they may be the only copy of acknowledged records: those that a\n"
          "forced recovery or a restore of TOPIC has left unreferenced, and those of a topic that the\n"
          "controllers have forgotten in a restore (--topic-id). Readable records are not affected.\n"
          "The leaders delete after remote.delete_after. Repeat the command if a partition had no\n"
          "leader, or if its leader changed meanwhile.\n",
      .examples = "flotilla remote purge orders --partition 3\n"
                  "flotilla remote purge --topic-id q1Sh1ZsxQkGm3vT0mXw9-A\n",
      .options = purge_options,
      .run = run_purge },
    { .group = "remote",
      .name = "claim",
      .summary = "Use a prefix without an owner, after the earlier one was lost",
      .help = remote_claim_help,
      .examples = "flotilla remote claim\n",
      .options = remote_claim_options,
      .run = remote_claim_run },
    { 0 },
};
