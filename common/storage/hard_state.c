/* Hard states                                   and when it fails
 * 1 hard_state_put    value in memory, waits    -
 * 2 round_start       touched blocks encoded,   no slot in the file: 2b
 *                     for each its elder twin
 * 2b                  all of it into a new file no room: tried again in a second, puts of replicas
 *                                               that have their slot do not wait for it
 * 3 round_work        write, one fdatasync      the end: a promise may or may not be on disk. No room
 *                                               (copy-on-write): the same twins again in a second
 * 4 round_done        twins trade places,       -
 *                     everybody hears
 * 5 refresh           within a second: the other twin gets the same
 *
 * The file: block b has its twins at 2b and 2b + 1 times BLOCK_BYTES. At every start it is written
 * anew: what is read may stand in the page cache alone, after a sync that failed. Its first value is
 * no replica's: under raft group 0 stands the folder's age, as a durable end.
 *
 * On a copy-on-write file system, even an overwrite needs space. This file is therefore created
 * without copy-on-write where possible. If its overwrite still finds the disk full, votes wait
 * and the write is repeated every second. */
#include "common/storage/hard_state.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/storage/durable.h"
#include "common/storage/hard_state_ends.h"
#include "proto/gen/disk.h"

enum {
    FORMAT = 1,
    BLOCK_BYTES = 4096,
    HEAD_BYTES = 32,
    VALUE_BYTES = 36,
    CRC_BYTES = 4,
    BLOCK_VALUES = (BLOCK_BYTES - HEAD_BYTES - CRC_BYTES) / VALUE_BYTES,
    BLOCKS_MIN = 4,
    RETRY_MS = 1000,
    REFRESH_MS = 1000,
    FILE_BYTES_MAX = 1 << 30,
};

struct hard_state_slot {
    bool used;
    uint64_t raft_group, replica_id;
    struct hard_state_value value;
};

struct hard_block {
    uint64_t counter;  /* of the newer twin */
    uint8_t twin;      /* which is the newer: 0 or 1 */
    bool dirty;        /* to be written in the next round */
    bool changed;      /* says something that its newer twin does not */
    bool elder_behind; /* its elder twin says something older */
};

/* Sorted by (raft group, replica). */
struct hard_key {
    uint64_t raft_group, replica_id;
    size_t slot;
};

struct hard_write { /* one twin of one block, on its way */
    size_t block;
    bool changed;
    uint8_t bytes[BLOCK_BYTES];
};

struct hard_state {
    struct env *env;
    char path[STORAGE_PATH_SIZE];
    struct env_file *file;
    bool lost;
    uint64_t counter_next; /* of the next image: more than any block's */
    /* in the twins of the first block: the elder is told, for it may be all that is left */
    uint64_t newer_age, elder_age;
    bool wants_age; /* the next round makes it older */

    struct hard_state_slot *slots;
    size_t slots_n; /* in memory; what is beyond blocks_n * BLOCK_VALUES is not in the file yet */
    size_t slots_capacity;
    struct hard_key *keys;
    size_t keys_n, keys_capacity;
    struct hard_block *blocks; /* of the file */
    size_t blocks_n;

    struct list waiting; /* puts */
    struct env_deferred start;
    struct env_timer retry, refresh;
    void (*on_ended)(void *owner); /* NULL: it goes on */
    void *owner;
    bool has_ended;
    bool (*make_room)(struct env *env, const char *folder); /* may be NULL */
    bool is_disk_full; /* the last round could not overwrite its blocks */

    /* the round */
    bool runs;
    bool grows;
    bool is_awaited; /* `told` is not empty */
    uint64_t began_us;
    struct list told; /* puts that this round makes durable */
    struct hard_write *writes;
    size_t writes_n;
    struct buf *image; /* grows: the whole file */
    size_t image_blocks;
    enum status result;
    struct env_job job;
};

static void round_start(struct env_deferred *d);
static void round_work(struct env_job *job);
static void round_done(struct env_job *job);
static void on_retry(struct env_timer *t);
static void on_refresh(struct env_timer *t);
static void wake(struct hard_state *hs);

static_assert(BLOCK_VALUES == 112, "a block's values are part of the format");

/* ---- slots and keys ---- */

