/* Making a replica from the log of another one, for a raft group whose majority is lost for good: the
 * survivor's log goes on under a new replica id, with the new replica as the only voter.
 *                                                     and when it fails
 * 1 catalog_refound       the survivor is stopped     it is being started or stopped: BUSY
 * 2 prepare_work (job)    <data>/refound/<new> is     no room: nothing is left that counts
 *                         made anew, a newcomer
 * 3 on_log_opened         the survivor's log is       damaged: FAULTY, and where
 *                         opened, checked             a copy would not fit: DISK_FULL
 * 4 copy_next .. append_work   what compaction left,  DISK_FULL; FAULTY
 *                         its entries from the first
 *                         held to the last
 * 5 seal_work (job)       its state file; the entry   -
 *                         that makes the new one the
 *                         only voter; `adopt`
 * 6 on_log_closed         the term is promised        -
 * 7 on_promised           ready: catalog_start, told to take it over, renames it into place
 *
 * Before 7 nothing has changed but that the survivor stands still: whoever fails begins anew. Between
 * 7 and the rename the caller sees to it, durably, that the survivor never starts again: two
 * replicas that each think they are the raft group must not live.
 * Which of the copied entries were committed nobody can tell any more: all of them are from now on. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/catalog_impl.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/raft/configuration.h"
#include "proto/internal_batch.h"

enum { COPY_BYTES = 4 << 20, STATE_CHUNK_BYTES = 1 << 20 };

static void on_survivor_stopped(struct catalog_stop *stop, enum status result);
static void prepare_work(struct env_job *job);
static void on_prepared(struct env_job *job);
static void on_log_opened(struct rlog_open *open, enum status result, struct rlog *take_log);
static void open_incoming_work(struct env_job *job);
static void on_entries(struct rlog_read *read, enum status result);
static void append_work(struct env_job *job);
static void on_appended(struct env_job *job);
static void seal_work(struct env_job *job);
static void on_sealed(struct env_job *job);
static void on_log_closed(struct rlog_close *close);
static void on_promised(struct hard_state_put *put);
static void on_answer(struct env_deferred *d);

/* Nothing is appended to the survivor's log. */
static void on_durable(void *owner, uint64_t index)
{
}

static void on_disk_full(void *owner, uint64_t first)
{
}

static const struct rlog_events refound_log_events = { .on_durable = on_durable,
                                                       .on_disk_full = on_disk_full };

/* ---- who is held ---- */

bool refound_holds(const struct catalog *c, uint64_t raft_group, uint64_t replica_id)
{
    LIST_FOR_EACH(node, &c->refounds)
    {
        const struct catalog_refound *op = LIST_ENTRY(node, struct catalog_refound, node);
        bool is_either = op->id.replica_id == replica_id || op->from_replica_id == replica_id;
        if (op->id.raft_group == raft_group && is_either) return true;
    }
    return false;
}

/* ---- the end ---- */

static void answer(struct catalog_refound *op, enum status result)
{
    op->result = result;
    env_defer(op->catalog->env, &op->answer, on_answer);
}

static void on_answer(struct env_deferred *d)
{
    struct catalog_refound *op = CONTAINER_OF(d, struct catalog_refound, answer);
    if (list_is_linked(&op->node)) {
        list_remove(&op->node);
        catalog_job_done(op->catalog);
    }
    op->cb(op, op->result);
}

static void forget_work(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    if (op->incoming != NULL) rlog_incoming_forget(op->incoming);
    op->incoming = NULL;
}

static void on_forgotten(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    if (op->log != NULL)
        rlog_close_start(op->log, &op->closing, on_log_closed);
    else
        answer(op, op->result);
}

/* What was copied goes: there may be no room for it beside the survivor. */
static void give_up(struct catalog_refound *op, enum status why)
{
    op->result = why;
    if (op->err.text[0] == '\0') err_set(&op->err, "%s", status_text(why));
    env_spawn(op->catalog->env, &op->job, ENV_JOB_OTHER, forget_work, on_forgotten);
}

/* ---- 1, 2 ---- */

static void paths_of(struct catalog_refound *op)
{
    const struct catalog *c = op->catalog;
    struct rlog_id survivor = op->id;
    char name[FOLDER_NAME_SIZE];
    survivor.replica_id = op->from_replica_id;
    folder_name(&survivor, name);
    snprintf(op->from_folder, sizeof op->from_folder, "%s/%s", c->partitions_folder, name);
    folder_name(&op->id, name);
    snprintf(op->folder, sizeof op->folder, "%s/%s", c->refound_folder, name);
}

