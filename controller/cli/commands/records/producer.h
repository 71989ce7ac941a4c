/* The idempotent producer of flotilla produce. It collects records by partition, and writes them to
 * all leaders at once, exactly once and in the order of each partition.
 *
 * Owned by the command. Its functions return an enum cli_exit, and have reported a failure. */
#ifndef FLOTILLA_CLI_PRODUCER_H
#define FLOTILLA_CLI_PRODUCER_H

#include "common/base/array.h"
#include "common/compress/decompress.h"
#include "controller/cli/client/brokers.h"
#include "proto/record.h"

enum { PRODUCER_BATCH_BYTES = 256 << 10 };

struct producer_partition {
    uint64_t written;
    int64_t offset_first, offset_last; /* of the written records */
    /* private */
    ARRAY_OF(struct record) records; /* since the last flush */
    ARRAY_OF(uint64_t) lines;        /* the input line of each */
    size_t next;                     /* the first of them that is not acknowledged */
    int32_t sequence;                /* of that record */
    /* It begins at that record, and is sent again unchanged until its outcome is known. */
    struct producer_batch {
        struct piece bytes;
        uint32_t records_n; /* 0: there is none */
        size_t limit_bytes; /* under which it was built */
        uint64_t until_ms;
        bool is_repeated; /* it has failed in a way that a retry can cure */
        bool is_in_doubt; /* it has failed in a way that may have written it */
    } batch;
};

struct producer {
    /* Set these, zero the others, and call producer_find_topic. */
    struct cli *cli;
    struct brokers *brokers;
    const char *topic;
    int32_t only; /* the partition that needs a leader; -1: all */
    enum decompress_codec codec;
    bool may_spread; /* consecutive records may go to different partitions */
    /* results */
    struct topic_place place;
    struct producer_partition *partitions;
    uint32_t partitions_n;
    uint64_t written;
    size_t added_n;    /* records since the last flush */
    uint32_t spread_n; /* partitions that have got any of them */
    /* private */
    struct arena arena; /* of place */
    int64_t id;
    int16_t epoch;
    size_t batch_bytes; /* no more goes into one batch, unless it is one record */
    size_t round_bytes; /* no more is sent at once, unless it is one batch */
    /* What the topic has been seen to accept. */
    size_t accepted_record_bytes;
    bool accepts_null_key;
    uint32_t probes_n; /* records that were sent alone to find that out */
};

int producer_find_topic(struct producer *p);
/* Gets a producer id. Records may be added from then on. */
int producer_begin(struct producer *p);
void producer_close(struct producer *p);

/* The record's bytes must stay valid until the next producer_flush. `line` must increase. A record
 * that the topic may reject for its size or its null key is written at once, after all earlier ones. */
int producer_add(struct producer *p, int32_t partition, const struct record *record, uint64_t line);
/* Returns when all added records are acknowledged. A failure's report names the first line that is
 * not known to be written, and counts the records from there on that are written or in doubt. */
int producer_flush(struct producer *p);

#endif
