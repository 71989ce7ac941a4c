#include "controller/cli/commands/topic/queue_hold.h"

#include "common/config/topic.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/share_groups.h"

#define CLEANUP_POLICY "cleanup.policy"

static int read_settings(struct cli *cli, struct slice topic, struct describe_configs_result *out)
{
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, .name = topic };
    struct describe_configs_response r;
    int failed = cli_require(cli, &admin_describe_configs_api, configs_request(query, &cli->arena),
                             &r, "reading the topic's settings");
    if (failed == CLI_DONE) *out = *r.results.at;
    return failed;
}

static bool may_use(struct cli *cli, struct brokers *brokers, struct slice group,
                    struct slice topic)
{
    struct describe_share_group_offsets_topic_result_array used;
    struct arena outer = scratch_begin(cli);
    bool result =
        share_groups_offsets(cli, brokers, arena_text(&cli->arena, group), &used) != CLI_DONE;
    for (uint32_t i = 0; i < used.n; i++) result |= slice_equal(used.at[i].name, topic);
    scratch_end(cli, outer);
    return result;
}

static bool is_shared(struct cli *cli, struct brokers *brokers, struct slice topic,
                      struct slice own_group, const struct string_array *share_groups)
{
    if (share_groups == NULL) return true;
    uint32_t users = own_group.n > 0;
    for (uint32_t i = 0; i < share_groups->n && users < 2; i++)
        users += !slice_equal(share_groups->at[i], own_group) &&
                 may_use(cli, brokers, share_groups->at[i], topic);
    return users > 1;
}

static int empty_policy(struct cli *cli, struct slice topic)
{
    struct incremental_alter_configs_config config = { slice_of_text(CLEANUP_POLICY), OPERATION_SET,
                                                       slice_of_text("") };
    struct incremental_alter_configs_resource resource = { CONFIG_RESOURCE_TOPIC,
                                                           topic,
                                                           { .at = &config, .n = 1 } };
    return configs_alter(cli, &resource, false, "suspending the queue's retention");
}

static void warn_of_hold(struct cli *cli, const char *topic, const char *verb)
{
    const char *name = cli_name(cli, topic);
    cli_warn(
        cli,
        "queue %s %s every record, because its share groups lose their positions. After the restore, give each group one with `flotilla group reset`, and then run `flotilla topic config %s --set " CLEANUP_POLICY
        "=delete`",
        name, verb, name);
}

void queue_hold_explain(struct cli *cli, const char *topic)
{
    struct describe_configs_result settings = { 0 };
    if (read_settings(cli, slice_of_text(topic), &settings) == CLI_DONE &&
        slice_equal_text(configs_value(&settings, TOPIC_QUEUE_RETENTION), "true") &&
        configs_value(&settings, CLEANUP_POLICY).n == 0)
        warn_of_hold(cli, topic, "now keeps");
}

int queue_hold_if_shared(struct cli *cli, struct brokers *brokers, struct slice topic,
                         const struct string_array *share_groups)
{
    struct describe_configs_result settings = { 0 };
    bool is_dry_run = args_has(cli->args, "dry-run");
    if (share_groups != NULL && share_groups->n == 0) return CLI_DONE;
    int result = read_settings(cli, topic, &settings);
    if (result != CLI_DONE ||
        !slice_equal_text(configs_value(&settings, TOPIC_QUEUE_RETENTION), "true") ||
        configs_value(&settings, CLEANUP_POLICY).n == 0 ||
        !is_shared(cli, brokers, topic, configs_value(&settings, TOPIC_QUEUE_GROUP), share_groups))
        return result;
    if (!is_dry_run) result = empty_policy(cli, topic);
    if (result == CLI_DONE)
        warn_of_hold(cli, arena_text(&cli->arena, topic), is_dry_run ? "would keep" : "now keeps");
    return result;
}
