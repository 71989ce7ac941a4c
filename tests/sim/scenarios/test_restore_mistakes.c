/* Restores of a whole cluster when the operator slips, clients keep running, or objects are lost. */
#include "tests/lib/c/test.h"

#include "common/remote/backup_keys.h"
#include "common/remote/bucket_node.h"
#include "common/remote/owner_heartbeat.h"
#include "controller/controller.h"
#include "proto/gen/metadata.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/running_consumer.h"

TEST_FIXTURE(NULL, restore_story_end)

static void begin_with_events(const char *cleanup_policy)
{
    restore_story_begin(1, 1, 1);
    create_tiered("events", cleanup_policy);
    upload_objects("events", 3);
}

static void lose_and_restore(struct restore_cluster_request q)
{
    lose_all_disks();
    restore(HERE, q);
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
}

static struct bucket_health health_of(struct served_cluster *c, int node)
{
    return bucket_health(flotilla_node(c->f, node)->bucket);
}

static void remove_objects(const char *prefix)
{
    for (const struct sim_object *o; sim_bucket_objects(bucket, prefix, &o) > 0;)
        sim_bucket_remove(bucket, arena_text(&arena, slice_of_text(o->key)));
}

/* ---- the owner of the bucket ---- */

TEST(a_restore_is_refused_while_any_node_of_an_idle_owner_runs)
{
    begin_with_events("delete");
    start_other_cluster();
    const struct restore_cluster_request q = { START, .is_confirmed = true };
    expect_refused(restore_admin_send(OTHER, q, &arena), "is still running");
    flotilla_kill(HERE->f, CONTROLLER(1), SIM_POWER_LOSS);
    flotilla_run(HERE->f, 30000);
    expect_refused(restore_admin_send(OTHER, q, &arena), "is still running");
    assert_null(sim_bucket_find(bucket, "owner/2"));
    kill_all(HERE);
    restore(OTHER, q);
    assert_string_equal(readable(OTHER, "events"), "[0,30)");
}

TEST(an_owner_without_a_heartbeat_that_has_just_uploaded_needs_a_confirmation)
{
    begin_with_events("delete");
    lose_all_disks();
    sim_bucket_remove(bucket, OWNER_HEARTBEAT_KEY);
    expect_refused(restore_admin_send(HERE, REQUEST(START), &arena), "confirm with --yes");
    restore(HERE, REQUEST(START, .is_confirmed = true));
}

TEST(a_former_owner_that_deletes_its_topic_does_not_mark_that_of_its_successor)
{
    begin_with_events("delete");
    const char *marker = arena_printf(&arena, "%s/deleted", prefix_of("events"));
    start_other_cluster();
    restore(OTHER, REQUEST(START, .is_forced = true));
    assert_int_equal(kafka_delete_topic(HERE->client, "events", PATIENCE_MS, NULL), 0);
    flotilla_run(HERE->f, GRACE_MS);
    assert_null(sim_bucket_find(bucket, marker));
}

static void start_copy_of_disks(uint64_t later_ms)
{
    const struct flotilla_opts opts = story_options(1, 1);
    struct flotilla *copy = flotilla_new_beside(HERE->f, "other-", &opts);
    flotilla_restore_snapshot(copy, CONTROLLER(1), flotilla_disk(HERE->f, CONTROLLER(1)));
    flotilla_restore_snapshot(copy, BROKER(1), flotilla_disk(HERE->f, BROKER(1)));
    clusters_cut(HERE->f, copy);
    flotilla_run(HERE->f, later_ms);
    *OTHER = served_cluster_start(copy);
}

TEST(a_copy_of_the_disks_deletes_nothing_in_the_bucket_of_its_original)
{
    begin_with_events("delete");
    const char *marker = arena_printf(&arena, "%s/deleted", prefix_of("events"));
    start_copy_of_disks(30000);
    EVENTUALLY(strstr(health_of(OTHER, CONTROLLER(1)).message, "another copy") != NULL);
    EVENTUALLY(strstr(health_of(OTHER, BROKER(1)).message, "another copy") != NULL);
    assert_int_equal(kafka_delete_topic(OTHER->client, "events", PATIENCE_MS, NULL), 0);
    kill_all(HERE);
    flotilla_run(HERE->f, GRACE_MS + PATIENCE_MS);
    assert_null(sim_bucket_find(bucket, marker));
    start_all(HERE);
    upload_objects("events", 1);
    assert_int_equal(health_of(HERE, CONTROLLER(1)).outcome, BUCKET_OK);
}

