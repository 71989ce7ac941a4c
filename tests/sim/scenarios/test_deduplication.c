/* Deduplication through what the randomized runs are too short or too mild for: the end of the window,
 * low disks, switches and limits. The invariants are D1 to D5 of cluster/dedup_workload.c. */
#include "tests/lib/c/test.h"

#include "broker/broker.h"
#include "broker/partition/catalog.h"
#include "broker/partition/partition_dedup.h"
#include "common/config/sqs_queue.h"
#include "controller/inventory/mirror_inventory.h"
#include "proto/gen/produce.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/dedup_workload.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"

#define DEDUP " --config " TOPIC_QUEUE_DEDUPLICATE "=true"
#define RECORD(id) "{\"value\":1,\"headers\":{\"" HEADER_DEDUP_ID "\":\"" id "\"}}"
#define MESSAGE_ID "00112233-4455-6677-8899-aabbccddeeff"

enum { BROKERS = 3, MINUTE_MS = 60000 };

static void begin_with(const char *broker_set)
{
    const struct flotilla_opts three = {
        .controllers = 1,
        .brokers = BROKERS,
        .broker_sets = { "log.retention.check.interval.ms=5s", "offsets.topic.num.partitions=1",
                         broker_set },
    };
    mirror_story_begin(1, &three, NULL);
}

static void require(struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static void expect_failure(const char *command, const char *words)
{
    struct sim_operator op = { SOURCE->f, .admin = SOURCE->admin };
    assert_int_equal(operator_runs(&op, "%s", command), 1);
    expect_words(slice_of_text(op.error), words);
}

static int leader_of(const char *topic)
{
    EVENTUALLY(flotilla_partition_leader(SOURCE->f, topic, 0) != 0);
    return flotilla_partition_leader(SOURCE->f, topic, 0);
}

static void crash_leader(const char *topic)
{
    int leader = leader_of(topic);
    flotilla_kill(SOURCE->f, BROKER(leader), SIM_POWER_LOSS);
    flotilla_run(SOURCE->f, 4000);
    flotilla_start(SOURCE->f, BROKER(leader));
    flotilla_settle(SOURCE->f, PATIENCE_MS);
}

static struct dedup_tally judge(struct dedup_workload *take_w)
{
    struct dedup_tally tally = dedup_workload_judge(take_w);
    dedup_workload_free(take_w);
    return tally;
}

/* ---- the workload ---- */

TEST(ids_count_for_five_minutes_across_crashes_and_their_records_are_deleted_afterwards)
{
    begin_with(NULL);
    struct dedup_workload *w =
        dedup_workload_new(SOURCE->f, (struct dedup_workload_opts){ .pause_ms = 3000 });
    for (int minute = 0; minute < 8; minute++) {
        flotilla_run(SOURCE->f, MINUTE_MS);
        if (minute == 1) dedup_workload_lose_tables(w);
        if (minute % 3 == 2) crash_leader(DEDUP_QUEUE);
    }
    struct dedup_tally tally = judge(w);
    assert_true(tally.stored_again > 0 && tally.deleted > 0 && tally.followers_rows > 0);
    flotilla_run(SOURCE->f, 7 * MINUTE_MS);
    assert_true(blocking_log_start(SOURCE->client, DEDUP_QUEUE, 0) > (int64_t)tally.stored / 2);
}

TEST(purge_forgets_the_ids)
{
    begin_with(NULL);
    struct dedup_workload *w =
        dedup_workload_new(SOURCE->f,
                           (struct dedup_workload_opts){ .pause_ms = 200, .purge_pause_ms = 6000 });
    flotilla_run(SOURCE->f, 10000);
    crash_leader(DEDUP_QUEUE);
    struct dedup_tally tally = judge(w);
    assert_true(tally.purges > 0 && tally.stored_again > 0);
}

static void keep_ids_on_low_disks(bool keeps_first)
{
    begin_with("low_disk=8MiB");
    struct dedup_workload *w =
        dedup_workload_new(SOURCE->f, (struct dedup_workload_opts){ .pause_ms = 300,
                                                                    .padding_bytes = 8192,
                                                                    .keeps_first = keeps_first });
    flotilla_run(SOURCE->f, 10000);
    for (int n = 1; n <= BROKERS; n++) {
        struct sim_disk *d = flotilla_disk(SOURCE->f, BROKER(n));
        sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - MIB(6));
    }
    flotilla_run(SOURCE->f, MINUTE_MS);
    for (int n = 1; n <= BROKERS; n++) sim_disk_set_others(flotilla_disk(SOURCE->f, BROKER(n)), 0);
    dedup_workload_lose_tables(w);
    crash_leader(DEDUP_QUEUE);
    flotilla_run(SOURCE->f, 5000);
    assert_true(judge(w).deleted > 100);
}

