/* flotilla broker ...: list brokers, take one out of service, and replace one that lost its data. */
#include "controller/cli/client/admin.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/operation.h"
#include "controller/cli/client/order.h"
#include "controller/cli/views/status_view.h"

static int run_list(struct cli *cli, const struct args *args)
{
    struct cluster_status_response s;
    int failed = cli_status(cli, NULL, &s);
    if (failed != CLI_DONE) return failed;
    return cli_show(cli, cli->is_json ? status_brokers(&s) : status_broker_rows(&s),
                    status_broker_columns);
}

static int run_order(struct cli *cli, const struct args *args, enum admin_command_kind kind,
                     const char *consequence)
{
    struct admin_command_request q;
    struct await a = AWAIT_ALL;
    char what[32];
    admin_command_request_init(&q);
    q.kind = kind;
    if (!order_parse_id(cli, "broker", args_positional(args, 0), &q.broker_id)) return CLI_USAGE;
    snprintf(what, sizeof what, "broker %d", q.broker_id);
    if (args_is_dry_run(cli->args)) return order_preview(cli, &q, args->command->name, what);
    if (!confirm(cli, "%s This cannot be undone. Continue with %s?", consequence, what))
        return CLI_FAILED;
    if (kind == ADMIN_COMMAND_KIND_BROKER_REPLACE) a.broker = q.broker_id;
    return order_send(cli, &q, what, &a);
}

/* The controllers say first what the command would lose. */
static int run_lossy_order(struct cli *cli, const struct args *args, enum admin_command_kind kind)
{
    struct operation_order order;
    struct admin_command_response plan;
    struct await a = AWAIT_ALL;
    if (!order_parse_id(cli, "broker", args_positional(args, 0), &a.broker)) return CLI_USAGE;
    order = operation_order(kind, arena_printf(&cli->arena, "broker %d", a.broker));
    order.request.broker_id = a.broker;
    order.request.is_forced = args_has(args, "force");
    order.request.is_dry_run = true;
    int result = operation_require_level(cli);
    if (result == CLI_DONE) result = operation_ask(cli, &order, &plan);
    if (result != CLI_DONE) return result;
    const char *loss = arena_text(&cli->arena, plan.message);
    if (args_is_dry_run(args))
        return dry_run_done(cli,
                            json_pack("{s:s, s:o}", "what", order.what, "message",
                                      show_text(plan.message)),
                            "%s %s. %s", args->command->name, order.what, loss);
    if (!confirm(cli, "%s This cannot be undone. Continue with %s?", loss, order.what))
        return CLI_FAILED;
    order.request.is_dry_run = false;
    return order_send(cli, &order.request, order.what,
                      kind == ADMIN_COMMAND_KIND_BROKER_REPLACE ? &a : NULL);
}

static int run_accept(struct cli *cli, const struct args *args)
{
    return run_lossy_order(cli, args, ADMIN_COMMAND_KIND_BROKER_ACCEPT);
}

static int run_replace(struct cli *cli, const struct args *args)
{
    if (args_has(args, "force"))
        return run_lossy_order(cli, args, ADMIN_COMMAND_KIND_BROKER_REPLACE);
    return run_order(cli, args, ADMIN_COMMAND_KIND_BROKER_REPLACE,
                     "The replicas in the broker's old data directory are given up.");
}

static int run_remove(struct cli *cli, const struct args *args)
{
    return run_order(cli, args, ADMIN_COMMAND_KIND_BROKER_REMOVE,
                     "The broker's data directory can never rejoin the cluster.");
}

static bool begin_operation(struct cli *cli, enum admin_command_kind kind,
                            struct operation_order *out)
{
    int32_t id = 0;
    if (!order_parse_id(cli, "broker", args_positional(cli->args, 0), &id)) return false;
    *out = operation_order(kind, arena_printf(&cli->arena, "broker %d", id));
    out->request.broker_id = id;
    return true;
}

static int run_decommission(struct cli *cli, const struct args *args)
{
    struct operation_order order;
    if (!begin_operation(cli, ADMIN_COMMAND_KIND_BROKER_DECOMMISSION, &order)) return CLI_USAGE;
    order.request.is_dry_run = args_has(args, "dry-run");
    order.undo =
        arena_printf(&cli->arena, "flotilla broker recommission %d", order.request.broker_id);
    if (!order.request.is_dry_run &&
        !confirm(cli, "Move all replicas off %s and then remove it from the cluster?", order.what))
        return CLI_FAILED;
    return operation_send(cli, &order);
}

static int run_recommission(struct cli *cli, const struct args *args)
{
    struct operation_order order;
    if (!begin_operation(cli, ADMIN_COMMAND_KIND_BROKER_RECOMMISSION, &order)) return CLI_USAGE;
    return operation_send(cli, &order);
}

static int run_maintenance(struct cli *cli, const struct args *args)
{
    struct operation_order order;
    bool ends = args_has(args, "off");
    if (!begin_operation(cli,
                         ends ? ADMIN_COMMAND_KIND_MAINTENANCE_END
                              : ADMIN_COMMAND_KIND_MAINTENANCE_BEGIN,
                         &order))
        return CLI_USAGE;
    order.request.is_forced = args_has(args, "force");
    if (!ends)
        order.undo = arena_printf(&cli->arena, "flotilla broker maintenance %d --off",
                                  order.request.broker_id);
    return operation_send(cli, &order);
}

