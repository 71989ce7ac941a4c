#include "controller/cli/commands/mirror/group_offsets.h"

#include "controller/cli/client/groups.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/offset_fetch.h"

enum {
    GROUPS_PER_REQUEST = 32,
    REQUESTS_AT_ONCE = 64,
    SINGLE_GROUP_VERSION = 7,
    MANY_GROUPS_VERSION = 8, /* Kafka 3.0 */
};

/* Groups of one kind and one coordinator. */
struct batch {
    struct broker_request call;
    size_t indexes[GROUPS_PER_REQUEST];
    uint32_t n;
};

struct reading {
    struct remote *remote;
    const struct listed_group *groups;
    json_t *results;
    uint32_t groups_per_request;
    struct batch batches[REQUESTS_AT_ONCE];
    size_t batches_n;
};

void group_offsets_set(json_t *offsets, struct slice topic, int32_t partition, int64_t offset)
{
    char key[LIMIT_TOPIC_NAME + 16];
    if (offset < 0 || !topic_name_is_valid(topic)) return;
    snprintf(key, sizeof key, "%.*s/%d", (int)topic.n, (const char *)topic.at, partition);
    json_object_set_new(offsets, key, json_integer(offset));
}

/* Both return the first error code that the response has. */
static int16_t take_committed(const struct offset_fetch_group_result *g, json_t *offsets)
{
    for (uint32_t i = 0; i < g->topics.n; i++) {
        const struct offset_fetch_topic_result *t = &g->topics.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++) {
            const struct offset_fetch_partition_result *p = &t->partitions.at[j];
            if (p->error_code != 0) return p->error_code;
            group_offsets_set(offsets, t->name, p->partition_index, p->committed_offset);
        }
    }
    return g->error_code;
}

static int16_t take_share_starts(const struct describe_share_group_offsets_group_result *g,
                                 json_t *offsets)
{
    for (uint32_t i = 0; i < g->topics.n; i++) {
        for (uint32_t j = 0; j < g->topics.at[i].partitions.n; j++) {
            const struct describe_share_group_offsets_partition_result *p =
                &g->topics.at[i].partitions.at[j];
            if (p->error_code != 0) return p->error_code;
            group_offsets_set(offsets, g->topics.at[i].name, p->index, p->start_offset);
        }
    }
    return g->error_code;
}

static void set_failure(struct reading *x, size_t index, const struct err *err)
{
    json_array_set_new(x->results, index, json_string_nocheck(err->text));
}

static void set_result(struct reading *x, const struct batch *b, struct slice id,
                       json_t *take_offsets, int16_t error_code)
{
    struct err err;
    if (error_code != 0) remote_explain(x->remote, error_code, SLICE_NULL, &err);
    for (uint32_t i = 0; i < b->n; i++) {
        if (!slice_equal(x->groups[b->indexes[i]].id, id)) continue;
        if (error_code != 0)
            set_failure(x, b->indexes[i], &err);
        else
            json_array_set(x->results, b->indexes[i], take_offsets);
    }
    json_decref(take_offsets);
}

static void take_offset_fetch(struct reading *x, const struct batch *b,
                              const struct offset_fetch_response *r)
{
    struct offset_fetch_group_result only = { .group_id = x->groups[b->indexes[0]].id,
                                              .topics = r->topics,
                                              .error_code = r->error_code };
    bool is_single = b->call.version == SINGLE_GROUP_VERSION;
    for (uint32_t i = 0; i < (is_single ? 1 : r->groups.n); i++) {
        const struct offset_fetch_group_result *g = is_single ? &only : &r->groups.at[i];
        json_t *offsets = json_object();
        set_result(x, b, g->group_id, offsets, take_committed(g, offsets));
    }
}

