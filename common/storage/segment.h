/* segment -- one file of a log: record batches back to back, and beside it the file of their index.
 * Names: <first raft index, 20 digits>.log and .index.
 * life    in memory at once when the one before is full -> segment_make (its files, durable, before
 *         the first byte is needed) -> written by group commit, sealed by index records -> full:
 *         index complete and synced -> only then the next gets its first byte
 * owner   struct rlog. Jobs that read it hold a pin, and it is not freed or unlinked before.
 * thread  struct segment: loop. segment_files and below: blocking, for jobs, over copies */
#ifndef FLOTILLA_STORAGE_SEGMENT_H
#define FLOTILLA_STORAGE_SEGMENT_H

#include "common/base/err.h"
#include "common/storage/durable.h"
#include "common/storage/index.h"

/* Positions are 32 bits: no segment grows beyond this. */
#define SEGMENT_BYTES_LIMIT (UINT64_C(0xffffffff))
/* What a segment's size may be set to; a batch more may stand behind it. */
#define SEGMENT_BYTES_MAX (SEGMENT_BYTES_LIMIT - LIMIT_BATCH_BYTES)

struct segment {
    struct index_head head;
    uint32_t generation; /* 0: as it was written; else what a compaction left: compacted.h */
    uint64_t n;          /* entries */
    uint64_t offset_end;
    uint64_t size_bytes;
    uint64_t barrier_bytes; /* of those; an estimate after a cut, or if a start did not scan it */
    uint64_t state_bytes;   /* likewise, of the other entries without offsets */
    /* Of entries with offsets; -1 = none. If they have no timestamps, a finished segment has the time
     * of its last append here. After a cut an upper bound */
    int64_t timestamp_max_ms;
    int64_t timestamp_first_ms; /* of the first; a start knows the last segment's alone */
    int64_t untimed_append_ms;  /* wall time of the last append without a timestamp; 0 = unknown */
    /* Of a compacted segment: when its first tombstone expires. INT64_MAX = never, -1 = unknown. */
    int64_t delete_horizon_ms;
    bool is_made;    /* its files exist */
    bool is_dropped; /* no longer part of the log; its files go when nobody reads them */
    uint32_t pins;   /* jobs that read it */
};

static inline uint64_t segment_first(const struct segment *s)
{
    return s->head.first_index;
}
static inline uint64_t segment_end(const struct segment *s) /* index behind its last */
{
    return s->head.first_index + s->n;
}

/* Call when a segment takes no more records. If they have no timestamps, it gets the time of its last
 * append, or else now_ms, so that it can expire. */
void segment_ensure_timestamp(struct segment *s, int64_t now_ms);

/* Empty, not made. */
struct segment *segment_new(const struct index_head *head);
void segment_free(struct segment *s);
void segment_add(struct segment *s, const struct entry *e);

/* ---- its files: blocking --------------------------------------------------------------------- */

struct segment_files {
    struct env_file *log, *index;
};

enum segment_part { SEGMENT_LOG, SEGMENT_INDEX };
void segment_path(char out[STORAGE_PATH_SIZE], const char *folder, uint64_t first_index,
                  enum segment_part part);
/* False if it is no segment's name. */
bool segment_name_parse(const char *name, uint64_t *first_index, enum segment_part *part);

/* Both files new (what stood there is gone), header written, all of it durable, the folder too.
 * OK with both open, DISK_FULL (nothing is left behind), DENIED. */
enum status segment_make(struct env *env, const char *folder, const struct index_head *head,
                         struct segment_files *out);
/* OK, NOT_FOUND, DENIED, IO. */
enum status segment_files_open(struct env *env, const char *folder, uint64_t first_index,
                               unsigned flags, struct segment_files *out);
void segment_files_close(struct segment_files *files);
/* Index before log, the folder synced after each: a log without index is damage that must fit, an
 * index without log would be a seal of nothing. */
void segment_remove(struct env *env, const char *folder, uint64_t first_index);

/* A run of records of one segment, for writing: built on the loop, written by a job. */
struct record_run {
    uint64_t from; /* raft index of the first */
    size_t n;
    uint8_t *bytes;
};
void record_run_add(struct record_run *run, uint64_t raft_group, uint64_t index,
                    const struct index_record *record);
/* OK, DISK_FULL. Writes nothing if the run is empty. */
enum status record_run_write(const struct record_run *run, struct env *env, struct env_file *index,
                             const char *path, uint64_t first_index);
void record_run_close(struct record_run *run);

/* What identifies a segment to a job that reads it; copied on the loop. */
struct segment_view {
    struct env *env;
    char folder[STORAGE_PATH_SIZE];
    struct index_head head;
    uint32_t generation;
};

void segment_view_path(char out[STORAGE_PATH_SIZE], const struct segment_view *v,
                       enum segment_part part);
/* As segment_files_open. */
enum status segment_view_open(const struct segment_view *v, unsigned flags,
                              struct segment_files *out);
/* What a reader says who cannot open them: IO where descriptors are short, for that passes; else FAULTY. */
enum status segment_unopened(const struct segment_view *v, enum status why, struct err *err);

/* Records [from, from + n) into out. FAULTY: file and position in err. */
enum status segment_read_records(const struct segment_view *v, struct env_file *index,
                                 uint64_t from, size_t n, struct index_record *out,
                                 struct err *err);
/* The batches of records [0, n), which are neighbours, as one buf (account NULL), each checked
 * against its record in length, CRC and every header field. FAULTY: file and position in err. */
enum status segment_read_batches(const struct segment_view *v, struct env_file *log, uint64_t from,
                                 const struct index_record *records, size_t n, struct buf **out,
                                 struct err *err);

/* ---- batches as entries ------------------------------------------------------------------------ */

struct record_batch;

/* Every field and every byte is what the record says. */
bool segment_batch_is(const struct record_batch *b, uint64_t index,
                      const struct index_record *record);
/* The header's facts as an entry, without piece; the CRC is not looked at. MALFORMED: no batch of
 * ours. UNSUPPORTED_VERSION: an internal batch of a type that is not known here. */
enum status entry_of_batch(const struct record_batch *b, uint64_t index, struct entry *out);

#endif
