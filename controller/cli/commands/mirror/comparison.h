/* Compares what a read_committed consumer gets from one partition at the source and from its copy.
 *
 * The caller asks comparison_wants for each side, fetches there, and passes the response to
 * comparison_feed, until the comparison is done. It holds at most one response of each side, and has
 * no effects. */
#ifndef FLOTILLA_CLI_MIRROR_COMPARISON_H
#define FLOTILLA_CLI_MIRROR_COMPARISON_H

#include "common/base/err.h"
#include "common/base/offset_set.h"
#include "common/base/siphash.h"
#include "proto/gen/fetch.h"

enum side { SIDE_SOURCE, SIDE_LOCAL, SIDES };

struct comparison_opts {
    int64_t start[SIDES];  /* nothing below the source's start is compared */
    int64_t end[SIDES];    /* the local end is not above the source's */
    int64_t resume_offset; /* an earlier run has found the records below it equal */
    bool is_compacted;
    bool may_discard[SIDES]; /* the side is or was a working queue, which removes finished jobs */
    bool lists_absent;       /* the local side has to account for the records that it lacks */
    /* How many more keys may be remembered. Comparisons that run together share this count. All but one
     * of them must have a reserve, and wait while no more than that is left. */
    size_t *keys_left;
    size_t keys_reserved;
    struct siphash_secret secret;
};

struct offset_tally {
    int64_t count, first_offset;
};

/* Where a later run can go on. That is at the last records that were equal, not behind them, so that
 * it notices a source whose log was truncated and written again. */
struct resume_point {
    int64_t offset;  /* -1 if there is none */
    int64_t records; /* that are equal, below the offset */
};

struct comparison_result {
    int64_t records, bytes;      /* that are equal; `bytes` counts the source's batches */
    struct offset_tally missing; /* only the source has them */
    struct offset_set absent;    /* likewise, with lists_absent, until comparison_excuse */
    struct offset_tally extra;   /* only the copy has them */
    struct offset_tally changed; /* the same offset holds different records */
    struct offset_tally stale;   /* keys of a compacted topic whose latest values differ */
    int64_t uncopied_offset;     /* the source's first record beyond the local end, or -1 */
    struct err failure;          /* why the comparison is incomplete, or empty */
    struct resume_point resume;  /* meaningless after a difference */
};

struct comparison;

struct comparison *comparison_new(const struct comparison_opts *opts);
void comparison_free(struct comparison *c);

bool comparison_wants(const struct comparison *c, enum side side, int64_t *fetch_offset);
/* Whether the side is known to reach beyond the wanted offset, so that a Fetch may wait for records. */
bool comparison_expects_records(const struct comparison *c, enum side side);
/* Whether records of the side wait for those of the other. */
bool comparison_has_records(const struct comparison *c, enum side side);
/* Goes on after others have returned keys, or with another reserve. */
void comparison_continue(struct comparison *c, size_t keys_reserved);
/* Takes a partition's response without an error, and returns whether it brought progress. Reorders
 * its aborted transactions. */
bool comparison_feed(struct comparison *c, enum side side, const struct fetch_partition_result *p);
/* The side has no batch between the wanted offset and its end. An empty response is no proof. */
void comparison_feed_end(struct comparison *c, enum side side);
/* A log start has moved during the comparison. */
void comparison_set_starts(struct comparison *c, const int64_t start[SIDES]);

/* The absent records are missing, unless they are below the local log start or have been discarded. */
void comparison_excuse(struct comparison *c, int64_t start, const struct offset_set *discarded);

bool comparison_is_done(const struct comparison *c);
const struct comparison_result *comparison_result(const struct comparison *c);
bool comparison_differs(const struct comparison *c);

#endif
