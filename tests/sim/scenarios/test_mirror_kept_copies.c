/* A standby's copies of topics that the primary has deleted. The invariants are:
 *
 * K1  Such a copy keeps its records until it expires, also after another topic has taken its name.
 * K2  Its records never reach the primary, unless it was written to after a switch.
 * K3  It holds up no check, offset, switch or return, unless all copied topics are gone.
 * K4  A topic that is deleted on the promoted standby does not come back with the return. */
#include "tests/lib/c/test.h"

#include "common/base/kept_name.h"
#include "common/security/access.h"
#include "common/storage/backup_file.h"
#include "common/storage/durable.h"
#include "controller/state/snapshot.h"
#include "proto/gen/create_topics.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/standby_story.h"

enum { DAY_MS = 86400000, KEPT_PER_NAME = 5 };

TEST_FIXTURE(NULL, mirror_story_end)

static void start_clusters(void)
{
    const struct flotilla_opts opts = { ONE_BROKER,
                                        .broker_sets = { "offsets.topic.num.partitions=1",
                                                         "log.retention.check.interval.ms=1s" } };
    mirror_story_begin(1, &opts, &opts);
    fill(PRIMARY, "orders", 1);
    fill(PRIMARY, "t", 1);
    mirror_offsets_commit(PRIMARY, "g", "orders", 0, 1);
    mirror_offsets_commit(PRIMARY, "g", "t", 0, 9);
}

static void start_standby(void)
{
    start_clusters();
    require(STANDBY, CREATE_STANDBY);
    await_passed_check();
}

static void delete_t(void)
{
    require(PRIMARY, "topic delete t --yes --wait");
    EVENTUALLY(local_topic("t")->mirror->is_source_deleted);
}

static void create_again(const char *topic, uint32_t records)
{
    EVENTUALLY(kafka_create_topic(PRIMARY->client, topic, 1, 1, PATIENCE_MS, NULL) == 0);
    EVENTUALLY(blocking_produce_values(PRIMARY->client, topic, 0, 100, records) == 0);
}

static size_t records_in(struct served_cluster *c, const char *topic)
{
    struct consumed_log log = consumed_log_read(c->client, topic, 0, ISOLATION_COMMITTED);
    size_t records = log.records.n;
    consumed_log_close(&log);
    return records;
}

static void add_name(void *names, const struct cluster_topic *topic)
{
    *(const char **)names = TEXT("%s%s ", *(const char **)names, topic->name);
}

/* The numbers of records in the renamed copies of a topic, oldest first, each followed by a space. */
static const char *kept_sizes(struct served_cluster *c, const char *original)
{
    const char *all = "", *sizes = "";
    cluster_each_topic(flotilla_broker(c->f, 1)->cluster, add_name, (void *)&all);
    struct string_array names = words_of(all);
    for (uint32_t i = 0; i < names.n; i++)
        if (slice_equal_text(kept_name_original(names.at[i]), original))
            sizes = TEXT("%s%zu ", sizes, records_in(c, arena_text(&arena, names.at[i])));
    return sizes;
}

/* ---- the name is created again ---- */

TEST(new_topic_is_copied_without_a_finding_and_the_old_records_stay)
{
    start_standby();
    uint32_t old_epoch = local_topic("t")->partitions->leader_term;
    require(STANDBY, "topic config t --set local.retention.ms=5000");
    require(PRIMARY, "topic delete t --yes --wait");
    create_again("t", 3);
    mirror_offsets_commit(PRIMARY, "g", "orders", 0, 7);
    mirror_offsets_commit(PRIMARY, "g", "t", 0, 2);
    for (int look = 0; look < 600; look++) {
        assert_string_equal(arena_text(&arena, findings()), "");
        flotilla_run(STANDBY->f, 50);
    }
    assert_int_equal(mirror_offsets_read(STANDBY, "g", "orders", 0), 7);
    assert_int_equal(mirror_offsets_read(STANDBY, "g", "t", 0), 2);
    assert_int_equal(records_in(STANDBY, "t"), 3);
    assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
    assert_int_equal(local_topic("t")->config.local_retention_ms, 5000);
    assert_true(local_topic("t")->partitions->leader_term > old_epoch);
    require(STANDBY, "mirror verify m");
}

