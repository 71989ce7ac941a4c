/* When `flotilla consume --share` exits without --follow, against a scripted broker. Topic "jobs" has
 * two partitions, and its only record is in partition 1. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/cli/cli_fixture.h"

#include "proto/gen/find_coordinator.h"
#include "proto/gen/metadata.h"
#include "proto/gen/share_acknowledge.h"
#include "proto/gen/share_fetch.h"
#include "proto/gen/share_group_describe.h"
#include "proto/gen/share_group_heartbeat.h"
#include "proto/gen/share_records.h"
#include "proto/record.h"

enum { PARTITIONS = 2, LAST = PARTITIONS - 1 };

static const struct uuid topic_id = { { 7 } };

struct script {
    struct fake fake;
    int partial_heartbeats; /* so many assign only partition 0 */
    int empty_fetches;      /* so many get no record although one is available */
    bool has_other_member;  /* which is assigned partition 1 */
    uint32_t assigned_n;
    bool is_delivered;
};

static void write_metadata(struct script *s, int16_t version, struct reader *body, struct writer *w)
{
    struct metadata_request q;
    struct metadata_response a;
    struct arena *arena = &s->fake.arena;
    metadata_request_decode(body, version, arena, &q);
    metadata_response_init(&a);
    metadata_broker_array_init(&a.brokers, arena, 1);
    a.brokers.at->node_id = 1;
    a.brokers.at->host = slice_of_text("127.0.0.1");
    a.brokers.at->port = fake_port(&s->fake, 0);
    metadata_topic_result_array_init(&a.topics, arena, q.topics.n);
    for (uint32_t t = 0; t < q.topics.n; t++) {
        a.topics.at[t].name = q.topics.at[t].name;
        a.topics.at[t].topic_id = topic_id;
        metadata_partition_result_array_init(&a.topics.at[t].partitions, arena, PARTITIONS);
        for (int32_t i = 0; i < PARTITIONS; i++) {
            a.topics.at[t].partitions.at[i].index = i;
            a.topics.at[t].partitions.at[i].leader_id = 1;
        }
    }
    metadata_response_encode(w, version, &a);
}

static void write_coordinator(struct script *s, int16_t version, struct writer *w)
{
    struct find_coordinator_coordinator found = { .key = slice_of_text("g"),
                                                  .node_id = 1,
                                                  .host = slice_of_text("127.0.0.1"),
                                                  .port = fake_port(&s->fake, 0) };
    struct find_coordinator_response a;
    find_coordinator_response_init(&a);
    a.coordinators = (struct find_coordinator_coordinator_array){ .at = &found, .n = 1 };
    find_coordinator_response_encode(w, version, &a);
}

static void write_heartbeat(struct script *s, int16_t version, struct writer *w)
{
    int32_t numbers[PARTITIONS] = { 0, 1 };
    uint32_t n = s->has_other_member || s->partial_heartbeats-- > 0 ? 1 : PARTITIONS;
    struct share_group_heartbeat_topic_partitions topic = { topic_id, { .at = numbers, .n = n } };
    struct share_group_heartbeat_assignment assignment = { { .at = &topic, .n = 1 } };
    struct share_group_heartbeat_response a = { .member_epoch = 1 };
    if (n != s->assigned_n) a.assignment = &assignment;
    s->assigned_n = n;
    share_group_heartbeat_response_encode(w, version, &a);
}

static void write_group(const struct script *s, int16_t version, struct writer *w)
{
    int32_t number = LAST;
    struct slice text = slice_of_text("other");
    struct share_group_describe_topic_partitions topic = { topic_id,
                                                           slice_of_text("jobs"),
                                                           { .at = &number, .n = 1 } };
    struct share_group_describe_member other = {
        .member_id = text,
        .client_id = text,
        .client_host = text,
        .assignment.topic_partitions = { .at = &topic, .n = 1 },
    };
    struct share_group_describe_group group = {
        .group_id = slice_of_text("g"),
        .state = slice_of_text("Stable"),
        .assignor = slice_of_text("simple"),
        .members = { .at = &other, .n = s->has_other_member },
    };
    struct share_group_describe_response a = { .groups = { .at = &group, .n = 1 } };
    share_group_describe_response_encode(w, version, &a);
}

