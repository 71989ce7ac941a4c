/* Measures the bytes of a log from any offset to its end, for comparison with a limit.
 *
 * It keeps a mark about every 64th of the limit and interpolates between marks, so its error is that
 * much plus one addition.
 * Plain data without effects. */
#ifndef FLOTILLA_BROKER_PARTITION_BACKLOG_METER_H
#define FLOTILLA_BROKER_PARTITION_BACKLOG_METER_H

#include <stddef.h>
#include <stdint.h>

enum { BACKLOG_MARKS_PER_LIMIT = 64, BACKLOG_MARKS_MAX = 3 * BACKLOG_MARKS_PER_LIMIT };

struct backlog_meter {
    uint64_t limit_bytes;
    /* The owner's last count of unfinished bytes, plus all later additions; 0: there is none. */
    uint64_t counted_bytes, counted_ms;
    /* private */
    struct backlog_mark {
        uint64_t offset, position;
    } marks[BACKLOG_MARKS_MAX]; /* ascending; the last one is the end of the log */
    size_t n;
};

void backlog_meter_init(struct backlog_meter *m, uint64_t limit_bytes, uint64_t start_offset);
uint64_t backlog_meter_end_offset(const struct backlog_meter *m);
/* The log has grown by these bytes, and now ends at this higher offset. */
void backlog_meter_add(struct backlog_meter *m, uint64_t end_offset, uint64_t size_bytes);
/* A result above twice the limit is less accurate, because old marks are dropped. */
uint64_t backlog_meter_bytes_from(const struct backlog_meter *m, uint64_t offset);

/* How many offsets in [from, end) are to be measured. */
typedef uint64_t backlog_counter(const void *arg, uint64_t from, uint64_t end);
/* The bytes of those offsets in [from, end). Each has an equal share of the bytes between two marks. */
uint64_t backlog_meter_bytes_of(const struct backlog_meter *m, uint64_t from, uint64_t end,
                                backlog_counter *count, const void *arg);

#endif
