/* When flotilla migrate takes a mirror for caught up or promoted, and what it says meanwhile. */
#include "controller/cli/commands/mirror/mirror_view.h"
#include "controller/cli/commands/mirror/progress.h"
#include "tests/lib/c/test.h"

/* One topic with one partition, which has copied 1,024 of 11,264 offsets of 1 KiB each. */
struct fixture {
    struct mirror_partition_report report;
    struct describe_mirrors_partition partition;
    struct describe_mirrors_topic topic;
    struct describe_mirrors_mirror mirror;
    struct progress progress;
    struct err line;
};

static void copy_up_to(struct fixture *f, int64_t offset)
{
    f->report.log_end_offset = f->report.copied_offset = offset;
    f->topic.size_bytes = f->report.size_bytes = (uint64_t)offset * 1024;
    f->topic.lag_offsets = f->partition.lag_offsets = f->report.source_end_offset - offset;
}

static void fixture_init(struct fixture *f)
{
    *f = (struct fixture){
        .report = { .source_end_offset = 11264, .source_stable_offset = 11264, .lag_ms = 60000 },
        .partition = { .report = &f->report },
        .topic = { .name = slice_of_text("orders"),
                   .state = DESCRIBE_MIRRORS_STATE_MIRRORING,
                   .phase = MIRROR_PHASE_MIRRORING,
                   .partition_count = 1,
                   .partitions = { .at = &f->partition, .n = 1 } },
        .mirror = { .phase = MIRROR_PHASE_MIRRORING, .topics = { .at = &f->topic, .n = 1 } },
    };
    memset(&f->topic.topic_id, 1, sizeof f->topic.topic_id);
    copy_up_to(f, 1024);
}

static void expect(struct fixture *f, uint64_t seconds, enum progress_verdict verdict,
                   const char *line)
{
    assert_int_equal(progress_of_copy(&f->progress, &f->mirror, seconds * 1000, &f->line), verdict);
    if (line != NULL) assert_string_equal(f->line.text, line);
}

TEST(the_estimate_follows_the_shrinking_backlog)
{
    struct fixture f;
    fixture_init(&f);
    expect(&f, 1, PROGRESS_WAITING, "1.0 MiB copied, 10 MiB left");
    expect(&f, 4, PROGRESS_WAITING, "1.0 MiB copied, 10 MiB left, not catching up at present");
    copy_up_to(&f, 3072);
    expect(&f, 11, PROGRESS_WAITING, "3.0 MiB copied, 8.0 MiB left, about 40 s to go");
    copy_up_to(&f, 11264);
    expect(&f, 12, PROGRESS_DONE, NULL);
}

TEST(bytes_left_come_from_the_source_or_are_not_claimed)
{
    struct fixture f;
    fixture_init(&f);
    copy_up_to(&f, 0);
    expect(&f, 1, PROGRESS_WAITING, "0 B copied, 11264 offsets left");
    json_t *sizes = json_pack("{s:[f]}", "orders", 2048.0);
    f.progress.bytes_per_offset = sizes;
    expect(&f, 2, PROGRESS_WAITING, "0 B copied, 22 MiB left");
    json_decref(sizes);
}

TEST(what_is_not_known_has_not_caught_up)
{
    struct fixture f;
    struct err why;
    fixture_init(&f);
    copy_up_to(&f, 11264);
    f.partition.report = NULL;
    expect(&f, 1, PROGRESS_WAITING, "11 MiB copied; 1 partition has not reported yet");
    f.mirror.topics.n = 0;
    f.mirror.topics_compared_ms_ago = -1;
    expect(&f, 2, PROGRESS_WAITING, "listing the source's topics");
    assert_int_equal(mirror_view_state(&f.mirror), DESCRIBE_MIRRORS_STATE_UNKNOWN);
    assert_true(mirror_view_has_problem(&f.mirror, &why));
}

TEST(a_busy_source_is_caught_up_with_once_the_copy_stays_close)
{
    struct fixture f;
    fixture_init(&f);
    f.report.lag_ms = 100;
    expect(&f, 1, PROGRESS_WAITING, NULL);
    f.report.lag_ms = 3000;
    expect(&f, 4, PROGRESS_WAITING, NULL);
    f.report.lag_ms = 100;
    expect(&f, 5, PROGRESS_WAITING, NULL);
    expect(&f, 9, PROGRESS_DONE, NULL);
}

