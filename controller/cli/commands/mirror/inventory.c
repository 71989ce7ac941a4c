#include "controller/cli/commands/mirror/inventory.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/topic_role.h"
#include "common/security/acl.h"
#include "common/security/mirror_access.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_log_dirs.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/list_offsets.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum {
    PAUSE_MS = 200,
    PARTITIONS_PER_REQUEST = 5000,
    TOPICS_PER_REQUEST = 200,
    TIMESTAMP_OF_END = -1,
    TIMESTAMP_OF_START = -2,
    TIMESTAMP_OF_NEWEST = -3,
    TIMESTAMP_OF_LOCAL_START = -4,
    LIST_OFFSETS_VERSION = 5,
    NEWEST_VERSION = 7,
    LOCAL_START_VERSION = 8,
};

static void *allocate(struct arena *a, size_t n, size_t element_bytes)
{
    void *at = arena_array(a, n, element_bytes);
    ASSERT(at != NULL);
    return at;
}

/* Sends the request to any broker, and returns the response or NULL. */
static void *ask_any(struct remote *r, int16_t api_key, int16_t version, const void *request,
                     struct arena *a, struct err *err)
{
    struct broker_request q = { api_key, version, BROKERS_ANY, .request = request };
    if (remote_ask(r, &q, a) != STATUS_OK) *err = q.err;
    return q.response;
}

static bool is_accepted(const struct remote *r, int16_t error_code, struct slice message,
                        struct err *err)
{
    if (error_code != 0) remote_explain(r, error_code, message, err);
    return error_code == 0;
}

bool inventory_is_copied(const struct mirror_selection *selection,
                         const struct metadata_topic_result *topic)
{
    return mirror_selects_topic(selection, topic->name) &&
           !mirror_topic_is_internal(topic->name, topic->is_internal) &&
           !mirror_leaves_provider_topic(selection, topic->name);
}

const struct metadata_response *inventory_topics_named(struct remote *r, const struct slice *names,
                                                       size_t n, struct arena *a, struct err *err)
{
    struct metadata_request request = { .allow_auto_topic_creation = false };
    request.topics.at = allocate(a, n, sizeof *request.topics.at);
    for (; request.topics.n < n; request.topics.n++)
        request.topics.at[request.topics.n].name = names[request.topics.n];
    return ask_any(r, API_METADATA, 9, &request, a, err);
}

/* ---- offsets ---- */

static int compare_items(const void *a, const void *b)
{
    const struct partition_offset *x = a, *y = b;
    int order = slice_compare(x->topic, y->topic);
    return order != 0 ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

static struct partition_offset *item_of(struct partition_offset *items, size_t n,
                                        struct slice topic, int32_t partition)
{
    const struct partition_offset key = { .topic = topic, .partition = partition };
    return n > 0 ? bsearch(&key, items, n, sizeof key, compare_items) : NULL;
}

static bool is_pending(const struct partition_offset *item)
{
    return item->offset < 0 && failure_is_passing(item->error_code);
}

struct offset_query {
    int64_t timestamp;
    int16_t version;
    bool is_read_committed, wants_discarded, counts_arrivals;
};

static void fill_list_offsets(const struct remote *r, int32_t leader, struct offset_query query,
                              const struct partition_offset *items, size_t n, struct arena *a,
                              struct list_offsets_request *q)
{
    struct list_offsets_partition *partitions = allocate(a, n, sizeof *partitions);
    struct list_offsets_topic *topic = NULL;
    *q = (struct list_offsets_request){ .replica_id = -1,
                                        .isolation_level = query.is_read_committed,
                                        .wants_discarded = query.wants_discarded,
                                        .counts_arrivals = query.counts_arrivals };
    q->topics.at = allocate(a, n, sizeof *q->topics.at);
    for (const struct partition_offset *item = items; item < items + n; item++) {
        if (!is_pending(item) || remote_leader(r, item->topic, item->partition) != leader) continue;
        if (topic == NULL || !slice_equal(topic->name, item->topic)) {
            topic = &q->topics.at[q->topics.n++];
            *topic =
                (struct list_offsets_topic){ .name = item->topic, .partitions.at = partitions };
        }
        *partitions++ = (struct list_offsets_partition){
            .index = item->partition,
            .current_leader_epoch = -1,
            .timestamp = item->since_ms > 0 ? item->since_ms : query.timestamp,
        };
        topic->partitions.n++;
    }
}

static void take_offsets(const struct list_offsets_response *response, struct offset_query query,
                         struct partition_offset *items, size_t n)
{
    bool is_search = query.timestamp >= 0 || query.timestamp == TIMESTAMP_OF_NEWEST;
    for (uint32_t i = 0; response != NULL && i < response->topics.n; i++) {
        const struct list_offsets_topic_result *t = &response->topics.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++) {
            const struct list_offsets_partition_result *p = &t->partitions.at[j];
            struct partition_offset *item = item_of(items, n, t->name, p->index);
            /* Only a search by time can find nothing. */
            if (item == NULL || (p->error_code == 0 && p->offset < 0 && !is_search)) continue;
            item->error_code = p->error_code;
            item->offset = p->error_code == 0 ? p->offset : -1;
            if (!query.wants_discarded) continue;
            offset_set_close(item->discarded);
            *item->discarded = offset_set_decode(p->discarded);
        }
    }
}

