#include "broker/tiering/manifest.h"
#include "common/base/rng.h"
#include "common/raft/host.h"
#include "tests/lib/c/test.h"

enum { GENERATION = 1000, TERM = 5, OBJECT_BYTES = 100 };

static struct manifest m;
static struct manifest_context context;
static size_t dropped_n;

static void on_dropped(void *arg, const struct remote_object *object)
{
    dropped_n++;
}

static bool apply(struct tiering_entry e)
{
    return manifest_apply(&m, &e, &context);
}

static struct remote_object object(uint64_t generation, uint64_t first_offset, uint64_t end_offset)
{
    static uint64_t nonce;
    return (struct remote_object){ .generation = generation,
                                   .first_offset = first_offset,
                                   .end_offset = end_offset,
                                   .term = context.term,
                                   .nonce = ++nonce,
                                   .size_bytes = OBJECT_BYTES };
}

static bool add_object(struct remote_object o)
{
    return apply((struct tiering_entry){ .kind = TIERING_ENTRY_OBJECT, .object.object = o });
}

static bool add(uint64_t first_offset, uint64_t end_offset)
{
    return add_object(object(m.chain.generation, first_offset, end_offset));
}

static bool repair(uint64_t first_offset, uint64_t end_offset)
{
    return apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_REPAIR,
                                .repair.object = object(GENERATION, first_offset, end_offset) });
}

static bool move_local_start(uint64_t offset)
{
    return apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_LOCAL_START, .local_start.offset = offset });
}

static void move_log_start(uint64_t offset)
{
    context.log_start_offset = offset;
    manifest_apply_log_start(&m, &context);
}

static bool rebuild(uint64_t generation)
{
    return apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_REBUILD, .rebuild.generation = generation });
}

static bool complete(uint64_t generation)
{
    return apply((struct tiering_entry){ .kind = TIERING_ENTRY_COMPLETE,
                                         .complete.generation = generation });
}

/* The log ends at 100, and the chain has the objects 0-10, 10-20 and 20-30. */
static int set_up(void **state)
{
    m = (struct manifest){ .term = 0 };
    context =
        (struct manifest_context){ .term = TERM, .entry_offset = 100, .on_dropped = on_dropped };
    dropped_n = 0;
    assert_true(apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_BEGIN, .begin.generation = GENERATION }));
    for (uint64_t offset = 0; offset < 30; offset += 10) assert_true(add(offset, offset + 10));
    return 0;
}

static int tear_down(void **state)
{
    manifest_close(&m);
    return 0;
}

TEST(an_object_that_does_not_continue_the_chain_changes_nothing)
{
    struct remote_object of_old_leader = object(GENERATION, 30, 40);
    of_old_leader.term--;
    assert_false(add(31, 40));  /* a gap */
    assert_false(add(25, 40));  /* from inside an object */
    assert_false(add(10, 20));  /* it would shorten the chain */
    assert_false(add(30, 101)); /* beyond the log */
    assert_false(add_object(of_old_leader));
    assert_false(add_object(object(GENERATION + 1, 30, 40)));
    assert_int_equal(m.chain.end_offset, 30);
    assert_int_equal(m.chain.objects.n, 3);
    assert_int_equal(dropped_n, 0);
}

TEST(a_merged_object_replaces_the_trailing_ones)
{
    assert_true(add(10, 35));
    assert_int_equal(dropped_n, 2);
    assert_int_equal(m.chain.size_bytes, 2 * OBJECT_BYTES);
    assert_int_equal(chain_find(&m.chain, 9), 0);
    assert_int_equal(chain_find(&m.chain, 34), 1);
    assert_int_equal(chain_find(&m.chain, 35), 2);
}

TEST(the_local_start_only_rises_and_never_passes_the_uploaded_end)
{
    assert_false(move_local_start(31));
    assert_true(move_local_start(25));
    assert_false(move_local_start(24));
    assert_int_equal(m.local_start_offset, 25);
}