TEST(a_lag_of_zero_does_not_count_while_the_source_fails)
{
    struct fixture f;
    fixture_init(&f);
    copy_up_to(&f, 11264);
    f.topic.reason = MIRROR_REASON_SOURCE_DENIED;
    expect(&f, 1, PROGRESS_TROUBLE, "topic orders is mirroring (source_denied)");
    f.topic.reason = MIRROR_REASON_DIVERGED;
    f.topic.state = DESCRIBE_MIRRORS_STATE_BLOCKED;
    f.topic.detail = slice_of_text("at 5");
    expect(&f, 2, PROGRESS_STUCK, "topic orders is blocked (diverged): at 5");
}

TEST(a_promotion_is_awaited_until_it_ends_or_is_cancelled)
{
    struct fixture f;
    fixture_init(&f);
    assert_int_equal(progress_of_promotion(&f.progress, &f.mirror, &f.line), PROGRESS_STUCK);
    f.mirror.phase = f.topic.phase = MIRROR_PHASE_PROMOTING;
    f.topic.state = DESCRIBE_MIRRORS_STATE_PROMOTING;
    assert_int_equal(progress_of_promotion(&f.progress, &f.mirror, &f.line), PROGRESS_WAITING);
    f.mirror.phase = f.topic.phase = MIRROR_PHASE_ENDED;
    f.topic.state = DESCRIBE_MIRRORS_STATE_PROMOTED;
    assert_int_equal(progress_of_promotion(&f.progress, &f.mirror, &f.line), PROGRESS_DONE);
}

TEST(a_promotion_names_the_topic_that_delays_it_and_the_remedy)
{
    struct fixture f;
    fixture_init(&f);
    f.mirror.phase = f.topic.phase = MIRROR_PHASE_PROMOTING;
    f.topic.state = DESCRIBE_MIRRORS_STATE_PROMOTING;
    f.topic.detail = slice_of_text("it is ready");
    struct describe_mirrors_topic topics[] = { f.topic, f.topic };
    topics[1].name = slice_of_text("pings");
    topics[1].obstacle = DESCRIBE_MIRRORS_OBSTACLE_SOURCE_BUSY;
    f.mirror.topics = (struct describe_mirrors_topic_array){ .at = topics, .n = 2 };
    assert_int_equal(progress_of_promotion(&f.progress, &f.mirror, &f.line), PROGRESS_OBSTRUCTED);
    assert_non_null(strstr(f.line.text, "topic pings"));
    assert_non_null(strstr(f.line.text, "flotilla mirror failover"));
}

#define EXPECT_PROBLEM(change, words)                                                              \
    do {                                                                                           \
        fixture_init(&f);                                                                          \
        assert_false(mirror_view_has_problem(&f.mirror, &f.line));                                 \
        change;                                                                                    \
        assert_true(mirror_view_has_problem(&f.mirror, &f.line));                                  \
        assert_non_null(strstr(f.line.text, words));                                               \
    } while (0)

TEST(the_check_fails_for_whatever_is_unknown_denied_or_failed)
{
    struct fixture f;
    struct slice late = slice_of_text("late");
    struct mirror_group_report failed = { .group_id = slice_of_text("billing"),
                                          .state = MIRROR_GROUP_STATE_FAILED };
    EXPECT_PROBLEM(f.topic.lag_offsets = -1, "topic orders: its lag is unknown");
    EXPECT_PROBLEM(f.topic.lag_ms = -1, "topic orders: it has not caught up");
    EXPECT_PROBLEM(f.topic.obstacle = DESCRIBE_MIRRORS_OBSTACLE_OPEN_TRANSACTION, "topic orders");
    struct mirror_item acls = { .kind = MIRROR_ITEM_KIND_ACL,
                                .state = MIRROR_ITEM_STATE_NOT_COPIED,
                                .reason = slice_of_text("acls_not_copied"),
                                .detail = slice_of_text("denied") };
    EXPECT_PROBLEM((f.mirror.items.at = &acls, f.mirror.items.n = 1), "denied");
    acls = (struct mirror_item){ .kind = MIRROR_ITEM_KIND_ACL,
                                 .state = MIRROR_ITEM_STATE_PENDING,
                                 .detail = slice_of_text("the age of the copy is unknown") };
    EXPECT_PROBLEM((f.mirror.items.at = &acls, f.mirror.items.n = 1), "ACLs: the age");
    EXPECT_PROBLEM(f.mirror.groups_detail = slice_of_text("not listed"), "not listed");
    EXPECT_PROBLEM((f.mirror.groups.at = &failed, f.mirror.groups.n = 1), "group billing");
    EXPECT_PROBLEM((f.mirror.late_topics.at = &late, f.mirror.late_topics.n = 1), "topic late");
}
