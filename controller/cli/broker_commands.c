/* flotilla broker ...: who they are, and what a person decides about one that lost its data. */
#include "controller/cli/admin.h"
#include "controller/cli/order.h"
#include "controller/cli/status_view.h"

static int run_list(struct cli *cli, const struct args *args)
{
    struct cluster_status_response s;
    int failed = cli_status(cli, NULL, &s);
    if (failed != CLI_DONE) return failed;
    return cli_show(cli, cli->is_json ? status_brokers(&s) : status_broker_rows(&s),
                    status_broker_columns);
}

static int run_order(struct cli *cli, const struct args *args, enum admin_command_kind kind)
{
    struct admin_command_request q;
    struct await a = AWAIT_ALL;
    char what[32];
    admin_command_request_init(&q);
    q.kind = kind;
    if (!order_parse_id(cli, "broker", args_positional(args, 0), &q.broker_id)) return CLI_USAGE;
    snprintf(what, sizeof what, "broker %d", q.broker_id);
    if (kind == ADMIN_COMMAND_KIND_BROKER_REPLACE) a.broker = q.broker_id;
    return order_send(cli, &q, what, &a);
}

static int run_replace(struct cli *cli, const struct args *args)
{
    return run_order(cli, args, ADMIN_COMMAND_KIND_BROKER_REPLACE);
}

static int run_remove(struct cli *cli, const struct args *args)
{
    return run_order(cli, args, ADMIN_COMMAND_KIND_BROKER_REMOVE);
}

static const struct option replace_options[] = {
    AWAIT_OPTION("wait until all of the broker's replicas are rebuilt"),
    { 0 },
};

static const struct option remove_options[] = {
    AWAIT_OPTION("wait until every partition is healthy without the broker"),
    { 0 },
};

const struct command broker_commands[] = {
    { .group = "broker",
      .name = "list",
      .summary = "List the brokers",
      .help =
          "STATE is one of:\n"
          "  active                the broker is serving\n"
          "  disk full             free space is below low_disk, so it does not count towards write quorums\n"
          "  offline               it has stopped sending heartbeats (silent in JSON)\n"
          "  awaiting replacement  its data directory is new; see flotilla broker replace (held in JSON)\n"
          "  shutting down         it is handing over its leaderships before it exits\n"
          "  removed               it was removed from the cluster\n"
          "\"access stale\" is added while the broker has not confirmed the latest users, ACLs and quotas.\n"
          "REPLICAS counts the replicas assigned to the broker, and LEADERS the partitions that it leads.\n"
          "UNKNOWN counts the broker's replicas that are missing from the cluster metadata, whether they\n"
          "are running or only on disk.\n",
      .examples =
          "flotilla broker list\n"
          "flotilla broker list -o json | jq -r '.[] | select(.state != \"active\").node_id'\n",
      .run = run_list },
    { .group = "broker",
      .name = "replace",
      .positionals = "BROKER",
      .summary = "Declare a broker's old data lost and rebuild its replicas",
      .help =
          "Use this for a broker that restarted with an empty data directory. The controllers do not "
          "rebuild\n"
          "its replicas at once, because the cause may be a disk that is not mounted. After this command,\n"
          "the replicas get new ids and copy all records from the other replicas. The controllers do the\n"
          "same after replace_after (10 minutes by default), provided that every partition has a healthy\n"
          "majority without the broker.\n",
      .examples = "flotilla broker replace 3\n"
                  "flotilla broker replace 3 --wait --timeout 2h\n",
      .options = replace_options,
      .run = run_replace },
    { .group = "broker",
      .name = "remove",
      .positionals = "BROKER",
      .summary = "Remove a permanently stopped broker from the cluster",
      .help = "No replicas may be assigned to the broker. Move them first with flotilla partition "
              "reassign.\n",
      .examples = "flotilla broker remove 4\n",
      .options = remove_options,
      .run = run_remove },
    { 0 },
};
