/* Reads the settings of groups, those of queues' share groups, and those of the whole cluster. */
#include "common/base/order.h"
#include "common/base/queue_names.h"
#include "common/config/group.h"
#include "common/config/rate_setting.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "proto/gen/api.h"
#include "proto/gen/list_config_resources.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

#define DEAD_LETTER_TOPIC "errors.deadletterqueue.topic.name"
#define DELIVERY_LIMIT "share.delivery.count.limit"

static int describe(struct live_reading *r, int32_t node_id, struct configs_query query,
                    struct arena *a, struct describe_configs_result_array *out)
{
    struct broker_request q = { API_DESCRIBE_CONFIGS, 4, node_id,
                                .request = configs_request(query, a) };
    int failed = live_ask(r, &q, a);
    if (failed != CLI_DONE) return failed;
    *out = ((struct describe_configs_response *)q.response)->results;
    if (out->n == (slice_is_null(query.name) ? query.names.n : 1)) return CLI_DONE;
    return cli_fail(r->cli, CLI_FAILED, "the broker's response does not match the request");
}

/* ---- groups ---- */

static const char *group_refusal(struct live_reading *r, const struct describe_configs_config *c)
{
    const struct group_option *option = group_option_find(c->name);
    struct topic_value value;
    struct err err;
    if (r->live->is_flotilla || slice_is_null(c->value)) return NULL;
    if (option == NULL) return "Flotilla has no such setting";
    if (group_value_parse(option, c->value, &value, &err) == STATUS_OK) return NULL;
    return arena_printf(r->arena, "%s", err.text);
}

/* Returns whether the setting has become an option. */
static bool put_queue_option(struct live_reading *r, struct declaration *queue,
                             const struct describe_configs_result *group,
                             const struct describe_configs_config *c)
{
    const struct describe_configs_config *target = configs_find(group, DEAD_LETTER_TOPIC);
    if (slice_equal_text(c->name, GROUP_LAG_LIMIT)) {
        int64_t ms = strtoll(arena_text(r->arena, c->value), NULL, 10);
        if (ms != 0)
            live_put(r, &queue->options, "lag-limit", ms < 0 ? "off" : live_duration(r, ms));
        return ms != 0;
    }
    if (target == NULL || target->source != SOURCE_GROUP || target->value.n == 0) return false;
    if (c != target) return slice_equal_text(c->name, DELIVERY_LIMIT);
    live_put(r, &queue->options, "dead-letters", arena_text(r->arena, c->value));
    live_put(r, &queue->options, "max-attempts",
             arena_text(r->arena, configs_value(group, DELIVERY_LIMIT)));
    return true;
}

/* `d` is a group or a queue. */
static void take_group(struct live_reading *r, struct declaration *d,
                       const struct describe_configs_result *group)
{
    if (group->error_code != 0)
        live_note(r->live->unknown[d->kind], slice_of_text(d->name),
                  group->error_code == KAFKA_GROUP_AUTHORIZATION_FAILED
                      ? arena_printf(r->arena, "reading it needs DescribeConfigs on the group %s",
                                     arena_text(r->arena, group->name))
                      : live_explain(r, group->error_code, group->error_message));
    for (uint32_t i = 0; i < group->configs.n; i++) {
        const struct describe_configs_config *c = &group->configs.at[i];
        if (c->source != SOURCE_GROUP) continue;
        if (d->kind == DECLARED_QUEUE && put_queue_option(r, d, group, c)) continue;
        live_put_setting(r, d, c->name, c->value, group_refusal(r, c));
    }
}

static int read_batch(struct live_reading *r, struct declaration *const *batch, size_t n)
{
    struct slice names[LIVE_BATCH_MAX];
    struct describe_configs_result_array results = { 0 };
    struct configs_query query = { CONFIG_RESOURCE_GROUP,
                                   .names = { .at = names, .n = (uint32_t)n } };
    struct arena scratch;
    for (size_t i = 0; i < n; i++)
        names[i] = slice_of_text(batch[i]->kind == DECLARED_QUEUE
                                     ? tree_text(r->queue_groups, batch[i]->name)
                                     : batch[i]->name);
    arena_init(&scratch, MIRROR_ARENA_BYTES);
    int result = describe(r, BROKERS_ANY, query, &scratch, &results);
    for (size_t i = 0; result == CLI_DONE && i < n; i++) {
        size_t at = i; /* Kafka responds in an order of its own. */
        for (size_t tries = 0; tries < n && !slice_equal(results.at[at].name, names[i]); tries++)
            at = (at + 1) % n;
        take_group(r, batch[i], &results.at[at]);
    }
    arena_close(&scratch);
    return result;
}

static int read_each(struct live_reading *r, enum declaration_kind kind)
{
    size_t n = r->live->set.of[kind].n;
    int result = CLI_DONE;
    for (size_t first = 0; result == CLI_DONE && first < n; first += LIVE_BATCH_MAX)
        result =
            read_batch(r, r->live->set.of[kind].at + first, min_u64(LIVE_BATCH_MAX, n - first));
    return result;
}

