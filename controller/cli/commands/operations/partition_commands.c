/* flotilla partition ...: one partition at a time, on a person's word. */
#include <stdlib.h>
#include <string.h>

#include "controller/cli/client/admin.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/operation.h"
#include "controller/cli/client/order.h"
#include "controller/cli/views/operation_view.h"

enum { BROKER_LIST_SIZE = LIMIT_REPLICATION * 12 + 1 };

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

/* The brokers that the partition is assigned to, as in "1,2,3". Returns how many there are. */
static int list_assignment(const struct cluster_status_response *s, int32_t partition,
                           char out[BROKER_LIST_SIZE])
{
    int count = 0;
    size_t length = 0;
    out[0] = '\0';
    for (uint32_t i = 0; i < s->partitions.n; i++) {
        const struct cluster_status_partition *p = &s->partitions.at[i];
        for (uint32_t j = 0; p->partition == partition && j < p->replicas.n; j++)
            if (p->replicas.at[j].is_wanted && count++ < LIMIT_REPLICATION)
                length += (size_t)snprintf(out + length, BROKER_LIST_SIZE - length, "%s%d",
                                           length > 0 ? "," : "", p->replicas.at[j].broker_id);
    }
    return count;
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
    const char *partition = args_positional(args, 0);
    struct cluster_status_response s;
    char before[BROKER_LIST_SIZE];
    int failed = cli_status(cli, a.topic, &s);
    if (failed != CLI_DONE) return failed;
    int replicas = list_assignment(&s, q.partition, before);
    if (args_is_dry_run(cli->args))
        return order_preview(cli, &q,
                             arena_printf(&cli->arena, "move from brokers %s to %s the replicas of",
                                          before, brokers),
                             partition);
    if (!operation_confirm_replicas(cli, partition, replicas, (int)q.brokers.n)) return CLI_FAILED;
    failed = order_send(cli, &q, partition, &a);
    if (failed == CLI_DONE && replicas > 0 && !cli->is_json)
        fprintf(cli->opts->err, "To undo it, run: flotilla partition reassign %s --brokers %s\n",
                partition, before);
    return failed;
}

static int run_reassignments(struct cli *cli, const struct args *args)
{
    struct cluster_status_response s;
    int failed = cli_status(cli, args_positional(args, 0), &s);
    if (failed != CLI_DONE) return failed;
    json_t *rows = reassignment_rows(&s);
    if (json_array_size(rows) == 0)
        return cli_done(cli, rows, "No partition is being reassigned.\n");
    return cli_show(cli, rows, reassignment_columns);
}

static int run_cancel(struct cli *cli, const struct args *args)
{
    const char *partition = args_positional(args, 0);
    struct operation_order order = operation_order(ADMIN_COMMAND_KIND_REASSIGNMENT_CANCEL,
                                                   partition != NULL ? partition : "reassignments");
    if ((partition != NULL) == args_has(args, "all"))
        return cli_fail(cli, CLI_USAGE, "give either one partition, as in orders-3, or --all");
    if (partition != NULL &&
        !order_parse_partition(cli, partition, &order.request.topic, &order.request.partition))
        return CLI_USAGE;
    return operation_send(cli, &order);
}

static int run_replace(struct cli *cli, const struct args *args)
{
    struct admin_command_request q;
    struct await a;
    if (!begin(cli, ADMIN_COMMAND_KIND_PARTITION_REPLACE, &q, &a) ||
        !order_parse_id(cli, "broker", args_positional(args, 1), &q.broker_id))
        return CLI_USAGE;
    q.is_forced = args_has(args, "force");
    if (args_is_dry_run(cli->args))
        return order_preview(cli, &q,
                             arena_printf(&cli->arena, "replace broker %d's replica of",
                                          q.broker_id),
                             args_positional(args, 0));
    if (!confirm(cli, "Discard the replica of %s on broker %d and copy it again?",
                 args_positional(args, 0), q.broker_id))
        return CLI_FAILED;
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
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    AWAIT_OPTION("wait until the new replicas have caught up and the old ones are removed"),
    { 0 },
};

static const struct option cancel_options[] = {
    { .name = "all",
      .letter = 'a',
      .kind = OPTION_FLAG,
      .help = "cancel every reassignment that does not belong to an operation" },
    AWAIT_OPTION("wait until no such reassignment is left"),
    { 0 },
};

static const struct option settle_options[] = {
    AWAIT_OPTION("wait until the partition is healthy"),
    { 0 },
};

static const struct option replace_options[] = {
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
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
      .name = "reassignments",
      .is_read_only = true,
      .positionals = "[TOPIC]",
      .summary = "List the partitions that are moving",
      .help =
          "FROM lists the brokers that a cancellation restores. LEFT is what the new replicas still have\n"
          "to copy. OPERATION is the ID in flotilla cluster operations, if the move belongs to one.\n",
      .examples = "flotilla partition reassignments\n",
      .run = run_reassignments },
    { .group = "partition",
      .name = "cancel",
      .positionals = "[TOPIC-PARTITION]",
      .summary = "Cancel a reassignment and restore the original replicas",
      .help =
          "Original replicas that still exist are kept, so only those that were already deleted are\n"
          "copied again. To stop the moves of an operation, use flotilla cluster cancel.\n",
      .examples = "flotilla partition cancel orders-0\n"
                  "flotilla partition cancel --all --wait\n",
      .options = cancel_options,
      .run = run_cancel },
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