TEST(the_log_start_drops_whole_objects_and_may_pass_the_chain)
{
    move_log_start(19);
    assert_int_equal(dropped_n, 1);
    move_log_start(50);
    assert_int_equal(m.chain.objects.n, 0);
    assert_int_equal(m.chain.size_bytes, 0);
    assert_false(add(30, 50));
    assert_true(add(30, 60)); /* its upload began before the log start moved */
}

TEST(a_repair_replaces_an_object_or_its_last_part)
{
    assert_false(repair(10, 19));
    assert_false(repair(5, 20));
    assert_true(repair(20, 30));
    assert_int_equal(dropped_n, 1);
    assert_true(repair(15, 20));
    assert_int_equal(dropped_n, 1);
    assert_int_equal(m.chain.objects.n, 4);
    assert_int_equal(chain_object_end(&m.chain, 1), 15);
    assert_int_equal(chain_find(&m.chain, 15), 2);
    assert_int_equal(chain_find(&m.chain, 20), 3);
    assert_false(manifest_is_orphan(&m, &m.chain.objects.at[1], TERM));
}

TEST(a_rebuild_completes_only_in_its_term_and_at_the_end_of_the_log)
{
    assert_true(rebuild(GENERATION + 1));
    assert_false(move_local_start(10));
    assert_true(add_object(object(GENERATION + 1, 0, 99)));
    assert_false(complete(GENERATION + 1));
    assert_true(add_object(object(GENERATION + 1, 99, 100)));
    context.term++;
    assert_false(complete(GENERATION + 1));
    context.term--;
    assert_true(complete(GENERATION + 1));
    assert_int_equal(dropped_n, 3);
    assert_int_equal(m.chain.generation, GENERATION + 1);
}

TEST(no_entry_drops_records_that_are_only_in_the_bucket)
{
    assert_true(move_local_start(15));
    assert_false(rebuild(GENERATION + 1));
    assert_false(apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_ABANDON, .abandon.closes_chain = true }));
    assert_false(apply((struct tiering_entry){ .kind = TIERING_ENTRY_DISABLE }));
    move_log_start(15);
    assert_true(apply((struct tiering_entry){ .kind = TIERING_ENTRY_DISABLE }));
    assert_int_equal(dropped_n, 3);
}

TEST(only_unreferenced_objects_up_to_the_own_term_are_orphans)
{
    struct remote_object key = object(GENERATION, 30, 40);
    assert_true(manifest_is_orphan(&m, &key, TERM));
    assert_false(manifest_is_orphan(&m, &m.chain.objects.at[1], TERM));
    key.term = TERM + 1;
    assert_false(manifest_is_orphan(&m, &key, TERM));
    key = object(GENERATION + 1, 30, 40);
    assert_false(manifest_is_orphan(&m, &key, TERM));
}

TEST(a_forced_recovery_preserves_later_objects_until_their_release)
{
    struct remote_object lost = object(GENERATION, 30, 40), abandoned = object(GENERATION, 0, 10);
    context.term += REFOUND_TERMS_MISSED_MAX + 1;
    assert_true(manifest_needs_recovery(&m, context.term));
    assert_false(add(30, 40));
    assert_false(manifest_is_orphan(&m, &abandoned, context.term));
    assert_true(apply((struct tiering_entry){ .kind = TIERING_ENTRY_RECOVER,
                                              .recover = { GENERATION + 1, .first_offset = 20 } }));
    assert_int_equal(dropped_n, 0);
    assert_true(add(20, 35));
    assert_true(manifest_is_orphan(&m, &abandoned, context.term));
    assert_false(manifest_is_orphan(&m, &lost, context.term));
    assert_true(apply((struct tiering_entry){ .kind = TIERING_ENTRY_RELEASE,
                                              .release.generation = GENERATION + 1 }));
    assert_true(manifest_is_orphan(&m, &lost, context.term));
    assert_false(manifest_is_orphan(&m, &m.chain.objects.at[0], context.term));
}

