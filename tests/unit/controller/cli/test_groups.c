#include "tests/lib/c/test.h"
#include "tests/unit/controller/cli/cli_fixture.h"

#include "proto/gen/consumer_assignment.h"
#include "proto/gen/consumer_group_describe.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/describe_groups.h"
#include "proto/gen/fetch.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/list_offsets.h"
#include "proto/gen/metadata.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "proto/kafka_error.h"
#include "proto/record.h"

/* Two brokers, 1 and 2; topic "orders" has two partitions, of 50 and 100 records, led by 1; the consumer
 * group "billing" has one member that reads partition 1, "stocks", of the protocol "consumer", one that reads
 * partition 0. */
enum { PARTITIONS = 2 };

struct story {
    struct fake fake;
    int coordinator; /* node id */
    int moves;       /* so many requests find that it has moved to the other broker */
    int leaderless;  /* so many Metadata answers know no leader */
    int beginning;   /* so many ListGroups answers of a coordinator that is not ready */
    int16_t code;    /* of OffsetCommit, DeleteGroups */
    int64_t committed[PARTITIONS];
    int64_t first; /* offset that is left, of both partitions */
};

static void tell_metadata(struct story *s, int16_t version, struct reader *body, struct writer *w)
{
    struct metadata_request q;
    struct metadata_response m;
    struct arena *a = &s->fake.arena;
    metadata_request_decode(body, version, a, &q);
    metadata_response_init(&m);
    metadata_broker_array_init(&m.brokers, a, SERVERS);
    for (int i = 0; i < SERVERS; i++) {
        m.brokers.at[i].node_id = i + 1;
        m.brokers.at[i].host = slice_of_text("127.0.0.1");
        m.brokers.at[i].port = fake_port(&s->fake, i);
    }
    metadata_topic_result_array_init(&m.topics, a, q.topics.n);
    for (uint32_t t = 0; t < q.topics.n; t++) {
        m.topics.at[t].name = q.topics.at[t].name;
        metadata_partition_result_array_init(&m.topics.at[t].partitions, a, PARTITIONS);
        for (int32_t i = 0; i < PARTITIONS; i++) {
            m.topics.at[t].partitions.at[i].index = i;
            m.topics.at[t].partitions.at[i].leader_id = s->leaderless > 0 ? -1 : 1;
        }
        s->leaderless--;
    }
    metadata_response_encode(w, version, &m);
}

static void tell_offset(struct story *s, int16_t version, struct reader *body, struct writer *w)
{
    struct list_offsets_request q;
    struct list_offsets_response a;
    list_offsets_request_decode(body, version, &s->fake.arena, &q);
    list_offsets_response_init(&a);
    list_offsets_topic_result_array_init(&a.topics, &s->fake.arena, 1);
    list_offsets_partition_result_array_init(&a.topics.at[0].partitions, &s->fake.arena, 1);
    struct list_offsets_partition *p = &q.topics.at[0].partitions.at[0];
    a.topics.at[0].partitions.at[0].index = p->index;
    a.topics.at[0].partitions.at[0].offset = p->timestamp == -2 ? s->first : 50 * (p->index + 1);
    list_offsets_response_encode(w, version, &a);
}

static void tell_coordinator(struct story *s, int16_t version, struct reader *body,
                             struct writer *w)
{
    struct find_coordinator_request q;
    struct find_coordinator_response a;
    find_coordinator_request_decode(body, version, &s->fake.arena, &q);
    find_coordinator_response_init(&a);
    find_coordinator_coordinator_array_init(&a.coordinators, &s->fake.arena, 1);
    a.coordinators.at[0].key = q.coordinator_keys.at[0];
    a.coordinators.at[0].node_id = s->coordinator;
    a.coordinators.at[0].host = slice_of_text("127.0.0.1");
    a.coordinators.at[0].port = fake_port(&s->fake, s->coordinator - 1);
    find_coordinator_response_encode(w, version, &a);
}

