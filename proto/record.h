/* record -- the records inside a batch, one after the other: for what must look inside (timestamps,
 * a consumer, tests). Takes the records' plain bytes: who holds a compressed batch opens it first
 * (common/compress). Nothing is copied. */
#ifndef FLOTILLA_PROTO_RECORD_H
#define FLOTILLA_PROTO_RECORD_H

#include "proto/record_batch.h"
#include "proto/wire.h"

struct record {
    int64_t offset;
    int64_t timestamp_ms;
    struct slice key;   /* may be null */
    struct slice value; /* may be null */
    uint32_t headers_n;
    struct slice headers; /* their bytes: record_header_next */
};

struct record_header {
    struct slice key;
    struct slice value; /* may be null */
};

struct record_iterator {
    enum status status;    /* OK; MALFORMED once something did not fit */
    uint32_t record_bytes; /* of the last record, without its length field */
    int64_t
        wanted_offset; /* the caller may set it: earlier records get only their offset and time */
    /* private */
    const struct record_batch *batch;
    struct reader r;
    int32_t seen;
};

/* `plain` = batch->records if it has no codec. The batch must outlive the iterator. */
void record_iterator_init(struct record_iterator *it, const struct record_batch *batch,
                          struct slice plain);
/* False at the end and on an error: see it->status. Every wanted record is checked in full; at the end, that
 * there were as many as the batch says and nothing behind them. */
bool record_next(struct record_iterator *it, struct record *out);
/* The next header; the reader begins as reader_of(record.headers). False at its end. */
bool record_header_next(struct reader *headers, struct record_header *out);

/* The first record at or after the time. NOT_FOUND: none. MALFORMED. */
enum status record_find_time(const struct record_batch *batch, struct slice plain,
                             int64_t timestamp_ms, struct record *out);

/* Builds an uncompressed batch, for our own producers and tests. */
struct record_batch_options {
    int64_t producer_id; /* -1: not idempotent */
    int16_t producer_epoch;
    int32_t base_sequence;
    uint16_t attributes;
};
#define RECORD_BATCH_PLAIN                                                                         \
    ((struct record_batch_options){ .producer_id = -1, .producer_epoch = -1, .base_sequence = -1 })
/* n > 0; offsets count from 0 and are not looked at, nor are headers. */
struct buf *record_batch_new(struct account *account, const struct record *records, uint32_t n,
                             struct record_batch_options options);
/* The same around records that are encoded, and compressed as attributes say. */
struct buf *record_batch_around(struct account *account, struct slice encoded, uint32_t n,
                                int64_t base_timestamp_ms, int64_t max_timestamp_ms,
                                struct record_batch_options options);
/* One more record of a batch that grows, for record_batch_around. */
void record_encode(struct writer *w, const struct record *record, int64_t base_timestamp_ms,
                   uint32_t offset_delta);
/* One more header, for record.headers. */
void record_header_encode(struct writer *w, struct slice key, struct slice value);
/* Only the records' bytes, uncompressed. */
struct buf *records_encode(struct account *account, const struct record *records, uint32_t n);

/* ---- a batch that some of its records have left ---- */

/* The record as it stands in `batch`: offset, time, headers. Its time is counted from base_timestamp_ms;
 * false: no record can say that. */
bool record_write(struct writer *w, const struct record *record, const struct record_batch *batch,
                  int64_t base_timestamp_ms);

struct record_batch_rest {
    struct slice encoded; /* by record_write, compressed as attributes say */
    uint32_t n;           /* 0: it is empty, and keeps its place alone */
    uint16_t attributes;
    int64_t base_timestamp_ms, max_timestamp_ms;
};
/* Everything else is as it was in `batch`: offsets, term, producer. The result has no account. */
struct buf *record_batch_with_records(const struct record_batch *batch,
                                      const struct record_batch_rest *rest);
/* The same for compaction. NULL: larger than record_batch_keep_limit. */
struct buf *record_batch_keep(const struct record_batch *batch,
                              const struct record_batch_rest *rest);
/* Compaction may exceed the batch size of feature level 1 only if the original batch does. */
size_t record_batch_keep_limit(const struct record_batch *batch);

#endif
