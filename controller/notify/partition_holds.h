/* The hold-down times of single partitions. The partitions of one code share their events in the
 * history, but an old problem must not hide a later one, and one partition may flap.
 *
 * Owned by the sweep for one term as the leader. All zeros is the initial state. It has no effects,
 * and its times are monotonic. */
#ifndef FLOTILLA_NOTIFY_PARTITION_HOLDS_H
#define FLOTILLA_NOTIFY_PARTITION_HOLDS_H

#include "controller/notify/hold_down.h"

enum { PARTITION_HOLDS_PER_CODE_MAX = 1000 };

struct partition_holds {
    struct partition_hold *of[PROBLEM_CODES];
};

/* The running sweep lists the problem. If it is new, its episode begins like that of `first`.
 * Returns NULL at the limit. The result is valid until the sweep is finished. */
struct hold_down *partition_holds_note(struct partition_holds *all, enum problem_code code,
                                       struct slice name, const struct hold_down *first);
/* NULL unless a sweep has listed the problem, and it has not ended. */
const struct hold_down *partition_holds_find(const struct partition_holds *all,
                                             enum problem_code code, struct slice name);
/* Ends the episodes that the sweep has not listed. */
void partition_holds_finish_sweep(struct partition_holds *all, int64_t now_ms);
void partition_holds_close(struct partition_holds *all);

#endif
