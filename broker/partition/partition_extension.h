/* Extensions: replicated state machines that attach to a partition. Each may have an entry type of
 * its own in the partition's Raft log, and has a section of the state file.
 *
 * A replica creates an extension's state when it meets its first entry or its section, so a
 * partition that uses none holds only null pointers. The state is owned by struct partition and
 * used only on the event loop. Installing a snapshot destroys it and creates another. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_EXTENSION_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_EXTENSION_H

#include "broker/partition/partition_import.h"
#include "broker/partition/partition_remote.h"
#include "proto/internal_batch.h"

/* Where a state is stored in the state file. The numbers are part of the format. */
enum section_tag {
    SECTION_ABORTED = 0, /* the partition's own */
    SECTION_SHARE = 1,
    SECTION_FORWARD = 2,
    SECTION_STAGING = 3,
    SECTION_MIRROR = 4,
    SECTION_TIERING = 5,
    SECTION_ARRIVALS = 6, /* the partition's own; from feature level 8 on */
    SECTION_DEDUP = 7,    /* likewise */
    SECTION_GAP = 8,      /* likewise */
    SECTIONS_N,
    /* The untagged end of the file, which unlike the others needs no feature level 2. At most one
     * extension of a partition uses it. That one is always attached, and has `freeze`. */
    SECTION_TRAILER = SECTIONS_N,
};

enum handover_step { HANDOVER_PREPARE, HANDOVER_CANCEL };
enum { HANDOVER_POLL_MS = 50 };

/* The functions marked "optional" may be NULL. */
struct extension_type {
    enum entry_type entry_type; /* of its own entries, if it has `apply_entry` */
    enum section_tag section;

    /* Optional. True: every replica of the topic has the extension from its first entry on. */
    bool (*is_always_attached)(struct uuid topic_id);
    void *(*create)(void *owner, struct partition *p);
    void (*destroy)(void *state);

    /* Every replica calls these in log order. They must be deterministic, and must not propose. Any
     * result but OK ends the process, because skipping an entry would let the replicas diverge. */
    enum status (*apply_entry)(void *state, const struct internal_batch *b, uint64_t index);
    /* A transactional batch arrives before its outcome is known, and its marker later. */
    enum status (*apply_batch)(void *state, const struct record_batch *b); /* optional */
    void (*apply_log_start)(void *state, uint64_t offset);                 /* optional */

    /* The section of the state file; NULL if the state is empty. It runs on the event loop. */
    struct buf *(*save)(const void *state);
    /* Instead of `save`, for a large state: `freeze` copies it on the event loop, and a job encodes
     * the copy. The trailer's state is plain data that ignores the arguments of `create`. A job
     * creates and loads it, and it stays valid while the partition is held. */
    void *(*freeze)(const void *state);
    struct buf *(*save_frozen)(void *take_frozen);
    /* Fills a state that was just created. Returns MALFORMED or UNSUPPORTED_VERSION for bad bytes. */
    enum status (*load)(void *state, struct slice bytes);

    /* Optional, with resign. This replica leads and has applied every earlier term. It may propose from here on. */
    void (*lead)(void *state);
    /* It no longer leads, or is closing. Follows every `lead`, and precedes `destroy`. Stop timers
     * and forget proposals here. */
    void (*resign)(void *state);
    /* Optional, between lead and resign: a run of entries has been applied. It may propose. */
    void (*applied)(void *state);
    /* Optional, between lead and resign: the last check of a new batch before it is appended. BUSY
     * repeats the call later. Any other failure is the append's result, with `reason` and `faults`. */
    enum status (*admit)(void *state, struct partition_append *a, const struct record_batch *b);

    /* Optional, with check_writable. True: the batches that are applied now were imported, so they
     * bypass the producer table and the aborted-transaction index. It depends only on the log. */
    bool (*is_importing)(const void *state);
    /* The result of partition_check_writable. It is also called for partitions without a state, and
     * must refuse whenever the next batch would be applied as an imported one. */
    enum status (*check_writable)(void *owner, const struct partition *p);

    /* Optional, between lead and resign: the result of partition_import_check. */
    enum import_verdict (*check_import)(void *state, const struct record_batch *b,
                                        uint64_t read_ms);
    /* Optional, like `apply_*`: the entry that was just applied has made `is_importing` false. */
    void (*apply_import_end)(void *state, int64_t time_ms);

    /* Optional. Retention keeps the records from this offset on; UINT64_MAX if none is needed.
     * DeleteRecords may pass it. */
    uint64_t (*first_needed_offset)(const void *state);
    /* Optional, and at most one of the two. Not every record from that offset on is needed, but only
     * those that the first adds to the set, or that the second counts in [from, end). */
    void (*add_needed_offsets)(const void *state, struct offset_set *out);
    uint64_t (*count_needed_offsets)(const void *state, uint64_t from, uint64_t end);
    /* The log start offset follows the first needed offset, whatever the retention settings. No
     * purge rewrites a segment, so internal entries stay readable while their segment exists. */
    bool replaces_retention;

    const struct remote_log *remote_log;       /* only for EXTENSION_TIERING */
    const struct queue_readers *queue_readers; /* only for EXTENSION_SHARE; see partition_queue.h */
    /* Only for EXTENSION_SHARE, between lead and resign: the result of partition_hand_over. */
    bool (*hand_over)(void *state, enum handover_step step);
};

/* Call it before the shard's first partition is created. `owner` is passed to `create`. */
void partition_shard_extend(struct partition_shard *shard, enum extension_kind kind,
                            const struct extension_type *type, void *owner);

/* NULL if the partition does not have the extension. */
void *partition_extension(const struct partition *p, enum extension_kind kind);
/* Creates the state if it is missing, and calls `lead` if this replica leads. Not from `apply_*`. */
void *partition_extension_attach(struct partition *p, enum extension_kind kind);

/* Proposes an entry of the extension's type, after an ENTRY_LEVEL if the log has none. The caller
 * sets only proposal->cb. The payload is copied, and is at most LIMIT_COMMAND_BYTES. A low disk
 * admits it. The results are those of replica_propose. */
enum status partition_propose(struct partition *p, enum extension_kind kind, struct slice payload,
                              struct proposal *proposal);

/* Appends a control batch of one record and no producer. A low disk admits it. The results are those of
 * replica_propose, and DENIED unless the partition is writable. */
enum status partition_propose_control(struct partition *p, struct buf *take_batch);

/* Before a planned transfer of the leadership, repeat HANDOVER_PREPARE every HANDOVER_POLL_MS until
 * it returns true. If no transfer follows, the partition resumes by itself after a few seconds, and
 * at once after HANDOVER_CANCEL. */
bool partition_hand_over(struct partition *p, enum handover_step step);

/* Sets what partition_forward_wait returns. The next heartbeat reports it. */
void partition_set_forward_wait(struct partition *p, enum forward_wait wait);

/* Keeps the struct, but not its replica or any extension but the trailer's, valid after partition_free. */
void partition_hold(struct partition *p);
void partition_release(struct partition *p);

#endif
