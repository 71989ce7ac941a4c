#include "controller/cli/commands/queues/previewed_ends.h"

#include "common/base/feature_level.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/offsets.h"
#include "controller/cli/client/share_groups.h"
#include "controller/cli/commands/queues/redrive_client.h"

static int add_topic(struct cli *cli, struct brokers *b, const char *name, json_t *ends)
{
    struct topic_place place;
    struct err err;
    if (brokers_see(b, name, loop_now_ms(&cli->loop), &cli->arena, &place, &err) &&
        place.partitions_n == 0)
        return CLI_DONE;
    struct offsets topic;
    json_t *offsets = json_array();
    json_object_set_new(ends, name, offsets);
    int failed = offsets_open(&topic, cli, b, name, -1);
    for (uint32_t i = 0; failed == CLI_DONE && i < topic.place.partitions_n; i++) {
        int64_t end = 0;
        failed = offsets_find(&topic, (int32_t)i, TIMESTAMP_LATEST, &end);
        json_array_append_new(offsets, json_integer(end));
    }
    offsets_close(&topic);
    return failed;
}

int previewed_ends_get(struct cli *cli, struct brokers *b, const char *const *topics, size_t n,
                       json_t **out)
{
    const char *given = args_text(cli->args, "ends", NULL);
    *out = NULL;
    if (given == NULL && !args_is_dry_run(cli->args) && !confirm_will_ask(cli)) return CLI_DONE;
    if (redrive_client_lacks_level(cli, b, FEATURE_LEVEL_8)) {
        if (given != NULL)
            return cli_fail(cli, CLI_FAILED, "--ends needs brokers of 0.8.0 or later");
        cli_warn(cli,
                 "brokers before 0.8.0 also include the messages that arrive until you confirm");
        return CLI_DONE;
    }
    *out = given != NULL ? json_loads(given, 0, NULL) : json_object();
    if (!json_is_object(*out))
        return cli_fail(cli, CLI_USAGE,
                        "invalid --ends: expected the \"ends\" of --dry-run -o json");
    int failed = CLI_DONE;
    for (size_t i = 0; given == NULL && failed == CLI_DONE && i < n; i++)
        failed = add_topic(cli, b, topics[i], *out);
    return failed;
}

int previewed_ends_pin_group(struct cli *cli, struct brokers *b, const char *group,
                             const char *topic, json_t *ends)
{
    const char *key = arena_printf(&cli->arena, "%s epochs", topic); /* no topic has that name */
    if (json_object_get(ends, key) == NULL) json_object_set_new(ends, key, json_array());
    json_t *epochs = json_object_get(ends, key);
    for (size_t i = 0; i < json_array_size(json_object_get(ends, topic)); i++) {
        struct share_reply state;
        int16_t code = share_groups_peek(cli, b, slice_of_text(group), slice_of_text(topic),
                                         (int32_t)i, &state);
        int64_t epoch = code == 0 ? state.state_epoch : -1;
        if (i == json_array_size(epochs)) json_array_append_new(epochs, json_integer(epoch));
        int64_t shown = json_integer_value(json_array_get(epochs, i));
        if (shown >= 0 && epoch >= 0 && epoch != shown)
            return cli_fail(
                cli, CLI_FAILED,
                "nothing was changed, because share group %s was reset after the preview",
                cli_name(cli, group));
    }
    return CLI_DONE;
}

int64_t previewed_end(const json_t *ends, const char *topic, int32_t partition)
{
    return json_integer_value(json_array_get(json_object_get(ends, topic), (size_t)partition));
}
