#include "controller/cli/commands/group/group_queues.h"

#include "common/base/assert.h"
#include "common/config/topic.h"
#include "controller/cli/client/scratch.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/metadata.h"

enum { TOPICS_PER_REQUEST = 1000 };

static const struct exchange describe_configs = EXCHANGE(API_DESCRIBE_CONFIGS, 4);
static const struct exchange metadata = EXCHANGE(API_METADATA, 12);

/* A broker that is down must not pass for a cluster without queues. */
static bool ask_any(struct cli *cli, struct brokers *b, const struct exchange *x,
                    const void *request, void *response)
{
    struct err err;
    for (size_t i = 0; i <= brokers_addresses(b); i++)
        if (brokers_ask(b, BROKERS_ANY, x, request, cli->timeout_ms, &cli->arena, response, &err) ==
            STATUS_OK)
            return true;
    return false;
}

static bool any_has_setting(struct cli *cli, struct brokers *b,
                            const struct metadata_topic_result *topics, uint32_t n,
                            const char *name, const char *value)
{
    struct arena outer = scratch_begin(cli);
    struct slice key = slice_of_text(name);
    struct describe_configs_request q = { 0 };
    struct describe_configs_response r;
    bool fits = describe_configs_resource_array_init(&q.resources, &cli->arena, n);
    ASSERT(fits);
    for (uint32_t i = 0; i < n; i++)
        q.resources.at[i] = (struct describe_configs_resource){ .type = CONFIG_RESOURCE_TOPIC,
                                                                .name = topics[i].name,
                                                                .keys = { .at = &key, .n = 1 } };
    bool has_responded = ask_any(cli, b, &describe_configs, &q, &r), is_found = false;
    for (uint32_t i = 0; has_responded && i < r.results.n; i++)
        is_found |= r.results.at[i].configs.n == 1 &&
                    slice_equal_text(r.results.at[i].configs.at->value, value);
    scratch_end(cli, outer);
    return is_found;
}

bool group_queues_has_setting(struct cli *cli, struct brokers *b, struct slice topic,
                              const char *name, const char *value)
{
    return any_has_setting(cli, b, &(struct metadata_topic_result){ .name = topic }, 1, name,
                           value);
}

bool group_queues_keeps_jobs(struct cli *cli, struct brokers *b, struct slice topic)
{
    return group_queues_has_setting(cli, b, topic, TOPIC_QUEUE_RETENTION, "true");
}

bool group_queues_any_keeps_jobs(struct cli *cli, struct brokers *b)
{
    struct metadata_request q;
    struct metadata_response r;
    metadata_request_init(&q);
    q.topics.is_null = true;
    q.allow_auto_topic_creation = false;
    if (!ask_any(cli, b, &metadata, &q, &r)) return false;
    for (uint32_t first = 0; first < r.topics.n; first += TOPICS_PER_REQUEST) {
        uint32_t left = r.topics.n - first;
        if (any_has_setting(cli, b, &r.topics.at[first],
                            left < TOPICS_PER_REQUEST ? left : TOPICS_PER_REQUEST,
                            TOPIC_QUEUE_RETENTION, "true"))
            return true;
    }
    return false;
}
