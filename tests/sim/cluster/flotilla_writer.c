/* A writer                                         and when it fails
 * 1 step: a producer id, a leader                  any broker is asked, then the next, every 50 ms
 * 2 step: a new batch, up to IN_FLIGHT ahead
 * 3 on_produced: acknowledged, with its offset     anything that can be repeated: no new batch until
 *                                                  all answers are in, then all that is not
 *                                                  acknowledged again, in order, to the leader that
 *                                                  the hint or Metadata names; the rest fails the test
 * Now and then a ListOffsets is pipelined behind a batch, and must see it.
 * Sequences are given once: so whatever happens each value is in the log at most once, and in order. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "proto/record.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

enum { IN_FLIGHT = 5, BATCH_RECORDS = 8, PRODUCE_MS = 3000, PROBE_EVERY = 16 };
enum { JAVA_REQUEST_TIMEOUT_MS = 30000 };

/* ---- writers ---- */

struct kafka_batch {
    struct list node; /* of its writer: not acknowledged yet, in order */
    struct kafka_request request;
    struct kafka_writer *writer;
    uint64_t number; /* its writer made so many before it */
    uint64_t first;
    uint32_t n;
    int32_t sequence;
    bool is_acked;
    bool is_probed; /* the writer's probe was sent right behind this attempt */
};

struct kafka_writer {
    struct list node;
    struct kafka *kafka;
    char name[KAFKA_NAME_SIZE];
    struct kafka_finder at;
    struct sim_range gap_ms;
    uint64_t rush_end_ms;
    uint64_t extra_timeout_ms;
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence_next;
    uint64_t value_next;
    uint64_t keys;  /* 0: one, its name */
    uint64_t kinds; /* 0: the records have no header */
    size_t padding_bytes_max;
    int64_t backdated_ms;
    struct list batches;
    size_t in_flight;
    struct kafka_request ask;
    struct kafka_request probe; /* the pipelined ListOffsets */
    int64_t probe_offset_min;   /* end of the batch before it, once that is acknowledged */
    uint64_t batches_made;
    struct env_timer timer;
    bool is_stopped, is_recovering, has_given_up;
    int64_t *offsets; /* by value; -1: not acknowledged */
    size_t offsets_n;
    int64_t end;
    uint64_t acked, repeats, last_ack_ms, longest_gap_ms;
};

static void step(struct kafka_writer *w);
static void on_step(struct env_timer *t);
static void on_producer_id(struct kafka_request *r, enum status result, struct reader *body);
static void on_place(struct kafka_request *r, enum status result, struct reader *body);
static void on_produced(struct kafka_request *r, enum status result, struct reader *body);

static void step_in(struct kafka_writer *w, uint64_t ms)
{
    if (w->kafka->is_ending || env_timer_is_running(&w->timer)) return;
    env_timer_start(w->kafka->env, &w->timer, ms, on_step);
}

static void on_step(struct env_timer *t)
{
    step(CONTAINER_OF(t, struct kafka_writer, timer));
}

struct kafka_writer *kafka_writer_new(struct kafka *k, const char *name, const char *topic,
                                      int32_t partition, struct sim_range gap_ms)
{
    struct kafka_writer *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    ASSERT(strlen(name) < sizeof w->name);
    w->kafka = k;
    strcpy(w->name, name);
    kafka_finder_init(&w->at, k, topic, partition);
    w->gap_ms = gap_ms;
    w->producer_id = -1;
    w->last_ack_ms = sim_now_ms(k->sim);
    list_init(&w->batches);
    list_init(&w->node);
    list_push_back(&k->writers, &w->node);
    step_in(w, 0);
    return w;
}

void kafka_writer_keys(struct kafka_writer *w, uint64_t keys)
{
    w->keys = keys;
}

void kafka_writer_label(struct kafka_writer *w, uint64_t kinds)
{
    w->kinds = kinds;
}