static void declare_group(struct live_reading *r, const char *name)
{
    if (slice_has_suffix(slice_of_text(name), FEED_GROUP_SUFFIX))
        live_note(r->live->conflicts[DECLARED_GROUP], slice_of_text(name),
                  "it is part of an SQS queue");
    if (name != NULL && live_cluster_find(r->live, DECLARED_GROUP, name).state == LIVE_ABSENT)
        live_declare(r, DECLARED_GROUP, name);
}

static int list_groups(struct live_reading *r)
{
    int8_t type = CONFIG_RESOURCE_GROUP;
    struct list_config_resources_request request = { .types = { .at = &type, .n = 1 } };
    struct broker_request q = { API_LIST_CONFIG_RESOURCES, 1, BROKERS_ANY, .request = &request };
    if (!live_offers(r, q.api_key, q.version)) {
        if (live_offers(r, API_METADATA, 13)) /* Kafka 4.0, the first with such settings */
            live_cluster_remark(r->live, DECLARED_GROUP, "Kafka lists their settings from 4.1 on");
        return CLI_DONE;
    }
    int failed = live_ask(r, &q, r->arena);
    if (failed != CLI_DONE) return failed;
    const struct list_config_resources_response *listed = q.response;
    if (listed->error_code != 0)
        r->live->unlisted[DECLARED_GROUP] = "listing them needs DescribeConfigs on the cluster";
    for (uint32_t i = 0; i < listed->resources.n; i++)
        if (mirror_selects_group(&r->selection, listed->resources.at[i].name))
            declare_group(r, live_text(r, DECLARED_GROUP, listed->resources.at[i].name));
    return CLI_DONE;
}

int live_read_groups(struct live_reading *r)
{
    for (size_t i = 0; r->files != NULL && i < r->files->of[DECLARED_GROUP].n; i++)
        declare_group(r, r->files->of[DECLARED_GROUP].at[i]->name);
    int result = r->has_selection ? list_groups(r) : CLI_DONE;
    if (result == CLI_DONE) result = read_each(r, DECLARED_GROUP);
    return result == CLI_DONE ? read_each(r, DECLARED_QUEUE) : result;
}

/* ---- the cluster ---- */

static const char *cluster_refusal(struct live_reading *r, const struct describe_configs_config *c)
{
    const struct topic_option *option = topic_option_of_broker(c->name);
    enum rate_setting rate;
    if (r->live->is_flotilla || rate_setting_find(c->name, &rate)) return NULL;
    if (option == NULL) return "Flotilla cannot change that for all brokers";
    return live_topic_refusal(r, option, c->value);
}

/* Only a single broker reports these two. */
static int read_one_broker(struct live_reading *r, struct declaration *cluster)
{
    const struct metadata_response *m = &r->remote.metadata;
    int32_t node_id = m->brokers.at[0].node_id;
    /* Flotilla names the broker that has responded, which is known to run. */
    for (uint32_t i = 0; i < m->brokers.n; i++)
        if (m->brokers.at[i].node_id == m->controller_id) node_id = m->controller_id;
    struct configs_query query = { CONFIG_RESOURCE_BROKER,
                                   .name = slice_of_text(arena_printf(r->arena, "%d", node_id)) };
    struct describe_configs_result_array results = { 0 };
    int failed = describe(r, node_id, query, r->arena, &results);
    if (failed != CLI_DONE) return failed;
    const struct describe_configs_config *mode = configs_find(results.at, "authorization");
    struct slice replication = configs_value(results.at, "default.replication.factor");
    if (mode != NULL && mode->source == SOURCE_CLUSTER)
        live_put_setting(r, cluster, mode->name, mode->value, NULL);
    if (replication.n > 0)
        r->live->default_replication = (int32_t)strtol(arena_text(r->arena, replication), NULL, 10);
    return CLI_DONE;
}

int live_read_cluster_settings(struct live_reading *r)
{
    struct declaration *d = live_declare(r, DECLARED_CLUSTER, "");
    struct configs_query query = { CONFIG_RESOURCE_BROKER, .name = slice_of_text("") };
    struct describe_configs_result_array results = { 0 };
    r->live->default_replication = r->remote.metadata.brokers.n >= 3 ? 3 : 1;
    if (r->files != NULL && r->files->of[DECLARED_CLUSTER].n == 0) return CLI_DONE;
    int failed = describe(r, BROKERS_ANY, query, r->arena, &results);
    if (failed != CLI_DONE) return failed;
    if (results.at->error_code != 0) {
        live_note(r->live->unknown[DECLARED_CLUSTER], slice_of_text(""),
                  "reading its settings needs DescribeConfigs on the cluster");
        return CLI_DONE;
    }
    for (uint32_t i = 0; i < results.at->configs.n; i++) {
        const struct describe_configs_config *c = &results.at->configs.at[i];
        live_put_setting(r, d, c->name, c->value, cluster_refusal(r, c));
    }
    return r->remote.metadata.brokers.n > 0 ? read_one_broker(r, d) : CLI_DONE;
}
