/* The preflight checks of what clients would notice: groups, transactions and broker settings. */
#include "controller/cli/commands/mirror/preflight_impl.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/list_transactions.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum { CONFIG_SOURCE_GROUP = 8 };

/* NULL without a response, as from a Kafka that does not know the resource's type. */
static const struct describe_configs_result *
describe(struct remote *r, int32_t node_id, int8_t type, struct slice name, struct arena *a)
{
    struct describe_configs_resource resource = { type, name, .keys.is_null = true };
    struct describe_configs_request request = { .resources = { .at = &resource, .n = 1 } };
    struct broker_request q = { API_DESCRIBE_CONFIGS, 4, node_id, .request = &request };
    remote_start(r, &q, a);
    brokers_wait(r->brokers);
    const struct describe_configs_response *response = q.response;
    return response != NULL && response->results.n == 1 ? response->results.at : NULL;
}

/* ---- groups ---- */

static void check_group_settings(struct inspection *x, const struct listed_group *g, const char *id)
{
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX / 2);
    const struct describe_configs_result *r =
        describe(x->source, g->coordinator, CONFIG_RESOURCE_GROUP, g->id, &scratch);
    if (r != NULL && r->error_code == KAFKA_GROUP_AUTHORIZATION_FAILED)
        findings_add(x->findings, FINDING_NOTE, "groups", id,
                     "group settings are not copied, and listing them needs DescribeConfigs on the "
                     "group");
    for (uint32_t i = 0; r != NULL && i < r->configs.n; i++)
        if (r->configs.at[i].source == CONFIG_SOURCE_GROUP)
            findings_add(x->findings, FINDING_WARNING, "groups", id,
                         "the group setting %s is not copied; see flotilla group config",
                         text_of(x, r->configs.at[i].name));
    arena_close(&scratch);
}

static void check_group_offsets(struct inspection *x, const struct listed_group *g, const char *id)
{
    struct err err;
    const char *key;
    const json_t *offset;
    json_t *offsets = inventory_group_offsets(x->source, g, &err);
    if (offsets == NULL)
        findings_add(x->findings, FINDING_WARNING, "groups", id,
                     "cannot read the offsets, which needs Describe on the group: %s", err.text);
    json_object_foreach(offsets, key, offset)
    {
        struct slice topic = slice_of(key, strcspn(key, "/"));
        if (mirror_selects_topic(x->creation->selection, topic)) continue;
        findings_add(x->findings, FINDING_WARNING, "groups", id,
                     "its offsets on topics that are not selected, such as %s, are not copied",
                     text_of(x, topic));
        break;
    }
    json_decref(offsets);
}

static void check_group(struct inspection *x, const struct listed_group *g,
                        const struct listed_groups *local)
{
    const char *id = text_of(x, g->id);
    check_group_offsets(x, g, id);
    if (g->type.n > 0) check_group_settings(x, g, id); /* a source without types has no settings */
    if (x->resumed == NULL && inventory_group(local, g->id) != NULL)
        findings_add(x->findings, FINDING_WARNING, "groups", id,
                     "exists here already, so its offsets are not copied; delete it here, or leave "
                     "it out with --exclude");
    if (slice_equal_text(g->type, "streams"))
        findings_add(x->findings, FINDING_WARNING, "groups", id,
                     "Flotilla has no streams groups; restart the application with "
                     "group.protocol=classic");
    if (slice_equal_text(g->type, "share"))
        findings_add(x->findings, FINDING_WARNING, "groups", id,
                     "a share group gets only its start offsets, so records that it has finished "
                     "beyond those are delivered again");
}

void preflight_check_groups(struct inspection *x)
{
    struct listed_groups groups, local;
    struct err err;
    if (!remote_may(x->source->metadata.cluster_authorized_operations, ACL_OP_DESCRIBE))
        findings_add(x->findings, FINDING_WARNING, "permissions", NULL,
                     "the source's user lacks Describe on the cluster, so groups that it may not "
                     "describe are neither seen nor copied");
    if (!inventory_groups(x->source, &x->arena, &groups, &err) ||
        !inventory_groups(x->local, &x->arena, &local, &err)) {
        findings_add(x->findings, FINDING_WARNING, "groups", NULL, "cannot list them: %s",
                     err.text);
        return;
    }
    for (size_t i = 0; i < groups.n; i++) {
        const struct listed_group *g = &groups.at[i];
        if (!mirror_selects_group(x->creation->selection, g->id)) continue;
        x->out->groups++;
        check_group(x, g, &local);
    }
}