static void tell_groups(struct story *s, int server, int16_t version, struct writer *w)
{
    struct list_groups_response a;
    list_groups_response_init(&a);
    if (s->beginning-- > 0) {
        a.error_code = KAFKA_COORDINATOR_NOT_AVAILABLE;
        list_groups_response_encode(w, version, &a);
        return;
    }
    list_groups_group_array_init(&a.groups, &s->fake.arena, 1);
    a.groups.at[0].group_id = slice_of_text(server == 0 ? "shipping" : "billing");
    a.groups.at[0].group_state = slice_of_text(server == 0 ? "Empty" : "Stable");
    a.groups.at[0].protocol_type = slice_of_text(server == 0 ? "" : "consumer");
    a.groups.at[0].group_type = slice_of_text("classic");
    list_groups_response_encode(w, version, &a);
}

static struct slice assignment(struct story *s)
{
    struct consumer_assignment x;
    struct writer w;
    consumer_assignment_init(&x);
    consumer_assignment_topic_array_init(&x.topics, &s->fake.arena, 1);
    x.topics.at[0].name = slice_of_text("orders");
    x.topics.at[0].partitions =
        (struct int32_array){ .at = arena_alloc(&s->fake.arena, sizeof(int32_t)), .n = 1 };
    x.topics.at[0].partitions.at[0] = 1;
    writer_init(&w, NULL);
    consumer_assignment_encode(&w, 0, &x);
    struct buf *bytes = writer_finish_buf(&w);
    struct slice kept = arena_slice(&s->fake.arena, buf_slice(bytes));
    buf_unref(bytes);
    return kept;
}

static void tell_described(struct story *s, int16_t version, struct reader *body, struct writer *w)
{
    struct describe_groups_request q;
    struct describe_groups_response a;
    describe_groups_request_decode(body, version, &s->fake.arena, &q);
    describe_groups_response_init(&a);
    describe_groups_group_array_init(&a.groups, &s->fake.arena, 1);
    struct describe_groups_group *g = &a.groups.at[0];
    g->group_id = q.groups.at[0];
    if (s->moves-- > 0) {
        s->coordinator = 3 - s->coordinator;
        g->error_code = KAFKA_NOT_COORDINATOR;
    } else if (!slice_equal_text(g->group_id, "billing")) {
        g->group_state = slice_of_text("Dead");
    } else {
        g->group_state = slice_of_text("Stable");
        g->protocol_type = slice_of_text("consumer");
        describe_groups_member_array_init(&g->members, &s->fake.arena, 1);
        g->members.at[0].member_id = slice_of_text("m-1");
        g->members.at[0].client_id = slice_of_text("till");
        g->members.at[0].client_host = slice_of_text("/10.0.0.9");
        g->members.at[0].member_assignment = assignment(s);
    }
    describe_groups_response_encode(w, version, &a);
}

static void tell_modern(struct story *s, int16_t version, struct reader *body, struct writer *w)
{
    struct consumer_group_describe_request q;
    struct consumer_group_describe_response a;
    struct arena *arena = &s->fake.arena;
    consumer_group_describe_request_decode(body, version, arena, &q);
    consumer_group_describe_response_init(&a);
    consumer_group_describe_group_array_init(&a.groups, arena, 1);
    struct consumer_group_describe_group *g = &a.groups.at[0];
    g->group_id = q.group_ids.at[0];
    if (!slice_equal_text(g->group_id, "stocks")) {
        g->error_code = KAFKA_GROUP_ID_NOT_FOUND;
    } else {
        static int32_t first = 0;
        g->state = slice_of_text("Stable");
        g->assignor = slice_of_text("uniform");
        g->last_rebalance = slice_of_text("m-2 joined");
        consumer_group_describe_member_array_init(&g->members, arena, 1);
        g->members.at[0].member_id = slice_of_text("m-2");
        g->members.at[0].client_id = slice_of_text("shelf");
        g->members.at[0].client_host = slice_of_text("/10.0.0.9");
        struct consumer_group_describe_assignment *reads = &g->members.at[0].assignment;
        consumer_group_describe_topic_partitions_array_init(&reads->topic_partitions, arena, 1);
        reads->topic_partitions.at[0].topic_name = slice_of_text("orders");
        reads->topic_partitions.at[0].partitions = (struct int32_array){ .at = &first, .n = 1 };
    }
    consumer_group_describe_response_encode(w, version, &a);
}