static bool owns_bucket(struct served_cluster *c, int node)
{
    return bucket_owner(flotilla_node(c->f, node)->bucket).ownership == BUCKET_OWNER_SELF;
}

TEST(a_copy_at_other_addresses_needs_a_claim_although_its_original_is_down)
{
    begin_with_events("delete");
    kill_all(HERE);
    start_copy_of_disks(0);
    for (int start = 0; start < 2; start++) {
        flotilla_run(HERE->f, PATIENCE_MS);
        assert_false(owns_bucket(OTHER, CONTROLLER(1)) || owns_bucket(OTHER, BROKER(1)));
        kill_all(OTHER);
        start_all(OTHER);
    }
    EVENTUALLY(restore_admin_ask(OTHER, RESTORE_CLUSTER_ACTION_CLAIM, &arena).state ==
               RESTORE_CLUSTER_STATE_DONE);
    EVENTUALLY(owns_bucket(OTHER, BROKER(1)));
}

TEST(unchanged_clones_of_a_stopped_cluster_leave_its_bucket_alone)
{
    begin_with_events("delete");
    const struct flotilla_opts opts = story_options(1, 1);
    flotilla_stop(HERE->f, BROKER(1));
    flotilla_stop(HERE->f, CONTROLLER(1));
    flotilla_run(HERE->f, UPLOAD_MS);
    struct flotilla *copy = flotilla_new_beside(HERE->f, "other-", &opts);
    flotilla_restore_snapshot(copy, CONTROLLER(1), flotilla_disk(HERE->f, CONTROLLER(1)));
    flotilla_restore_snapshot(copy, BROKER(1), flotilla_disk(HERE->f, BROKER(1)));
    flotilla_configure_like(copy, HERE->f);
    flotilla_start_all(copy);
    struct served_cluster clones = { .f = copy };
    flotilla_run(HERE->f, PATIENCE_MS);
    start_all(HERE);
    upload_objects("events", 1);
    flotilla_run(HERE->f, PATIENCE_MS);
    assert_false(owns_bucket(&clones, CONTROLLER(1)) || owns_bucket(&clones, BROKER(1)));
    assert_true(owns_bucket(HERE, CONTROLLER(1)) && owns_bucket(HERE, BROKER(1)));
    flotilla_free(copy);
}

TEST(a_node_that_restarts_while_all_others_are_down_may_write)
{
    begin_with_events("delete");
    for (int i = 0; i < 2; i++) {
        int node = i == 0 ? BROKER(1) : CONTROLLER(1);
        kill_all(HERE);
        flotilla_start(HERE->f, node);
        EVENTUALLY(owns_bucket(HERE, node));
        flotilla_start(HERE->f, i == 0 ? CONTROLLER(1) : BROKER(1));
        flotilla_run(HERE->f, PATIENCE_MS);
    }
}

TEST(a_copy_deletes_nothing_although_the_owner_object_has_expired)
{
    begin_with_events("delete");
    const char *prefix = arena_printf(&arena, "%s/0", prefix_of("events"));
    kill_all(HERE);
    flotilla_run(HERE->f, UPLOAD_MS);
    size_t objects = sim_bucket_objects(bucket, prefix, NULL);
    assert_true(objects > 0);
    sim_bucket_remove(bucket, "owner/1");
    start_copy_of_disks(0);
    assert_int_equal(kafka_delete_topic(OTHER->client, "events", PATIENCE_MS, NULL), 0);
    flotilla_run(HERE->f, GRACE_MS + 2 * PATIENCE_MS);
    assert_int_equal(sim_bucket_objects(bucket, prefix, NULL), objects);
    start_all(HERE);
    EVENTUALLY(owns_bucket(HERE, CONTROLLER(1)) && owns_bucket(HERE, BROKER(1)));
}

/* A power loss would empty the database of so young a cluster, and with it the former addresses. */
static void begin_with_stopped_cluster(void)
{
    begin_with_events("delete");
    flotilla_stop(HERE->f, BROKER(1));
    flotilla_stop(HERE->f, CONTROLLER(1));
    flotilla_run(HERE->f, UPLOAD_MS);
}