/* ---- transactions ---- */

/* A source before Kafka 3.0 cannot list them, and then nothing is said. */
void preflight_check_transactions(struct inspection *x)
{
    struct list_transactions_request request = { .duration_filter_ms = -1 };
    for (uint32_t b = 0; b < x->source->metadata.brokers.n; b++) {
        struct broker_request q = { API_LIST_TRANSACTIONS, 1,
                                    x->source->metadata.brokers.at[b].node_id,
                                    .request = &request };
        remote_start(x->source, &q, &x->arena);
        brokers_wait(x->source->brokers);
        const struct list_transactions_response *r = q.response;
        for (uint32_t i = 0; r != NULL && i < r->transactions.n; i++)
            findings_add(
                x->findings, FINDING_WARNING, "transactions",
                text_of(x, r->transactions.at[i].transactional_id),
                "transactional ids start anew here; end their transactions at the source, "
                "and restore Flink jobs from a savepoint with a new uid for each Kafka sink");
    }
}

/* ---- broker settings ---- */

static const struct describe_configs_result *describe_broker(struct inspection *x, struct remote *r)
{
    if (r->metadata.brokers.n == 0) return NULL;
    int32_t node_id = r->metadata.brokers.at[0].node_id;
    const struct describe_configs_result *result =
        describe(r, node_id, CONFIG_RESOURCE_BROKER,
                 slice_of_text(arena_printf(&x->arena, "%d", node_id)), &x->arena);
    return result != NULL && result->error_code == 0 ? result : NULL;
}

static const struct describe_configs_config *setting_of(const struct describe_configs_result *r,
                                                        const char *name)
{
    for (uint32_t i = 0; i < r->configs.n; i++)
        if (slice_equal_text(r->configs.at[i].name, name) && r->configs.at[i].value.n > 0)
            return &r->configs.at[i];
    return NULL;
}

/* Defaults of topics are left out, since the topics bring their effective settings. */
void preflight_check_broker_settings(struct inspection *x)
{
    enum { CONFIG_SOURCE_DEFAULT = 5 };
    static const struct {
        const char *name;
        bool has_other_default; /* which would be reported for every Kafka */
    } noticed[] = {
        { .name = "auto.create.topics.enable" },
        { .name = "num.partitions" },
        { .name = "offsets.retention.minutes" },
        { .name = "group.min.session.timeout.ms" },
        { .name = "group.max.session.timeout.ms" },
        { .name = "transactional.id.expiration.ms" },
        { .name = "group.max.size", .has_other_default = true },
        { .name = "transaction.max.timeout.ms", .has_other_default = true },
    };
    const struct describe_configs_result *source = describe_broker(x, x->source);
    const struct describe_configs_result *local = describe_broker(x, x->local);
    if (source == NULL || local == NULL) {
        findings_add(x->findings, FINDING_NOTE, "brokers", NULL,
                     "broker settings are not copied, and comparing them needs DescribeConfigs on "
                     "both clusters");
        return;
    }
    for (size_t i = 0; i < sizeof noticed / sizeof *noticed; i++) {
        const struct describe_configs_config *there = setting_of(source, noticed[i].name);
        const struct describe_configs_config *here = setting_of(local, noticed[i].name);
        if (there == NULL || here == NULL || slice_equal(there->value, here->value) ||
            (there->source == CONFIG_SOURCE_DEFAULT && noticed[i].has_other_default))
            continue;
        findings_add(x->findings, FINDING_WARNING, "brokers", noticed[i].name,
                     "%s at the source, but %s here; broker settings are not copied",
                     text_of(x, there->value), text_of(x, here->value));
    }
}