TEST(low_disk_keeps_the_ids_of_deleted_messages)
{
    keep_ids_on_low_disks(false);
}

TEST(low_disk_keeps_the_ids_of_deleted_messages_behind_an_unfinished_one)
{
    keep_ids_on_low_disks(true);
}

static void switch_to(struct dedup_workload *w, struct served_cluster *c)
{
    flotilla_run(c->f, 10000);
    dedup_workload_pause(w);
    require(c, "mirror promote m --wait --yes --timeout 100s");
    dedup_workload_resume(w, c->f);
}

static void switch_and_return(int purge_pause_ms)
{
    begin_with(NULL);
    struct dedup_workload *w =
        dedup_workload_new(SOURCE->f, (struct dedup_workload_opts){
                                          .pause_ms = 500, .purge_pause_ms = purge_pause_ms });
    start_mirror("", "");
    switch_to(w, TARGET);
    struct alter_mirror_request q = creation_from(TARGET);
    q.is_reverse = true;
    mirror_admin_require(SOURCE, &q);
    switch_to(w, SOURCE);
    flotilla_run(SOURCE->f, 5000);
    judge(w);
}

TEST(ids_survive_a_switch_and_a_return)
{
    switch_and_return(0);
}

TEST(purged_ids_stay_forgotten_after_a_switch_and_a_return)
{
    switch_and_return(8000);
}

/* ---- single requests ---- */

static struct sim_http *start_post_to(const char *topic, int broker, const char *records)
{
    const char *body = arena_printf(&arena, "{\"records\":[%s]}", records);
    const char *target = arena_printf(&arena, "/topics/%s", topic);
    return sim_http_start(SOURCE->f, &(struct sim_http_request){ broker, .target = target,
                                                                 .body = slice_of_text(body) });
}

static struct sim_http *start_post(int broker, const char *records)
{
    return start_post_to("t", broker, records);
}

/* The offsets, such as "0 1* -", where a star marks a duplicate; or the message of an error. */
static const char *result_of(struct sim_http *take_h)
{
    int status = sim_http_wait(take_h);
    const json_t *body = sim_http_json(take_h), *offsets = json_object_get(body, "offsets");
    const char *text = status == 200
                           ? ""
                           : arena_printf(&arena, "%d %s", status,
                                          json_string_value(json_object_get(body, "message")));
    for (size_t i = 0; status == 200 && i < json_array_size(offsets); i++) {
        const json_t *x = json_array_get(offsets, i);
        text = arena_printf(&arena, "%s%s%d%s", text, i > 0 ? " " : "",
                            (int)json_integer_value(json_object_get(x, "offset")),
                            json_object_get(x, "duplicate") != NULL ? "*" : "");
    }
    sim_http_free(take_h);
    return text;
}

static const char *post_to(const char *topic, const char *records)
{
    return result_of(start_post_to(topic, leader_of(topic), records));
}

static const char *post(const char *records)
{
    return post_to("t", records);
}

static void begin_topic(const char *broker_set)
{
    begin_with(broker_set);
    require(SOURCE, "topic create t --partitions 1 --wait" DEDUP);
}

TEST(duplicates_get_the_offset_of_their_original_and_the_rest_is_stored_in_order)
{
    begin_topic(NULL);
    assert_string_equal(post(RECORD("a") "," RECORD("a") "," RECORD("b")), "0 0* 1");
    assert_string_equal(post(RECORD("c") "," RECORD("b") ",{\"value\":1}," RECORD("b")),
                        "2 1* 3 1*");
    assert_string_equal(post(RECORD("a") "," RECORD("c")), "0* 2*");
    assert_int_equal(blocking_log_end(SOURCE->client, "t", 0), 4);
}

