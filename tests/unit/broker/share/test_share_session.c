#include <stdio.h>
#include <stdlib.h>

#include "broker/share/share_limits.h"
#include "broker/share/share_session.h"
#include "tests/lib/c/test.h"

static void count_lost(void *owner, const struct share_session *session, enum share_session_end how)
{
    *(int *)owner += how == SHARE_SESSION_LOST;
}

static enum kafka_error enter(struct share_sessions *t, int member, int32_t epoch,
                              uint64_t connection, struct share_session **out)
{
    char id[16];
    snprintf(id, sizeof id, "%d", member);
    struct share_session_request request = { .group_id = slice_of_text("g"),
                                             .member_id = slice_of_text(id),
                                             .epoch = epoch,
                                             .connection = connection };
    return share_sessions_enter(t, &request, out);
}

TEST(full_table_refuses_only_new_members)
{
    int lost = 0;
    struct share_session *session;
    struct share_sessions *t = share_sessions_new(count_lost, &lost);
    for (int i = 0; i < SHARE_SESSIONS_MAX; i++)
        assert_int_equal(enter(t, i, 0, (uint64_t)i % 2, &session), KAFKA_NONE);
    assert_int_equal(enter(t, -1, 0, 1, &session), KAFKA_SHARE_SESSION_LIMIT_REACHED);
    assert_int_equal(enter(t, 0, 0, 0, &session), KAFKA_NONE);
    share_sessions_disconnect(t, 0);
    assert_int_equal(lost, SHARE_SESSIONS_MAX / 2);
    assert_int_equal(enter(t, -1, 0, 1, &session), KAFKA_NONE);
    share_sessions_free(t);
}

TEST(session_follows_its_member_to_a_new_connection)
{
    int lost = 0;
    struct share_session *first, *second;
    struct share_sessions *t = share_sessions_new(count_lost, &lost);
    enter(t, 1, 0, 10, &first);
    uint64_t id = first->id;
    enter(t, 1, 0, 11, &second);
    share_sessions_disconnect(t, 10);
    assert_int_equal(lost, 0);
    assert_int_equal(second->id, id);
    share_sessions_free(t);
}

TEST(partitions_are_limited_in_each_session_and_in_all)
{
    enum {
        MAX = SHARE_SESSION_PARTITIONS_MAX,
        FULL_SESSIONS = SHARE_SESSIONS_PARTITIONS_MAX / MAX
    };
    int lost = 0;
    struct share_session *session;
    struct share_sessions *t = share_sessions_new(count_lost, &lost);
    struct share_topic_partition *partitions = calloc(MAX + 1, sizeof *partitions);
    for (int i = 0; i <= FULL_SESSIONS; i++) {
        enter(t, i, 0, (uint64_t)i, &session);
        assert_false(share_sessions_set_partitions(t, session, partitions, MAX + 1));
        assert_int_equal(share_sessions_set_partitions(t, session, partitions, MAX),
                         i < FULL_SESSIONS);
    }
    share_sessions_disconnect(t, 0);
    assert_true(share_sessions_set_partitions(t, session, partitions, MAX));
    free(partitions);
    share_sessions_free(t);
}
