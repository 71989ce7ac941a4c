#include "tests/sim/cluster/scripted_source.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/bytes.h"
#include "proto/gen/api.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/fetch.h"
#include "proto/gen/list_offsets.h"
#include "proto/gen/metadata.h"
#include "proto/gen/offset_for_leader_epoch.h"
#include "proto/gen/sasl_authenticate.h"
#include "proto/gen/sasl_handshake.h"
#include "proto/header.h"
#include "proto/kafka_error.h"
#include "proto/record_batch.h"
#include "tests/sim/cluster/sim_identity.h"

enum { NODE_ID = 1, PORT = 9092, IDLE_WAIT_MS = 100, EARLIEST_TIMESTAMP = -2 };

struct connection {
    struct scripted_source *source;
    struct list node;
    struct env_stream *stream;
    uint8_t input[8192];
    size_t input_n;
    uint64_t token_expiry_ms; /* 0 without a token */
    struct buf *delayed;      /* the response to a Fetch that found nothing */
    struct env_timer delay;
};

struct exchange {
    struct scripted_source *source;
    struct connection *connection;
    int16_t version;
    struct reader request;
    struct writer response;
    struct arena arena;
    bool is_delayed, is_oversized;
};

/* ---- the APIs ---- */

static void serve_metadata(struct exchange *x)
{
    int32_t node_id = NODE_ID;
    struct metadata_broker broker = { NODE_ID, slice_of_text("scripted"), PORT, SLICE_NULL };
    struct metadata_partition_result partition = { .leader_id = NODE_ID,
                                                   .leader_epoch = x->source->epoch,
                                                   .replica_nodes = { .at = &node_id, .n = 1 },
                                                   .isr_nodes = { .at = &node_id, .n = 1 } };
    struct metadata_topic_result topic = { .name = slice_of_text("t"),
                                           .partitions = { .at = &partition, .n = 1 } };
    struct metadata_response a = { .brokers = { .at = &broker, .n = 1 },
                                   .cluster_id = slice_of_text(x->source->cluster_id),
                                   .topics = { .at = &topic, .n = 1 } };
    metadata_response_encode(&x->response, x->version, &a);
}

static void serve_configs(struct exchange *x)
{
    struct describe_configs_config configs[] = {
        { .name = slice_of_text("cleanup.policy"),
          .value = slice_of_text(x->source->cleanup_policy) },
        { .name = slice_of_text("delete.retention.ms"),
          .value = slice_of_text(x->source->delete_retention_ms) },
        { .name = slice_of_text("segment.ms"), .value = slice_of_text("2000") },
    };
    struct describe_configs_result result = { .type = 2,
                                              .name = slice_of_text("t"),
                                              .configs = { .at = configs, .n = 3 } };
    struct describe_configs_response a = { .results = { .at = &result, .n = 1 } };
    describe_configs_response_encode(&x->response, x->version, &a);
}

static int64_t offset_for(const struct scripted_source *s, int64_t timestamp)
{
    if (timestamp < 0) return timestamp == EARLIEST_TIMESTAMP ? s->start_offset : s->end_offset;
    for (size_t i = 0; i < s->log.n; i++) {
        struct record_batch b;
        if (record_batch_view(buf_slice(s->log.at[i].bytes), &b) == STATUS_OK &&
            b.max_timestamp_ms >= timestamp)
            return s->log.at[i].base_offset;
    }
    return -1;
}

static void serve_offsets(struct exchange *x)
{
    struct list_offsets_request q;
    list_offsets_request_decode(&x->request, x->version, &x->arena, &q);
    struct list_offsets_partition_result partition = {
        .offset = offset_for(x->source, q.topics.at->partitions.at->timestamp),
        .leader_epoch = x->source->epoch,
    };
    struct list_offsets_topic_result topic = { slice_of_text("t"), { .at = &partition, .n = 1 } };
    struct list_offsets_response a = { .topics = { .at = &topic, .n = 1 } };
    list_offsets_response_encode(&x->response, x->version, &a);
}

