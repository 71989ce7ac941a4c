/* flotilla cluster status: the controllers' whole knowledge, for people first. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/config/text.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/await.h"
#include "controller/cli/client/cli.h"
#include "controller/cli/commands/cluster/backup_command.h"
#include "controller/cli/commands/cluster/init_command.h"
#include "controller/cli/commands/cluster/inspect_commands.h"
#include "controller/cli/commands/cluster/restore_command.h"
#include "controller/cli/commands/cluster/upgrade_command.h"
#include "controller/cli/commands/operations/operation_commands.h"
#include "controller/cli/commands/operations/scale_command.h"
#include "controller/cli/views/forward_status.h"
#include "controller/cli/views/leadership_view.h"
#include "controller/cli/views/machine_view.h"
#include "controller/cli/views/mirror_findings.h"
#include "controller/cli/views/missed_topic_view.h"
#include "controller/cli/views/operation_view.h"
#include "controller/cli/views/outsider_view.h"
#include "controller/cli/views/remote_view.h"
#include "controller/cli/views/restore_view.h"
#include "controller/cli/views/security_view.h"
#include "controller/cli/views/status_view.h"
#include "controller/cli/views/transaction_status.h"

enum { EXPLAINED_MAX = 10 }; /* a broker that is away may block thousands of partitions */

static const struct option status_options[] = {
    { .name = "all", .letter = 'a', .kind = OPTION_FLAG, .help = "also list healthy partitions" },
    { .name = "check",
      .kind = OPTION_FLAG,
      .help =
          "exit with status 1 unless at least one broker exists, all brokers are "
          "active, all partitions are healthy, and all configured controllers are "
          "connected and healthy members. It also fails for an overdue transaction, stalled "
          "queue deliveries, a slow broker, a topic that awaits adoption, a quorum that needlessly "
          "depends on one machine or rack, replicas that needlessly share a machine, and during a restore" },
    AWAIT_OPTION("wait until a broker is active, all partitions are healthy, and no leader is due "
                 "to move before the timeout"),
    { 0 },
};

static char *status_words(struct cli *cli, const struct cluster_status_response *s)
{
    struct config_text text = { 0 };
    struct status_counts c = status_count(s, NULL);
    char id[UUID_TEXT_SIZE], leader[32], rate[16];
    uuid_to_text(s->cluster_id, id);
    if (s->leader_id >= 0)
        snprintf(leader, sizeof leader, "leader is controller %d", s->leader_id);
    else
        snprintf(leader, sizeof leader, "no controller is leader");
    config_text_add(&text, "cluster %s: %s (term %" PRIu32 "), metadata version %" PRIu64 "\n", id,
                    leader, s->term, s->version);
    status_add_table(&text, status_controller_rows(s), status_controller_columns);
    status_add_table(&text, status_broker_rows(s), status_broker_columns);
    outsider_view_add(s, &text);
    security_view_add(s, env_wall_ms(cli->opts->env), &text);
    if (cli->tls != NULL)
        security_view_add_own_expiry(cli->opts->env->secure, env_wall_ms(cli->opts->env), &text);
    status_add_table(&text, operation_rows(s, OPERATIONS_RUNNING), operation_columns);
    if (s->transfer_bytes_per_second > 0)
        config_text_add(&text, "\nReplica transfers are throttled to %s/s per broker.\n",
                        show_bytes(s->transfer_bytes_per_second, rate));
    config_text_add(&text, "\n%zu partition%s: %zu healthy, %zu working, %zu blocked", c.partitions,
                    c.partitions == 1 ? "" : "s", c.settled, c.working, c.blocked);
    /* What is not settled may well serve. */
    if (c.leaderless > 0)
        config_text_add(&text, "; %zu without a leader and unavailable\n", c.leaderless);
    else if (c.unknown > 0)
        config_text_add(&text, "; the leaders of %zu are not known yet\n", c.unknown);
    else
        config_text_add(&text, "%s\n", c.partitions > c.settled ? "; all have a leader" : "");
    status_add_table(&text,
                     status_partition_rows(s, NULL,
                                           args_has(cli->args, "all")
                                               ? STATUS_ALL_PARTITIONS
                                               : STATUS_UNSETTLED_PARTITIONS),
                     status_partition_columns);
    status_explain(s, NULL, EXPLAINED_MAX, cli->opts->out_width, &text);
    leadership_view_add(s, &text);
    missed_topic_view_add(s, &text);
    transaction_status_add(s, &text);
    forward_status_add(s, &text);
    machine_view_add(s, &text);
    restore_status_add(s, &text);
    mirror_findings_add(s, &text);
    remote_findings_add(s, &text);
    return config_text_take(&text);
}

