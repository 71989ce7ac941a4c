/* annals -- what a log remembers of itself by index: where each term began, and which
 * configurations of the raft group it holds. Rising arrays; a cut takes from their ends.
 * owner   struct rlog; also recovery, which builds one */
#ifndef FLOTILLA_STORAGE_ANNALS_H
#define FLOTILLA_STORAGE_ANNALS_H

#include "common/storage/rlog.h"

struct annals {
    struct rlog_term_run *runs;
    size_t runs_n;
    struct rlog_configuration *configurations; /* each holds one reference */
    size_t configurations_n;
    /* private */
    size_t runs_capacity, configurations_capacity;
};

void annals_close(struct annals *h);
/* A copy of its own, of what began at or below `index`. */
void annals_copy(struct annals *to, const struct annals *from, uint64_t index);
/* One more entry; a new run if its term is not the last run's. */
void annals_add_entry(struct annals *h, uint64_t index, uint64_t offset, uint32_t term);
/* Copies the bytes. */
void annals_add_configuration(struct annals *h, uint64_t index, struct slice bytes);
/* Forgets what began at `index` or later. */
void annals_cut(struct annals *h, uint64_t index);
/* Configurations older than the one in force at `index` are of no use any more. */
void annals_drop_configurations(struct annals *h, uint64_t index);
/* Runs that ended before `index` are of no use any more. */
void annals_drop_runs(struct annals *h, uint64_t index);
/* Term of the entry at index as the runs say it; 0 below the first run. */
uint32_t annals_term(const struct annals *h, uint64_t index);
/* The configuration in force at index; NULL if none is known. */
const struct rlog_configuration *annals_configuration(const struct annals *h, uint64_t index);

#endif
