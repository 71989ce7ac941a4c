/* A request to some broker                     and when it fails
 * 1 kafka_send     on the link of that broker   not connected: the answer is a failure
 * 2 on_answer      the owner's callback
 * Admin calls run the world until their answer, broker after broker until the time is over.
 * Metadata is asked whenever a leader is not known; every answer refreshes the list of brokers. */
#include "tests/sim/cluster/flotilla_kafka.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/create_partitions.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/list_offsets.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

static const struct link_events link_events = { 0 }; /* up as soon as it is connected */

_Noreturn void kafka_fail(struct kafka *k, const char *format, ...)
{
    va_list args;
    fprintf(stderr, "at %.3f s: ", (double)sim_now_us(k->sim) / 1e6);
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fprintf(stderr, "\n");
    flotilla_print(k->f);
    abort();
}

/* ---- brokers ---- */

static struct kafka_broker *broker_find(struct kafka *k, int32_t id)
{
    for (size_t i = 0; i < k->brokers_n; i++)
        if (k->brokers[i].id == id) return &k->brokers[i];
    return NULL;
}

static void broker_add(struct kafka *k, int32_t id, const char *host, uint16_t port)
{
    ASSERT(k->brokers_n < KAFKA_BROKERS);
    struct kafka_broker *b = &k->brokers[k->brokers_n++];
    char name[280];
    b->id = id;
    snprintf(b->host, sizeof b->host, "%s", host);
    snprintf(name, sizeof name, "%s:%u", host, port);
    struct link_opts o = { .env = k->env,
                           .name = name,
                           .to = { .port = port },
                           .events = &link_events,
                           .owner = b,
                           .mode = LINK_ON_DEMAND,
                           .frames = LINK_ANSWERS,
                           .dial_ms = 1000,
                           .backoff_min_ms = 20,
                           .backoff_max_ms = 200,
                           .silence_ms = KAFKA_ANSWER_MS, /* as clients do: then a new connection */
                           .frame_bytes_max = MIB(100) };
    snprintf(o.to.host, sizeof o.to.host, "%s", host);
    b->link = link_new(&o);
    b->fetch_link = link_new(&o);
}

void kafka_learn_broker(struct kafka *k, int32_t id, struct slice host, int32_t port)
{
    char text[256];
    slice_to_text(host, text, sizeof text);
    for (size_t i = 0; i < k->brokers_n; i++) {
        if (strcmp(k->brokers[i].host, text) != 0) continue;
        k->brokers[i].id = id; /* one of the bootstrap list, or known already */
        return;
    }
    broker_add(k, id, text, (uint16_t)port);
}

struct kafka *kafka_new(struct flotilla *f, const char *host, const int *bootstrap)
{
    struct kafka *k = calloc(1, sizeof *k);
    ASSERT(k != NULL);
    k->f = f;
    k->sim = flotilla_sim(f);
    k->process = sim_process_new(k->sim, host, sim_disk_new(k->sim, NULL));
    k->env = sim_process_env(k->process);
    list_init(&k->writers);
    list_init(&k->readers);
    for (size_t i = 0; bootstrap[i] != 0; i++)
        broker_add(k, -1, flotilla_host(f, BROKER(bootstrap[i])), KAFKA_PORT);
    return k;
}

static void on_link_closed(void *arg)
{
    ((struct kafka *)arg)->closing--;
}

static bool is_closed(void *arg)
{
    return ((struct kafka *)arg)->closing == 0;
}

void kafka_free(struct kafka *k)
{
    k->is_ending = true;
    kafka_writers_end(k);
    kafka_readers_end(k);
    for (size_t i = 0; i < k->brokers_n; i++) {
        k->closing += 2;
        link_close(k->brokers[i].link, on_link_closed, k);
        link_close(k->brokers[i].fetch_link, on_link_closed, k);
    }
    ASSERT(flotilla_run_until(k->f, is_closed, k, 5000));
    kafka_readers_free(k);
    kafka_writers_free(k);
    ASSERT(sim_process_exit(k->process) == 0);
    free(k->producer_ids);
    free(k);
}

void kafka_on_acked(struct kafka *k,
                    void (*fn)(void *arg, const struct kafka_writer *w, uint64_t value), void *arg)
{
    k->on_acked = fn;
    k->on_acked_arg = arg;
}

/* ---- requests ---- */

static void on_answer(struct call *c, enum status result, struct reader *body)
{
    struct kafka_request *r = CONTAINER_OF(c, struct kafka_request, call);
    r->is_running = false;
    r->cb(r, result, body);
}

