#include "controller/cli/cli_main.h"

#include "controller/cli/gen/commands.h"

const struct command_group command_groups[] = {
    { "topic", "Create, inspect, change and delete topics", topic_commands, NULL },
    { "cluster", "Inspect and manage the whole cluster", cluster_commands, NULL },
    { "cert", "Create, renew and revoke TLS certificates", cert_commands, NULL },
    { "broker", "List, maintain, replace and remove brokers", broker_commands, NULL },
    { "controller", "Inspect the controller quorum and change its members", controller_commands,
      NULL },
    { "partition", "Move and repair partitions, and change their leaders", partition_commands,
      NULL },
    { "queue", "Manage SQS queues and share groups, and their dead letters", queue_commands, NULL },
    { "dlq", "List and replay the dead letters of share groups", dlq_commands, NULL },
    { "group", "Inspect, configure and reset consumer groups and share groups", group_commands,
      NULL },
    { "transaction", "Inspect and abort transactions", transaction_commands, NULL },
    { "staged", "Inspect, cancel and commit delayed and half messages", staged_commands, NULL },
    { "schema", "Register, check and inspect the built-in registry's schemas", schema_commands,
      NULL },
    { "mirror", "Copy another cluster's topics, groups and ACLs at the same offsets",
      mirror_commands, NULL },
    { "remote", "Test and inspect the bucket of tiered storage", remote_commands, NULL },
    { "user", "Manage the users that log in with a password", user_commands, NULL },
    { "user key", "Manage the access keys of SQS clients", user_key_commands, NULL },
    { "acl", "Allow and deny operations, and explain decisions", acl_commands, NULL },
    { "quota", "Limit the throughput and connections of clients", quota_commands, NULL },
    { "profile", "Save the addresses and credentials of clusters under a name", profile_commands,
      NULL },
    { "notify", "Test the receivers of alerts", notify_commands, NULL },
    { "debug", "Collect information for troubleshooting", debug_commands, NULL },
    { NULL, "Write and read records (these commands have no subcommand)", record_commands,
      "records" },
    { NULL, "Keep a cluster as files (these commands have no subcommand)", cluster_file_commands,
      "files" },
    { NULL, "Move to Flotilla (this command has no subcommand)", migrate_commands, "migration" },
    { NULL, "Work on this machine (these commands have no subcommand)", local_commands, "local" },
    { 0 },
};

int cli_main(const struct cli_opts *opts, int argc, char *const *argv)
{
    return cli_run_line(opts, command_groups, argc, argv);
}
