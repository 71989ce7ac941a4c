/* Reading the journal at startup:
 *
 * 1. The anchor in the hard state gives the salt and the first live frame.
 * 2. Every block of every file is checked for the head of a live frame.
 * 3. The intact frames must follow each other from the first on. Only the newest frame may be torn,
 *    and only if the anchor does not say that it was synced.
 * 4. Their records become the backlogs. A record replaces those of its replica from its index on,
 *    as in AppendEntries.
 *
 * If step 3 fails, any replica may have lost an acknowledged entry, so all are marked in the hard
 * state (P6). If a file cannot be read, the start fails, because the error may be temporary. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/storage/journal_inside.h"

#define FILE_BYTES_MAX MIB(2048)

struct intact_frame {
    uint64_t sequence;
    struct slice body;
    int file;
};

struct replica_records {
    struct journal_key key;
    struct journal_record *at;
    size_t n, capacity;
    UT_hash_handle hh;
};

struct scan {
    struct journal *journal;
    struct buf *files[JOURNAL_FILES];
    struct intact_frame *frames;
    size_t frames_n, frames_capacity;
    uint64_t synced_sequence; /* the highest that is known to have been synced */
    struct replica_records *replicas;
};

/* ---- 2 ---- */

static void add_frame(struct scan *scan, struct intact_frame frame)
{
    ARRAY_GROW(scan->frames, scan->frames_capacity, scan->frames_n + 1);
    scan->frames[scan->frames_n++] = frame;
}

static enum status find_frames(struct scan *scan, int file)
{
    const struct journal_anchor *anchor = &scan->journal->anchor;
    struct slice bytes = buf_slice(scan->files[file]);
    for (size_t at = 0; at + JOURNAL_HEAD_BYTES <= bytes.n; at += JOURNAL_BLOCK_BYTES) {
        struct journal_frame frame;
        enum status s = journal_frame_decode(bytes.at + at, anchor->salt, &frame);
        if (s == STATUS_UNSUPPORTED_VERSION) return s;
        if (s != STATUS_OK || frame.sequence < anchor->first_sequence) continue;
        /* A frame is begun only after the previous one is synced. */
        if (frame.sequence > scan->synced_sequence + 1) scan->synced_sequence = frame.sequence - 1;
        if (frame.body_bytes > bytes.n - at - JOURNAL_HEAD_BYTES) continue;
        struct slice body = slice_of(bytes.at + at + JOURNAL_HEAD_BYTES, frame.body_bytes);
        if (crc32c(0, body.at, body.n) != frame.body_crc) continue;
        add_frame(scan, (struct intact_frame){ frame.sequence, body, file });
    }
    return STATUS_OK;
}

static enum status read_file(struct scan *scan, int file, struct err *err)
{
    struct journal *j = scan->journal;
    char path[STORAGE_PATH_SIZE];
    journal_path(path, j->folder, file);
    enum status s = durable_read(j->env, path, FILE_BYTES_MAX, &scan->files[file]);
    if (s == STATUS_NOT_FOUND) return STATUS_OK;
    if (s != STATUS_OK) {
        err_set(err,
                "%s cannot be read (%s). If that is permanent, remove the file; this broker's "
                "replicas may then have to be replaced",
                path, env_failure_reason(j->env, s));
        return s;
    }
    s = find_frames(scan, file);
    if (s != STATUS_OK)
        err_set(err, "%s: unsupported format; run the newer version that wrote this file", path);
    return s;
}

/* ---- 4 ---- */

static void add_record(struct scan *scan, const struct journal_record *record)
{
    struct journal_key key = { record->raft_group, record->replica_id };
    struct replica_records *r;
    HASH_FIND(hh, scan->replicas, &key, sizeof key, r);
    if (r == NULL) {
        r = calloc(1, sizeof *r);
        ASSERT(r != NULL);
        r->key = key;
        HASH_ADD(hh, scan->replicas, key, sizeof r->key, r);
    }
    while (r->n > 0 && r->at[r->n - 1].index >= record->index) r->n--;
    ARRAY_GROW(r->at, r->capacity, r->n + 1);
    r->at[r->n++] = *record;
}

