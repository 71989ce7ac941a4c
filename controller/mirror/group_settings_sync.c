/* 1. List the source's groups that have settings, and add those whose settings the mirror has copied.
 *    A source that cannot list them, such as Kafka 4.0, is asked for all its groups instead.
 * 2. Describe them in batches, and plan each group (queue_plan.h).
 * 3. Commit the changes, one group at a time.
 *
 * A group that cannot be described or stored becomes the failure, and the others are still copied.
 *
 * A hidden entry of the group holds the checksum of the last copy, so a local change lasts until
 * the source's settings change. */
#include "controller/mirror/group_settings_sync.h"

#include "common/base/assert.h"
#include "common/base/order.h"
#include "controller/mirror/queue_plan.h"
#include "controller/state/group_configs.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/list_groups.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum { GROUPS_PER_REQUEST = 100, NOTES_MAX = 32 };

static void describe_next(struct group_settings_sync *s);
static void commit_next(struct group_settings_sync *s);
static void list_next_broker(struct group_settings_sync *s);

void group_settings_close(struct group_settings_sync *s)
{
    if (s->is_proposing) command_forget(&s->op);
    ARRAY_FREE(&s->groups);
    ARRAY_FREE(&s->updates);
    ARRAY_FREE(&s->removals);
    arena_close(&s->arena);
    *s = (struct group_settings_sync){ .watch = NULL };
}

static bool should_go_on(struct group_settings_sync *s, enum status result)
{
    const struct mirror_watch *w = s->watch;
    mirroring_load(w->all);
    s->is_incomplete =
        result != STATUS_OK || w->is_closing || !mirror_phase_is_copying(w->row.stored.phase);
    if (!s->is_incomplete) return true;
    s->cb(s);
    return false;
}

static void fail_group(struct group_settings_sync *s, struct slice id, const char *why)
{
    char text[128];
    err_set(&s->failure, "the settings of group %s are not copied: %.300s",
            kafka_source_text(id, text, sizeof text), why);
}

static void note_group(struct group_settings_sync *s, struct slice id, const char *why)
{
    char text[128];
    if (s->notes->texts.n < NOTES_MAX)
        text_list_add(s->notes, "left out settings of group %s: %s",
                      kafka_source_text(id, text, sizeof text), why);
}

/* ---- 3 ---- */

static void on_committed(struct command_op *op, enum status result)
{
    struct group_settings_sync *s = CONTAINER_OF(op, struct group_settings_sync, op);
    struct slice id = s->command.set_group_configs.group_id;
    s->is_proposing = false;
    if (result == STATUS_OK && op->applied.status == STATUS_OK) {
        s->has_changed = true;
        mirror_watch_audit(s->watch, "IncrementalAlterConfigs", ACL_RESOURCE_GROUP, id, "settings");
    } else if (result == STATUS_OK) {
        fail_group(s, id, op->applied.text);
    }
    if (should_go_on(s, result)) commit_next(s);
}

/* Removals come first, because they make room. */
static void commit_next(struct group_settings_sync *s)
{
    if (s->removals.n + s->updates.n == 0) {
        s->cb(s);
        return;
    }
    s->command.kind = METADATA_COMMAND_SET_GROUP_CONFIGS;
    s->command.set_group_configs =
        s->removals.n > 0 ? s->removals.at[--s->removals.n] : s->updates.at[--s->updates.n];
    s->is_proposing = true;
    s->op = (struct command_op){ .cb = on_committed };
    mirror_watch_propose(s->watch, &s->op, &s->command);
}

void group_settings_commit(struct group_settings_sync *s)
{
    ASSERT(s->removals.n + s->updates.n > 0);
    commit_next(s);
}

/* ---- 2 ---- */