TEST(new_topic_does_not_get_the_offsets_of_the_old_one)
{
    start_standby();
    delete_t();
    create_again("t", 15);
    await_end(STANDBY, "t", 15);
    assert_int_equal(mirror_offsets_read(STANDBY, "g", "t", 0), -1);
}

TEST(renamed_copies_outlast_retention_and_expire_by_number_and_by_age)
{
    start_clusters();
    require(PRIMARY, "topic config t --set retention.ms=1d");
    require(STANDBY, CREATE_STANDBY);
    for (uint32_t records = 1; records <= KEPT_PER_NAME + 1; records++) {
        delete_t();
        create_again("t", records);
        await_end(STANDBY, "t", records);
        if (records > 1) continue;
        sim_wall_jump(flotilla_sim(STANDBY->f), 2 * (int64_t)DAY_MS);
        flotilla_run(STANDBY->f, 10000);
        assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
    }
    flotilla_run(STANDBY->f, 10000);
    assert_string_equal(kept_sizes(STANDBY, "t"), "1 2 3 4 5 ");
    sim_wall_jump(flotilla_sim(STANDBY->f), (7 * (int64_t)DAY_MS) - 600000);
    flotilla_run(STANDBY->f, 10000);
    assert_string_equal(kept_sizes(STANDBY, "t"), "1 2 3 4 5 ");
    sim_wall_jump(flotilla_sim(STANDBY->f), 600000);
    flotilla_run(STANDBY->f, 10000);
    assert_string_equal(kept_sizes(STANDBY, "t"), "");
}

TEST(primary_that_has_replaced_all_topics_fails_the_check_and_renames_nothing)
{
    start_standby();
    require(PRIMARY, "topic delete t --yes --wait");
    require(PRIMARY, "topic delete orders --yes --wait");
    create_again("t", 1);
    create_again("orders", 1);
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    expect_words(findings(), "none of the copied topics");
    require(STANDBY, "mirror failover m --yes --timeout 60s");
    assert_int_equal(records_in(STANDBY, "t"), 10);
}

TEST(standby_renames_nothing_until_its_upgrade_is_finalized)
{
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 3, .brokers = 1 });
    arena_init(&arena, SIZE_MAX);
    t.source = served_cluster_start(
        flotilla_new_beside(f, SOURCE_PREFIX, &(struct flotilla_opts){ ONE_BROKER }));
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_6;
    flotilla_settle(f, PATIENCE_MS);
    t.target = (struct served_cluster){ f, kafka_new(f, "client", (const int[]){ 1, 0 }),
                                        sysadmin_new(f, "admin") };
    fill(PRIMARY, "orders", 1);
    fill(PRIMARY, "t", 1);
    require(STANDBY, CREATE_STANDBY);
    delete_t();
    create_again("t", 3);
    EVENTUALLY(contains(findings(), "created again"));
    assert_int_equal(records_in(STANDBY, "t"), 10);
}

TEST(queue_that_is_created_again_has_only_its_own_jobs_after_a_switch)
{
    start_clusters();
    sqs_do(PRIMARY, "CreateQueue", "ci");
    require(STANDBY, CREATE_STANDBY " --topic ci --topic orders");
    for (int round = 0; round < 3; round++) {
        sqs_send(PRIMARY, "ci", "done");
        assert_string_equal(sqs_work(PRIMARY, "ci", SQS_FINISHED), "done");
        sqs_send(PRIMARY, "ci", "withdrawn");
        json_decref(
            sqs_ask(PRIMARY, "SendMessage", "ci", ",\"MessageBody\":\"late\",\"DelaySeconds\":60"));
        flotilla_run(STANDBY->f, 30000);
        await_passed_check();
        sqs_do(PRIMARY, "DeleteQueue", "ci");
        flotilla_run(STANDBY->f, 2000);
        sqs_do(PRIMARY, "CreateQueue", "ci");
    }
    sqs_send(PRIMARY, "ci", "done");
    assert_string_equal(sqs_work(PRIMARY, "ci", SQS_FINISHED), "done");
    sqs_send(PRIMARY, "ci", "current");
    require(STANDBY, PROMOTE);
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    assert_string_equal(sqs_work(STANDBY, "ci", SQS_FINISHED), "current");
    assert_string_equal(sqs_work(STANDBY, "ci", SQS_FINISHED), "");
    assert_int_equal(words_of(kept_sizes(STANDBY, "ci")).n, 3);
    assert_null(strstr(kept_sizes(STANDBY, "ci"), "0"));
    require(STANDBY, RETURN);
    assert_string_equal(kept_sizes(PRIMARY, "ci"), "");
}

