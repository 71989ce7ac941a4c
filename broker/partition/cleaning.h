/* cleaning -- whether a log is to be compacted now, and how far. Pure: segments, limits and time in, a
 * plan out. */
#ifndef FLOTILLA_BROKER_PARTITION_CLEANING_H
#define FLOTILLA_BROKER_PARTITION_CLEANING_H

#include "common/base/offset_set.h"
#include "common/config/topic.h"
#include "common/storage/rlog.h"

struct cleaning_log {
    const struct rlog_segment_facts *segments; /* oldest first; the last is written to */
    size_t n;
    uint64_t clean_offset;       /* below it each key stands once */
    uint64_t below_index;        /* raft lets segments wholly below it go; 0: nothing now */
    uint64_t last_stable_offset; /* only segments wholly below it are rewritten */
    uint64_t purge_offset;       /* records below it are to be erased now; 0: none are */
    /* Of a queue that needs compaction; otherwise NULL. The second set is the part of the first that
     * the compacted segments are known to lack. */
    const struct offset_set *discarded, *erased;
    bool is_disk_low;
};

struct cleaning {
    uint64_t below_index;  /* segments wholly below it are to be compacted; 0: nothing is due */
    double dirty_ratio;    /* of what could be compacted: how much of it is new */
    bool is_late;          /* a deadline has passed */
    bool has_tombstones;   /* a compacted segment has a delete horizon */
    uint64_t purge_offset; /* not 0: the run is a purge, as in struct rlog_compaction */
    const struct offset_set *discarded; /* likewise; valid until the next entry is applied */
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
    uint64_t expired_offset;  /* where retention wanted the log to start at the last check */
    /* A queue's log start offset, and how many checks in a row have found it unchanged. */
    uint64_t checked_start_offset, unchanged_checks;
    struct offset_set erased; /* as in struct cleaning_log */
};

struct cleaning cleaning_plan(const struct cleaning_log *log, const struct topic_config *config,
                              int64_t now_ms);
/* A queue is not compacted to gain fewer bytes. */
uint64_t cleaning_queue_gain_min_bytes(const struct topic_config *config, bool is_disk_low);
/* How many of a queue's segments are worth compacting. They may include the active one. */
size_t cleaning_queue_segments(const struct cleaning_log *log, const struct topic_config *config);
/* An estimate of the bytes of the segment's records at these offsets. */
uint64_t cleaning_bytes_of(const struct rlog_segment_facts *s, const struct offset_set *erased,
                           const struct offset_set *offsets);

#endif