/* Where the key stands, or would. */
static size_t key_place(const struct hard_state *hs, uint64_t raft_group, uint64_t replica_id)
{
    size_t low = 0, high = hs->keys_n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const struct hard_key *k = &hs->keys[middle];
        bool before =
            k->raft_group != raft_group ? k->raft_group < raft_group : k->replica_id < replica_id;
        if (before)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct hard_key *key_find(const struct hard_state *hs, uint64_t raft_group,
                                 uint64_t replica_id)
{
    size_t place = key_place(hs, raft_group, replica_id);
    if (place == hs->keys_n) return NULL;
    struct hard_key *k = &hs->keys[place];
    return k->raft_group == raft_group && k->replica_id == replica_id ? k : NULL;
}

static size_t slot_free(struct hard_state *hs)
{
    for (size_t i = 0; hs->keys_n < hs->slots_n && i < hs->slots_n; i++) {
        if (!hs->slots[i].used) return i;
    }
    ARRAY_GROW(hs->slots, hs->slots_capacity, hs->slots_n + 1);
    return hs->slots_n++;
}

static size_t slot_take(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id)
{
    struct hard_key *known = key_find(hs, raft_group, replica_id);
    if (known != NULL) return known->slot;
    ARRAY_GROW(hs->keys, hs->keys_capacity, hs->keys_n + 1);
    size_t slot = slot_free(hs);
    hs->slots[slot] = (struct hard_state_slot){ .used = true,
                                                .raft_group = raft_group,
                                                .replica_id = replica_id };
    size_t place = key_place(hs, raft_group, replica_id);
    memmove(&hs->keys[place + 1], &hs->keys[place], (hs->keys_n - place) * sizeof *hs->keys);
    hs->keys[place] = (struct hard_key){ raft_group, replica_id, slot };
    hs->keys_n++;
    return slot;
}

static uint64_t *stored_age(struct hard_state *hs)
{
    return &hs->slots[0].value.durable_end;
}

static bool slot_is_in_file(const struct hard_state *hs, size_t slot)
{
    return slot < hs->blocks_n * BLOCK_VALUES;
}

/* ---- bytes ---- */

static uint32_t values_in_block(const struct hard_state *hs, size_t block)
{
    uint32_t count = 0;
    for (size_t i = block * BLOCK_VALUES; i < (block + 1) * BLOCK_VALUES && i < hs->slots_n; i++)
        count += hs->slots[i].used;
    return count;
}

static void block_encode(const struct hard_state *hs, size_t block, size_t blocks, uint64_t counter,
                         uint8_t out[BLOCK_BYTES])
{
    struct writer w;
    writer_init(&w, NULL);
    struct disk_hard_block head = {
        .format = FORMAT,
        .block = (uint32_t)block,
        .blocks = (uint32_t)blocks,
        .counter = counter,
        .lost = hs->lost,
        .count = values_in_block(hs, block),
    };
    disk_hard_block_encode(&w, FORMAT, &head);
    for (size_t i = block * BLOCK_VALUES; i < (block + 1) * BLOCK_VALUES && i < hs->slots_n; i++) {
        const struct hard_state_slot *s = &hs->slots[i];
        struct disk_hard_state value = { s->raft_group, s->replica_id, s->value.term, s->value.vote,
                                         s->value.durable_end };
        if (s->used) disk_hard_state_encode(&w, FORMAT, &value);
    }
    static const uint8_t zeros[BLOCK_BYTES];
    write_raw(&w, slice_of(zeros, BLOCK_BYTES - CRC_BYTES - w.size_bytes));
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body->size_bytes == BLOCK_BYTES - CRC_BYTES);
    memcpy(out, body->bytes, body->size_bytes);

    writer_init(&w, NULL);
    write_uint32(&w, crc32c(0, body->bytes, body->size_bytes));
    struct buf *crc = writer_finish_buf(&w);
    memcpy(out + body->size_bytes, crc->bytes, CRC_BYTES);
    buf_unref(crc);
    buf_unref(body);
}