static void back_up(void *out)
{
    struct controller *c = flotilla_controller(STANDBY->f, 1);
    struct store *store = metadata_group_store(c->metadata);
    struct buf *database = NULL;
    assert_int_equal(snapshot_export_now(store, "data/export", SNAPSHOT_WITH_SECRETS), STATUS_OK);
    assert_int_equal(durable_read(c->env, "data/export", MIB(1), &database), STATUS_OK);
    *(struct buf **)out = backup_file_encode(
        &(struct backup_body){ .cluster_id = store_facts(store)->cluster_id,
                               .applied_index = store_facts(store)->applied_index,
                               .database = buf_slice(database) });
    buf_unref(database);
}

TEST(controllers_that_are_restored_from_before_a_renaming_keep_both_topics)
{
    char text[2048];
    struct buf *backup;
    start_standby();
    sim_process_call(flotilla_process(STANDBY->f, CONTROLLER(1)), back_up, (void *)&backup);
    delete_t();
    create_again("t", 3);
    await_end(STANDBY, "t", 3);
    flotilla_run(STANDBY->f, 2000);
    flotilla_kill(STANDBY->f, CONTROLLER(1), SIM_KILL);
    flotilla_wipe(STANDBY->f, CONTROLLER(1));
    sim_disk_put(flotilla_disk(STANDBY->f, CONTROLLER(1)), "backup", backup->bytes,
                 backup->size_bytes);
    buf_unref(backup);
    if (!flotilla_restore(STANDBY->f, CONTROLLER(1), "backup", text)) fail_msg("%s", text);
    flotilla_start(STANDBY->f, CONTROLLER(1));
    flotilla_settle(STANDBY->f, PATIENCE_MS);
    await_passed_check();
    assert_int_equal(records_in(STANDBY, "t"), 3);
    assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
}

/* ---- switches and returns ---- */

TEST(copy_stays_on_the_standby_through_two_returns_and_then_gives_up_its_name)
{
    start_standby();
    delete_t();
    for (int cycle = 0; cycle < 2; cycle++) {
        require(STANDBY, cycle == 0 ? PROMOTE : "mirror failover m --yes --timeout 60s");
        require(STANDBY, RETURN);
        assert_false(has_topic(PRIMARY, "t"));
        assert_int_equal(records_in(STANDBY, "t"), 10);
        await_passed_check();
    }
    create_again("t", 3);
    await_end(STANDBY, "t", 3);
    await_passed_check();
    assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
    require(STANDBY, PROMOTE);
    require(STANDBY, RETURN);
    assert_string_equal(kept_sizes(PRIMARY, "t"), "");
}

TEST(copy_that_is_written_to_after_the_switch_returns)
{
    start_standby();
    delete_t();
    require(STANDBY, PROMOTE);
    require(STANDBY, RETURN " --no-promote");
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    require(STANDBY, RETURN);
    assert_int_equal(records_in(PRIMARY, "t"), 11);
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
    await_end(STANDBY, "t", 12);
}

static void start_writing(void *writer)
{
    kafka_writer_go_on(writer);
}

TEST(write_to_a_copy_during_the_return_stops_the_switch_and_is_not_left_behind)
{
    start_standby();
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    delete_t();
    require(STANDBY, PROMOTE);
    struct kafka_writer *w =
        kafka_writer_new(STANDBY->client, "w", "t", 0, (struct sim_range){ 1000, 1000 });
    kafka_writer_stop(w);
    sim_at(flotilla_sim(STANDBY->f), 3000, start_writing, w);
    assert_int_equal(operator_runs(&op, RETURN), 1);
    expect_words(slice_of_text(op.error), "after the plan had left it out");
    kafka_writer_stop(w);
    require(STANDBY, RETURN);
    assert_in_range(records_in(PRIMARY, "t"), 11, 100);
}

