/* fixture -- one replica's log on a simulated disk, and a model of what it must hold.
 * A model is a list of versions: each cut begins a new one. What a start finds after any crash must be
 * a beginning of one version, and must hold all that was told to be durable. */
#ifndef FLOTILLA_TESTS_STORAGE_FIXTURE_H
#define FLOTILLA_TESTS_STORAGE_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/crc32c.h"
#include "common/base/feature_level.h"
#include "common/base/rng.h"
#include "common/compress/recompress.h"
#include "common/storage/journal.h"
#include "common/storage/rlog.h"
#include "proto/internal_batch.h"
#include "proto/record.h"
#include "tests/sim/env/env_sim.h"

enum { GROUP = 1001, REPLICA = 7, VERSIONS_MAX = 16, ENTRIES_MAX = 4096 };
#define FOLDER "data/replica"
#define BASE 2

struct version {
    struct entry *at[ENTRIES_MAX]; /* by index - BASE - 1; each holds one reference */
    size_t n;
};

struct world {
    struct sim_single s;
    struct rlog_shard shard;
    struct rlog *log;
    enum sync_mode sync_mode;
    uint64_t segment_bytes;
    size_t tail_bytes;              /* budget */
    uint64_t journal_bytes;         /* 0: there is no journal */
    uint64_t journal_entries_bytes; /* 0: the same */
    bool accepts_lost_journal;

    struct version *versions[VERSIONS_MAX];
    size_t versions_n;
    uint64_t durable; /* told, and not cut since */
    uint64_t full_first;
    struct rlog_range damage; /* as a reader or a start told it last */
    uint32_t term;            /* promised */
    uint32_t entry_term; /* of the next entries, if not `term`: a leader sends older ones too */

    struct rlog_open open;
    bool is_opened;
    enum status opened;
    char why[512];
    struct rlog_close close;
    bool is_closed;
    struct hard_state_put put;
    bool is_put;
};

/* ---- the model ---- */

static inline struct version *model(struct world *w)
{
    return w->versions[w->versions_n - 1];
}

static inline uint64_t model_last(struct world *w)
{
    return BASE + model(w)->n;
}

static inline struct entry *model_entry(struct version *v, uint64_t index)
{
    return v->at[index - BASE - 1];
}

static inline void model_cut(struct world *w, uint64_t index)
{
    assert_true(w->versions_n < VERSIONS_MAX);
    struct version *old = model(w), *v = calloc(1, sizeof *v);
    for (; v->n < index - BASE - 1; v->n++) {
        v->at[v->n] = malloc(sizeof *v->at[0]);
        *v->at[v->n] = *old->at[v->n];
        buf_ref(v->at[v->n]->piece.buf);
    }
    w->versions[w->versions_n++] = v;
    if (w->durable >= index) w->durable = index - 1;
}

static inline void version_free(struct version *v)
{
    for (size_t i = 0; i < v->n; i++) {
        buf_unref(v->at[i]->piece.buf);
        free(v->at[i]);
    }
    free(v);
}

/* ---- events ---- */

static inline void on_durable(void *owner, uint64_t index)
{
    struct world *w = owner;
    assert_true(index > w->durable);
    assert_true(index <= model_last(w));
    w->durable = index;
}

static inline void on_disk_full(void *owner, uint64_t first)
{
    struct world *w = owner;
    assert_int_equal(w->full_first, 0);
    w->full_first = first;
}

static inline void on_damage(void *owner, struct rlog_range where)
{
    struct world *w = owner;
    w->damage = where;
}

static const struct rlog_events world_events = { on_durable, on_disk_full, on_damage };

/* ---- life ---- */

static inline struct rlog_birth world_birth(void)
{
    struct rlog_birth birth = {
        .id = { .partition = 3, .raft_group = GROUP, .replica_id = REPLICA },
        .base_index = BASE,
        .base_term = 1,
        .configuration = slice_of_text("founding members"),
    };
    memset(birth.id.cluster_id.bytes, 1, 16);
    memset(birth.id.topic_id.bytes, 2, 16);
    return birth;
}

