/* links: storage sim */
/* A replica's folder with any bytes in its files: a start answers OK or FAULTY (or that there is nothing),
 * and what it says OK to can be read, searched, written on, cut, compacted, closed and opened again. What a
 * read serves has a checksum that holds.
 *
 * input   flags u8, then files: kind u8, size u16 (little-endian), bytes
 * flags   so that the search gets behind the checksums, they are put right where asked for; and what
 *         the log goes through */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/storage/durable.h"
#include "common/storage/index.h"
#include "common/storage/replica_meta.h"
#include "common/storage/rlog.h"
#include "common/storage/segment.h"
#include "proto/gen/disk.h"
#include "proto/internal_batch.h"
#include "tests/sim/env/env_sim.h"

enum { GROUP = 1001, REPLICA = 7, HEAD_BYTES = 16, TERM_MAX = INT32_MAX };
enum { SEAL_META = 1, SEAL_RECORDS = 2, SEAL_BATCHES = 4, SEAL_HEADS = 8, IS_COMPACTED = 16 };
enum { RECORDS_OF_BATCHES = 32, CUTS = 64, COMPACTS = 128 };

#define FOLDER "data/r"

/* An index stands behind its log. */
static const char *const names[] = {
    "partition.meta",
    "00000000000000000003.log",
    "00000000000000000003.index",
    "00000000000000000007.log",
    "00000000000000000007.index",
    "adopt",
    "state-5",
    "incoming/00000000000000000005.log",
    "incoming/00000000000000000005.index",
    "00000000000000000003.1.log", /* what compaction left: format 2 of partition.meta names it */
    "00000000000000000003.1.index",
};
enum { META = 0, ADOPT = 5, KINDS = sizeof names / sizeof names[0] };

struct run {
    struct sim_single s;
    struct rlog_shard shard;
    struct rlog *log;
    struct rlog_open open;
    struct rlog_close close;
    struct rlog_read read;
    struct rlog_find find;
    struct rlog_checkpoint_op checkpoint;
    struct rlog_compaction compaction;
    enum status status;
    bool is_done;
};

static void nothing_durable(void *owner, uint64_t index)
{
}

/* ---- checksums put right ---- */

static void seal_records(uint8_t *at, size_t n, uint64_t first_index)
{
    for (size_t i = 0; 64 + (i + 1) * 40 <= n; i++) {
        struct disk_index_record disk;
        struct reader r = reader_of(slice_of(at + 64 + i * 40, 36));
        disk_index_record_decode(&r, 1, NULL, &disk);
        struct index_record record = { disk.position,
                                       disk.length,
                                       disk.offset,
                                       (enum entry_type)(disk.type_count >> 28),
                                       disk.type_count & INDEX_COUNT_MAX,
                                       disk.term,
                                       disk.timestamp_max,
                                       disk.batch_crc };
        index_record_encode(GROUP, first_index + i, &record, at + 64 + i * 40);
    }
}

static void seal_head(uint8_t *at, size_t n)
{
    if (n < 64) return;
    struct disk_index_head disk;
    struct reader r = reader_of(slice_of(at, 60));
    disk_index_head_decode(&r, 1, NULL, &disk);
    struct index_head head = { disk.raft_group,  disk.replica,     disk.first_index,
                               disk.base_offset, disk.term_before, disk.timestamp_max_before };
    index_head_encode(&head, at);
}

static void seal_batches(struct buf *file)
{
    struct record_batch b;
    for (size_t at = 0; at < file->size_bytes; at += b.bytes.n) {
        struct slice rest = slice_of(file->bytes + at, file->size_bytes - at);
        if (record_batch_view(rest, &b) != STATUS_OK) return;
        record_batch_seal(file, b.bytes);
    }
}

static bool ends_with(const char *name, const char *suffix)
{
    size_t n = strlen(name), m = strlen(suffix);
    return n >= m && strcmp(name + n - m, suffix) == 0;
}

static uint64_t first_index_of(const char *name)
{
    return (uint64_t)atoll(strrchr(name, '/') != NULL ? strrchr(name, '/') + 1 : name);
}

