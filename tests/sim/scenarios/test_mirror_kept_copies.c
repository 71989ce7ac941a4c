/* A standby's copies of topics that the primary has deleted. The invariants are:
 *
 * K1  Such a copy keeps its records until it expires, also after another topic has taken its name.
 * K2  It has no live name, and only administrators can read it, until they undelete it.
 * K3  It holds up no check, offset, switch or return, unless all copied topics are gone.
 * K4  A topic that is deleted on the promoted standby does not come back with the return. */
#include "tests/lib/c/test.h"

#include "common/base/kept_name.h"
#include "common/security/access.h"
#include "common/security/authorizer.h"
#include "common/storage/backup_file.h"
#include "common/storage/durable.h"
#include "controller/inventory/mirror_inventory.h"
#include "controller/state/snapshot.h"
#include "proto/gen/metadata.h"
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
    EVENTUALLY(local_topic("t") == NULL);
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

static struct string_array names_in(struct served_cluster *c)
{
    const char *all = "";
    cluster_each_topic(flotilla_broker(c->f, 1)->cluster, add_name, (void *)&all);
    return words_of(all);
}

static const char *first_kept_name(void)
{
    struct string_array names = names_in(STANDBY);
    for (uint32_t i = 0; i < names.n; i++)
        if (kept_name_original(names.at[i]).n > 0) return arena_text(&arena, names.at[i]);
    fail_msg("the standby keeps no copy");
    return "";
}

static void expect_failure(const char *command, const char *words)
{
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    assert_int_not_equal(operator_runs(&op, "%s", command), 0);
    expect_words(slice_of_text(op.error), words);
}

static void pass_days(int64_t days)
{
    sim_wall_jump(flotilla_sim(STANDBY->f), days * DAY_MS);
    flotilla_run(STANDBY->f, 10000);
}

static void restart_controller(void)
{
    flotilla_stop(STANDBY->f, CONTROLLER(1));
    flotilla_start(STANDBY->f, CONTROLLER(1));
    flotilla_settle(STANDBY->f, PATIENCE_MS);
}

static bool has_acl_of(struct served_cluster *c, const char *principal)
{
    const struct stored_acl_array *acls =
        &access_rows(cluster_access(flotilla_broker(c->f, 1)->cluster))->acls;
    for (uint32_t i = 0; i < acls->n; i++)
        if (slice_equal_text(acls->at[i].principal, principal)) return true;
    return false;
}

/* The numbers of records in the renamed copies of a topic, oldest first, each followed by a space. */
static const char *kept_sizes(struct served_cluster *c, const char *original)
{
    const char *sizes = "";
    struct string_array names = names_in(c);
    for (uint32_t i = 0; i < names.n; i++)
        if (slice_equal_text(kept_name_original(names.at[i]), original))
            sizes = TEXT("%s%zu ", sizes, records_in(c, arena_text(&arena, names.at[i])));
    return sizes;
}

/* ---- the deletion ---- */

static bool is_listed(const char *topic)
{
    struct metadata_request q = { .topics.is_null = true };
    struct metadata_response a;
    CALL(STANDBY, 1, API_METADATA, metadata, 12, &q, &a);
    for (uint32_t i = 0; i < a.topics.n; i++)
        if (slice_equal_text(a.topics.at[i].name, topic)) return true;
    return false;
}

static int16_t error_of(struct metadata_topic topic)
{
    struct metadata_request q = { .topics = { .at = &topic, .n = 1 } };
    struct metadata_response a;
    CALL(STANDBY, 1, API_METADATA, metadata, 12, &q, &a);
    return a.topics.at->error_code;
}

static void enforce_acls(struct served_cluster *c)
{
    authorizer_set_mode(service_authorizer(flotilla_broker(c->f, 1)->node.service),
                        AUTHORIZER_ENFORCE);
}

