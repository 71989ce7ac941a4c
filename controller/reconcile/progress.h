/* How far an operation has come, what it is waiting for, and whether it has finished. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_PROGRESS_H
#define FLOTILLA_CONTROLLER_RECONCILE_PROGRESS_H

#include "controller/reconcile/survey.h"

enum progress_state {
    OPERATION_IS_RUNNING,
    OPERATION_IS_BLOCKED,  /* nothing advances until the cause in `detail` is fixed */
    OPERATION_IS_HOLDING,  /* a maintenance has taken effect */
    OPERATION_IS_FINISHED, /* the operation can be ended */
};

struct progress {
    enum progress_state state;
    uint32_t moves_running, moves_waiting;
    uint64_t bytes_left;
    char detail[512];
};

/* `operation` runs, and is a row of the survey or stands for the moves of no operation (id 0). */
void progress_assess(const struct survey *s, const struct operation_row *operation,
                     struct progress *out);
/* Whether the operation needs the partition's preferred replica to take over from its leader. */
bool progress_awaits_election(const struct survey *s, const struct operation_row *operation,
                              const struct survey_partition *p);

/* Estimates the remaining time from the rate of the last 20 to 40 seconds. Zeroed, it is ready. */
struct estimator {
    struct estimator_sample {
        uint64_t at_ms, bytes_left;
    } older, newer;
};

/* Takes a sample. Returns the estimate, or -1 if there is none yet. */
int64_t estimator_update(struct estimator *e, uint64_t now_ms, uint64_t bytes_left);

#endif