/* Release 0.5.0 does not name the writer. */
static void store_anonymous_heartbeat(void)
{
    struct owner_heartbeat beat;
    struct writer w;
    assert_true(owner_heartbeat_parse(sim_bucket_find(bucket, OWNER_HEARTBEAT_KEY), &beat));
    beat.boot = 0;
    beat.nonce++;
    beat.interval_ms = OWNER_HEARTBEAT_MAX_MS;
    writer_init(&w, NULL);
    for (int i = 0; i < 2; i++) owner_heartbeat_encode(&w, 0, &beat);
    struct buf *body = writer_finish_buf(&w);
    sim_bucket_store(bucket, OWNER_HEARTBEAT_KEY, buf_slice(body));
    buf_unref(body);
}

TEST(only_the_original_writes_while_an_anonymous_heartbeat_changes)
{
    begin_with_stopped_cluster();
    store_anonymous_heartbeat();
    start_copy_of_disks(0);
    for (int i = 0; i < 30; i++) {
        store_anonymous_heartbeat();
        flotilla_run(HERE->f, 1000);
    }
    flotilla_run(HERE->f, PATIENCE_MS);
    assert_false(owns_bucket(OTHER, CONTROLLER(1)) || owns_bucket(OTHER, BROKER(1)));
    start_all(HERE);
    EVENTUALLY(owns_bucket(HERE, CONTROLLER(1)) && owns_bucket(HERE, BROKER(1)));
}

static void start_copy_without_heartbeat(void *arg, uint64_t seed)
{
    begin_with_stopped_cluster();
    sim_bucket_remove(bucket, OWNER_HEARTBEAT_KEY);
    start_copy_of_disks(0);
    for (int start = 0; start < 2; start++) {
        flotilla_run(HERE->f, PATIENCE_MS);
        assert_false(owns_bucket(OTHER, CONTROLLER(1)) || owns_bucket(OTHER, BROKER(1)));
        kill_all(OTHER);
        start_all(OTHER);
    }
    struct served_cluster *owner = seed % 2 == 0 ? HERE : OTHER;
    if (owner == HERE)
        start_all(HERE);
    else
        EVENTUALLY(restore_admin_ask(OTHER, RESTORE_CLUSTER_ACTION_CLAIM, &arena).state ==
                   RESTORE_CLUSTER_STATE_DONE);
    EVENTUALLY(owns_bucket(owner, CONTROLLER(1)) && owns_bucket(owner, BROKER(1)));
    restore_story_end(NULL);
}

TEST(only_the_copy_needs_a_claim_if_the_heartbeat_is_missing)
{
    sim_for_seeds(1, 2, start_copy_without_heartbeat, NULL);
}

TEST(a_cluster_whose_controllers_all_move_needs_no_claim)
{
    static const char *const moved[] = { "advertised=moved:9190", "controllers=1@moved:9190",
                                         NULL };
    begin_with_events("delete");
    flotilla_run(HERE->f, PATIENCE_MS);
    kill_all(HERE);
    sim_name_set(flotilla_sim(HERE->f), "moved", flotilla_process(HERE->f, CONTROLLER(1)));
    flotilla_reconfigure(HERE->f, CONTROLLER(1), moved);
    flotilla_reconfigure(HERE->f, BROKER(1), moved + 1);
    start_all(HERE);
    EVENTUALLY(owns_bucket(HERE, CONTROLLER(1)) && owns_bucket(HERE, BROKER(1)));
}

TEST(a_cluster_that_returns_from_snapshots_at_its_addresses_needs_no_claim)
{
    begin_with_events("delete");
    const int nodes[] = { CONTROLLER(1), BROKER(1) };
    const struct flotilla_opts opts = story_options(1, 1);
    struct flotilla *shelf = flotilla_new_beside(HERE->f, "shelf-", &opts);
    for (int i = 0; i < 2; i++)
        flotilla_restore_snapshot(shelf, nodes[i], flotilla_disk(HERE->f, nodes[i]));
    flotilla_run(HERE->f, PATIENCE_MS);
    kill_all(HERE);
    for (int i = 0; i < 2; i++)
        flotilla_restore_snapshot(HERE->f, nodes[i], flotilla_disk(shelf, nodes[i]));
    start_all(HERE);
    EVENTUALLY(owns_bucket(HERE, CONTROLLER(1)) && owns_bucket(HERE, BROKER(1)));
    flotilla_free(shelf);
}