static void ask_leaders(struct remote *r, struct offset_query query, struct partition_offset *items,
                        size_t n)
{
    const struct metadata_broker_array *brokers = &r->metadata.brokers;
    struct arena arena;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    struct broker_request *calls = allocate(&arena, brokers->n, sizeof *calls);
    for (uint32_t b = 0; b < brokers->n; b++) {
        struct list_offsets_request *request = allocate(&arena, 1, sizeof *request);
        calls[b] = (struct broker_request){ API_LIST_OFFSETS, query.version, brokers->at[b].node_id,
                                            .request = request };
        fill_list_offsets(r, calls[b].node_id, query, items, n, &arena, request);
        if (request->topics.n > 0) remote_start(r, &calls[b], &arena);
    }
    brokers_wait(r->brokers);
    for (uint32_t b = 0; b < brokers->n; b++) take_offsets(calls[b].response, query, items, n);
    arena_close(&arena);
}

static void list_offsets(struct remote *r, struct offset_query query,
                         struct partition_offset *items, size_t n)
{
    struct loop *loop = &r->cli->loop;
    uint64_t until_ms = loop_now_ms(loop) + r->cli->timeout_ms;
    struct err ignored;
    bool is_supported = query.version == LIST_OFFSETS_VERSION ||
                        brokers_version(r->brokers, API_LIST_OFFSETS) >= query.version;
    for (size_t i = 0; i < n; i++) {
        items[i].offset = -1;
        items[i].error_code = is_supported ? KAFKA_LEADER_NOT_AVAILABLE : KAFKA_UNSUPPORTED_VERSION;
    }
    for (;;) {
        for (size_t first = 0; first < n; first += PARTITIONS_PER_REQUEST) {
            size_t count = n - first < PARTITIONS_PER_REQUEST ? n - first : PARTITIONS_PER_REQUEST;
            ask_leaders(r, query, items + first, count);
        }
        size_t answered = 0;
        while (answered < n && !is_pending(&items[answered])) answered++;
        if (answered == n || loop_now_ms(loop) >= until_ms) return;
        loop_pause(loop, PAUSE_MS);
        remote_refresh(r, &ignored);
    }
}

struct preloaded_topics {
    struct topic_settings *settings; /* ordered by name */
    struct partition_offset *starts, *ends;
    size_t topics_n, partitions_n;
};

static bool take_preloaded_offsets(const struct preloaded_topics *p, enum offset_kind kind,
                                   struct partition_offset *items, size_t n)
{
    if (p == NULL || (kind != OFFSET_START && kind != OFFSET_END)) return false;
    for (struct partition_offset *item = items; item < items + n; item++) {
        const struct partition_offset *known =
            item_of(kind == OFFSET_START ? p->starts : p->ends, p->partitions_n, item->topic,
                    item->partition);
        if (known == NULL) return false;
        item->offset = known->offset;
        item->error_code = known->error_code;
    }
    return true;
}

