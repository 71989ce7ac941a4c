/* A leader's table of the unfinished records of one share group in one partition.
 *
 * It has a row for every unfinished record below `end_offset`, and holds what is not replicated:
 * locks, deadlines and the order among records with one key.
 *
 * Owned by struct share_delivery and used only on the event loop. Nothing here has effects. A
 * pointer to a record is valid until the next share_window_append or _tidy. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_WINDOW_H
#define FLOTILLA_BROKER_SHARE_SHARE_WINDOW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/array.h"

enum share_phase {
    SHARE_AVAILABLE,
    SHARE_ACQUIRED,
    SHARE_LEASED,
    SHARE_BACKING_OFF,
    SHARE_WRITING, /* its next state is in an entry that has not been applied yet */
    SHARE_ARCHIVING,
    SHARE_FINISHED, /* the row waits for share_window_tidy */
    SHARE_PHASES
};

/* The key hash of a record without a key. */
enum { SHARE_NO_KEY = 0 };

struct share_record {
    int64_t offset;
    uint64_t due_ms;    /* monotonic: when its lock, lease or back-off ends */
    uint64_t holder_id; /* while it is acquired or leased */
    /* The unfinished records with one key form a list, linked by offset. -1 ends it. */
    uint64_t key_hash;
    int64_t previous_offset, next_offset;
    int16_t failed_deliveries; /* a lease counts from its start */
    uint8_t closes;            /* that used up no attempt, since its last failure at this leader */
    bool was_released : 1;     /* this leader saw a member release it at its last attempt */
    bool is_rejected : 1;      /* why it is archiving; otherwise its deliveries are used up */
    /* This leader saw it rejected while the group named no dead-letter topic. */
    bool is_given_up : 1;
    bool is_durable : 1, is_detached : 1; /* while it is acquired or leased: see share_holds.c */
    bool is_moving : 1;     /* it is archiving, and an intent has it: see share_moves.c */
    bool is_fresh : 1;      /* private: it is counted in fresh_n */
    uint32_t delivered_ms;  /* while it is acquired: the low bits of the monotonic clock */
    enum share_phase phase; /* changed only by share_window_move */
};

struct share_key;

/* The owner sets `total_unfinished`, and zeroes the rest. */
struct share_window {
    size_t *total_unfinished;     /* the sum over all windows of the partition */
    struct share_record *records; /* ascending */
    size_t n;
    size_t counts[SHARE_PHASES];
    size_t moving_n; /* of the archiving records */
    int64_t end_offset;
    /* The key of every record below this offset is linked. Only ordering by key advances it. */
    int64_t keyed_offset;
    /* Offsets that an operator has deleted while a member held them. The member may still name
     * them, or the acknowledgements of its other records would fail too. */
    ARRAY_OF(int64_t) deleted_locks;
    /* private */
    size_t capacity;
    size_t ready_n;       /* records that are available and not blocked */
    int64_t ready_offset; /* none of those is below it */
    size_t fresh_n;       /* those of them that have no failed delivery */
    int64_t fresh_offset; /* likewise */
    struct share_key *keys;
};

void share_window_close(struct share_window *w);

static inline size_t share_window_unfinished(const struct share_window *w)
{
    return w->n - w->counts[SHARE_FINISHED];
}

/* The records that are available and not blocked. */
static inline size_t share_window_ready(const struct share_window *w)
{
    return w->ready_n;
}

/* The ready records that have no failed delivery. The others are retries. */
static inline size_t share_window_fresh(const struct share_window *w)
{
    return w->fresh_n;
}

/* The archiving records that no intent has yet. */
static inline size_t share_window_failed(const struct share_window *w)
{
    return w->counts[SHARE_ARCHIVING] - w->moving_n;
}

static inline bool share_record_is_held(const struct share_record *r)
{
    return r->phase == SHARE_ACQUIRED || r->phase == SHARE_LEASED;
}

/* The number of the delivery after the failed ones. It saturates. */
static inline int16_t share_record_next_count(const struct share_record *r)
{
    return (int16_t)(r->failed_deliveries + (r->failed_deliveries < INT16_MAX));
}

/* An earlier record with its key is unfinished. */
static inline bool share_record_is_blocked(const struct share_record *r)
{
    return r->previous_offset >= 0;
}

/* The index of the first row at or after the offset; w->n if there is none. */
size_t share_window_search(const struct share_window *w, int64_t offset);
/* The first unfinished record at or after the offset, or NULL. */
struct share_record *share_window_from(const struct share_window *w, int64_t offset);
/* The first record that is available and not blocked, or NULL. */
struct share_record *share_window_first_ready(struct share_window *w);
/* The first ready record without a failed delivery, or NULL. */
struct share_record *share_window_first_fresh(struct share_window *w);
/* The next such record behind `r`, or NULL. */
struct share_record *share_window_fresh_after(struct share_window *w, struct share_record *r);
/* The first ready record with one, at or after the offset, or NULL. */
struct share_record *share_window_retry_from(struct share_window *w, int64_t offset);
/* Whether a ready record without a failed delivery lies below the offset. */
bool share_window_has_fresh_below(const struct share_window *w, int64_t offset);
/* The unfinished record with this offset, or NULL. */
struct share_record *share_window_find(const struct share_window *w, int64_t offset);

/* Adds an available record at or after end_offset, which moves behind it. */
struct share_record *share_window_append(struct share_window *w, int64_t offset);
/* The same for a record with failed deliveries. */
struct share_record *share_window_append_retry(struct share_window *w, int64_t offset,
                                               int16_t failed_deliveries);
void share_window_move(struct share_window *w, struct share_record *r, enum share_phase phase);
/* The mark ends when the record leaves the phase ARCHIVING. */
void share_window_mark_moving(struct share_window *w, struct share_record *r);
void share_window_unmark_moving(struct share_window *w, struct share_record *r);
/* Drops the rows of finished records once they are the majority. */
void share_window_tidy(struct share_window *w);

/* Links the first unfinished record at or after keyed_offset, which moves behind it. */
void share_window_link_key(struct share_window *w, struct share_record *r, uint64_t key_hash);
void share_window_forget_keys(struct share_window *w);
/* Returns the length of the longest list of one key, and sets *last_offset unless that is 0. */
size_t share_window_longest_key(const struct share_window *w, int64_t *last_offset);

#endif
