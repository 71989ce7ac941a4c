/* Turns sweeps of the status into alerts, one for each code of the table of problems.
 *
 * Owned by the alerter for one term as the leader. All zeros is the initial state. It has no
 * effects, and its times are monotonic. */
#ifndef FLOTILLA_NOTIFY_ALERTS_H
#define FLOTILLA_NOTIFY_ALERTS_H

#include "common/base/text.h"
#include "common/health/problem_table.h"

enum {
    MINUTE_MS = 60000,
    ALERT_QUIET_MS = 5 * MINUTE_MS, /* without the code, after which its alert closes */
    ALERT_PROBLEMS_MAX = 5,
    ALERT_REMEDY_BYTES_MAX = 240,
    ALERT_TEXT_BYTES_MAX = 1000,
};

enum alert_state {
    ALERT_UNKNOWN, /* an earlier leader may have opened it */
    ALERT_OPEN,
    ALERT_CLOSED,
};

struct due_problems {
    struct text lines;                       /* the messages of the first ones */
    char remedy[ALERT_REMEDY_BYTES_MAX + 1]; /* the first one's own; empty: that of the table */
    size_t listed, count;
    int64_t latest_known_ms;
};

struct alert {
    enum alert_state state;
    int64_t seen_ms;         /* the last sweep that could not rule the code out */
    struct due_problems due; /* of the last sweep that had any */
    /* Of the running sweep. */
    bool may_exist;
    struct due_problems sweeping;
    struct due_problems waiting; /* not due yet */
};

struct alerts {
    struct alert of[PROBLEM_CODES];
    bool has_swept;
    int64_t swept_ms;
};

/* The running sweep has a problem with this code, or lacks the evidence that it has ended. */
void alerts_keep(struct alerts *all, enum problem_code code);
/* The running sweep has a due problem. Sweeps have noted it since `known_ms`, due or not. */
void alerts_note_due(struct alerts *all, enum problem_code code, const struct problem *p,
                     int64_t known_ms);
/* The running sweep has a problem that is not due yet. The text of an alert includes it, because one
 * outage hits its objects seconds apart. */
void alerts_note_waiting(struct alerts *all, enum problem_code code, const struct problem *p);
void alerts_finish_sweep(struct alerts *all, int64_t now_ms);
/* The due problems and the first one's remedy, without any markup. The caller frees the result. */
char *alerts_text(const struct alerts *all, enum problem_code code);
void alerts_reset(struct alerts *all);

/* Adds at most `bytes_max` bytes, and replaces each character that a chat could take for markup. */
void alerts_add_plain(struct text *to, struct slice words, size_t bytes_max);

#endif
