/* links: controller sim */
/* runs: 100 */
/* fuzz_snapshot -- the controllers' database as another controller sends it: what was changed on the way is
 * refused, and the own one stays as it was.
 * The same bytes as the own database are refused at a start, or say the same. With a changed WAL it says
 * what it said after one of its commands, and goes on from there; or it is refused.
 * input   changes to a whole one: position u24, count u8 (little-endian), bytes. For the one that is sent
 *         the checksums of its pages are put right.
 *         Or "-wal", flags u8, bytes that its end has lost u16, and such changes to the WAL. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "controller/state/apply.h"
#include "controller/state/snapshot.h"
#include "controller/state/vfs.h"
#include "proto/bytes.h"
#include "tests/unit/controller/state/fixture.h"

static struct {
    uint8_t *bytes;
    size_t n;
    uint64_t index, hash;
} whole;

struct importing {
    struct sim_single s;
    struct store *store;
    enum status status;
    struct err err;
};

static void open_call(void *arg)
{
    struct importing *x = arg;
    ASSERT(env_path_make_folder(x->s.env, "data") == STATUS_OK);
    ASSERT(store_open(x->s.env, "data/metadata.db", &x->store, &x->err) == STATUS_OK);
}

static void import_call(void *arg)
{
    struct importing *x = arg;
    x->status = snapshot_import(x->store, "data/sent", whole.index, &x->err);
}

/* ---- a whole one ---- */

static enum status exported = STATUS_BUSY;

static void on_exported(struct snapshot_export *op, enum status result)
{
    exported = result;
}

static void make_whole(void)
{
    struct fixture f;
    fixture_orders(&f, 3);
    whole.index = f.index;
    whole.hash = store_hash(f.store);
    struct snapshot_export op = { .store = f.store, .path = "data/sent", .cb = on_exported };
    snapshot_export_start(&op);
    sim_run_for(f.sim.sim, 10000);
    ASSERT(exported == STATUS_OK);
    whole.bytes = sim_disk_read(f.sim.disk, "data/sent", &whole.n);
    fixture_close(&f);
}

/* ---- a changed one ---- */

static void change(uint8_t *at, size_t n, struct slice input)
{
    while (input.n > 4) {
        size_t position = (input.at[0] + 256u * input.at[1] + 65536u * input.at[2]) % n;
        size_t count = input.at[3];
        if (count > input.n - 4) count = input.n - 4;
        for (size_t i = 0; i < count && position + i < n; i++) at[position + i] = input.at[4 + i];
        input = slice_of(input.at + 4 + count, input.n - 4 - count);
    }
}

static void start_call(void *arg)
{
    struct importing *x = arg;
    struct store *own;
    if (store_open(x->s.env, "data/own", &own, &x->err) == STATUS_OK)
        ASSERT(store_hash(own) == whole.hash);
    store_close(own);
}

static void with_changed_database(struct slice input)
{
    if (whole.bytes == NULL) make_whole();
    struct importing x = { .s = sim_single_new(2, NULL, NULL) };
    uint8_t *sent = malloc(whole.n);
    ASSERT(sent != NULL);
    memcpy(sent, whole.bytes, whole.n);
    change(sent, whole.n, input);
    bool is_other = memcmp(sent, whole.bytes, whole.n) != 0;
    ASSERT(sim_process_call(x.s.process, open_call, &x));
    uint64_t before = store_hash(x.store);
    sim_disk_put(x.s.disk, "data/own", sent, whole.n);
    ASSERT(sim_process_call(x.s.process, start_call, &x));
    for (size_t at = 0; at < whole.n; at += VFS_PAGE_BYTES) vfs_seal_page(sent + at, at);
    sim_disk_put(x.s.disk, "data/sent", sent, whole.n);
    ASSERT(sim_process_call(x.s.process, import_call, &x));
    ASSERT(is_other || x.status == STATUS_OK);
    ASSERT(store_hash(x.store) == (x.status == STATUS_OK ? whole.hash : before));
    store_close(x.store);
    sim_single_free(&x.s);
    free(sent);
}

/* ---- a changed WAL ---- */

enum { WAL_HEADER_BYTES = 32, FRAME_HEADER_BYTES = 24, COMMANDS = 5 };
enum {
    SEAL_FRAMES = 1, /* as no disk does: then anything may stand in the tables */
    IS_COPIED = 2,   /* the database has all of the WAL already: then a start may refuse */
};

static struct {
    uint8_t *database, *copied, *wal;
    size_t database_n, copied_n, wal_n;
    uint64_t hashes[COMMANDS + 1]; /* by index */
} killed;

