/* cleaning -- whether a log is to be compacted now, and how far. Pure: segments, limits and time in, a
 * plan out. */
#ifndef FLOTILLA_BROKER_PARTITION_CLEANING_H
#define FLOTILLA_BROKER_PARTITION_CLEANING_H

#include "common/config/topic.h"
#include "common/storage/rlog.h"

struct cleaning_log {
    const struct rlog_segment_facts *segments; /* oldest first; the last is written to */
    size_t n;
    uint64_t clean_offset;       /* below it each key stands once */
    uint64_t below_index;        /* raft lets segments wholly below it go; 0: nothing now */
    uint64_t last_stable_offset; /* only segments wholly below it are rewritten */
    uint64_t purge_offset;       /* records below it are to be erased now; 0: none are */
};

struct cleaning {
    uint64_t below_index;  /* segments wholly below it are to be compacted; 0: nothing is due */
    double dirty_ratio;    /* of what could be compacted: how much of it is new */
    bool is_late;          /* a deadline has passed */
    uint64_t purge_offset; /* not 0: the run is a purge, as in struct rlog_compaction */
    /* Segments below this index are due but still needed by Raft; 0: none are. */
    uint64_t release_index;
    enum status failure; /* of the last run, if its work is still to be done */
};

/* What a partition remembers between two checks. */
struct cleaning_state {
    uint64_t active_first_index; /* identifies the active segment; 0: not seen yet */
    int64_t active_since_ms;     /* monotonic; negative if the segment is older than that clock */
    uint64_t rests_until_ms;     /* after a run that failed or changed nothing */
    enum status failure;         /* of the last run that was not canceled, */
    uint64_t failing_since_ms;   /* and when the first of those failures in a row came */
    /* The segment that holds both deleted and live records, and since when (0: none does). */
    uint64_t partial_offset_base, partial_since_ms;
    uint64_t purge_offset;    /* as in struct cleaning_log */
    uint64_t purged_offset;   /* of the last purge that succeeded */
    uint64_t unneeded_offset; /* a staging partition's first needed offset at the last check */
};

struct cleaning cleaning_plan(const struct cleaning_log *log, const struct topic_config *config,
                              int64_t now_ms);

#endif
