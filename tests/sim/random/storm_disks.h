/* storm_disks -- what a power loss at this moment would leave on a node's disk, read without the
 * product's file operations: if one has forgotten to sync, it shows here.
 * The formats are those of proto/schema/disk and common/storage, by their decoders; that of the fence is
 * written again here, after broker/agent/fence.c. */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_DISKS_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_DISKS_H

#include "common/storage/rlog.h"
#include "tests/sim/random/storm.h"

struct disk_promise {
    uint32_t term;
    uint64_t vote;        /* replica id; 0: nobody */
    uint64_t durable_end; /* index that its log has at least */
};
/* False: it has no file of hard states, or what it said of the replica is damaged. One that is not in it: all
 * zero. */
bool disks_promise(struct flotilla *f, int node, uint64_t raft_group, uint64_t replica_id,
                   struct disk_promise *out);
/* Whether the elder twin of each block of hard states is the one right before the newer: what is left when the next
 * write is torn. */
bool disks_twins_are_close(struct flotilla *f, int node);

struct disk_fence {
    uint32_t term;
    uint64_t applied_index;
    bool has_tombstone; /* of the replica that was asked for */
};
/* All zero: the broker has obeyed nobody. */
struct disk_fence disks_fence(struct flotilla *f, int node, uint64_t raft_group,
                              uint64_t replica_id);

/* Whether the batch of an entry stands in a file of a log, whole. */
bool disks_have_batch(struct flotilla *f, int node, const char *folder, uint64_t segment_first,
                      uint32_t crc);
/* Whether the entry is in a frame of the journal that a recovery would read. */
bool disks_have_journaled(struct flotilla *f, int node, const struct rlog_id *id,
                          const struct entry *e);
/* Whether nothing in that file waits to be synced. */
bool disks_have_file(struct flotilla *f, int node, const char *folder, uint64_t segment_first);
/* The same of the segment's index, up to and with the record of that entry. */
bool disks_have_records(struct flotilla *f, int node, const char *folder, uint64_t segment_first,
                        uint64_t index);
struct disk_segment {
    uint64_t log_bytes;
    uint64_t sealed_bytes; /* of the log, as the last whole record of the index has it */
};
struct disk_segment disks_segment(struct flotilla *f, int node, const char *folder,
                                  uint64_t raft_group, uint64_t segment_first);
/* Whether a record with this value is in the last `tail_bytes` of some log file, or in the journal. */
bool disks_have_value(struct flotilla *f, int node, const char *value, size_t tail_bytes);

/* One of the files that match, by the world's dice; false: there is none. */
struct some_file {
    char path[512];
    size_t bytes;
};
bool disks_some_file(struct storm *s, int node, const char *pattern, struct some_file *out);

#endif