static void plan_group(struct group_settings_sync *s, struct slice id,
                       const struct describe_configs_config_array *source)
{
    const struct mirror_watch *w = s->watch;
    struct group_settings_view view = { .mirror = w->name,
                                        .since_version = w->row.stored.since_version,
                                        .is_reverse = w->row.stored.is_reverse,
                                        .is_standby = w->row.stored.is_standby,
                                        .source = *source };
    ASSERT(group_configs_of(mirror_watch_store(w), &s->arena, id, &view.stored) == STATUS_OK);
    struct slice copier = queue_plan_group_mirror(&view.stored);
    const struct mirror_watch *other = copier.n > 0 ? mirroring_find(w->all, copier) : NULL;
    struct group_settings_plan plan = queue_plan_group(&view, &s->arena);
    struct metadata_command_set_group_configs change = { .group_id = id, .configs = plan.changes };
    if (plan.left_out.text[0] != '\0') note_group(s, id, plan.left_out.text);
    if (plan.keeps_local) note_group(s, id, "the group has other settings here");
    /* Two mirrors that select one group must not take turns at marking it. */
    if (plan.changes.n == 0 ||
        (other != NULL && other != w && mirror_phase_is_copying(other->row.stored.phase)))
        return;
    if (s->keeps_existing && view.stored.n > 0)
        note_group(s, id, "topics are already promoted, so change them here");
    else if (plan.is_removal)
        ARRAY_APPEND(&s->removals, change);
    else
        ARRAY_APPEND(&s->updates, change);
}

/* A Flotilla returns owners only if they are asked for by name. Kafka must be asked for everything, so
 * that the settings which Flotilla lacks are noticed. */
static bool is_from_flotilla(const struct describe_configs_response *a)
{
    for (uint32_t i = 0; i < a->results.n; i++)
        for (uint32_t k = 0; k < a->results.at[i].configs.n; k++)
            if (slice_equal_text(a->results.at[i].configs.at[k].name, "share.ordering"))
                return true;
    return false;
}

static void on_described(struct kafka_call *call, enum status result, void *response)
{
    struct group_settings_sync *s = CONTAINER_OF(call, struct group_settings_sync, call);
    const struct describe_configs_response *a = response;
    if (!should_go_on(s, result)) return;
    if (!s->asks_by_name && is_from_flotilla(a)) {
        s->asks_by_name = true;
        s->next -= s->description.resources.n;
        describe_next(s);
        return;
    }
    for (uint32_t i = 0; i < s->description.resources.n; i++) {
        struct slice id = s->description.resources.at[i].name;
        const struct describe_configs_result *r = NULL;
        for (uint32_t k = 0; k < a->results.n && r == NULL; k++)
            if (slice_equal(a->results.at[k].name, id)) r = &a->results.at[k];
        if (r != NULL && r->error_code == KAFKA_GROUP_AUTHORIZATION_FAILED)
            fail_group(s, id, "the source denies DescribeConfigs on the group");
        else if (r == NULL || r->error_code != 0 || r->configs.n == 0)
            fail_group(s, id, "the source does not describe them");
        else
            plan_group(s, id, &r->configs);
    }
    describe_next(s);
}

static void describe_next(struct group_settings_sync *s)
{
    size_t left = s->groups.n - s->next, n = left < GROUPS_PER_REQUEST ? left : GROUPS_PER_REQUEST;
    if (n == 0) {
        s->cb(s);
        return;
    }
    struct string_array keys = { .is_null = true };
    if (s->asks_by_name) keys = queue_plan_keys(ACL_RESOURCE_GROUP, &s->arena);
    describe_configs_request_init(&s->description);
    ASSERT(describe_configs_resource_array_init(&s->description.resources, &s->arena, (uint32_t)n));
    for (size_t i = 0; i < n; i++)
        s->description.resources.at[i] = (struct describe_configs_resource){
            .type = CONFIG_RESOURCE_GROUP, .name = s->groups.at[s->next++], .keys = keys
        };
    s->call = (struct kafka_call){ .api_key = API_DESCRIBE_CONFIGS,
                                   .request = &s->description,
                                   .cb = on_described };
    kafka_call_start(s->watch->client, &s->call);
}

/* ---- 1 ---- */

static void add_group(struct group_settings_sync *s, struct slice id)
{
    if (!mirror_selects_group(&s->watch->row.stored.selection, id)) return;
    if (s->groups.n == LIMIT_CONFIGURED_GROUPS)
        fail_group(s, id, "too many groups may have settings");
    else
        ARRAY_APPEND(&s->groups, arena_slice(&s->arena, id));
}