static void check_round_trip(void)
{
    struct manifest loaded = { .term = 0 };
    struct buf *bytes = manifest_save(&m);
    assert_int_equal(manifest_load(&loaded, slice_of(bytes->bytes, bytes->size_bytes - 1)),
                     STATUS_MALFORMED);
    assert_int_equal(manifest_load(&loaded, buf_slice(bytes)), STATUS_OK);
    struct buf *again = manifest_save(&loaded);
    assert_true(slice_equal(buf_slice(bytes), buf_slice(again)));
    assert_int_equal(loaded.chain.size_bytes, m.chain.size_bytes);
    assert_int_equal(loaded.local_start_offset, m.local_start_offset);
    assert_int_equal(loaded.is_closed, m.is_closed);
    assert_int_equal(loaded.rebuild.objects.n, m.rebuild.objects.n);
    buf_unref(bytes);
    buf_unref(again);
    manifest_close(&loaded);
}

TEST(a_full_manifest_takes_no_further_object_and_can_be_saved)
{
    context.entry_offset = UINT32_MAX;
    while (m.chain.objects.n < CHAIN_OBJECTS_MAX)
        assert_true(add(m.chain.end_offset, m.chain.end_offset + 10));
    assert_false(add(m.chain.end_offset, m.chain.end_offset + 10));
    assert_false(repair(15, 20));
    check_round_trip();
}

static void apply_any_entry(struct rng *dice)
{
    uint64_t offset = context.log_start_offset + rng_below(dice, 12),
             next = m.newest_generation + 1;
    const struct object_chain *chain = rng_below(dice, 2) == 0 ? &m.chain : &m.rebuild;
    uint64_t first_offset = rng_below(dice, 2) == 0 ? chain->end_offset : offset;
    struct remote_object o =
        object(chain->generation, first_offset, first_offset + 1 + rng_below(dice, 4));
    const struct tiering_entry entries[] = {
        { .kind = TIERING_ENTRY_OBJECT, .object.object = o },
        { .kind = TIERING_ENTRY_OBJECT, .object.object = o },
        { .kind = TIERING_ENTRY_OBJECT, .object.object = o },
        { .kind = TIERING_ENTRY_REPAIR, .repair.object = o },
        { .kind = TIERING_ENTRY_LOCAL_START, .local_start.offset = offset },
        { .kind = TIERING_ENTRY_BEGIN, .begin.generation = next },
        { .kind = TIERING_ENTRY_REBUILD, .rebuild.generation = next },
        { .kind = TIERING_ENTRY_COMPLETE, .complete.generation = m.rebuild.generation },
        { .kind = TIERING_ENTRY_ABANDON, .abandon.closes_chain = rng_below(dice, 8) == 0 },
        { .kind = TIERING_ENTRY_DISABLE },
        { .kind = TIERING_ENTRY_RECOVER, .recover = { next, .first_offset = offset } },
    };
    context.entry_offset = context.log_start_offset + 12;
    apply(entries[rng_below(dice, sizeof entries / sizeof *entries)]);
}

TEST(entries_in_any_order_leave_every_remote_offset_in_an_object)
{
    struct rng dice = { 1 };
    size_t remote_offsets = 0;
    move_log_start(30);
    for (int step = 0; step < 20000; step++) {
        if (rng_below(&dice, 20) == 0)
            move_log_start(context.log_start_offset + rng_below(&dice, 6));
        if (rng_below(&dice, 500) == 0) context.term += REFOUND_TERMS_MISSED_MAX + 1;
        apply_any_entry(&dice);
        for (uint64_t offset = context.log_start_offset; offset < m.chain.end_offset; offset++) {
            const struct remote_object *o = &m.chain.objects.at[chain_find(&m.chain, offset)];
            assert_in_range(offset, o->first_offset, o->end_offset - 1);
            assert_false(manifest_is_orphan(&m, o, context.term));
            remote_offsets += offset < m.local_start_offset;
        }
        check_round_trip();
    }
    assert_true(remote_offsets > 1000);
}

TEST_FIXTURE(set_up, tear_down)