TEST(copy_does_not_stop_a_return_to_a_primary_that_has_created_its_name_again)
{
    start_standby();
    delete_t();
    require(STANDBY, "mirror failover m --yes --timeout 60s");
    create_again("t", 3);
    require(STANDBY, RETURN);
    await_passed_check();
    assert_int_equal(records_in(PRIMARY, "t"), 3);
    assert_int_equal(records_in(STANDBY, "t"), 3);
    assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
}

TEST(topic_that_the_standby_has_created_again_replaces_that_of_the_primary)
{
    start_standby();
    require(STANDBY, "mirror failover m --yes --timeout 60s");
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
    require(STANDBY, "topic delete t --yes --wait");
    create(STANDBY->client, "t", 1, 1);
    EVENTUALLY(blocking_produce_values(STANDBY->client, "t", 0, 100, 3) == 0);
    require(STANDBY, RETURN);
    await_passed_check();
    assert_int_equal(records_in(PRIMARY, "t"), 3);
    assert_int_equal(mirror_offsets_read(PRIMARY, "g", "t", 0), -1);
    assert_string_equal(kept_sizes(PRIMARY, "t"), "11 ");
    assert_string_equal(kept_sizes(STANDBY, "t"), "");
}

TEST(deleted_queue_does_not_stop_the_return_and_stays_deleted)
{
    start_clusters();
    sqs_do(PRIMARY, "CreateQueue", "ci");
    json_decref(
        sqs_ask(PRIMARY, "SendMessage", "ci", ",\"MessageBody\":\"late\",\"DelaySeconds\":900"));
    require(STANDBY, CREATE_STANDBY);
    sqs_do(PRIMARY, "DeleteQueue", "ci");
    require(STANDBY, PROMOTE);
    require(STANDBY, RETURN);
    assert_false(has_topic(PRIMARY, "ci") || has_topic(PRIMARY, "ci.sqs-delayed"));
}

static bool has_acl_of(struct served_cluster *c, const char *principal)
{
    const struct stored_acl_array *acls =
        &access_rows(cluster_access(flotilla_broker(c->f, 1)->cluster))->acls;
    for (uint32_t i = 0; i < acls->n; i++)
        if (slice_equal_text(acls->at[i].principal, principal)) return true;
    return false;
}

TEST(revoked_acl_of_a_copy_does_not_pass_to_its_successor_after_a_return)
{
    start_clusters();
    require(PRIMARY, "acl add User:old --topic t --operation read");
    require(STANDBY, CREATE_STANDBY);
    delete_t();
    require(PRIMARY, "acl delete User:old --topic t --operation read --yes");
    require(STANDBY, PROMOTE);
    require(STANDBY, RETURN);
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    assert_true(has_acl_of(STANDBY, "User:old"));
    create_again("t", 3);
    EVENTUALLY(!has_acl_of(STANDBY, "User:old"));
}

TEST(return_replaces_the_only_topic_if_the_standby_has_created_it_again)
{
    start_clusters();
    require(STANDBY, CREATE_STANDBY " --topic t");
    require(STANDBY, PROMOTE);
    require(STANDBY, "topic delete t --yes --wait");
    fill(STANDBY, "t", 1);
    require(STANDBY, RETURN);
    assert_string_equal(kept_sizes(PRIMARY, "t"), "10 ");
}

TEST(topic_and_queue_that_the_standby_has_deleted_move_aside_on_the_primary)
{
    start_clusters();
    sqs_do(PRIMARY, "CreateQueue", "ci");
    sqs_send(PRIMARY, "ci", "withdrawn");
    require(STANDBY, CREATE_STANDBY);
    require(STANDBY, "mirror failover m --yes --timeout 60s");
    assert_int_equal(produce_one(PRIMARY, "t"), 0);
    require(STANDBY, "topic delete t --yes --wait");
    sqs_do(STANDBY, "DeleteQueue", "ci");
    require(STANDBY, RETURN);
    await_passed_check();
    assert_false(has_topic(PRIMARY, "t") || has_topic(STANDBY, "t"));
    assert_false(has_topic(PRIMARY, "ci") || has_topic(PRIMARY, "ci.sqs-delayed"));
    assert_string_equal(kept_sizes(PRIMARY, "t"), "11 ");
    assert_string_equal(kept_sizes(PRIMARY, "ci"), "1 ");
}