static const struct option decommission_options[] = {
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    AWAIT_OPTION("wait until the broker is removed, and show the progress"),
    { 0 },
};

static const struct option recommission_options[] = {
    AWAIT_OPTION("wait until the broker has its replicas back, and show the progress"),
    { 0 },
};

static const struct option maintenance_options[] = {
    { .name = "off", .kind = OPTION_FLAG, .help = "end the maintenance and move leadership back" },
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "start although another broker is in maintenance" },
    AWAIT_OPTION("wait until leadership has moved"),
    { 0 },
};

static const struct option accept_options[] = {
    { .name = "force",
      .kind = OPTION_FLAG,
      .help =
          "go on although other replicas are offline or behind. The records that only they have are lost, even if they return" },
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

static const struct option replace_options[] = {
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "erase an outdated copy although a partition may need it" },
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    AWAIT_OPTION("wait until all of the broker's replicas are rebuilt"),
    { 0 },
};

static const struct option remove_options[] = {
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    AWAIT_OPTION("wait until every partition is healthy without the broker"),
    { 0 },
};

const struct command broker_commands[] = {
    { .group = "broker",
      .name = "list",
      .is_read_only = true,
      .summary = "List the brokers",
      .help =
          "STATE is one of:\n"
          "  active                the broker is serving\n"
          "  disk full             free space is below low_disk, so it does not count towards write quorums\n"
          "  slow (REASON)         its cpu, disk or network is slow, so it gives up its leaderships\n"
          "  offline               it has stopped sending heartbeats (silent in JSON)\n"
          "  unknown               it has not reported to a new controller leader yet\n"
          "  awaiting replacement  its data directory is new; see flotilla broker replace (held in JSON)\n"
          "  shutting down         it is handing over its leaderships before it exits\n"
          "  removed               it was removed from the cluster\n"
          "\"access stale\" is added while the broker has not confirmed the latest users, ACLs and quotas.\n"
          "MODE is decommissioning or maintenance. SIZE is that of the logs of the broker's replicas.\n"
          "REPLICAS counts the replicas assigned to the broker, and LEADERS the partitions that it leads.\n"
          "UNKNOWN counts the broker's replicas that are missing from the cluster metadata, whether they\n"
          "are running or only on disk.\n",
      .examples =
          "flotilla broker list\n"
          "flotilla broker list -o json | jq -r '.[] | select(.state != \"active\").node_id'\n",
      .run = run_list },
    { .group = "broker",
      .name = "decommission",
      .positionals = "BROKER",
      .summary = "Move all replicas off a broker, then remove it from the cluster",
      .help =
          "The broker gets no new replicas from now on, and topics stay available. It may be offline, if\n"
          "its partitions have a quorum without it. Stop it when flotilla broker list shows it as removed.\n"
          "Until then, flotilla broker recommission undoes the command.\n",
      .examples = "flotilla broker decommission 4 --dry-run\n"
                  "flotilla broker decommission 4 --wait --timeout 2h\n",
      .options = decommission_options,
      .run = run_decommission },
    { .group = "broker",
      .name = "recommission",
      .positionals = "BROKER",
      .summary = "Undo a decommission that has not finished",
      .help =
          "The broker accepts new replicas again, and those that were moved away return to it.\n",
      .examples = "flotilla broker recommission 4\n",
      .options = recommission_options,
      .run = run_recommission },
    { .group = "broker",
      .name = "maintenance",
      .positionals = "BROKER",
      .summary = "Move leadership away from a broker, or back with --off",
      .help =
          "The broker keeps its replicas and goes on replicating, but leads only partitions that have no\n"
          "other replica. The mode survives restarts of the broker, and auto_rebalance does not replace\n"
          "its replicas however long it is offline.\n",
      .examples = "flotilla broker maintenance 2 --wait\n"
                  "flotilla broker maintenance 2 --off --wait\n",
      .options = maintenance_options,
      .run = run_maintenance },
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
          "majority without the broker.\n"
          "\n"
          "Also use it for a running broker whose data directory is an outdated copy. That broker first\n"
          "erases its data and restarts itself. The command refuses if a partition may need that data.\n",
      .examples = "flotilla broker replace 3\n"
                  "flotilla broker replace 3 --wait --timeout 2h\n",
      .options = replace_options,
      .run = run_replace },
    { .group = "broker",
      .name = "accept",
      .positionals = "BROKER",
      .summary = "Accept a broker's outdated data as the last copy (may lose records)",
      .help =
          "Use this for a running broker that was restored from a snapshot, if partitions have no majority\n"
          "without it. The command names those partitions. They continue from the longest log that is left,\n"
          "and may reuse offsets. The broker's other replicas catch up with their leaders and lose nothing.\n"
          "The broker restarts itself, and every other copy of its data directory is outdated from then on.\n",
      .examples = "flotilla broker accept 3 --dry-run\n"
                  "flotilla broker accept 3\n",
      .options = accept_options,
      .run = run_accept },
    { .group = "broker",
      .name = "remove",
      .positionals = "BROKER",
      .summary = "Remove a permanently stopped broker from the cluster",
      .help =
          "No replicas may be assigned to the broker. flotilla broker decommission moves them away\n"
          "and then removes the broker.\n",
      .examples = "flotilla broker remove 4\n",
      .options = remove_options,
      .run = run_remove },
    { 0 },
};
