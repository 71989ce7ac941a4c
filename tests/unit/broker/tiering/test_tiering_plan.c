#include "broker/tiering/tiering_plan.h"
#include "common/raft/host.h"
#include "tests/lib/c/test.h"

enum { GENERATION = 1000, TERM = 5, FULL_BYTES = 1000, EVERY_MS = 300000, SMALL_BYTES = 1 };

static struct manifest m;
static struct topic_config config;
static struct tiering_view v;

/* A tiered partition with an empty chain, whose log has the offsets 0 to 99. */
static int set_up(void **state)
{
    m = (struct manifest){ .chain.generation = GENERATION,
                           .newest_generation = GENERATION,
                           .term = TERM };
    config = topic_config_default();
    config.is_tiered = true;
    v = (struct tiering_view){ .manifest = &m,
                               .config = &config,
                               .object_bytes = FULL_BYTES,
                               .upload_every_ms = EVERY_MS,
                               .term = TERM,
                               .wall_ms = GENERATION + 50,
                               .last_stable_offset = 100,
                               .high_watermark = 100,
                               .needed_offset = UINT64_MAX,
                               .has_bucket = true };
    return 0;
}

static int tear_down(void **state)
{
    manifest_close(&m);
    return 0;
}

static void add_object(uint64_t end_offset, uint32_t size_bytes)
{
    ARRAY_APPEND(&m.chain.objects, (struct remote_object){ .generation = GENERATION,
                                                           .first_offset = m.chain.end_offset,
                                                           .end_offset = end_offset,
                                                           .size_bytes = size_bytes,
                                                           .is_final = size_bytes >= FULL_BYTES });
    m.chain.end_offset = end_offset;
    m.chain.size_bytes += size_bytes;
}

static void expect_wait(void)
{
    assert_int_equal(tiering_plan(&v).kind, TIERING_WAIT);
}

static struct upload_plan expect_upload(enum upload_kind kind, uint64_t first_offset)
{
    struct tiering_step step = tiering_plan(&v);
    assert_int_equal(step.kind, TIERING_UPLOAD);
    assert_int_equal(step.upload.kind, kind);
    assert_int_equal(step.upload.first_offset, first_offset);
    return step.upload;
}

static struct tiering_entry expect_entry(unsigned kind)
{
    struct tiering_step step = tiering_plan(&v);
    assert_int_equal(step.kind, TIERING_PROPOSE);
    assert_int_equal(step.entry.kind, kind);
    return step.entry;
}

TEST(a_generation_is_above_its_predecessor_even_if_the_clock_went_back)
{
    m.chain.generation = 0;
    assert_int_equal(expect_entry(TIERING_ENTRY_BEGIN).begin.generation, GENERATION + 50);
    v.wall_ms = 7;
    assert_int_equal(expect_entry(TIERING_ENTRY_BEGIN).begin.generation, GENERATION + 1);
    v.high_watermark = v.last_stable_offset = 0;
    expect_wait();
}

TEST(an_upload_starts_by_size_or_by_age_and_sooner_on_a_low_disk)
{
    v.waiting_bytes = FULL_BYTES - 1;
    v.lag_ms = EVERY_MS - 1;
    expect_wait();
    v.waiting_bytes++;
    expect_upload(UPLOAD_APPEND, 0);
    v.last_stable_offset = 50; /* an open transaction has half of the bytes */
    expect_wait();
    v.lag_ms++;
    expect_upload(UPLOAD_APPEND, 0);
    v.lag_ms = TIERING_LOW_DISK_UPLOAD_MS;
    v.is_disk_low = true;
    expect_upload(UPLOAD_APPEND, 0);
}

TEST(nothing_is_uploaded_while_paused_backing_off_or_without_a_bucket)
{
    bool *obstacles[] = { &config.is_upload_disabled, &v.is_backing_off };
    v.lag_ms = EVERY_MS;
    for (size_t i = 0; i < 2; i++) {
        *obstacles[i] = true;
        expect_wait();
        *obstacles[i] = false;
    }
    v.has_bucket = false;
    expect_wait();
}

TEST(small_objects_are_merged_when_full_numerous_or_about_to_leave_the_disks)
{
    add_object(10, FULL_BYTES);
    add_object(20, 300);
    add_object(30, 300);
    expect_wait();
    v.waiting_bytes = 400;
    assert_int_equal(expect_upload(UPLOAD_MERGE, 10).end_offset_min, 30);
    v.waiting_bytes = 0;
    v.expired_offset = 10;
    expect_entry(TIERING_ENTRY_LOCAL_START);
    v.expired_offset = 11;
    assert_int_equal(expect_upload(UPLOAD_MERGE, 10).end_offset_max, 30);
    v.expired_offset = 0;
    v.high_watermark = v.last_stable_offset = 1000;
    for (int i = 2; i < TIERING_MERGE_OBJECTS_MAX; i++)
        add_object(m.chain.end_offset + 1, SMALL_BYTES);
    expect_upload(UPLOAD_MERGE, 10);
}

