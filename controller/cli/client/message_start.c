#include "controller/cli/client/message_start.h"

#include "common/config/staging_topic.h"

int message_start_parse(struct cli *cli, struct message_place *out)
{
    const char *text = args_text(cli->args, "start", "0-0"), *colon = strchr(text, ':');
    uint64_t offset = 0;
    *out = (struct message_place){ 0 };
    if (!staged_id_parse(slice_of_text(colon != NULL ? colon + 1 : text), &out->partition, &offset))
        return cli_fail(cli, CLI_USAGE,
                        "invalid --start '%s': expected an ID such as 0-17, or TOPIC:ID",
                        cli_name(cli, text));
    if (colon != NULL) out->topic = arena_text(&cli->arena, slice_of(text, (size_t)(colon - text)));
    out->offset = (int64_t)offset;
    return CLI_DONE;
}

int64_t message_start_in(struct message_place *start, const char *topic, int32_t partition)
{
    if (start->topic == NULL) start->topic = topic;
    int order = strcmp(topic, start->topic);
    if (order == 0) order = (partition > start->partition) - (partition < start->partition);
    return order == 0 ? start->offset : order > 0 ? 0 : INT64_MAX;
}
