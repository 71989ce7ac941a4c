/* Decides whether medium appends, those between 8 and 128 KiB, go through the journal.
 *
 * The journal saves disk requests, but writes each byte twice. It therefore declines medium appends
 * while the disk's bandwidth is what holds them up. Both paths are durable.
 *
 * Plain data without I/O, owned by struct journal. A zeroed struct is the initial state. */
#ifndef FLOTILLA_STORAGE_JOURNAL_POLICY_H
#define FLOTILLA_STORAGE_JOURNAL_POLICY_H

#include <stdint.h>

enum {
    JOURNAL_SMALL_BYTES = 8 << 10,
    /* A cloud volume allows about 42 kB per request, and the journal gets half of that bandwidth.
     * An append of this size is therefore worth a request of its own. */
    JOURNAL_LONG_BYTES = 24 << 10,
    JOURNAL_MEDIUM_BYTES = 128 << 10,
};

/* A frame, or the sum of several. */
struct journal_load {
    uint64_t bytes;
    uint64_t long_bytes; /* in appends of at least JOURNAL_LONG_BYTES */
};

struct journal_policy {
    uint64_t latency_us; /* the usual duration of a small frame; 0 before the first frame */
    uint64_t period_began_us;
    struct journal_load period;
    int64_t delay_us;      /* of the period's frames; negative if a fast disk would take longer */
    uint64_t bytes_per_ms; /* of long appends in the period that began the latest bypass */
    uint64_t bypass_until_us, bypass_deadline_us;
    uint64_t epoch, busy_logs_n; /* the logs with more than small appends in that span of time */
    uint64_t crowded_until_us;
};

/* Counts a frame whose write and sync took `duration_us`. Returns true if a bypass begins. */
bool journal_policy_count_frame(struct journal_policy *p, uint64_t now_us,
                                struct journal_load frame, uint64_t duration_us);
/* Counts an append that has become durable on either path. Each log has a `log_epoch` of its own,
 * which is 0 at first. */
void journal_policy_count_append(struct journal_policy *p, uint64_t now_us, uint64_t bytes,
                                 uint64_t *log_epoch);
bool journal_policy_takes_medium(const struct journal_policy *p, uint64_t now_us);

#endif