void kafka_writer_backdate(struct kafka_writer *w, int64_t by_ms)
{
    w->backdated_ms = by_ms;
}

void kafka_writer_pad(struct kafka_writer *w, size_t bytes_max)
{
    w->padding_bytes_max = bytes_max;
}

uint64_t kafka_writer_key(const struct kafka_writer *w, uint64_t value)
{
    return w->keys == 0 ? 0 : value % w->keys;
}

void kafka_writer_be_patient(struct kafka_writer *w)
{
    w->extra_timeout_ms = JAVA_REQUEST_TIMEOUT_MS - PRODUCE_MS;
}

void kafka_writer_rush(struct kafka_writer *w, uint64_t ms)
{
    w->rush_end_ms = sim_now_ms(w->kafka->sim) + ms;
    env_timer_stop(w->kafka->env, &w->timer);
    step_in(w, 0);
}

static uint64_t pause_ms(const struct kafka_writer *w)
{
    bool is_rushing = sim_now_ms(w->kafka->sim) < w->rush_end_ms;
    struct sim_range gap_ms = is_rushing ? (struct sim_range){ 2, 4 } : w->gap_ms;
    return gap_ms.min + sim_random(w->kafka->sim, gap_ms.max - gap_ms.min + 1);
}

void kafka_writer_stop(struct kafka_writer *w)
{
    w->is_stopped = true;
}

void kafka_writer_go_on(struct kafka_writer *w)
{
    w->is_stopped = false;
    w->last_ack_ms = sim_now_ms(w->kafka->sim);
    step_in(w, 0);
}

void kafka_writer_give_up(struct kafka_writer *w)
{
    w->has_given_up = true;
}

bool kafka_writer_is_idle(const struct kafka_writer *w)
{
    return list_is_empty(&w->batches);
}

uint64_t kafka_writer_acked(const struct kafka_writer *w)
{
    return w->acked;
}

uint64_t kafka_writer_repeats(const struct kafka_writer *w)
{
    return w->repeats;
}

uint64_t kafka_writer_longest_gap_ms(struct kafka_writer *w)
{
    uint64_t gap_ms = w->longest_gap_ms;
    w->longest_gap_ms = 0;
    return gap_ms;
}

bool kafka_writer_run(struct kafka_writer *w, uint64_t n, uint64_t max_ms)
{
    uint64_t goal = w->acked + n, end_ms = sim_now_ms(w->kafka->sim) + max_ms;
    while (w->acked < goal && sim_now_ms(w->kafka->sim) < end_ms) sim_run_for(w->kafka->sim, 5);
    return w->acked >= goal;
}

struct kafka *kafka_writer_client(const struct kafka_writer *w)
{
    return w->kafka;
}

const char *kafka_writer_name(const struct kafka_writer *w)
{
    return w->name;
}

uint64_t kafka_writer_written(const struct kafka_writer *w)
{
    return w->value_next;
}

int64_t kafka_writer_offset(const struct kafka_writer *w, uint64_t n)
{
    return w->offsets[n];
}

int64_t kafka_writer_end(const struct kafka_writer *w)
{
    return w->end;
}

/* ---- one batch ---- */

static struct buf *labeled_batch(const struct kafka_batch *b, struct record *records,
                                 struct record_batch_options options)
{
    struct writer all, header;
    writer_init(&all, NULL);
    for (uint32_t i = 0; i < b->n; i++) {
        char kind = (char)('0' + (b->first + i) % b->writer->kinds);
        writer_init(&header, NULL);
        record_header_encode(&header, slice_of_text("kind"), slice_of(&kind, 1));
        struct buf *headers = writer_finish_buf(&header);
        records[i].headers = buf_slice(headers);
        records[i].headers_n = 1;
        record_encode(&all, &records[i], records->timestamp_ms, i);
        buf_unref(headers);
    }
    struct buf *encoded = writer_finish_buf(&all);
    struct buf *batch = record_batch_around(NULL, buf_slice(encoded), b->n, records->timestamp_ms,
                                            records->timestamp_ms, options);
    buf_unref(encoded);
    return batch;
}