static inline void world_on_put(struct hard_state_put *put)
{
    struct world *w = CONTAINER_OF(put, struct world, put);
    w->is_put = true;
}

static inline void world_put_call(void *arg)
{
    struct world *w = arg;
    struct hard_state_value value = { .term = w->term, .vote = 1, .durable_end = w->durable };
    w->is_put = false;
    hard_state_put(w->shard.hard_state, GROUP, REPLICA, value, &w->put, world_on_put);
}

static inline bool is_true(void *arg)
{
    return *(bool *)arg;
}

static inline bool alive(struct world *w)
{
    return sim_process_is_alive(w->s.process);
}

/* The term, and what is durable now, become durable. False if the process died of it. */
static inline bool world_promise(struct world *w)
{
    if (!alive(w) || !sim_process_call(w->s.process, world_put_call, w)) return false;
    sim_run_until(w->s.sim, is_true, &w->is_put, 60000);
    return alive(w) && w->is_put;
}

static inline void world_on_open(struct rlog_open *op, enum status result, struct rlog *take_log)
{
    struct world *w = CONTAINER_OF(op, struct world, open);
    w->opened = result;
    w->log = take_log;
    w->is_opened = true;
    if (result == STATUS_FAULTY) w->damage = op->damage;
    snprintf(w->why, sizeof w->why, "%s", op->err.text);
}

static inline void world_open_call(void *arg)
{
    struct world *w = arg;
    w->log = NULL;
    w->is_opened = false;
    w->full_first = 0;
    w->open = (struct rlog_open){ .shard = &w->shard,
                                  .folder = FOLDER,
                                  .options = { .segment_bytes = w->segment_bytes },
                                  .accepts_lost_journal = w->accepts_lost_journal,
                                  .events = &world_events,
                                  .owner = w,
                                  .cb = world_on_open };
    rlog_open_start(&w->open);
}

static inline void world_start_call(void *arg)
{
    struct world *w = arg;
    struct err err = { "" };
    w->is_opened = false;
    w->opened = STATUS_CANCELED;
    w->shard = (struct rlog_shard){ .env = w->s.env,
                                    .tail = tail_budget_new(w->tail_bytes),
                                    .segment_bytes = 1 << 30 };
    w->opened = env_path_make_folder(w->s.env, "data");
    if (w->opened == STATUS_OK) w->opened = env_path_sync_folder(w->s.env, ".");
    if (w->opened == STATUS_OK)
        w->opened = group_commit_new(w->s.env, "data", w->sync_mode, &w->shard.group_commit);
    if (w->opened == STATUS_OK)
        w->opened = hard_state_open(w->s.env, "data/hard-states", true, &w->shard.hard_state, &err);
    struct journal_options journal = { .env = w->s.env,
                                       .hard_state = w->shard.hard_state,
                                       .folder = "data",
                                       .file_bytes = w->journal_bytes,
                                       .entries_bytes = w->journal_bytes };
    if (w->journal_entries_bytes > 0) journal.entries_bytes = w->journal_entries_bytes;
    if (w->opened == STATUS_OK && w->journal_bytes > 0)
        w->opened = journal_open(&journal, &w->shard.journal, &err);
    struct rlog_birth birth = world_birth();
    if (w->opened == STATUS_OK) w->opened = rlog_create(w->s.env, FOLDER, &birth, &err);
    snprintf(w->why, sizeof w->why, "%s", err.text);
    if (w->opened != STATUS_OK) {
        w->is_opened = true;
        return;
    }
    world_open_call(w);
}

/* A log that was closed, again; CANCELED: the process died. */
static inline enum status world_reopen(struct world *w)
{
    if (!alive(w) || !sim_process_call(w->s.process, world_open_call, w)) return STATUS_CANCELED;
    sim_run_until(w->s.sim, is_true, &w->is_opened, 600000);
    return alive(w) ? w->opened : STATUS_CANCELED;
}

