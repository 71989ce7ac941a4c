/* links: controller sim */
/* runs: 100 */
/* fuzz_snapshot -- the controllers' database as another controller sends it: what was changed on the way is
 * refused, and the own one stays as it was.
 * The same bytes as the own database are refused at a start, or say the same.
 * input   changes to a whole one: position u24, count u8 (little-endian), bytes. For the one that is sent
 *         the checksums of its pages are put right. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "controller/state/apply.h"
#include "controller/state/snapshot.h"
#include "controller/state/vfs.h"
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

static bool change(uint8_t *at, size_t n, struct slice input)
{
    bool is_other = false;
    while (input.n > 4) {
        size_t position = (input.at[0] + 256u * input.at[1] + 65536u * input.at[2]) % n;
        size_t count = input.at[3];
        if (count > input.n - 4) count = input.n - 4;
        for (size_t i = 0; i < count && position + i < n; i++) at[position + i] = input.at[4 + i];
        input = slice_of(input.at + 4 + count, input.n - 4 - count);
    }
    is_other = memcmp(at, whole.bytes, n) != 0;
    return is_other;
}

static void start_call(void *arg)
{
    struct importing *x = arg;
    struct store *own;
    if (store_open(x->s.env, "data/own", &own, &x->err) == STATUS_OK)
        ASSERT(store_hash(own) == whole.hash);
    store_close(own);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (whole.bytes == NULL) make_whole();
    struct importing x = { .s = sim_single_new(2, NULL, NULL) };
    uint8_t *sent = malloc(whole.n);
    ASSERT(sent != NULL);
    memcpy(sent, whole.bytes, whole.n);
    bool is_other = change(sent, whole.n, slice_of(data, size));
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
    return 0;
}