/* Of partition 0 alone. */
static void tell_committed(struct story *s, int16_t version, struct writer *w)
{
    struct offset_fetch_response a;
    offset_fetch_response_init(&a);
    offset_fetch_group_result_array_init(&a.groups, &s->fake.arena, 1);
    offset_fetch_topic_result_array_init(&a.groups.at[0].topics, &s->fake.arena, 1);
    struct offset_fetch_topic_result *t = &a.groups.at[0].topics.at[0];
    t->name = slice_of_text("orders");
    offset_fetch_partition_result_array_init(&t->partitions, &s->fake.arena, 1);
    t->partitions.at[0].committed_offset = 30;
    offset_fetch_response_encode(w, version, &a);
}

static void take_commit(struct story *s, int16_t version, struct reader *body, struct writer *w)
{
    struct offset_commit_request q;
    struct offset_commit_response a;
    struct arena *arena = &s->fake.arena;
    offset_commit_request_decode(body, version, arena, &q);
    assert_int_equal(reader_done(body), STATUS_OK);
    assert_int_equal(q.generation_id_or_member_epoch, -1);
    offset_commit_response_init(&a);
    offset_commit_topic_result_array_init(&a.topics, arena, 1);
    const struct offset_commit_partition_array *parts = &q.topics.at[0].partitions;
    offset_commit_partition_result_array_init(&a.topics.at[0].partitions, arena, parts->n);
    for (uint32_t i = 0; i < parts->n; i++) {
        a.topics.at[0].partitions.at[i].error_code = s->code;
        if (s->code == 0)
            s->committed[parts->at[i].partition_index] = parts->at[i].committed_offset;
    }
    offset_commit_response_encode(w, version, &a);
}

static void take_deletion(struct story *s, int16_t version, struct writer *w)
{
    struct delete_groups_response a;
    delete_groups_response_init(&a);
    delete_groups_result_array_init(&a.results, &s->fake.arena, 1);
    a.results.at[0].error_code = s->code;
    delete_groups_response_encode(w, version, &a);
}

/* Every offset holds a record. */
static void tell_records(struct story *s, int16_t version, struct reader *body, struct writer *w)
{
    static const struct record records[100];
    struct fetch_request q;
    struct fetch_response a;
    struct arena *arena = &s->fake.arena;
    struct buf *batch = record_batch_new(NULL, records, 100, RECORD_BATCH_PLAIN);
    struct piece piece = { .slice = arena_slice(arena, buf_slice(batch)) };
    buf_unref(batch);
    fetch_request_decode(body, version, arena, &q);
    fetch_response_init(&a);
    fetch_topic_result_array_init(&a.topics, arena, 1);
    struct fetch_partition_result_array *results = &a.topics.at[0].partitions;
    fetch_partition_result_array_init(results, arena, q.topics.at[0].partitions.n);
    for (uint32_t i = 0; i < results->n; i++) {
        results->at[i].index = q.topics.at[0].partitions.at[i].index;
        results->at[i].records = records_of(&piece);
    }
    fetch_response_encode(w, version, &a);
}

