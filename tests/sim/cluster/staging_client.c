#include "tests/sim/cluster/staging_client.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "tests/sim/cluster/blocking_client.h"

enum { READ_MS = 60000, FETCH_BYTES = 1 << 20 };

struct buf *staged_batch_new(const struct staged_record *records, uint32_t n,
                             struct record_batch_options options)
{
    struct writer all;
    writer_init(&all, NULL);
    for (uint32_t i = 0; i < n; i++) {
        const struct staged_record *from = &records[i];
        struct record r = { .key = slice_of_text(from->key), .value = slice_of_text(from->value) };
        struct writer w;
        writer_init(&w, NULL);
        for (; r.headers_n < 3 && from->headers[r.headers_n][0] != NULL; r.headers_n++)
            record_header_encode(&w, slice_of_text(from->headers[r.headers_n][0]),
                                 slice_of_text(from->headers[r.headers_n][1]));
        struct buf *headers = writer_finish_buf(&w);
        r.headers = buf_slice(headers);
        record_encode(&all, &r, 0, i);
        buf_unref(headers);
    }
    struct buf *encoded = writer_finish_buf(&all);
    struct buf *batch = record_batch_around(NULL, buf_slice(encoded), n, 0, 0, options);
    buf_unref(encoded);
    return batch;
}

int64_t staged_send(struct kafka *k, const char *topic, struct staged_record record)
{
    struct record_batch_options producer = { .producer_id = kafka_init_producer(k, READ_MS) };
    int64_t offset;
    for (uint64_t end_ms = sim_now_ms(k->sim) + READ_MS;; sim_run_for(k->sim, KAFKA_RETRY_MS)) {
        int16_t error =
            blocking_produce(k, topic, 0, staged_batch_new(&record, 1, producer), &offset);
        if (error == 0) return offset;
        if (sim_now_ms(k->sim) > end_ms)
            kafka_fail(k, "%s keeps refusing with error %d", topic, error);
    }
}

struct reading {
    struct kafka_finder at;
    struct kafka_request request;
    struct staged_copy *copies;
    size_t n;
    bool is_complete;
};

static struct staged_copy copy_of(const struct record *r)
{
    struct staged_copy c = { .timestamp_ms = r->timestamp_ms,
                             .check_count = -1,
                             .headers_n = r->headers_n };
    struct reader headers = reader_of(r->headers);
    slice_to_text(r->value, c.value, sizeof c.value);
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (slice_equal_text(h.key, HEADER_ID)) slice_to_text(h.value, c.id, sizeof c.id);
        if (slice_equal_text(h.key, HEADER_CHECK_COUNT))
            staging_number_parse(h.value, &c.check_count);
        if (!slice_equal_text(h.key, HEADER_OUTCOME)) continue;
        c.is_expired = slice_equal_text(h.value, "expired");
        c.is_notice = slice_equal_text(h.value, "canceled");
    }
    return c;
}

static void take_batches(struct reading *x, struct slice bytes)
{
    struct record_batch b;
    for (; record_batch_view(bytes, &b) == STATUS_OK;
         bytes = slice_of(bytes.at + b.bytes.n, bytes.n - b.bytes.n)) {
        struct record_iterator it;
        ASSERT(record_batch_crc_holds(&b) && (uint64_t)b.base_offset == x->n);
        struct staged_copy *copies =
            reallocarray(x->copies, x->n + (size_t)b.count, sizeof *copies);
        ASSERT(copies != NULL);
        x->copies = copies;
        record_iterator_init(&it, &b, b.records);
        for (struct record r; record_next(&it, &r);) x->copies[x->n++] = copy_of(&r);
        ASSERT(it.status == STATUS_OK);
    }
}

static void on_fetched(struct kafka_request *r, enum status result, struct reader *body)
{
    struct reading *x = CONTAINER_OF(r, struct reading, request);
    struct fetch_response a = { .error_code = 0 };
    struct arena arena;
    arena_init(&arena, MIB(1));
    if (result == STATUS_OK) fetch_response_decode(body, r->version, &arena, &a);
    const struct fetch_partition_result *p = a.topics.n == 1 ? a.topics.at->partitions.at : NULL;
    if (p != NULL && p->error_code == 0) {
        take_batches(x, records_piece(&p->records).slice);
        x->is_complete = (int64_t)x->n >= p->high_watermark;
    } else {
        x->at.place.leader = -1;
    }
    arena_close(&arena);
}

static void fetch(struct kafka *k, struct reading *x)
{
    struct writer w;
    struct fetch_request q;
    struct fetch_partition p;
    fetch_request_init(&q);
    fetch_partition_init(&p);
    p.index = x->at.partition;
    p.fetch_offset = (int64_t)x->n;
    p.max_bytes = q.max_bytes = FETCH_BYTES;
    struct fetch_topic t = { .topic_id = x->at.place.topic_id, .partitions = { .at = &p, .n = 1 } };
    q.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    kafka_begin(k, &x->request, kafka_at(k, x->at.place.leader), API_FETCH, &w);
    fetch_request_encode(&w, x->request.version, &q);
    kafka_send(&x->request, &w, KAFKA_ANSWER_MS, on_fetched);
}

static void on_place(struct kafka_request *r, enum status result, struct reader *body)
{
    struct reading *x = CONTAINER_OF(r, struct reading, request);
    struct kafka_place place;
    if (result == STATUS_OK &&
        kafka_metadata_read(r->kafka, body, r->version, x->at.partition, &place))
        x->at.place = place;
}

struct staged_copy *staged_copies_read(struct kafka *k, const char *topic, int32_t partition,
                                       size_t *n)
{
    struct reading x = { .n = 0 };
    uint64_t end_ms = sim_now_ms(k->sim) + READ_MS;
    kafka_finder_init(&x.at, k, topic, partition);
    while (!x.is_complete) {
        if (sim_now_ms(k->sim) > end_ms) kafka_fail(k, "%s-%d is not readable", topic, partition);
        if (kafka_finder_knows(&x.at))
            fetch(k, &x);
        else
            kafka_finder_ask(&x.at, &x.request, on_place);
        while (x.request.is_running) sim_run_for(k->sim, 2);
    }
    *n = x.n;
    return x.copies;
}