TEST(malformed_ids_are_rejected_and_store_nothing)
{
    begin_topic(NULL);
    expect_words(slice_of_text(post(RECORD("a") "," RECORD(""))), "1 to 512 bytes");
    expect_words(slice_of_text(post(arena_printf(&arena, RECORD("%513d"), 1))), "1 to 512 bytes");
    expect_words(slice_of_text(post("{\"value\":1,\"headers\":[{\"key\":\"" HEADER_DEDUP_ID
                                    "\",\"value\":\"a\"},{\"key\":\"" HEADER_DEDUP_ID
                                    "\",\"value\":\"b\"}]}")),
                 "only one header");
    assert_string_equal(post(arena_printf(&arena, RECORD("%512d") "," RECORD("a"), 1)), "0 1");
}

TEST(retry_waits_for_its_original_to_commit)
{
    begin_topic(NULL);
    assert_string_equal(post(RECORD("first")), "0");
    int old = leader_of("t");
    for (int n = 1; n <= BROKERS; n++)
        if (n != old) sim_process_stall(flotilla_process(SOURCE->f, BROKER(n)), 200);
    struct sim_http *original = start_post(old, RECORD("a")), *retry = start_post(old, RECORD("a"));
    flotilla_run(SOURCE->f, 50);
    assert_int_equal(sim_http_poll(retry), 0);
    const char *one = result_of(original), *other = result_of(retry);
    assert_true(one[0] == '1' && other[0] == '1' && strlen(one) + strlen(other) == 3);
}

TEST(isolated_leader_names_no_duplicate_because_its_successor_may_trim)
{
    begin_topic(NULL);
    assert_string_equal(post(RECORD("a")), "0");
    int old = leader_of("t");
    struct sim_process *isolated = flotilla_process(SOURCE->f, BROKER(old));
    for (int n = 1; n <= BROKERS; n++)
        if (n != old) sim_cut(isolated, flotilla_process(SOURCE->f, BROKER(n)), SIM_BOTH_WAYS);
    struct sim_http *retry = start_post(old, RECORD("a"));
    EVENTUALLY(leader_of("t") != old);
    assert_int_equal(blocking_delete_records(SOURCE->client, "t", 0, 1), 0);
    sim_heal_all(flotilla_sim(SOURCE->f));
    assert_string_equal(result_of(retry), "1");
}

TEST(deposed_leader_forgets_the_ids_that_did_not_commit)
{
    begin_topic(NULL);
    assert_string_equal(post(RECORD("a")), "0");
    int old = leader_of("t");
    struct sim_process *isolated = flotilla_process(SOURCE->f, BROKER(old));
    for (int n = 1; n <= BROKERS; n++)
        if (n != old) sim_cut(isolated, flotilla_process(SOURCE->f, BROKER(n)), SIM_BOTH_WAYS);
    struct sim_http *lost = start_post(old, RECORD("lost"));
    EVENTUALLY(leader_of("t") != old);
    assert_string_equal(post(RECORD("b")), "1");
    sim_heal_all(flotilla_sim(SOURCE->f));
    assert_string_equal(result_of(lost), "2");
    EVENTUALLY(leader_of("t") == old);
    assert_string_equal(post(RECORD("lost") "," RECORD("b")), "2* 1*");
}

TEST(followers_whose_clocks_were_wrong_read_the_ids_that_they_have_omitted)
{
    for (int64_t by_ms = -10 * MINUTE_MS; by_ms <= 10 * MINUTE_MS; by_ms += 20 * MINUTE_MS) {
        begin_topic(NULL);
        int old = leader_of("t");
        for (int n = 1; n <= BROKERS; n++)
            if (n != old) sim_process_wall_jump(flotilla_process(SOURCE->f, BROKER(n)), by_ms);
        assert_string_equal(post(RECORD("a")), "0");
        flotilla_run(SOURCE->f, 1000);
        for (int n = 1; n <= BROKERS; n++)
            if (n != old) sim_process_wall_jump(flotilla_process(SOURCE->f, BROKER(n)), -by_ms);
        flotilla_stop(SOURCE->f, BROKER(old));
        assert_string_equal(post(RECORD("a")), "0*");
        if (by_ms < 0) mirror_story_end(NULL);
    }
}

