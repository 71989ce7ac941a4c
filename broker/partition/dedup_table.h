/* The ids that one partition has stored lately, in the order of their offsets.
 *
 * Owned by partition_dedup.c. Nothing here has effects but allocation. A zeroed table is empty. */
#ifndef FLOTILLA_BROKER_PARTITION_DEDUP_TABLE_H
#define FLOTILLA_BROKER_PARTITION_DEDUP_TABLE_H

#include "common/base/buf.h"
#include "common/base/status.h"
#include "common/base/uuid.h"

/* The start of an id's SHA-256. A collision would lose a record, so 64 bits are too few. */
struct dedup_digest {
    uint8_t bytes[16];
};

struct dedup_row {
    struct dedup_digest digest;
    struct uuid message_id;
    uint64_t offset;
    int64_t append_ms;
    uint64_t key_hash;
};

/* What a row costs with its part of the index. A table has up to 8 KiB of unused rows besides. */
enum { DEDUP_ROW_BYTES = 72 };

/* It has a row for each id between the log start offset and end_offset, except the omitted ones. */
struct dedup_table {
    uint64_t end_offset;
    /* The latest append time of an omitted id, and the earliest of those that were omitted for lying
     * beyond the window. 0: there is none. */
    int64_t omitted_ms, omitted_future_ms;
    /* private: rows are numbered from 1, and those in (dropped, added] are present */
    struct dedup_slot **chunks;
    uint32_t *buckets;
    size_t capacity; /* of those two arrays, in rows: 0 or a power of two */
    uint32_t dropped, added;
};

/* Any thread may call these two. */
struct dedup_digest dedup_digest_of(struct slice id);
/* A clock can be behind that of an earlier leader, so the window reaches in both directions. */
bool dedup_is_in_window(int64_t append_ms, int64_t now_ms);

void dedup_table_close(struct dedup_table *t);
size_t dedup_table_count(const struct dedup_table *t);
/* The number of rows at or above the offset. */
size_t dedup_table_count_from(const struct dedup_table *t, uint64_t offset);
/* The latest row of the id that is within the window, or NULL. */
const struct dedup_row *dedup_table_find(const struct dedup_table *t, struct dedup_digest digest,
                                         int64_t now_ms);
/* The row of the record at this offset, or NULL. */
const struct dedup_row *dedup_table_at(const struct dedup_table *t, uint64_t offset);
/* For how long an omitted id may still be within the window; 0 if the table is complete. */
int64_t dedup_table_incomplete_ms(const struct dedup_table *t, int64_t now_ms);

/* The row has a higher offset than all others. The caller limits their number. */
void dedup_table_add(struct dedup_table *t, const struct dedup_row *row);
/* Notes that an id with this append time has no row. */
void dedup_table_omit(struct dedup_table *t, int64_t append_ms, int64_t now_ms);
/* The table must have a row. */
void dedup_table_omit_oldest(struct dedup_table *t, int64_t now_ms);
/* Drops the rows from this offset on. */
void dedup_table_truncate(struct dedup_table *t, uint64_t end_offset);
/* Drops the rows below the log start offset, and the oldest rows while they are outside the window. */
void dedup_table_expire(struct dedup_table *t, uint64_t log_start_offset, int64_t now_ms);

/* The table as it would be after a truncation at end_offset. */
struct buf *dedup_table_save(const struct dedup_table *t, uint64_t end_offset);
/* Fills an empty table. MALFORMED leaves it empty. */
enum status dedup_table_load(struct dedup_table *t, struct slice bytes, uint64_t end_offset_max);

#endif