static struct buf *batch_bytes(const struct kafka_batch *b)
{
    const struct kafka_writer *w = b->writer;
    struct record records[BATCH_RECORDS];
    char values[BATCH_RECORDS][64], keys[BATCH_RECORDS][64];
    for (uint32_t i = 0; i < b->n; i++) {
        snprintf(values[i], sizeof values[i], "%s/%llu", w->name,
                 (unsigned long long)(b->first + i));
        snprintf(keys[i], sizeof keys[i], "%s-%llu", w->name,
                 (unsigned long long)kafka_writer_key(w, b->first + i));
        records[i] = (struct record){ .offset = i,
                                      .timestamp_ms = env_wall_ms(w->kafka->env) - w->backdated_ms,
                                      .key = slice_of_text(keys[i]),
                                      .value = slice_of_text(values[i]) };
    }
    size_t key_bytes = records[0].key.n + (b->first * 104729) % (w->padding_bytes_max + 1);
    uint8_t *key = memset(malloc(key_bytes), '.', key_bytes);
    records[0].key = slice_of(memcpy(key, keys[0], records[0].key.n), key_bytes);
    struct record_batch_options options = { .producer_id = w->producer_id,
                                            .producer_epoch = w->epoch,
                                            .base_sequence = b->sequence };
    struct buf *batch = w->kinds > 0 ? labeled_batch(b, records, options)
                                     : record_batch_new(NULL, records, b->n, options);
    free(key);
    return batch;
}

static void batch_send(struct kafka_batch *b)
{
    struct kafka_writer *w = b->writer;
    struct writer out;
    struct buf *bytes = batch_bytes(b);
    struct piece piece = { bytes, buf_slice(bytes) };
    struct produce_request q;
    struct produce_topic t;
    struct produce_partition p;
    produce_request_init(&q);
    produce_topic_init(&t);
    produce_partition_init(&p);
    p.index = w->at.partition;
    p.records = records_of(&piece);
    t.topic_id = w->at.place.topic_id;
    t.partitions = (struct produce_partition_array){ .at = &p, .n = 1 };
    q.transactional_id = SLICE_NULL;
    q.acks = -1;
    q.timeout_ms = (int32_t)(PRODUCE_MS + w->extra_timeout_ms);
    q.topics = (struct produce_topic_array){ .at = &t, .n = 1 };
    kafka_begin(w->kafka, &b->request, kafka_at(w->kafka, w->at.place.leader), API_PRODUCE, &out);
    produce_request_encode(&out, b->request.version, &q);
    buf_unref(bytes);
    b->is_probed = false;
    w->in_flight++;
    kafka_send(&b->request, &out, KAFKA_ANSWER_MS + w->extra_timeout_ms, on_produced);
}

/* Invariant: a request observes the effects of all earlier ones on its connection. */
static void on_probed(struct kafka_request *r, enum status result, struct reader *body)
{
    struct kafka_writer *w = CONTAINER_OF(r, struct kafka_writer, probe);
    int64_t end;
    if (w->kafka->is_ending || w->has_given_up || result != STATUS_OK) return;
    if (kafka_list_offsets_read(w->kafka, body, r->version, &end) == 0 && end < w->probe_offset_min)
        kafka_fail(w->kafka, "%s: ListOffsets returns %lld behind a Produce that ends at %lld",
                   w->name, (long long)end, (long long)w->probe_offset_min);
}

static void probe_behind(struct kafka_batch *b)
{
    struct kafka_writer *w = b->writer;
    struct writer out;
    LIST_FOR_EACH(node, &w->batches)
    LIST_ENTRY(node, struct kafka_batch, node)->is_probed = node == &b->node;
    w->probe_offset_min = 0;
    kafka_begin(w->kafka, &w->probe, b->request.at, API_LIST_OFFSETS, &out);
    kafka_list_offsets_encode(&out, w->probe.version, w->at.topic, w->at.partition, -1);
    kafka_send(&w->probe, &out, KAFKA_ANSWER_MS + w->extra_timeout_ms, on_probed);
}

