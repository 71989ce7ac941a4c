/* links: broker_share sim */
/* The share modules read Raft entries, a section of the state file, and batches that clients wrote.
 *
 * The first byte of the input selects one of the three. For a batch, its other bits give the first
 * offset to read, and the batch's checksum is made to fit. */
#include <stdint.h>

#include "broker/share/share_chunk.h"
#include "broker/share/share_keys.h"
#include "broker/share/share_state.h"
#include "broker/share/share_trim.h"
#include "proto/record.h"
#include "tests/sim/env/env_sim.h"

enum input_kind { ENTRY, SECTION, BATCH, INPUT_KINDS };
enum { BASE_OFFSET = 100 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_state(const struct share_state *s)
{
    for (const struct share_group_state *g = NULL; (g = share_state_next(s, g)) != NULL;) {
        int64_t end_offset = 0;
        for (size_t i = 0; i < g->ranges.n; i++) {
            const struct share_range *r = &g->ranges.at[i];
            ASSERT(r->first_offset >= end_offset && r->end_offset > r->first_offset);
            ASSERT(r->outcome != SHARE_OUTCOME_FINISHED);
            end_offset = r->end_offset;
        }
        ASSERT(end_offset <= g->frontier);
    }
}

static void apply_entry(struct slice bytes)
{
    struct share_state s = { 0 };
    struct share_entry entry;
    struct arena arena;
    arena_init(&arena, MIB(1));
    bool is_read = share_entry_read(bytes, &arena, &entry) == STATUS_OK;
    for (uint32_t i = 0; is_read && i < entry.changes.n; i++) {
        const struct share_change *change = &entry.changes.at[i];
        if (share_change_is_valid(change)) (void)share_state_apply(&s, change, change->epoch);
        check_state(&s);
    }
    buf_unref(share_state_save(&s));
    arena_close(&arena);
    share_state_close(&s);
}

static void load_section(struct slice bytes)
{
    struct share_state s = { 0 };
    struct share_keys keys = { 0 };
    if (share_keys_has_format(bytes)) (void)share_keys_load(&keys, bytes, &bytes);
    share_keys_close(&keys);
    if (share_state_load(&s, bytes) == STATUS_OK && bytes.n > 0) {
        struct buf *saved = share_state_save(&s);
        ASSERT(slice_equal(buf_slice(saved), bytes));
        buf_unref(saved);
    }
    check_state(&s);
    share_state_close(&s);
}

static void on_trimmed(struct share_trim *t)
{
    struct record_batch b;
    ASSERT(record_batch_view(t->acquired->batches[0].slice, &b) == STATUS_OK);
    ASSERT(record_batch_crc_holds(&b) && b.base_offset == BASE_OFFSET);
}

static void trim_to(struct piece batch, int64_t offset)
{
    struct share_fetch_acquired range = { .first_offset = offset, .last_offset = offset };
    struct share_acquired acquired = {
        .batches = &batch, .batches_n = 1, .ranges = &range, .ranges_n = 1
    };
    if (!share_trim_is_useful(&acquired)) return;
    struct sim_single world = sim_single_new(1, NULL, NULL);
    struct share_jobs jobs = { .env = world.env };
    struct share_trim trim = { .acquired = &acquired, .cb = on_trimmed };
    buf_ref(batch.buf);
    share_trim_start(&jobs, &trim);
    sim_single_settle(&world);
    buf_unref(batch.buf);
    sim_single_free(&world);
}

static void index_batch(struct piece batch, int64_t offset)
{
    struct entry entry = { .piece = batch };
    struct share_chunk *c = share_chunk_new(&(struct share_chunk_source){
        .first_offset = offset, .entries = &entry, .entries_n = 1, .wants_keys = true });
    share_chunk_index(c);
    const struct share_span *span = share_chunk_span_from(c, offset);
    if (span != NULL) {
        ASSERT(span->end_offset <= c->end_offset);
        (void)share_chunk_key_hash(c, span, span->end_offset - 1);
    }
    share_chunk_free(c);
}

static void read_batch(struct slice bytes, int64_t offset_delta)
{
    struct record_batch b;
    struct buf *buf = buf_copy(NULL, bytes);
    if (record_batch_view(buf_slice(buf), &b) == STATUS_OK) {
        record_batch_seal(buf, b.bytes);
        if (record_batch_check(b.bytes, &b) == BATCH_FINE) {
            record_batch_stamp(buf, b.bytes, BASE_OFFSET, 3);
            index_batch((struct piece){ buf, b.bytes }, BASE_OFFSET + offset_delta % b.count);
            trim_to((struct piece){ buf, b.bytes }, BASE_OFFSET + offset_delta % b.count);
        }
    }
    buf_unref(buf);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct slice rest = slice_of(data + 1, size - 1);
    if (data[0] % INPUT_KINDS == ENTRY) apply_entry(rest);
    if (data[0] % INPUT_KINDS == SECTION) load_section(rest);
    if (data[0] % INPUT_KINDS == BATCH) read_batch(rest, data[0] / INPUT_KINDS);
    return 0;
}
