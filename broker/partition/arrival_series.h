/* When the records of one partition arrived, as a bounded list of samples. A sample says that all
 * records below an offset had arrived by a time, so a lookup never makes a record look older than it is.
 *
 * Nothing here has effects. The same samples in the same order give the same series on every replica. */
#ifndef FLOTILLA_BROKER_PARTITION_ARRIVAL_SERIES_H
#define FLOTILLA_BROKER_PARTITION_ARRIVAL_SERIES_H

#include "common/base/array.h"
#include "proto/wire.h"

enum { ARRIVALS_SAMPLES_MAX = 256 };

struct arrival_sample {
    int64_t end_offset;
    int64_t wall_ms : 62;
    /* Only a broker's own samples (arrivals.h) have these. */
    uint64_t follows_gap : 1; /* the replica took no sample shortly before */
    uint64_t is_lag_only : 1; /* it was taken from feature level 8 on, so retention ignores it */
};

/* Offsets ascend, and times do not descend. All zeros is an empty series. */
struct arrival_series {
    ARRAY_OF(struct arrival_sample) samples;
};

void arrival_series_close(struct arrival_series *s);
/* All zeros if there is none. */
struct arrival_sample arrival_series_last(const struct arrival_series *s);
/* Lowers all later times to the sample's, and appends it if its offset is higher. Returns whether it was.
 * A full series loses the sample that matters least, relative to its age. */
bool arrival_series_add(struct arrival_series *s, struct arrival_sample sample);
/* Drops the samples that end at or below the offset, except for the last of them. */
void arrival_series_forget_below(struct arrival_series *s, uint64_t offset);

/* The first sample that ends above the offset, or NULL. */
const struct arrival_sample *arrival_series_find(const struct arrival_series *s, uint64_t offset);
/* The records below the result are known to have arrived before this time. */
uint64_t arrival_series_end_before(const struct arrival_series *s, int64_t wall_ms);

/* A count, and for each sample the differences of offset and time from the previous one as varlongs,
 * and its flags as a byte. */
void arrival_series_write(struct writer *w, const struct arrival_series *s);
/* The same bytes in a buffer. */
struct buf *arrival_series_encode(const struct arrival_series *s);
/* Fills an empty series. The reader fails with MALFORMED for samples that are out of order. */
void arrival_series_read(struct reader *r, struct arrival_series *out);
/* Returns MALFORMED, and leaves the series empty, unless the bytes are exactly one series. */
enum status arrival_series_decode(struct slice bytes, struct arrival_series *out);

#endif