TEST(renamed_copy_is_unlisted_read_only_and_closed_to_all_but_administrators)
{
    start_standby();
    delete_t();
    const char *kept = first_kept_name();
    const struct metadata_topic by_name = { .name = slice_of_text(kept) };
    assert_true(is_listed("orders") && !is_listed(kept));
    assert_int_equal(records_in(STANDBY, kept), 10);
    assert_int_equal(produce_one(STANDBY, kept), KAFKA_INVALID_TOPIC);
    assert_int_equal(mirror_offsets_read(STANDBY, "g", "t", 0), -1);

    require(STANDBY, "acl add User:ANONYMOUS --topic * --operation all");
    flotilla_run(STANDBY->f, 2000);
    enforce_acls(STANDBY);
    assert_int_equal(records_in(STANDBY, "orders"), 10);
    assert_int_equal(error_of(by_name), KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(error_of((struct metadata_topic){ .topic_id = local_topic(kept)->topic_id }),
                     KAFKA_UNKNOWN_TOPIC_ID);
}

TEST(hidden_topic_keeps_its_name_until_its_id_proves_the_deletion)
{
    start_standby();
    require(PRIMARY, "acl add User:ANONYMOUS --topic orders --operation all");
    require(PRIMARY, "acl add User:ANONYMOUS --cluster --operation all");
    enforce_acls(PRIMARY);
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    expect_words(findings(), "t source_denied");
    assert_int_equal(records_in(STANDBY, "t"), 10);
    delete_t();
    assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
}

TEST(deleted_topic_that_is_selected_by_name_fails_no_verification)
{
    start_clusters();
    require(STANDBY, CREATE_STANDBY " --topic t --topic orders");
    delete_t();
    require(STANDBY, "mirror verify m");
    require(STANDBY, PROMOTE);
    require(STANDBY, "mirror verify m");
}

TEST(only_queue_is_renamed_with_its_staging_topic_and_pauses_nothing)
{
    start_clusters();
    sqs_do(PRIMARY, "CreateQueue", "ci");
    require(STANDBY, CREATE_STANDBY " --topic ci*");
    sqs_do(PRIMARY, "DeleteQueue", "ci");
    EVENTUALLY(!has_topic(STANDBY, "ci") && !has_topic(STANDBY, "ci.sqs-delayed"));
    await_passed_check();
}

TEST(copy_that_was_kept_under_its_name_is_renamed_and_never_expires)
{
    start_clusters();
    start_mirror("", "");
    await_end(STANDBY, "t", 10);
    require(PRIMARY, "topic delete t --yes --wait");
    EVENTUALLY(local_topic("t")->mirror->is_source_deleted);
    require(STANDBY, "mirror update m --standby");
    EVENTUALLY(local_topic("t") == NULL);
    pass_days(8);
    assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
}

TEST(renamed_copy_expires_after_its_mirror_is_gone)
{
    start_standby();
    delete_t();
    require(STANDBY, "mirror delete m --keep-topics --yes");
    pass_days(6);
    assert_string_equal(kept_sizes(STANDBY, "t"), "10 ");
    pass_days(1);
    assert_string_equal(kept_sizes(STANDBY, "t"), "");
}

/* ---- undeleting ---- */

TEST(undeleted_topic_has_its_records_and_offsets_and_does_not_expire)
{
    start_clusters();
    require(PRIMARY, "topic config t --set retention.ms=1d");
    require(STANDBY, CREATE_STANDBY);
    await_passed_check();
    expect_failure("topic undelete t", "keeps no copy");
    delete_t();
    pass_days(3);
    expect_failure(TEXT("topic undelete %s", first_kept_name()), "reserved");
    expect_failure("topic undelete other --from orders", "not the copy");
    expect_failure("topic undelete other --from missing", "does not exist");
    require(STANDBY, "topic undelete t");
    pass_days(8);
    assert_int_equal(records_in(STANDBY, "t"), 10);
    assert_int_equal(mirror_offsets_read(STANDBY, "g", "t", 0), 9);
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    await_passed_check();
}

TEST(name_of_the_greatest_length_is_reused_twice_and_each_copy_is_undeleted)
{
    const char *name = TEXT("%0*d", LIMIT_TOPIC_NAME, 1), *first = NULL;
    start_standby();
    for (uint32_t records = 1; records <= 2; records++) {
        create_again(name, records);
        await_end(STANDBY, name, records);
        require(PRIMARY, TEXT("topic delete %s --yes --wait", name));
        EVENTUALLY(!has_topic(STANDBY, name));
        if (first == NULL) first = first_kept_name();
    }
    require(STANDBY, TEXT("topic undelete %s", name));
    expect_failure(TEXT("topic undelete %s", name), "already exists");
    require(STANDBY, TEXT("topic undelete older --from %s", first));
    EVENTUALLY(has_topic(STANDBY, "older"));
    assert_int_equal(records_in(STANDBY, name), 2);
    assert_int_equal(records_in(STANDBY, "older"), 1);
}

TEST(undeleted_queue_delivers_its_waiting_and_delayed_messages)
{
    start_clusters();
    sqs_do(PRIMARY, "CreateQueue", "ci");
    require(STANDBY, CREATE_STANDBY);
    sqs_send(PRIMARY, "ci", "done");
    assert_string_equal(sqs_work(PRIMARY, "ci", SQS_FINISHED), "done");
    sqs_send(PRIMARY, "ci", "waiting");
    json_decref(
        sqs_ask(PRIMARY, "SendMessage", "ci", ",\"MessageBody\":\"late\",\"DelaySeconds\":60"));
    flotilla_run(STANDBY->f, 30000);
    sqs_do(PRIMARY, "DeleteQueue", "ci");
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    require(STANDBY, "mirror failover m --yes --timeout 60s");
    assert_false(has_topic(STANDBY, "ci"));
    require(STANDBY, "topic undelete ci");
    flotilla_run(STANDBY->f, 10000);
    assert_string_equal(sqs_work(STANDBY, "ci", SQS_FINISHED), "waiting");
    assert_string_equal(sqs_work(STANDBY, "ci", SQS_FINISHED), "late");
    assert_string_equal(sqs_work(STANDBY, "ci", SQS_FINISHED), "");
}

/* ---- all topics vanish ---- */

/* A script deletes one after the other, and clients create a new one at once. */
static void empty_the_primary(void)
{
    start_clusters();
    require(PRIMARY, "acl add User:ann --topic t --operation read");
    require(STANDBY, CREATE_STANDBY);
    await_passed_check();
    require(PRIMARY, "topic delete t --yes --wait");
    EVENTUALLY(mirror_topic_is_gone(mirror_admin_topic(STANDBY, "t", &arena)));
    require(PRIMARY, "topic delete orders --yes --wait");
    require(PRIMARY, "acl delete User:ann --topic t --operation read --yes");
    create_again("logs", 1);
    create_again("t", 1);
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    expect_words(findings(), "none of the copied topics");
    restart_controller();
    flotilla_run(STANDBY->f, TWO_ROUNDS_MS);
    expect_failure("mirror status m --check", "none of the copied topics");
}

TEST(failover_from_an_emptied_primary_brings_back_its_topics_and_acls)
{
    empty_the_primary();
    require(STANDBY, "mirror failover m --yes --timeout 60s");
    assert_int_equal(records_in(STANDBY, "t"), 10);
    assert_int_equal(records_in(STANDBY, "orders"), 10);
    assert_int_equal(mirror_offsets_read(STANDBY, "g", "t", 0), 9);
    assert_true(has_acl_of(STANDBY, "User:ann"));
}

TEST(resuming_follows_an_emptied_primary_and_a_second_loss_pauses_again)
{
    empty_the_primary();
    require(STANDBY, "mirror resume m");
    await_passed_check();
    assert_int_equal(records_in(STANDBY, "t"), 1);
    assert_string_equal(kept_sizes(STANDBY, "orders"), "10 ");
    assert_false(has_topic(STANDBY, "orders") || has_acl_of(STANDBY, "User:ann"));
    require(PRIMARY, "topic delete t logs --yes --wait");
    EVENTUALLY(describe()->is_paused);
}

TEST(end_of_an_operators_pause_does_not_accept_a_loss)
{
    start_standby();
    require(STANDBY, "mirror pause m");
    require(PRIMARY, "topic delete t orders --yes --wait");
    require(STANDBY, "mirror resume m");
    EVENTUALLY(describe()->is_paused);
    assert_int_equal(records_in(STANDBY, "t"), 10);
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

static void start_standby_at(int32_t feature_level)
{
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 3, .brokers = 1 });
    arena_init(&arena, SIZE_MAX);
    t.source = served_cluster_start(
        flotilla_new_beside(f, SOURCE_PREFIX, &(struct flotilla_opts){ ONE_BROKER }));
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = feature_level;
    flotilla_settle(f, PATIENCE_MS);
    t.target = (struct served_cluster){ f, kafka_new(f, "client", (const int[]){ 1, 0 }),
                                        sysadmin_new(f, "admin") };
    fill(PRIMARY, "orders", 1);
    fill(PRIMARY, "t", 1);
    require(STANDBY, CREATE_STANDBY);
}

