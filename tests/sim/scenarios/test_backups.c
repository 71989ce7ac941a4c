/* What the backups in the bucket are worth, shown by restoring a copy of the bucket.
 *
 * BK1  No group skips a record whose result is missing.
 * BK2  Whenever a check passes, a restore at that moment brings back what the check claimed.
 *
 * A job reads partition INPUT of the tiered topic, writes one result for each record to partition
 * OUTPUT, and then commits. */
#include <stdlib.h>
#include <string.h>

#include "broker/group/coordinator.h"
#include "common/remote/backup_keys.h"
#include "common/remote/backup_progress.h"
#include "common/remote/offsets_backup_file.h"
#include "common/security/scram.h"
#include "controller/restore/metadata_history.h"
#include "proto/gen/alter_user_scram_credentials.h"
#include "proto/gen/check_remote.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/registry_client.h"
#include "tests/sim/cluster/restore_admin.h"
#include "tests/sim/cluster/tiered_cluster.h"

enum { OUTPUT, INPUT, INPUT_RECORDS = 200 };

#define OFFSETS_KEY "backup/offsets-0"
#define AWAIT(condition) TIERED_AWAIT(&world, condition)

static struct served_cluster here;
static struct tiered world;
static const char *refused_keys; /* the bucket fails every write to a key that contains this */
static uint64_t last_job_id;
static uint64_t losses; /* each new cluster needs another seed, or it gets the same id */

/* ---- clusters ---- */