TEST(an_abandoned_restore_does_not_take_the_bucket_back_from_the_next_attempt)
{
    begin_with_events("delete");
    lose_all_disks();
    start_other_cluster();
    restore_admin_start(OTHER);
    EVENTUALLY(sim_bucket_find(bucket, "owner/2") != NULL);
    kill_all(OTHER);
    restore(HERE, REQUEST(START));
    start_all(OTHER);
    EVENTUALLY(contains(restore_admin_ask(OTHER, RESTORE_CLUSTER_ACTION_STATUS, &arena).detail,
                        "another cluster has taken it"));
    assert_null(sim_bucket_find(bucket, "owner/4"));
}

TEST(a_cluster_with_tiered_topics_writes_to_an_empty_prefix_only_after_a_claim)
{
    begin_with_events("delete");
    kill_all(HERE);
    flotilla_run(HERE->f, UPLOAD_MS);
    remove_objects("");
    start_all(HERE);
    upload_objects("events", 3);
    assert_int_equal(sim_bucket_objects(bucket, "", NULL), 0);
    assert_non_null(strstr(health_of(HERE, CONTROLLER(1)).message, "the prefix is empty"));
    assert_int_equal(restore_admin_ask(HERE, RESTORE_CLUSTER_ACTION_CLAIM, &arena).state,
                     RESTORE_CLUSTER_STATE_DONE);
    flotilla_run(HERE->f, 2 * PATIENCE_MS);
    lose_and_restore(REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "[0,60)");
}

TEST(a_vanished_owner_object_is_written_again_by_its_owner_and_by_no_new_cluster)
{
    begin_with_events("delete");
    sim_bucket_remove(bucket, "owner/1");
    start_other_cluster();
    EVENTUALLY(health_of(OTHER, CONTROLLER(1)).outcome == BUCKET_FENCED);
    expect_refused(restore_admin_ask(OTHER, RESTORE_CLUSTER_ACTION_CLAIM, &arena),
                   "another cluster owns");
    EVENTUALLY(sim_bucket_find(bucket, "owner/1") != NULL);

    kill_all(HERE);
    flotilla_run(HERE->f, UPLOAD_MS);
    remove_objects("owner/");
    lose_all_disks();
    EVENTUALLY(strstr(health_of(HERE, CONTROLLER(1)).message, "objects but no owner") != NULL);
    restore(HERE, REQUEST(START, .is_confirmed = true));
    assert_string_equal(readable(HERE, "events"), "[0,30)");
}

/* ---- missing and unreadable objects ---- */

TEST(a_missing_oldest_object_costs_only_its_own_records)
{
    begin_with_events("delete");
    sim_bucket_remove(bucket, key_of("events", 0));
    lose_and_restore(REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "[10,30)");
    assert_int_equal(tiering_status(leader_of("events")).lost_offsets, 10);
    EVENTUALLY(blocking_delete_records(HERE->client, "events", 0, 10) == 0);
    assert_string_equal(tiering_status(leader_of("events")).error, "");
}

TEST(each_further_attempt_can_bring_back_more)
{
    begin_with_events("delete");
    const char *key = key_of("events", 10);
    struct slice object = arena_slice(&arena, buf_slice(sim_bucket_find(bucket, key)));
    sim_bucket_remove(bucket, key);
    lose_and_restore(REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "[0,10)");
    lose_and_restore(REQUEST(START, .skips_gaps = true));
    upload_objects("events", 1);
    sim_bucket_store(bucket, key, object);
    kill_all(HERE); /* a new leader looks for orphans */
    start_all(HERE);
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
    assert_string_equal(readable(HERE, "events"), "[0,10)[20,40)");
    lose_and_restore(REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "[0,40)");
}

TEST(records_behind_a_gap_never_return_once_their_offsets_are_used_again)
{
    begin_with_events("delete");
    sim_bucket_remove(bucket, key_of("events", 10));
    lose_and_restore(REQUEST(START));
    EVENTUALLY(produce_one(HERE, "events") == 0);
    flotilla_run(HERE->f, 500); /* too short for its upload */
    lose_and_restore(REQUEST(START, .skips_gaps = true));
    assert_string_equal(readable(HERE, "events"), "[0,10)");
}

