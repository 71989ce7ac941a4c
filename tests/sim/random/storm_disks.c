#include "tests/sim/random/storm_disks.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/storage/durable.h"
#include "common/storage/index.h"
#include "common/storage/journal_inside.h"
#include "proto/gen/disk.h"
#include "proto/record_batch.h"

enum { BLOCK_BYTES = 4096, HEAD_BYTES = 32, VALUE_BYTES = 36, CRC_BYTES = 4 };
enum { BATCH_CRC_AT = 17 /* in a record batch */ };

/* ---- hard states ---- */

static bool twin_is_whole(const uint8_t *at, struct disk_hard_block *head)
{
    struct reader crc = reader_of(slice_of(at + BLOCK_BYTES - CRC_BYTES, CRC_BYTES));
    if (read_uint32(&crc) != crc32c(0, at, BLOCK_BYTES - CRC_BYTES)) return false;
    struct reader r = reader_of(slice_of(at, HEAD_BYTES));
    disk_hard_block_decode(&r, 1, NULL, head);
    return reader_done(&r) == STATUS_OK;
}

static void look_in_block(const uint8_t *at, uint32_t count, uint64_t raft_group,
                          uint64_t replica_id, struct disk_promise *out)
{
    struct reader r = reader_of(slice_of(at + HEAD_BYTES, (size_t)count * VALUE_BYTES));
    for (uint32_t i = 0; i < count; i++) {
        struct disk_hard_state v;
        disk_hard_state_decode(&r, 1, NULL, &v);
        if (v.raft_group == raft_group && v.replica == replica_id)
            *out = (struct disk_promise){ v.term, v.vote, v.durable_end };
    }
}

bool disks_promise(struct flotilla *f, int node, uint64_t raft_group, uint64_t replica_id,
                   struct disk_promise *out)
{
    size_t n;
    bool any = false, is_damaged = false;
    const uint8_t *at = sim_disk_peek_durable(flotilla_disk(f, node), "data/hard-state", &n);
    *out = (struct disk_promise){ .term = 0 };
    for (size_t block = 0; at != NULL && (block + 2) * BLOCK_BYTES <= n; block += 2) {
        struct disk_hard_block heads[2];
        bool whole[2];
        for (int i = 0; i < 2; i++)
            whole[i] = twin_is_whole(at + (block + (size_t)i) * BLOCK_BYTES, &heads[i]);
        if (!whole[0] && !whole[1]) {
            is_damaged |= at[block * BLOCK_BYTES] != 0; /* else it was never written */
            continue;
        }
        int newer = !whole[0] || (whole[1] && heads[1].counter > heads[0].counter);
        look_in_block(at + (block + (size_t)newer) * BLOCK_BYTES, heads[newer].count, raft_group,
                      replica_id, out);
        any = true;
    }
    return any && (out->term > 0 || !is_damaged);
}

bool disks_twins_are_close(struct flotilla *f, int node)
{
    size_t n;
    const uint8_t *at = sim_disk_peek_durable(flotilla_disk(f, node), "data/hard-state", &n);
    for (size_t block = 0; at != NULL && (block + 2) * BLOCK_BYTES <= n; block += 2) {
        struct disk_hard_block a, b;
        if (twin_is_whole(at + block * BLOCK_BYTES, &a) &&
            twin_is_whole(at + (block + 1) * BLOCK_BYTES, &b) &&
            (a.counter > b.counter + 1 || b.counter > a.counter + 1))
            return false;
    }
    return true;
}

/* ---- what a broker has obeyed ---- */

struct disk_fence disks_fence(struct flotilla *f, int node, uint64_t raft_group,
                              uint64_t replica_id)
{
    enum { MAGIC = 0x464c4643, FORMAT = 1 };
    struct disk_fence found = { .term = 0 };
    struct slice body;
    size_t n;
    const uint8_t *at = sim_disk_peek_durable(flotilla_disk(f, node), "data/fence", &n);
    if (at == NULL) return found;
    ASSERT(durable_unseal(MAGIC, FORMAT, slice_of(at, n), &body) == STATUS_OK);
    struct reader r = reader_of(body);
    found.term = read_uint32(&r);
    found.applied_index = read_uint64(&r);
    for (uint32_t left = read_uint32(&r); left > 0; left--) {
        bool is_of_it = read_uint64(&r) == raft_group;
        found.has_tombstone |= read_uint64(&r) == replica_id && is_of_it;
        read_uuid(&r);
        read_int32(&r);
        read_bool(&r);
    }
    ASSERT(reader_done(&r) == STATUS_OK);
    return found;
}

