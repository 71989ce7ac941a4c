/* links: storage sim */
/* runs: 500 */
/* Recovery of the journal from arbitrary frames, and their replay into one log. The log must open or
 * be faulty. If it opens, its entries are intact, consecutive and in term order, and a second
 * recovery of the same journal finds the same log.
 *
 * The input is a script, so that the search gets behind the checksums. Its first two bytes are the
 * anchor's first and synced sequence numbers. Each step is an operation and three arguments. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/storage/journal_inside.h"
#include "common/storage/rlog.h"
#include "proto/internal_batch.h"
#include "tests/sim/env/env_sim.h"

enum { GROUP = 1001, REPLICA = 7, SALT = 0x5a17, TERM_MAX = 12, STEP_BYTES = 4, STEPS_MAX = 256 };
enum { FILE_BYTES = 16 * JOURNAL_BLOCK_BYTES };

enum operation {
    ADD_RECORD, /* index; previous term and term, four bits each; offset and replica likewise */
    ADD_BYTES,  /* the three arguments themselves */
    END_FRAME,  /* file; sequence number; 255 for a foreign salt */
    FLIP_BIT,   /* file and block, four bits each; position in the block; bit */
    OPERATIONS,
};

#define FOLDER "data/r"

struct files {
    uint8_t bytes[JOURNAL_FILES][FILE_BYTES];
    size_t size_bytes[JOURNAL_FILES];
    struct writer body; /* of the next frame */
};

struct run {
    struct sim_single s;
    struct journal_anchor anchor;
    struct rlog_shard shard;
    struct hard_state_put puts[2];
    struct rlog_open open;
    struct rlog_read read;
    struct rlog *log;
    enum status status;
};

/* ---- the script ---- */

static void add_record(struct files *f, const uint8_t *argument)
{
    struct buf *batch = internal_batch_new(NULL, INTERNAL_BARRIER, slice_of_text(""), 1);
    record_batch_stamp(batch, buf_slice(batch), argument[2] >> 4, argument[1] & 15);
    journal_record_encode(&f->body,
                          &(struct journal_record){ .raft_group = GROUP,
                                                    .replica_id = REPLICA + (argument[2] & 15),
                                                    .index = argument[0],
                                                    .term_before = argument[1] >> 4,
                                                    .batch = buf_slice(batch) });
    buf_unref(batch);
}

static void end_frame(struct files *f, const uint8_t *argument)
{
    struct message body;
    size_t file = argument[0] % JOURNAL_FILES;
    assert(writer_finish(&f->body, &body) == STATUS_OK);
    size_t end = f->size_bytes[file] + journal_frame_bytes(body.size_bytes);
    if (end <= FILE_BYTES) {
        journal_frame_encode(SALT + (argument[2] == UINT8_MAX), argument[1], &body,
                             f->bytes[file] + f->size_bytes[file]);
        f->size_bytes[file] = end;
    }
    message_close(&body);
    writer_init(&f->body, NULL);
}

static void flip_bit(struct files *f, const uint8_t *argument)
{
    size_t position = (size_t)(argument[0] & 15) * JOURNAL_BLOCK_BYTES + argument[1];
    f->bytes[(argument[0] >> 4) % JOURNAL_FILES][position] ^= (uint8_t)(1u << argument[2] % 8);
}

static void put_files(struct run *run, const uint8_t *steps, size_t steps_n)
{
    struct files *f = calloc(1, sizeof *f);
    assert(f != NULL);
    writer_init(&f->body, NULL);
    for (size_t i = 0; i < steps_n && i < STEPS_MAX; i++) {
        const uint8_t *argument = steps + i * STEP_BYTES + 1;
        switch (steps[i * STEP_BYTES] % OPERATIONS) {
        case ADD_RECORD: add_record(f, argument); break;
        case ADD_BYTES: write_raw(&f->body, slice_of(argument, STEP_BYTES - 1)); break;
        case END_FRAME: end_frame(f, argument); break;
        default: flip_bit(f, argument); break;
        }
    }
    buf_unref(writer_finish_buf(&f->body));
    for (int file = 0; file < JOURNAL_FILES; file++) {
        char path[STORAGE_PATH_SIZE];
        journal_path(path, "data", file);
        if (f->size_bytes[file] > 0)
            sim_disk_put(run->s.disk, path, f->bytes[file], f->size_bytes[file]);
    }
    free(f);
}

/* ---- the process ---- */