static struct offset_for_leader_epoch_partition_result end_of_epoch(const struct scripted_source *s,
                                                                    int32_t epoch)
{
    struct offset_for_leader_epoch_partition_result r = { .leader_epoch = epoch,
                                                          .end_offset = s->end_offset };
    if (epoch > s->epoch) r.end_offset = r.leader_epoch = -1;
    for (size_t i = 0; epoch < s->epoch && i < s->log.n; i++) {
        if (s->log.at[i].epoch > epoch) {
            r.end_offset = s->log.at[i].base_offset;
            break;
        }
        r.leader_epoch = s->log.at[i].epoch;
    }
    return r;
}

static void serve_epoch(struct exchange *x)
{
    struct offset_for_leader_epoch_request q;
    offset_for_leader_epoch_request_decode(&x->request, x->version, &x->arena, &q);
    struct offset_for_leader_epoch_partition_result partition =
        end_of_epoch(x->source, q.topics.at->partitions.at->leader_epoch);
    struct offset_for_leader_epoch_topic_result topic = { slice_of_text("t"),
                                                          { .at = &partition, .n = 1 } };
    struct offset_for_leader_epoch_response a = { .topics = { .at = &topic, .n = 1 } };
    offset_for_leader_epoch_response_encode(&x->response, x->version, &a);
}

static int16_t fetch_error(const struct scripted_source *s, const struct fetch_partition *p)
{
    if (s->fetch_error != 0) return s->fetch_error;
    if (p->current_leader_epoch != s->epoch) return KAFKA_FENCED_LEADER_EPOCH;
    bool is_in_range = p->fetch_offset >= s->start_offset && p->fetch_offset <= s->end_offset;
    return is_in_range ? KAFKA_NONE : KAFKA_OFFSET_OUT_OF_RANGE;
}

static void serve_fetch(struct exchange *x)
{
    const struct scripted_source *s = x->source;
    struct fetch_request q;
    struct fetch_partition_result partition;
    fetch_request_decode(&x->request, x->version, &x->arena, &q);
    /* This source opens no session, but a corrupted response can name one. */
    if (q.session_epoch > 0) {
        struct fetch_response unknown = { .error_code = KAFKA_FETCH_SESSION_ID_NOT_FOUND };
        fetch_response_encode(&x->response, x->version, &unknown);
        return;
    }
    const struct fetch_partition *p = q.topics.at->partitions.at;
    struct piece *pieces = arena_array(&x->arena, s->log.n + 1, sizeof *pieces);
    fetch_partition_result_init(&partition);
    partition.error_code = fetch_error(s, p);
    partition.high_watermark = partition.last_stable_offset = s->end_offset;
    partition.log_start_offset = s->start_offset;
    partition.records.at = pieces;
    for (size_t i = 0; partition.error_code == 0 && i < s->log.n; i++) {
        const struct scripted_batch *b = &s->log.at[i];
        if (b->end_offset <= p->fetch_offset) continue;
        if (b->base_offset == s->oversized_offset) {
            x->is_oversized = partition.records.n == 0;
            break;
        }
        pieces[partition.records.n++] = (struct piece){ b->bytes, buf_slice(b->bytes) };
    }
    if (partition.records.n > 0 && q.max_wait_ms < s->remote_read_ms) {
        x->source->interrupted_reads++;
        partition.records.n = 0;
    }
    x->is_delayed = partition.error_code == 0 && partition.records.n == 0;
    struct fetch_topic_result topic = { .name = slice_of_text("t"),
                                        .partitions = { .at = &partition, .n = 1 } };
    struct fetch_response a = { .topics = { .at = &topic, .n = 1 } };
    fetch_response_encode(&x->response, x->version, &a);
}

static void serve_handshake(struct exchange *x)
{
    struct slice plain = slice_of_text("PLAIN");
    struct sasl_handshake_response a = { .mechanisms = { .at = &plain, .n = 1 } };
    sasl_handshake_response_encode(&x->response, x->version, &a);
}

static uint64_t now_ms(const struct scripted_source *s)
{
    return sim_now_ms(sim_process_sim(s->process));
}

