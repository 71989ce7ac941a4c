#include "common/storage/direct_append.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/storage/fixture.h"

/* A file in memory that counts how its bytes were written. */
struct memory_file {
    struct env_file file; /* first */
    uint8_t *bytes;
    size_t size_bytes, cached_bytes, direct_bytes;
};

static enum status put(struct memory_file *f, struct slice bytes, uint64_t position)
{
    assert_int_equal(position, f->size_bytes);
    if (bytes.n > 0) memcpy(f->bytes + position, bytes.at, bytes.n);
    f->size_bytes += bytes.n;
    return STATUS_OK;
}

static enum status write_cached(struct env_file *file, const struct slice *pieces, size_t count,
                                uint64_t position)
{
    struct memory_file *f = (struct memory_file *)file;
    for (size_t i = 0; i < count; position += pieces[i++].n) {
        put(f, pieces[i], position);
        f->cached_bytes += pieces[i].n;
    }
    return STATUS_OK;
}

static enum status write_direct(struct env_file *file, const void *at, size_t n, uint64_t position)
{
    struct memory_file *f = (struct memory_file *)file;
    f->direct_bytes += n;
    return put(f, slice_of(at, n), position);
}

TEST(only_whole_blocks_of_large_appends_are_written_directly)
{
    enum { TOTAL_BYTES = 8 << 20 };
    static const struct env_file_ops ops = { .writev = write_cached, .write_direct = write_direct };
    static const struct {
        size_t size_bytes, cached_bytes;
    } appends[] = {
        { KIB(128), 0 },
        { KIB(128) + 1, 1 },
        { 100, 100 },
        { KIB(128) - 1, KIB(128) - 1 },
        { KIB(256) - 100, KIB(4) - 100 },
        { MIB(5) + 7, 7 },
        { KIB(200), KIB(4) },
    };
    struct memory_file f = { .file.ops = &ops, .bytes = malloc(TOTAL_BYTES) };
    struct direct_buffer buffer = { 0 };
    struct rng dice = { 1 };
    uint8_t *source = malloc(TOTAL_BYTES);
    for (size_t i = 0; i < TOTAL_BYTES; i++) source[i] = (uint8_t)rng_next(&dice);
    for (size_t i = 0; i < sizeof appends / sizeof *appends; i++) {
        const uint8_t *at = source + f.size_bytes;
        size_t n = appends[i].size_bytes;
        struct slice pieces[] = { slice_of(at, 61), slice_of(at + 61, n / 3),
                                  slice_of(at + 61 + n / 3, n - 61 - n / 3) };
        f.cached_bytes = f.direct_bytes = 0;
        assert_int_equal(direct_append(&buffer, &f.file, pieces, 3, f.size_bytes), STATUS_OK);
        assert_int_equal(f.cached_bytes, appends[i].cached_bytes);
        assert_int_equal(f.direct_bytes, n - appends[i].cached_bytes);
    }
    assert_memory_equal(f.bytes, source, f.size_bytes);
    direct_buffer_close(&buffer);
    free(source);
    free(f.bytes);
}

TEST(cold_log_survives_a_power_loss_or_a_full_disk_at_every_write)
{
    enum { OPERATIONS = 4 }; /* first block, whole blocks, last block, sync */
    for (uint32_t k = 0; k < 2 * OPERATIONS; k++) {
        struct world *w = world_new(k);
        rlog_set_cold(w->log, true);
        append_records(w, 1, 100);
        settle(w);
        if (k < OPERATIONS)
            sim_disk_crash_at(w->s.disk, k + 1, SIM_POWER_LOSS);
        else
            sim_disk_fail_next(w->s.disk, SIM_OP_WRITE, "*.log", k - OPERATIONS + 1, SIM_FAULT_FULL,
                               0);
        append_records(w, 1, KIB(200));
        settle(w);
        assert_int_equal(w->durable == model_last(w), k == 2 * OPERATIONS - 1);
        sim_disk_heal(w->s.disk);
        assert_int_equal(world_restart(w, SIM_POWER_LOSS), STATUS_OK);
        expect_found(w);
        world_free(w);
    }
}