static bool answer(struct fake *f, int server, int16_t api_key, int16_t version,
                   struct reader *body, struct writer *w)
{
    struct story *s = f->user;
    switch (api_key) {
    case API_METADATA: tell_metadata(s, version, body, w); return true;
    case API_LIST_OFFSETS: tell_offset(s, version, body, w); return true;
    case API_FETCH: tell_records(s, version, body, w); return true;
    case API_FIND_COORDINATOR: tell_coordinator(s, version, body, w); return true;
    case API_LIST_GROUPS: tell_groups(s, server, version, w); return true;
    }
    assert_int_equal(server + 1, s->coordinator); /* nobody else is asked for these */
    switch (api_key) {
    case API_DESCRIBE_GROUPS: tell_described(s, version, body, w); return true;
    case API_CONSUMER_GROUP_DESCRIBE: tell_modern(s, version, body, w); return true;
    case API_OFFSET_FETCH: tell_committed(s, version, w); return true;
    case API_OFFSET_COMMIT: take_commit(s, version, body, w); return true;
    case API_DELETE_GROUPS: take_deletion(s, version, w); return true;
    }
    fail_msg("API %d is not in this story", api_key);
    return false;
}

static int setup(void **state)
{
    struct story *s = calloc(1, sizeof *s);
    fake_open(&s->fake, answer);
    s->fake.user = s;
    s->coordinator = 2;
    s->committed[0] = s->committed[1] = -1;
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct story *s = *state;
    fake_close(&s->fake);
    free(s);
    return 0;
}

static int run(struct story *s, const char *words)
{
    char line[512];
    snprintf(line, sizeof line, "%s -b 127.0.0.1:%u", words, fake_port(&s->fake, 0));
    return flotilla(&s->fake, line);
}

TEST(all_brokers_are_asked_for_their_consumer_groups)
{
    struct story *s = *state;
    assert_int_equal(run(s, "group list"), CLI_DONE);
    assert_string_equal(s->fake.out, "GROUP    STATE  TYPE    PROTOCOL COORDINATOR LAG\n"
                                     "billing  Stable classic consumer           2  20\n"
                                     "shipping Empty  classic -                  1  20\n");
}

/* Two of three brokers were away, and the list was empty. */
TEST(a_list_without_those_that_nobody_coordinates_now_is_none)
{
    struct story *s = *state;
    s->leaderless = 2;
    s->beginning = 2;
    assert_int_equal(run(s, "group list"), CLI_DONE);
    assert_says(s->fake.out, "billing");
    assert_says(s->fake.out, "shipping");
    s->leaderless = 1000;
    assert_int_equal(run(s, "group list -t 300ms"), CLI_TIMED_OUT);
    assert_string_equal(s->fake.out, "");
    assert_says(s->fake.err, "cannot list all consumer groups: __consumer_offsets: partition 0 "
                             "has no leader");
    s->leaderless = 0;
    s->beginning = 1000;
    assert_int_equal(run(s, "group list -t 300ms"), CLI_TIMED_OUT);
    assert_string_equal(s->fake.out, "");
}

TEST(what_is_read_and_what_is_assigned_stand_side_by_side)
{
    struct story *s = *state;
    assert_int_equal(run(s, "group describe billing"), CLI_DONE);
    assert_string_equal(s->fake.out, "consumer group billing: Stable, 1 member, lag 120, "
                                     "coordinated by broker 2\n"
                                     "\n"
                                     "MEMBER INSTANCE CLIENT HOST      PARTITIONS\n"
                                     "m-1    -        till   /10.0.0.9          1\n"
                                     "\n"
                                     "TOPIC  PARTITION COMMITTED END LAG MEMBER\n"
                                     "orders         0        30  50  20 -\n"
                                     "orders         1         - 100 100 m-1\n");
}

TEST(what_is_deleted_is_no_lag)
{
    struct story *s = *state;
    s->first = 45;
    assert_int_equal(run(s, "group describe billing"), CLI_DONE);
    assert_says(s->fake.out, "lag 75, coordinated");
    assert_says(s->fake.out, "orders         1         - 100  55 m-1\n");
}