/* Everything anew in the present incarnation. STATUS_CANCELED: the process died. */
static inline enum status world_start(struct world *w)
{
    if (!sim_process_call(w->s.process, world_start_call, w)) return STATUS_CANCELED;
    sim_run_until(w->s.sim, is_true, &w->is_opened, 600000);
    return alive(w) ? w->opened : STATUS_CANCELED;
}

static inline void world_init(struct world *w, uint64_t seed, const struct sim_disk_opts *opts)
{
    *w = (struct world){ .s = sim_single_new(seed, NULL, opts),
                         .segment_bytes = 1 << 20,
                         .tail_bytes = 1 << 20,
                         .term = 1,
                         .durable = BASE };
    w->versions[w->versions_n++] = calloc(1, sizeof(struct version));
}

static inline struct world *world_new(uint64_t seed)
{
    struct world *w = malloc(sizeof *w);
    world_init(w, seed, NULL);
    assert_int_equal(world_start(w), STATUS_OK);
    assert_true(world_promise(w));
    return w;
}

static inline void world_on_close(struct rlog_close *op)
{
    struct world *w = CONTAINER_OF(op, struct world, close);
    w->is_closed = true;
}

static inline void world_close_call(void *arg)
{
    struct world *w = arg;
    w->is_closed = false;
    rlog_close_start(w->log, &w->close, world_on_close);
}

/* Closes the log; false if the process died of it. */
static inline bool world_close(struct world *w)
{
    if (!sim_process_call(w->s.process, world_close_call, w)) return false;
    w->log = NULL;
    sim_run_until(w->s.sim, is_true, &w->is_closed, 60000);
    return alive(w) && w->is_closed;
}

static inline void world_end_call(void *arg)
{
    struct world *w = arg;
    group_commit_free(w->shard.group_commit);
    hard_state_close(w->shard.hard_state);
    journal_free(w->shard.journal);
    tail_budget_free(w->shard.tail);
}

static inline void world_on_hard_state_ended(void *arg)
{
    ((struct world *)arg)->is_closed = true;
}

static inline void world_on_journal_ended(void *arg)
{
    hard_state_end(((struct world *)arg)->shard.hard_state, world_on_hard_state_ended, arg);
}

static inline void world_end_journal_call(void *arg)
{
    struct world *w = arg;
    w->is_closed = false;
    journal_end(w->shard.journal, world_on_journal_ended, w);
}

/* A clean stop of the process: nothing may be left. */
static inline void world_stop(struct world *w)
{
    if (w->log != NULL) assert_true(world_close(w));
    if (w->shard.journal != NULL) {
        assert_true(sim_process_call(w->s.process, world_end_journal_call, w));
        assert_true(sim_run_until(w->s.sim, is_true, &w->is_closed, 60000));
    }
    assert_true(sim_process_call(w->s.process, world_end_call, w));
    assert_int_equal(sim_process_exit(w->s.process), 0);
}

static inline void world_free(struct world *w)
{
    if (alive(w) && w->shard.hard_state != NULL) world_stop(w);
    for (size_t i = 0; i < w->versions_n; i++) version_free(w->versions[i]);
    sim_single_free(&w->s);
    free(w);
}

/* Dead, by crash or by itself: a new incarnation, and everything anew. */
static inline enum status world_restart(struct world *w, enum sim_crash how)
{
    if (alive(w))
        sim_process_crash(w->s.process, how);
    else if (how & SIM_CRASH_LOSES_CACHE)
        sim_disk_power_loss(w->s.disk);
    w->s.env = sim_process_restart(w->s.process);
    return world_start(w);
}

/* ---- entries ---- */

