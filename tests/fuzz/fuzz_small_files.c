/* links: broker controller sim */
/* fuzz_small_files -- what a process reads in its data folder when it starts, besides logs and databases: any
 * bytes in it are refused by name, or are what a whole file says.
 * input   which (modulo KINDS), then the file's bytes. Checksums are put right, so that what stands behind
 *         them is reached; an even first byte above 127 leaves them
 * holds   of states: what was loaded is saved, loaded and saved as the same bytes
 *         of images: one that is refused changes nothing, and the next start takes what they amount to
 *         of consumer groups: they live on, and what they store can be read */
#include <stdlib.h>
#include <string.h>

#include "broker/agent/fence.h"
#include "broker/agent/producer_ids.h"
#include "broker/group/consumer/modern_group.h"
#include "broker/group/core/ledger.h"
#include "broker/metadata/image_file.h"
#include "broker/partition/partition_dedup.h"
#include "broker/partition/partition_impl.h"
#include "common/base/crc32c.h"
#include "common/identity/identity.h"
#include "common/storage/durable.h"
#include "common/storage/hard_state.h"
#include "controller/bootstrap/founding_file.h"
#include "proto/bytes.h"
#include "tests/sim/env/env_sim.h"
#include "tests/unit/broker/group/core/records.h"
#include "tests/unit/broker/metadata/images.h"

enum { CRC_BYTES = 4, HEAD_BYTES = 16, BLOCK_BYTES = 4096 };