static enum sim_bucket_fault on_request(void *arg, const struct sim_bucket_request *r)
{
    bool is_refused = r->verb == BUCKET_PUT && refused_keys != NULL && strstr(r->key, refused_keys);
    return is_refused ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

static void start_cluster(uint64_t seed, struct sim_bucket *bucket, int brokers,
                          const char *interval)
{
    const struct flotilla_opts opts = {
        .controllers = 1,
        .brokers = brokers,
        .bucket = bucket,
        .controller_sets = { interval, "remote.list_every=30s" },
        .broker_sets = { interval, "remote.list_every=30s", "remote.object_bytes=64KiB",
                         "offsets.topic.num.partitions=1" },
    };
    here = served_cluster_start(flotilla_new(seed, &opts));
    world = (struct tiered){ .f = here.f, .k = here.client, .admin = here.admin, .bucket = bucket };
}

static void create_tiered(const char *topic)
{
    const char *settings[] = { "remote.storage.enable", "true", NULL };
    char why[256] = "";
    if (kafka_create_configured(here.client, topic, 2, settings, 20000, why) != 0)
        fail_msg("%s", why);
}

static void begin_world(uint64_t seed, int brokers, const char *interval)
{
    arena_init(&arena, SIZE_MAX);
    losses = 0;
    refused_keys = NULL;
    start_cluster(seed, sim_bucket_new(seed), brokers, interval);
    sim_bucket_options(world.bucket)->on_request = on_request;
    flotilla_run(here.f, 2000); /* until the brokers have reported their bucket */
    create_tiered(TIERED_TOPIC);
    tiered_append(&world, (struct tiered_batch){ .partition = INPUT, .records = INPUT_RECORDS });
}

static void end_cluster(void)
{
    served_cluster_free(&here);
    sim_bucket_free(world.bucket);
}

static void end_world(void)
{
    end_cluster();
    arena_close(&arena);
}

static void lose_cluster(void)
{
    struct sim_bucket *copy = sim_bucket_copy(world.bucket, 1);
    int brokers = flotilla_brokers(here.f);
    end_cluster();
    start_cluster(UINT32_MAX + losses++, copy, brokers, "remote.upload_every=1s");
}

static void lose_and_restore(void)
{
    lose_cluster();
    restore_admin_start(&here);
    restore_admin_await(&here);
}

static uint64_t draw(uint64_t below)
{
    return sim_random(flotilla_sim(here.f), below);
}

static void crash(int node)
{
    flotilla_kill(here.f, node, SIM_KILL);
    flotilla_run(here.f, 100 + draw(1500));
    flotilla_start(here.f, node);
    flotilla_settle(here.f, PATIENCE_MS);
    flotilla_run(here.f, 1000); /* until the clients may connect again */
}

static void make_bucket_faulty(void)
{
    struct sim_bucket_opts *opts = sim_bucket_options(world.bucket);
    opts->percent[SIM_BUCKET_FAIL] = opts->percent[SIM_BUCKET_LOSE_RESPONSE] = 3;
    opts->percent[SIM_BUCKET_CORRUPT] = opts->percent[SIM_BUCKET_FALSE_404] = 2;
    opts->page_size = 5;
}

/* ---- the job ---- */

/* 0 if there is none yet. */
static int find_coordinator(void)
{
    struct find_coordinator_request q = { .key = slice_of_text("job") };
    struct find_coordinator_response a;
    struct desk *d;
    for (int n = 1; n <= flotilla_brokers(here.f); n++)
        if (coordinator_desk(flotilla_broker(here.f, n)->coordinator, q.key, &d) == KAFKA_NONE)
            return n;
    CALL(&here, 1, API_FIND_COORDINATOR, find_coordinator, 3, &q, &a);
    return 0;
}

static bool try_commit(const char *group, int64_t offset)
{
    struct offset_commit_partition p = { .partition_index = INPUT, .committed_offset = offset };
    struct offset_commit_topic row = { .name = slice_of_text(TIERED_TOPIC),
                                       .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q;
    struct offset_commit_response a;
    int broker = find_coordinator();
    if (broker == 0) return false;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(group);
    q.topics = (struct offset_commit_topic_array){ .at = &row, .n = 1 };
    CALL(&here, broker, API_OFFSET_COMMIT, offset_commit, 8, &q, &a);
    return a.topics.at->partitions.at->error_code == 0;
}

static int64_t committed(const char *group)
{
    int32_t partition = INPUT;
    struct offset_fetch_topic row = { .name = slice_of_text(TIERED_TOPIC),
                                      .partition_indexes = { .at = &partition, .n = 1 } };
    struct offset_fetch_request q = { .group_id = slice_of_text(group),
                                      .topics = { .at = &row, .n = 1 } };
    struct offset_fetch_response a;
    AWAIT(find_coordinator() != 0);
    CALL(&here, find_coordinator(), API_OFFSET_FETCH, offset_fetch, 7, &q, &a);
    assert_int_equal(a.error_code, 0);
    return a.topics.at->partitions.at->committed_offset;
}

/* Returns the offset that it has committed. */
static int64_t process_batch(void)
{
    AWAIT(blocking_log_end(here.client, TIERED_TOPIC, OUTPUT) >= 0);
    int64_t results = tiered_produce(&world, OUTPUT, 1);
    AWAIT(try_commit("job", results));
    return results;
}

/* ---- the operator ---- */

static const struct backup_health *poll_job(enum backup_job_kind kind, uint64_t id)
{
    struct check_remote_request q = { .job = &(struct backup_job){ kind, id } };
    struct check_remote_response a;
    CALL(&here, VIA_CONTROLLER, API_CHECK_REMOTE, check_remote, 0, &q, &a);
    assert_non_null(a.backup);
    return a.backup;
}

static const struct backup_health *health(void)
{
    return poll_job(BACKUP_JOB_KIND_NONE, 0);
}

static const struct backup_health *finish_job(enum backup_job_kind kind, uint64_t id)
{
    const struct backup_health *h;
    AWAIT(backup_health_is_done(h = poll_job(kind, id)));
    return h;
}

static const struct backup_health *run_job(enum backup_job_kind kind)
{
    return finish_job(kind, ++last_job_id);
}

static const struct restore_cluster_topic *previewed_topic(void)
{
    return restore_admin_ask(&here, RESTORE_CLUSTER_ACTION_PREVIEW, &arena).preview->topics.at;
}

static bool status_says(const char *words)
{
    struct cluster_status_response status;
    flotilla_run(here.f, 500);
    assert_true(sysadmin_status(here.admin, &arena, &status));
    for (uint32_t i = 0; i < status.remote_findings.n; i++)
        if (contains(status.remote_findings.at[i].detail, words)) return true;
    return false;
}

/* ---- BK1 ---- */

/* Of the first group; all zeros if there is none. */
static struct offsets_backup_offset backed_up_offset(void)
{
    const struct buf *file = sim_bucket_find(world.bucket, OFFSETS_KEY);
    struct offsets_backup backup = { .groups.n = 0 };
    assert_true(file == NULL || offsets_backup_file_decode(buf_slice(file), &arena, &backup));
    return backup.groups.n > 0 ? *backup.groups.at->offsets.at
                               : (struct offsets_backup_offset){ 0 };
}

/* After each write, because the cluster could be lost after any of them. */
static void check_no_skip(void *output, enum bucket_verb verb, const char *key)
{
    const struct sim_object *objects;
    struct restore_listing listing = { .objects.n = 0 };
    for (size_t i = 0, n = sim_bucket_objects(world.bucket, "", &objects); i < n; i++)
        (void)restore_listing_add(&listing, *(struct remote_partition *)output,
                                  &(struct bucket_object){
                                      objects[i].key, .size_bytes = objects[i].body->size_bytes });
    struct restore_chain chain = restore_chain_choose(&listing);
    if ((uint64_t)backed_up_offset().offset > chain.end_offset)
        kafka_fail(here.client, "BK1: the job would resume at %" PRId64 " with %" PRIu64 " results",
                   backed_up_offset().offset, chain.end_offset);
    restore_chain_close(&chain);
    restore_listing_close(&listing);
}

static void run_job_until_lost(void *arg, uint64_t seed)
{
    static const char *const outages[] = { NULL, NULL, "/0/", "start-", "backup/" };
    begin_world(seed, 3, "remote.upload_every=1s");
    struct remote_partition output = tiered_partition_id(&world);
    sim_bucket_options(world.bucket)->on_write = check_no_skip;
    sim_bucket_options(world.bucket)->arg = &output;
    run_job(BACKUP_JOB_KIND_UPLOAD);
    refused_keys = "start-"; /* without its marker, the output's objects do not count */
    process_batch();
    flotilla_run(here.f, 4000);
    refused_keys = NULL;
    AWAIT(backed_up_offset().offset > 0);

    make_bucket_faulty();
    for (uint64_t batches = 10 + draw(20); batches > 0; batches--) {
        process_batch();
        flotilla_run(here.f, draw(700));
        if (draw(5) == 0) refused_keys = outages[draw(sizeof outages / sizeof *outages)];
        if (draw(10) == 0) crash(draw(4) == 0 ? CONTROLLER(1) : BROKER(1 + (int)draw(3)));
    }
    lose_and_restore();
    assert_in_range(committed("job"), 0, tiered_consume(&world, 0, 0, ISOLATION_COMMITTED));
    end_world();
}

TEST(no_group_skips_a_record_whose_result_is_missing)
{
    sim_for_seeds(1, 3, run_job_until_lost, NULL);
}

TEST(offsets_wait_for_a_metadata_backup_that_has_the_topic_of_the_results)
{
    begin_world(1, 1, "remote.upload_every=1s");
    int64_t safe_offset = process_batch();
    run_job(BACKUP_JOB_KIND_UPLOAD);
    refused_keys = "metadata";
    create_tiered("more-results");
    AWAIT(blocking_produce_values(here.client, "more-results", 0, 0, 1) == 0);
    int64_t offset = process_batch();
    AWAIT(status_says("newer offsets wait for the backup of the metadata"));
    assert_int_equal(backed_up_offset().offset, safe_offset);
    refused_keys = NULL;
    AWAIT(backed_up_offset().offset == offset);
    end_world();
}

TEST(a_stuck_partition_is_named_and_keeps_no_group_out_of_the_backup)
{
    begin_world(1, 1, "remote.upload_every=1s");
    int64_t safe_offset = process_batch();
    AWAIT(try_commit("rewound", 100));
    run_job(BACKUP_JOB_KIND_UPLOAD);
    refused_keys = "/0/";
    int64_t offset = process_batch();
    AWAIT(status_says("newer offsets wait for the upload of events-0"));
    assert_int_equal(backed_up_offset().latest_offset, offset);

    uint64_t age_ms = health()->offsets.age_ms;
    crash(BROKER(1));
    AWAIT(try_commit("new", 70) && try_commit("rewound", 30));
    AWAIT(health()->offsets.groups == 3);
    flotilla_run(here.f, 2000);
    assert_true(health()->offsets.age_ms > age_ms);
    lose_and_restore();
    assert_int_equal(committed("job"), safe_offset);
    assert_int_equal(committed("rewound"), 30);
    assert_int_equal(committed("new"), 0);
    end_world();
}

TEST(stopping_the_uploads_of_a_stuck_topic_lets_the_offsets_through)
{
    begin_world(1, 1, "remote.upload_every=1s");
    refused_keys = "/0/";
    int64_t offset = process_batch();
    AWAIT(status_says("newer offsets wait for the upload of events-0"));
    assert_int_equal(tiered_set(&world, "remote.log.copy.disable", "true"), 0);
    AWAIT(backed_up_offset().offset == offset);
    end_world();
}

TEST(a_first_commit_reaches_the_backup_before_the_next_interval)
{
    begin_world(1, 1, "remote.upload_every=1h");
    process_batch();
    run_job(BACKUP_JOB_KIND_UPLOAD);
    AWAIT(try_commit("new", 70));
    flotilla_run(here.f, 15000);
    lose_and_restore();
    assert_in_range(committed("new"), 0, 70);
    end_world();
}

/* ---- BK2 ---- */

enum damage { DAMAGE_REMOVE, DAMAGE_FLIP, DAMAGE_TRUNCATE, DAMAGES };

/* Damages one of the objects whose keys contain `words`, and returns its key. */
static const char *damage_object(const char *words, enum damage damage)
{
    const struct sim_object *objects, *chosen = NULL;
    for (size_t i = 0, found = 0, n = sim_bucket_objects(world.bucket, "", &objects); i < n; i++)
        if (strstr(objects[i].key, words) != NULL && draw(++found) == 0) chosen = &objects[i];
    ASSERT(chosen != NULL);
    const char *key = arena_text(&arena, slice_of_text(chosen->key));
    size_t size_bytes = chosen->body->size_bytes;
    if (damage == DAMAGE_REMOVE || size_bytes == 0)
        sim_bucket_remove(world.bucket, key);
    else if (damage == DAMAGE_FLIP)
        chosen->body->bytes[size_bytes / 2] ^= 1;
    else
        sim_bucket_store(world.bucket, key, slice_of(chosen->body->bytes, size_bytes - 1));
    return key;
}

/* The operator repeats the check until it passes, which it does once the cluster has repaired the
 * damage. Then the cluster is lost at once. */
static void verify_until_it_passes(void *arg, uint64_t seed)
{
    static const char *const targets[] = { "/00000000000000000005-", "/00000000000000000490-",
                                           "start-", BACKUP_METADATA_KEY, OFFSETS_KEY };
    begin_world(seed, 1, "remote.upload_every=1h");
    process_batch();
    run_job(BACKUP_JOB_KIND_UPLOAD);
    int64_t offset = process_batch();
    for (int i = 0; i < 6; i++) tiered_append(&world, (struct tiered_batch){ .records = 80 });
    run_job(BACKUP_JOB_KIND_UPLOAD);
    int64_t results = tiered_produce(&world, OUTPUT, 1);
    run_job(BACKUP_JOB_KIND_UPLOAD);

    make_bucket_faulty();
    damage_object(targets[seed % 5], (enum damage)(seed / 5 % DAMAGES));
    if (draw(3) == 0) {
        poll_job(BACKUP_JOB_KIND_READ, last_job_id + 1);
        flotilla_run(here.f, draw(100));
        crash(CONTROLLER(1));
    }
    const struct backup_health *claim;
    AWAIT((claim = run_job(BACKUP_JOB_KIND_READ))->faults.n == 0);
    assert_int_equal(claim->records.offsets, INPUT_RECORDS + results);
    assert_int_equal(claim->offsets.groups, 1);

    lose_and_restore();
    assert_int_equal(tiered_consume(&world, 0, 0, ISOLATION_COMMITTED), results);
    assert_int_equal(blocking_log_end(here.client, TIERED_TOPIC, INPUT), INPUT_RECORDS);
    assert_int_equal(committed("job"), offset);
    end_world();
}

TEST(a_restore_brings_back_what_a_passed_verification_claimed)
{
    sim_for_seeds(1, 15, verify_until_it_passes, NULL);
}

TEST(after_a_skipped_object_the_verification_passes_and_a_plain_restore_keeps_its_claim)
{
    begin_world(1, 1, "remote.upload_every=1h");
    for (int i = 0; i < 4; i++) {
        process_batch();
        run_job(BACKUP_JOB_KIND_UPLOAD);
    }
    damage_object("/00000000000000000005-", DAMAGE_REMOVE);
    lose_cluster();
    restore_admin_start_with(&here,
                             (struct restore_cluster_request){
                                 .action = RESTORE_CLUSTER_ACTION_START, .skips_gaps = true });
    restore_admin_await(&here);
    assert_int_equal(run_job(BACKUP_JOB_KIND_READ)->faults.n, 0);
    const char *hole = damage_object("/00000000000000000005-", DAMAGE_REMOVE);
    const struct backup_health *claim;
    AWAIT((claim = run_job(BACKUP_JOB_KIND_READ))->faults.n == 0);
    assert_non_null(sim_bucket_find(world.bucket, hole));
    assert_int_equal(claim->records.offsets, INPUT_RECORDS + 15);

    lose_and_restore();
    assert_int_equal(blocking_log_end(here.client, TIERED_TOPIC, OUTPUT), 20);
    const char *later = damage_object("/00000000000000000010-", DAMAGE_FLIP);
    expect_words(run_job(BACKUP_JOB_KIND_READ)->records.fault, later);
    sim_bucket_remove(world.bucket, later); /* the operator has not accepted this loss */
    lose_and_restore();
    assert_int_equal(blocking_log_end(here.client, TIERED_TOPIC, OUTPUT), 5);
    end_world();
}

TEST(a_restore_brings_back_everything_before_a_finished_upload)
{
    begin_world(1, 3, "remote.upload_every=1h");
    create(here.client, "later", 1, 1);
    int64_t offset = process_batch();
    tiered_append(&world, (struct tiered_batch){ .transaction = 7 });
    AWAIT(contains(poll_job(BACKUP_JOB_KIND_UPLOAD, UINT64_MAX)->records.delay,
                   "events-0: an open transaction"));
    assert_false(backup_health_is_done(poll_job(BACKUP_JOB_KIND_UPLOAD, UINT64_MAX)));
    tiered_end_transaction(&world, 7, TXN_COMMIT);
    crash(BROKER(find_coordinator()));
    finish_job(BACKUP_JOB_KIND_UPLOAD, UINT64_MAX);
    lose_and_restore();
    assert_int_equal(tiered_consume(&world, 0, 0, ISOLATION_COMMITTED), 2 * TIERED_BATCH_RECORDS);
    assert_int_equal(committed("job"), offset);
    assert_int_equal(blocking_log_end(here.client, "later", 0), 0);
    end_world();
}

static bool has_upload_error(const char *topic)
{
    const struct broker *b = flotilla_broker(here.f, 1);
    struct uuid id = cluster_topic_by_name(b->cluster, slice_of_text(topic))->topic_id;
    return tiering_status(catalog_find(b->catalog, id, 0, CATALOG_ANY_RAFT_GROUP)).error[0] != '\0';
}

static void put_state(void)
{
    struct record r = { .timestamp_ms = tiered_wall_ms(&world),
                        .key = slice_of_text("k"),
                        .value = slice_of_text("v") };
    AWAIT(blocking_produce(here.client, "state", 0,
                           record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN), NULL) == 0);
}

TEST(transaction_is_an_upload_error_only_if_it_outlasts_the_interval)
{
    const char *settings[] = { "remote.storage.enable", "true", "cleanup.policy", "compact", NULL };
    begin_world(1, 1, "remote.upload_every=60s");
    assert_int_equal(kafka_create_configured(here.client, "state", 1, settings, 20000, NULL), 0);
    for (int transaction = 1; transaction <= 8; transaction++) {
        for (int i = 0; i < 9; i++) {
            tiered_append(&world, (struct tiered_batch){ .transaction = transaction });
            put_state();
            if (transaction == 7) poll_job(BACKUP_JOB_KIND_UPLOAD, UINT64_MAX);
            flotilla_run(here.f, 5000);
            assert_false(has_upload_error(TIERED_TOPIC));
            assert_false(has_upload_error("state"));
        }
        tiered_end_transaction(&world, transaction, TXN_COMMIT);
    }
    tiered_append(&world, (struct tiered_batch){ .transaction = 9 });
    AWAIT(has_upload_error(TIERED_TOPIC));
    end_world();
}

static int ask_registry(const char *method, const char *target, const char *body)
{
    struct registry_client *client = registry_client_new(here.f);
    int status = registry_client_ask(client, 1, method, target, body)->status;
    registry_client_free(client);
    return status;
}

TEST(new_schema_is_backed_up_without_waiting_for_the_interval)
{
    begin_world(1, 1, "remote.upload_every=1h");
    run_job(BACKUP_JOB_KIND_UPLOAD);
    assert_int_equal(ask_registry("POST", "/subjects/events-value/versions",
                                  "{\"schema\":\"\\\"string\\\"\"}"),
                     200);
    flotilla_run(here.f, 3000);
    lose_and_restore();
    assert_int_equal(ask_registry("GET", "/schemas/ids/1", NULL), 200);
    end_world();
}

TEST(no_job_ends_and_the_age_grows_while_a_partition_has_no_leader)
{
    begin_world(1, 3, "remote.upload_every=1s");
    run_job(BACKUP_JOB_KIND_UPLOAD);
    flotilla_kill(here.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_kill(here.f, BROKER(2), SIM_POWER_LOSS);
    AWAIT(status_says("events-0: no leader has reported"));
    for (enum backup_job_kind kind = BACKUP_JOB_KIND_UPLOAD; kind <= BACKUP_JOB_KIND_READ; kind++)
        assert_int_equal(poll_job(kind, ++last_job_id)->records.pending, 2);
    end_world();
}

TEST(the_age_covers_records_from_before_their_topic_was_tiered)
{
    begin_world(1, 1, "remote.upload_every=1s");
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_BROKER, "", "log.remote.storage.enable",
                                  "false"),
                     0);
    create(here.client, "old", 1, 1);
    const struct record record = { .timestamp_ms = tiered_wall_ms(&world) - 3600000,
                                   .value = slice_of_text("v") };
    assert_int_equal(blocking_produce(here.client, "old", 0,
                                      record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN), NULL),
                     0);
    refused_keys = "/0/";
    assert_int_equal(sysadmin_set(here.admin, SYSADMIN_TOPIC, "old", "remote.storage.enable",
                                  "true"),
                     0);
    AWAIT(health()->records.age_ms >= 3600000);
    refused_keys = NULL;
    AWAIT(health()->records.age_ms == 0);
    end_world();
}

