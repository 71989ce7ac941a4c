/* Notices that a queue's jobs keep outlasting its visibility timeout. Such jobs run twice, but no
 * message grows old and no client gets an error. The evidence is a deletion that arrives after its
 * message was delivered again.
 *
 * Part of struct share_delivery. All zeros is the initial state. It has no effects. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_LATE_DELETES_H
#define FLOTILLA_BROKER_SHARE_SHARE_LATE_DELETES_H

#include <stdbool.h>
#include <stdint.h>

enum { SHARE_REDELIVERED_MAX = 32 };

struct share_late_deletes {
    /* The latest records that were deleted after several deliveries. A slow worker may still have one. */
    struct share_redelivered {
        int64_t offset;
        int32_t deliveries; /* 0: the entry is free */
    } redelivered[SHARE_REDELIVERED_MAX];
    unsigned next_redelivered;
    uint64_t began_ms; /* of the running period */
    struct share_delete_counts {
        int64_t all, late;
    } running, ended;
    unsigned bad_periods_n; /* in a row, up to the one that has ended last */
};

/* A deletion with the handle of the record's `attempt`-th delivery has finished it. */
void share_late_deletes_note(struct share_late_deletes *l, int64_t offset, int32_t attempt,
                             int32_t deliveries, uint64_t now_ms);
/* The same for a record that was finished before. */
void share_late_deletes_note_finished(struct share_late_deletes *l, int64_t offset,
                                      int32_t attempt);
/* The counts of the last period if deletions keep being late, and otherwise zeros. */
struct share_delete_counts share_late_deletes_lasting(const struct share_late_deletes *l,
                                                      uint64_t now_ms);

#endif