static void batch_new(struct kafka_writer *w)
{
    struct kafka_batch *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    list_init(&b->node);
    b->writer = w;
    b->number = w->batches_made;
    b->first = w->value_next;
    b->n = 1 + (uint32_t)sim_random(w->kafka->sim, BATCH_RECORDS);
    b->sequence = w->sequence_next;
    w->value_next += b->n;
    w->sequence_next += (int32_t)b->n;
    w->offsets = realloc(w->offsets, w->value_next * sizeof *w->offsets);
    ASSERT(w->offsets != NULL);
    while (w->offsets_n < w->value_next) w->offsets[w->offsets_n++] = -1;
    list_push_back(&w->batches, &b->node);
    batch_send(b);
    if (++w->batches_made % PROBE_EVERY == 0 && !w->probe.is_running) probe_behind(b);
}

static void batch_acked(struct kafka_batch *b, int64_t base_offset)
{
    struct kafka_writer *w = b->writer;
    uint64_t now_ms = sim_now_ms(w->kafka->sim), gap_ms = now_ms - w->last_ack_ms;
    for (uint32_t i = 0; i < b->n; i++) w->offsets[b->first + i] = base_offset + i;
    if (base_offset + b->n > w->end) w->end = base_offset + b->n;
    if (b->is_probed) w->probe_offset_min = base_offset + b->n;
    w->acked += b->n;
    w->last_ack_ms = now_ms;
    if (gap_ms > w->longest_gap_ms) w->longest_gap_ms = gap_ms;
    if (w->kafka->on_acked != NULL) w->kafka->on_acked(w->kafka->on_acked_arg, w, b->first);
    list_remove(&b->node);
    free(b);
}

/* ---- the writer's steps ---- */

static void ask_producer_id(struct kafka_writer *w)
{
    struct writer out;
    struct kafka_finder *at = &w->at;
    at->ask_at = (at->ask_at + 1) % w->kafka->brokers_n;
    kafka_begin(w->kafka, &w->ask, at->ask_at, API_INIT_PRODUCER_ID, &out);
    kafka_init_producer_encode(&out, w->ask.version);
    kafka_send(&w->ask, &out, KAFKA_ANSWER_MS, on_producer_id);
}

static void repeat_all(struct kafka_writer *w)
{
    w->is_recovering = false;
    LIST_FOR_EACH(node, &w->batches)
    {
        batch_send(LIST_ENTRY(node, struct kafka_batch, node));
        w->repeats++;
    }
}

/* A broker remembers only a producer's last five batches. After a reconnection, a later batch can be
 * acknowledged first, so the window counts from the oldest batch that may still be retried. */
static bool window_is_open(const struct kafka_writer *w)
{
    if (list_is_empty(&w->batches)) return true;
    const struct kafka_batch *oldest = LIST_ENTRY(w->batches.next, struct kafka_batch, node);
    return w->batches_made - oldest->number < IN_FLIGHT;
}

static void step(struct kafka_writer *w)
{
    if (w->kafka->is_ending || w->has_given_up || w->ask.is_running) return;
    if (w->producer_id < 0) {
        ask_producer_id(w);
    } else if (!kafka_finder_knows(&w->at)) {
        kafka_finder_ask(&w->at, &w->ask, on_place);
    } else if (w->is_recovering) {
        if (w->in_flight == 0) repeat_all(w); /* else the last answer comes here again */
        if (!w->is_recovering) step_in(w, 1);
    } else if (!w->is_stopped && window_is_open(w)) {
        batch_new(w);
        step_in(w, pause_ms(w));
    }
}