/* CORRUPT; UNSUPPORTED_VERSION: whole, but of a later format. */
static enum status twin_decode(struct slice at, size_t block, struct disk_hard_block *head)
{
    if (at.n < BLOCK_BYTES) return STATUS_CORRUPT;
    struct reader crc = reader_of(slice_of(at.at + BLOCK_BYTES - CRC_BYTES, CRC_BYTES));
    if (read_uint32(&crc) != crc32c(0, at.at, BLOCK_BYTES - CRC_BYTES)) return STATUS_CORRUPT;
    struct reader r = reader_of(slice_of(at.at, HEAD_BYTES));
    disk_hard_block_decode(&r, FORMAT, NULL, head);
    if (reader_done(&r) != STATUS_OK) return STATUS_CORRUPT;
    if (head->format != FORMAT) return STATUS_UNSUPPORTED_VERSION;
    if (head->block != block || head->count > BLOCK_VALUES) return STATUS_CORRUPT;
    return STATUS_OK;
}

static struct slice twin_slice(struct slice file, size_t block, unsigned twin)
{
    size_t position = (2 * block + twin) * BLOCK_BYTES;
    return position + BLOCK_BYTES <= file.n ? slice_of(file.at + position, BLOCK_BYTES)
                                            : SLICE_NULL;
}

/* ---- open: read, judge, write anew ---- */

static void block_take_in(struct hard_state *hs, struct slice twin, uint32_t count)
{
    struct reader r = reader_of(slice_of(twin.at + HEAD_BYTES, count * VALUE_BYTES));
    for (uint32_t i = 0; i < count; i++) {
        struct disk_hard_state v;
        disk_hard_state_decode(&r, FORMAT, NULL, &v);
        size_t slot = slot_take(hs, v.raft_group, v.replica);
        hs->slots[slot].value = (struct hard_state_value){ v.term, v.vote, v.durable_end };
    }
}

/* The number of blocks that the file says it has, at least as many as its size. */
static enum status blocks_claimed(struct slice file, size_t *out, struct err *err)
{
    *out = (file.n + 2 * BLOCK_BYTES - 1) / (2 * BLOCK_BYTES);
    if (*out == 0) *out = 1;
    for (size_t i = 0; i < 2 * *out; i++) {
        struct disk_hard_block head;
        enum status s = twin_decode(twin_slice(file, i / 2, i % 2), i / 2, &head);
        if (s == STATUS_UNSUPPORTED_VERSION) {
            err_set(err, "format %u is not supported; run the newer version that wrote this file",
                    head.format);
            return s;
        }
        if (s == STATUS_OK && head.blocks > *out && head.blocks < UINT16_MAX) *out = head.blocks;
    }
    return STATUS_OK;
}

static enum status judge(struct hard_state *hs, struct slice file, struct err *err)
{
    size_t blocks;
    enum status s = blocks_claimed(file, &blocks, err);
    if (s != STATUS_OK) return s;
    for (size_t b = 0; b < blocks; b++) {
        struct disk_hard_block head[2];
        bool whole[2];
        for (unsigned t = 0; t < 2; t++)
            whole[t] = twin_decode(twin_slice(file, b, t), b, &head[t]) == STATUS_OK;
        if (!whole[0] && !whole[1]) {
            TRACE_ERROR(hs->env->trace,
                        "Raft terms and votes lost: both copies are corrupt file=%s position=%zu",
                        hs->path, b * 2 * BLOCK_BYTES);
            hs->lost = true;
            continue;
        }
        unsigned newer = !whole[0] || (whole[1] && head[1].counter > head[0].counter) ? 1 : 0;
        hs->lost |= head[newer].lost != 0;
        if (head[newer].counter >= hs->counter_next) hs->counter_next = head[newer].counter + 1;
        block_take_in(hs, twin_slice(file, b, newer), head[newer].count);
    }
    return STATUS_OK;
}

/* What the disk refuses to read is zeros here, which are no whole twin. */
static enum status read_twins(struct hard_state *hs, struct buf **out)
{
    struct env_file *file;
    uint64_t size = 0;
    enum status s = durable_read(hs->env, hs->path, FILE_BYTES_MAX, out);
    if (s != STATUS_IO) return s;
    s = env_file_open(hs->env, hs->path, ENV_OPEN_READ, &file);
    if (s != STATUS_OK) return s;
    s = env_file_size(file, &size);
    *out = s == STATUS_OK ? buf_new(NULL, size) : NULL;
    for (uint64_t at = 0; at < size; at += BLOCK_BYTES) {
        size_t n = size - at < BLOCK_BYTES ? size - at : BLOCK_BYTES, got;
        if (env_file_read(file, (*out)->bytes + at, n, at, &got) != STATUS_OK || got < n)
            memset((*out)->bytes + at, 0, n);
    }
    env_file_close(file);
    return s;
}