static struct buf *batch_with_id(struct record_batch_options options)
{
    struct writer w;
    writer_init(&w, NULL);
    record_header_encode(&w, slice_of_text(HEADER_SQS_ID), slice_of_text(MESSAGE_ID));
    record_header_encode(&w, slice_of_text(HEADER_DEDUP_ID), slice_of_text("a"));
    struct record r = { .value = slice_of_text("v"), .headers_n = 2, .headers = bytes_of(&w) };
    return record_batch_new(NULL, &r, 1, options);
}

TEST(kafka_producer_is_rejected_only_with_the_header)
{
    begin_topic(NULL);
    assert_int_equal(blocking_produce(SOURCE->client, "t", 0, batch_with_id(RECORD_BATCH_PLAIN),
                                      NULL),
                     KAFKA_INVALID_RECORD);
    assert_string_equal(post(RECORD("a")), "0");
    assert_int_equal(produce_one(SOURCE, "t"), 0);
    assert_string_equal(post(RECORD("a") "," RECORD("b")), "0* 2");
    create(SOURCE->client, "plain", 1, -1);
    assert_int_equal(blocking_produce(SOURCE->client, "plain", 0, batch_with_id(RECORD_BATCH_PLAIN),
                                      NULL),
                     0);
}

static struct produce_partition_result produce_as_gateway(const char *topic_name)
{
    struct buf *batch = batch_with_id(RECORD_BATCH_PLAIN);
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_partition partition = { 0, records_of(&piece) };
    struct produce_topic topic = { slice_of_text(topic_name),
                                   .partitions = { &partition, .n = 1 } };
    struct produce_request q = {
        .acks = -1, .timeout_ms = 5000, .topics = { &topic, .n = 1 }, .deduplicates = true
    };
    struct produce_response a;
    CALL(SOURCE, leader_of(topic_name), API_PRODUCE, produce, 9, &q, &a);
    buf_unref(batch);
    return *a.topics.at->partitions.at;
}

TEST(each_leader_names_the_message_id_of_the_original)
{
    begin_topic(NULL);
    assert_int_equal(produce_as_gateway("t").duplicates.n, 0);
    for (int i = 0; i < 2; i++) {
        struct produce_partition_result result = produce_as_gateway("t");
        assert_int_equal(result.duplicates.n, 1);
        assert_memory_equal(result.duplicates.at->message_id.bytes,
                            "\x00\x11\x22\x33\x44\x55\x66\x77\x88\x99\xaa\xbb\xcc\xdd\xee\xff", 16);
        crash_leader("t");
    }
    create(SOURCE->client, "plain", 1, -1);
    assert_int_equal(produce_as_gateway("plain").error_code, KAFKA_NOT_ENOUGH_REPLICAS);
}

TEST(fifo_messages_that_fit_only_one_by_one_keep_their_order)
{
    begin_with(NULL);
    require(SOURCE,
            "topic create a.fifo --partitions 1 --wait --config max.message.bytes=1000 "
            "--config " TOPIC_QUEUE_GROUP "=g --config " SQS_SETTING_CONTENT_DEDUP "=true" DEDUP);
    const char *entries = "";
    for (int i = 0; i < 10; i++)
        entries =
            arena_printf(&arena,
                         "%s%s{\"Id\":\"%d\",\"MessageGroupId\":\"g\",\"MessageBody\":\"%-*d\"}",
                         entries, i > 0 ? "," : "", i, i == 4 ? 2000 : 300, i);
    const char *body = arena_printf(&arena, "{\"QueueUrl\":\"a.fifo\",\"Entries\":[%s]}", entries);
    struct sim_http *h =
        sim_http_start(SOURCE->f, &(struct sim_http_request){ 1 + leader_of("a.fifo") % BROKERS,
                                                              "SendMessageBatch",
                                                              .body = slice_of_text(body) });
    assert_int_equal(sim_http_wait(h), 200);
    assert_int_equal(json_array_size(json_object_get(sim_http_json(h), "Failed")), 1);
    sim_http_free(h);
    struct consumed_log log = consumed_log_read(SOURCE->client, "a.fifo", 0, ISOLATION_COMMITTED);
    const char *order = "";
    for (size_t i = 0; i < log.records.n; i++)
        order = arena_printf(&arena, "%s%c", order, log.records.at[i].value[0]);
    consumed_log_close(&log);
    assert_string_equal(order, "012356789");
}