static void serve_login(struct exchange *x)
{
    struct sasl_authenticate_request q;
    struct sasl_authenticate_response a;
    sasl_authenticate_request_decode(&x->request, x->version, &x->arena, &q);
    sasl_authenticate_response_init(&a);
    struct slice wanted = slice_of_text(x->source->password), given = q.auth_bytes;
    uint64_t expiry_ms = x->connection->token_expiry_ms = sim_identity_token_expiry_ms(given);
    if (expiry_ms != 0) {
        a.session_lifetime_ms = (int64_t)(expiry_ms - now_ms(x->source));
    } else if (given.n < wanted.n ||
               memcmp(given.at + given.n - wanted.n, wanted.at, wanted.n) != 0) {
        a.error_code = KAFKA_SASL_AUTHENTICATION_FAILED;
        a.error_message = slice_of_text("Invalid username or password");
    }
    sasl_authenticate_response_encode(&x->response, x->version, &a);
}

static void serve_versions(struct exchange *x);

static const struct {
    int16_t key, version;
    void (*serve)(struct exchange *x);
} apis[] = {
    { API_FETCH, 11, serve_fetch },
    { API_LIST_OFFSETS, 5, serve_offsets },
    { API_METADATA, 9, serve_metadata },
    { API_OFFSET_FOR_LEADER_EPOCH, 3, serve_epoch },
    { API_API_VERSIONS, 0, serve_versions },
    { API_DESCRIBE_CONFIGS, 2, serve_configs },
    { API_SASL_HANDSHAKE, 1, serve_handshake },
    { API_SASL_AUTHENTICATE, 1, serve_login },
};
enum { APIS = sizeof apis / sizeof *apis };

static void serve_versions(struct exchange *x)
{
    struct api_versions_api_key keys[APIS];
    struct api_versions_response a;
    for (size_t i = 0; i < APIS; i++)
        keys[i] = (struct api_versions_api_key){ apis[i].key, 0, apis[i].version };
    api_versions_response_init(&a);
    a.api_keys = (struct api_versions_api_key_array){ .at = keys, .n = APIS };
    api_versions_response_encode(&x->response, x->version, &a);
}

/* ---- connections ---- */

struct output {
    struct env_write write;
    struct buf *frame;
};

static void on_written(struct env_write *w, enum status result)
{
    struct output *o = CONTAINER_OF(w, struct output, write);
    buf_unref(o->frame);
    free(o);
}

static void send_frame(struct connection *c, struct buf *take_frame)
{
    struct output *o = calloc(1, sizeof *o);
    ASSERT(o != NULL);
    o->frame = take_frame;
    struct slice bytes = buf_slice(take_frame);
    env_stream_write(c->stream, &o->write, &bytes, 1, on_written);
}

static void on_delay_over(struct env_timer *t)
{
    struct connection *c = CONTAINER_OF(t, struct connection, delay);
    send_frame(c, c->delayed);
    c->delayed = NULL;
}

static void serve(struct connection *c, struct slice frame)
{
    struct exchange x = { .source = c->source, .connection = c, .request = reader_of(frame) };
    struct request_header header;
    struct writer w;
    ASSERT(request_header_decode(&x.request, &header) == STATUS_OK && c->delayed == NULL);
    x.version = header.api_version;
    arena_init(&x.arena, SIZE_MAX);
    writer_init(&x.response, NULL);
    response_header_encode(&x.response, header.api_key, x.version, header.correlation_id);
    for (size_t i = 0; i < APIS; i++)
        if (apis[i].key == header.api_key) apis[i].serve(&x);
    c->source->expired_requests +=
        c->token_expiry_ms != 0 && now_ms(c->source) >= c->token_expiry_ms;
    struct buf *body = writer_finish_buf(&x.response);
    ASSERT(body != NULL);
    if (header.api_key == c->source->corruption.api_key) {
        body->bytes[c->source->corruption.position % body->size_bytes] ^=
            c->source->corruption.mask;
        c->source->corruption.mask = 0;
    }
    writer_init(&w, NULL);
    write_int32(&w, x.is_oversized ? 100 << 20 : (int32_t)body->size_bytes);
    write_raw(&w, buf_slice(body));
    buf_unref(body);
    arena_close(&x.arena);
    if (!x.is_delayed) {
        send_frame(c, writer_finish_buf(&w));
        return;
    }
    c->delayed = writer_finish_buf(&w);
    env_timer_start(sim_process_env(c->source->process), &c->delay, IDLE_WAIT_MS, on_delay_over);
}