static void on_producer_id(struct kafka_request *r, enum status result, struct reader *body)
{
    struct kafka_writer *w = CONTAINER_OF(r, struct kafka_writer, ask);
    int64_t id = -1;
    int16_t epoch = -1;
    if (result == STATUS_OK &&
        kafka_init_producer_read(w->kafka, body, r->version, &id, &epoch) == 0) {
        w->producer_id = id;
        w->epoch = epoch;
    }
    step_in(w, w->producer_id >= 0 ? 0 : KAFKA_RETRY_MS);
}

static void on_place(struct kafka_request *r, enum status result, struct reader *body)
{
    struct kafka_writer *w = CONTAINER_OF(r, struct kafka_writer, ask);
    struct kafka_place place;
    bool known = result == STATUS_OK &&
                 kafka_metadata_read(w->kafka, body, r->version, w->at.partition, &place);
    if (known) w->at.place = place;
    step_in(w, known ? 0 : KAFKA_RETRY_MS);
}

static void recover(struct kafka_writer *w)
{
    w->is_recovering = true;
    env_timer_stop(w->kafka->env, &w->timer);
    step_in(w, KAFKA_RETRY_MS);
}

static void judge_answer(struct kafka_batch *b, const struct produce_response *a)
{
    struct kafka_writer *w = b->writer;
    struct kafka *k = w->kafka;
    if (a->topics.n != 1 || a->topics.at[0].partitions.n != 1)
        kafka_fail(k, "Produce: an answer for %u topics", a->topics.n);
    const struct produce_partition_result *p = &a->topics.at[0].partitions.at[0];
    bool is_oldest = w->batches.next == &b->node;
    if (p->error_code == 0) {
        batch_acked(b, p->base_offset);
        if (w->is_recovering)
            step_in(w, 1);
        else
            step_in(w, w->gap_ms.min);
        return;
    }
    if (!kafka_may_repeat(p->error_code) && !(p->error_code == 45 && !is_oldest))
        kafka_fail(k, "%s: batch of %u from %llu (sequence %d): error %d: %.*s", w->name, b->n,
                   (unsigned long long)b->first, b->sequence, p->error_code,
                   (int)p->error_message.n, (const char *)p->error_message.at);
    for (uint32_t i = 0; i < a->node_endpoints.n; i++)
        kafka_learn_broker(k, a->node_endpoints.at[i].node_id, a->node_endpoints.at[i].host,
                           a->node_endpoints.at[i].port);
    if (p->error_code != 45)
        kafka_finder_hint(&w->at, p->current_leader.leader_id, p->current_leader.leader_epoch);
    recover(w);
}

static void on_produced(struct kafka_request *r, enum status result, struct reader *body)
{
    struct kafka_batch *b = CONTAINER_OF(r, struct kafka_batch, request);
    struct kafka_writer *w = b->writer;
    w->in_flight--;
    if (w->kafka->is_ending || w->has_given_up) return;
    if (result != STATUS_OK) {
        w->at.place.leader = -1;
        recover(w);
        return;
    }
    struct produce_response a;
    struct arena arena;
    arena_init(&arena, KIB(64));
    produce_response_decode(body, r->version, &arena, &a);
    if (reader_done(body) != STATUS_OK) kafka_fail(w->kafka, "Produce: it does not decode");
    judge_answer(b, &a);
    arena_close(&arena);
}

/* ---- the end ---- */

void kafka_writers_end(struct kafka *k)
{
    LIST_FOR_EACH(node, &k->writers)
    env_timer_stop(k->env, &LIST_ENTRY(node, struct kafka_writer, node)->timer);
}

void kafka_writers_free(struct kafka *k)
{
    for (struct list *node; (node = list_pop_front(&k->writers)) != NULL;) {
        struct kafka_writer *w = LIST_ENTRY(node, struct kafka_writer, node);
        for (struct list *b; (b = list_pop_front(&w->batches)) != NULL;)
            free(LIST_ENTRY(b, struct kafka_batch, node));
        free(w->offsets);
        free(w);
    }
}
