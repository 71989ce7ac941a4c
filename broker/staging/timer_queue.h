/* The timers of a staging partition in order of due time, then offset, in bounded memory.
 *
 * New timers are in a sorted buffer. The leader spills part of it into the partition's log as a
 * *run*, of which replicas keep only a summary and a cursor. The leader merges the buffer with a
 * small window of each run. A timer is never removed when its message finishes: it becomes *dead*,
 * and is skipped.
 *
 * Part of struct staging_state. It is pure, and everything but the windows is replicated. */
#ifndef FLOTILLA_BROKER_STAGING_TIMER_QUEUE_H
#define FLOTILLA_BROKER_STAGING_TIMER_QUEUE_H

#include "broker/staging/message_states.h"
#include "proto/gen/staging.h"

/* Entries and the state file have these numbers. */
enum queue_kind { QUEUE_DELIVERY = 0, QUEUE_CHECK = 1, QUEUE_KINDS };

enum {
    RUN_TIMERS_MAX = 16384,
    WINDOW_TIMERS = 256,
    PICK_TIMERS_MAX = 16384, /* that one entry uses up, dead ones included */
};

struct timer_run {
    struct staging_snapshot_run summary;
    /* A copy of the timers from window_position on. NULL until a leader needs them. */
    struct staging_timer *window;
    uint32_t window_position, window_n;
};

struct timer_queue {
    enum queue_kind kind;
    const struct message_states *states;
    struct staging_timer *buffer;
    size_t buffer_n, buffer_capacity;
    struct timer_run *runs; /* by Raft index; each has timers left */
    size_t runs_n;
    size_t runs_bytes; /* with their windows, loaded or not */
};

/* For qsort. */
int timer_compare(const void *a, const void *b);

void timer_queue_init(struct timer_queue *q, enum queue_kind kind,
                      const struct message_states *states);
void timer_queue_close(struct timer_queue *q);
bool timer_is_live(const struct timer_queue *q, const struct staging_timer *t);
size_t timer_queue_bytes(const struct timer_queue *q);
/* The first run whose index is not lower; NULL if there is none. */
struct timer_run *timer_queue_run_from(const struct timer_queue *q, uint64_t index);

/* ---- every replica; false means that the input is malformed ---- */

/* Sorts `timers`. */
void timer_queue_add(struct timer_queue *q, struct staging_timer *timers, size_t n);
/* Removes these timers and all dead ones from the buffer, and makes the former a run. */
bool timer_queue_spill(struct timer_queue *q, uint64_t index,
                       const struct staging_timer_array *timers);
bool timer_queue_advance(struct timer_queue *q, const struct staging_progress *progress);
/* Drops the runs whose messages are all below the offset, because their entries may go. */
void timer_queue_forget_below(struct timer_queue *q, uint64_t offset);
/* Fills an empty queue. */
bool timer_queue_load(struct timer_queue *q, const struct staging_snapshot_queue *stored);

/* ---- the leader ---- */

/* The timers to spill: up to run_timers live ones, those that are due last. There are none if
 * removing the dead ones is enough. The caller frees `at`. */
struct staging_timer_array timer_queue_plan_spill(const struct timer_queue *q, size_t run_timers);
/* No timer is due before this; INT64_MAX if there is none. */
int64_t timer_queue_next_due_ms(const struct timer_queue *q);
/* Loads the window of a run from all timers of its entry. Returns false if they are not that run's. */
bool timer_queue_load_window(struct timer_queue *q, struct timer_run *run,
                             const struct staging_timer_array *timers);

struct timer_pick {
    struct staging_timer *timers; /* live and due, in order */
    uint32_t n;
    struct staging_progress progress; /* past those and any dead ones */
    uint64_t unloaded_index;          /* the run whose window is needed next; 0: none */
    bool can_extend;                  /* with that window loaded now, the pick would get further */
    bool leaves_due;                  /* further timers may be due already */
};
/* Takes up to `max` timers that are due. It changes nothing until the progress is applied. */
void timer_queue_pick(const struct timer_queue *q, int64_t now_ms, uint32_t max,
                      struct timer_pick *out);
void timer_pick_close(struct timer_pick *pick);

#endif