TEST(a_topic_that_returned_empty_does_not_get_its_earlier_records_in_the_next_restore)
{
    restore_story_begin(1, 1, 1);
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_BROKER, "", "log.remote.storage.enable",
                                  "false"),
                     0);
    create(HERE->client, "events", 1, 1);
    flotilla_run(HERE->f, UPLOAD_MS);
    int64_t untiered_ms = env_wall_ms(flotilla_broker(HERE->f, 1)->env);
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, "events", "remote.storage.enable",
                                  "true"),
                     0);
    upload_objects("events", 1);
    lose_and_restore(REQUEST(START, .backup_ms = untiered_ms));
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, "events", "remote.storage.enable",
                                  "true"),
                     0);
    flotilla_run(HERE->f, UPLOAD_MS);
    lose_and_restore(REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "");
}

TEST(a_refused_object_of_a_compacted_topic_does_not_keep_the_cluster_closed)
{
    begin_with_events("compact");
    intercept(reject_reads_of, key_of("events", 10));
    lose_and_restore(REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "[0,10)");
    lose_and_restore(REQUEST(START, .skips_gaps = true));
    assert_string_equal(readable(HERE, "events"), "[0,10)[20,30)");
    assert_int_equal(tiering_status(leader_of("events")).lost_offsets, 10);
}

TEST(a_store_that_refuses_everything_delays_a_restore_and_costs_no_record)
{
    begin_with_events("compact");
    intercept(reject_reads_of, key_of("events", 10));
    lose_all_disks();
    restore_admin_start(HERE);
    EVENTUALLY(contains(restore_admin_ask(HERE, RESTORE_CLUSTER_ACTION_STATUS, &arena).detail,
                        sim_bucket_options(bucket)->arg));
    intercept(reject_reads_of, "");
    flotilla_run(HERE->f, 2 * PATIENCE_MS);
    intercept(NULL, NULL);
    restore_admin_await(HERE);
    assert_string_equal(readable(HERE, "events"), "[0,30)");
}

static enum sim_bucket_fault reject_listings_of(void *words, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_LIST && strstr(r->key, words) != NULL ? SIM_BUCKET_REJECT
                                                                   : SIM_BUCKET_NO_FAULT;
}

TEST(a_refused_listing_of_one_partition_neither_delays_a_restore_nor_costs_a_record)
{
    begin_with_events("delete");
    intercept(reject_listings_of, prefix_of("events"));
    sim_bucket_options(bucket)->page_size = 2;
    lose_and_restore(REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "[0,30)");
}

struct read_rounds {
    const char *prefix;
    uint64_t last_ms, n;
};

static enum sim_bucket_fault count_rounds(void *arg, const struct sim_bucket_request *r)
{
    struct read_rounds *rounds = arg;
    if (r->verb == BUCKET_GET && strstr(r->key, rounds->prefix) != NULL &&
        now_ms() >= rounds->last_ms + sim_bucket_options(bucket)->latency_ms_min) {
        rounds->last_ms = now_ms();
        rounds->n++;
    }
    return SIM_BUCKET_NO_FAULT;
}

TEST(small_objects_of_a_compacted_topic_share_their_round_trips)
{
    begin_with_events("compact");
    upload_objects("events", 21);
    struct read_rounds rounds = { .prefix = prefix_of("events") };
    intercept(count_rounds, &rounds);
    sim_bucket_options(bucket)->latency_ms_min = sim_bucket_options(bucket)->latency_ms_max = 50;
    lose_and_restore(REQUEST(START));
    intercept(NULL, NULL);
    assert_string_equal(readable(HERE, "events"), "[0,240)");
    assert_in_range(rounds.n, 1, 6);
}

/* ---- the backups of the metadata ---- */