TEST(a_verification_pauses_without_its_client_and_resumes_where_it_was)
{
    begin_world(1, 1, "remote.upload_every=1h");
    for (int i = 0; i < 20; i++) {
        tiered_append(&world, (struct tiered_batch){ .records = 20 });
        run_job(BACKUP_JOB_KIND_UPLOAD);
    }
    struct sim_bucket_opts *opts = sim_bucket_options(world.bucket);
    opts->latency_ms_min = opts->latency_ms_max = 1000;
    uint64_t before = sim_bucket_counts(world.bucket).get_bytes;
    poll_job(BACKUP_JOB_KIND_READ, ++last_job_id);
    flotilla_run(here.f, 40000);
    assert_int_equal(poll_job(BACKUP_JOB_KIND_READ, last_job_id)->records.pending, 1);
    uint64_t size_bytes = finish_job(BACKUP_JOB_KIND_READ, last_job_id)->records.size_bytes;
    assert_int_equal(sim_bucket_counts(world.bucket).get_bytes - before, size_bytes);
    end_world();
}

/* Neither loss leaves a gap in the listing. */
TEST(a_preview_reports_results_that_vanished_from_the_end_of_their_partition)
{
    begin_world(1, 1, "remote.upload_every=1h");
    for (int i = 0; i < 2; i++) {
        process_batch();
        run_job(BACKUP_JOB_KIND_UPLOAD);
    }
    crash(BROKER(1)); /* the next coordinator must keep what it finds */
    run_job(BACKUP_JOB_KIND_UPLOAD);
    flotilla_kill(here.f, BROKER(1), SIM_POWER_LOSS);
    assert_int_equal(previewed_topic()->gaps, 0);
    damage_object("/00000000000000000005-", DAMAGE_REMOVE);
    assert_int_equal(previewed_topic()->gap_first_offset, 5);
    assert_int_equal(previewed_topic()->gap_end_offset, 10);
    damage_object("/0/", DAMAGE_REMOVE);
    damage_object("/0/", DAMAGE_REMOVE);
    assert_int_equal(previewed_topic()->gap_first_offset, 0);
    assert_int_equal(previewed_topic()->gap_end_offset, 10);
    end_world();
}