void kafka_begin_as(struct kafka *k, struct kafka_request *r, size_t at, int16_t key,
                    int16_t version, struct writer *w)
{
    ASSERT(!r->is_running);
    ASSERT(at < k->brokers_n);
    r->kafka = k;
    r->at = at;
    r->version = version;
    struct link *link = key == API_FETCH ? k->brokers[at].fetch_link : k->brokers[at].link;
    link_redial_now(link);
    call_begin(&r->call, link, key, version, w);
}

void kafka_begin(struct kafka *k, struct kafka_request *r, size_t at, int16_t key, struct writer *w)
{
    kafka_begin_as(k, r, at, key, api_find(key)->version_max, w);
}

void kafka_send(struct kafka_request *r, struct writer *take_w, uint64_t timeout_ms,
                void (*cb)(struct kafka_request *r, enum status result, struct reader *body))
{
    r->cb = cb;
    r->is_running = true;
    call_send(&r->call, take_w, timeout_ms, on_answer);
}

size_t kafka_at(const struct kafka *k, int32_t broker_id)
{
    for (size_t i = 0; i < k->brokers_n; i++)
        if (k->brokers[i].id == broker_id) return i;
    return SIZE_MAX;
}

/* ---- metadata ---- */

void kafka_metadata_encode(struct writer *w, int16_t version, const char *topic)
{
    struct metadata_request q;
    struct metadata_topic t;
    metadata_request_init(&q);
    metadata_topic_init(&t);
    t.name = slice_of_text(topic);
    q.topics = (struct metadata_topic_array){ .at = &t, .n = 1 };
    q.allow_auto_topic_creation = false;
    metadata_request_encode(w, version, &q);
}

bool kafka_metadata_read(struct kafka *k, struct reader *body, int16_t version, int32_t partition,
                         struct kafka_place *out)
{
    struct metadata_response a;
    struct arena arena;
    *out = (struct kafka_place){ .leader = -1, .error = KAFKA_NO_ANSWER };
    arena_init(&arena, MIB(16));
    metadata_response_decode(body, version, &arena, &a);
    if (reader_done(body) != STATUS_OK) kafka_fail(k, "Metadata does not decode");
    for (uint32_t i = 0; i < a.brokers.n; i++)
        kafka_learn_broker(k, a.brokers.at[i].node_id, a.brokers.at[i].host, a.brokers.at[i].port);
    if (a.topics.n == 1) {
        const struct metadata_topic_result *t = &a.topics.at[0];
        out->error = t->error_code;
        out->topic_id = t->topic_id;
        for (uint32_t i = 0; i < t->partitions.n; i++) {
            const struct metadata_partition_result *p = &t->partitions.at[i];
            if (p->index != partition) continue;
            out->error = p->error_code;
            out->leader = p->leader_id;
            out->epoch = p->leader_epoch;
        }
    }
    arena_close(&arena);
    return out->error == 0 && out->leader >= 0;
}

/* ---- offsets ---- */

void kafka_list_offsets_encode(struct writer *w, int16_t version, const char *topic,
                               int32_t partition, int64_t timestamp)
{
    struct list_offsets_request q;
    struct list_offsets_topic t;
    struct list_offsets_partition p;
    list_offsets_request_init(&q);
    list_offsets_topic_init(&t);
    list_offsets_partition_init(&p);
    p.index = partition;
    p.timestamp = timestamp;
    t.name = slice_of_text(topic);
    t.partitions = (struct list_offsets_partition_array){ .at = &p, .n = 1 };
    q.replica_id = -1;
    q.topics = (struct list_offsets_topic_array){ .at = &t, .n = 1 };
    list_offsets_request_encode(w, version, &q);
}

int16_t kafka_list_offsets_read(struct kafka *k, struct reader *body, int16_t version,
                                int64_t *offset)
{
    struct list_offsets_response a;
    struct arena arena;
    arena_init(&arena, KIB(64));
    list_offsets_response_decode(body, version, &arena, &a);
    if (reader_done(body) != STATUS_OK || a.topics.n != 1 || a.topics.at->partitions.n != 1)
        kafka_fail(k, "ListOffsets: it does not decode");
    int16_t error = a.topics.at->partitions.at->error_code;
    *offset = a.topics.at->partitions.at->offset;
    arena_close(&arena);
    return error;
}

/* ---- where a partition is, shared by writers and readers ---- */