static struct env_room on_room(void *owner)
{
    struct connection *c = owner;
    return (struct env_room){ c->input + c->input_n, sizeof c->input - c->input_n };
}

static void on_read(void *owner, size_t n)
{
    struct connection *c = owner;
    c->input_n += n;
    while (c->input_n >= FRAME_LENGTH_BYTES) {
        size_t size = FRAME_LENGTH_BYTES + (size_t)frame_length(c->input);
        if (c->input_n < size) return;
        serve(c, slice_of(c->input + FRAME_LENGTH_BYTES, size - FRAME_LENGTH_BYTES));
        c->input_n -= size;
        memmove(c->input, c->input + size, c->input_n);
    }
}

static void on_end(void *owner, enum status why)
{
    struct connection *c = owner;
    env_timer_stop(sim_process_env(c->source->process), &c->delay);
    env_stream_close(c->stream);
    buf_unref(c->delayed);
    list_remove(&c->node);
    free(c);
}

static void on_accept(void *owner, struct env_stream *take_stream)
{
    static const struct env_stream_events events = { on_room, on_read, on_end };
    struct connection *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->source = owner;
    c->stream = take_stream;
    list_init(&c->node);
    list_push_back(&c->source->connections, &c->node);
    env_stream_own(take_stream, &events, c);
    env_stream_read_start(take_stream);
}

void scripted_source_disconnect(struct scripted_source *s)
{
    LIST_FOR_EACH_SAFE(node, &s->connections)
    {
        on_end(LIST_ENTRY(node, struct connection, node), STATUS_CLOSED);
    }
}

/* ---- the log ---- */

struct buf *scripted_source_append(struct scripted_source *s, int64_t offset,
                                   struct buf *take_batch)
{
    struct record_batch b;
    record_batch_stamp(take_batch, buf_slice(take_batch), offset, 0);
    bytes_put_u32(take_batch->bytes + BATCH_OVERHEAD_BYTES, (uint32_t)s->epoch); /* even -1 */
    ASSERT(record_batch_view(buf_slice(take_batch), &b) == STATUS_OK);
    s->end_offset = record_batch_offset_end(&b);
    ARRAY_APPEND(&s->log, (struct scripted_batch){ take_batch, offset, s->end_offset, s->epoch });
    return take_batch;
}

void scripted_source_truncate(struct scripted_source *s, int64_t end_offset)
{
    while (s->log.n > 0 && s->log.at[s->log.n - 1].end_offset > end_offset)
        buf_unref(s->log.at[--s->log.n].bytes);
    s->end_offset = end_offset;
}

struct scripted_source *scripted_source_new(struct sim *sim)
{
    struct scripted_source *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct scripted_source){ .cluster_id = "scripted",
                                   .password = "secret",
                                   .cleanup_policy = "delete",
                                   .delete_retention_ms = "86400000",
                                   .oversized_offset = -1 };
    s->process = sim_process_new(sim, "scripted", sim_disk_new(sim, NULL));
    list_init(&s->connections);
    ASSERT(env_listen(sim_process_env(s->process), &(struct env_address){ "0.0.0.0", PORT },
                      (struct env_listen_op){ .on_accept = on_accept, .owner = s },
                      &s->listener) == STATUS_OK);
    return s;
}

void scripted_source_free(struct scripted_source *s)
{
    env_listener_close(s->listener);
    scripted_source_disconnect(s);
    sim_run_for(sim_process_sim(s->process), 10);
    ASSERT(sim_process_exit(s->process) == 0);
    scripted_source_truncate(s, 0);
    ARRAY_FREE(&s->log);
    free(s);
}