static inline struct buf *batch_of(uint32_t records, size_t value_bytes, int64_t timestamp_ms,
                                   unsigned fill)
{
    struct record *r = calloc(records, sizeof *r);
    uint8_t *value = malloc(value_bytes + 1);
    memset(value, (int)fill, value_bytes + 1);
    for (uint32_t i = 0; i < records; i++) {
        r[i].timestamp_ms = timestamp_ms + i;
        r[i].value = slice_of(value, value_bytes);
    }
    struct buf *b = record_batch_new(NULL, r, records, RECORD_BATCH_PLAIN);
    free(value);
    free(r);
    return b;
}

/* What the log is told about a batch that is stamped with offset and term. */
static inline struct entry entry_for(struct buf *take_batch, uint64_t index, uint64_t offset,
                                     uint32_t term)
{
    struct record_batch b;
    record_batch_stamp(take_batch, buf_slice(take_batch), (int64_t)offset, term);
    assert_int_equal(record_batch_view(buf_slice(take_batch), &b), STATUS_OK);
    return (struct entry){
        .index = index,
        .term = term,
        .type = record_batch_is_internal(&b) ? (enum entry_type)b.attributes : ENTRY_BATCH,
        .offset = offset,
        .count = (uint32_t)(b.last_offset_delta + 1),
        .length_bytes = (uint32_t)b.bytes.n,
        .timestamp_max_ms = b.max_timestamp_ms,
        .batch_crc = b.crc,
        .piece = { take_batch, buf_slice(take_batch) },
    };
}

/* Into the model and, in a turn of the process, into the log. */
struct append_call {
    struct world *w;
    struct buf *batch;
};

static inline void append_call(void *arg)
{
    struct append_call *call = arg;
    struct world *w = call->w;
    struct version *v = model(w);
    uint64_t offset = v->n == 0 ? 0 : entry_offset_end(v->at[v->n - 1]);
    struct entry *e = malloc(sizeof *e);
    assert_true(v->n < ENTRIES_MAX);
    uint32_t term = w->entry_term != 0 ? w->entry_term : w->term;
    *e = entry_for(call->batch, BASE + 1 + v->n, offset, term);
    v->at[v->n++] = e;
    rlog_append(w->log, e);
}

static inline void append(struct world *w, struct buf *take_batch)
{
    struct append_call call = { w, take_batch };
    if (!alive(w) || w->log == NULL) {
        buf_unref(take_batch);
        return;
    }
    sim_process_call(w->s.process, append_call, &call);
}

static inline void append_records(struct world *w, uint32_t records, size_t value_bytes)
{
    append(w, batch_of(records, value_bytes, (int64_t)(1000 + 10 * model_last(w)),
                       (unsigned)(model_last(w) * 7 + w->term)));
}

/* Too large for the journal. */
static inline void append_large(struct world *w)
{
    if (!alive(w)) return;
    append_records(w, 1, journal_large_bytes(w->shard.journal) + KIB(1));
}

/* Records with one of few keys, every sixth a tombstone, compressed as it comes. */
static inline struct buf *keyed_batch(uint32_t records, size_t value_bytes, int64_t timestamp_ms,
                                      struct rng *dice)
{
    struct record *r = calloc(records, sizeof *r);
    uint8_t keys[256], *values = calloc(records, value_bytes + 1);
    struct recompressed c;
    for (uint32_t i = 0; i < records; i++) {
        keys[i % sizeof keys] = (uint8_t)('a' + rng_below(dice, 20));
        r[i].key = slice_of(&keys[i % sizeof keys], 1);
        r[i].timestamp_ms = timestamp_ms + i;
        uint8_t *value = values + i * (value_bytes + 1);
        memset(value, (int)rng_next(dice), value_bytes + 1);
        if (rng_below(dice, 6) != 0) r[i].value = slice_of(value, value_bytes);
    }
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    options.attributes = (uint16_t)rng_below(dice, CODEC_COUNT);
    struct buf *encoded = records_encode(NULL, r, records);
    assert_int_equal(recompress(options.attributes, buf_slice(encoded), SLICE_NULL, &c), STATUS_OK);
    struct buf *b = record_batch_around(NULL, c.bytes, records, timestamp_ms,
                                        timestamp_ms + records - 1, options);
    recompressed_close(&c);
    buf_unref(encoded);
    free(values);
    free(r);
    return b;
}