static void make_backlogs(struct scan *scan)
{
    while (scan->replicas != NULL) {
        struct replica_records *r = scan->replicas;
        struct writer w;
        writer_init(&w, NULL);
        for (size_t i = 0; i < r->n; i++) journal_record_encode(&w, &r->at[i]);
        journal_keep_backlog(scan->journal, r->key, writer_finish_buf(&w));
        HASH_DEL(scan->replicas, r);
        free(r->at);
        free(r);
    }
}

/* ---- 3 ---- */

static int by_sequence(const void *a, const void *b)
{
    uint64_t x = ((const struct intact_frame *)a)->sequence;
    uint64_t y = ((const struct intact_frame *)b)->sequence;
    return (x > y) - (x < y);
}

/* Returns the sequence number of the first frame that is missing. */
static uint64_t take_frames(struct scan *scan)
{
    uint64_t next = scan->journal->anchor.first_sequence;
    if (scan->frames_n > 0) qsort(scan->frames, scan->frames_n, sizeof *scan->frames, by_sequence);
    for (size_t i = 0; i < scan->frames_n && scan->frames[i].sequence <= next; i++) {
        if (scan->frames[i].sequence < next) continue; /* The file was copied. */
        struct journal_record record;
        struct reader r = reader_of(scan->frames[i].body);
        while (journal_record_next(&r, &record)) add_record(scan, &record);
        if (!reader_ok(&r)) break;
        scan->journal->is_live[scan->frames[i].file] = true;
        next++;
    }
    return next;
}

/* The anchor is cleared in the same write, so replicas that are created later are not marked. */
static enum status mark_replicas(struct journal *j, struct err *err)
{
    j->anchor = (struct journal_anchor){ .salt = 0 };
    return hard_state_forget_ends(j->options.hard_state, JOURNAL_SLOT,
                                  journal_anchor_value(j->anchor), err);
}

static enum status read_files(struct journal *j, struct err *err)
{
    struct scan scan = { .journal = j, .synced_sequence = j->anchor.synced_sequence };
    enum status s = STATUS_OK;
    for (int file = 0; file < JOURNAL_FILES && s == STATUS_OK; file++)
        s = read_file(&scan, file, err);
    uint64_t missing = s == STATUS_OK ? take_frames(&scan) : UINT64_MAX;
    make_backlogs(&scan);
    for (int file = 0; file < JOURNAL_FILES; file++) buf_unref(scan.files[file]);
    free(scan.frames);
    if (s != STATUS_OK || missing > scan.synced_sequence) return s;
    TRACE_ERROR(j->env->trace,
                "journal is corrupt or missing, so all replicas of this broker must be replaced "
                "directory=%s first_missing_frame=%" PRIu64 " last_synced_frame=%" PRIu64,
                j->folder, missing, scan.synced_sequence);
    return mark_replicas(j, err);
}

/* ---- 1 ---- */

static bool has_files(const struct journal *j)
{
    char path[STORAGE_PATH_SIZE];
    for (int file = 0; file < JOURNAL_FILES; file++) {
        journal_path(path, j->folder, file);
        if (env_path_exists(j->env, path) != STATUS_NOT_FOUND) return true;
    }
    return false;
}

enum status journal_recover(struct journal *j, struct err *err)
{
    struct hard_state_value value = { .term = 0 };
    enum status s = hard_state_get(j->options.hard_state, 0, JOURNAL_SLOT, &value);
    j->anchor = journal_anchor_of(value);
    j->has_files = j->anchor.salt != 0 || has_files(j);
    if (s == STATUS_FAULTY && j->has_files) {
        TRACE_ERROR(j->env->trace,
                    "journal position was lost with the Raft terms and votes, so all replicas of "
                    "this broker must be replaced directory=%s",
                    j->folder);
        return mark_replicas(j, err);
    }
    if (j->anchor.salt == 0) return STATUS_OK;
    s = read_files(j, err);
    journal_drop_erased_backlogs(j);
    return s;
}
