/* A chunk is loaded in two steps, and either may finish at once:
 *
 * 1. Read batches from memory or from disk.
 * 2. Index them, in a job if their records must be read.
 *
 * A reader runs one load at a time. A failure is reported to the next caller, and the one after that
 * tries again.
 *
 * The leader caches a group's last three chunks of the log, of 1 MiB each, for about a second.
 * It reads the records inside a batch only for their keys, or to find the holes that compaction
 * has left. A batch that it cannot decode is delivered whole. */
#include "broker/share/share_reader.h"

#include "broker/partition/partition_remote.h"
#include "broker/share/share_impl.h"

#include <stdlib.h>

enum { CHUNK_BYTES = 1 << 20, IDLE_MS = 1000 };

struct share_load {
    struct share_reader *reader; /* NULL once that is closed */
    struct share_jobs *jobs;
    struct share_read wanted;
    struct partition_read read;
    struct share_chunk *chunk;
    struct env_job job;
};

/* ---- the cache ---- */

struct slice share_reader_group_of(const struct partition *p, struct slice addressee)
{
    bool is_queue = slice_equal_text(addressee, SHARE_ADDRESSEE_QUEUE);
    return is_queue ? slice_of_text(partition_spec(p)->config.queue_group) : addressee;
}

/* The jobs of a deleted group end with it. Those of a topic that is no queue any more have lost only
 * the name of their group, so every group gets them. */
static bool is_foreign(const void *reader, struct slice addressee)
{
    const struct share_reader *r = reader;
    struct slice group_id = share_reader_group_of(r->partition, addressee);
    return group_id.n > 0 && !slice_equal(group_id, r->group_id);
}

void share_reader_drop_chunks(struct share_reader *r)
{
    for (size_t i = 0; i < SHARE_READER_CHUNKS; i++) {
        share_chunk_free(r->chunks[i]);
        r->chunks[i] = NULL;
    }
}

void share_reader_close(struct share_reader *r)
{
    env_timer_stop(r->jobs->env, &r->idle_timer);
    share_reader_drop_chunks(r);
    if (r->load != NULL) r->load->reader = NULL;
}

static void on_idle_timer(struct env_timer *t)
{
    struct share_reader *r = CONTAINER_OF(t, struct share_reader, idle_timer);
    if (r->was_used)
        env_timer_start(r->jobs->env, t, IDLE_MS, on_idle_timer);
    else
        share_reader_drop_chunks(r);
    r->was_used = false;
}

static void move_to_front(struct share_reader *r, size_t slot)
{
    struct share_chunk *chunk = r->chunks[slot];
    for (; slot > 0; slot--) r->chunks[slot] = r->chunks[slot - 1];
    r->chunks[0] = chunk;
    r->was_used = true;
}

static void keep(struct share_reader *r, struct share_chunk *take_chunk)
{
    share_chunk_free(r->chunks[SHARE_READER_CHUNKS - 1]);
    r->chunks[SHARE_READER_CHUNKS - 1] = take_chunk;
    move_to_front(r, SHARE_READER_CHUNKS - 1);
    if (!env_timer_is_running(&r->idle_timer))
        env_timer_start(r->jobs->env, &r->idle_timer, IDLE_MS, on_idle_timer);
}

static bool satisfies(const struct share_chunk *c, const struct share_read *read)
{
    return c != NULL && read->offset >= c->first_offset && read->offset < c->end_offset &&
           c->is_read_committed == read->is_read_committed && (c->has_keys || !read->wants_keys);
}

/* ---- loading ---- */

static void load_end(struct share_load *take_load)
{
    if (take_load->reader != NULL) take_load->reader->load = NULL;
    if (take_load->reader != NULL && take_load->chunk != NULL)
        keep(take_load->reader, take_load->chunk);
    else
        share_chunk_free(take_load->chunk);
    share_jobs_end(take_load->jobs);
    free(take_load);
}

static void load_end_and_notify(struct share_load *take_load, enum status result)
{
    struct share_reader *r = take_load->reader;
    load_end(take_load);
    if (r == NULL) return;
    r->failure = result;
    r->on_loaded(r);
}

static void index_work(struct env_job *job)
{
    share_chunk_index(CONTAINER_OF(job, struct share_load, job)->chunk);
}

static void on_indexed(struct env_job *job)
{
    load_end_and_notify(CONTAINER_OF(job, struct share_load, job), STATUS_OK);
}

/* Step 2. Returns NOT_READY if the job is running. */
static enum status index_entries(struct share_load *load, enum status read_result)
{
    const struct partition_read *read = &load->read;
    /* The log start offset has moved, or the end of the log is being repaired. */
    if (read_result == STATUS_OUT_OF_RANGE || (read_result == STATUS_OK && read->entries.n == 0))
        read_result = STATUS_BUSY;
    if (read_result == STATUS_OK && load->reader != NULL)
        load->chunk = share_chunk_new(&(struct share_chunk_source){
            .first_offset = load->wanted.offset,
            .is_foreign = is_foreign,
            .reader = load->reader,
            .entries = read->entries.entries,
            .entries_n = read->entries.n,
            .aborted = read->aborted.rows,
            .aborted_n = read->aborted.n,
            .is_read_committed = load->wanted.is_read_committed,
            .wants_keys = load->wanted.wants_keys,
        });
    partition_read_close(&load->read);
    if (load->chunk == NULL) return read_result;
    if (share_chunk_needs_records(load->chunk)) {
        env_spawn(load->jobs->env, &load->job, ENV_JOB_READ, index_work, on_indexed);
        return STATUS_NOT_READY;
    }
    share_chunk_index(load->chunk);
    return STATUS_OK;
}

static void on_read(struct partition_read *read, enum status result)
{
    struct share_load *load = CONTAINER_OF(read, struct share_load, read);
    result = index_entries(load, result);
    if (result != STATUS_NOT_READY) load_end_and_notify(load, result);
}

static enum status load_start(struct share_reader *r, struct share_read wanted)
{
    struct share_load *load = malloc(sizeof *load);
    ASSERT(load != NULL);
    bool is_remote = (uint64_t)wanted.offset < partition_local_start_offset(r->partition);
    *load = (struct share_load){
        .reader = r,
        .jobs = r->jobs,
        .wanted = wanted,
        .read = { .offset = (uint64_t)wanted.offset,
                  .bytes_max = wanted.bytes_max > 0 ? wanted.bytes_max : CHUNK_BYTES,
                  .memory_only = is_remote ? !wanted.may_download : !wanted.may_read_disk,
                  .is_read_committed = wanted.is_read_committed,
                  .cb = on_read },
    };
    r->load = load;
    share_jobs_begin(r->jobs);
    enum status result;
    if (!partition_read_start(r->partition, &load->read, &result)) return STATUS_NOT_READY;
    result = index_entries(load, result);
    if (result != STATUS_NOT_READY) load_end(load);
    return result;
}

bool share_reader_is_downloading(const struct share_reader *r)
{
    return r->load != NULL && r->load->read.is_remote && r->load->chunk == NULL;
}

enum status share_reader_get(struct share_reader *r, struct share_read read,
                             const struct share_chunk **out)
{
    for (size_t slot = 0; slot < SHARE_READER_CHUNKS; slot++) {
        if (!satisfies(r->chunks[slot], &read)) continue;
        move_to_front(r, slot);
        *out = r->chunks[0];
        return STATUS_OK;
    }
    if (r->load != NULL) return STATUS_NOT_READY;
    enum status result = r->failure != STATUS_OK ? r->failure : load_start(r, read);
    r->failure = STATUS_OK;
    *out = r->chunks[0];
    return result;
}