static void on_put(struct hard_state_put *put)
{
}

static void create_call(void *arg)
{
    struct run *run = arg;
    struct err err;
    struct rlog_birth birth = { .id = { .raft_group = GROUP, .replica_id = REPLICA } };
    struct rlog_shard *shard = &run->shard;
    *shard = (struct rlog_shard){ .env = run->s.env, .segment_bytes = 1 << 20 };
    assert(rlog_create(shard->env, FOLDER, &birth, &err) == STATUS_OK);
    assert(group_commit_new(shard->env, "data", SYNC_FILE, &shard->group_commit) == STATUS_OK);
    assert(hard_state_open(shard->env, "data/hs", true, &shard->hard_state, &err) == STATUS_OK);
    hard_state_put(shard->hard_state, GROUP, REPLICA, (struct hard_state_value){ .term = TERM_MAX },
                   &run->puts[0], on_put);
    hard_state_put(shard->hard_state, 0, JOURNAL_SLOT, journal_anchor_value(run->anchor),
                   &run->puts[1], on_put);
}

static void on_opened(struct rlog_open *op, enum status result, struct rlog *take_log)
{
    struct run *run = op->owner;
    run->status = result;
    run->log = take_log;
}

static void ignore_index(void *owner, uint64_t index)
{
}

static void recover_call(void *arg)
{
    static const struct rlog_events events = { .on_durable = ignore_index,
                                               .on_disk_full = ignore_index };
    struct run *run = arg;
    struct err err;
    struct journal_options options = { .env = run->s.env,
                                       .hard_state = run->shard.hard_state,
                                       .folder = "data" };
    assert(journal_open(&options, &run->shard.journal, &err) == STATUS_OK);
    run->status = STATUS_BUSY;
    run->open = (struct rlog_open){
        .shard = &run->shard, .folder = FOLDER, .events = &events, .owner = run, .cb = on_opened
    };
    rlog_open_start(&run->open);
}

static void on_read(struct rlog_read *op, enum status result)
{
    assert(result == STATUS_OK);
}

static void read_call(void *arg)
{
    struct run *run = arg;
    run->read = (struct rlog_read){
        .from_index = 1, .to_index = rlog_last_index(run->log), .bytes_max = 1 << 20, .cb = on_read
    };
    (void)rlog_read_start(run->log, &run->read);
}

/* As a kill does. */
static void abandon_call(void *arg)
{
    struct run *run = arg;
    rlog_dispose(run->log);
    journal_free(run->shard.journal);
}

static void end_call(void *arg)
{
    struct run *run = arg;
    group_commit_free(run->shard.group_commit);
    hard_state_close(run->shard.hard_state);
}

static void step(struct run *run, void (*call)(void *arg))
{
    assert(sim_process_call(run->s.process, call, run));
    sim_run_for(run->s.sim, 500);
    assert(sim_process_is_alive(run->s.process));
}

static void check_entries(struct run *run)
{
    uint32_t term = 0;
    step(run, read_call);
    assert(run->read.n == rlog_last_index(run->log));
    for (size_t i = 0; i < run->read.n; i++) {
        const struct entry *e = &run->read.entries[i];
        struct record_batch batch;
        assert(record_batch_view(e->piece.slice, &batch) == STATUS_OK);
        assert(record_batch_crc_holds(&batch));
        assert(e->index == i + 1 && e->term >= term && e->term <= TERM_MAX);
        term = e->term;
    }
    rlog_read_close(&run->read);
}

/* Returns the log's last index, or UINT64_MAX if it is faulty. */
static uint64_t recover(struct run *run)
{
    step(run, recover_call);
    assert(run->status == STATUS_OK || run->status == STATUS_FAULTY);
    uint64_t last_index = run->log != NULL ? rlog_last_index(run->log) : UINT64_MAX;
    if (run->log != NULL && last_index > 0) check_entries(run);
    step(run, abandon_call);
    return last_index;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) return 0;
    struct run run = {
        .s = sim_single_new(1, NULL, NULL),
        .anchor = { .salt = SALT, .first_sequence = data[0] + 1u, .synced_sequence = data[1] },
    };
    sim_disk_put(run.s.disk, "data/here", "", 0);
    put_files(&run, data + 2, (size - 2) / STEP_BYTES);
    step(&run, create_call);
    uint64_t last_index = recover(&run);
    assert(recover(&run) == last_index);
    step(&run, end_call);
    sim_single_free(&run.s);
    return 0;
}