/* A record repeats its batch's header and CRC: no search changes both alike. */
static void records_of_batches(struct buf *index, const struct buf *log, uint64_t first_index)
{
    struct record_batch b;
    struct entry e;
    uint32_t at = 0;
    for (uint64_t i = first_index; index_position(first_index, i + 1) <= index->size_bytes; i++) {
        if (record_batch_view(slice_of(log->bytes + at, log->size_bytes - at), &b) != STATUS_OK ||
            entry_of_batch(&b, i, &e) != STATUS_OK)
            return;
        struct index_record record = index_record_of(&e, at);
        index_record_encode(GROUP, i, &record, index->bytes + index_position(first_index, i));
        at += e.length_bytes;
    }
}

static struct buf *file_new(unsigned flags, unsigned kind, struct slice bytes)
{
    const char *name = names[kind];
    struct buf *file = buf_copy(NULL, bytes);
    if ((flags & SEAL_META) && (kind == META || kind == ADOPT) && bytes.n >= HEAD_BYTES) {
        uint32_t magic = kind == META ? 0x464c4d54 : 0x464c4144;
        struct slice body = slice_of(bytes.at + HEAD_BYTES, bytes.n - HEAD_BYTES);
        struct buf *sealed = durable_seal(magic, flags & IS_COMPACTED ? 2 : 1, body);
        buf_unref(file);
        file = sealed;
    }
    if ((flags & SEAL_RECORDS) && ends_with(name, ".index"))
        seal_records(file->bytes, file->size_bytes, first_index_of(name));
    if ((flags & SEAL_HEADS) && ends_with(name, ".index")) seal_head(file->bytes, file->size_bytes);
    if ((flags & SEAL_BATCHES) && ends_with(name, ".log")) seal_batches(file);
    return file;
}

static void put_file(struct run *run, unsigned flags, unsigned kind, struct buf *files[KINDS])
{
    char path[200];
    snprintf(path, sizeof path, FOLDER "/%s", names[kind]);
    if ((flags & RECORDS_OF_BATCHES) && ends_with(path, ".index") && files[kind - 1] != NULL)
        records_of_batches(files[kind], files[kind - 1], first_index_of(path));
    sim_disk_put(run->s.disk, path, files[kind]->bytes, files[kind]->size_bytes);
}

static void put_files(struct run *run, unsigned flags, struct slice input)
{
    struct buf *files[KINDS] = { NULL };
    for (size_t at = 1; at + 3 <= input.n;) {
        unsigned kind = input.at[at];
        size_t n = input.at[at + 1] + 256u * input.at[at + 2];
        at += 3;
        if (n > input.n - at) n = input.n - at;
        if (kind < KINDS) {
            buf_unref(files[kind]);
            files[kind] = file_new(flags, kind, slice_of(input.at + at, n));
        }
        at += n;
    }
    for (unsigned kind = 0; kind < KINDS; kind++)
        if (files[kind] != NULL) put_file(run, flags, kind, files);
    for (unsigned kind = 0; kind < KINDS; kind++) buf_unref(files[kind]);
}

/* ---- a life ---- */

static void on_open(struct rlog_open *op, enum status result, struct rlog *take_log)
{
    struct run *run = op->owner;
    run->status = result;
    run->log = take_log;
    run->is_done = true;
}

static void on_put(struct hard_state_put *put)
{
}

static void open_call(void *arg)
{
    struct run *run = arg;
    static const struct rlog_events quiet = { .on_durable = nothing_durable,
                                              .on_disk_full = nothing_durable };
    run->is_done = false;
    run->open = (struct rlog_open){
        .shard = &run->shard, .folder = FOLDER, .events = &quiet, .owner = run, .cb = on_open
    };
    rlog_open_start(&run->open);
}

static void start_call(void *arg)
{
    struct run *run = arg;
    static struct hard_state_put put;
    struct err err;
    run->shard = (struct rlog_shard){ .env = run->s.env, .segment_bytes = 1 << 20 };
    assert(group_commit_new(run->s.env, "data", SYNC_FILE, &run->shard.group_commit) == STATUS_OK);
    assert(hard_state_open(run->s.env, "data/hs", true, &run->shard.hard_state, &err) == STATUS_OK);
    hard_state_put(run->shard.hard_state, GROUP, REPLICA,
                   (struct hard_state_value){ TERM_MAX, 0, 0 }, &put, on_put);
    open_call(run);
}