static inline void append_keyed(struct world *w, uint32_t records, size_t value_bytes)
{
    struct rng dice = { model_last(w) * 77 + w->term };
    append(w, keyed_batch(records, value_bytes, (int64_t)(1000 + 10 * model_last(w)), &dice));
}

static inline void append_internal(struct world *w, enum internal_type type, const char *payload)
{
    append(w, internal_batch_new(NULL, type, slice_of_text(payload), 5));
}

struct index_call {
    struct world *w;
    uint64_t index;
    enum status result;
};

static inline void cut_call(void *arg)
{
    struct index_call *call = arg;
    model_cut(call->w, call->index);
    rlog_cut(call->w->log, call->index);
}

static inline void cut(struct world *w, uint64_t index)
{
    struct index_call call = { .w = w, .index = index };
    if (alive(w)) sim_process_call(w->s.process, cut_call, &call);
}

static inline void release_call(void *arg)
{
    struct index_call *call = arg;
    rlog_release_to(call->w->log, call->index);
}

static inline void release_to(struct world *w, uint64_t index)
{
    struct index_call call = { .w = w, .index = index };
    if (alive(w)) sim_process_call(w->s.process, release_call, &call);
}

static inline void settle(struct world *w)
{
    if (alive(w)) sim_run_until_idle(w->s.sim, 60000);
}

static inline void run_ms(struct world *w, uint64_t ms)
{
    if (alive(w)) sim_run_for(w->s.sim, ms);
}

static inline void start_journal_call(void *arg)
{
    (void)journal_is_ready(((struct world *)arg)->shard.journal);
}

/* Otherwise the first appends start it, and go to the segment meanwhile. */
static inline void world_start_journal(struct world *w)
{
    assert_true(sim_process_call(w->s.process, start_journal_call, w));
    settle(w);
}

/* A new term, promised. */
static inline void new_term(struct world *w)
{
    w->term++;
    world_promise(w);
}

/* ---- checkpoint ---- */

struct checkpoint_call {
    struct world *w;
    struct rlog_checkpoint_op op;
    bool is_done;
    enum status result;
};

static inline void on_checkpoint(struct rlog_checkpoint_op *op, enum status result)
{
    struct checkpoint_call *call = CONTAINER_OF(op, struct checkpoint_call, op);
    call->result = result;
    call->is_done = true;
}

static inline void checkpoint_call(void *arg)
{
    struct checkpoint_call *call = arg;
    rlog_checkpoint_start(call->w->log, &call->op);
}

static inline void state_call(void *arg)
{
    struct index_call *call = arg;
    struct env *env = call->w->s.env;
    char path[100], text[100];
    struct env_file *f;
    snprintf(path, sizeof path, FOLDER "/state-%d", (int)call->index);
    snprintf(text, sizeof text, "state at %d", (int)call->index);
    call->result = env_file_open(env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &f);
    if (call->result != STATUS_OK) return;
    call->result = env_file_write(f, text, strlen(text), 0);
    if (call->result == STATUS_OK && env_file_datasync(f) != STATUS_OK)
        env_fatal(env, "the state file cannot be synced");
    env_file_close(f);
    if (call->result == STATUS_OK && env_path_sync_folder(env, FOLDER) != STATUS_OK)
        env_fatal(env, "the state file's entry cannot be synced");
}

/* What a state machine does before a checkpoint. */
static inline bool write_state(struct world *w, uint64_t index)
{
    struct index_call call = { .w = w, .index = index };
    return alive(w) && sim_process_call(w->s.process, state_call, &call) &&
           call.result == STATUS_OK;
}

