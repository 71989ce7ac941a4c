/* Notices that a queue's jobs keep outlasting its visibility timeout. Such jobs run twice, but no
 * message grows old and no client gets an error. The evidence is a deletion that arrives after its
 * message was delivered again.
 *
 * Part of struct share_delivery. All zeros is the initial state. It has no effects. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_LATE_DELETES_H
#define FLOTILLA_BROKER_SHARE_SHARE_LATE_DELETES_H

#include <stdbool.h>
#include <stdint.h>

struct share_late_deletes {
    uint64_t began_ms; /* of the running period */
    struct share_delete_counts {
        int64_t all, late;
    } running, ended;
    unsigned bad_periods_n; /* in a row, up to the one that has ended last */
};

void share_late_deletes_note(struct share_late_deletes *l, bool is_late, uint64_t now_ms);
/* The counts of the last period if deletions keep being late, and otherwise zeros. */
struct share_delete_counts share_late_deletes_lasting(const struct share_late_deletes *l,
                                                      uint64_t now_ms);

#endif