static void on_read(struct rlog_read *op, enum status result)
{
    struct run *run = CONTAINER_OF(op, struct run, read);
    run->status = result;
    run->is_done = true;
}

static void read_call(void *arg)
{
    struct run *run = arg;
    struct rlog_facts facts;
    rlog_facts(run->log, &facts);
    run->read = (struct rlog_read){ .from_index = facts.base_index + 1,
                                    .to_index = facts.last_index,
                                    .bytes_max = 1 << 20,
                                    .cb = on_read };
    run->status = STATUS_OK;
    run->is_done = rlog_read_start(run->log, &run->read);
}

static void check_read(struct run *run)
{
    for (size_t i = 0; i < run->read.n; i++) {
        struct record_batch b;
        assert(record_batch_view(run->read.entries[i].piece.slice, &b) == STATUS_OK);
        assert(record_batch_crc_holds(&b));
        assert((uint64_t)b.base_offset == run->read.entries[i].offset);
        assert((uint32_t)b.leader_epoch == run->read.entries[i].term);
    }
    rlog_read_close(&run->read);
}

/* As a client that reads from the beginning. */
static void read_oldest_call(void *arg)
{
    struct run *run = arg;
    struct rlog_facts facts;
    rlog_facts(run->log, &facts);
    run->read = (struct rlog_read){ .from_offset = facts.offset_base,
                                    .to_index = facts.last_index,
                                    .bytes_max = 1 << 20,
                                    .skip_internal = true,
                                    .cb = on_read };
    run->status = STATUS_OK;
    run->is_done = rlog_read_start(run->log, &run->read);
}

static void append_call(void *arg)
{
    struct run *run = arg;
    struct rlog_facts facts;
    rlog_facts(run->log, &facts);
    uint32_t term = facts.last_term > 9 ? facts.last_term : 9;
    if (facts.offset_end > INT64_MAX || term > TERM_MAX) return;
    struct buf *batch = internal_batch_new(NULL, INTERNAL_BARRIER, slice_of_text(""), 1);
    record_batch_stamp(batch, buf_slice(batch), (int64_t)facts.offset_end, term);
    struct record_batch b;
    assert(record_batch_view(buf_slice(batch), &b) == STATUS_OK);
    struct entry e = { .index = facts.last_index + 1,
                       .term = term,
                       .type = ENTRY_BARRIER,
                       .offset = facts.offset_end,
                       .length_bytes = (uint32_t)batch->size_bytes,
                       .timestamp_max_ms = 1,
                       .batch_crc = b.crc,
                       .piece = { batch, buf_slice(batch) } };
    rlog_append(run->log, &e);
    buf_unref(batch);
}

static void on_found(struct rlog_find *op, enum status result)
{
    assert(result == STATUS_OK || result == STATUS_NOT_FOUND || result == STATUS_FAULTY);
    if (result == STATUS_OK && op->timestamp_ms != INT64_MAX)
        assert(op->entry.timestamp_max_ms >= op->timestamp_ms);
}

/* The largest time of all, then the first entry that has it. */
static void find_call(void *arg)
{
    struct run *run = arg;
    struct rlog_facts facts;
    rlog_facts(run->log, &facts);
    int64_t ms = run->find.timestamp_ms == INT64_MAX ? run->find.entry.timestamp_max_ms : INT64_MAX;
    run->find = (struct rlog_find){ .timestamp_ms = ms > 0 ? ms : 0,
                                    .from_offset = facts.offset_base,
                                    .to_index = facts.last_index,
                                    .cb = on_found };
    rlog_find_start(run->log, &run->find);
}

/* Two thirds of what may go: that is in the segment before the last. */
static void cut_call(void *arg)
{
    struct run *run = arg;
    struct rlog_facts facts;
    rlog_facts(run->log, &facts);
    uint64_t n = facts.last_index - facts.checkpoint.index;
    if (n > 0) rlog_cut(run->log, facts.checkpoint.index + 1 + n / 3);
}

static void roll_call(void *arg)
{
    struct run *run = arg;
    rlog_roll(run->log);
    append_call(run);
}

