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
    if (brokers == NULL) return cli_fail(cli, CLI_USAGE, "--brokers is missing, as in 1,2,3");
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
        return cli_fail(cli, CLI_USAGE, "--from is missing: the broker whose replica survived");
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
      .help = "where its replicas shall be, as 1,2,3; the first leads if it can" },
    AWAIT_OPTION("wait until they are there and the others are gone"),
    { 0 },
};

static const struct option settle_options[] = {
    AWAIT_OPTION("wait until the partition is settled"),
    { 0 },
};

static const struct option replace_options[] = {
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "give its log up though nobody leads: what only this one has is lost" },
    AWAIT_OPTION("wait until the partition is settled"),
    { 0 },
};

static const struct option recover_options[] = {
    { .name = "from",
      .kind = OPTION_TEXT,
      .value = "BROKER",
      .help = "the broker whose replica survived and becomes the partition" },
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "do it although records may be lost; without it the controllers say which" },
    AWAIT_OPTION("wait until the partition is settled"),
    { 0 },
};

const struct command partition_commands[] = {
    { .group = "partition",
      .name = "reassign",
      .positionals = "TOPIC-PARTITION",
      .summary = "Move a partition's replicas to other brokers",
      .help =
          "New replicas copy everything before they vote, one change at a time, so the partition\n"
          "can be written and read meanwhile and never has fewer copies than before.\n",
      .examples = "flotilla partition reassign orders-0 --brokers 2,3,4\n"
                  "flotilla partition reassign orders-0 --brokers 2,3,4 --wait --timeout 1h\n",
      .options = reassign_options,
      .run = run_reassign },
    { .group = "partition",
      .name = "replace",
      .positionals = "TOPIC-PARTITION BROKER",
      .summary = "Make one replica anew, from the others",
      .help =
          "For a replica whose files are damaged: cluster status names it and its broker. It gets\n"
          "a new id and copies everything; the damaged files go to the trash folder. If nobody\n"
          "says so, the controllers do after their replace_after (10 minutes). Refused while nobody\n"
          "leads: there is nothing to copy from.\n",
      .examples = "flotilla partition replace orders-0 3\n"
                  "flotilla partition replace orders-0 3 --wait\n",
      .options = replace_options,
      .run = run_replace },
    { .group = "partition",
      .name = "recover",
      .positionals = "TOPIC-PARTITION",
      .summary = "Found a partition anew from one surviving replica",
      .help =
          "For a partition whose majority is lost for good (with two replicas: one of them). The\n"
          "survivor's records become the partition. What only the lost ones had is lost: with two\n"
          "replicas nothing that was acknowledged, with more perhaps the latest records.\n"
          "Never do this while a lost replica may still come back: wait for it instead.\n"
          "If the survivor's files turn out to be damaged nothing is given up yet: name another broker.\n",
      .examples = "# says what may be lost\n"
                  "flotilla partition recover orders-0 --from 2\n"
                  "# does it\n"
                  "flotilla partition recover orders-0 --from 2 --force\n",
      .options = recover_options,
      .run = run_recover },
    { .group = "partition",
      .name = "elect",
      .positionals = "TOPIC-PARTITION",
      .summary = "Let the preferred broker lead, the first of REPLICAS",
      .help =
          "After a restart leadership stays where it went, until somebody says this. It moves when the\n"
          "preferred broker has everything; nothing is lost and clients follow by themselves.\n",
      .examples =
          "flotilla partition elect orders-0\n"
          "# all partitions, once all brokers are back\n"
          "flotilla topic describe -o json |\n"
          "    jq -r '.topics[] | .topic as $t | .partitions[] | \"\\($t)-\\(.partition)\"' |\n"
          "    xargs -I{} flotilla partition elect {}\n",
      .options = settle_options,
      .run = run_elect },
    { 0 },
};