bool kafka_may_repeat(int16_t error)
{
    static const int16_t codes[] = {
        3 /* unknown topic */,
        5 /* no leader */,
        6 /* not the leader */,
        7 /* timed out */,
        8 /* not available */,
        9 /* replica not available */,
        13 /* network */,
        19 /* not enough */,
        20 /* not enough after append */,
        56 /* storage */,
        74 /* fenced epoch */,
        75 /* unknown epoch */,
        76 /* unsupported epoch */,
        78 /* not at this follower yet */,
        100 /* unknown topic id */
    };
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (codes[i] == error) return true;
    return false;
}

bool kafka_may_repeat_at_coordinator(int16_t error)
{
    return kafka_may_repeat(error) || error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS ||
           error == KAFKA_COORDINATOR_NOT_AVAILABLE || error == KAFKA_NOT_COORDINATOR ||
           error == KAFKA_CONCURRENT_TRANSACTIONS;
}

void kafka_finder_init(struct kafka_finder *f, struct kafka *k, const char *topic,
                       int32_t partition)
{
    *f = (struct kafka_finder){ .kafka = k, .partition = partition };
    f->place.leader = -1;
    snprintf(f->topic, sizeof f->topic, "%s", topic);
    f->ask_at = (size_t)sim_random(k->sim, k->brokers_n);
}

bool kafka_finder_knows(const struct kafka_finder *f)
{
    return f->place.leader >= 0 && kafka_at(f->kafka, f->place.leader) != SIZE_MAX;
}

void kafka_finder_ask(struct kafka_finder *f, struct kafka_request *r,
                      void (*cb)(struct kafka_request *r, enum status result, struct reader *body))
{
    struct writer w;
    f->ask_at = (f->ask_at + 1) % f->kafka->brokers_n;
    kafka_begin(f->kafka, r, f->ask_at, API_METADATA, &w);
    kafka_metadata_encode(&w, r->version, f->topic);
    kafka_send(r, &w, KAFKA_ANSWER_MS, cb);
}

/* What an answer said of the leader, if that is news. */
void kafka_finder_hint(struct kafka_finder *f, int32_t leader, int32_t epoch)
{
    struct kafka_place *p = &f->place;
    if (leader >= 0 && epoch > p->epoch && kafka_at(f->kafka, leader) != SIZE_MAX) {
        p->leader = leader;
        p->epoch = epoch;
    } else {
        p->leader = -1;
    }
}

/* ---- admin calls ---- */

/* One at a time; the test waits for it. */
struct admin {
    struct kafka_request request;
    bool is_done;
    struct buf *body; /* NULL: no answer */
};

static void on_admin(struct kafka_request *r, enum status result, struct reader *body)
{
    struct admin *a = CONTAINER_OF(r, struct admin, request);
    a->is_done = true;
    if (result == STATUS_OK) a->body = buf_copy(NULL, read_rest(body));
}

/* The answer's body, at the version asked; NULL: none. One reference is the caller's. */
static struct buf *admin_ask(struct kafka *k, struct admin *a, struct writer *w,
                             uint64_t timeout_ms)
{
    kafka_send(&a->request, w, timeout_ms, on_admin);
    while (!a->is_done) sim_run_for(k->sim, 1);
    return a->body;
}

/* What a person wants of a topic. */
struct order {
    int16_t key;
    const char *topic;
    int32_t partitions;
    int16_t replication;
    const char *const *settings; /* may be NULL */
};

static void create_encode(const struct order *o, struct writer *w, int16_t version,
                          int32_t timeout_ms)
{
    struct create_topics_config configs[8];
    struct create_topics_request q;
    struct create_topics_topic t;
    create_topics_request_init(&q);
    create_topics_topic_init(&t);
    t.name = slice_of_text(o->topic);
    t.num_partitions = o->partitions;
    t.replication_factor = o->replication;
    t.configs.at = configs;
    for (const char *const *at = o->settings; at != NULL && *at != NULL; at += 2) {
        ASSERT(t.configs.n < sizeof configs / sizeof *configs);
        configs[t.configs.n++] =
            (struct create_topics_config){ slice_of_text(at[0]), slice_of_text(at[1]) };
    }
    q.topics = (struct create_topics_topic_array){ .at = &t, .n = 1 };
    q.timeout_ms = timeout_ms;
    create_topics_request_encode(w, version, &q);
}

static void grow_encode(const struct order *o, struct writer *w, int16_t version,
                        int32_t timeout_ms)
{
    struct create_partitions_request q;
    struct create_partitions_topic t;
    create_partitions_request_init(&q);
    create_partitions_topic_init(&t);
    t.name = slice_of_text(o->topic);
    t.count = o->partitions;
    t.assignments.is_null = true;
    q.topics = (struct create_partitions_topic_array){ .at = &t, .n = 1 };
    q.timeout_ms = timeout_ms;
    create_partitions_request_encode(w, version, &q);
}