TEST(copy_that_is_renamed_at_level_7_never_expires_and_is_undeleted_at_level_8)
{
    start_standby_at(FEATURE_LEVEL_7);
    delete_t();
    expect_failure("topic undelete t", "feature level 8");
    pass_days(8);
    restart_controller();
    require(STANDBY, "cluster upgrade --finalize");
    pass_days(8);
    require(STANDBY, "topic undelete t");
    EVENTUALLY(has_topic(STANDBY, "t"));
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

TEST(copy_stays_on_the_standby_through_two_returns)
{
    start_standby();
    delete_t();
    for (int cycle = 0; cycle < 2; cycle++) {
        require(STANDBY, cycle == 0 ? PROMOTE : "mirror failover m --yes --timeout 60s");
        require(STANDBY, RETURN);
        assert_false(has_topic(PRIMARY, "t") || has_topic(STANDBY, "t"));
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

TEST(copy_that_a_migration_has_kept_does_not_return_unless_it_is_written_to)
{
    start_clusters();
    start_mirror("", "");
    await_end(STANDBY, "t", 10);
    require(PRIMARY, "topic delete t --yes --wait");
    EVENTUALLY(local_topic("t")->mirror->is_source_deleted);
    require(STANDBY, "mirror failover m --yes --timeout 60s");
    expect_failure(RETURN, "1 blocker");
    assert_int_equal(produce_one(STANDBY, "t"), 0);
    require(STANDBY, RETURN);
    assert_int_equal(records_in(PRIMARY, "t"), 11);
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

TEST(deleted_names_are_free_for_a_topic_and_a_queue_after_a_switch)
{
    start_clusters();
    sqs_do(PRIMARY, "CreateQueue", "ci");
    sqs_send(PRIMARY, "ci", "withdrawn");
    require(STANDBY, CREATE_STANDBY);
    sqs_do(PRIMARY, "DeleteQueue", "ci");
    delete_t();
    require(STANDBY, PROMOTE);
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