void inventory_offsets(struct remote *r, enum offset_kind kind, struct partition_offset *items,
                       size_t n)
{
    static const struct offset_query queries[] = {
        [OFFSET_START] = { TIMESTAMP_OF_START, .version = LIST_OFFSETS_VERSION },
        [OFFSET_START_AND_DISCARDED] = { TIMESTAMP_OF_START, .version = NEWEST_VERSION,
                                         .wants_discarded = true },
        [OFFSET_STABLE] = { TIMESTAMP_OF_END, .version = LIST_OFFSETS_VERSION,
                            .is_read_committed = true },
        [OFFSET_END] = { TIMESTAMP_OF_END, .version = LIST_OFFSETS_VERSION },
        [OFFSET_LOCAL_START] = { TIMESTAMP_OF_LOCAL_START, .version = LOCAL_START_VERSION },
        [OFFSET_NEWEST_RECORD] = { TIMESTAMP_OF_NEWEST, .version = NEWEST_VERSION },
    };
    if (take_preloaded_offsets(r->preloaded, kind, items, n)) return;
    if (kind == OFFSET_NEWEST_RECORD &&
        brokers_version(r->brokers, API_LIST_OFFSETS) < NEWEST_VERSION)
        inventory_offsets_since(r, 0, items, n);
    else
        list_offsets(r, queries[kind], items, n);
}

void inventory_offsets_since(struct remote *r, int64_t time_ms, struct partition_offset *items,
                             size_t n)
{
    list_offsets(r, (struct offset_query){ time_ms, .version = LIST_OFFSETS_VERSION }, items, n);
}

void inventory_offsets_retained(struct remote *r, struct partition_offset *items, size_t n)
{
    bool has_tags = brokers_version(r->brokers, API_LIST_OFFSETS) >= NEWEST_VERSION;
    list_offsets(r,
                 (struct offset_query){ .version = has_tags ? NEWEST_VERSION : LIST_OFFSETS_VERSION,
                                        .counts_arrivals = true },
                 items, n);
}

bool inventory_log_dirs(struct remote *r,
                        void (*each)(void *arg, const struct describe_log_dirs_topic_result *t),
                        void *arg, struct err *err)
{
    struct describe_log_dirs_request request = { .topics.is_null = true };
    struct arena arena;
    bool is_complete = true;
    size_t listed = 0;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    const struct broker_request *calls =
        remote_ask_each(r, API_DESCRIBE_LOG_DIRS, 4, &request, &arena);
    err_set(err, "%s does not report them; its user needs Describe on the cluster", r->name);
    for (uint32_t b = 0; b < r->metadata.brokers.n; b++) {
        const struct describe_log_dirs_response *response = calls[b].response;
        if (response == NULL) *err = calls[b].err;
        is_complete &= response != NULL && response->results.n > 0;
        for (uint32_t i = 0; response != NULL && i < response->results.n; i++) {
            is_complete &= response->results.at[i].error_code == 0;
            for (uint32_t j = 0; j < response->results.at[i].topics.n; j++, listed++)
                each(arg, &response->results.at[i].topics.at[j]);
        }
    }
    arena_close(&arena);
    /* Redpanda denies the request by listing an empty directory. */
    return is_complete && (listed > 0 || r->metadata.topics.n == 0);
}

struct sizes {
    struct partition_offset *items;
    size_t n;
};

static void take_sizes(void *arg, const struct describe_log_dirs_topic_result *t)
{
    const struct sizes *s = arg;
    for (uint32_t j = 0; j < t->partitions.n; j++) {
        struct partition_offset *item = item_of(s->items, s->n, t->name, t->partitions.at[j].index);
        if (item != NULL && t->partitions.at[j].size_bytes > item->offset)
            item->offset = t->partitions.at[j].size_bytes;
    }
}

bool inventory_sizes(struct remote *r, struct partition_offset *items, size_t n, struct err *err)
{
    for (size_t i = 0; i < n; i++) items[i].offset = -1;
    (void)inventory_log_dirs(r, take_sizes, &(struct sizes){ items, n }, err);
    for (size_t i = 0; i < n; i++)
        if (items[i].offset < 0) return false;
    return true;
}

/* ---- settings ---- */

static struct slice keep(struct arena *a, struct slice text)
{
    struct slice copy = arena_slice(a, text);
    ASSERT(slice_is_null(copy) == slice_is_null(text));
    return copy;
}

