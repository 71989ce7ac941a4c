#include "controller/cli/commands/mirror/partition_fetch.h"

#include "proto/gen/api.h"

enum { FETCH_VERSION = 12 /* the last that names topics */ };

struct leader_fetch {
    struct broker_request call;
    struct fetch_request request;
    struct fetch_partition *partitions;
    struct partition_fetch **items;
    uint32_t n;
    struct leader_fetch *next;
};

struct fetch_round {
    struct remote *remote;
    struct arena *arena;
    size_t items_n;
    struct leader_fetch *fetches;
};

static struct leader_fetch *fetch_for(struct fetch_round *round, int32_t leader)
{
    for (struct leader_fetch *f = round->fetches; f != NULL; f = f->next)
        if (f->call.node_id == leader) return f;
    struct leader_fetch *f = arena_alloc(round->arena, sizeof *f);
    f->call = (struct broker_request){ API_FETCH, FETCH_VERSION, leader, .request = &f->request };
    fetch_request_init(&f->request);
    f->request.min_bytes = 1;
    f->request.max_bytes = FETCH_ROUND_BYTES;
    f->request.isolation_level = 1;
    f->request.topics.at = arena_array(round->arena, round->items_n, sizeof *f->request.topics.at);
    f->partitions = arena_array(round->arena, round->items_n, sizeof *f->partitions);
    f->items = (struct partition_fetch **)arena_array(round->arena, round->items_n, sizeof(void *));
    f->next = round->fetches;
    round->fetches = f;
    return f;
}

static void fetch_add(struct leader_fetch *f, struct partition_fetch *item, int32_t max_bytes)
{
    struct fetch_topic_array *topics = &f->request.topics;
    struct fetch_partition *partition = &f->partitions[f->n];
    if (topics->n == 0 || !slice_equal(topics->at[topics->n - 1].name, item->topic))
        topics->at[topics->n++] =
            (struct fetch_topic){ .name = item->topic, .partitions.at = partition };
    topics->at[topics->n - 1].partitions.n++;
    fetch_partition_init(partition);
    partition->index = item->partition;
    partition->fetch_offset = item->offset;
    partition->max_bytes = max_bytes;
    if (item->wait_ms > f->request.max_wait_ms) f->request.max_wait_ms = item->wait_ms;
    f->items[f->n++] = item;
}

struct fetch_round *fetch_round_start(struct remote *r, struct partition_fetch *items, size_t n,
                                      int32_t partition_bytes, struct arena *a)
{
    struct fetch_round *round = arena_alloc(a, sizeof *round);
    *round = (struct fetch_round){ .remote = r, .arena = a, .items_n = n };
    for (struct partition_fetch *item = items; item < items + n; item++) {
        int32_t leader = remote_leader(r, item->topic, item->partition);
        item->result = NULL;
        item->is_crowded_out = false;
        item->failure =
            r->source != NULL ? "it has no leader at the source" : "it has no leader here";
        if (leader >= 0) fetch_add(fetch_for(round, leader), item, partition_bytes);
    }
    for (struct leader_fetch *f = round->fetches; f != NULL; f = f->next)
        brokers_start(r->brokers, &f->call, r->cli->timeout_ms + (uint64_t)f->request.max_wait_ms,
                      a);
    return round;
}

static bool has_records(const struct partition_fetch *item)
{
    return item->result != NULL && records_size_bytes(&item->result->records) > 0;
}

static void take_topic(const struct leader_fetch *f, const struct fetch_topic_result *t)
{
    for (uint32_t i = 0; i < f->n; i++) {
        struct partition_fetch *item = f->items[i];
        if (!slice_equal(item->topic, t->name)) continue;
        for (uint32_t j = 0; j < t->partitions.n; j++)
            if (t->partitions.at[j].index == item->partition) item->result = &t->partitions.at[j];
    }
}

static void take_response(const struct leader_fetch *f)
{
    const struct fetch_response *response = f->call.response;
    const char *failure = response == NULL            ? f->call.err.text
                          : response->error_code != 0 ? failure_of_kafka(response->error_code).text
                                                      : "the response leaves the partition out";
    bool is_crowded = response != NULL && response->throttle_time_ms > 0;
    for (uint32_t i = 0; response != NULL && i < response->topics.n; i++)
        take_topic(f, &response->topics.at[i]);
    for (uint32_t i = 0; i < f->n; i++) is_crowded |= has_records(f->items[i]);
    for (uint32_t i = 0; i < f->n; i++) {
        f->items[i]->failure = f->items[i]->result == NULL ? failure : NULL;
        f->items[i]->is_crowded_out = is_crowded && !has_records(f->items[i]);
    }
}

void fetch_round_wait(struct fetch_round *round)
{
    brokers_wait(round->remote->brokers);
    for (const struct leader_fetch *f = round->fetches; f != NULL; f = f->next) take_response(f);
}