static void make_killed(void)
{
    struct fixture f;
    fixture_cluster(&f, 1);
    store_close(f.store); /* so far it is in the database */
    fixture_open_store(&f);
    killed.hashes[f.index] = store_hash(f.store);
    for (int32_t node = 2; node <= 3; node++) {
        ASSERT(join(&f, node) == STATUS_OK);
        killed.hashes[f.index] = store_hash(f.store);
    }
    ASSERT(create(&f, 1, "orders", "1 2 3") == STATUS_OK);
    killed.hashes[f.index] = store_hash(f.store);
    killed.database = sim_disk_read(f.sim.disk, FIXTURE_PATH, &killed.database_n);
    killed.wal = sim_disk_read(f.sim.disk, FIXTURE_PATH "-wal", &killed.wal_n);
    store_close(f.store);
    f.store = NULL;
    killed.copied = sim_disk_read(f.sim.disk, FIXTURE_PATH, &killed.copied_n);
    fixture_close(&f);
}

/* sqlite.org/fileformat.html, 4.2: the sum goes on through the file, in this machine's byte order. */
static void sum_up(uint32_t sum[2], const uint8_t *at, size_t n, uint8_t *out)
{
    for (uint32_t words[2]; n > 0; at += sizeof words, n -= sizeof words) {
        memcpy(words, at, sizeof words);
        sum[0] += words[0] + sum[1];
        sum[1] += words[1] + sum[0];
    }
    bytes_put_u32(out, sum[0]);
    bytes_put_u32(out + 4, sum[1]);
}

static void seal_frames(uint8_t *wal, size_t n)
{
    uint32_t sum[2] = { 0, 0 };
    sum_up(sum, wal, WAL_HEADER_BYTES - sizeof sum, wal + WAL_HEADER_BYTES - sizeof sum);
    for (size_t at = WAL_HEADER_BYTES; at < n; at += FRAME_HEADER_BYTES + VFS_PAGE_BYTES) {
        uint8_t *page = wal + at + FRAME_HEADER_BYTES;
        sum_up(sum, wal + at, 8, page - sizeof sum);
        sum_up(sum, page, VFS_PAGE_BYTES, page - sizeof sum);
    }
}

struct recovering {
    struct sim_single s;
    bool is_whole, is_forged, is_copied;
};

static void recover_call(void *arg)
{
    struct recovering *x = arg;
    struct store *own;
    struct err err;
    enum status status = store_open(x->s.env, "data/own", &own, &err);
    if (x->is_forged) {
        store_close(own);
        return;
    }
    if (status == STATUS_CORRUPT && x->is_copied && !x->is_whole) {
        ASSERT(store_open(x->s.env, "data/own", &own, &err) == STATUS_CORRUPT);
        return;
    }
    ASSERT(status == STATUS_OK);
    uint64_t index = store_facts(own)->applied_index;
    ASSERT(x->is_whole ? index == COMMANDS : index <= COMMANDS);
    ASSERT(store_hash(own) == killed.hashes[index]);
    ASSERT(apply_nothing(own, index + 1, 1) == STATUS_OK);
    uint64_t hash = store_hash(own);
    store_close(own);
    ASSERT(store_open(x->s.env, "data/own", &own, &err) == STATUS_OK);
    ASSERT(store_hash(own) == hash);
    store_close(own);
}

static void with_changed_wal(unsigned flags, size_t lost_bytes, struct slice input)
{
    if (killed.wal == NULL) make_killed();
    struct buf *wal = buf_copy(NULL, slice_of(killed.wal, killed.wal_n));
    change(wal->bytes, killed.wal_n, input);
    bool is_other = memcmp(wal->bytes, killed.wal, killed.wal_n) != 0;
    struct recovering x = { .s = sim_single_new(2, NULL, NULL),
                            .is_whole = !is_other && lost_bytes == 0,
                            .is_copied = flags & IS_COPIED,
                            .is_forged = is_other && (flags & SEAL_FRAMES) };
    if (flags & SEAL_FRAMES) seal_frames(wal->bytes, killed.wal_n);
    if (x.is_copied)
        sim_disk_put(x.s.disk, "data/own", killed.copied, killed.copied_n);
    else
        sim_disk_put(x.s.disk, "data/own", killed.database, killed.database_n);
    sim_disk_put(x.s.disk, "data/own-wal", wal->bytes, killed.wal_n - lost_bytes % killed.wal_n);
    ASSERT(sim_process_call(x.s.process, recover_call, &x) || x.is_forged);
    sim_single_free(&x.s);
    buf_unref(wal);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size >= 7 && memcmp(data, "-wal", 4) == 0)
        with_changed_wal(data[4], data[5] + 256u * data[6], slice_of(data + 7, size - 7));
    else
        with_changed_database(slice_of(data, size));
    return 0;
}