static void take_settings(const struct describe_configs_result *result, struct arena *a,
                          struct topic_settings *item)
{
    item->failure = NULL;
    item->at = allocate(a, result->configs.n, sizeof *item->at);
    for (item->n = 0; item->n < result->configs.n; item->n++) {
        const struct describe_configs_config *c = &result->configs.at[item->n];
        const struct topic_option *known = topic_option_find(c->name);
        item->at[item->n] =
            source_setting_of(known != NULL ? slice_of_text(known->name) : keep(a, c->name),
                              keep(a, c->value), c->source);
    }
}

static void read_settings(struct remote *r, struct topic_settings *items, size_t n, struct arena *a)
{
    struct slice names[TOPICS_PER_REQUEST];
    struct configs_query query = { CONFIG_RESOURCE_TOPIC,
                                   .names = { .at = names, .n = (uint32_t)n } };
    struct err err = { "the response leaves the topic out" };
    struct arena scratch;
    for (size_t i = 0; i < n; i++) names[i] = items[i].topic;
    arena_init(&scratch, MIRROR_ARENA_BYTES);
    const struct describe_configs_response *response =
        ask_any(r, API_DESCRIBE_CONFIGS, 4, configs_request(query, &scratch), &scratch, &err);
    const char *unanswered = arena_printf(a, "%s", err.text);
    for (struct topic_settings *item = items; item < items + n; item++) {
        *item = (struct topic_settings){ .topic = item->topic, .failure = unanswered };
        for (uint32_t i = 0; response != NULL && i < response->results.n; i++) {
            const struct describe_configs_result *result = &response->results.at[i];
            if (!slice_equal(result->name, item->topic)) continue;
            if (is_accepted(r, result->error_code, SLICE_NULL, &err))
                take_settings(result, a, item);
            else
                item->failure = arena_printf(a, "%s", err.text);
        }
    }
    arena_close(&scratch);
}

static int compare_settings(const void *left, const void *right)
{
    return slice_compare(((const struct topic_settings *)left)->topic,
                         ((const struct topic_settings *)right)->topic);
}

void inventory_settings(struct remote *r, struct topic_settings *items, size_t n, struct arena *a)
{
    const struct preloaded_topics *p = r->preloaded;
    const struct topic_settings *known =
        p != NULL && n == 1
            ? bsearch(items, p->settings, p->topics_n, sizeof *items, compare_settings)
            : NULL;
    if (known != NULL) *items = *known;
    for (size_t first = 0; known == NULL && first < n; first += TOPICS_PER_REQUEST)
        read_settings(r, items + first,
                      n - first < TOPICS_PER_REQUEST ? n - first : TOPICS_PER_REQUEST, a);
}

void inventory_preload(struct remote *r, const struct mirror_selection *selection, struct arena *a)
{
    const struct metadata_topic_result_array *all = &r->metadata.topics;
    struct preloaded_topics *p = allocate(a, 1, sizeof *p);
    size_t capacity = 1;
    for (uint32_t i = 0; i < all->n; i++) capacity += all->at[i].partitions.n;
    *p =
        (struct preloaded_topics){ .settings = allocate(a, all->n + (size_t)1, sizeof *p->settings),
                                   .starts = allocate(a, capacity, sizeof *p->starts),
                                   .ends = allocate(a, capacity, sizeof *p->ends) };
    for (uint32_t i = 0; i < all->n; i++) {
        if (!inventory_is_copied(selection, &all->at[i])) continue;
        struct slice name = keep(a, all->at[i].name);
        p->settings[p->topics_n++].topic = name;
        for (uint32_t k = 0; k < all->at[i].partitions.n; k++, p->partitions_n++)
            p->starts[p->partitions_n] = p->ends[p->partitions_n] =
                (struct partition_offset){ name, .partition = (int32_t)k };
    }
    inventory_settings(r, p->settings, p->topics_n, a);
    inventory_offsets(r, OFFSET_START, p->starts, p->partitions_n);
    inventory_offsets(r, OFFSET_END, p->ends, p->partitions_n);
    r->preloaded = p;
}

struct slice inventory_setting(const struct topic_settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->n; i++)
        if (slice_equal_text(settings->at[i].name, name)) return settings->at[i].value;
    return SLICE_NULL;
}