static bool has_unknown_broker(const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->brokers.n; i++)
        if (slice_equal_text(s->brokers.at[i].state, "unknown")) return true;
    return false;
}

/* Brokers report to a new controller leader within moments, and --check should not fail for that. */
static int status_when_known(struct cli *cli, struct cluster_status_response *s)
{
    enum { PATIENCE_MS = 3000, PAUSE_MS = 200 };
    uint64_t patience_ms = cli->timeout_ms < PATIENCE_MS ? cli->timeout_ms : PATIENCE_MS;
    int failed = cli_status(cli, NULL, s);
    uint64_t until_ms = loop_now_ms(&cli->loop) + patience_ms;
    if (failed != CLI_DONE || !has_unknown_broker(s)) return failed;
    /* No topic has the empty name, so these responses leave the partitions out. */
    while (failed == CLI_DONE && has_unknown_broker(s) && loop_now_ms(&cli->loop) < until_ms) {
        loop_sleep(&cli->loop, PAUSE_MS);
        failed = cli_status(cli, "", s);
    }
    return failed == CLI_DONE ? cli_status(cli, NULL, s) : failed;
}

/* A node can drop out between the end of the wait and the status that --check examines. */
static int status_after_waiting(struct cli *cli, const struct await *a,
                                struct cluster_status_response *s)
{
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    char problem[AWAIT_LINE_SIZE];
    int failed;
    do {
        failed = await_cluster_until(cli, a, until_ms);
        if (failed == CLI_DONE) failed = status_when_known(cli, s);
    } while (failed == CLI_DONE && a->prefers_all_nodes && !await_is_met(a, s, problem) &&
             loop_now_ms(&cli->loop) < until_ms);
    return failed;
}

static int run_status(struct cli *cli, const struct args *args)
{
    struct cluster_status_response s;
    struct await a = AWAIT_ALL;
    char problem[AWAIT_LINE_SIZE];
    a.needs_broker = true;
    a.awaits_leader_returns = true;
    a.prefers_all_nodes = args_has(args, "check");
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    int failed =
        args_has(args, "wait") ? status_after_waiting(cli, &a, &s) : status_when_known(cli, &s);
    if (failed != CLI_DONE) return failed;
    failed =
        cli->is_json ? cli_show(cli, status_tree(&s), NULL) : cli_print(cli, status_words(cli, &s));
    if (failed != CLI_DONE) return failed;
    if (!args_has(args, "check") || await_is_met(&a, &s, problem)) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "check failed: %s", problem);
}