/* X to `index`, segments below `drop_below` away. CANCELED: the process died. */
static inline enum status checkpoint(struct world *w, uint64_t index, uint64_t drop_below,
                                     const char *state)
{
    struct checkpoint_call *call = calloc(1, sizeof *call);
    const struct entry *e = model_entry(model(w), index);
    const struct rlog_configuration *configurations;
    if (!alive(w)) {
        free(call);
        return STATUS_CANCELED;
    }
    size_t n = rlog_configurations(w->log, &configurations);
    call->w = w;
    call->op.cb = on_checkpoint;
    call->op.to =
        (struct rlog_checkpoint){ .index = index, .term = e->term, .offset = entry_offset_end(e) };
    for (size_t i = 0; i < n && configurations[i].index <= index; i++)
        call->op.to.configuration_index = configurations[i].index;
    call->op.drop_below_index = drop_below;
    snprintf(call->op.state_name, sizeof call->op.state_name, "%s", state);
    sim_process_call(w->s.process, checkpoint_call, call);
    sim_run_until(w->s.sim, is_true, &call->is_done, 60000);
    assert_true(call->is_done || !alive(w));
    enum status result = alive(w) ? call->result : STATUS_CANCELED;
    free(call);
    return result;
}

/* ---- compaction ---- */

struct compact_call {
    struct world *w;
    struct rlog_compaction op;
    bool is_refused, is_done;
    unsigned replaced;
    enum status result;
};

static inline bool may_replace(struct rlog_compaction *op)
{
    return !CONTAINER_OF(op, struct compact_call, op)->is_refused;
}

static inline void on_replaced(struct rlog_compaction *op)
{
    CONTAINER_OF(op, struct compact_call, op)->replaced++;
}

static inline void on_compacted(struct rlog_compaction *op, enum status result)
{
    struct compact_call *call = CONTAINER_OF(op, struct compact_call, op);
    call->result = result;
    call->is_done = true;
}

static inline void compact_call(void *arg)
{
    struct compact_call *call = arg;
    call->op.may_replace = may_replace;
    call->op.on_replaced = on_replaced;
    call->op.cb = on_compacted;
    rlog_compact_start(call->w->log, &call->op);
}

enum { DAY_MS = 24 * 3600 * 1000 };

/* CANCELED: also if the process died. */
static inline enum status compact_until_done(struct compact_call *call)
{
    struct world *w = call->w;
    if (alive(w) && sim_process_call(w->s.process, compact_call, call))
        sim_run_until(w->s.sim, is_true, &call->is_done, 600000);
    assert_true(call->is_done || !alive(w));
    return call->is_done ? call->result : STATUS_CANCELED;
}

/* Full segments below the index, with a map of so many keys, at a time at which every tombstone stays. */
static inline struct compact_call compact_call_of(struct world *w, uint64_t below_index,
                                                  size_t keys_max)
{
    return (struct compact_call){ .w = w,
                                  .op = { .below_index = below_index,
                                          .now_ms = DAY_MS,
                                          .delete_retention_ms = DAY_MS,
                                          .keys_max = keys_max } };
}

static inline enum status compact(struct world *w, uint64_t below_index, size_t keys_max)
{
    struct compact_call call = compact_call_of(w, below_index, keys_max);
    return compact_until_done(&call);
}

/* ---- reading ---- */

struct read_call {
    struct world *w;
    struct rlog_read op;
    bool is_done;
    enum status result;
};

static inline void on_read(struct rlog_read *op, enum status result)
{
    struct read_call *call = CONTAINER_OF(op, struct read_call, op);
    call->result = result;
    call->is_done = true;
}

static inline void read_call(void *arg)
{
    struct read_call *call = arg;
    call->is_done = rlog_read_start(call->w->log, &call->op);
}

/* op->entries are the caller's: rlog_read_close. */
static inline enum status read_log(struct world *w, struct read_call *call)
{
    call->w = w;
    call->op.cb = on_read;
    call->is_done = false;
    call->result = STATUS_OK;
    sim_process_call(w->s.process, read_call, call);
    sim_run_until(w->s.sim, is_true, &call->is_done, 60000);
    assert_true(call->is_done || !alive(w));
    return call->is_done ? call->result : STATUS_CANCELED;
}

