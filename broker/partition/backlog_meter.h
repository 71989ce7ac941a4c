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
/* A result above twice the limit may be too low, because old marks are dropped. */
uint64_t backlog_meter_bytes_from(const struct backlog_meter *m, uint64_t offset);

#endif