TEST(an_older_backup_replaces_a_corrupt_one_and_undoes_a_deletion)
{
    begin_with_events("delete");
    int64_t before_ms = env_wall_ms(flotilla_broker(HERE->f, 1)->env);
    assert_int_equal(kafka_delete_topic(HERE->client, "events", PATIENCE_MS, NULL), 0);
    create_tiered("newer", "delete");
    upload_objects("newer", 1);
    struct restore_cluster_topic_choice newer = { .name = slice_of_text("found"),
                                                  .topic_id = local_topic("newer")->topic_id,
                                                  .partition = -1 };
    lose_all_disks();
    sim_bucket_store(bucket, BACKUP_METADATA_KEY, slice_of_text("corrupt"));
    struct restore_cluster_response a = restore_admin_send(HERE, REQUEST(START), &arena);
    assert_true(a.error_code != 0 && a.backups_ms.n >= 2);
    expect_refused(restore_admin_send(HERE, REQUEST(START, .backup_ms = 1), &arena), "no backup");

    restore(HERE, REQUEST(START, .backup_ms = before_ms));
    assert_int_equal(restore_admin_ask(HERE, RESTORE_CLUSTER_ACTION_STATUS, &arena).unknown_topics,
                     1);
    restore_admin_finish_topic(HERE, REQUEST(.topic = &newer));
    flotilla_run(HERE->f, 2 * GRACE_MS);
    lose_and_restore(REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "[0,30)");
    assert_string_equal(readable(HERE, "found"), "[0,10)");
}

/* ---- clients that keep running ---- */

TEST(a_cluster_that_awaits_its_restore_creates_no_topic_automatically)
{
    struct metadata_topic topic = { .name = slice_of_text("events") };
    struct metadata_request q = { .topics = { .at = &topic, .n = 1 },
                                  .allow_auto_topic_creation = true };
    struct metadata_response a;
    begin_with_events("delete");
    lose_all_disks();
    EVENTUALLY(kafka_init_producer(HERE->client, PATIENCE_MS) >= 0); /* it has reconnected */
    for (int i = 0; i < 30; i++) {
        CALL(HERE, 1, API_METADATA, metadata, 9, &q, &a);
        flotilla_run(HERE->f, 100);
    }
    restore(HERE, REQUEST(START));
}

static enum sim_bucket_fault forbid_writes_of_other(void *arg, const struct sim_bucket_request *r)
{
    for (int node = 1; node <= BROKER(flotilla_brokers(OTHER->f)); node++)
        if (r->process == flotilla_process(OTHER->f, node) &&
            (r->verb == BUCKET_PUT || r->verb == BUCKET_DELETE))
            fail_msg("the second cluster has written %s", r->key);
    return SIM_BUCKET_NO_FAULT;
}

/* The operator tries to restore on the live cluster and beside it, rehearses, and tidies up. */
static void rehearse_carelessly(void)
{
    start_other_cluster();
    intercept(forbid_writes_of_other, NULL);
    expect_refused(restore_admin_send(HERE,
                                      REQUEST(START, .deletes_topics = true, .is_forced = true),
                                      &arena),
                   "this cluster's own");
    expect_refused(restore_admin_send(OTHER, REQUEST(START), &arena), "is still running");
    restore_admin_start_with(OTHER, REQUEST(.action = RESTORE_CLUSTER_ACTION_REHEARSE));
    flotilla_run(HERE->f, draw(2000));
    kill_all(OTHER);
    start_all(OTHER);
    restore(OTHER, REQUEST(START, .is_forced = true));
    assert_string_equal(readable(OTHER, "table"), "[0,20)");
    EVENTUALLY(produce_one(OTHER, "events") == 0);
    flotilla_run(HERE->f, UPLOAD_MS);
    assert_int_equal(health_of(OTHER, BROKER(1)).outcome, BUCKET_OK);
    assert_int_equal(kafka_delete_topic(OTHER->client, "events", PATIENCE_MS, NULL), 0);
    flotilla_run(HERE->f, GRACE_MS + UPLOAD_MS);
    kill_all(OTHER);
}

