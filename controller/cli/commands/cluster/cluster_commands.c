/* The table of the commands flotilla cluster ... */
#include "controller/cli/client/cli.h"
#include "controller/cli/commands/cluster/backup_command.h"
#include "controller/cli/commands/cluster/init_command.h"
#include "controller/cli/commands/cluster/inspect_commands.h"
#include "controller/cli/commands/cluster/restore_command.h"
#include "controller/cli/commands/cluster/status_command.h"
#include "controller/cli/commands/cluster/upgrade_command.h"
#include "controller/cli/commands/operations/operation_commands.h"
#include "controller/cli/commands/operations/scale_command.h"

const struct command cluster_commands[] = {
    { .group = "cluster",
      .name = "status",
      .is_read_only = true,
      .summary = "Show the controllers, the brokers, and each problem with its remedy",
      .help = status_command_help,
      .examples = status_command_examples,
      .options = status_command_options,
      .run = status_command_run },
    { .group = "cluster",
      .name = "problem-codes",
      .summary = "List the codes of the problems that the status can report",
      .help =
          "It contacts no cluster. The JSON also has each code's remedy and its page in the manual.\n",
      .examples = "flotilla cluster problem-codes\n",
      .is_read_only = true,
      .run = problem_codes_run },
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
