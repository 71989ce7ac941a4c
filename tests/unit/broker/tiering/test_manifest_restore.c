#include "broker/tiering/manifest.h"
#include "tests/lib/c/test.h"

enum { LOST_GENERATION = 1000, GENERATION = 2000, LOST_TERM = 90, TERM = 2 };

static struct manifest m;
static struct manifest_context context;

static struct remote_object object(uint64_t first_offset)
{
    return (struct remote_object){ LOST_GENERATION,           first_offset,
                                   first_offset + 10,         LOST_TERM,
                                   .nonce = first_offset + 1, .size_bytes = 100 };
}

static bool apply(struct tiering_entry e)
{
    return manifest_apply(&m, &e, &context);
}

static bool begin(void)
{
    return apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_RESTORE, .restore.generation = GENERATION });
}

static bool adopt(uint64_t first_offset)
{
    struct remote_object o = object(first_offset);
    return apply((struct tiering_entry){ .kind = TIERING_ENTRY_ADOPT,
                                         .adopt = { .objects = { .at = &o, .n = 1 },
                                                    o.end_offset,
                                                    .is_last = first_offset == 20 } });
}

static bool finish(uint64_t end_offset, bool is_remote)
{
    context.entry_offset = end_offset;
    return apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_RESTORED, .restored.is_remote = is_remote });
}

/* The objects 0-10 and 10-20 are adopted, and 20-30 is to come. */
static int set_up(void **state)
{
    m = (struct manifest){ .term = 0 };
    context = (struct manifest_context){ .term = TERM };
    assert_true(begin() && adopt(0) && adopt(10));
    return 0;
}

static int tear_down(void **state)
{
    manifest_close(&m);
    return 0;
}

TEST(entries_out_of_order_change_nothing)
{
    assert_false(adopt(10) || adopt(30) || finish(0, true));
    assert_true(adopt(20));
    assert_false(begin() || finish(31, true));
    assert_true(finish(30, true));
    assert_int_equal(m.local_start_offset, 30);
    assert_int_equal(m.chain.objects.n, 3);
    assert_false(begin() || finish(30, true));
}

TEST(a_new_leader_begins_an_unfinished_adoption_again)
{
    context.term++;
    assert_true(begin());
    assert_int_equal(m.chain.objects.n, 0);
    assert_true(adopt(0));
}

TEST(objects_behind_a_damaged_one_are_reported_and_kept_until_a_purge)
{
    const struct remote_object behind = object(20);
    assert_true(adopt(20) && finish(10, false));
    struct buf *saved = manifest_save(&m);
    manifest_close(&m);
    m = (struct manifest){ .term = 0 };
    assert_int_equal(manifest_load(&m, buf_slice(saved)), STATUS_OK);
    buf_unref(saved);

    assert_int_equal(m.chain.objects.n, 1);
    assert_int_equal(m.restore.lost_end_offset, 30);
    assert_false(manifest_is_orphan(&m, &behind, TERM));
    assert_true(apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_RELEASE, .release.generation = GENERATION }));
    assert_true(manifest_is_orphan(&m, &behind, TERM));
}

TEST(a_purge_of_an_empty_manifest_releases_only_the_generations_before_it)
{
    struct remote_object earlier = object(20), later = object(20);
    earlier.term = later.term = TERM + 5;
    earlier.generation = GENERATION - 1;
    later.generation = GENERATION + 1;
    manifest_close(&m);
    m = (struct manifest){ .term = 0 };
    assert_false(manifest_is_orphan(&m, &earlier, TERM));
    assert_true(apply(
        (struct tiering_entry){ .kind = TIERING_ENTRY_RELEASE, .release.generation = GENERATION }));
    assert_true(manifest_is_orphan(&m, &earlier, TERM));
    assert_false(manifest_is_orphan(&m, &later, TERM));
}

TEST_FIXTURE(set_up, tear_down)