/* ---- without an operator ---- */

static bool has_problem(const char *code)
{
    struct cluster_status_response status;
    flotilla_run(here.f, 500);
    assert_true(sysadmin_status(here.admin, &arena, &status));
    for (uint32_t i = 0; i < status.problems.n; i++)
        if (code == NULL || slice_equal_text(status.problems.at[i].code, code)) return true;
    return false;
}

TEST(faults_of_the_bucket_are_problems_for_as_long_as_they_last)
{
    begin_world(1, 1, "remote.upload_every=1s");
    sim_bucket_options(world.bucket)->lists_as_archived = true;
    AWAIT(has_problem("backup_unusable") && status_says("are archived"));
    sim_bucket_options(world.bucket)->lists_as_archived = false;
    AWAIT(!has_problem(NULL));

    refused_keys = "/";
    tiered_append(&world, (struct tiered_batch){ .partition = INPUT, .records = 1 });
    AWAIT(has_problem("bucket_failing") && has_problem("tiering_failing") &&
          has_problem("backup_late"));
    refused_keys = NULL;
    AWAIT(!has_problem(NULL));

    uint8_t salted[32] = { 1 };
    struct alter_user_scram_credentials_upsertion user = {
        .name = slice_of_text("shop"),
        .mechanism = SCRAM_SHA_256,
        .iterations = SCRAM_ITERATIONS_MIN,
        .salt = slice_of_text("a salt of 16 B.."),
        .salted_password = slice_of(salted, sizeof salted),
    };
    struct alter_user_scram_credentials_request q = { .upsertions = { .at = &user, .n = 1 } };
    struct alter_user_scram_credentials_response a;
    CALL(&here, VIA_CONTROLLER, API_ALTER_USER_SCRAM_CREDENTIALS, alter_user_scram_credentials, 0,
         &q, &a);
    assert_int_equal(a.results.at->error_code, 0);
    AWAIT(has_problem("backup_without_users"));

    sim_bucket_store(world.bucket, "owner/2",
                     slice_of_text("AAAAAAAAAAAAAAAAAAAAAQ\nAAAAAAAAAAAAAAAAAAAAAQ\n"));
    AWAIT(has_problem("bucket_fenced"));
    end_world();
}