static void write_fetch(struct script *s, int16_t version, struct writer *w)
{
    bool delivers = !s->is_delivered && s->assigned_n == PARTITIONS && s->empty_fetches-- <= 0;
    struct record record = { .value = slice_of_text("job") };
    struct buf *batch = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct share_fetch_acquired acquired = { .delivery_count = 1 };
    struct share_fetch_partition_result partition = { .index = LAST,
                                                      .records = records_of(&piece),
                                                      .acquired = { .at = &acquired, .n = 1 } };
    struct share_fetch_topic_result topic = { topic_id, { .at = &partition, .n = 1 } };
    struct share_fetch_response a = { .topics = { .at = &topic, .n = delivers } };
    share_fetch_response_encode(w, version, &a);
    buf_unref(batch);
    s->is_delivered |= delivers;
}

static void write_state(struct script *s, int16_t version, struct reader *body, struct writer *w)
{
    struct share_records_request q;
    share_records_request_decode(body, version, &s->fake.arena, &q);
    struct share_records_response a = { .result.has_work =
                                            q.partition == LAST && !s->is_delivered };
    share_records_response_encode(w, version, &a);
}

static bool answer(struct fake *f, int server, int16_t api_key, int16_t version,
                   struct reader *body, struct writer *w)
{
    struct script *s = f->user;
    f->asked_n = 0; /* the number of rounds depends on timing */
    switch (api_key) {
    case API_METADATA: write_metadata(s, version, body, w); return true;
    case API_FIND_COORDINATOR: write_coordinator(s, version, w); return true;
    case API_SHARE_GROUP_HEARTBEAT: write_heartbeat(s, version, w); return true;
    case API_SHARE_GROUP_DESCRIBE: write_group(s, version, w); return true;
    case API_SHARE_FETCH: write_fetch(s, version, w); return true;
    case API_SHARE_RECORDS: write_state(s, version, body, w); return true;
    case API_SHARE_ACKNOWLEDGE:
        share_acknowledge_response_encode(w, version, &(struct share_acknowledge_response){ 0 });
        return true;
    default: fail_msg("API %d is not in the script", api_key); return false;
    }
}

static int setup(void **state)
{
    struct script *s = *state = calloc(1, sizeof *s);
    fake_open(&s->fake, answer);
    s->fake.user = s;
    return 0;
}

static int teardown(void **state)
{
    struct script *s = *state;
    fake_close(&s->fake);
    free(s);
    return 0;
}

static int consume(struct script *s, const char *timeout)
{
    char line[128];
    snprintf(line, sizeof line, "consume jobs --share g --timeout %s -b 127.0.0.1:%u", timeout,
             fake_port(&s->fake, 0));
    return flotilla(&s->fake, line);
}

TEST(consume_waits_for_a_partition_that_no_member_has_yet)
{
    struct script *s = *state;
    s->partial_heartbeats = 2;
    assert_int_equal(consume(s, "40s"), CLI_DONE);
    assert_string_equal(s->fake.out, "job\n");
    assert_string_equal(s->fake.err, "");
}

TEST(consume_fetches_again_while_the_leader_has_a_record)
{
    struct script *s = *state;
    s->empty_fetches = 2;
    assert_int_equal(consume(s, "40s"), CLI_DONE);
    assert_string_equal(s->fake.out, "job\n");
}

TEST(consume_times_out_if_an_available_record_never_arrives)
{
    struct script *s = *state;
    s->empty_fetches = INT32_MAX;
    assert_int_equal(consume(s, "300ms"), CLI_TIMED_OUT);
}

TEST(consume_warns_of_partitions_that_belong_to_other_members)
{
    struct script *s = *state;
    s->has_other_member = true;
    assert_int_equal(consume(s, "40s"), CLI_DONE);
    assert_says(s->fake.err, "assigns 1 of the partitions only to other members");
}

TEST_FIXTURE(setup, teardown)