static void delete_encode(const struct order *o, struct writer *w, int16_t version,
                          int32_t timeout_ms)
{
    struct delete_topics_request q;
    struct delete_topics_topic t;
    delete_topics_request_init(&q);
    delete_topics_topic_init(&t);
    t.name = slice_of_text(o->topic);
    q.topics = (struct delete_topics_topic_array){ .at = &t, .n = 1 };
    q.timeout_ms = timeout_ms;
    delete_topics_request_encode(w, version, &q);
}

static void order_encode(const struct order *o, struct writer *w, int16_t version,
                         int32_t timeout_ms)
{
    switch (o->key) {
    case API_CREATE_TOPICS: create_encode(o, w, version, timeout_ms); return;
    case API_CREATE_PARTITIONS: grow_encode(o, w, version, timeout_ms); return;
    case API_DELETE_TOPICS: delete_encode(o, w, version, timeout_ms); return;
    default: UNREACHABLE();
    }
}

struct verdict_of_order {
    int16_t error;
    struct slice text;
    uint32_t n;
};

static struct verdict_of_order order_decode(const struct order *o, struct reader *rd,
                                            int16_t version, struct arena *arena)
{
    if (o->key == API_CREATE_TOPICS) {
        struct create_topics_response a;
        create_topics_response_decode(rd, version, arena, &a);
        if (!reader_ok(rd) || a.topics.n != 1) return (struct verdict_of_order){ .n = 0 };
        return (struct verdict_of_order){ a.topics.at->error_code, a.topics.at->error_message, 1 };
    }
    if (o->key == API_CREATE_PARTITIONS) {
        struct create_partitions_response a;
        create_partitions_response_decode(rd, version, arena, &a);
        if (!reader_ok(rd) || a.results.n != 1) return (struct verdict_of_order){ .n = 0 };
        return (struct verdict_of_order){ a.results.at->error_code, a.results.at->error_message,
                                          1 };
    }
    struct delete_topics_response a;
    delete_topics_response_decode(rd, version, arena, &a);
    if (!reader_ok(rd) || a.topics.n != 1) return (struct verdict_of_order){ .n = 0 };
    return (struct verdict_of_order){ a.topics.at->error_code, a.topics.at->error_message, 1 };
}

static int16_t order_read(struct kafka *k, const struct order *o, struct buf *body, int16_t version,
                          char text[256])
{
    struct reader rd = reader_of(buf_slice(body));
    struct arena arena;
    arena_init(&arena, MIB(1));
    struct verdict_of_order v = order_decode(o, &rd, version, &arena);
    if (reader_done(&rd) != STATUS_OK || v.n != 1)
        kafka_fail(k, "the answer to an order for %s does not decode", o->topic);
    if (text != NULL) slice_to_text(v.text, text, 256);
    arena_close(&arena);
    return v.error;
}

/* Broker after broker, until one answers. */
static int16_t order_send(struct kafka *k, const struct order *o, uint64_t timeout_ms,
                          char text[256])
{
    uint64_t end_ms = sim_now_ms(k->sim) + timeout_ms;
    for (size_t at = 0; sim_now_ms(k->sim) < end_ms; at = (at + 1) % k->brokers_n) {
        struct admin a = { .is_done = false };
        struct writer w;
        uint64_t left_ms = end_ms - sim_now_ms(k->sim);
        kafka_begin(k, &a.request, at, o->key, &w);
        order_encode(o, &w, a.request.version, (int32_t)left_ms);
        struct buf *body = admin_ask(k, &a, &w, left_ms + 2000);
        if (body == NULL) {
            k->unanswered++;
            sim_run_for(k->sim, 50);
            continue;
        }
        int16_t error = order_read(k, o, body, a.request.version, text);
        buf_unref(body);
        return error;
    }
    return KAFKA_NO_ANSWER;
}

int16_t kafka_create_topic(struct kafka *k, const char *topic, int32_t partitions,
                           int16_t replication, uint64_t timeout_ms, char text[256])
{
    struct order o = { API_CREATE_TOPICS, topic, partitions, replication, NULL };
    return order_send(k, &o, timeout_ms, text);
}

int16_t kafka_create_compacted(struct kafka *k, const char *topic, uint64_t timeout_ms,
                               char text[256])
{
    static const char *const settings[] = {
        "cleanup.policy",
        "compact",
        "segment.ms",
        "500",
        "max.compaction.lag.ms",
        "5000", /* so that a leader does not wait for a lost follower */
        "min.cleanable.dirty.ratio",
        "0.01",
        NULL,
    };
    return kafka_create_configured(k, topic, 1, settings, timeout_ms, text);
}