static void post_new_ids(const char *topic, int from, int end_id)
{
    enum { BATCH = 4096 };
    char *records = arena_alloc(&arena, (size_t)BATCH * 64);
    for (int first = from; first < end_id; first += BATCH) {
        char *end = records;
        for (int id = first; id < first + BATCH && id < end_id; id++)
            end += sprintf(end, "%s" RECORD("%d"), id > first ? "," : "", id);
        struct sim_http *h = start_post_to(topic, leader_of(topic), records);
        if (sim_http_wait(h) != 200) fail_msg("%s", result_of(h));
        sim_http_free(h);
    }
}

/* Five eighths, one eighth and seven eighths of 16 MiB, at 72 bytes for each id. */
enum { COMMON_IDS = 145635, RESERVED_IDS = 29127, FOLLOWED_IDS = 203889 };

TEST(full_table_refuses_new_ids_retriably_evicts_none_and_blocks_no_other_topic)
{
    begin_topic("memory=16MiB");
    require(SOURCE,
            arena_printf(&arena, "topic create quiet --place %d --wait" DEDUP, leader_of("t")));
    post_new_ids("t", 0, COMMON_IDS);
    assert_string_equal(post_to("quiet", RECORD("a")), "0");
    post_new_ids("t", COMMON_IDS, COMMON_IDS + RESERVED_IDS / 2);
    expect_words(slice_of_text(post(RECORD("new"))), "503 The queue is full");
    assert_string_equal(post_to("quiet", RECORD("b")), "1");
    for (int i = 0; i < 2; i++) {
        assert_string_equal(post(RECORD("0") "," RECORD("160197")), "0* 160197*");
        crash_leader("t");
    }
    flotilla_run(SOURCE->f, 5 * MINUTE_MS);
    assert_string_equal(post(RECORD("0")), "160198");
}

TEST(expired_ids_of_an_idle_topic_take_no_room_before_its_retention_check)
{
    const struct flotilla_opts one = {
        .controllers = 1,
        .brokers = 1,
        .broker_sets = { "log.retention.check.interval.ms=1d", "memory=16MiB" },
    };
    mirror_story_begin(1, &one, NULL);
    require(SOURCE, "topic create idle --place 1 --wait" DEDUP);
    require(SOURCE, "topic create t --place 1 --wait" DEDUP);
    post_new_ids("idle", 0, COMMON_IDS);
    flotilla_run(SOURCE->f, 5 * MINUTE_MS + 1000);
    post_new_ids("t", 0, RESERVED_IDS);
    assert_string_equal(post(RECORD("new")), "29127");
}

static void count_ids(void *arg, struct partition *p)
{
    const struct dedup_table *table = partition_dedup_table(p);
    for (uint64_t at = 0; table != NULL && at < table->end_offset; at++)
        *(int *)arg += dedup_table_at(table, at) != NULL;
}

static int ids_on(int broker)
{
    int n = 0;
    catalog_each(flotilla_broker(SOURCE->f, broker)->catalog, count_ids, &n);
    return n;
}

/* With sixteen times the memory, which is the default, each busy topic would have 540,000 ids. */
TEST(followers_hold_every_id_of_busy_topics_and_accept_more_after_a_failover)
{
    enum { IDS = 33750 };
    begin_with("memory=16MiB");
    require(SOURCE, "topic create t --place 1,2,3 --wait" DEDUP);
    require(SOURCE, "topic create u --place 2,3,1 --wait" DEDUP);
    require(SOURCE, "topic create v --place 3,1,2 --wait" DEDUP);
    require(SOURCE, "topic create quiet --place 1,2,3 --wait" DEDUP);
    EVENTUALLY(leader_of("t") == 1 && leader_of("u") == 2 && leader_of("v") == 3);
    post_new_ids("quiet", 0, 1);
    post_new_ids("u", 0, IDS);
    post_new_ids("v", 0, IDS);
    post_new_ids("t", 0, IDS);
    flotilla_run(SOURCE->f, 5000);
    for (int n = 1; n <= BROKERS; n++) assert_int_equal(ids_on(n), 3 * IDS + 1);
    flotilla_kill(SOURCE->f, BROKER(1), SIM_POWER_LOSS);
    EVENTUALLY(leader_of("t") != 1 && leader_of("quiet") != 1);
    assert_string_equal(post(RECORD("0") "," RECORD("new")), "0* 33750");
    assert_string_equal(post_to("quiet", RECORD("new")), "1");
}