static void add_copied_groups(struct group_settings_sync *s)
{
    const struct mirror_watch *w = s->watch;
    struct cluster_image_group_array local;
    size_t listed_n = s->groups.n;
    if (listed_n > 0) qsort(s->groups.at, listed_n, sizeof *s->groups.at, order_slices);
    ASSERT(group_configs_all(mirror_watch_store(w), &s->arena, &local) == STATUS_OK);
    for (uint32_t i = 0; i < local.n; i++) {
        struct slice id = local.at[i].group_id;
        if (slice_equal_text(queue_plan_group_mirror(&local.at[i].configs), w->name) &&
            mirror_selects_group(&w->row.stored.selection, id) &&
            (listed_n == 0 ||
             bsearch(&id, s->groups.at, listed_n, sizeof id, order_slices) == NULL))
            ARRAY_APPEND(&s->groups, id);
    }
}

static void on_broker_listed(struct kafka_call *call, enum status result, void *response)
{
    struct group_settings_sync *s = CONTAINER_OF(call, struct group_settings_sync, call);
    const struct list_groups_response *a = response;
    if (!should_go_on(s, result)) return;
    if (a->error_code != 0)
        err_set(&s->failure,
                "the settings of groups are not copied: ListGroups failed with error %d",
                a->error_code);
    for (uint32_t i = 0; i < a->groups.n; i++) add_group(s, a->groups.at[i].group_id);
    list_next_broker(s);
}

static void list_next_broker(struct group_settings_sync *s)
{
    static const struct list_groups_request all_groups;
    const struct kafka_metadata *source = kafka_client_metadata(s->watch->client);
    if (source->brokers.n == 0) {
        should_go_on(s, STATUS_NOT_READY);
    } else if (s->listed_brokers >= source->brokers.n) {
        add_copied_groups(s);
        describe_next(s);
    } else {
        s->call = (struct kafka_call){ .api_key = API_LIST_GROUPS,
                                       .to = kafka_broker(
                                           source->brokers.at[s->listed_brokers++].node_id),
                                       .request = &all_groups,
                                       .cb = on_broker_listed };
        kafka_call_start(s->watch->client, &s->call);
    }
}

static void on_listed(struct kafka_call *call, enum status result, void *response)
{
    struct group_settings_sync *s = CONTAINER_OF(call, struct group_settings_sync, call);
    const struct list_config_resources_response *a = response;
    if (!should_go_on(s, result == STATUS_UNSUPPORTED_VERSION ? STATUS_OK : result)) return;
    if (a == NULL || a->error_code == KAFKA_UNSUPPORTED_VERSION) {
        /* Kafka 4.0 has this version and two settings of groups. Older sources have no such settings. */
        if (kafka_client_version(s->watch->client, API_CONSUMER_GROUP_DESCRIBE) >= 1) {
            list_next_broker(s);
            return;
        }
    } else if (a->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        err_set(
            &s->failure,
            "the settings of groups are not copied: the source denies DescribeConfigs on the cluster");
    } else if (a->error_code != 0) {
        err_set(&s->failure,
                "the settings of groups are not copied: listing them failed with error %d",
                a->error_code);
    } else {
        for (uint32_t i = 0; i < a->resources.n; i++)
            if (a->resources.at[i].type == CONFIG_RESOURCE_GROUP)
                add_group(s, a->resources.at[i].name);
        add_copied_groups(s);
    }
    describe_next(s);
}

void group_settings_compare(struct group_settings_sync *s)
{
    arena_init(&s->arena, SIZE_MAX); /* LIMIT_CONFIGURED_GROUPS bounds it */
    list_config_resources_request_init(&s->listing);
    s->listing.types.at = arena_alloc(&s->arena, sizeof *s->listing.types.at);
    s->listing.types.at[s->listing.types.n++] = CONFIG_RESOURCE_GROUP;
    s->call = (struct kafka_call){ .api_key = API_LIST_CONFIG_RESOURCES,
                                   .version_min = 1,
                                   .request = &s->listing,
                                   .cb = on_listed };
    kafka_call_start(s->watch->client, &s->call);
}