static void run_across_a_restore(void *arg, uint64_t seed)
{
    const struct sim_range gap_ms = { 100, 400 };
    restore_story_begin(seed, 1, 3);
    create_tiered("events", "delete");
    create_tiered("table", "compact");
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, "events", "segment.ms", "5000"), 0);
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, "events", "local.retention.ms", "1"),
                     0);
    struct kafka_writer *old = kafka_writer_new(HERE->client, "old", "events", 0, gap_ms);
    upload_objects("table", 2);
    rehearse_carelessly();
    uint64_t uploaded = kafka_writer_acked(old);
    expect_acknowledged("events", old, 0, uploaded);
    flotilla_run(HERE->f, UPLOAD_MS + draw(1000));

    lose_all_disks();
    uint64_t first_here = kafka_writer_acked(old);
    if (draw(2) == 0) { /* the first attempt is canceled */
        restore_admin_start(HERE);
        flotilla_run(HERE->f, draw(2000));
        lose_all_disks();
    }
    struct kafka_writer *young = kafka_writer_new(HERE->client, "young", "events", 0, gap_ms);
    create(HERE->client, "table", 1, 3); /* as Kafka Streams does */
    expect_refused(restore_admin_send(HERE, REQUEST(START), &arena), "--delete-topics");
    for (uint64_t n = 1 + draw(2); n > 0; n--) {
        restore_admin_start_with(HERE, REQUEST(START, .deletes_topics = true));
        flotilla_run(HERE->f, draw(4000));
        crash_a_node();
    }
    restore_admin_await(HERE);
    WANT(HERE->f,
         kafka_writer_run(old, 20, PATIENCE_MS) && kafka_writer_run(young, 20, PATIENCE_MS));
    restore(HERE, REQUEST(START, .deletes_topics = true, .is_forced = true));
    expect_acknowledged("events", old, 0, uploaded);
    expect_acknowledged("events", old, first_here, kafka_writer_acked(old));
    expect_acknowledged("events", young, 0, kafka_writer_acked(young));
    assert_string_equal(readable(HERE, "table"), "[0,20)");
    restore_story_end(NULL);
}

TEST(no_acknowledged_record_is_missing_after_a_rehearsal_and_a_restore_under_running_clients)
{
    sim_for_seeds(1, 2, run_across_a_restore, NULL);
}

static enum sim_bucket_fault fail_writes_of(void *words, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_PUT && strstr(r->key, words) != NULL ? SIM_BUCKET_FAIL
                                                                  : SIM_BUCKET_NO_FAULT;
}

static bool has_processed(const struct running_consumer *c, const char *value)
{
    const struct consumed_log *log = running_consumer_log(c);
    for (size_t i = 0; i < log->records.n; i++)
        if (strcmp(log->records.at[i].value, value) == 0) return true;
    return false;
}

/* Invariant: a group that keeps running gets every record of the restored cluster, also those at
 * offsets that it had already passed in the lost one. */
static void consume_across_a_restore(void *arg, uint64_t seed)
{
    restore_story_begin(seed, 1, 3);
    create_tiered("events", "delete");
    struct kafka_writer *w =
        kafka_writer_new(HERE->client, "w", "events", 0, (struct sim_range){ 50, 200 });
    struct running_consumer *c = running_consumer_new(HERE->f, "billing", "events");
    flotilla_run(HERE->f, 3 * UPLOAD_MS);
    intercept(fail_writes_of, prefix_of("events"));
    flotilla_run(HERE->f, 4 * UPLOAD_MS + draw(1000));
    lose_all_disks();
    intercept(NULL, NULL);
    int64_t passed_offset = running_consumer_log(c)->position;
    running_consumer_set_paused(c, seed % 2 == 1); /* until its position is in range again */
    restore_admin_start_with(HERE, REQUEST(START, .uses_latest_offsets = seed % 2 == 1));
    flotilla_run(HERE->f, draw(4000));
    crash_a_node();
    restore_admin_await(HERE);
    WANT(HERE->f, kafka_writer_run(w, (uint64_t)passed_offset, PATIENCE_MS));
    struct consumed_log log = consumed_log_read(HERE->client, "events", 0, ISOLATION_COMMITTED);
    assert_in_range(passed_offset, 1, log.position);
    running_consumer_set_paused(c, false);
    flotilla_run(HERE->f, UPLOAD_MS);
    EVENTUALLY(running_consumer_log(c)->position >= log.position);
    for (size_t i = 0; i < log.records.n; i++)
        if (!has_processed(c, log.records.at[i].value))
            fail_msg("the group has skipped offset %zu", i);
    consumed_log_close(&log);
    running_consumer_free(c);
    restore_story_end(NULL);
}

TEST(a_consumer_that_keeps_running_across_a_restore_skips_no_record)
{
    sim_for_seeds(1, 2, consume_across_a_restore, NULL);
}
