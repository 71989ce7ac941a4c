/* Writing one frame of the journal:
 *
 * 1. Each queued member adds its records, and holds the journal from then on. If the file has no
 *    room, the members write to their segments instead. If it is *wide*, which means that it has
 *    less than 64 KiB for each of its logs, they first wait for a rotation to make room.
 * 2. A job opens the file if necessary, and fills it with zeros ahead of the frame. Frames then
 *    overwrite allocated blocks, so their syncs need no commit of the file system's metadata.
 * 3. The job copies the records into the frame, computes its checksums, writes it and syncs it.
 * 4. Each member hears the result.
 *
 * Only one frame is in flight, so a power loss can tear only the last one. Frames share no block.
 *
 * If the disk is short of space or the file cannot be opened, the journal is suspended and the
 * members write to their segments. Any other failure stops the process (P8). */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/storage/journal_inside.h"

enum {
    /* Members that do not fit wait for the next frame. */
    FRAME_BYTES_MAX = 1 << 20,
    /* A file doubles, in steps between these. A step delays the frame that needs it, and one of
     * 1 MiB doubled the p99 latency of a lone producer. */
    GROWTH_BYTES_MIN = 16 << 10,
    GROWTH_BYTES_MAX = 64 << 10,
    /* A rotation costs each of its logs two disk requests, for the segment and the index. */
    BYTES_PER_LOG = 64 << 10,
    /* Several rounds of flushes on a slow disk. */
    ROOM_WAIT_MS = 3000,
};

static bool is_wide(const struct journal *j)
{
    return j->current.logs_n * BYTES_PER_LOG > j->options.entries_bytes;
}

/* A wide file takes up to four times the usual entries, while at most twice the usual are unflushed.
 * A rotation frees that memory only gradually, so it begins before the limit is reached. */
static bool has_wide_room(const struct journal *j, uint64_t entries_bytes)
{
    uint64_t usual_bytes = j->options.entries_bytes;
    uint64_t margin_bytes = j->phase == JOURNAL_STEADY ? usual_bytes / 4 : 0;
    return entries_bytes < min_u64(j->current.logs_n * BYTES_PER_LOG, 4 * usual_bytes) &&
           j->held_bytes + margin_bytes < 2 * usual_bytes;
}

bool journal_has_room(const struct journal *j)
{
    uint64_t entries_bytes = j->current.entries_bytes + j->stats.backlog_bytes;
    if (j->current.frames_bytes >= j->options.file_bytes) return false;
    return is_wide(j) ? has_wide_room(j, entries_bytes) : entries_bytes < j->options.entries_bytes;
}

/* A request for each of so many logs would only delay the flushes that make room. Those can also
 * be stuck, as on a full disk, so the members wait only while there is progress. */
bool journal_awaits_room(const struct journal *j)
{
    return j->is_accepting && is_wide(j) && !journal_has_room(j) &&
           env_now_ms(j->env) < max_u64(j->last_frame_ms, j->last_release_ms) + ROOM_WAIT_MS;
}

static uint8_t *aligned_bytes(size_t size_bytes)
{
    uint8_t *bytes = aligned_alloc(JOURNAL_BLOCK_BYTES, size_bytes);
    ASSERT(bytes != NULL);
    return bytes;
}

/* ---- 2, 3 ---- */

static enum status open_file(struct journal *j, const char *path)
{
    struct journal_current *c = &j->current;
    enum status s =
        env_file_open(j->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN | ENV_OPEN_IN_PLACE,
                      &c->file);
    if (s == STATUS_OK) s = env_file_size(c->file, &c->allocated_bytes);
    if (s != STATUS_OK) return s;
    if (c->allocated_bytes == 0) durable_sync_folder(j->env, j->folder);
    c->allocated_bytes -= c->allocated_bytes % JOURNAL_BLOCK_BYTES;
    return STATUS_OK;
}

static size_t growth_bytes(const struct journal *j, uint64_t end)
{
    /* The next such frame would reach past the zeros, so they would save nothing. */
    if (j->write.size_bytes > GROWTH_BYTES_MAX / 2) return 0;
    uint64_t step = j->current.allocated_bytes;
    uint64_t left = j->options.file_bytes > end ? j->options.file_bytes - end : 0;
    if (step < GROWTH_BYTES_MIN) step = GROWTH_BYTES_MIN;
    if (step > GROWTH_BYTES_MAX) step = GROWTH_BYTES_MAX;
    return step < left ? step : left - left % JOURNAL_BLOCK_BYTES;
}

/* The journal is only an optimization, so it leaves the last free space to the logs. */
static enum status grow_file(struct journal *j, uint64_t end)
{
    struct journal_current *c = &j->current;
    struct env_disk disk;
    size_t step = growth_bytes(j, end);
    if (env_path_disk(j->env, j->folder, &disk) == STATUS_OK &&
        disk.free_bytes < end - c->allocated_bytes + step + LIMIT_DISK_HEADROOM_BYTES)
        return STATUS_DISK_FULL;
    if (step == 0) return STATUS_OK; /* The frame itself extends the file. */
    uint8_t *zeros = memset(aligned_bytes(step), 0, step);
    enum status s = env_file_write_direct(c->file, zeros, step, end);
    free(zeros);
    if (s == STATUS_OK) c->allocated_bytes = end + step;
    return s;
}

