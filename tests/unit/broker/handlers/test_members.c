/* JoinGroup, SyncGroup, Heartbeat, LeaveGroup over the wire: three brokers with their controller on virtual
 * time. What a consumer group decides is tested in unit/broker/group. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/members_fixture.h"

#include "broker/broker.h"
#include "broker/group/coordinator.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_delete.h"

/* ---- what clients see ---- */

TEST(a_member_comes_works_and_goes_in_every_version)
{
    struct scene *s = *state;
    for (int16_t version = 0; version <= 9; version++) {
        struct consumer *m = member_new(s, "consumer");
        assert_int_equal(join(s, m, version), KAFKA_NONE);
        assert_int_equal(m->seen_n, 1);
        assert_int_equal(sync(s, m, at_most(version, 5)), KAFKA_NONE);
        assert_string_equal(m->assignment, "first");
        assert_int_equal(heartbeat(s, m, at_most(version, 4)), KAFKA_NONE);
        assert_int_equal(leave(s, m, at_most(version, 5)), KAFKA_NONE);
        assert_int_equal(leave(s, m, at_most(version, 5)), KAFKA_UNKNOWN_MEMBER_ID);
        assert_int_equal(heartbeat(s, m, at_most(version, 4)), KAFKA_UNKNOWN_MEMBER_ID);
        member_free(m);
    }
}

static void two_members(struct scene *s, struct consumer *a, struct consumer *b)
{
    assert_int_equal(join(s, a, 9), KAFKA_NONE);
    assert_int_equal(sync(s, a, 5), KAFKA_NONE);
    join_send(s, b, 9);
    assert_int_equal(join_wait(b), KAFKA_MEMBER_ID_REQUIRED);
    join_send(s, b, 9);
    flotilla_run(s->f, 100);
    assert_int_equal(heartbeat(s, a, 4), KAFKA_REBALANCE_IN_PROGRESS);
    assert_int_equal(join(s, a, 9), KAFKA_NONE);
    assert_int_equal(join_wait(b), KAFKA_NONE);
    sync_send(s, b, 5);
    assert_int_equal(sync(s, a, 5), KAFKA_NONE);
    assert_int_equal(sync_wait(b), KAFKA_NONE);
    assert_string_equal(a->assignment, "first");
    assert_string_equal(b->assignment, "second");
}

TEST(members_go_on_when_their_coordinator_dies)
{
    struct scene *s = *state;
    struct consumer *a = member_new(s, "a"), *b = member_new(s, "b");
    two_members(s, a, b);
    flotilla_kill(s->f, BROKER(s->coordinator), SIM_KILL);
    find_coordinator(s);
    assert_int_equal(heartbeat(s, a, 4), KAFKA_NONE);
    flotilla_run(s->f, SESSION_MS - 1000); /* b has its whole session to find the new one */
    assert_int_equal(heartbeat(s, a, 4), KAFKA_NONE);
    assert_int_equal(heartbeat(s, b, 4), KAFKA_NONE);
    assert_int_equal(sync(s, b, 5), KAFKA_NONE);
    assert_string_equal(b->assignment, "second");
    flotilla_run(s->f, SESSION_MS - 500); /* and then it dies */
    assert_int_equal(heartbeat(s, a, 4), KAFKA_NONE);
    flotilla_run(s->f, 1000);
    assert_int_equal(heartbeat(s, a, 4), KAFKA_REBALANCE_IN_PROGRESS);
    member_free(a);
    member_free(b);
}

