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
    AWAIT_OPTION("wait until all replicas of the broker are whole again"),
    { 0 },
};

static const struct option remove_options[] = {
    AWAIT_OPTION("wait until every partition is settled without it"),
    { 0 },
};

const struct command broker_commands[] = {
    { .group = "broker",
      .name = "list",
      .summary = "List the brokers",
      .help =
          "STATE is active, disk full (it takes no writes until there is room), silent (not heard\n"
          "of), held (its folder is new: see flotilla broker replace), shutting down or removed.\n"
          "REPLICAS should be there, LEADERS are led by it now. UNKNOWN is what belongs to nothing\n"
          "that the cluster knows: folders in its data folder, kept and not started, and replicas\n"
          "that run.\n",
      .examples =
          "flotilla broker list\n"
          "flotilla broker list -o json | jq -r '.[] | select(.state != \"active\").node_id'\n",
      .run = run_list },
    { .group = "broker",
      .name = "replace",
      .positionals = "BROKER",
      .summary = "Give up a broker's old data and make all its replicas anew",
      .help =
          "For a broker that came back with an empty data folder: it is held, because the folder\n"
          "may only be a disk that was not mounted. This says that the old one is lost. Its\n"
          "replicas get new ids and copy everything from the others. If nobody says so, the\n"
          "controllers do after their replace_after (10 minutes), where a majority of every\n"
          "partition is well without it.\n",
      .examples = "flotilla broker replace 3\n"
                  "flotilla broker replace 3 --wait --timeout 2h\n",
      .options = replace_options,
      .run = run_replace },
    { .group = "broker",
      .name = "remove",
      .positionals = "BROKER",
      .summary = "Take a broker that is gone for good out of the cluster",
      .help =
          "Refused while replicas are meant to be on it: move them first with flotilla partition\n"
          "reassign.\n",
      .examples = "flotilla broker remove 4\n",
      .options = remove_options,
      .run = run_remove },
    { 0 },
};
