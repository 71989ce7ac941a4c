/* When the records of this broker's partitions arrived. The log stores only the producers'
 * timestamps, so every replica samples its high watermark with the broker's wall clock. A record
 * arrived no later than the first sample above its offset, so a wait is never overstated.
 *
 * The samples are kept in the file `arrivals` of the data directory. Losing
 * it only makes waits look shorter. Below level 8, retention uses them too (partition_arrivals.c).
 *
 * Owned by struct broker and used only on the event loop; a job writes the file. */
#ifndef FLOTILLA_BROKER_PARTITION_ARRIVALS_H
#define FLOTILLA_BROKER_PARTITION_ARRIVALS_H

#include "broker/partition/arrival_series.h"
#include "broker/partition/catalog.h"

enum { ARRIVALS_EVERY_MS = 5000 };

struct arrivals;

struct arrival {
    int64_t waited_ms;
    int64_t end_offset; /* every record below it has waited that long */
    bool is_at_least;   /* the replica took no sample shortly before */
};

/* Blocks, and cannot fail. *feature_level outlives the result. */
struct arrivals *arrivals_open(struct env *env, const char *directory, struct catalog *catalog,
                               const int32_t *feature_level);
/* Takes no further sample, and calls back when the file is written, never from inside. */
void arrivals_close(struct arrivals *all, void (*on_closed)(void *arg), void *arg);
void arrivals_free(struct arrivals *all);

/* NULL if the replica has not been sampled. Valid until the next turn of the event loop. */
const struct arrival_series *arrivals_of(const struct arrivals *all, const struct partition *p);
struct arrival arrivals_find(const struct arrivals *all, const struct partition *p, int64_t offset);

#endif
