/* segment_recover -- one segment as a start finds it: first looked at without changing a byte, then,
 * when the whole log was found good, mended.
 *   look   the header and the records must fit the chain and each other; holes (records that are
 *          damaged, or cannot be read) are filled from the data, which must fit exactly. The seal is
 *          as long as the index: a record was written for durable bytes only.
 *          Behind the seal, in the last segment alone, batches are read forward; the first misfit
 *          is the end; what cannot be read is none, and says nothing of what is there.
 *   mend   the log is cut at the end; the accepted tail is written again in place and synced (after
 *          a failed sync it may have been read from a cache that the disk never saw); holes and
 *          tail get their records, synced.
 * thread blocking, for jobs */
#ifndef FLOTILLA_STORAGE_SEGMENT_RECOVER_H
#define FLOTILLA_STORAGE_SEGMENT_RECOVER_H

#include "common/storage/segment.h"

struct segment_recovery {
    /* given */
    struct segment_view view;  /* head: what the chain says that it must be */
    bool base_offset_is_known; /* false for a log's first segment: its own header says it */
    uint64_t end;              /* index behind its last entry; 0: the last segment, look for it */
    uint32_t term_max;         /* of the hard state */
    bool scan; /* call on_entry for every entry; else ends only, if they are sound */
    /* FAULTY stops the look. */
    enum status (*on_entry)(struct segment_recovery *sr, uint64_t index,
                            const struct index_record *record, struct err *err);
    void *arg;

    /* found */
    struct segment_files files; /* open for writing; index NULL = missing */
    uint64_t n;
    uint64_t sealed_n; /* the rest is the tail */
    uint64_t sealed_bytes;
    uint64_t size_bytes;
    uint64_t offset_end;
    uint32_t term_last;
    int64_t timestamp_max_ms;
    uint64_t barrier_bytes;          /* a lower bound unless it was scanned */
    uint64_t state_bytes;            /* an estimate unless it was scanned */
    int64_t timestamp_first_ms;      /* if it was scanned */
    uint64_t log_bytes, index_bytes; /* of the files */
    bool head_is_bad;                /* missing, short or damaged */
    /* Blocks of the index that cannot be read count as holes, and are written whole. */
    bool index_is_broken, head_is_broken;
    uint64_t seal_n;        /* entries up to and with the highest valid record */
    uint64_t damaged_index; /* FAULTY: another replica may help with this entry; 0 = with none */
    bool head_timestamp_is_known; /* head.timestamp_max_before was read */
    struct record_run *runs;      /* records to be written: holes, then the tail */
    size_t runs_n;
};

/* OK, FAULTY (file and position in err), NOT_FOUND (no log file and no valid record: what a crash left
 * of a segment in the making), DENIED. */
enum status segment_look(struct segment_recovery *sr, struct err *err);
/* After a look at the last segment: replaces its torn tail with these batches, and looks at them.
 * segment_mend syncs them. Results as of both. */
enum status segment_extend_tail(struct segment_recovery *sr, struct slice batches, struct err *err);
bool segment_needs_mending(const struct segment_recovery *sr);
bool segment_has_torn_tail(const struct segment_recovery *sr);
/* OK, DISK_FULL, DENIED; IO: the disk does not take it (the file in err), or did not keep it. */
enum status segment_mend(struct segment_recovery *sr, struct err *err);
void segment_recovery_close(struct segment_recovery *sr);
/* True if no byte is in the log file and no record in the index: it may be removed. */
enum status segment_is_empty(struct env *env, const char *folder, const struct index_head *head,
                             bool *out);

#endif
