#include "controller/cli/client/confirm.h"
#include "controller/cli/client/remote_client.h"
#include "controller/cli/views/remote_view.h"

static int run_check(struct cli *cli, const struct args *args)
{
    struct check_remote_response r;
    int failed = remote_check(cli, &r);
    if (failed != CLI_DONE) return failed;
    size_t failing = remote_view_failing_nodes(&r.nodes, r.location);
    if (cli->is_json) {
        failed =
            cli_show(cli,
                     json_pack("{s:o, s:b, s:o}", "bucket",
                               r.location.n > 0 ? show_text(r.location) : json_null(), "passed",
                               failing == 0, "nodes", remote_view_nodes(&r.nodes, r.location)),
                     NULL);
    } else {
        struct config_text text = { 0 };
        remote_view_add_nodes(&text, &r.nodes, r.location);
        failed = cli_print(cli, config_text_take(&text));
    }
    if (failed != CLI_DONE || failing == 0) return failed;
    return cli_fail(cli, CLI_FAILED, "check failed on %zu of %u nodes", failing, r.nodes.n);
}

static int run_status(struct cli *cli, const struct args *args)
{
    struct describe_remote_response r;
    struct config_text text = { 0 };
    int failed = remote_describe(cli, args_positional(args, 0), &r);
    if (failed != CLI_DONE) return failed;
    if (cli->is_json) return cli_show(cli, remote_view_status(&r), NULL);
    remote_view_add_status(&text, &r);
    return cli_print(cli, config_text_take(&text));
}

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
    if (!confirm(cli, "Delete all objects of the topic with id %s from the bucket?", id))
        return CLI_FAILED;
    int failed = remote_purge(cli, &q, &r);
    if (failed != CLI_DONE) return failed;
    return cli_done(cli, json_pack("{s:s}", "topic_id", id),
                    "Objects of topic id %s, if the bucket has any, are being deleted; see "
                    "flotilla remote status.\n",
                    id);
}

static int purge_preserved(struct cli *cli, const char *topic, int32_t partition)
{
    struct purge_remote_request q = { .topic = slice_of_text(topic), .partition = partition };
    struct purge_remote_response r;
    if (!confirm(cli,
                 "The objects that a recovery of %s has left may be the only copy of acknowledged "
                 "records. Delete them?",
                 cli_name(cli, topic)))
        return CLI_FAILED;
    int failed = remote_purge(cli, &q, &r);
    if (failed != CLI_DONE) return failed;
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
    CONFIRM_OPTION,
    { 0 },
};

const struct command remote_commands[] = {
    { .group = "remote",
      .name = "check",
      .summary = "Test every kind of request to the bucket from every node",
      .help =
          "Each broker and controller writes, reads, lists and deletes a small object under check/,\n"
          "without retries. The exit status is 1 if a node fails, is offline, or has another bucket\n"
          "than the controller leader. The JSON has the duration of each request.\n",
      .examples = "flotilla remote check\n",
      .run = run_check },
    { .group = "remote",
      .name = "status",
      .positionals = "[TOPIC]",
      .summary = "Show the size, upload lag and errors of tiered topics",
      .help =
          "With a topic, it also shows each partition. LOCAL is the size on the leader's disk, and\n"
          "records below LOCAL START are only in the bucket. UPLOAD LAG is how long the oldest record\n"
          "has been waiting for its upload; it normally stays below remote.upload_every.\n",
      .examples = "flotilla remote status\nflotilla remote status orders\n",
      .run = run_status },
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
    { 0 },
};