TEST(topic_that_the_standby_deletes_while_the_primary_copies_it_moves_aside)
{
    start_standby();
    require(STANDBY, PROMOTE);
    require(STANDBY, RETURN " --no-promote");
    require(STANDBY, "topic delete t --yes --wait");
    require(STANDBY, RETURN);
    assert_false(has_topic(PRIMARY, "t") || has_topic(STANDBY, "t"));
    assert_string_equal(kept_sizes(PRIMARY, "t"), "10 ");
}

/* ---- the promoted standby ---- */

TEST(unwritten_copy_gives_up_its_name_to_a_topic_or_a_queue_after_a_switch)
{
    start_clusters();
    sqs_do(PRIMARY, "CreateQueue", "ci");
    sqs_send(PRIMARY, "ci", "withdrawn");
    require(STANDBY, CREATE_STANDBY);
    sqs_do(PRIMARY, "DeleteQueue", "ci");
    delete_t();
    require(STANDBY, PROMOTE);
    struct create_topics_topic asked = { .name = slice_of_text("t"),
                                         .num_partitions = 1,
                                         .replication_factor = 1 };
    struct create_topics_request trial = { .topics = { .at = &asked, .n = 1 },
                                           .validate_only = true };
    struct create_topics_response a;
    CALL(STANDBY, VIA_CONTROLLER, API_CREATE_TOPICS, create_topics, 7, &trial, &a);
    assert_int_equal(a.topics.at->error_code, 0);
    assert_int_equal(records_in(STANDBY, "t"), 10);
    require(STANDBY, "topic create t --wait");
    EVENTUALLY(blocking_produce_values(STANDBY->client, "t", 0, 100, 3) == 0);
    sqs_do(STANDBY, "CreateQueue", "ci");
    sqs_send(STANDBY, "ci", "current");
    require(STANDBY, RETURN);
    assert_int_equal(records_in(PRIMARY, "t"), 3);
    assert_string_equal(sqs_work(PRIMARY, "ci", SQS_FINISHED), "current");
    assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
    assert_string_equal(kept_sizes(STANDBY, "ci"), "1 ");
}

static void expect_taken_name(void)
{
    assert_int_equal(kafka_create_topic(STANDBY->client, "t", 1, 1, PATIENCE_MS, NULL),
                     KAFKA_TOPIC_ALREADY_EXISTS);
    assert_string_equal(kept_sizes(STANDBY, "t"), "");
}

TEST(copy_that_was_just_written_to_keeps_its_name)
{
    start_standby();
    delete_t();
    require(STANDBY, PROMOTE);
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    expect_taken_name();
}

TEST(copies_keep_their_names_after_a_failover_from_a_primary_without_topics)
{
    start_standby();
    require(PRIMARY, "topic delete orders --yes --wait");
    delete_t();
    require(STANDBY, "mirror failover m --yes --timeout 60s");
    expect_taken_name();
}

TEST(retention_of_a_copy_begins_with_the_first_write_after_a_switch)
{
    start_clusters();
    require(PRIMARY, "topic config t --set retention.ms=1d");
    require(STANDBY, CREATE_STANDBY);
    delete_t();
    sim_wall_jump(flotilla_sim(STANDBY->f), 2 * (int64_t)DAY_MS);
    require(STANDBY, PROMOTE);
    flotilla_run(STANDBY->f, 10000);
    assert_int_equal(records_in(STANDBY, "t"), 10);
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    flotilla_run(STANDBY->f, 10000); /* until a retention check has noted its arrival */
    sim_wall_jump(flotilla_sim(STANDBY->f), 2 * (int64_t)DAY_MS);
    flotilla_run(STANDBY->f, 10000);
    assert_int_equal(records_in(STANDBY, "t"), 0);
}
