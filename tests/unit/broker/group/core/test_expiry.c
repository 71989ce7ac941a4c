#include "broker/group/core/expiry.h"
#include "tests/lib/c/test.h"

enum { DAY = 86400000, KEPT = 7 * DAY };

static const struct uuid deleted = { { 1 } }, living = { { 2 } }, trimmed = { { 3 } };

static enum offset_log log_of(struct uuid topic_id)
{
    if (uuid_equal(topic_id, deleted)) return OFFSET_LOG_DELETED;
    return uuid_equal(topic_id, trimmed) ? OFFSET_LOG_PASSED : OFFSET_LOG_PRESENT;
}

static uint32_t times_asked;

static bool is_read(void *arg, struct slice topic)
{
    times_asked++;
    return slice_equal_text(topic, "read");
}

/* Looked at on that day. */
static bool expires(int64_t day, struct expiry e, struct ledger_offset o, const char *topic)
{
    e.now_ms = day * DAY;
    e.retention_ms = KEPT;
    e.is_read = is_read;
    return offset_is_expired(&e, slice_of_text(topic), &o, log_of(o.topic_id));
}

static const struct ledger_offset on_day_10 = { .commit_ms = 10 * (int64_t)DAY,
                                                .expire_ms = -1,
                                                .topic_id = { { 2 } } };

TEST(without_a_consumer_group_the_commit_counts)
{
    struct expiry e = { .empty_since_ms = -1 };
    assert_false(expires(16, e, on_day_10, "t"));
    assert_true(expires(17, e, on_day_10, "t"));
}

TEST(an_empty_consumer_group_keeps_its_offsets_from_when_the_last_member_left)
{
    struct expiry e = { .empty_since_ms = 20 * (int64_t)DAY };
    assert_false(expires(26, e, on_day_10, "t"));
    assert_true(expires(27, e, on_day_10, "t"));
    e.empty_since_ms = 1 * (int64_t)DAY; /* and somebody set its offsets since */
    assert_false(expires(16, e, on_day_10, "t"));
}

TEST(where_members_are_only_what_none_of_them_reads_expires)
{
    struct expiry e = { .has_members = true, .empty_since_ms = -1 };
    assert_false(expires(400, e, on_day_10, "read"));
    assert_false(expires(16, e, on_day_10, "dropped"));
    assert_true(expires(17, e, on_day_10, "dropped"));
}

TEST(a_client_that_gave_a_date_is_taken_at_its_word)
{
    struct expiry e = { .empty_since_ms = -1 };
    struct ledger_offset o = on_day_10;
    o.expire_ms = 12 * (int64_t)DAY;
    assert_false(expires(11, e, o, "t"));
    assert_true(expires(12, e, o, "t"));
    o.expire_ms = 100 * (int64_t)DAY;
    assert_false(expires(99, e, o, "t"));
}

TEST(by_default_a_dormant_offset_expires_only_with_its_records_by_eviction_or_at_its_own_date)
{
    struct expiry e = { .keeps_dormant = true, .empty_since_ms = -1 };
    struct ledger_offset passed = on_day_10, dated = on_day_10;
    passed.topic_id = trimmed;
    dated.expire_ms = 12 * (int64_t)DAY;
    assert_false(expires(400, e, on_day_10, "t"));
    assert_false(expires(16, e, passed, "t"));
    assert_true(expires(17, e, passed, "t"));
    assert_true(expires(12, e, dated, "t"));
    e.evicted_before_ms = on_day_10.commit_ms;
    assert_false(expires(17, e, on_day_10, "t"));
    e.evicted_before_ms++;
    assert_true(expires(17, e, on_day_10, "t"));
    assert_false(expires(16, e, on_day_10, "t"));
}

TEST(a_deleted_topic_takes_its_offsets_along)
{
    struct expiry e = { .has_members = true };
    struct ledger_offset o = on_day_10;
    o.topic_id = deleted;
    assert_true(expires(10, e, o, "read"));
    o.topic_id = living;
    assert_false(expires(10, e, o, "read"));
}

/* That looks at what each member reads: with many of them, and many topics that none reads any more, a sweep
 * held up its broker for seconds. */
TEST(nobody_is_asked_what_he_reads_while_an_offset_is_young)
{
    struct expiry e = { .has_members = true };
    times_asked = 0;
    assert_false(expires(16, e, on_day_10, "dropped"));
    assert_int_equal(times_asked, 0);
}