static void prepare(struct catalog_refound *op)
{
    env_spawn(op->catalog->env, &op->job, ENV_JOB_OTHER, prepare_work, on_prepared);
}

void catalog_refound(struct catalog *c, struct catalog_refound *op)
{
    struct hosting *survivor = hosting_find(c, op->id.raft_group, op->from_replica_id);
    op->catalog = c;
    op->err = (struct err){ { 0 } };
    op->answer = (struct env_deferred){ 0 };
    op->log = NULL;
    op->incoming = NULL;
    op->reading = (struct rlog_read){ .n = 0 };
    op->opening = (struct rlog_open){ .cb = NULL };
    list_init(&op->node);
    if (c->is_quiet || !c->is_open) {
        answer(op, c->is_quiet ? STATUS_CLOSED : STATUS_NOT_READY);
        return;
    }
    if (hosting_find(c, op->id.raft_group, op->id.replica_id) != NULL) {
        answer(op, STATUS_OK); /* it was made before */
        return;
    }
    if (survivor != NULL && survivor->state == HOSTING_CREATING) {
        err_set(&op->err, "the surviving replica is still starting; try again");
        answer(op, STATUS_BUSY);
        return;
    }
    if (refound_holds(c, op->id.raft_group, op->id.replica_id) ||
        refound_holds(c, op->id.raft_group, op->from_replica_id)) {
        err_set(&op->err, "a recovery of this partition is already running");
        answer(op, STATUS_BUSY);
        return;
    }
    paths_of(op);
    c->jobs++; /* one for all of it */
    if (survivor != NULL && survivor->partition != NULL) {
        op->stop = (struct catalog_stop){ .raft_group = op->id.raft_group,
                                          .replica_id = op->from_replica_id,
                                          .cb = on_survivor_stopped };
        catalog_stop(c, &op->stop);
        list_push_back(&c->refounds, &op->node);
        return;
    }
    list_push_back(&c->refounds, &op->node);
    prepare(op);
}

static void on_survivor_stopped(struct catalog_stop *stop, enum status result)
{
    struct catalog_refound *op = CONTAINER_OF(stop, struct catalog_refound, stop);
    if (result == STATUS_OK)
        prepare(op);
    else
        give_up(op, result == STATUS_NOT_FOUND ? STATUS_BUSY : result);
}

static void prepare_work(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    const struct catalog *c = op->catalog;
    op->result = env_path_exists(c->env, op->folder) == STATUS_OK ? rlog_remove(c->env, op->folder)
                                                                  : STATUS_OK;
    if (op->result == STATUS_OK)
        op->result = replica_create_folder(c->env, op->folder, &op->id, NULL, 0, &op->err);
}

static void on_prepared(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    if (op->result != STATUS_OK || op->catalog->is_quiet) {
        give_up(op, op->result != STATUS_OK ? op->result : STATUS_CLOSED);
        return;
    }
    op->opening = (struct rlog_open){ .shard = host_shard(op->catalog->opts.host),
                                      .events = &refound_log_events,
                                      .accepts_lost_journal = true,
                                      .owner = op,
                                      .cb = on_log_opened };
    snprintf(op->opening.folder, sizeof op->opening.folder, "%s", op->from_folder);
    rlog_open_start(&op->opening);
}

/* ---- 3, 4: the copy ---- */

static void take_facts(struct catalog_refound *op)
{
    struct rlog_facts f;
    const struct rlog_term_run *runs;
    const struct rlog_configuration *configurations;
    struct hard_state_value promised = { .term = 0 };
    rlog_facts(op->log, &f);
    (void)hard_state_get(host_shard(op->catalog->opts.host)->hard_state, op->id.raft_group,
                         op->from_replica_id, &promised);
    if (op->term < promised.term) op->term = promised.term;
    if (op->term < f.last_term) op->term = f.last_term;
    op->term += REFOUND_TERMS_MISSED_MAX + 1;
    op->last_index = f.last_index;
    op->offset_end = f.offset_end;
    op->size_bytes = f.size_bytes;
    op->next_index = f.base_index + 1;
    op->compacted_offset = f.offset_base;
    op->adoption = (struct rlog_adoption){
        .base_index = f.base_index,
        .base_term = f.base_term,
        .base_offset = f.offset_at_base,
        .compacted_offset = f.offset_base,
        .clean_offset = f.clean_offset,
        .checkpoint = f.checkpoint,
    };
    op->adoption.runs_n = rlog_term_runs(op->log, &runs);
    op->adoption.runs = runs; /* the log stands still: borrowed until it is closed */
    op->adoption.configurations_n = rlog_configurations(op->log, &configurations);
    op->adoption.configurations = configurations;
    snprintf(op->adoption.state_name, sizeof op->adoption.state_name, "%s",
             rlog_state_name(op->log));
}