static inline bool same_entry(const struct entry *a, const struct entry *b)
{
    return a->index == b->index && a->term == b->term && a->type == b->type &&
           a->offset == b->offset && a->count == b->count && a->length_bytes == b->length_bytes &&
           a->timestamp_max_ms == b->timestamp_max_ms && a->batch_crc == b->batch_crc &&
           slice_equal(a->piece.slice, b->piece.slice);
}

/* Reads all entries. FAULTY: damage was found; then nothing wrong was served before. `mask` gets a bit
 * for each version that the log is a beginning of. */
static inline enum status read_all(struct world *w, unsigned *mask)
{
    struct rlog_facts facts;
    rlog_facts(w->log, &facts);
    *mask = (1u << w->versions_n) - 1;
    for (size_t v = 0; v < w->versions_n; v++)
        if (facts.last_index > BASE + w->versions[v]->n) *mask &= ~(1u << v);
    enum status s = STATUS_OK;
    for (uint64_t index = facts.base_index + 1; index <= facts.last_index && s == STATUS_OK;) {
        struct read_call call = {
            .op = { .from_index = index, .to_index = facts.last_index, .bytes_max = 100000 }
        };
        s = read_log(w, &call);
        if (s == STATUS_OK) assert_true(call.op.n > 0);
        for (size_t i = 0; i < call.op.n; i++, index++) {
            for (size_t v = 0; v < w->versions_n; v++) {
                if ((*mask & (1u << v)) &&
                    !same_entry(&call.op.entries[i], model_entry(w->versions[v], index)))
                    *mask &= ~(1u << v);
            }
        }
        rlog_read_close(&call.op);
    }
    return s;
}

static inline void print_file(void *arg, const char *path, size_t n)
{
    print_error("  %8zu %s\n", n, path);
}

static inline void world_print(struct world *w, uint64_t last_index)
{
    print_error("ends at %d, durable was %d\n", (int)last_index, (int)w->durable);
    sim_disk_walk(w->s.disk, print_file, NULL);
    sim_print_tail(w->s.sim, 20);
}

/* ---- what compaction left ---- */

struct flat {
    uint8_t key; /* 0: none */
    int64_t timestamp_ms;
    uint32_t value_crc; /* 0: a tombstone */
    bool is_there;
};

static inline struct flat flat_of(const struct record *r)
{
    return (struct flat){ .key = r->key.n > 0 ? r->key.at[0] : 0,
                          .timestamp_ms = r->timestamp_ms,
                          .value_crc =
                              slice_is_null(r->value) ? 0 : crc32c(1, r->value.at, r->value.n) };
}

/* Every record of a batch, by its offset. */
static inline void each_flat(struct slice batch, struct flat *at, uint64_t end,
                             void (*each)(struct flat *known, struct flat is))
{
    struct record_batch b;
    struct decompressed plain;
    struct record_iterator it;
    struct record r;
    assert_int_equal(record_batch_view(batch, &b), STATUS_OK);
    if (record_batch_is_internal(&b) || b.count == 0) return;
    assert_int_equal(decompress(record_batch_codec(&b), b.records, 1 << 24, &plain), STATUS_OK);
    record_iterator_init(&it, &b, plain.bytes);
    while (record_next(&it, &r))
        if ((uint64_t)r.offset < end) each(&at[r.offset], flat_of(&r));
    assert_int_equal(it.status, STATUS_OK);
    decompressed_close(&plain);
}

static inline void flat_learn(struct flat *known, struct flat is)
{
    *known = is;
}

static inline void flat_meet(struct flat *known, struct flat is)
{
    assert_int_equal(known->key, is.key);
    assert_int_equal(known->timestamp_ms, is.timestamp_ms);
    assert_int_equal(known->value_crc, is.value_crc);
    assert_false(known->is_there);
    known->is_there = true;
}

