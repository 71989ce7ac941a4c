/* The replicated delivery state of the share groups of one partition.
 *
 * A group's state is a frontier offset and the ranges of unfinished records below it. Every other
 * offset below the frontier is finished, and every offset from the frontier on is available and
 * has no failed delivery. Of the acquisitions, it has only leases and durable locks.
 *
 * Owned by struct share_partition and used only on the event loop. It changes only while committed
 * entries are applied, so it is equal on all replicas at one index. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_STATE_H
#define FLOTILLA_BROKER_SHARE_SHARE_STATE_H

#include "broker/share/share_array.h"
#include "broker/share/share_limits.h"
#include "common/base/hash_table.h"
#include "common/base/offset_set.h"

struct share_group_state {
    struct slice group_id;
    /* The highest epoch that the coordinator has sent. Calls with a lower one change nothing. */
    int64_t state_epoch;
    /* The epoch of the last initialisation or reset. Updates of another generation change nothing. */
    int64_t generation;
    /* -1 while the group exists. A deleted group stays for a while to fence delayed calls. */
    int64_t deleted_at_ms;
    int64_t frontier;
    /* Its setting made the group begin here, above the log start; otherwise 0. */
    int64_t skipped_offset;
    /* It has finished these records by a purge or through the CLI, so later groups still get them. The
     * set has few ranges, and may therefore include other records between those. */
    struct offset_set dismissed;
    /* Ascending and never `finished`. Ranges that touch differ in their state. */
    struct share_ranges ranges;
    /* private */
    UT_hash_handle hh;
};

/* All zeros is empty. */
struct share_state {
    struct share_group_state *groups; /* a hash table by id, in order of creation */
    size_t group_ids_bytes;
    /* The newest metadata that a leader has acted on. A leader with older metadata may have outdated
     * group settings. */
    uint64_t metadata_version;
    /* Metadata in which a leader has seen that the topic has queue retention; 0 if none has. */
    uint64_t queue_version;
    /* Every group has finished these records, and no reset brings them back, because any
     * replica may have compacted them away. */
    struct offset_set discarded;
    /* Groups have been deleted, and had finished these records. */
    bool has_history;
    struct offset_set history;
};

void share_state_close(struct share_state *s);

/* NULL if the group has no state here. */
const struct share_group_state *share_state_find(const struct share_state *s,
                                                 struct slice group_id);
/* The first group if `after` is NULL. Deleted groups are left out. */
const struct share_group_state *share_state_next(const struct share_state *s,
                                                 const struct share_group_state *after);
/* The group's state epoch, also if it was deleted lately; otherwise -1. */
int64_t share_state_epoch(const struct share_state *s, struct slice group_id);
/* The high watermark at which the group was deleted, if that was lately; otherwise -1. */
int64_t share_state_deleted_offset(const struct share_state *s, struct slice group_id);
bool share_ranges_are_valid(const struct share_range_array *ranges);
/* The caller frees `at`. */
struct share_ranges share_ranges_of_finished(const struct offset_set *offsets);
/* The range that holds the offset; NULL if the record is finished or not below the frontier. */
const struct share_range *share_group_range_at(const struct share_group_state *g, int64_t offset);
/* The offsets from first_offset on that the group has finished. The caller closes the result. */
struct offset_set share_group_finished(const struct share_group_state *g, uint64_t first_offset);
/* Adds those that were not dismissed, unless the group has only skipped records: then it returns false. */
bool share_group_add_history(const struct share_group_state *g, struct offset_set *history);

static inline bool share_outcome_is_archiving(enum share_outcome outcome)
{
    return outcome == SHARE_OUTCOME_REJECTED || outcome == SHARE_OUTCOME_EXHAUSTED;
}

static inline bool share_outcome_is_hold(enum share_outcome outcome)
{
    return outcome == SHARE_OUTCOME_LEASED || outcome == SHARE_OUTCOME_LOCKED;
}

/* Entries and snapshots without holds or a queue_version keep version 0, which is smaller and older
 * brokers can read. */
enum { SHARE_FORMAT_HOLDS = 1, SHARE_FORMAT_DISCARDS = 2, SHARE_FORMAT_HISTORY = 3 };

/* Decodes the payload of an ENTRY_SHARE. */
enum status share_entry_read(struct slice payload, struct arena *arena, struct share_entry *out);

/* Whether a change that was decoded from untrusted bytes may be applied. */
bool share_change_is_valid(const struct share_change *change);

enum share_effect {
    SHARE_IGNORED,  /* outdated or repeated, or there is no room for the group */
    SHARE_UPDATED,  /* the change's ranges have their new state */
    SHARE_REPLACED, /* the group's state was created, reset or deleted */
};
/* Applies a valid change of an entry that was written at time_ms. */
enum share_effect share_state_apply(struct share_state *s, const struct share_change *change,
                                    int64_t time_ms);

/* Applies the `discarded` of an entry. */
void share_state_discard(struct share_state *s, struct slice encoded);

struct buf *share_state_save(const struct share_state *s);
/* Replaces everything. No bytes mean an empty state, and MALFORMED leaves it empty. */
enum status share_state_load(struct share_state *s, struct slice bytes);

#endif
