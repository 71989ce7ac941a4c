#include "common/base/feature_level.h"
#include "controller/cli/client/order.h"

int run_topic_undelete(struct cli *cli, const struct args *args)
{
    struct admin_command_request q;
    struct cluster_status_response s;
    struct err err;
    const char *name = args_positional(args, 0), *from = args_text(args, "from", "");
    int failed = cli_status(cli, from, &s);
    if (failed != CLI_DONE) return failed;
    /* An older controller cannot decode the request. */
    if (feature_level_require(s.feature_level, FEATURE_LEVEL_8, "Undeleting a topic", &err) !=
        STATUS_OK)
        return cli_fail(cli, CLI_FAILED, "%s", err.text);
    if (args_has(args, "from") && s.partitions.n == 0)
        return cli_fail(cli, CLI_NOT_FOUND, "topic %s does not exist", cli_name(cli, from));
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_TOPIC_UNDELETE;
    q.topic = slice_of_text(name);
    if (args_has(args, "from")) q.topic_id = s.partitions.at->topic_id;
    return order_send(cli, &q, arena_printf(&cli->arena, "topic %s", name), NULL);
}