/* Reads by offset from the log's first to its end, as clients do. */
static inline void read_flat(struct world *w, const struct rlog_facts *facts, struct flat *at)
{
    for (uint64_t next = facts->offset_base; next < facts->offset_end;) {
        struct read_call call = { .op = { .from_offset = next,
                                          .to_index = facts->last_index,
                                          .bytes_max = 3000,
                                          .skip_internal = true } };
        enum status s = read_log(w, &call);
        if (!alive(w)) return;
        assert_int_equal(s, STATUS_OK);
        assert_true(call.op.n > 0); /* there is a way to the end over every hole */
        for (size_t i = 0; i < call.op.n; i++) {
            const struct entry *e = &call.op.entries[i];
            assert_true(entry_offset_end(e) > next);
            next = entry_offset_end(e);
            each_flat(e->piece.slice, at, facts->offset_end, flat_meet);
        }
        rlog_read_close(&call.op);
    }
}

/* What was written, by offset, and whether readers still find it, which must be what was written. */
static inline struct flat *flats_of(struct world *w, const struct version *v,
                                    const struct rlog_facts *facts)
{
    struct flat *at = calloc(facts->offset_end + 1, sizeof *at);
    for (size_t i = 0; i < v->n; i++)
        each_flat(v->at[i]->piece.slice, at, facts->offset_end, flat_learn);
    read_flat(w, facts, at);
    return at;
}

/* Of what is missing a later record has the key. */
static inline void expect_compacted(struct world *w, const struct version *v)
{
    struct rlog_facts facts;
    rlog_facts(w->log, &facts);
    if (facts.offset_base == facts.offset_at_base) return;
    struct flat *at = flats_of(w, v, &facts);
    bool is_later[256] = { false };
    for (uint64_t offset = facts.offset_end; alive(w) && offset-- > facts.offset_base;) {
        assert_true(at[offset].is_there || is_later[at[offset].key]);
        if (at[offset].key != 0) is_later[at[offset].key] = true;
    }
    free(at);
}

/* What a start found is right: a beginning of some version, with all that was durable, and its facts
 * agree. Which one. */
static inline size_t expect_version(struct world *w)
{
    unsigned mask;
    struct rlog_facts facts;
    rlog_check(w->log);
    rlog_facts(w->log, &facts);
    assert_int_equal(read_all(w, &mask), STATUS_OK);
    assert_int_not_equal(mask, 0);
    if (facts.last_index < w->durable) world_print(w, facts.last_index);
    assert_true(facts.last_index >= w->durable);
    assert_int_equal(facts.durable_index, facts.last_index);

    size_t is = 0;
    while (!(mask & (1u << is))) is++;
    /* durable entries are those of the newest version */
    for (uint64_t i = facts.base_index + 1; i <= w->durable; i++)
        assert_true(same_entry(model_entry(model(w), i), model_entry(w->versions[is], i)));
    expect_compacted(w, w->versions[is]);
    for (uint64_t i = facts.base_index + 1; i <= facts.last_index; i++)
        assert_int_equal(rlog_term(w->log, i), model_entry(w->versions[is], i)->term);
    return is;
}

static inline void forget_versions_but(struct world *w, size_t is)
{
    struct version *v = w->versions[is];
    for (size_t i = 0; i < w->versions_n; i++)
        if (i != is) version_free(w->versions[i]);
    w->versions[0] = v;
    w->versions_n = 1;
}

/* As expect_version; then the model is what was found. */
static inline void expect_found(struct world *w)
{
    struct rlog_facts facts;
    forget_versions_but(w, expect_version(w));
    struct version *v = model(w);
    rlog_facts(w->log, &facts);
    for (; v->n > facts.last_index - BASE; v->n--) {
        buf_unref(v->at[v->n - 1]->piece.buf);
        free(v->at[v->n - 1]);
    }
    w->durable = facts.last_index;
}

#endif