struct run {
    struct sim_single s;
    struct slice bytes;
    struct err err;
    struct arena arena;
    struct account account;
    struct partition_shard shard;
    struct partition partition;
    struct state_import import;
    struct classic_groups classic;
    struct modern_groups modern;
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

/* The producers in it have a checksum of their own. */
static void seal_state(uint8_t *at, size_t n)
{
    enum { PRODUCERS_AT = 35 }; /* behind their length */
    if (n >= PRODUCERS_AT) {
        uint32_t length = bytes_get_u32(at + PRODUCERS_AT - sizeof length);
        if (length <= n - PRODUCERS_AT) seal_end(at + PRODUCERS_AT, length);
    }
    seal_end(at, n);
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
    void *first = ledger_content.create(NULL, NULL), *second = ledger_content.create(NULL, NULL);
    if (ledger_content.load(first, run->bytes) == STATUS_OK) {
        struct buf *once = ledger_content.save_frozen(ledger_content.freeze(first));
        ASSERT(ledger_content.load(second, buf_slice(once)) == STATUS_OK);
        struct buf *twice = ledger_content.save_frozen(ledger_content.freeze(second));
        ASSERT(slice_equal(buf_slice(once), buf_slice(twice)));
        buf_unref(twice);
        buf_unref(once);
    }
    ledger_content.destroy(first);
    ledger_content.destroy(second);
}

static void on_imported(struct state_import *op, enum status result)
{
}

/* It goes on in a job. */
static void state(struct run *run)
{
    account_init(&run->account, MIB(16));
    run->shard.env = run->s.env;
    run->shard.account = &run->account;
    run->partition = (struct partition){ .shard = &run->shard,
                                         .producers = producers_new(PRODUCER_EXPIRATION_MS),
                                         .aborted = aborted_index_new() };
    partition_shard_extend(&run->shard, EXTENSION_GROUPS, &ledger_content, NULL);
    (void)partition_extension_attach(&run->partition, EXTENSION_GROUPS);
    run->import = (struct state_import){ .path = "data/state", .index = 7, .cb = on_imported };
    partition_import_state(&run->partition, &run->import);
}

static void state_end(struct run *run)
{
    sim_single_settle(&run->s);
    producers_free(run->partition.producers);
    aborted_index_free(run->partition.aborted);
    extensions_free(&run->partition);
    dedup_forget(&run->partition);
    free(run->partition.dedup);
}

/* ---- images, one upon the other ---- */

static struct buf *bytes_of_cluster(struct run *run, const struct cluster *c)
{
    struct cluster_image x;
    struct writer w;
    ASSERT(cluster_image(c, &run->arena, &x) == STATUS_OK);
    writer_init(&w, NULL);
    cluster_image_encode(&w, 0, &x);
    return writer_finish_buf(&w);
}

static void apply_next(struct run *run, struct cluster *c, struct reader *r)
{
    struct cluster_image x;
    cluster_image_decode(r, 0, &run->arena, &x);
    if (!reader_ok(r)) return;
    struct buf *before = bytes_of_cluster(run, c);
    enum status s = cluster_apply(c, &x, &run->err);
    struct buf *after = bytes_of_cluster(run, c);
    ASSERT(s == STATUS_OK || slice_equal(buf_slice(before), buf_slice(after)));
    buf_unref(after);
    buf_unref(before);
}

/* Two; between them a broker says what it leads: raft group, term and itself, a byte each. */
static void images(struct run *run)
{
    struct topic_config defaults = topic_config_default();
    struct cluster *c = cluster_new(&defaults), *restarted = cluster_new(&defaults);
    struct reader r = reader_of(run->bytes);
    struct cluster_image all;
    apply_next(run, c, &r);
    uint8_t raft_group = read_uint8(&r), term = read_uint8(&r);
    cluster_announce(c, raft_group, term, read_int8(&r));
    apply_next(run, c, &r);
    ASSERT(cluster_image(c, &run->arena, &all) == STATUS_OK);
    ASSERT(all.version == 0 || cluster_apply(restarted, &all, &run->err) == STATUS_OK);
    cluster_free(restarted);
    cluster_free(c);
}

/* ---- a ledger's consumer groups, at a new coordinator: until all members are silent ---- */

static void store(struct run *run, const struct stored *s)
{
    union stored_value again;
    if (s->value == NULL) return;
    struct buf *bytes = bytes_of_value(s);
    ASSERT(bytes != NULL);
    ASSERT(stored_value_decode(s->key.kind, buf_slice(bytes), &run->arena, &again) == STATUS_OK);
    buf_unref(bytes);
}

static void classic_settle(struct run *run, struct classic_group *g, uint64_t now_ms)
{
    struct group_metadata_value value;
    if (!classic_group_wants_store(g)) return;
    uint64_t number = classic_group_store(g, &value);
    store(run, &(struct stored){ key_of_group("g"), &value });
    classic_group_stored(g, number, KAFKA_NONE, now_ms);
}

static void classic_live(struct run *run, const struct group_metadata_value *stored)
{
    struct classic_group *g = classic_group_load(&run->classic, slice_of_text("g"), stored, 0);
    struct name_counts topics = { 0 };
    classic_group_add_topics(g, &topics);
    name_counts_close(&topics);
    classic_group_store_all(g);
    classic_settle(run, g, 0);
    for (uint64_t now_ms = 1; !classic_group_is_idle(g); now_ms *= 16) {
        ASSERT(now_ms < UINT64_MAX / 16); /* nobody stays for ever */
        classic_group_tick(g, now_ms);
        classic_settle(run, g, now_ms);
    }
    classic_group_free(g);
}

static void modern_settle(struct run *run, struct modern_group *g, uint64_t now_ms)
{
    struct stored *records;
    uint32_t n;
    if (!modern_group_wants_store(g)) return;
    uint64_t number = modern_group_store(g, 0, &run->arena, &records, &n);
    for (uint32_t i = 0; i < n; i++) store(run, &records[i]);
    modern_group_stored(g, number, KAFKA_NONE, now_ms);
}

static void modern_beat(struct run *run, struct modern_group *g, const struct modern_member *m)
{
    struct consumer_group_heartbeat_request q;
    struct modern_heartbeat h = { .q = &q,
                                  .client_host = slice_of_text("/h"),
                                  .arena = &run->arena };
    consumer_group_heartbeat_request_init(&q);
    q.member_id = m->id;
    q.member_epoch = m->epoch;
    if (m->is_classic)
        modern_group_hear(
            g, &(struct heartbeat_request){ .member_id = m->id, .generation_id = m->epoch }, 0);
    else if (m->epoch > 0)
        modern_group_heartbeat(g, &h, 0);
    modern_settle(run, g, 0);
    modern_group_next_answer(g);
}

static void modern_live(struct run *run, struct modern_group *take_g)
{
    struct modern_group *g = take_g;
    struct group_metadata_value classic;
    struct name_counts topics = { 0 };
    modern_group_add_topics(g, &topics);
    name_counts_close(&topics);
    modern_group_patterns_may_match(g, slice_of_text("orders"));
    modern_group_store_all(g);
    for (const struct modern_member *m = NULL; (m = modern_group_next_member(g, m)) != NULL;)
        modern_beat(run, g, m);
    for (uint64_t now_ms = 0; now_ms != UINT64_MAX; now_ms = modern_group_deadline_ms(g)) {
        modern_group_tick(g, now_ms);
        modern_settle(run, g, now_ms);
        if (!modern_group_is_all_classic(g)) continue;
        modern_group_as_classic(g, &run->arena, &classic);
        classic_live(run, &classic);
    }
    ASSERT(modern_group_is_idle(g));
    modern_group_free(g);
}

static void consumer_group(struct run *run, const struct ledger_group *g)
{
    struct coordinator_key key = { .kind = COORDINATOR_KEY_GROUP_METADATA,
                                   .group_metadata = { g->id } };
    union stored_value v;
    if (modern_group_is_stored(g)) modern_live(run, modern_group_load(&run->modern, g, 0));
    if (stored_value_decode(key.kind, ledger_value(g, &key), &run->arena, &v) != STATUS_OK) return;
    classic_live(run, &v.classic);
    struct modern_group *adopted = modern_group_adopt(&run->modern, g->id, &v.classic, 0);
    if (adopted != NULL) modern_live(run, adopted);
}

static void consumer_groups(struct run *run)
{
    struct topic_config defaults = topic_config_default();
    struct cluster *c = cluster_new(&defaults);
    struct cluster_image x = images_full(&run->arena, 1);
    struct ledger *l = ledger_new();
    struct trace *trace = run->s.env->trace;
    images_add_topic(&x, &run->arena, "orders", 1, 1000, 4);
    ASSERT(cluster_apply(c, &x, &run->err) == STATUS_OK);
    run->classic =
        (struct classic_groups){ .session_timeout_min_ms = 1, .members_max = 2, .trace = trace };
    run->modern =
        (struct modern_groups){ .session_timeout_ms = 1000, .cluster = c, .trace = trace };
    ledger_content.load(l, run->bytes); /* as far as it can */
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(l, g)) != NULL;)
        consumer_group(run, g);
    ledger_free(l);
    cluster_free(c);
}

/* ---- all of them ---- */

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
    { "data/state", seal_state, state },
    { NULL, NULL, images },
    { NULL, NULL, consumer_groups },
};
enum { KINDS = sizeof kinds / sizeof kinds[0] };
static_assert(KINDS % 2 == 1, "each kind has an even first byte, which leaves its checksums");

static uint8_t which;

static void read_call(void *arg)
{
    kinds[which].read(arg);
}

static void dispose(void *arg)
{
    arena_close(&((struct run *)arg)->arena);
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
    arena_init(&run->arena, LIMIT_REQUEST_ARENA_BYTES);
    sim_process_set_root(run->s.process, run, dispose);
    if (kinds[which].path != NULL)
        sim_disk_put(run->s.disk, kinds[which].path, file->bytes, file->size_bytes);
    ASSERT(sim_process_call(run->s.process, read_call, run));
    if (kinds[which].read == state) state_end(run);
    sim_single_free(&run->s);
    free(run);
    buf_unref(file);
    return 0;
}