/* As virtual machines are for a snapshot. Whatever members have said meanwhile lies in the sockets. */
TEST(members_stay_when_all_brokers_stood_still)
{
    struct scene *s = *state;
    struct consumer *a = member_new(s, "a"), *b = member_new(s, "b");
    two_members(s, a, b);
    for (int i = 1; i <= BROKERS; i++) sim_process_pause(flotilla_process(s->f, BROKER(i)));
    flotilla_run(s->f, 2 * SESSION_MS);
    for (int i = 1; i <= BROKERS; i++) sim_process_resume(flotilla_process(s->f, BROKER(i)));
    flotilla_run(s->f, 2000);
    find_coordinator(s);
    assert_int_equal(heartbeat(s, a, 4), KAFKA_NONE);
    assert_int_equal(heartbeat(s, b, 4), KAFKA_NONE);
    flotilla_run(s->f, SESSION_MS - 500); /* and who is silent then is out as ever */
    assert_int_equal(heartbeat(s, a, 4), KAFKA_NONE);
    flotilla_run(s->f, 1000);
    assert_int_equal(heartbeat(s, a, 4), KAFKA_REBALANCE_IN_PROGRESS);
    member_free(a);
    member_free(b);
}

TEST(a_heartbeat_does_not_hear_that_its_coordinator_is_loading)
{
    struct scene *s = *state;
    struct consumer *m = member_new(s, "consumer");
    int dead = s->coordinator, error;
    assert_int_equal(join(s, m, 9), KAFKA_NONE);
    assert_int_equal(sync(s, m, 5), KAFKA_NONE);
    flotilla_kill(s->f, BROKER(dead), SIM_KILL);
    do { /* at one and the other, all the time */
        do s->coordinator = s->coordinator % BROKERS + 1;
        while (s->coordinator == dead);
        error = heartbeat(s, m, 4);
        assert_int_not_equal(error, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    } while (error != KAFKA_NONE);
    member_free(m);
}

/* Java's client and aiokafka take that for the end, too: they know it as an answer to JoinGroup alone. */
TEST(who_wants_its_partitions_does_not_hear_that_its_coordinator_is_loading)
{
    struct scene *s = *state;
    struct consumer *m = member_new(s, "consumer");
    int dead = s->coordinator, error;
    assert_int_equal(join(s, m, 9), KAFKA_NONE);
    assert_int_equal(sync(s, m, 5), KAFKA_NONE);
    flotilla_kill(s->f, BROKER(dead), SIM_KILL);
    do {
        do s->coordinator = s->coordinator % BROKERS + 1;
        while (s->coordinator == dead);
        error = sync(s, m, 5);
        assert_int_not_equal(error, KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    } while (error != KAFKA_NONE);
    member_free(m);
}

TEST(who_waits_at_a_coordinator_that_stops_is_sent_on)
{
    struct scene *s = *state;
    struct consumer *a = member_new(s, "a"), *b = member_new(s, "b"), *c = member_new(s, "c");
    two_members(s, a, b);
    join_send(s, c, 3);
    flotilla_run(s->f, 100);
    flotilla_stop(s->f, BROKER(s->coordinator));
    assert_int_equal(join_wait(c), KAFKA_NOT_COORDINATOR);
    find_coordinator(s);
    assert_int_equal(heartbeat(s, a, 4), KAFKA_NONE);
    member_free(a);
    member_free(b);
    member_free(c);
}

TEST(a_member_whose_connection_ends_while_it_waits_is_forgotten)
{
    struct scene *s = *state;
    struct consumer *a = member_new(s, "a"), *b = member_new(s, "b"), *c = member_new(s, "c");
    two_members(s, a, b);
    join_send(s, c, 3); /* it does not know its id */
    flotilla_run(s->f, 100);
    link_cut(c->k->brokers[s->coordinator - 1].link);
    flotilla_run(s->f, 100);
    assert_int_equal(join_wait(c), -1);
    join_send(s, a, 9);
    assert_int_equal(join(s, b, 9), KAFKA_NONE);
    assert_int_equal(join_wait(a), KAFKA_NONE);
    assert_int_equal(a->seen_n + b->seen_n, 2);
    member_free(a);
    member_free(b);
    member_free(c);
}

TEST(another_broker_sends_members_to_their_coordinator)
{
    struct scene *s = *state;
    struct consumer *m = member_new(s, "consumer");
    s->coordinator = s->coordinator % BROKERS + 1;
    assert_int_equal(join(s, m, 9), KAFKA_NOT_COORDINATOR);
    assert_int_equal(sync(s, m, 5), KAFKA_NOT_COORDINATOR);
    assert_int_equal(heartbeat(s, m, 4), KAFKA_NOT_COORDINATOR);
    assert_int_equal(leave(s, m, 5), KAFKA_NOT_COORDINATOR);
    assert_int_equal(leave(s, m, 2), KAFKA_NOT_COORDINATOR);
    member_free(m);
}

/* ---- what others see of them ---- */

/* DescribeGroups: its state; `members` has how many there are, `x` keeps the rest until question_end. */
static struct describe_groups_group describe(struct scene *s, struct kafka *k, struct question *x)
{
    struct describe_groups_request q;
    struct describe_groups_response a;
    struct slice g = slice_of_text("g");
    question_begin(x, k, (size_t)s->coordinator - 1, API_DESCRIBE_GROUPS, 5);
    describe_groups_request_init(&q);
    q.groups = (struct string_array){ .at = &g, .n = 1 };
    describe_groups_request_encode(&x->w, 5, &q);
    question_ask(x);
    describe_groups_response_decode(&x->body, 5, &x->arena, &a);
    assert_int_equal(a.groups.n, 1);
    return a.groups.at[0];
}

static int delete_group(struct scene *s, struct kafka *k)
{
    struct question x;
    struct delete_groups_request q;
    struct delete_groups_response a;
    struct slice g = slice_of_text("g");
    question_begin(&x, k, (size_t)s->coordinator - 1, API_DELETE_GROUPS, 2);
    delete_groups_request_init(&q);
    q.groups_names = (struct string_array){ .at = &g, .n = 1 };
    delete_groups_request_encode(&x.w, 2, &q);
    question_ask(&x);
    delete_groups_response_decode(&x.body, 2, &x.arena, &a);
    int error = a.results.at[0].error_code;
    question_end(&x);
    return error;
}

/* ListGroups: how many there are in this state, or minus the error. */
static int list(struct scene *s, struct kafka *k, const char *state)
{
    struct question x;
    struct list_groups_request q;
    struct list_groups_response a;
    struct slice text = slice_of_text(state);
    question_begin(&x, k, (size_t)s->coordinator - 1, API_LIST_GROUPS, 4);
    list_groups_request_init(&q);
    q.states_filter = (struct string_array){ .at = &text, .n = 1 };
    list_groups_request_encode(&x.w, 4, &q);
    question_ask(&x);
    list_groups_response_decode(&x.body, 4, &x.arena, &a);
    int n = a.error_code != 0 ? -a.error_code : (int)a.groups.n;
    question_end(&x);
    return n;
}

/* Why it rebalanced last, as `flotilla group describe` shows it. */
static void assert_why(struct scene *s, struct consumer *asks, const char *reason,
                       const char *member)
{
    struct question x;
    char why[128], seen[128];
    snprintf(why, sizeof why, "%s member=%s", reason, member);
    slice_to_text(describe(s, asks->k, &x).last_rebalance, seen, sizeof seen);
    question_end(&x);
    assert_string_equal(seen, why);
}

TEST(a_consumer_group_says_why_it_rebalanced)
{
    struct scene *s = *state;
    struct consumer *a = member_new(s, "a"), *b = member_new(s, "b");
    two_members(s, a, b);
    assert_why(s, a, "member_joined", b->id);
    assert_int_equal(leave(s, b, 5), KAFKA_NONE);
    assert_why(s, a, "member_left", b->id);
    member_free(a);
    member_free(b);
}

TEST(a_consumer_group_is_shown_with_its_members)
{
    struct scene *s = *state;
    struct question x;
    struct consumer *m = member_new(s, "consumer");
    assert_int_equal(join(s, m, 9), KAFKA_NONE);
    struct describe_groups_group g = describe(s, m->k, &x); /* nothing of it is stored yet */
    assert_true(slice_equal_text(g.group_state, "CompletingRebalance"));
    assert_true(slice_equal_text(g.protocol_data, ""));
    assert_int_equal(g.members.n, 1);
    assert_int_equal(g.members.at[0].member_metadata.n, 0);
    question_end(&x);
    assert_int_equal(list(s, m->k, "CompletingRebalance"), 1);

    assert_int_equal(sync(s, m, 5), KAFKA_NONE);
    g = describe(s, m->k, &x);
    assert_true(slice_equal_text(g.group_state, "Stable"));
    assert_true(slice_equal_text(g.protocol_type, "consumer"));
    assert_true(slice_equal_text(g.protocol_data, "range"));
    assert_int_equal(g.members.n, 1);
    assert_true(slice_equal_text(g.members.at[0].member_id, m->id));
    assert_true(slice_equal_text(g.members.at[0].member_assignment, "first"));
    assert_int_equal(g.members.at[0].member_metadata.n, 6);
    question_end(&x);
    assert_int_equal(list(s, m->k, "Stable"), 1);
    assert_int_equal(list(s, m->k, "Empty"), 0);
    member_free(m);
}

/* It might have been deposed, and its consumer groups have changed elsewhere. */
TEST(a_coordinator_that_hears_nobody_shows_no_consumer_group)
{
    struct scene *s = *state;
    struct question x;
    struct consumer *m = member_new(s, "consumer");
    assert_int_equal(join(s, m, 9), KAFKA_NONE);
    assert_int_equal(sync(s, m, 5), KAFKA_NONE);
    cut_off_coordinator(s);
    assert_int_equal(describe(s, m->k, &x).error_code, KAFKA_NOT_COORDINATOR);
    question_end(&x);
    sim_heal_all(flotilla_sim(s->f));
    flotilla_run(s->f, 3000);
    find_coordinator(s);
    assert_int_equal(list(s, m->k, "Stable"), 1);
    cut_off_coordinator(s);
    assert_int_equal(list(s, m->k, "Stable"), -KAFKA_COORDINATOR_NOT_AVAILABLE);
    sim_heal_all(flotilla_sim(s->f));
    member_free(m);
}

TEST(a_consumer_group_is_deleted_when_its_last_member_has_left)
{
    struct scene *s = *state;
    struct question x;
    struct consumer *m = member_new(s, "consumer");
    assert_int_equal(join(s, m, 9), KAFKA_NONE);
    assert_int_equal(sync(s, m, 5), KAFKA_NONE);
    assert_int_equal(delete_group(s, m->k), KAFKA_NON_EMPTY_GROUP);
    assert_int_equal(heartbeat(s, m, 4), KAFKA_NONE);
    assert_int_equal(leave(s, m, 5), KAFKA_NONE);
    assert_true(slice_equal_text(describe(s, m->k, &x).group_state, "Empty"));
    question_end(&x);
    assert_int_equal(delete_group(s, m->k), KAFKA_NONE);
    assert_true(slice_equal_text(describe(s, m->k, &x).group_state, "Dead"));
    question_end(&x);
    assert_int_equal(delete_group(s, m->k), KAFKA_GROUP_ID_NOT_FOUND);
    member_free(m);
}

static void commit(struct scene *s, struct consumer *m, const char *topic)
{
    struct offset_commit_request q;
    struct offset_commit_response a;
    struct offset_commit_partition p = { .committed_offset = 5, .committed_metadata = SLICE_NULL };
    struct offset_commit_topic t = { .name = slice_of_text(topic), .partitions = { &p, 1, false } };
    question_begin(&m->x, m->k, (size_t)s->coordinator - 1, API_OFFSET_COMMIT, 7);
    offset_commit_request_init(&q);
    q.group_id = slice_of_text("g");
    q.generation_id_or_member_epoch = m->generation;
    q.member_id = slice_of_text(m->id);
    q.topics = (struct offset_commit_topic_array){ &t, 1, false };
    offset_commit_request_encode(&m->x.w, 7, &q);
    question_ask(&m->x);
    offset_commit_response_decode(&m->x.body, 7, &m->x.arena, &a);
    assert_int_equal(a.topics.at[0].partitions.at[0].error_code, 0);
    question_end(&m->x);
}

static int delete_offset(struct scene *s, struct kafka *k, const char *topic)
{
    struct question x;
    struct offset_delete_request q;
    struct offset_delete_response a;
    struct offset_delete_partition p = { .partition_index = 0 };
    struct offset_delete_topic t = { .name = slice_of_text(topic), .partitions = { &p, 1, false } };
    question_begin(&x, k, (size_t)s->coordinator - 1, API_OFFSET_DELETE, 0);
    offset_delete_request_init(&q);
    q.group_id = slice_of_text("g");
    q.topics = (struct offset_delete_topic_array){ &t, 1, false };
    offset_delete_request_encode(&x.w, 0, &q);
    question_ask(&x);
    offset_delete_response_decode(&x.body, 0, &x.arena, &a);
    assert_int_equal(a.error_code, 0);
    int error = a.topics.at[0].partitions.at[0].error_code;
    question_end(&x);
    return error;
}

TEST(offsets_of_what_a_member_reads_are_not_deleted)
{
    struct scene *s = *state;
    struct consumer *m = member_new(s, "consumer");
    m->subscription = slice_of("\0\0\0\0\0\1\0\1t\0\0\0\0", 13);
    assert_int_equal(kafka_create_topic(m->k, "t", 1, 1, 20000, NULL), 0);
    assert_int_equal(kafka_create_topic(m->k, "u", 1, 1, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    assert_int_equal(join(s, m, 9), KAFKA_NONE);
    assert_int_equal(sync(s, m, 5), KAFKA_NONE);
    commit(s, m, "t");
    commit(s, m, "u");
    assert_int_equal(delete_offset(s, m->k, "t"), KAFKA_GROUP_SUBSCRIBED_TO_TOPIC);
    assert_int_equal(delete_offset(s, m->k, "u"), KAFKA_NONE);
    assert_int_equal(leave(s, m, 5), KAFKA_NONE);
    assert_int_equal(delete_offset(s, m->k, "t"), KAFKA_NONE);
    member_free(m);
}

TEST(group_without_members_stays_empty_after_its_last_offset_is_deleted)
{
    struct scene *s = *state;
    struct question x;
    struct consumer *tool = member_new(s, "tool");
    tool->generation = -1;
    assert_int_equal(kafka_create_topic(tool->k, "t", 1, 1, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    commit(s, tool, "t");
    assert_int_equal(delete_offset(s, tool->k, "t"), KAFKA_NONE);
    flotilla_run(s->f, 60000);
    assert_true(slice_equal_text(describe(s, tool->k, &x).group_state, "Empty"));
    question_end(&x);
    assert_int_equal(delete_group(s, tool->k), KAFKA_NONE);
    assert_int_equal(delete_group(s, tool->k), KAFKA_GROUP_ID_NOT_FOUND);
    member_free(tool);
}

static bool is_loading_group(struct scene *s, int broker)
{
    struct desk *desk;
    return coordinator_desk(flotilla_broker(s->f, broker)->coordinator, slice_of_text("g"),
                            &desk) == KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

TEST(list_groups_waits_for_a_partition_that_is_loading)
{
    struct scene *s = *state;
    struct consumer *m = member_new(s, "consumer");
    int dead = s->coordinator;
    assert_int_equal(join(s, m, 9), KAFKA_NONE);
    assert_int_equal(sync(s, m, 5), KAFKA_NONE);
    sim_options(m->k->sim)->job_us[ENV_JOB_SYNC] = (struct sim_range){ 50000, 50000 };
    flotilla_kill(s->f, BROKER(dead), SIM_KILL);
    for (int ms = 0; s->coordinator == dead || !is_loading_group(s, s->coordinator); ms++) {
        assert_true(ms < 10000);
        s->coordinator = s->coordinator % BROKERS + 1;
        flotilla_run(s->f, 1);
    }
    assert_int_equal(list(s, m->k, "Stable"), 1);
    member_free(m);
}

TEST_FIXTURE(setup, teardown)
