/* internal_batch -- raft's own entries in the shape of a record batch: a magic of our own, the type in
 * attributes, a CRC over all of it, and no offsets: base_offset is that of the next record, count is
 * 0, last_offset_delta -1. Clients never see them. */
#ifndef FLOTILLA_PROTO_INTERNAL_BATCH_H
#define FLOTILLA_PROTO_INTERNAL_BATCH_H

#include "common/base/uuid.h"
#include "proto/record_batch.h"

/* On disk: values never change meaning. As in the log's index, where 1 is a batch of records. */
enum internal_type {
    INTERNAL_CONFIGURATION = 2, /* members of the raft group, in raft's encoding */
    INTERNAL_BARRIER = 3,       /* empty: a leader's first entry */
    INTERNAL_COMMAND = 4,       /* struct metadata_entry */
    INTERNAL_LOG_START = 5,     /* the log start moved, or see struct internal_log_start */
    INTERNAL_CLOSING = 6,       /* the topic is deleted; only barriers follow */
    INTERNAL_LEVEL = 7,         /* a feature level, as an int32 */
    INTERNAL_ABORTED = 8,       /* rows of the aborted-transaction index */
    INTERNAL_SHARE = 9,         /* the delivery state of share groups */
    INTERNAL_FORWARD = 10,      /* struct forward_entry */
    INTERNAL_TIMERS = 11,       /* struct staging_entry */
    INTERNAL_MIRROR = 12,       /* struct mirror_entry */
    INTERNAL_TIERING = 13,      /* struct tiering_entry */
};

bool internal_type_is_known(uint16_t type);

struct internal_batch {
    enum internal_type type;
    int64_t offset; /* of the next record */
    uint32_t term;
    int64_t timestamp_ms;
    struct slice payload;
};

/* Offset and term are stamped by record_batch_stamp when it is appended. The payload is at most
 * LIMIT_COMMAND_BYTES. One reference is the caller's. */
struct buf *internal_batch_new(struct account *account, enum internal_type type,
                               struct slice payload, int64_t timestamp_ms);
/* The payloads that have a form. */
struct buf *internal_batch_log_start(struct account *account, int64_t offset, int64_t timestamp_ms);
/* The long form of a log start, which needs feature level 2. */
struct internal_log_start {
    int64_t offset;
    int64_t producers_offset; /* producers whose last batch is below it are forgotten; 0: none */
    struct slice arrivals;    /* parsed from internal_batch_arrivals; otherwise empty */
    int64_t gap_end_offset;   /* parsed from internal_batch_gap; otherwise 0 */
};
struct buf *internal_batch_producer_expiry(struct account *account, struct internal_log_start start,
                                           int64_t timestamp_ms);
/* A log start that moves nothing, followed by an encoded series of arrival times. It needs feature
 * level 8. */
struct buf *internal_batch_arrivals(struct account *account, struct slice arrivals,
                                    int64_t timestamp_ms);
/* A log start that moves nothing, followed by the end of a planned gap. It needs feature level 8. */
struct buf *internal_batch_gap(struct account *account, int64_t end_offset, int64_t timestamp_ms);
struct buf *internal_batch_closing(struct account *account, struct uuid topic_id,
                                   int64_t timestamp_ms);
struct buf *internal_batch_level(struct account *account, int32_t level, int64_t timestamp_ms);

/* CORRUPT: the CRC does not hold. UNSUPPORTED_VERSION: no internal batch, or a type that is not known
 * here: stop and say so. MALFORMED: it claims offsets, or bytes are missing. */
enum status internal_batch_parse(struct slice bytes, struct internal_batch *out);
enum status internal_batch_parse_log_start(const struct internal_batch *b,
                                           struct internal_log_start *out);
enum status internal_batch_parse_closing(const struct internal_batch *b, struct uuid *topic_id);
enum status internal_batch_parse_level(const struct internal_batch *b, int32_t *level);

const char *internal_type_text(enum internal_type type);

#endif