TEST(a_damaged_backup_is_named_in_the_status_and_replaced)
{
    static const char *const keys[] = { BACKUP_METADATA_KEY, OFFSETS_KEY };
    begin_world(1, 1, "remote.upload_every=1s");
    int64_t offset = process_batch();
    flotilla_run(here.f, 2000); /* until the metadata notes that the bucket is in use */
    run_job(BACKUP_JOB_KIND_UPLOAD);
    for (size_t i = 0; i < 4; i++) {
        refused_keys = "backup/";
        damage_object(keys[i % 2], (enum damage)(i / 2));
        AWAIT(status_says(
            arena_printf(&arena, "%s is %s", keys[i % 2], i < 2 ? "missing" : "corrupt")));
        refused_keys = NULL;
        AWAIT(health()->faults.n == 0);
    }
    lose_and_restore();
    assert_int_equal(committed("job"), offset);
    end_world();
}

TEST(the_latest_metadata_backups_are_kept_and_older_ones_are_deleted)
{
    const struct sim_object *copies;
    begin_world(1, 1, "remote.upload_every=1h");
    sim_bucket_options(world.bucket)->page_size = 5;
    sim_bucket_store(world.bucket, BACKUP_HISTORY_PREFIX "saved-by-hand", slice_of_text("x"));
    for (int i = 0; i < HISTORY_KEPT_LATEST + 3; i++) {
        assert_int_equal(tiered_set(&world, "retention.ms", arena_printf(&arena, "9999999%d", i)),
                         0);
        run_job(BACKUP_JOB_KIND_UPLOAD);
    }
    assert_int_equal(health()->metadata_backups, HISTORY_KEPT_LATEST);
    AWAIT(sim_bucket_objects(world.bucket, BACKUP_HISTORY_PREFIX, &copies) ==
          HISTORY_KEPT_LATEST + 1);
    const struct sim_object *newest = &copies[HISTORY_KEPT_LATEST - 1];
    assert_true(slice_equal(buf_slice(newest->body),
                            buf_slice(sim_bucket_find(world.bucket, BACKUP_METADATA_KEY))));
    const char *key = damage_object(newest->key, DAMAGE_REMOVE);
    AWAIT(sim_bucket_find(world.bucket, key) != NULL);
    end_world();
}

TEST(a_burst_of_metadata_backups_leaves_one_from_minutes_before_it)
{
    int64_t times_ms[30] = { 0 };
    for (int64_t i = 1; i < 30; i++) times_ms[i] = (10 * 60 * 1000) + i;
    assert_int_equal(metadata_history_expire(times_ms, 30), 30 - HISTORY_KEPT_LATEST - 1);
    assert_int_not_equal(times_ms[0], 0);
}

TEST(a_month_of_metadata_backups_leaves_the_last_of_each_recent_hour_and_day)
{
    enum { PER_HOUR = 12, N = 30 * 24 * PER_HOUR };
    static int64_t times_ms[N];
    for (int64_t i = 0; i < N; i++) times_ms[i] = i * 3600 * 1000 / PER_HOUR;
    assert_int_equal(N - metadata_history_expire(times_ms, N),
                     HISTORY_KEPT_LATEST + HISTORY_KEPT_HOURS - 1 + HISTORY_KEPT_DAYS - 1);
    assert_int_equal(times_ms[0], 0);
}