static void on_log_opened(struct rlog_open *open, enum status result, struct rlog *take_log)
{
    struct catalog_refound *op = CONTAINER_OF(open, struct catalog_refound, opening);
    op->log = take_log;
    if (result != STATUS_OK) {
        op->err = open->err;
        give_up(op, result);
        return;
    }
    take_facts(op);
    if (op->adoption.base_index == 0) {
        err_set(&op->err,
                "replica %" PRIu64 " has no log to recover from: it never joined its Raft group",
                op->from_replica_id);
        give_up(op, STATUS_NOT_FOUND);
        return;
    }
    env_spawn(op->catalog->env, &op->job, ENV_JOB_OTHER, open_incoming_work, on_appended);
}

/* It is tried until it succeeds: one that cannot would fill the disk for all others, again and again. */
static enum status check_room(struct catalog_refound *op)
{
    struct env_disk disk;
    uint64_t needed_bytes = op->size_bytes + LIMIT_DISK_HEADROOM_BYTES;
    if (env_path_disk(op->catalog->env, op->folder, &disk) != STATUS_OK ||
        disk.free_bytes >= needed_bytes)
        return STATUS_OK;
    err_set(&op->err,
            "copying the surviving replica's log needs %" PRIu64 " bytes, but only %" PRIu64
            " are free; free space on its disk",
            needed_bytes, disk.free_bytes);
    return STATUS_DISK_FULL;
}

static void open_incoming_work(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    op->result = check_room(op);
    if (op->result == STATUS_OK)
        op->result = rlog_incoming_open(op->catalog->env, op->folder, &op->id, &op->adoption,
                                        &op->incoming, &op->err);
}

/* What is copied now was compacted. */
static bool is_compacted(const struct catalog_refound *op)
{
    return op->compacted_offset < op->adoption.base_offset;
}

static void copy_next(struct catalog_refound *op)
{
    op->reading = (struct rlog_read){ .from_index = op->next_index,
                                      .to_index = op->last_index,
                                      .bytes_max = COPY_BYTES,
                                      .cb = on_entries };
    if (is_compacted(op)) {
        op->reading.from_index = 0;
        op->reading.from_offset = op->compacted_offset;
        op->reading.to_index = op->adoption.base_index;
    }
    if (rlog_read_start(op->log, &op->reading)) on_entries(&op->reading, STATUS_OK);
}

static void on_entries(struct rlog_read *read, enum status result)
{
    struct catalog_refound *op = CONTAINER_OF(read, struct catalog_refound, reading);
    if (result == STATUS_OK && read->n == 0) result = STATUS_FAULTY;
    if (result != STATUS_OK) {
        op->err = read->err;
        rlog_read_close(read);
        give_up(op, result);
        return;
    }
    env_spawn(op->catalog->env, &op->job, ENV_JOB_OTHER, append_work, on_appended);
}

static void append_work(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    op->result = (is_compacted(op) ? rlog_incoming_compacted
                                   : rlog_incoming_append)(op->incoming, op->reading.entries,
                                                           op->reading.n, &op->err);
}

static void on_appended(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    if (op->reading.n > 0) {
        if (is_compacted(op))
            op->compacted_offset = entry_offset_end(&op->reading.entries[op->reading.n - 1]);
        else
            op->next_index += op->reading.n;
        rlog_read_close(&op->reading);
        op->reading = (struct rlog_read){ .n = 0 };
    }
    if (op->result != STATUS_OK || op->catalog->is_quiet)
        give_up(op, op->result != STATUS_OK ? op->result : STATUS_CLOSED);
    else if (is_compacted(op) || op->next_index <= op->last_index)
        copy_next(op);
    else
        env_spawn(op->catalog->env, &op->job, ENV_JOB_OTHER, seal_work, on_sealed);
}

/* ---- 5 ---- */

