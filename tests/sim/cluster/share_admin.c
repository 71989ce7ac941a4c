#include "tests/sim/cluster/share_admin.h"

#include "broker/broker.h"
#include "broker/coordinator/leader_channel.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/record.h"

enum { TIMEOUT_MS = 30000, SETTINGS_MAX = 16 };

struct answer {
    struct kafka_request request;
    bool is_done;
    struct buf *body; /* NULL: the request failed */
};

static void on_answer(struct kafka_request *r, enum status result, struct reader *body)
{
    struct answer *a = CONTAINER_OF(r, struct answer, request);
    a->is_done = true;
    if (result == STATUS_OK) a->body = buf_copy(NULL, read_rest(body));
}

static void ask(struct answer *a, struct writer *take_w)
{
    kafka_send(&a->request, take_w, TIMEOUT_MS, on_answer);
    while (!a->is_done) sim_run_for(a->request.kafka->sim, 1);
}

static int living_broker(struct kafka *k)
{
    for (int n = 1; n <= flotilla_brokers(k->f); n++)
        if (flotilla_broker(k->f, n) != NULL) return n;
    kafka_fail(k, "no broker is alive");
}

/* ---- settings ---- */

struct propagation {
    struct flotilla *f;
    uint64_t before_version;
};

static uint64_t newest_version(struct flotilla *f)
{
    uint64_t newest = 0;
    for (int n = 1; n <= flotilla_brokers(f); n++) {
        const struct broker *b = flotilla_broker(f, n);
        if (b != NULL && cluster_version(b->cluster) > newest) newest = cluster_version(b->cluster);
    }
    return newest;
}

static bool has_propagated(void *arg)
{
    const struct propagation *p = arg;
    uint64_t newest = newest_version(p->f);
    for (int n = 1; n <= flotilla_brokers(p->f); n++) {
        const struct broker *b = flotilla_broker(p->f, n);
        if (b != NULL && cluster_version(b->cluster) != newest) return false;
    }
    return newest > p->before_version;
}

static void configure(struct kafka *k, int8_t type, const char *name, const char *const *settings)
{
    struct incremental_alter_configs_config configs[SETTINGS_MAX];
    struct incremental_alter_configs_resource resource = { .type = type,
                                                           .name = slice_of_text(name),
                                                           .configs.at = configs };
    for (; settings[0] != NULL; settings += 2) {
        ASSERT(resource.configs.n < SETTINGS_MAX);
        configs[resource.configs.n++] =
            (struct incremental_alter_configs_config){ .name = slice_of_text(settings[0]),
                                                       .value = slice_of_text(settings[1]) };
    }
    struct propagation propagation = { k->f, newest_version(k->f) };
    struct incremental_alter_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct answer a = { 0 };
    struct writer w;
    kafka_begin(k, &a.request, (size_t)living_broker(k) - 1, API_INCREMENTAL_ALTER_CONFIGS, &w);
    incremental_alter_configs_request_encode(&w, a.request.version, &q);
    ask(&a, &w);
    if (a.body == NULL) kafka_fail(k, "IncrementalAlterConfigs gets no response");
    struct arena arena;
    struct incremental_alter_configs_response response;
    struct reader r = reader_of(buf_slice(a.body));
    arena_init(&arena, KIB(64));
    incremental_alter_configs_response_decode(&r, a.request.version, &arena, &response);
    if (!reader_ok(&r) || response.responses.n != 1 || response.responses.at->error_code != 0)
        kafka_fail(k, "the settings of %s are refused", name);
    arena_close(&arena);
    buf_unref(a.body);
    flotilla_run(k->f, 100);
    if (!flotilla_run_until(k->f, has_propagated, &propagation, TIMEOUT_MS))
        kafka_fail(k, "the settings of %s do not reach every broker", name);
}

void share_admin_configure_group(struct kafka *k, const char *group, const char *const *settings)
{
    configure(k, CONFIG_RESOURCE_GROUP, group, settings);
}

void share_admin_configure_topic(struct kafka *k, const char *topic, const char *const *settings)
{
    configure(k, CONFIG_RESOURCE_TOPIC, topic, settings);
}

struct uuid share_admin_topic_id(struct kafka *k, const char *topic)
{
    for (int waited_ms = 0; waited_ms < TIMEOUT_MS; waited_ms += 10) {
        const struct cluster_topic *t =
            cluster_topic_by_name(flotilla_broker(k->f, living_broker(k))->cluster,
                                  slice_of_text(topic));
        if (t != NULL) return t->topic_id;
        flotilla_run(k->f, 10);
    }
    kafka_fail(k, "there is no topic %s", topic);
}

/* ---- calls to a partition's leader ---- */

struct pending_call {
    struct leader_call call;
    struct leader_channel *channel;
    struct buf *body;
    bool is_done;
    enum kafka_error error;
    struct share_reply reply;
};

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct pending_call *p = CONTAINER_OF(call, struct pending_call, call);
    struct reader r = reader_of(reply);
    struct arena arena;
    arena_init(&arena, MIB(1));
    share_reply_decode(&r, 0, &arena, &p->reply);
    arena_close(&arena);
    p->reply.records = (struct share_pending_record_array){ 0 };
    p->error = error;
    p->is_done = true;
}

