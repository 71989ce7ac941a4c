/* attempts -- what was tried, how it went, and when it may be tried again: the planner's memory of
 * its own actions. Lives in the leading controller only; a new leader starts with none and compares
 * again. No clock: time is an argument.
 *
 *   (none) -attempts_started-> running -attempts_ended(NULL)-> done
 *                                 |---attempts_ended(error), deadline-> backing off -> due again
 * owner   the reconciler (runner) */
#ifndef FLOTILLA_CONTROLLER_PLAN_ATTEMPTS_H
#define FLOTILLA_CONTROLLER_PLAN_ATTEMPTS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/hash_table.h"

/* An action without an answer after this is taken as failed, unless its owner says another time; its
 * late answer is ignored. */
#define ATTEMPT_DEADLINE_MS 30000
/* First wait after a failure; doubled with each further one. */
#define ATTEMPT_BACKOFF_FIRST_MS 250
#define ATTEMPT_BACKOFF_MAX_MS 30000
/* A success not yet visible in a report is believed this long, then the action is tried again. */
#define ATTEMPT_BELIEVED_MS 3000
/* What was not touched for so long is forgotten. */
#define ATTEMPT_KEPT_MS 600000

/* Actions with an equal key exclude each other. Hashed by its bytes: no padding. */
struct attempt_key {
    uint64_t raft_group; /* or 0 */
    uint64_t replica_id; /* 0 for what concerns the raft group as a whole */
    uint64_t kind;       /* enum action_kind, or one value for all membership changes */
};

enum attempt_state { ATTEMPT_RUNNING, ATTEMPT_DONE, ATTEMPT_FAILED };

struct attempt {
    struct attempt_key key;
    enum attempt_state state;
    uint64_t basis;    /* what the plan had seen: a success is believed while that is the same */
    uint32_t failures; /* in a row */
    uint64_t first_failure_ms;
    uint64_t started_ms;
    uint64_t ended_ms;
    uint64_t next_ms; /* FAILED: not before */
    char error[128];  /* of the last failure */
    UT_hash_handle hh;
};

struct attempts {
    uint64_t deadline_ms;
    /* private */
    struct attempt *by_key;
    uint64_t unchanged_until_ms; /* as attempts_expire last found; 0 after a start or an end */
};

void attempts_init(struct attempts *a);
void attempts_close(struct attempts *a);
/* NULL = never tried. */
const struct attempt *attempts_find(const struct attempts *a, struct attempt_key key);
/* May it be started now? *next_ms: if not, when at the earliest (0 = when its answer comes). */
bool attempts_due(const struct attempts *a, struct attempt_key key, uint64_t basis, uint64_t now_ms,
                  uint64_t *next_ms);
void attempts_started(struct attempts *a, struct attempt_key key, uint64_t basis, uint64_t now_ms);
/* error NULL = it succeeded. Ignored unless it runs (an answer after its deadline). */
void attempts_ended(struct attempts *a, struct attempt_key key, const char *error, uint64_t now_ms);
/* Forgets an attempt that has succeeded. Any other is kept. */
void attempts_forget_done(struct attempts *a, struct attempt_key key);
/* Fails what passed its deadline, forgets what is old. *next_ms: when to call again (0 = never). */
void attempts_expire(struct attempts *a, uint64_t now_ms, uint64_t *next_ms);

#endif