struct topic_config inventory_config(const struct topic_settings *settings)
{
    struct topic_config config = topic_config_default();
    for (size_t i = 0; i < settings->n; i++)
        if (!slice_is_null(settings->at[i].value))
            topic_config_apply(&config, settings->at[i].name, settings->at[i].value);
    topic_role_resolve(&config, (struct uuid){ 0 }, SLICE_NULL, false);
    return config;
}

bool inventory_is_tiered(const struct topic_settings *settings)
{
    static const char *const switches[] = { "remote.storage.enable", "redpanda.remote.read",
                                            "confluent.tier.enable" };
    for (size_t i = 0; i < sizeof switches / sizeof *switches; i++)
        if (slice_equal_text(inventory_setting(settings, switches[i]), "true")) return true;
    return false;
}

/* ---- groups ---- */

static int compare_groups(const void *a, const void *b)
{
    return slice_compare(((const struct listed_group *)a)->id,
                         ((const struct listed_group *)b)->id);
}

/* The groups of a partition without a leader are listed by no broker. */
static bool has_all_coordinators(const struct remote *r, struct err *err)
{
    const struct metadata_topic_result *t = remote_topic(r, slice_of_text("__consumer_offsets"));
    for (uint32_t i = 0; t != NULL && i < t->partitions.n; i++) {
        if (t->partitions.at[i].leader_id >= 0) continue;
        err_set(err, "%s: partition %u of __consumer_offsets has no leader", r->name, i);
        return false;
    }
    return true;
}

enum listing { LISTING_COMPLETE, LISTING_MAY_PASS, LISTING_REFUSED };

static enum listing list_groups(struct remote *r, struct arena *a, struct listed_groups *out,
                                struct err *err)
{
    struct list_groups_request request = { 0 };
    *out = (struct listed_groups){ 0 };
    if (remote_refresh(r, err) != STATUS_OK || !has_all_coordinators(r, err))
        return LISTING_MAY_PASS;
    const struct broker_request *calls = remote_ask_each(r, API_LIST_GROUPS, 5, &request, a);
    for (uint32_t b = 0; b < r->metadata.brokers.n; b++) {
        int32_t node_id = calls[b].node_id;
        const struct list_groups_response *response = calls[b].response;
        if (response == NULL) {
            err_set(err, "%s: %s", r->name, calls[b].err.text);
            return LISTING_MAY_PASS;
        }
        if (!is_accepted(r, response->error_code, SLICE_NULL, err))
            return response->error_code == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
                           response->error_code == KAFKA_COORDINATOR_NOT_AVAILABLE
                       ? LISTING_MAY_PASS
                       : LISTING_REFUSED;
        struct listed_group *all = allocate(a, out->n + response->groups.n, sizeof *all);
        if (out->n > 0) memcpy(all, out->at, out->n * sizeof *all);
        out->at = all;
        for (uint32_t i = 0; i < response->groups.n; i++)
            all[out->n++] = (struct listed_group){ response->groups.at[i].group_id,
                                                   response->groups.at[i].group_type,
                                                   response->groups.at[i].group_state, node_id };
    }
    if (out->n > 1) qsort(out->at, out->n, sizeof *out->at, compare_groups);
    return LISTING_COMPLETE;
}

/* A dead broker's groups move to the others, so every attempt starts again with the metadata. */
bool inventory_groups(struct remote *r, struct arena *a, struct listed_groups *out, struct err *err)
{
    struct loop *loop = &r->cli->loop;
    for (uint64_t until_ms = loop_now_ms(loop) + r->cli->timeout_ms;; loop_pause(loop, PAUSE_MS)) {
        enum listing result = list_groups(r, a, out, err);
        if (result != LISTING_MAY_PASS || loop_now_ms(loop) >= until_ms)
            return result == LISTING_COMPLETE;
    }
}

const struct listed_group *inventory_group(const struct listed_groups *groups, struct slice id)
{
    const struct listed_group key = { .id = id };
    return groups->n > 0 ? bsearch(&key, groups->at, groups->n, sizeof key, compare_groups) : NULL;
}

/* ---- access ---- */