static size_t blocks_wanted(const struct hard_state *hs)
{
    size_t blocks = 2 * ((hs->slots_n + BLOCK_VALUES - 1) / BLOCK_VALUES);
    return blocks < BLOCKS_MIN ? BLOCKS_MIN : blocks;
}

static struct buf *image_encode(const struct hard_state *hs, size_t blocks)
{
    struct buf *image = buf_new(NULL, blocks * 2 * BLOCK_BYTES);
    for (size_t b = 0; b < blocks; b++) {
        uint8_t *at = image->bytes + b * 2 * BLOCK_BYTES;
        block_encode(hs, b, blocks, hs->counter_next, at);
        memcpy(at + BLOCK_BYTES, at, BLOCK_BYTES);
    }
    return image;
}

/* After the image stands under the file's name: both twins say the same. */
static void blocks_reset(struct hard_state *hs, size_t blocks)
{
    free(hs->blocks);
    hs->blocks = calloc(blocks, sizeof *hs->blocks);
    ASSERT(hs->blocks != NULL);
    hs->blocks_n = blocks;
    for (size_t b = 0; b < blocks; b++) hs->blocks[b].counter = hs->counter_next;
    hs->newer_age = hs->elder_age = *stored_age(hs);
}

static enum status write_anew(struct hard_state *hs, struct err *err)
{
    size_t blocks = blocks_wanted(hs);
    struct buf *image = image_encode(hs, blocks);
    enum status s = durable_replace_in_place(hs->env, hs->path, buf_slice(image));
    buf_unref(image);
    if (s == STATUS_OK) s = env_file_open(hs->env, hs->path, ENV_OPEN_WRITE, &hs->file);
    if (s != STATUS_OK) err_set(err, "cannot be written (%s)", env_failure_reason(hs->env, s));
    if (s == STATUS_OK) blocks_reset(hs, blocks);
    return s;
}

enum status hard_state_open(struct env *env, const char *path, bool may_create,
                            struct hard_state **out, struct err *err)
{
    struct hard_state *hs = calloc(1, sizeof *hs);
    ASSERT(hs != NULL);
    hs->env = env;
    hs->counter_next = 1;
    list_init(&hs->waiting);
    list_init(&hs->told);
    snprintf(hs->path, sizeof hs->path, "%s", path);
    slot_take(hs, 0, 0);

    struct buf *file = NULL;
    enum status s = read_twins(hs, &file);
    if (s == STATUS_OK)
        s = judge(hs, buf_slice(file), err);
    else if (s == STATUS_NOT_FOUND && may_create)
        s = STATUS_OK;
    else
        err_set(err, "%s", env_failure_reason(hs->env, s));
    buf_unref(file);
    if (*stored_age(hs) == 0)
        *stored_age(hs) = hs->counter_next; /* which earlier versions told as their age */
    if (s == STATUS_OK) s = write_anew(hs, err);
    if (s != STATUS_OK) {
        err_wrap(err, "%s", path);
        hard_state_close(hs);
        return s;
    }
    *out = hs;
    return STATUS_OK;
}

static enum status rewrite(struct hard_state *hs, struct err *err)
{
    env_file_close(hs->file);
    hs->file = NULL;
    enum status s = write_anew(hs, err);
    if (s != STATUS_OK) err_wrap(err, "%s", hs->path);
    return s;
}

enum status hard_state_forget_ends(struct hard_state *hs, uint64_t id,
                                   struct hard_state_value value, struct err *err)
{
    ASSERT(!hs->runs && list_is_empty(&hs->waiting));
    size_t slot = slot_take(hs, 0, id);
    hs->slots[slot].value = value;
    for (size_t i = 0; i < hs->slots_n; i++)
        if (hs->slots[i].raft_group != 0 &&
            hs->slots[i].value.durable_end != HARD_STATE_END_DIVERGED)
            hs->slots[i].value.durable_end = HARD_STATE_END_UNKNOWN;
    return rewrite(hs, err);
}

