/* A new leader of a FIFO queue sends and receives without reading the queue: after a clean stop, after a
 * crash, when the old leader returns, and on a new replica. The tests count the bytes that the brokers
 * read from their disks, because a simulated disk is never too slow for them. */
#include "tests/lib/c/test.h"

#include "broker/broker.h"
#include "broker/partition/catalog.h"
#include "broker/partition/partition_dedup.h"
#include "broker/share/share_impl.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/env/env_sim_device.h"

#define QUEUE "jobs.fifo"

enum { BROKERS = 4, MESSAGES = 240, BODY_BYTES = 100000, MINUTE_MS = 60000, HIDDEN_S = 40000 };
/* A tenth of the queue, and more than one receive reads for its own messages. */
enum { READ_BYTES_MAX = MESSAGES * BODY_BYTES / 10 };

static json_t *response;
static int next_id;

static int leader(void)
{
    EVENTUALLY(flotilla_partition_leader(SOURCE->f, QUEUE, 0) != 0);
    return flotilla_partition_leader(SOURCE->f, QUEUE, 0);
}

static void require(const char *command)
{
    struct sim_operator op = { SOURCE->f, .admin = SOURCE->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static void call(const char *operation, json_t *take_parameters)
{
    json_object_set_new(take_parameters, "QueueUrl", json_string(QUEUE));
    char *body = json_dumps(take_parameters, 0);
    struct sim_http *h =
        sim_http_start(SOURCE->f, &(struct sim_http_request){ leader(), operation,
                                                              .body = slice_of_text(body) });
    if (sim_http_wait(h) != 200) fail_msg("%s: %s", operation, json_dumps(sim_http_json(h), 0));
    json_decref(response);
    response = json_incref(sim_http_json(h));
    sim_http_free(h);
    json_decref(take_parameters);
    free(body);
}

/* Returns the message's offset. */
static int send_message(const char *group, int id, int body_bytes)
{
    call("SendMessage",
         json_pack("{s:s,s:o,s:o}", "MessageGroupId", group, "MessageDeduplicationId",
                   json_sprintf("%d", id), "MessageBody", json_sprintf("%-*d", body_bytes, id)));
    const char *number = json_string_value(json_object_get(response, "SequenceNumber"));
    return (int)strtol(number + 1, NULL, 10);
}

/* Returns the id of the one message that is available, and leaves it in flight. */
static int receive_message(int messages_max)
{
    call("ReceiveMessage", json_pack("{s:i,s:i,s:i}", "MaxNumberOfMessages", messages_max,
                                     "VisibilityTimeout", HIDDEN_S, "WaitTimeSeconds", 20));
    const json_t *messages = json_object_get(response, "Messages");
    assert_int_equal(json_array_size(messages), 1);
    return (int)strtol(json_string_value(json_object_get(json_array_get(messages, 0), "Body")),
                       NULL, 10);
}

static const struct flotilla_opts options = {
    .controllers = 1,
    .brokers = BROKERS,
    .broker_sets = { "memory=16MiB", "offsets.topic.num.partitions=1" },
};

/* The queue has one deep group, whose first message is in flight. The logs' tails cache a sixth of it. */
static void fill_queue(void)
{
    require("topic create " QUEUE " --place 1,2,3 --wait --config " TOPIC_QUEUE_DEDUPLICATE
            "=true --config " TOPIC_QUEUE_GROUP "=workers");
    EVENTUALLY(leader() == 1);
    assert_int_equal(send_message("deep", 0, BODY_BYTES), 0);
    assert_int_equal(receive_message(1), 0);
    for (next_id = 1; next_id < MESSAGES; next_id++) send_message("deep", next_id, BODY_BYTES);
}

static uint64_t disk_read_bytes(void)
{
    uint64_t sum = 0;
    for (int n = 1; n <= BROKERS; n++)
        sum += sim_disk_read_bytes(flotilla_disk(SOURCE->f, BROKER(n)));
    return sum;
}

/* A message of a new group must pass the deep group, and the last message must be a duplicate. */
static void expect_service_without_reading(const char *event)
{
    (void)leader();
    uint64_t before = disk_read_bytes();
    int id = next_id++;
    assert_int_equal(send_message("deep", id - 1, 1), id - 1);
    assert_int_equal(send_message(arena_printf(&arena, "group-%d", id), id, 1), id);
    assert_int_equal(receive_message(10), id);
    if (disk_read_bytes() - before > READ_BYTES_MAX)
        fail_msg("after %s, the brokers have read %llu bytes", event,
                 (unsigned long long)(disk_read_bytes() - before));
}

static void return_as_leader(const char *event)
{
    flotilla_start(SOURCE->f, BROKER(1));
    EVENTUALLY(leader() == 1);
    expect_service_without_reading(event);
}

static void change_leaders(void)
{
    flotilla_stop(SOURCE->f, BROKER(1));
    expect_service_without_reading("a clean stop");
    return_as_leader("the return from a clean stop");
    flotilla_kill(SOURCE->f, BROKER(1), SIM_POWER_LOSS);
    expect_service_without_reading("a crash");
    return_as_leader("the return from a crash");
    require("partition reassign " QUEUE "-0 --brokers 4,2,3 --wait");
    EVENTUALLY(leader() == 4);
    expect_service_without_reading("a move");
}

/* No receive has looked at the deep group, so only the table of ids has its keys. */
TEST(new_leaders_read_no_message_that_is_within_the_window)
{
    mirror_story_begin(1, &options, NULL);
    fill_queue();
    change_leaders();
}

TEST(new_leaders_read_no_unfinished_message_whose_id_has_expired)
{
    mirror_story_begin(1, &options, NULL);
    fill_queue();
    expect_service_without_reading("no change");
    flotilla_run(SOURCE->f, 6 * (uint64_t)MINUTE_MS);
    send_message("deep", next_id++, 1);
    change_leaders();
}

/* Returns whether the record was a duplicate. */
static bool post_record(int id)
{
    const char *body =
        arena_printf(&arena,
                     "{\"records\":[{\"value\":\"%*d\",\"headers\":{\"" HEADER_DEDUP_ID
                     "\":\"%d\"}}]}",
                     BODY_BYTES, id, id);
    struct sim_http *h =
        sim_http_start(SOURCE->f, &(struct sim_http_request){ leader(), .target = "/topics/" QUEUE,
                                                              .body = slice_of_text(body) });
    assert_int_equal(sim_http_wait(h), 200);
    const json_t *result = json_array_get(json_object_get(sim_http_json(h), "offsets"), 0);
    bool is_duplicate = json_is_true(json_object_get(result, "duplicate"));
    sim_http_free(h);
    return is_duplicate;
}

TEST(restarted_leader_of_an_ordinary_topic_knows_its_ids_without_reading)
{
    mirror_story_begin(1, &options, NULL);
    require("topic create " QUEUE " --place 1,2,3 --wait --config " TOPIC_QUEUE_DEDUPLICATE
            "=true");
    for (int id = 0; id < MESSAGES; id++) assert_false(post_record(id));
    flotilla_stop(SOURCE->f, BROKER(1));
    flotilla_start(SOURCE->f, BROKER(1));
    EVENTUALLY(leader() == 1);
    uint64_t before = disk_read_bytes();
    assert_true(post_record(0));
    assert_in_range(disk_read_bytes() - before, 0, READ_BYTES_MAX);
}

static void expect_formats_of_level_7(void *arg, struct partition *p)
{
    if (strcmp(partition_spec(p)->topic, QUEUE) != 0) return;
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    assert_null(sp->keys.groups);
    assert_null(dedup_save(p));
}

/* A broker of version 0.7.0 could read neither the section nor the entry. */
TEST(below_level_8_nothing_is_stored_and_a_restarted_leader_reads_the_queue)
{
    arena_init(&arena, SIZE_MAX);
    struct flotilla_opts opts = options;
    opts.controllers = 3; /* a single one would choose the level as it starts */
    struct flotilla *f = flotilla_new(1, &opts);
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(f, PATIENCE_MS);
    assert_int_equal(cluster_feature_level(flotilla_broker(f, 1)->cluster), FEATURE_LEVEL_7);
    *SOURCE = *TARGET =
        (struct served_cluster){ f, kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 }),
                                 sysadmin_new(f, "admin") };
    fill_queue();
    flotilla_stop(f, BROKER(1));
    expect_service_without_reading("a clean stop");
    flotilla_start(f, BROKER(1));
    EVENTUALLY(leader() == 1);
    assert_int_equal(send_message("deep", 0, 1), 0);
    assert_int_equal(send_message("other", next_id, 1), next_id);
    assert_int_equal(receive_message(10), next_id);
    flotilla_run(f, 5000);
    catalog_each(flotilla_broker(f, 1)->catalog, expect_formats_of_level_7, NULL);
}

static int end_test(void **state)
{
    json_decref(response);
    response = NULL;
    if (TARGET->f == SOURCE->f) { /* the test has only one cluster */
        served_cluster_free(SOURCE);
        TARGET->f = NULL;
    }
    return mirror_story_end(state);
}

TEST_FIXTURE(NULL, end_test)