/* Broker 3 follows all topics, so it has twice as many ids as either leader. */
TEST(follower_stays_within_its_memory_and_as_a_leader_knows_every_id_and_accepts_more)
{
    enum { IDS = 110000 };
    begin_with("memory=16MiB");
    require(SOURCE, "topic create u --place 2,3 --wait" DEDUP);
    require(SOURCE, "topic create t --place 1,3 --wait" DEDUP);
    require(SOURCE, "topic create quiet --place 1,3 --wait" DEDUP);
    EVENTUALLY(leader_of("t") == 1 && leader_of("u") == 2 && leader_of("quiet") == 1);
    post_new_ids("u", 0, IDS);
    post_new_ids("t", 0, IDS);
    post_new_ids("quiet", 0, 10);
    flotilla_run(SOURCE->f, 5000);
    assert_int_equal(ids_on(3), FOLLOWED_IDS + 10);
    require(SOURCE, "partition reassign t-0 --brokers 3,1 --wait");
    EVENTUALLY(leader_of("t") == 3);
    assert_string_equal(post(RECORD("0") "," RECORD("109999") "," RECORD("new")),
                        "0* 109999* 110000");
}

/* ---- the controllers' rules ---- */

TEST(setting_is_fixed_at_creation_and_excludes_what_would_lose_ids)
{
    begin_topic(NULL);
    require(SOURCE, "topic create plain.fifo --partitions 2 --wait");
    expect_failure("topic config plain.fifo --set " TOPIC_QUEUE_DEDUPLICATE "=true", "is created");
    expect_failure("topic config t --set " TOPIC_QUEUE_DEDUPLICATE "=false", "is created");
    expect_failure("topic config t --unset " TOPIC_QUEUE_DEDUPLICATE, "is created");
    expect_failure("topic config t --set cleanup.policy=compact --yes", "cleanup.policy=delete");
    expect_failure("topic config t --set message.timestamp.type=CreateTime", "LogAppendTime");
    expect_failure("topic create u --config compression.type=zstd" DEDUP, "compression.type");
    require(SOURCE, "topic config t --set message.timestamp.type=LogAppendTime");
}

TEST(fifo_queue_has_one_partition)
{
    begin_topic(NULL);
    expect_failure("topic create a.fifo --partitions 2" DEDUP, "exactly one partition");
    require(SOURCE, "topic create a.fifo --partitions 1 --wait" DEDUP);
    expect_failure("topic grow a.fifo 2 --yes", "exactly one partition");
    require(SOURCE, "topic grow t 2 --yes");
}

/* Only a newer source has a setting that this release skips, so the test edits the description. */
static const char *check_after_skipping(const char *setting)
{
    struct describe_mirrors_mirror m = *describe();
    struct slice skipped = slice_of_text(setting);
    struct mirror_inventory inv;
    m.topics.at->skipped_settings = (struct string_array){ .at = &skipped, .n = 1 };
    mirror_inventory_take(&inv, &m);
    const struct mirror_item *worst = mirror_inventory_worst(&inv, MIRROR_MAX_AGE_MS);
    const char *reason = worst != NULL ? arena_text(&arena, worst->reason) : "passes";
    mirror_inventory_close(&inv);
    return reason;
}

TEST(standby_that_has_skipped_a_queue_setting_fails_its_check)
{
    begin_topic(NULL);
    require(TARGET, "mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s");
    assert_true(local_topic("t")->config.role.deduplicates);
    EVENTUALLY(strcmp(check_after_skipping("remote.storage.enable=true: why"), "passes") == 0);
    assert_string_equal(check_after_skipping("flotilla.queue.new=1: why"), "setting_not_copied");
}

TEST_FIXTURE(NULL, mirror_story_end)