enum status hard_state_advance(struct hard_state *hs, uint64_t age, uint32_t terms, struct err *err)
{
    ASSERT(!hs->runs && list_is_empty(&hs->waiting));
    *stored_age(hs) = age;
    for (size_t i = 0; i < hs->slots_n && terms > 0; i++) {
        struct hard_state_value *v = &hs->slots[i].value;
        if (hs->slots[i].raft_group == 0 || v->term == 0 || v->term > INT32_MAX - terms) continue;
        v->term += terms;
        v->vote = 0;
    }
    return rewrite(hs, err);
}

void hard_state_end(struct hard_state *hs, void (*on_ended)(void *owner), void *owner)
{
    hs->on_ended = on_ended;
    hs->owner = owner;
    env_timer_stop(hs->env, &hs->refresh);
    wake(hs);
}

void hard_state_close(struct hard_state *hs)
{
    if (hs == NULL) return;
    env_defer_cancel(&hs->start);
    env_timer_stop(hs->env, &hs->retry);
    env_timer_stop(hs->env, &hs->refresh);
    env_file_close(hs->file);
    buf_unref(hs->image);
    free(hs->writes);
    free(hs->blocks);
    free(hs->keys);
    free(hs->slots);
    free(hs);
}

/* ---- 1 put ---- */

enum status hard_state_get(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id,
                           struct hard_state_value *out)
{
    const struct hard_key *k = key_find(hs, raft_group, replica_id);
    if (k == NULL) return hs->lost ? STATUS_FAULTY : STATUS_NOT_FOUND;
    *out = hs->slots[k->slot].value;
    return STATUS_OK;
}

void hard_state_on_disk_full(struct hard_state *hs,
                             bool (*make_room)(struct env *env, const char *folder))
{
    hs->make_room = make_room;
}

uint64_t hard_state_group_of(const struct hard_state *hs, uint64_t replica_id)
{
    uint64_t raft_group = 0;
    for (size_t i = 0; i < hs->keys_n; i++) {
        if (hs->keys[i].replica_id != replica_id) continue;
        if (raft_group != 0) return 0;
        raft_group = hs->keys[i].raft_group;
    }
    return raft_group;
}

static void wake(struct hard_state *hs)
{
    if (!hs->runs && !hs->has_ended) env_defer(hs->env, &hs->start, round_start);
}

static void slot_touch(struct hard_state *hs, size_t slot)
{
    if (!slot_is_in_file(hs, slot)) return;
    struct hard_block *block = &hs->blocks[slot / BLOCK_VALUES];
    block->dirty = block->changed = true;
}

void hard_state_put(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id,
                    struct hard_state_value value, struct hard_state_put *put,
                    void (*cb)(struct hard_state_put *put))
{
    size_t slot = slot_take(hs, raft_group, replica_id);
    hs->slots[slot].value = value;
    slot_touch(hs, slot);
    *put = (struct hard_state_put){ .cb = cb, .value = value, .slot_number = slot };
    list_init(&put->node);
    list_push_back(&hs->waiting, &put->node);
    wake(hs);
}

void hard_state_raise_end(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id,
                          uint64_t durable_end)
{
    const struct hard_key *k = key_find(hs, raft_group, replica_id);
    if (k == NULL || (hs->runs && hs->grows) || hs->slots[k->slot].value.durable_end >= durable_end)
        return;
    hs->slots[k->slot].value.durable_end = durable_end;
    slot_touch(hs, k->slot);
}

void hard_state_forget(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id)
{
    struct hard_key *k = key_find(hs, raft_group, replica_id);
    if (k == NULL) return;
    hs->slots[k->slot].used = false;
    slot_touch(hs, k->slot);
    hs->keys_n--;
    memmove(k, k + 1, (size_t)(hs->keys + hs->keys_n - k) * sizeof *k);
    wake(hs);
}

void hard_state_probe(struct hard_state *hs, bool ages)
{
    hs->wants_age |= ages;
    if (hs->runs) return;
    hs->blocks[0].dirty = true;
    wake(hs);
}

uint64_t hard_state_sync_age_us(const struct hard_state *hs)
{
    return hs->runs ? env_clock_us(hs->env) - hs->began_us : 0;
}

uint64_t hard_state_age(const struct hard_state *hs)
{
    return hs->lost ? 0 : hs->elder_age;
}

/* ---- 2 the round begins ---- */