static void start_call(void *arg)
{
    struct pending_call *p = arg;
    leader_call_start(p->channel, &p->call, p->body);
}

int16_t share_admin_call(struct kafka *k, const char *topic, int32_t partition,
                         const struct share_call *call, struct share_reply *reply)
{
    struct uuid topic_id = share_admin_topic_id(k, topic);
    int broker = living_broker(k);
    struct writer w;
    writer_init(&w, NULL);
    share_call_encode(&w, 0, call);
    struct pending_call p = {
        .call = { .kind = LEADER_CALL_SHARE,
                  .topic_id = topic_id,
                  .partition = partition,
                  .timeout_ms = TIMEOUT_MS,
                  .cb = on_reply },
        .channel = flotilla_broker(k->f, broker)->leader_channel,
        .body = writer_finish_buf(&w),
    };
    if (!sim_process_call(flotilla_process(k->f, BROKER(broker)), start_call, &p))
        kafka_fail(k, "broker %d died while it called a leader", broker);
    while (!p.is_done) sim_run_for(k->sim, 1);
    if (reply != NULL) *reply = p.reply;
    return (int16_t)p.error;
}

void share_admin_delay_commits(struct kafka *k, uint64_t delay_ms)
{
    for (int n = 1; n <= flotilla_brokers(k->f); n++) {
        struct sim_disk *d = flotilla_disk(k->f, BROKER(n));
        if (delay_ms > 0)
            sim_disk_fail_always(d, SIM_OP_SYNC | SIM_OP_SYNCFS, NULL, SIM_FAULT_HANG, delay_ms);
        else
            sim_disk_heal(d);
    }
}

/* ---- reading ---- */

struct reading {
    void (*each)(void *arg, const struct record *r);
    void *arg;
    int64_t offset, end_offset; /* the end is -1 until a leader has named it */
};

static void take_fetched(struct reading *reading, const struct buf *body, int16_t version)
{
    struct arena arena;
    struct fetch_response response;
    struct reader r = reader_of(buf_slice(body));
    arena_init(&arena, MIB(1));
    fetch_response_decode(&r, version, &arena, &response);
    ASSERT(reader_ok(&r) && response.topics.n == 1);
    const struct fetch_partition_result *result = response.topics.at->partitions.at;
    if (result->error_code == KAFKA_NONE && reading->end_offset < 0)
        reading->end_offset = result->high_watermark;
    struct record_batch b;
    for (struct slice rest = records_piece(&result->records).slice;
         record_batch_view(rest, &b) == STATUS_OK;
         rest = slice_of(rest.at + b.bytes.n, rest.n - b.bytes.n)) {
        struct record_iterator it;
        record_iterator_init(&it, &b, b.records);
        for (struct record record; record_next(&it, &record);) reading->each(reading->arg, &record);
        ASSERT(it.status == STATUS_OK);
        reading->offset = record_batch_offset_end(&b);
    }
    arena_close(&arena);
}

void share_admin_read(struct kafka *k, const char *topic, int32_t partition,
                      void (*each)(void *arg, const struct record *r), void *arg)
{
    (void)share_admin_read_from(k, topic, partition, 0, each, arg);
}

int64_t share_admin_read_from(struct kafka *k, const char *topic, int32_t partition, int64_t offset,
                              void (*each)(void *arg, const struct record *r), void *arg)
{
    enum { VERSION = 12 };
    struct reading reading = { .each = each, .arg = arg, .offset = offset, .end_offset = -1 };
    uint64_t deadline_ms = sim_now_ms(k->sim) + TIMEOUT_MS;
    while (reading.end_offset < 0 || reading.offset < reading.end_offset) {
        if (sim_now_ms(k->sim) > deadline_ms) kafka_fail(k, "%s is not readable", topic);
        flotilla_run(k->f, 10);
        int leader = flotilla_partition_leader(k->f, topic, partition);
        if (leader == 0) continue;
        struct fetch_partition wanted;
        fetch_partition_init(&wanted);
        wanted.index = partition;
        wanted.fetch_offset = reading.offset;
        wanted.max_bytes = 1 << 20;
        struct fetch_topic t = { .name = slice_of_text(topic),
                                 .partitions = { .at = &wanted, .n = 1 } };
        struct fetch_request q;
        fetch_request_init(&q);
        q.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
        struct answer a = { 0 };
        struct writer w;
        kafka_begin_as(k, &a.request, (size_t)leader - 1, API_FETCH, VERSION, &w);
        fetch_request_encode(&w, VERSION, &q);
        ask(&a, &w);
        if (a.body != NULL) take_fetched(&reading, a.body, VERSION);
        if (reading.offset > wanted.fetch_offset) deadline_ms = sim_now_ms(k->sim) + TIMEOUT_MS;
        buf_unref(a.body);
    }
    return reading.offset;
}

const char *share_admin_header(const struct record *r, const char *key, char out[64])
{
    struct reader headers = reader_of(r->headers);
    out[0] = '\0';
    for (struct record_header h; record_header_next(&headers, &h);)
        if (slice_equal_text(h.key, key)) slice_to_text(h.value, out, 64);
    return out;
}