static enum status copy_state(struct catalog_refound *op)
{
    char path[STORAGE_PATH_SIZE];
    struct env_file *file;
    uint64_t position = 0;
    size_t got = 0;
    if (op->adoption.state_name[0] == '\0') return STATUS_OK;
    path_join(path, op->from_folder, op->adoption.state_name);
    enum status s = env_file_open(op->catalog->env, path, ENV_OPEN_READ, &file);
    if (s != STATUS_OK) {
        env_failure_explain(op->catalog->env, s, path, &op->err);
        return s == STATUS_NOT_FOUND ? STATUS_FAULTY : s;
    }
    uint8_t *chunk = malloc(STATE_CHUNK_BYTES);
    ASSERT(chunk != NULL);
    do {
        s = env_file_read(file, chunk, STATE_CHUNK_BYTES, position, &got);
        if (s == STATUS_OK && (got > 0 || position == 0))
            s = rlog_incoming_state(op->incoming, slice_of(chunk, got), position, &op->err);
        position += got;
    } while (s == STATUS_OK && got == STATE_CHUNK_BYTES);
    free(chunk);
    env_file_close(file);
    return s;
}

static enum status append_internal(struct catalog_refound *op, enum entry_type type,
                                   struct buf *take_batch)
{
    struct record_batch b;
    record_batch_stamp(take_batch, buf_slice(take_batch), (int64_t)op->offset_end, op->term);
    enum status s = record_batch_view(buf_slice(take_batch), &b);
    ASSERT(s == STATUS_OK);
    struct entry e = {
        .index = ++op->last_index,
        .term = op->term,
        .type = type,
        .offset = op->offset_end,
        .length_bytes = (uint32_t)take_batch->size_bytes,
        .timestamp_max_ms = b.max_timestamp_ms,
        .batch_crc = b.crc,
        .piece = { take_batch, buf_slice(take_batch) },
    };
    s = rlog_incoming_append(op->incoming, &e, 1, &op->err);
    buf_unref(take_batch);
    return s;
}

/* As a leader of a new term would have written it: the old members are out, this one votes alone. */
static enum status append_founding(struct catalog_refound *op)
{
    struct configuration alone = { .n = 1 };
    int64_t wall_ms = env_wall_ms(op->catalog->env);
    alone.members[0] = (struct member){ op->node_id, op->id.replica_id, MEMBER_VOTER };
    struct buf *configuration = configuration_encode(&alone, NULL);
    enum status s = append_internal(op, ENTRY_CONFIGURATION,
                                    internal_batch_new(NULL, INTERNAL_CONFIGURATION,
                                                       buf_slice(configuration), wall_ms));
    buf_unref(configuration);
    if (s != STATUS_OK || op->gap_offsets == 0) return s;
    /* The state file keeps a gap only from level 2 on. */
    s = append_internal(op, ENTRY_LEVEL, internal_batch_level(NULL, FEATURE_LEVEL_2, wall_ms));
    if (s != STATUS_OK) return s;
    return append_internal(op, ENTRY_LOG_START,
                           internal_batch_gap(NULL, (int64_t)op->offset_end + op->gap_offsets,
                                              wall_ms));
}

static void seal_work(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    op->result = copy_state(op);
    if (op->result == STATUS_OK) op->result = append_founding(op);
    if (op->result == STATUS_OK)
        op->result = rlog_incoming_adopt(op->incoming, &op->adoption, &op->err);
}

static void on_sealed(struct env_job *job)
{
    struct catalog_refound *op = CONTAINER_OF(job, struct catalog_refound, job);
    if (op->result != STATUS_OK) {
        give_up(op, op->result);
        return;
    }
    rlog_incoming_close(op->incoming);
    op->incoming = NULL;
    rlog_close_start(op->log, &op->closing, on_log_closed);
}

/* ---- 6, 7 ---- */

static void on_log_closed(struct rlog_close *close)
{
    struct catalog_refound *op = CONTAINER_OF(close, struct catalog_refound, closing);
    struct hard_state *hs = host_shard(op->catalog->opts.host)->hard_state;
    op->log = NULL;
    if (op->result != STATUS_OK)
        answer(op, op->result);
    else
        hard_state_put(hs, op->id.raft_group, op->id.replica_id,
                       (struct hard_state_value){ .term = op->term }, &op->promise, on_promised);
}

static void on_promised(struct hard_state_put *put)
{
    answer(CONTAINER_OF(put, struct catalog_refound, promise), STATUS_OK);
}

/* The env has ended in the middle: memory alone. */
void refounds_free(struct catalog *c)
{
    for (struct list *node; (node = list_pop_front(&c->refounds)) != NULL;) {
        struct catalog_refound *op = LIST_ENTRY(node, struct catalog_refound, node);
        rlog_read_close(&op->reading);
        rlog_incoming_close(op->incoming);
        rlog_open_dispose(&op->opening);
        rlog_dispose(op->log);
    }
}