/* ---- the journal ---- */

/* Calls `has` with the body of each durable frame that a recovery would read, until it says yes. */
static bool journal_has(struct flotilla *f, int node,
                        bool (*has)(struct slice body, const void *arg), const void *arg)
{
    struct disk_promise slot;
    if (!disks_promise(f, node, 0, JOURNAL_SLOT, &slot) || slot.term == 0) return false;
    struct journal_anchor anchor =
        journal_anchor_of((struct hard_state_value){ slot.term, slot.vote, slot.durable_end });
    for (int file = 0; file < JOURNAL_FILES; file++) {
        char path[STORAGE_PATH_SIZE];
        size_t n = 0;
        journal_path(path, "data", file);
        const uint8_t *at = sim_disk_peek_durable(flotilla_disk(f, node), path, &n);
        for (size_t i = 0; at != NULL && i + JOURNAL_BLOCK_BYTES <= n; i += JOURNAL_BLOCK_BYTES) {
            struct journal_frame frame;
            if (at[i] != 0 && journal_frame_decode(at + i, anchor.salt, &frame) == STATUS_OK &&
                frame.sequence >= anchor.first_sequence &&
                i + journal_frame_bytes(frame.body_bytes) <= n &&
                has(slice_of(at + i + JOURNAL_HEAD_BYTES, frame.body_bytes), arg))
                return true;
        }
    }
    return false;
}

static bool frame_has_entry(struct slice body, const void *arg)
{
    const struct journal_record *wanted = arg;
    struct journal_record record;
    for (struct reader r = reader_of(body); journal_record_next(&r, &record);)
        if (record.raft_group == wanted->raft_group && record.replica_id == wanted->replica_id &&
            record.index == wanted->index && slice_equal(record.batch, wanted->batch))
            return true;
    return false;
}

bool disks_have_journaled(struct flotilla *f, int node, const struct rlog_id *id,
                          const struct entry *e)
{
    return journal_has(f, node, frame_has_entry,
                       &(struct journal_record){ .raft_group = id->raft_group,
                                                 .replica_id = id->replica_id,
                                                 .index = e->index,
                                                 .batch = e->piece.slice });
}

/* ---- records ---- */

struct search {
    const struct sim_disk *disk;
    const char *value;
    size_t tail_bytes;
    bool found;
};

static bool is_log(const char *path)
{
    static const char folder[] = "data/partitions/", end[] = ".log";
    size_t n = strlen(path);
    return strncmp(path, folder, sizeof folder - 1) == 0 && n >= sizeof end &&
           strcmp(path + n - (sizeof end - 1), end) == 0;
}

/* As memmem, but from one slash to the next: there are few, and this is done a thousand times a night. */
static bool has_value(const uint8_t *at, size_t n, const char *value)
{
    size_t length = strlen(value) + 1; /* behind the value comes the number of headers: none */
    size_t before = strcspn(value, "/");
    const uint8_t *end = at + n, *slash = at + before;
    if (n < length) return false;
    for (; (slash = memchr(slash, '/', (size_t)(end - slash))) != NULL; slash++)
        if ((size_t)(end - slash) < length - before)
            return false;
        else if (memcmp(slash - before, value, length) == 0)
            return true;
    return false;
}

static void look_in_file(void *arg, const char *path, size_t bytes)
{
    struct search *s = arg;
    size_t n;
    (void)bytes;
    if (s->found || !is_log(path)) return;
    const uint8_t *at = sim_disk_peek_durable(s->disk, path, &n);
    if (at == NULL) return;
    size_t skipped = n > s->tail_bytes ? n - s->tail_bytes : 0;
    s->found = has_value(at + skipped, n - skipped, s->value);
}

static bool frame_has_value(struct slice body, const void *value)
{
    return has_value(body.at, body.n, value);
}

bool disks_have_value(struct flotilla *f, int node, const char *value, size_t tail_bytes)
{
    struct search s = { .disk = flotilla_disk(f, node), .value = value, .tail_bytes = tail_bytes };
    sim_disk_walk(s.disk, look_in_file, &s);
    return s.found || journal_has(f, node, frame_has_value, value);
}

/* Where its checksum stands there is its batch around it. */
static bool is_batch_at(const uint8_t *at, size_t n, size_t crc_at)
{
    uint32_t size;
    struct record_batch b;
    if (crc_at < BATCH_CRC_AT) return false;
    struct slice rest = slice_of(at + crc_at - BATCH_CRC_AT, n - (crc_at - BATCH_CRC_AT));
    return record_batch_size(rest, &size) == STATUS_OK && size <= rest.n &&
           record_batch_view(slice_of(rest.at, size), &b) == STATUS_OK &&
           record_batch_crc_holds(&b);
}

