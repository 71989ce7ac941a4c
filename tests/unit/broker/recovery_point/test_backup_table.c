/* The finished offsets of a share group on their way into a backup. */
#include "broker/recovery_point/backup_table.h"

#include <stdio.h>

#include "common/base/offset_set.h"
#include "common/remote/offsets_backup_file.h"
#include "tests/lib/c/test.h"

static struct backup_table table;
static int64_t now_ms;

static int set_up(void **state)
{
    table = (struct backup_table){ .captured_ms = BARRIER_NEVER };
    now_ms = 1;
    return 0;
}

static int tear_down(void **state)
{
    backup_table_close(&table);
    return 0;
}

/* `jobs` has an x for each finished offset. NULL: the group does not exist. */
static void capture(const char *jobs)
{
    now_ms++;
    if (jobs != NULL) {
        struct offset_set finished = { 0 };
        size_t start = strspn(jobs, "x");
        for (size_t i = start; jobs[i] != '\0'; i++)
            if (jobs[i] == 'x') offset_set_append(&finished, i, i + 1);
        struct buf *bytes = offset_set_encode(&finished, UINT64_MAX, SIZE_MAX);
        struct slice encoded = bytes != NULL ? buf_slice(bytes) : SLICE_NULL;
        backup_table_observe(&table, (struct backup_key){ slice_of_text("g"), .is_share = true },
                             (struct barrier_observation){ (int64_t)start, encoded, now_ms,
                                                           now_ms });
        buf_unref(bytes);
        offset_set_close(&finished);
    }
    backup_table_end_capture(&table, now_ms, now_ms);
}

static void upload_records(void)
{
    backup_table_open(&table, ++now_ms, (struct uploaded_end_array){ .n = 0 });
}

static struct buf *encode(void)
{
    return backup_table_encode(&table, now_ms);
}

static void expect_backup(const char *jobs)
{
    struct arena arena;
    struct offsets_backup backup;
    struct buf *file = encode();
    char found[32] = "";
    arena_init(&arena, SIZE_MAX);
    assert_true(offsets_backup_file_decode(buf_slice(file), &arena, &backup));
    const struct offsets_backup_offset *o = backup.groups.at->offsets.at;
    struct offset_set finished = offset_set_decode(o->finished);
    for (size_t i = 0; jobs[i] != '\0'; i++)
        found[i] = (int64_t)i < o->offset || offset_set_has(&finished, i) ? 'x' : '.';
    assert_string_equal(found, jobs);
    assert_int_equal(o->metadata.n, 0);
    offset_set_close(&finished);
    arena_close(&arena);
    buf_unref(file);
}

TEST(barrier_covers_the_last_capture_before_it_although_others_surround_that)
{
    capture("x...");
    capture("xx..");
    backup_table_await_latest(&table);
    int64_t began_ms = ++now_ms;
    capture("xxx.");
    backup_table_open(&table, began_ms, (struct uploaded_end_array){ .n = 0 });
    expect_backup("xx..");
}

TEST(finished_offsets_wait_for_the_records_although_the_start_offset_stays)
{
    capture(".xx...");
    expect_backup("......");
    upload_records();
    capture(".xx.xx");
    assert_true(table.is_waiting);
    expect_backup(".xx...");
    upload_records();
    expect_backup(".xx.xx");
}

TEST(a_replay_is_backed_up_at_once_although_more_jobs_have_finished)
{
    capture(".xxx...");
    upload_records();
    capture(".x.xxxx");
    expect_backup(".x.x...");
}

TEST(a_new_coordinator_keeps_the_finished_offsets_of_the_backup)
{
    capture("x.xx..");
    upload_records();
    struct buf *file = encode();
    backup_table_load(&table, file, now_ms, 0);
    buf_unref(file);
    capture("x.xxxx");
    expect_backup("x.xx..");
}

TEST(a_group_that_returns_after_its_deletion_waits_for_the_records_again)
{
    capture(".xxxx.");
    upload_records();
    expect_backup(".xxxx.");
    capture(NULL);
    upload_records();
    expect_backup(".xxxx."); /* for a restore of older metadata */
    capture(".x....");
    expect_backup("......");
}

TEST_FIXTURE(set_up, tear_down)
