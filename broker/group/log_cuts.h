/* The offsets at which a partition's log may have lost its end, and what that means for a committed
 * offset. Every operation that continues from a shorter log skips thousands of terms: `broker accept`,
 * `partition recover` and `topic restore`. A group that committed before such a skip has not read the
 * records after it, although they reuse offsets below its own.
 *
 * Plain data. */
#ifndef FLOTILLA_BROKER_GROUP_LOG_CUTS_H
#define FLOTILLA_BROKER_GROUP_LOG_CUTS_H

#include "broker/group/core/ledger.h"
#include "broker/partition/partition.h"

enum { LOG_CUTS_MAX = 8 }; /* older ones are left out */

struct log_cuts {
    struct log_cut {
        uint32_t term; /* the first one after the cut */
        int64_t offset;
    } at[LOG_CUTS_MAX];
    uint32_t n;
};

/* The leader appends its cuts to a reply, and the caller reads them up to the reply's end. */
void log_cuts_write(struct writer *w, struct partition *p);
void log_cuts_read(struct reader *r, struct log_cuts *out);

/* Whether a log that has reached `term` may have been cut since the commit. */
bool log_cuts_may_follow(const struct ledger_offset *o, uint32_t term);
/* Moves the offset back to the first cut since its commit. */
void log_cuts_limit(const struct log_cuts *cuts, struct ledger_offset *o);

#endif
