#include "controller/cli/client/group_queues.h"

#include "common/config/topic_role.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/share_groups.h"
#include "proto/gen/api.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"

enum { TOPICS_PER_REQUEST = 1000 };

static const struct exchange metadata = EXCHANGE(API_METADATA, 12);

/* A broker that is down must not pass for a cluster without queues. Empty if none responds. */
static struct describe_configs_result_array describe(struct cli *cli, struct brokers *b,
                                                     struct configs_query query)
{
    struct describe_configs_result_array results;
    query.type = CONFIG_RESOURCE_TOPIC;
    (void)configs_ask(b, BROKERS_IN_TURN, query, cli->timeout_ms, &cli->arena, &results, NULL);
    return results;
}

/* NULL if it cannot be read. */
static const struct describe_configs_config *setting_of(struct cli *cli, struct brokers *b,
                                                        struct slice topic, const char *name)
{
    return configs_find(describe(cli, b, (struct configs_query){ .name = topic, .key = name }).at,
                        name);
}

bool group_queues_has_setting(struct cli *cli, struct brokers *b, struct slice topic,
                              const char *name, const char *value)
{
    struct arena outer = scratch_begin(cli);
    const struct describe_configs_config *setting = setting_of(cli, b, topic, name);
    bool is_found = setting != NULL && slice_equal_text(setting->value, value);
    scratch_end(cli, outer);
    return is_found;
}

struct topic_config group_queues_config(struct cli *cli, struct brokers *b, struct slice topic)
{
    struct arena outer = scratch_begin(cli);
    struct topic_config config = topic_config_default();
    struct describe_configs_result_array results =
        describe(cli, b, (struct configs_query){ .name = topic });
    for (uint32_t i = 0; results.n == 1 && i < results.at->configs.n; i++)
        topic_config_apply(&config, results.at->configs.at[i].name,
                           results.at->configs.at[i].value);
    topic_role_resolve(&config, (struct uuid){ 0 }, topic, false);
    scratch_end(cli, outer);
    return config;
}

bool group_queues_keeps_jobs(struct cli *cli, struct brokers *b, struct slice topic)
{
    return group_queues_config(cli, b, topic).has_queue_retention;
}

bool group_queues_is_unprotected(struct cli *cli, struct brokers *b, struct slice topic)
{
    const struct describe_configs_config *setting =
        setting_of(cli, b, topic, TOPIC_QUEUE_RETENTION);
    return setting != NULL && setting->source != SOURCE_TOPIC;
}

bool group_queues_has_default_retention(struct cli *cli, struct brokers *b, struct slice topic)
{
    const struct describe_configs_config *time = setting_of(cli, b, topic, "retention.ms");
    return time != NULL && time->source != SOURCE_TOPIC &&
           group_queues_is_unprotected(cli, b, topic);
}

bool group_queues_is_plain_topic(struct cli *cli, struct brokers *b, struct slice topic)
{
    const struct describe_configs_config *group = setting_of(cli, b, topic, TOPIC_QUEUE_GROUP);
    return group != NULL && group->value.n == 0;
}

enum queue_use group_queues_use_of(struct cli *cli, struct brokers *b, struct slice topic)
{
    struct topic_config config = group_queues_config(cli, b, topic);
    if (!config.has_queue_retention) return QUEUES_NONE;
    return topic_config_expiry_ms(&config) >= 0 ? QUEUES_EXPIRING : QUEUES_USED;
}

/* Partition 0 knows a topic's groups, so no coordinator is needed. */
static enum queue_use use_among(struct cli *cli, struct brokers *b, const char *group,
                                struct describe_configs_result_array topics, uint64_t until_ms,
                                enum queue_use use)
{
    for (uint32_t i = 0; i < topics.n && use != QUEUES_USED; i++) {
        const struct describe_configs_result *t = &topics.at[i];
        struct share_reply state;
        if (t->configs.n != 1 || !slice_equal_text(t->configs.at->value, "true")) continue;
        bool has_state =
            loop_now_ms(&cli->loop) < until_ms &&
            share_groups_peek(cli, b, slice_of_text(group), t->name, 0, &state) == KAFKA_NONE;
        enum queue_use own = has_state ? group_queues_use_of(cli, b, t->name) : QUEUES_UNUSED;
        if (own > use) use = own;
    }
    return use;
}

enum queue_use group_queues_use(struct cli *cli, struct brokers *b, const char *group)
{
    struct metadata_request q;
    struct metadata_response r;
    metadata_request_init(&q);
    q.topics.is_null = true;
    q.allow_auto_topic_creation = false;
    if (brokers_ask(b, BROKERS_IN_TURN, &metadata, &q, cli->timeout_ms, &cli->arena, &r, NULL) !=
        STATUS_OK)
        return QUEUES_NONE;
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    enum queue_use use = QUEUES_NONE;
    for (uint32_t next = 0; next < r.topics.n && use != QUEUES_USED;) {
        struct slice names[TOPICS_PER_REQUEST];
        struct configs_query query = { .names.at = names, .key = TOPIC_QUEUE_RETENTION };
        while (next < r.topics.n && query.names.n < TOPICS_PER_REQUEST)
            names[query.names.n++] = r.topics.at[next++].name;
        struct arena outer = scratch_begin(cli);
        use = use_among(cli, b, group, describe(cli, b, query), until_ms, use);
        scratch_end(cli, outer);
    }
    return use;
}
