/* links: broker controller sim */
/* fuzz_small_files -- what a process reads in its data folder when it starts, besides logs and databases: any
 * bytes in it are refused by name, or are what a whole file says.
 * input   which (modulo KINDS), then the file's bytes. Checksums are put right, so that what stands behind
 *         them is reached; an even first byte above 127 leaves them
 * holds   of states: what was loaded is saved, loaded and saved as the same bytes */
#include <stdlib.h>
#include <string.h>

#include "broker/agent/fence.h"
#include "broker/agent/image_file.h"
#include "broker/agent/producer_ids.h"
#include "broker/coordinator/ledger.h"
#include "broker/partition/partition_impl.h"
#include "common/base/crc32c.h"
#include "common/control/identity.h"
#include "common/storage/durable.h"
#include "common/storage/hard_state.h"
#include "controller/founding_file.h"
#include "proto/bytes.h"
#include "tests/sim/env_sim.h"

enum { CRC_BYTES = 4, HEAD_BYTES = 16, BLOCK_BYTES = 4096 };

struct run {
    struct sim_single s;
    struct slice bytes;
    struct err err;
    struct partition_shard shard;
    struct partition partition;
    struct state_import import;
};

/* ---- checksums ---- */

static void seal_end(uint8_t *at, size_t n)
{
    if (n >= CRC_BYTES) bytes_put_u32(at + n - CRC_BYTES, crc32c(0, at, n - CRC_BYTES));
}

static void seal_blocks(uint8_t *at, size_t n)
{
    for (; n >= BLOCK_BYTES; at += BLOCK_BYTES, n -= BLOCK_BYTES) seal_end(at, BLOCK_BYTES);
}

/* Magic and format stay as they are. */
static void seal_head(uint8_t *at, size_t n)
{
    if (n < HEAD_BYTES) return;
    struct buf *sealed = durable_seal(bytes_get_u32(at), bytes_get_u32(at + 4),
                                      slice_of(at + HEAD_BYTES, n - HEAD_BYTES));
    memcpy(at, sealed->bytes, HEAD_BYTES);
    buf_unref(sealed);
}

/* ---- each file by who reads it ---- */

static void fence(struct run *run)
{
    struct fence_post *f;
    if (fence_open(run->s.env, "data", &f, &run->err) == STATUS_OK) fence_free(f);
}

static void image(struct run *run)
{
    struct topic_config defaults = topic_config_default();
    struct cluster *c = cluster_new(&defaults);
    struct image_file *f = image_file_new(run->s.env, "data", c);
    image_file_load(f, &run->err);
    image_file_free(f);
    cluster_free(c);
}

static void producer_ids(struct run *run)
{
    struct producer_ids *ids;
    if (producer_ids_open(run->s.env, "data", 1, 1, NULL, &ids, &run->err) == STATUS_OK)
        producer_ids_free(ids);
}

static void identity(struct run *run)
{
    struct identity id;
    if (identity_open(run->s.env, "data", (struct process_id){ 1, PROCESS_BROKER }, &id,
                      &run->err) == STATUS_OK)
        identity_close(&id);
}

static void founding(struct run *run)
{
    struct founding_state state;
    founding_file_read(run->s.env, "data", &state, &run->err);
}

static void hard_states(struct run *run)
{
    struct hard_state *hs;
    struct hard_state_value value;
    if (hard_state_open(run->s.env, "data/hard-states", false, &hs, &run->err) != STATUS_OK) return;
    hard_state_get(hs, 1001, 1, &value);
    hard_state_close(hs);
}

static void producers(struct run *run)
{
    struct producers *p = producers_new(PRODUCER_EXPIRATION_MS);
    if (producers_load(p, run->bytes) == STATUS_OK) {
        struct buf *once = producers_save(p);
        ASSERT(producers_load(p, buf_slice(once)) == STATUS_OK);
        struct buf *twice = producers_save(p);
        ASSERT(slice_equal(buf_slice(once), buf_slice(twice)));
        buf_unref(twice);
        buf_unref(once);
    }
    producers_free(p);
}

static void ledger(struct run *run)
{
    void *first = ledger_content.begin(), *second = ledger_content.begin();
    if (ledger_content.load(first, run->bytes) == STATUS_OK) {
        struct buf *once = ledger_content.save(ledger_content.freeze(first));
        ASSERT(ledger_content.load(second, buf_slice(once)) == STATUS_OK);
        struct buf *twice = ledger_content.save(ledger_content.freeze(second));
        ASSERT(slice_equal(buf_slice(once), buf_slice(twice)));
        buf_unref(twice);
        buf_unref(once);
    }
    ledger_content.end(first);
    ledger_content.end(second);
}

static void on_imported(struct state_import *op, enum status result)
{
}

/* It goes on in a job. */
static void state(struct run *run)
{
    run->shard.env = run->s.env;
    run->partition = (struct partition){ .shard = &run->shard,
                                         .producers = producers_new(PRODUCER_EXPIRATION_MS),
                                         .content_type = &ledger_content,
                                         .content = ledger_content.begin() };
    run->import = (struct state_import){ .path = "data/state", .index = 7, .cb = on_imported };
    partition_import_state(&run->partition, &run->import);
}

static void state_end(struct run *run)
{
    sim_single_settle(&run->s);
    producers_free(run->partition.producers);
    ledger_content.end(run->partition.content);
}

static const struct {
    const char *path; /* NULL: it is handed over in memory */
    void (*seal)(uint8_t *at, size_t n);
    void (*read)(struct run *run);
} kinds[] = {
    { "data/fence", seal_head, fence },
    { "data/image", seal_head, image },
    { "data/producer-ids", seal_head, producer_ids },
    { "data/identity", seal_end, identity },
    { "data/founding", seal_end, founding },
    { "data/hard-states", seal_blocks, hard_states },
    { NULL, seal_end, producers },
    { NULL, NULL, ledger },
    { "data/state", seal_end, state },
};
enum { KINDS = sizeof kinds / sizeof kinds[0] };

static uint8_t which;

static void read_call(void *arg)
{
    kinds[which].read(arg);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    bool is_left = data[0] > 127 && data[0] % 2 == 0;
    which = data[0] % KINDS;
    struct buf *file = buf_copy(NULL, slice_of(data + 1, size - 1));
    if (kinds[which].seal != NULL && !is_left) kinds[which].seal(file->bytes, file->size_bytes);
    struct run *run = calloc(1, sizeof *run);
    run->s = sim_single_new(1, NULL, NULL);
    run->bytes = buf_slice(file);
    if (kinds[which].path != NULL)
        sim_disk_put(run->s.disk, kinds[which].path, file->bytes, file->size_bytes);
    ASSERT(sim_process_call(run->s.process, read_call, run));
    if (kinds[which].read == state) state_end(run);
    sim_single_free(&run->s);
    free(run);
    buf_unref(file);
    return 0;
}