static void on_checkpoint(struct rlog_checkpoint_op *op, enum status result)
{
    assert(result == STATUS_OK || result == STATUS_INVALID); /* the old meta has lied */
}

/* At the end. The second one drops all that it can. */
static void checkpoint_call(void *arg)
{
    struct run *run = arg;
    struct rlog_facts facts;
    const struct rlog_configuration *all;
    size_t n = rlog_configurations(run->log, &all);
    rlog_facts(run->log, &facts);
    run->checkpoint = (struct rlog_checkpoint_op){
        .to = { .index = facts.last_index,
                .term = facts.last_term,
                .offset = facts.offset_end,
                .log_start_offset = facts.offset_base,
                .configuration_index = n > 0 ? all[n - 1].index : 0 },
        .drop_below_index = run->checkpoint.to.index,
        .cb = on_checkpoint,
    };
    rlog_checkpoint_start(run->log, &run->checkpoint);
}

static bool may_replace(struct rlog_compaction *c)
{
    return true;
}

static void on_replaced(struct rlog_compaction *c)
{
}

static void on_compacted(struct rlog_compaction *c, enum status result)
{
    CONTAINER_OF(c, struct run, compaction)->is_done = true;
}

static void compact_call(void *arg)
{
    struct run *run = arg;
    run->is_done = false;
    run->compaction = (struct rlog_compaction){ .below_index = run->checkpoint.to.index,
                                                .keys_max = 4,
                                                .may_replace = may_replace,
                                                .on_replaced = on_replaced,
                                                .cb = on_compacted };
    rlog_compact_start(run->log, &run->compaction);
}

static void on_close(struct rlog_close *op)
{
    struct run *run = CONTAINER_OF(op, struct run, close);
    run->log = NULL;
}

static void close_call(void *arg)
{
    struct run *run = arg;
    rlog_close_start(run->log, &run->close, on_close);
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
    sim_single_settle(&run->s);
    if (!sim_process_is_alive(run->s.process)) {
        fprintf(stderr, "fatal: %s\n", sim_process_fatal(run->s.process));
        abort();
    }
}

static void read_all(struct run *run)
{
    step(run, read_call);
    check_read(run);
    step(run, read_oldest_call);
    check_read(run);
    step(run, find_call);
    step(run, find_call);
}

static void reopen(struct run *run)
{
    step(run, close_call);
    assert(run->log == NULL);
    step(run, open_call);
    if (run->status != STATUS_OK) fprintf(stderr, "%s\n", run->open.err.text);
    assert(run->status == STATUS_OK);
}

static void compact_and_drop(struct run *run)
{
    step(run, roll_call);
    step(run, checkpoint_call);
    step(run, compact_call);
    sim_run_for(run->s.sim, 1000); /* it rests between its steps */
    assert(run->is_done);
    reopen(run);
    read_all(run);
    step(run, checkpoint_call);
}

/* An empty log of another replica opens too, but a replica stores its term before it appends. */
static void put_term_call(void *arg)
{
    struct run *run = arg;
    static struct hard_state_put put;
    struct rlog_facts facts;
    rlog_facts(run->log, &facts);
    if (facts.id.raft_group == GROUP && facts.id.replica_id == REPLICA) return;
    hard_state_put(run->shard.hard_state, facts.id.raft_group, facts.id.replica_id,
                   (struct hard_state_value){ TERM_MAX, 0, 0 }, &put, on_put);
}

/* A log that opened lives on, and opens again. */
static void live(struct run *run, unsigned flags)
{
    step(run, put_term_call);
    read_all(run);
    if (flags & CUTS) step(run, cut_call);
    step(run, append_call);
    if (flags & COMPACTS) compact_and_drop(run);
    reopen(run);
    step(run, close_call);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct run *run = calloc(1, sizeof *run);
    run->s = sim_single_new(1, NULL, NULL);
    unsigned flags = size > 0 ? data[0] : 0;
    put_files(run, flags, slice_of(data, size));
    sim_disk_put(run->s.disk, "data/here", "", 0);
    step(run, start_call);
    if (run->status == STATUS_OK)
        live(run, flags);
    else
        assert(run->status == STATUS_FAULTY || run->status == STATUS_NOT_FOUND);
    step(run, end_call);
    sim_single_free(&run->s);
    free(run);
    return 0;
}