const struct command cluster_commands[] = {
    { .group = "cluster",
      .name = "status",
      .is_read_only = true,
      .summary = "Show the controllers, the brokers, and all partitions that are not healthy",
      .help =
          "A partition is healthy (settled in JSON) when it has a leader and all of its assigned\n"
          "replicas have caught up. It is working while replicas "
          "start, move or catch up, or while\nleadership returns to the preferred "
          "replica. It is blocked when it cannot make progress:\n\"blocked by\" "
          "gives the reason, and \"next\" gives the next action and its "
          "time.\nDuring a rolling restart, stop the next node only after --wait --check succeeds.\n"
          "--wait alone does not wait for controllers.\nFor the broker states, see flotilla broker list "
          "--help.\n",
      .examples =
          "flotilla cluster status\n# after restarting a broker, wait until it is "
          "safe to stop the next one\nflotilla cluster status --wait --check --timeout 5m\n# for monitoring\nflotilla cluster status --check -o json | jq "
          ".partitions_blocked\n",
      .options = status_options,
      .run = run_status },
    { .group = "cluster",
      .name = "init",
      .is_local = true,
      .positionals = "DIR MACHINE...",
      .summary = "Write the configuration and certificates of a new secure cluster",
      .help = cluster_init_help,
      .examples = cluster_init_examples,
      .options = cluster_init_options,
      .run = cluster_init_run },
    { .group = "cluster",
      .name = "config",
      .is_read_only = true,
      .positionals = "[get|set] [NAME] [VALUE]",
      .summary = "Show or change the settings of all brokers",
      .help = cluster_config_help,
      .examples = cluster_config_examples,
      .options = cluster_config_options,
      .run = cluster_config_run },
    { .group = "cluster",
      .name = "disk",
      .is_read_only = true,
      .positionals = "[TOPIC...]",
      .summary = "Show disk use by topic, partition or broker",
      .help = cluster_disk_help,
      .examples = cluster_disk_examples,
      .options = cluster_disk_options,
      .run = cluster_disk_run },
    { .group = "cluster",
      .name = "connections",
      .is_read_only = true,
      .summary = "List the clients that are connected",
      .help = cluster_connections_help,
      .examples = cluster_connections_examples,
      .options = cluster_connections_options,
      .run = cluster_connections_run },
    { .group = "cluster",
      .name = "log-level",
      .is_read_only = true,
      .is_argument_a_change = true,
      .positionals = "[LEVEL]",
      .summary = "Show or change the log level of running nodes",
      .help = cluster_log_level_help,
      .examples = cluster_log_level_examples,
      .options = cluster_log_level_options,
      .run = cluster_log_level_run },
    { .group = "cluster",
      .name = "rebalance",
      .summary = "Even out replicas, leaders, disk use and traffic over the brokers",
      .help =
          "Moves as few replicas as possible until the brokers are within one replica and one leader of\n"
          "each other, and their disks are about equally full. Partitions are spread over machines and\n"
          "racks first, so unequal ones can keep the counts apart. Leaders then move to even out the last\n"
          "minute's traffic, and replicas if an imbalance has lasted for five minutes.\n"
          "\n"
          "Topics stay available. The rebalance waits "
          "while a broker is offline or in maintenance. To\n"
          "limit its copying, see flotilla cluster throttle. To rebalance continuously, set auto_rebalance\n"
          "on the controllers.\n",
      .examples = "flotilla cluster rebalance --dry-run\n"
                  "flotilla cluster rebalance --wait --timeout 2h\n",
      .options = cluster_rebalance_options,
      .run = cluster_rebalance_run },
    { .group = "cluster",
      .name = "scale",
      .summary = "Decommission or take in brokers until there are N",
      .help = cluster_scale_help,
      .examples = cluster_scale_examples,
      .options = cluster_scale_options,
      .run = cluster_scale_run },
    { .group = "cluster",
      .name = "operations",
      .is_read_only = true,
      .summary = "List rebalances, decommissions and other operations with their progress",
      .help =
          "The controllers carry out operations, which therefore survive an interrupted command and a\n"
          "controller failover. STATE is running, blocked (PROGRESS gives the reason), holding (a\n"
          "maintenance has taken effect), done or cancelled. The last 32 that have ended stay listed.\n",
      .examples = "flotilla cluster operations\n"
                  "flotilla cluster operations --wait --timeout 2h\n",
      .options = cluster_operations_options,
      .run = cluster_operations_run },
    { .group = "cluster",
      .name = "cancel",
      .positionals = "ID",
      .summary = "Cancel an operation",
      .help =
          "Partitions that are still moving return to their original replicas. For a decommission or a\n"
          "change of replication, so do those that have already moved.\n",
      .examples = "flotilla cluster cancel 7\n",
      .options = cluster_cancel_options,
      .run = cluster_cancel_run },
    { .group = "cluster",
      .name = "throttle",
      .is_read_only = true,
      .is_argument_a_change = true,
      .positionals = "[RATE]",
      .summary = "Show or limit the rate at which new replicas are copied",
      .help =
          "RATE is the number of bytes per second that each broker may send, and may receive, or off. It\n"
          "also applies to transfers that are running, and to the rebuilding of lost replicas. Replication\n"
          "between a partition's voters is never limited. Kafka's throttle settings apply as well.\n",
      .examples = "flotilla cluster throttle 50MiB\n"
                  "flotilla cluster throttle off\n",
      .run = cluster_throttle_run },
    { .group = "cluster",
      .name = "upgrade",
      .is_read_only = true,
      .summary = "Show the feature level, or raise it after a rolling upgrade",
      .help = upgrade_command_help,
      .examples = upgrade_command_examples,
      .options = upgrade_command_options,
      .run = upgrade_command_run },
    { .group = "cluster",
      .name = "backup",
      .is_read_only = true,
      .positionals = "FILE",
      .summary = "Write a copy of the cluster's metadata to a file",
      .help = backup_command_help,
      .examples = "flotilla cluster backup /var/backups/flotilla.backup\n",
      .options = backup_command_options,
      .run = backup_command_run },
    { .group = "cluster",
      .name = "restore",
      .summary = "Restore a lost cluster from its bucket",
      .help = restore_command_help,
      .examples = "flotilla cluster restore --dry-run\n"
                  "flotilla cluster restore\n",
      .options = restore_command_options,
      .run = restore_command_run },
    { 0 },
};
