/* Holds one position of a copy back until the copy has all records that its source had at that time.
 *
 * A committed offset, the start offset of a share group, a log start offset and the deletion of an
 * offset all let a consumer move past input. The results of that input may be in any topic, so a
 * mirror or a backup stores such a position only when it is `safe`. A rewind is safe at once.
 *
 * Plain data and pure functions. All times are of one monotonic clock. */
#ifndef FLOTILLA_BASE_BARRIER_H
#define FLOTILLA_BASE_BARRIER_H

#include "common/base/buf.h"

/* A consumer without an offset starts at the end by default, so a deletion is the highest position. */
#define BARRIER_DELETED INT64_MAX
#define BARRIER_NEVER INT64_MIN

struct barrier_position {
    int64_t offset;
    struct buf *metadata; /* of a commit; NULL if it is empty */
    int64_t reached_ms;   /* the source got here no later than this */
    int64_t confirmed_ms; /* the source was still here at this time, or BARRIER_NEVER */
};

/* safe.offset <= awaited.offset <= latest.offset. `awaited` is an older observation, so that `safe`
 * also advances in a copy that is always behind. */
struct barrier {
    struct barrier_position safe, awaited, latest;
};

/* The source had this position at some time from asked_ms to answered_ms. */
struct barrier_observation {
    int64_t offset;
    struct slice metadata;
    int64_t asked_ms, answered_ms;
};

/* Makes a position safe without waiting, and forgets the others. `b` may be all zeros. */
void barrier_reset(struct barrier *b, struct barrier_observation o);
/* Needed only if some observation had metadata. */
void barrier_close(struct barrier *b);
void barrier_observe(struct barrier *b, struct barrier_observation o);
/* The copy has all records that the source had before this time. Returns whether `safe` has moved. */
bool barrier_open(struct barrier *b, int64_t copied_until_ms);
/* For a copy that catches up in rounds: the next barrier_open will cover everything observed so far. */
void barrier_await_latest(struct barrier *b);

static inline bool barrier_is_waiting(const struct barrier *b)
{
    return b->safe.offset != b->latest.offset;
}

static inline struct slice barrier_metadata(const struct barrier_position *p)
{
    return p->metadata != NULL ? buf_slice(p->metadata) : slice_of("", 0);
}

#endif
