/* The aborted-transaction index of one partition. Fetch uses it to tell read_committed consumers
 * which batches to skip, and compaction uses it to drop them.
 *
 * Rows are ordered by the offset of their abort marker. The newest rows are in memory. Older rows
 * are in parts, each of which is one ENTRY_ABORTED in the partition's own log; only a summary of a
 * part stays in memory. Rows and parts go when the log start offset passes their markers.
 *
 * Owned by struct partition and used only on the event loop. It changes only while committed entries
 * are applied, so it is equal on all replicas at one index. Nothing here has
 * effects. */
#ifndef FLOTILLA_BROKER_PARTITION_ABORTED_H
#define FLOTILLA_BROKER_PARTITION_ABORTED_H

#include "common/base/buf.h"
#include "common/base/status.h"
#include "common/storage/aborted_txn.h"

struct aborted_index;

struct aborted_part {
    uint64_t index; /* of its Raft entry */
    uint64_t lowest_first_offset;
    uint64_t last_marker_offset;
};

/* Selects the rows whose marker is at or after from_offset and that begin before end_offset. */
struct aborted_range {
    uint64_t from_offset, end_offset;
};

/* A growing array from malloc. All zeros is empty. */
struct aborted_rows {
    struct aborted_txn *at;
    size_t n, capacity;
};

struct aborted_index *aborted_index_new(void);
void aborted_index_free(struct aborted_index *ix);
size_t aborted_index_recent_count(const struct aborted_index *ix);
size_t aborted_index_memory_bytes(const struct aborted_index *ix);

/* The marker must be above all earlier ones. */
void aborted_index_add(struct aborted_index *ix, struct aborted_txn row);
/* Compaction forgets nothing here. A follower that has compacted less can get this index with a
 * snapshot, and keep its own log. */
void aborted_index_forget_below(struct aborted_index *ix, uint64_t log_start_offset);

/* The payload of an ENTRY_ABORTED with the n oldest rows in memory. */
struct buf *aborted_index_encode_part(const struct aborted_index *ix, size_t n);
/* Applies that entry: its rows leave memory. Returns MALFORMED for a bad payload. */
enum status aborted_index_apply_part(struct aborted_index *ix, uint64_t index,
                                     struct slice payload);

/* The first part that may have rows in the range, or NULL. Valid until the index changes. */
const struct aborted_part *aborted_index_find_part(const struct aborted_index *ix,
                                                   struct aborted_range range);
/* Both append the rows in the range to `out`. */
enum status aborted_part_select(struct slice payload, struct aborted_range range,
                                struct aborted_rows *out);
void aborted_index_select_recent(const struct aborted_index *ix, struct aborted_range range,
                                 struct aborted_rows *out);
/* The offset after the last marker of the first parts_n parts from from_offset on. UINT64_MAX if
 * there are fewer. */
uint64_t aborted_index_end_of_parts(const struct aborted_index *ix, uint64_t from_offset,
                                    size_t parts_n);

struct buf *aborted_index_save(const struct aborted_index *ix);
/* Replaces everything. No bytes mean an empty index, and MALFORMED leaves it empty. */
enum status aborted_index_load(struct aborted_index *ix, struct slice bytes);

#endif