bool inventory_acls(struct remote *r, struct arena *a, struct describe_acls_response *out,
                    struct err *err)
{
    return inventory_marked_acls(r, slice_of_text(""), a, out, err);
}

bool inventory_marked_acls(struct remote *r, struct slice cluster_id, struct arena *a,
                           struct describe_acls_response *out, struct err *err)
{
    struct describe_acls_request request = { .mirror_cluster_id = cluster_id,
                                             .resource_type = ACL_RESOURCE_ANY,
                                             .pattern_type = ACL_PATTERN_ANY,
                                             .operation = ACL_OP_ANY,
                                             .permission = ACL_PERMISSION_ANY };
    const struct describe_acls_response *response =
        ask_any(r, API_DESCRIBE_ACLS, 3, &request, a, err);
    if (response == NULL) return false;
    *out = *response;
    return out->error_code == KAFKA_SECURITY_DISABLED ||
           is_accepted(r, out->error_code, out->error_message, err);
}

/* Listing the ACLs needs the same permission. */
bool inventory_may_describe_cluster(struct remote *r)
{
    int32_t operations = r->metadata.cluster_authorized_operations;
    if (operations >= 0) return !remote_denies(operations, ACL_OP_DESCRIBE);
    struct describe_acls_response acls;
    struct arena arena;
    struct err ignored;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    bool is_allowed = inventory_acls(r, &arena, &acls, &ignored);
    arena_close(&arena);
    return is_allowed;
}

bool inventory_quotas(struct remote *r, struct arena *a,
                      struct describe_client_quotas_response *out, struct err *err)
{
    struct describe_client_quotas_request request = { 0 };
    const struct describe_client_quotas_response *response =
        ask_any(r, API_DESCRIBE_CLIENT_QUOTAS, 1, &request, a, err);
    if (response == NULL) return false;
    *out = *response;
    return is_accepted(r, out->error_code, out->error_message, err);
}

static json_t *users_by_key(const struct describe_user_scram_credentials_result_array *users)
{
    json_t *keys = json_object();
    for (uint32_t i = 0; i < users->n; i++) {
        const struct string_array *ids = &users->at[i].access_key_ids;
        struct slice user = users->at[i].user;
        for (uint32_t j = 0; j < ids->n; j++)
            json_object_setn_new_nocheck(keys, (const char *)ids->at[j].at, ids->at[j].n,
                                         json_stringn_nocheck((const char *)user.at, user.n));
    }
    return keys;
}

json_t *inventory_access_keys(struct remote *r, struct err *err)
{
    struct describe_user_scram_credentials_request request = { .users.is_null = true,
                                                               .wants_access_keys = true };
    struct arena arena;
    json_t *keys = NULL;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    const struct describe_user_scram_credentials_response *response =
        ask_any(r, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &request, &arena, err);
    if (response != NULL && is_accepted(r, response->error_code, response->error_message, err))
        keys = response->lists_access_keys ? users_by_key(&response->results) : json_null();
    arena_close(&arena);
    return keys;
}

json_t *inventory_users(struct remote *r, struct err *err)
{
    struct describe_user_scram_credentials_request request = { .users.is_null = true };
    struct arena arena;
    json_t *users = NULL;
    arena_init(&arena, MIRROR_ARENA_BYTES);
    const struct describe_user_scram_credentials_response *response =
        ask_any(r, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &request, &arena, err);
    if (response != NULL && is_accepted(r, response->error_code, response->error_message, err))
        users = json_object();
    struct describe_user_scram_credentials_result_array listed = { 0 };
    if (users != NULL) listed = response->results;
    if (mirror_users_doubt(&listed, &arena, &request))
        mirror_users_rename(&listed,
                            ask_any(r, API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &request, &arena,
                                    err),
                            &arena);
    for (uint32_t i = 0; i < listed.n; i++) {
        const struct describe_user_scram_credentials_result *user = &listed.at[i];
        json_int_t mechanisms = 0;
        for (uint32_t j = 0; j < user->credentials.n; j++)
            mechanisms |= 1 << (user->credentials.at[j].mechanism & 7);
        json_object_setn_new_nocheck(users, (const char *)user->user.at, user->user.n,
                                     json_integer(mechanisms));
    }
    arena_close(&arena);
    return users;
}