/* One of its partitions was without a leader, or of a topic just deleted, and nothing was shown of the others. */
TEST(a_partition_that_nobody_leads_hides_nothing_else)
{
    struct story *s = *state;
    s->leaderless = 1000;
    assert_int_equal(run(s, "group describe billing -t 300ms"), CLI_DONE);
    assert_says(s->fake.out, "lag 0 or more, coordinated by broker 2");
    assert_says(s->fake.out, "orders         0        30   -   - -\n");
    assert_int_equal(run(s, "group describe billing -o json -t 300ms"), CLI_DONE);
    assert_says(s->fake.out, "\"lag\": null");
}

TEST(both_protocols_look_alike)
{
    struct story *s = *state;
    assert_int_equal(run(s, "group describe stocks"), CLI_DONE);
    assert_string_equal(s->fake.out, "consumer group stocks: Stable, 1 member, lag 20, "
                                     "coordinated by broker 2\n"
                                     "last rebalance: m-2 joined\n"
                                     "\n"
                                     "MEMBER INSTANCE CLIENT HOST      PARTITIONS\n"
                                     "m-2    -        shelf  /10.0.0.9          1\n"
                                     "\n"
                                     "TOPIC  PARTITION COMMITTED END LAG MEMBER\n"
                                     "orders         0        30  50  20 m-2\n");
}

TEST(a_coordinator_that_has_moved_is_looked_for_again)
{
    struct story *s = *state;
    s->moves = 3;
    assert_int_equal(run(s, "group describe billing -o json"), CLI_DONE);
    assert_int_equal(asked(&s->fake, -1, API_DESCRIBE_GROUPS), 4);
    assert_says(s->fake.out, "\"coordinator\": 1");
    assert_int_equal(run(s, "group describe nobody"), CLI_NOT_FOUND);
    assert_says(s->fake.err, "consumer group nobody: no such consumer group");
}

TEST(a_reset_commits_what_it_shows)
{
    struct story *s = *state;
    assert_int_equal(run(s, "group reset billing orders --to -10 --dry-run"), CLI_DONE);
    assert_int_equal(asked(&s->fake, -1, API_OFFSET_COMMIT), 0);
    assert_int_equal(run(s, "group reset billing orders --to -10"), CLI_DONE);
    assert_string_equal(s->fake.out, "TOPIC  PARTITION OFFSET END BEFORE\n"
                                     "orders         0     40  50     30\n"
                                     "orders         1     90 100      -\n");
    assert_says(s->fake.err, "--offsets 0=30 billing orders\n");
    assert_int_equal(s->committed[0], 40);
    assert_int_equal(s->committed[1], 90);
    assert_int_equal(run(s, "group reset billing orders --partition 1 --to 7"), CLI_DONE);
    assert_int_equal(s->committed[0], 40);
    assert_int_equal(s->committed[1], 7);
    assert_int_equal(run(s, "group reset billing orders --partition 2"), CLI_NOT_FOUND);
    assert_int_equal(run(s, "group reset billing orders --to 70"), CLI_FAILED);
    assert_says(s->fake.err,
                "offset 70 is out of range; the start offset is 0 and the end offset is 50");
}

TEST(what_has_members_is_left_alone)
{
    struct story *s = *state;
    s->code = KAFKA_UNKNOWN_MEMBER_ID;
    assert_int_equal(run(s, "group reset billing orders --to beginning"), CLI_FAILED);
    assert_says(s->fake.err, "cannot change offsets while the group has members");
    s->code = KAFKA_NON_EMPTY_GROUP;
    assert_int_equal(run(s, "group delete billing"), CLI_FAILED);
    assert_says(s->fake.err, "the group has members; stop them first");
    s->code = 0;
    assert_int_equal(run(s, "group delete billing"), CLI_DONE);
    assert_string_equal(s->fake.out, "consumer group billing and its offsets deleted\n");
}

TEST_FIXTURE(setup, teardown)