static bool needs_growth(const struct hard_state *hs)
{
    return hs->slots_n > hs->blocks_n * BLOCK_VALUES && !env_timer_is_running(&hs->retry);
}

static void take_growth(struct hard_state *hs)
{
    hs->grows = true;
    for (size_t b = 0; b < hs->blocks_n; b++)
        if (hs->blocks[b].counter >= hs->counter_next) hs->counter_next = hs->blocks[b].counter + 1;
    hs->image_blocks = blocks_wanted(hs);
    hs->image = image_encode(hs, hs->image_blocks);
    list_splice_back(&hs->told, &hs->waiting);
}

static void take_blocks(struct hard_state *hs)
{
    size_t dirty = 0;
    for (size_t b = 0; b < hs->blocks_n; b++) dirty += hs->blocks[b].dirty;
    ARRAY_RESIZE(hs->writes, dirty + 1);
    hs->writes_n = 0;
    for (size_t b = 0; b < hs->blocks_n; b++) {
        if (!hs->blocks[b].dirty) continue;
        struct hard_write *write = &hs->writes[hs->writes_n++];
        write->block = b;
        block_encode(hs, b, hs->blocks_n, hs->blocks[b].counter + 1, write->bytes);
        write->changed = hs->blocks[b].changed;
        hs->blocks[b].dirty = hs->blocks[b].changed = false;
    }
    LIST_FOR_EACH_SAFE(node, &hs->waiting)
    {
        struct hard_state_put *put = LIST_ENTRY(node, struct hard_state_put, node);
        if (!slot_is_in_file(hs, put->slot_number)) continue;
        list_remove(node);
        list_push_back(&hs->told, node);
    }
}

static void round_start(struct env_deferred *d)
{
    struct hard_state *hs = CONTAINER_OF(d, struct hard_state, start);
    if (hs->runs) return;
    bool is_waited_for = !list_is_empty(&hs->waiting) && !env_timer_is_running(&hs->retry);
    if (hs->on_ended != NULL && !is_waited_for) {
        hs->has_ended = true;
        env_timer_stop(hs->env, &hs->retry);
        hs->on_ended(hs->owner);
        return;
    }
    if (hs->is_disk_full && env_timer_is_running(&hs->retry)) return;
    *stored_age(hs) += hs->wants_age;
    hs->blocks[0].dirty |= hs->wants_age;
    hs->wants_age = hs->grows = false;
    hs->writes_n = 0;
    if (needs_growth(hs) && !hs->is_disk_full)
        take_growth(hs);
    else
        take_blocks(hs);
    if (!hs->grows && hs->writes_n == 0) {
        ASSERT(list_is_empty(&hs->told));
        return;
    }
    hs->runs = true;
    hs->is_awaited = !list_is_empty(&hs->told);
    hs->began_us = env_clock_us(hs->env);
    env_spawn(hs->env, &hs->job, ENV_JOB_HARD_STATE, round_work, round_done);
}

/* ---- 3 write, sync ---- */

static void grow_work(struct hard_state *hs)
{
    hs->result = durable_replace_in_place(hs->env, hs->path, buf_slice(hs->image));
    if (hs->result == STATUS_DISK_FULL || hs->result == STATUS_DENIED)
        return; /* no room, no descriptor: the old file stands */
    struct env_file *file = NULL;
    if (hs->result == STATUS_OK)
        hs->result = env_file_open(hs->env, hs->path, ENV_OPEN_WRITE, &file);
    if (hs->result != STATUS_OK) durable_fatal(hs->env, hs->result, "rewrite", hs->path);
    env_file_close(hs->file);
    hs->file = file;
}

/* OK, DISK_FULL. Only elder twins are touched and a retry writes them whole, so it is safe to repeat
 * this even after a sync that found no space. */
static enum status write_blocks(struct hard_state *hs)
{
    enum status s = STATUS_OK;
    for (size_t i = 0; i < hs->writes_n && s == STATUS_OK; i++) {
        const struct hard_write *write = &hs->writes[i];
        unsigned elder = 1 - hs->blocks[write->block].twin;
        s = env_file_write(hs->file, write->bytes, BLOCK_BYTES,
                           (2 * write->block + elder) * BLOCK_BYTES);
    }
    if (s == STATUS_DISK_FULL) return s;
    if (s != STATUS_OK) durable_fatal(hs->env, s, "write", hs->path);
    s = env_file_datasync(hs->file);
    if (s != STATUS_OK && s != STATUS_DISK_FULL) durable_fatal(hs->env, s, "fdatasync", hs->path);
    return s;
}

