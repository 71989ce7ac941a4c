/* compacted -- what a compaction leaves of old segments: batches back to back and their index, in a
 * segment's own form, as <first index>.<generation>.log and .index.
 * life    compacted_begin -> _add, _flush -> _end: complete and synced, but for the folder; then
 *         partition.meta names it, and from then on it never changes
 * numbers the raft log has nothing there. Entries are numbered anew from the first index on, so that
 *         the index stays dense; they are found by offset only
 * offsets stay. Those whose records have gone are holes; the last batch keeps its place, if need be
 *         empty, so a segment ends where what it was made of ended, and a reader gets there
 * horizon the index header says when the first tombstone expires, so that a start need not read
 *         the batches. Older versions write -1 there and never read it
 * thread  blocking, for jobs */
#ifndef FLOTILLA_STORAGE_COMPACTED_H
#define FLOTILLA_STORAGE_COMPACTED_H

#include "common/storage/replica_meta.h"
#include "common/storage/segment.h"

struct record_batch;

struct compacted_writer {
    struct segment_view view;
    struct segment *segment; /* its facts so far */
    /* Earlier delete horizons are not recorded: their tombstones are gone, or have to stay. */
    int64_t horizon_min_ms;
    /* private */
    struct segment_files files;
    struct record_run run;
    uint8_t *bytes; /* not written yet */
    size_t bytes_n, capacity;
};

/* What stood there is gone. OK, DISK_FULL, DENIED. */
enum status compacted_begin(struct compacted_writer *w, const struct segment_view *view);
/* In the order of their offsets. OK, DISK_FULL; TOO_BIG: the file is full. */
enum status compacted_add(struct compacted_writer *w, const struct record_batch *batch);
/* What was added is on the disk: little at a time, so that nobody's sync has much to wait for. */
enum status compacted_flush(struct compacted_writer *w);
enum status compacted_end(struct compacted_writer *w);
/* Its files go, unless somebody took w->segment. */
void compacted_give_up(struct compacted_writer *w);
/* Memory alone; the segment's facts too, if they are still there. */
void compacted_writer_close(struct compacted_writer *w);

/* -1 if the header does not say or cannot be read. */
int64_t compacted_read_delete_horizon(const struct segment_view *view);
/* Whether records with these timestamps may share a compacted segment. */
bool compacted_same_period(const struct rlog_options *options, int64_t a_ms, int64_t b_ms);

struct compacted_facts compacted_facts_of(const struct segment *s);
/* False if it is no such name. */
bool compacted_name_parse(const char *name, uint64_t *first_index, uint32_t *generation,
                          enum segment_part *part);
void compacted_remove(const struct segment_view *view);

#endif
