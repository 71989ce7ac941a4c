#include "controller/cli/commands/topic/topic_discard.h"

#include "common/base/feature_level.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/order.h"

const char topic_discard_help[] =
    "A broker that was down during a deletion keeps its replicas if a recovery of the controllers\n"
    "then forgets that deletion. flotilla cluster status prints this command with the topic's id.\n"
    "It erases only replicas of partitions that the metadata lacks. Their records are lost, so if\n"
    "the topic should exist, start its other brokers and run flotilla topic adopt instead.\n";

const struct option topic_discard_options[] = {
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "go on although a broker is not connected, or a partition could be adopted" },
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

int topic_discard_run(struct cli *cli, const struct args *args)
{
    struct admin_command_request q;
    struct cluster_status_response s;
    struct err err;
    const char *id = args_positional(args, 0);
    admin_command_request_init(&q);
    if (!uuid_from_text(id, &q.topic_id))
        return cli_fail(cli, CLI_USAGE, "invalid topic id '%s'; flotilla cluster status shows it",
                        id);
    /* An older controller cannot decode the request. */
    int failed = cli_status(cli, "", &s);
    if (failed != CLI_DONE) return failed;
    if (feature_level_require(s.feature_level, FEATURE_LEVEL_5, "Discarding replicas", &err) !=
        STATUS_OK)
        return cli_fail(cli, CLI_FAILED, "%s", err.text);
    const char *what = arena_printf(&cli->arena, "topic id %s", id);
    q.kind = ADMIN_COMMAND_KIND_TOPIC_DISCARD;
    q.is_forced = args_has(args, "force");
    if (args_is_dry_run(args))
        return order_preview(cli, &q, "erase the leftover replicas of", what);
    if (!confirm(cli, "Erase the leftover replicas of %s with their records?", what))
        return CLI_FAILED;
    return order_send(cli, &q, what, NULL);
}
