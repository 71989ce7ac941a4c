#include "controller/cli/commands/topic/topic_adopt.h"

#include "controller/cli/client/order.h"

const char topic_adopt_help[] =
    "After --recover or --restore --force, the controllers may not know the newest topics and\n"
    "partitions, although the brokers still have their records. flotilla cluster status prints\n"
    "this command for each, with its name and its id. An adopted topic has lost its settings, and\n"
    "keeps all records until you set them again. A staging topic cannot be adopted.\n";

const struct option topic_adopt_options[] = {
    { .name = "id", .kind = OPTION_TEXT, .value = "TOPIC_ID", .help = "the topic's id (required)" },
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "go on although a broker is not connected, which may have further partitions, "
              "or although the topic had another name" },
    AWAIT_OPTION("wait until all partitions are healthy"),
    { 0 },
};

int topic_adopt_run(struct cli *cli, const struct args *args)
{
    struct admin_command_request q;
    struct await a = AWAIT_ALL;
    const char *id = args_text(args, "id", "");
    a.topic = args_positional(args, 0);
    admin_command_request_init(&q);
    if (!uuid_from_text(id, &q.topic_id))
        return cli_fail(
            cli, CLI_USAGE,
            "--id needs a topic id; flotilla broker list -o json shows those of unknown replicas");
    q.kind = ADMIN_COMMAND_KIND_TOPIC_ADOPT;
    q.topic = slice_of_text(a.topic);
    q.succeeds_if_done = true;
    q.is_forced = args_has(args, "force");
    return order_send(cli, &q, arena_printf(&cli->arena, "topic %s", cli_name(cli, a.topic)), &a);
}