TEST(a_merge_spans_at_most_a_quarter_of_the_retention)
{
    config.retention_ms = 4000;
    for (int64_t i = 0; i < 4; i++) {
        add_object(m.chain.end_offset + 10, SMALL_BYTES);
        m.chain.objects.at[i].max_timestamp_ms = 400 * i;
    }
    assert_int_equal(expect_upload(UPLOAD_MERGE, 10).span_ms, 1000);
}

TEST(the_local_start_passes_nothing_that_is_not_uploaded_or_still_needed)
{
    add_object(40, FULL_BYTES);
    v.expired_offset = 90;
    assert_int_equal(expect_entry(TIERING_ENTRY_LOCAL_START).local_start.offset, 40);
    v.needed_offset = 25;
    assert_int_equal(expect_entry(TIERING_ENTRY_LOCAL_START).local_start.offset, 25);
    v.needed_offset = UINT64_MAX;
    v.expired_offset = 0;
    v.is_disk_low = true;
    assert_int_equal(expect_entry(TIERING_ENTRY_LOCAL_START).local_start.offset, 40);
    config.is_compacted = true;
    expect_wait();
}

TEST(a_damaged_object_holds_the_local_start_until_its_local_part_is_repaired)
{
    add_object(40, FULL_BYTES);
    add_object(80, FULL_BYTES);
    m.local_start_offset = 15;
    v.expired_offset = 80;
    v.damaged = &m.chain.objects.at[0];
    assert_int_equal(expect_upload(UPLOAD_REPAIR, 15).end_offset_max, 40);
    v.is_backing_off = v.is_disk_low = true;
    expect_wait();
}

TEST(tiering_ends_only_with_consent_and_never_on_older_settings)
{
    add_object(40, FULL_BYTES);
    v.expired_offset = 40;
    config.is_tiered = false;
    expect_wait();
    config.deletes_on_disable = true;
    expect_entry(TIERING_ENTRY_DISABLE);
    m.metadata_version = v.metadata_version + 1;
    expect_wait();
}

TEST(a_forced_recovery_uploads_the_small_objects_again)
{
    add_object(10, FULL_BYTES);
    add_object(20, SMALL_BYTES);
    v.term += REFOUND_TERMS_MISSED_MAX + 1;
    assert_int_equal(expect_entry(TIERING_ENTRY_RECOVER).recover.first_offset, 10);
}

TEST(a_compacted_chain_is_rebuilt_by_size_or_by_age_after_a_probe)
{
    config.is_compacted = true;
    v.local_bytes = 2000;
    add_object(100, 2 * 2000 + FULL_BYTES);
    expect_wait();
    v.local_bytes--;
    assert_int_equal(tiering_plan(&v).kind, TIERING_PROBE);
    v.has_probed = true;
    expect_entry(TIERING_ENTRY_REBUILD);
    v.local_bytes = m.chain.size_bytes;
    v.wall_ms = GENERATION + TIERING_REBUILD_AGE_MS;
    expect_entry(TIERING_ENTRY_REBUILD);
    m.rebuild_end_offset = 100; /* it has not grown */
    expect_wait();
}

TEST(a_rebuild_completes_when_it_has_caught_up_and_a_new_leader_abandons_it)
{
    config.is_compacted = true;
    add_object(100, FULL_BYTES);
    m.rebuild = (struct object_chain){ .generation = GENERATION + 1, .end_offset = 90 };
    m.rebuild_term = TERM;
    m.rebuild_end_offset = 80;
    assert_int_equal(expect_upload(UPLOAD_APPEND, 90).generation, GENERATION + 1);
    m.rebuild.end_offset = 100;
    expect_entry(TIERING_ENTRY_COMPLETE);
    v.term++;
    assert_false(expect_entry(TIERING_ENTRY_ABANDON).abandon.closes_chain);
}

TEST(a_compacted_chain_is_closed_when_it_would_hold_compaction_back_too_long)
{
    config.is_compacted = true;
    add_object(50, FULL_BYTES);
    v.is_failing = v.is_backing_off = true;
    v.failing_ms = TIERING_OUTAGE_MS - 1;
    expect_wait();
    v.failing_ms++;
    assert_true(expect_entry(TIERING_ENTRY_ABANDON).abandon.closes_chain);
    v.failing_ms = 0;
    v.is_disk_low = true;
    assert_true(expect_entry(TIERING_ENTRY_ABANDON).abandon.closes_chain);
}

TEST_FIXTURE(set_up, tear_down)

TEST(a_compacted_chain_of_many_small_objects_is_rebuilt_once)
{
    config.is_compacted = true;
    for (uint64_t i = 1; i <= TIERING_REBUILD_OBJECTS_MIN; i++) add_object(i, SMALL_BYTES);
    expect_wait();
    add_object(100, SMALL_BYTES);
    assert_int_equal(tiering_plan(&v).kind, TIERING_PROBE);
    m.rebuild_end_offset = 100;
    expect_wait();
}