static bool has_batch(const uint8_t *at, size_t n, size_t from, uint32_t crc)
{
    const uint8_t wanted[] = { (uint8_t)(crc >> 24), (uint8_t)(crc >> 16), (uint8_t)(crc >> 8),
                               (uint8_t)crc };
    const uint8_t *found = at + from;
    for (; (found = memmem(found, n - (size_t)(found - at), wanted, sizeof wanted)) != NULL;
         found++)
        if (is_batch_at(at, n, (size_t)(found - at))) return true;
    return false;
}

static void log_path(char out[640], const char *folder, uint64_t segment_first)
{
    snprintf(out, 640, "%s/%020" PRIu64 ".log", folder, segment_first);
}

/* Mostly near its end; farther away if a syncfs for others took along what came behind it. */
bool disks_have_batch(struct flotilla *f, int node, const char *folder, uint64_t segment_first,
                      uint32_t crc)
{
    char path[640];
    size_t n;
    log_path(path, folder, segment_first);
    const uint8_t *at = sim_disk_peek_durable(flotilla_disk(f, node), path, &n);
    if (at == NULL) return false;
    for (size_t back = KIB(1); back < n; back *= 8)
        if (has_batch(at, n, n - back, crc)) return true;
    return has_batch(at, n, 0, crc);
}

/* Its first bytes, or all if it has fewer. */
static bool is_synced(const struct sim_disk *d, const char *path, size_t bytes)
{
    size_t n = 0, durable_n = 0;
    uint8_t *cached = sim_disk_read(d, path, &n);
    const uint8_t *durable = sim_disk_peek_durable(d, path, &durable_n);
    if (n > bytes) n = bytes;
    bool is_same = n == 0 || (durable_n >= n && memcmp(cached, durable, n) == 0);
    free(cached);
    return is_same;
}

bool disks_have_file(struct flotilla *f, int node, const char *folder, uint64_t segment_first)
{
    char path[640];
    log_path(path, folder, segment_first);
    return is_synced(flotilla_disk(f, node), path, SIZE_MAX);
}

/* ---- indexes ---- */

static void index_path(char out[640], const char *folder, uint64_t segment_first)
{
    snprintf(out, 640, "%s/%020" PRIu64 ".index", folder, segment_first);
}

bool disks_have_records(struct flotilla *f, int node, const char *folder, uint64_t segment_first,
                        uint64_t index)
{
    char path[640];
    index_path(path, folder, segment_first);
    return is_synced(flotilla_disk(f, node), path, index_position(segment_first, index + 1));
}

struct disk_segment disks_segment(struct flotilla *f, int node, const char *folder,
                                  uint64_t raft_group, uint64_t segment_first)
{
    char path[640];
    size_t log_n = 0, n = 0;
    struct index_record last = { .position = 0 };
    log_path(path, folder, segment_first);
    sim_disk_peek_durable(flotilla_disk(f, node), path, &log_n);
    index_path(path, folder, segment_first);
    const uint8_t *at = sim_disk_peek_durable(flotilla_disk(f, node), path, &n);
    if (at == NULL || n < INDEX_HEAD_BYTES + INDEX_RECORD_BYTES)
        return (struct disk_segment){ log_n, 0 };
    uint64_t index = segment_first + (n - INDEX_HEAD_BYTES) / INDEX_RECORD_BYTES - 1;
    bool is_whole =
        index_record_decode(raft_group, index, at + index_position(segment_first, index), &last);
    return (struct disk_segment){ log_n,
                                  is_whole ? (uint64_t)last.position + last.length_bytes : 0 };
}

/* ---- some file ---- */

struct choice {
    struct storm *s;
    const char *pattern;
    uint64_t seen;
    struct some_file *out;
};

/* Each of those that match has the same chance. */
static void choose(void *arg, const char *path, size_t bytes)
{
    struct choice *c = arg;
    if (fnmatch(c->pattern, path, 0) != 0 || strlen(path) >= sizeof c->out->path) return;
    if (storm_dice(c->s, ++c->seen) != 0) return;
    strcpy(c->out->path, path);
    c->out->bytes = bytes;
}

bool disks_some_file(struct storm *s, int node, const char *pattern, struct some_file *out)
{
    struct choice c = { s, pattern, 0, out };
    sim_disk_walk(flotilla_disk(s->f, node), choose, &c);
    return c.seen > 0;
}