static void write_work(struct env_job *job)
{
    struct journal *j = CONTAINER_OF(job, struct journal, write.job);
    struct journal_current *c = &j->current;
    struct journal_write *w = &j->write;
    char path[STORAGE_PATH_SIZE];
    journal_path(path, j->folder, c->number);
    w->result = c->file == NULL ? open_file(j, path) : STATUS_OK;
    if (w->result != STATUS_OK) return;
    uint64_t end = c->position + w->size_bytes;
    if (end > c->allocated_bytes) w->result = grow_file(j, end);
    journal_frame_encode(w->salt, w->sequence, &w->body, w->bytes);
    uint64_t began_us = env_clock_us(j->env);
    if (w->result == STATUS_OK)
        w->result = env_file_write_direct(c->file, w->bytes, w->size_bytes, c->position);
    if (w->result == STATUS_DISK_FULL) return;
    if (w->result != STATUS_OK) durable_fatal(j->env, w->result, "write", path);
    durable_sync(j->env, c->file, path);
    w->disk_us = env_clock_us(j->env) - began_us;
    if (end > c->allocated_bytes) c->allocated_bytes = end;
}

/* ---- 4 ---- */

static void count_frame(struct journal *j)
{
    const struct journal_write *w = &j->write;
    struct journal_load load = { .bytes = w->size_bytes, .long_bytes = w->long_bytes };
    if (!journal_policy_count_frame(&j->policy, env_now_us(j->env), load, w->disk_us)) return;
    TRACE_INFO(j->env->trace,
               "disk is short of bandwidth, journaling only small appends for a while "
               "directory=%s journal_kb_per_s=%" PRIu64,
               j->folder, j->policy.bytes_per_ms);
}

static void write_done(struct env_job *job)
{
    struct journal *j = CONTAINER_OF(job, struct journal, write.job);
    struct journal_write *w = &j->write;
    ASSERT(w->salt == j->salt && w->sequence == j->sequence + 1);
    w->runs = false;
    message_close(&w->body);
    if (w->result == STATUS_OK) {
        j->sequence++;
        j->current.position += w->size_bytes;
        j->stats.last_us = w->began_us;
        j->stats.duration_last_us = env_clock_us(j->env) - w->began_us;
        j->stats.frames++;
        j->stats.frames_bytes += w->size_bytes;
        j->stats.members += w->members_n;
        count_frame(j);
        if (w->members_n == 0) journal_on_carried(j);
    } else {
        journal_suspend(j, w->result);
    }
    for (size_t i = 0; i < w->members_n; i++) {
        w->members[i]->is_in_frame = false;
        w->members[i]->done(w->members[i], w->result);
    }
    w->members_n = 0;
    w->long_bytes = 0;
    if (w->capacity_bytes > 2 * (size_t)FRAME_BYTES_MAX) {
        free(w->bytes);
        w->bytes = NULL;
        w->capacity_bytes = 0;
    }
    journal_wake(j);
}

/* ---- 1 ---- */

static void write_start(struct journal *j, struct writer *records)
{
    struct journal_write *w = &j->write;
    ASSERT(!w->runs && j->current.number != JOURNAL_NO_FILE);
    ASSERT(writer_finish(records, &w->body) == STATUS_OK);
    w->size_bytes = journal_frame_bytes(w->body.size_bytes);
    if (w->size_bytes > w->capacity_bytes) {
        free(w->bytes);
        w->bytes = aligned_bytes(w->size_bytes);
        w->capacity_bytes = w->size_bytes;
    }
    w->salt = j->salt;
    w->sequence = j->sequence + 1;
    w->runs = true;
    w->began_us = env_clock_us(j->env);
    env_spawn(j->env, &w->job, ENV_JOB_SYNC, write_work, write_done);
}

static void join(struct journal *j, struct journal_member *m, struct writer *records)
{
    struct journal_write *w = &j->write;
    size_t before_bytes = records->size_bytes;
    uint64_t last_index = m->take(m, records);
    if (last_index == 0) return;
    size_t bytes = records->size_bytes - before_bytes;
    if (bytes >= JOURNAL_LONG_BYTES) w->long_bytes += bytes;
    m->held_bytes += bytes;
    j->held_bytes += bytes;
    if (m->file_serial != j->current.serial) j->current.logs_n++;
    m->file_serial = j->current.serial;
    if (m->last_index == 0) list_push_back(&j->holders, &m->holding);
    m->last_index = last_index;
    m->is_in_frame = true;
    ARRAY_GROW(w->members, w->members_capacity, w->members_n + 1);
    w->members[w->members_n++] = m;
}

void journal_write_next(struct journal *j)
{
    struct writer records;
    if (journal_awaits_room(j)) return;
    writer_init(&records, NULL);
    while (records.size_bytes < FRAME_BYTES_MAX && !list_is_empty(&j->queued))
        join(j, LIST_ENTRY(list_pop_front(&j->queued), struct journal_member, queued), &records);
    if (j->write.members_n == 0) return;
    ASSERT(j->is_accepting);
    j->current.entries_bytes += records.size_bytes;
    j->current.frames_bytes += journal_frame_bytes(records.size_bytes);
    j->last_frame_ms = env_now_ms(j->env);
    write_start(j, &records);
}

/* One frame holds them all. Recovery lets a record replace the earlier ones from its index on, so a
 * backlog that arrived in part would erase the rest of itself. */
void journal_write_backlogs(struct journal *j)
{
    struct writer records;
    writer_init(&records, NULL);
    for (const struct journal_backlog *b = j->backlogs; b != NULL; b = b->hh.next)
        writer_splice(&records, (struct piece){ b->records, buf_slice(b->records) });
    write_start(j, &records);
}