static void take_batch(struct reading *x, const struct batch *b)
{
    struct err err;
    err_set(&err, "%s: %s", x->remote->name,
            b->call.response == NULL ? b->call.err.text : "the response leaves the group out");
    for (uint32_t i = 0; i < b->n; i++) set_failure(x, b->indexes[i], &err);
    if (b->call.response == NULL) return;
    if (b->call.api_key == API_OFFSET_FETCH) {
        take_offset_fetch(x, b, b->call.response);
        return;
    }
    const struct describe_share_group_offsets_response *r = b->call.response;
    for (uint32_t i = 0; i < r->groups.n; i++) {
        json_t *offsets = json_object();
        set_result(x, b, r->groups.at[i].group_id, offsets,
                   take_share_starts(&r->groups.at[i], offsets));
    }
}

static void build_offset_fetch(const struct reading *x, struct batch *b, struct arena *a)
{
    struct string_array ids = { .at = arena_array(a, b->n, sizeof *ids.at), .n = b->n };
    for (uint32_t i = 0; i < b->n; i++) ids.at[i] = x->groups[b->indexes[i]].id;
    b->call.version = b->n == 1 ? SINGLE_GROUP_VERSION : MANY_GROUPS_VERSION;
    b->call.request = groups_offsets_request(b->call.version, ids, NULL, a);
}

static void build_share_request(const struct reading *x, struct batch *b, struct arena *a)
{
    struct describe_share_group_offsets_request *q = arena_alloc(a, sizeof *q);
    b->call.request = q;
    b->call.version = 1;
    describe_share_group_offsets_group_array_init(&q->groups, a, b->n);
    for (uint32_t i = 0; i < b->n; i++) {
        q->groups.at[i].group_id = x->groups[b->indexes[i]].id;
        q->groups.at[i].topics.is_null = true;
    }
}

static void send_batches(struct reading *x)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    for (struct batch *b = x->batches; b < x->batches + x->batches_n; b++) {
        (b->call.api_key == API_OFFSET_FETCH ? build_offset_fetch : build_share_request)(x, b,
                                                                                         &arena);
        remote_start(x->remote, &b->call, &arena);
    }
    brokers_wait(x->remote->brokers);
    for (size_t i = 0; i < x->batches_n; i++) take_batch(x, &x->batches[i]);
    x->batches_n = 0;
    arena_close(&arena);
}

static void add_group(struct reading *x, size_t index)
{
    const struct listed_group *g = &x->groups[index];
    int16_t api_key =
        slice_equal_text(g->type, "share") ? API_DESCRIBE_SHARE_GROUP_OFFSETS : API_OFFSET_FETCH;
    for (struct batch *b = x->batches; b < x->batches + x->batches_n; b++) {
        if (b->call.api_key != api_key || b->call.node_id != g->coordinator ||
            b->n == x->groups_per_request)
            continue;
        b->indexes[b->n++] = index;
        return;
    }
    if (x->batches_n == REQUESTS_AT_ONCE) send_batches(x);
    x->batches[x->batches_n++] = (struct batch){
        .call = { .api_key = api_key, .node_id = g->coordinator }, .indexes = { index }, .n = 1
    };
}

static void read_missing(struct reading *x, uint32_t groups_per_request)
{
    x->groups_per_request = groups_per_request;
    for (size_t i = 0; i < json_array_size(x->results); i++)
        if (!json_is_object(json_array_get(x->results, i))) add_group(x, i);
    send_batches(x);
}

/* Those that fail together are asked for singly, so that one large group cannot hide the others. */
json_t *group_offsets_read(struct remote *r, const struct listed_group *groups, size_t n)
{
    struct reading x = { .remote = r, .groups = groups, .results = json_array() };
    for (size_t i = 0; i < n; i++)
        json_array_append_new(x.results, groups[i].coordinator < 0 ? json_object() : json_null());
    if (brokers_version(r->brokers, API_OFFSET_FETCH) >= MANY_GROUPS_VERSION)
        read_missing(&x, GROUPS_PER_REQUEST);
    read_missing(&x, 1);
    return x.results;
}