int16_t kafka_create_configured(struct kafka *k, const char *topic, int32_t partitions,
                                const char *const *settings, uint64_t timeout_ms, char text[256])
{
    struct order o = { API_CREATE_TOPICS, topic, partitions, -1, settings };
    return order_send(k, &o, timeout_ms, text);
}

int16_t kafka_grow_topic(struct kafka *k, const char *topic, int32_t partitions,
                         uint64_t timeout_ms, char text[256])
{
    struct order o = { API_CREATE_PARTITIONS, topic, partitions, 0, NULL };
    return order_send(k, &o, timeout_ms, text);
}

int16_t kafka_delete_topic(struct kafka *k, const char *topic, uint64_t timeout_ms, char text[256])
{
    struct order o = { API_DELETE_TOPICS, topic, 0, 0, NULL };
    return order_send(k, &o, timeout_ms, text);
}

struct sim_process *kafka_process(const struct kafka *k)
{
    return k->process;
}

uint64_t kafka_unanswered(const struct kafka *k)
{
    return k->unanswered;
}

bool kafka_knows_topic(struct kafka *k, int broker, const char *topic)
{
    struct kafka_broker *b = broker_find(k, broker);
    if (b == NULL) kafka_fail(k, "this client has not heard of broker %d", broker);
    struct admin a = { .is_done = false };
    struct kafka_place place;
    struct writer w;
    kafka_begin(k, &a.request, (size_t)(b - k->brokers), API_METADATA, &w);
    kafka_metadata_encode(&w, a.request.version, topic);
    struct buf *body = admin_ask(k, &a, &w, 2000);
    if (body == NULL) return false;
    struct reader rd = reader_of(buf_slice(body));
    kafka_metadata_read(k, &rd, a.request.version, 0, &place);
    buf_unref(body);
    return place.error != 3 && place.error != KAFKA_NO_ANSWER;
}

/* ---- producer ids ---- */

void kafka_init_producer_encode(struct writer *w, int16_t version)
{
    struct init_producer_id_request q;
    init_producer_id_request_init(&q);
    q.transactional_id = SLICE_NULL;
    q.transaction_timeout_ms = 60000;
    q.producer_id = -1;
    q.producer_epoch = -1;
    init_producer_id_request_encode(w, version, &q);
}

/* P4: of two producers with one id, the batches of one are taken for repeats of the other's. */
static void no_producer_id_is_given_twice(struct kafka *k, int64_t id)
{
    for (size_t i = 0; i < k->producer_ids_n; i++)
        if ((uint32_t)k->producer_ids[i] == (uint32_t)id) /* the upper half is random */
            kafka_fail(k, "producer id %lld is given twice", (long long)id);
    k->producer_ids = reallocarray(k->producer_ids, k->producer_ids_n + 1, sizeof id);
    ASSERT(k->producer_ids != NULL);
    k->producer_ids[k->producer_ids_n++] = id;
}

int16_t kafka_init_producer_read(struct kafka *k, struct reader *body, int16_t version,
                                 int64_t *producer_id, int16_t *epoch)
{
    struct init_producer_id_response a;
    struct arena arena;
    arena_init(&arena, KIB(64));
    init_producer_id_response_decode(body, version, &arena, &a);
    if (reader_done(body) != STATUS_OK) kafka_fail(k, "InitProducerId does not decode");
    if (a.error_code == 0) no_producer_id_is_given_twice(k, a.producer_id);
    arena_close(&arena);
    *producer_id = a.producer_id;
    *epoch = a.producer_epoch;
    return a.error_code;
}

int64_t kafka_init_producer(struct kafka *k, uint64_t max_ms)
{
    uint64_t end_ms = sim_now_ms(k->sim) + max_ms;
    for (size_t at = 0; sim_now_ms(k->sim) < end_ms; at = (at + 1) % k->brokers_n) {
        struct admin a = { .is_done = false };
        struct writer w;
        int64_t id = -1;
        int16_t epoch = -1, error = -1;
        kafka_begin(k, &a.request, at, API_INIT_PRODUCER_ID, &w);
        kafka_init_producer_encode(&w, a.request.version);
        struct buf *body = admin_ask(k, &a, &w, 2000);
        if (body != NULL) {
            struct reader rd = reader_of(buf_slice(body));
            error = kafka_init_producer_read(k, &rd, a.request.version, &id, &epoch);
            buf_unref(body);
        }
        if (error == 0) return id;
        sim_run_for(k->sim, 50);
    }
    return -1;
}