static void round_work(struct env_job *job)
{
    struct hard_state *hs = CONTAINER_OF(job, struct hard_state, job);
    char folder[STORAGE_PATH_SIZE];
    if (hs->grows) {
        grow_work(hs);
        return;
    }
    hs->result = write_blocks(hs);
    if (hs->result == STATUS_OK || !hs->is_awaited || hs->make_room == NULL) return;
    path_parent(folder, hs->path);
    if (hs->make_room(hs->env, folder)) hs->result = write_blocks(hs);
}

/* ---- 4 everybody hears ---- */

static void retry_later(struct hard_state *hs)
{
    list_splice_back(&hs->told, &hs->waiting);
    list_splice_back(&hs->waiting, &hs->told); /* the older ones first */
    env_timer_start(hs->env, &hs->retry, RETRY_MS, on_retry);
}

static void growth_done(struct hard_state *hs)
{
    buf_unref(hs->image);
    hs->image = NULL;
    if (hs->result == STATUS_OK) {
        /* values put while it was written are newer than the image */
        blocks_reset(hs, hs->image_blocks);
        LIST_FOR_EACH(node, &hs->waiting)
        slot_touch(hs, LIST_ENTRY(node, struct hard_state_put, node)->slot_number);
        return;
    }
    TRACE_WARN(hs->env->trace,
               "Raft state file cannot grow, new replicas wait file=%s error=\"%s\"", hs->path,
               env_failure_reason(hs->env, hs->result));
    retry_later(hs);
}

static void blocks_failed(struct hard_state *hs)
{
    for (size_t i = 0; i < hs->writes_n; i++) {
        struct hard_block *block = &hs->blocks[hs->writes[i].block];
        block->dirty = true;
        block->changed |= hs->writes[i].changed;
    }
    if (!hs->is_disk_full)
        TRACE_WARN(hs->env->trace,
                   "disk is full, Raft elections on this node wait for free space file=%s",
                   hs->path);
    hs->is_disk_full = true;
    retry_later(hs);
}

static void blocks_done(struct hard_state *hs)
{
    if (hs->is_disk_full)
        TRACE_INFO(hs->env->trace, "Raft state file is writable again file=%s", hs->path);
    hs->is_disk_full = false;
    for (size_t i = 0; i < hs->writes_n; i++) {
        struct hard_block *block = &hs->blocks[hs->writes[i].block];
        block->counter++;
        block->twin = 1 - block->twin;
        block->elder_behind = hs->writes[i].changed;
        if (block != hs->blocks) continue;
        hs->elder_age = hs->newer_age;
        hs->newer_age = *stored_age(hs);
    }
}

static void round_done(struct env_job *job)
{
    struct hard_state *hs = CONTAINER_OF(job, struct hard_state, job);
    hs->runs = false;
    if (hs->grows)
        growth_done(hs);
    else if (hs->result == STATUS_OK)
        blocks_done(hs);
    else
        blocks_failed(hs);
    /* P5: votes in one block do not put off the twin of another. */
    if (hs->on_ended == NULL && !env_timer_is_running(&hs->refresh))
        env_timer_start(hs->env, &hs->refresh, REFRESH_MS, on_refresh);
    wake(hs);
    for (struct list *node; (node = list_pop_front(&hs->told)) != NULL;) {
        struct hard_state_put *put = LIST_ENTRY(node, struct hard_state_put, node);
        put->cb(put);
    }
}

static void on_retry(struct env_timer *t)
{
    wake(CONTAINER_OF(t, struct hard_state, retry));
}

/* ---- 5 the other twin too ---- */

static void on_refresh(struct env_timer *t)
{
    struct hard_state *hs = CONTAINER_OF(t, struct hard_state, refresh);
    bool any = false;
    for (size_t b = 0; b < hs->blocks_n; b++) {
        hs->blocks[b].dirty |= hs->blocks[b].elder_behind;
        any |= hs->blocks[b].dirty;
    }
    if (any) wake(hs);
}
