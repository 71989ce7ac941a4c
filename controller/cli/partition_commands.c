/* flotilla partition ...: one partition at a time, on a person's word. */
#include <stdlib.h>
#include <string.h>

#include "controller/cli/admin.h"
#include "controller/cli/order.h"

/* The partition of the first word, in the request and as what is waited for. */
static bool begin(struct cli *cli, enum admin_command_kind kind, struct admin_command_request *q,
                  struct await *a)
{
    admin_command_request_init(q);
    *a = AWAIT_ALL;
    q->kind = kind;
    if (!order_parse_partition(cli, args_positional(cli->args, 0), &q->topic, &q->partition))
        return false;
    a->topic = arena_text(&cli->arena, q->topic);
    a->partition = q->partition;
    return true;
}

static int run_reassign(struct cli *cli, const struct args *args)
{
    struct admin_command_request q;
    struct await a;
    const char *brokers = args_text(args, "brokers", NULL);
    if (!begin(cli, ADMIN_COMMAND_KIND_PARTITION_REASSIGN, &q, &a)) return CLI_USAGE;
    if (brokers == NULL)
        return cli_fail(cli, CLI_USAGE,
                        "missing --brokers; give the new brokers, as in --brokers 1,2,3");
    if (!order_parse_brokers(cli, "brokers", brokers, &q.brokers)) return CLI_USAGE;
    return order_send(cli, &q, args_positional(args, 0), &a);
}

static int run_replace(struct cli *cli, const struct args *args)
{
    struct admin_command_request q;
    struct await a;
    if (!begin(cli, ADMIN_COMMAND_KIND_PARTITION_REPLACE, &q, &a) ||
        !order_parse_id(cli, "broker", args_positional(args, 1), &q.broker_id))
        return CLI_USAGE;
    q.is_forced = args_has(args, "force");
    return order_send(cli, &q, args_positional(args, 0), &a);
}

static int run_recover(struct cli *cli, const struct args *args)
{
    struct admin_command_request q;
    struct await a;
    const char *from = args_text(args, "from", NULL);
    if (!begin(cli, ADMIN_COMMAND_KIND_PARTITION_RECOVER, &q, &a)) return CLI_USAGE;
    if (from == NULL)
        return cli_fail(cli, CLI_USAGE, "missing --from; give the broker whose replica survived");
    if (!order_parse_id(cli, "broker", from, &q.broker_id)) return CLI_USAGE;
    q.is_forced = args_has(args, "force");
    return order_send(cli, &q, args_positional(args, 0), &a);
}

static int run_elect(struct cli *cli, const struct args *args)
{
    struct admin_command_request q;
    struct await a;
    if (!begin(cli, ADMIN_COMMAND_KIND_PARTITION_ELECT, &q, &a)) return CLI_USAGE;
    return order_send(cli, &q, args_positional(args, 0), &a);
}

static const struct option reassign_options[] = {
    { .name = "brokers",
      .letter = 'b',
      .kind = OPTION_TEXT,
      .value = "LIST",
      .help = "brokers that should hold the replicas, as in 1,2,3; the first is the preferred "
              "leader" },
    AWAIT_OPTION("wait until the new replicas have caught up and the old ones are removed"),
    { 0 },
};

static const struct option settle_options[] = {
    AWAIT_OPTION("wait until the partition is healthy"),
    { 0 },
};

static const struct option replace_options[] = {
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "discard the replica's log although the partition has no leader. Records that "
              "only this replica has are lost" },
    AWAIT_OPTION("wait until the partition is healthy"),
    { 0 },
};

static const struct option recover_options[] = {
    { .name = "from",
      .kind = OPTION_TEXT,
      .value = "BROKER",
      .help = "the broker whose surviving replica becomes the partition's log" },
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "recover although records may be lost. Without it, the command reports what may "
              "be lost" },
    AWAIT_OPTION("wait until the partition is healthy"),
    { 0 },
};

const struct command partition_commands[] = {
    { .group = "partition",
      .name = "reassign",
      .positionals = "TOPIC-PARTITION",
      .summary = "Move a partition's replicas to other brokers",
      .help =
          "Replicas are changed one at a time, and a new replica copies all records before it becomes a\n"
          "voter. The partition stays available for writes and reads during the move. The length of\n"
          "--brokers is the new number of replicas, so a shorter list reduces redundancy.\n",
      .examples = "flotilla partition reassign orders-0 --brokers 2,3,4\n"
                  "flotilla partition reassign orders-0 --brokers 2,3,4 --wait --timeout 1h\n",
      .options = reassign_options,
      .run = run_reassign },
    { .group = "partition",
      .name = "replace",
      .positionals = "TOPIC-PARTITION BROKER",
      .summary = "Rebuild one replica from the other replicas",
      .help =
          "Use this for a replica whose files are corrupt; flotilla cluster status names it and its "
          "broker.\n"
          "The replica gets a new id and copies all records, and its old files move to the trash "
          "directory.\n"
          "The controllers do the same after replace_after (10 minutes by default). The command is "
          "rejected\n"
          "while the partition has no leader to copy from.\n",
      .examples = "flotilla partition replace orders-0 3\n"
                  "flotilla partition replace orders-0 3 --wait\n",
      .options = replace_options,
      .run = run_replace },
    { .group = "partition",
      .name = "recover",
      .positionals = "TOPIC-PARTITION",
      .summary = "Recover a partition from one surviving replica (may lose records)",
      .help =
          "Use this when a majority of a partition's replicas is permanently lost (with two replicas, one "
          "of\n"
          "them). The surviving replica's log becomes the partition, and records that only the lost "
          "replicas\n"
          "had are lost. With two replicas, no acknowledged record is lost. With more, the latest ones may "
          "be.\n"
          "Lost records can include parts of transactions and their markers. A transaction can then be\n"
          "incomplete, or stay open until `flotilla transaction abort --partition` ends it.\n"
          "Never use it while a lost replica may still return; wait for that replica instead.\n"
          "If the surviving replica turns out to be corrupt, nothing is discarded: name another broker.\n",
      .examples = "# Show what may be lost.\n"
                  "flotilla partition recover orders-0 --from 2\n"
                  "# Recover the partition.\n"
                  "flotilla partition recover orders-0 --from 2 --force\n",
      .options = recover_options,
      .run = run_recover },
    { .group = "partition",
      .name = "elect",
      .positionals = "TOPIC-PARTITION",
      .summary = "Make a partition's preferred replica its leader",
      .help =
          "The preferred replica is the first one in REPLICAS. Leadership moves once that replica has "
          "caught\n"
          "up. No records are lost, and clients find the new leader automatically. The controllers\n"
          "do this on their own unless auto.leader.rebalance.enable is false.\n",
      .examples =
          "flotilla partition elect orders-0\n"
          "# Do the same for all partitions.\n"
          "flotilla topic describe -o json |\n"
          "    jq -r '.topics[] | .topic as $t | .partitions[] | \"\\($t)-\\(.partition)\"' |\n"
          "    xargs -I{} flotilla partition elect {}\n",
      .options = settle_options,
      .run = run_elect },
    { 0 },
};
