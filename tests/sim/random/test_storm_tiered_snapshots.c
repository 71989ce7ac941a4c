/* All nodes return from snapshots, and find the later uploads in their bucket. Invariants:
 *
 * 1. However long the older snapshots run alone, every record of the newest one stays readable.
 * 2. An object whose records no snapshot has stays in the bucket.
 * 3. A later restore from the bucket returns the new records, and none that they have replaced. */
#include "tests/lib/c/test.h"

#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/sim_operator.h"

TEST_FIXTURE(NULL, restore_story_end)

enum { BROKERS = 3, NODES = BROKERS + 1, CLEANUP_MS = 40000 };

static const int nodes[NODES] = { CONTROLLER(1), BROKER(1), BROKER(2), BROKER(3) };
static struct sim_disk *snapshots[NODES];

static void take_snapshots(int first, int end)
{
    for (int i = first; i < end; i++) {
        snapshots[i] = sim_disk_new(flotilla_sim(HERE->f), NULL);
        sim_disk_copy(snapshots[i], "data", flotilla_disk(HERE->f, nodes[i]), "data");
    }
}

static void restore_snapshots(void)
{
    kill_all(HERE);
    for (int i = 0; i < NODES; i++) flotilla_restore_snapshot(HERE->f, nodes[i], snapshots[i]);
    kafka_free(HERE->client);
    HERE->client =
        kafka_new(HERE->f, arena_printf(&arena, "later-%d", (int)now_ms()), (int[]){ 1, 2, 3, 0 });
}

static void restart(int node)
{
    flotilla_stop(HERE->f, node);
    flotilla_start(HERE->f, node);
    flotilla_run(HERE->f, 3000);
}

static void set(const char *name, const char *value)
{
    assert_int_equal(sysadmin_set(HERE->admin, SYSADMIN_TOPIC, "events", name, value), 0);
}

static const char *up_to(int objects)
{
    return arena_printf(&arena, "[0,%d)", 10 * objects);
}

/* The brokers run, and the controller does not. */
static void follow_manual(void)
{
    char text[2048];
    struct sim_operator op = { HERE->f, .admin = HERE->admin, .follows_printed_order = true };
    WANT(HERE->f, flotilla_force_recover(HERE->f, CONTROLLER(1), text));
    flotilla_start(HERE->f, CONTROLLER(1));
    flotilla_run(HERE->f, 3000);
    for (int n = 1; n <= BROKERS; n++) restart(BROKER(n));
    if (!operator_resolves(&op, 3 * (uint64_t)PATIENCE_MS))
        fail_msg("%s (%s)", op.problem, op.error);
}

static void expect_restore_after_an_upload(int objects)
{
    upload_objects("events", 1);
    flotilla_run(HERE->f, CLEANUP_MS);
    assert_string_equal(readable(HERE, "events"), up_to(objects + 1));
    struct sim_operator op = { HERE->f, .admin = HERE->admin };
    assert_int_equal(operator_runs(&op, "remote verify"), 0);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    assert_string_equal(readable(HERE, "events"), up_to(objects + 1));
}

/* Without new records, the newest snapshot differs only by a merge of the same offsets. */
static void start_older_snapshots_first(void *arg, uint64_t seed)
{
    restore_story_begin(seed, 1, BROKERS);
    int shared = 2 + (int)draw(2), newer = (int)(seed % 3);
    create_tiered("events", "delete");
    set("segment.ms", "1000");
    upload_objects("events", shared);
    take_snapshots(0, NODES - 1);
    if (draw(2) == 0) restart(BROKER(1 + (int)draw(2)));
    set("local.retention.ms", "1");
    upload_objects("events", newer);
    flotilla_run(HERE->f, 10000);
    take_snapshots(NODES - 1, NODES);
    restore_snapshots();
    for (int n = 1; n <= BROKERS; n++) {
        flotilla_start(HERE->f, BROKER(n));
        flotilla_run(HERE->f, n == 2 ? CLEANUP_MS : draw(CLEANUP_MS));
    }
    follow_manual();
    expect_restore_after_an_upload(shared + newer);
    restore_story_end(NULL);
}

TEST(older_snapshots_delete_no_object_of_the_newest)
{
    sim_for_seeds(1, 3, start_older_snapshots_first, NULL);
}

TEST(a_reused_term_with_other_offsets_gets_the_remedy_for_diverged_logs)
{
    start_older_snapshots_first(NULL, 13);
}

static void remove_markers(const char *prefix)
{
    const struct sim_object *objects;
    for (size_t i = sim_bucket_objects(bucket, prefix, NULL); i-- > 0;) {
        sim_bucket_objects(bucket, prefix, &objects);
        if (strstr(objects[i].key, "/start-") != NULL)
            sim_bucket_remove(bucket, arena_text(&arena, slice_of_text(objects[i].key)));
    }
}

static void return_to_one_moment(void *arg, uint64_t seed)
{
    restore_story_begin(seed, 1, BROKERS);
    int kept = 1 + (int)draw(3);
    create_tiered("events", "delete");
    if (seed % 2 == 0) { /* the objects of the snapshots' generation stay in use */
        set("segment.ms", "1000");
        set("local.retention.ms", "1");
    }
    upload_objects("events", kept);
    take_snapshots(0, NODES);
    for (uint64_t n = draw(3); n > 0; n--) restart(BROKER(1 + (int)draw(BROKERS)));
    upload_objects("events", 3);
    flotilla_run(HERE->f, 10000); /* for the merges and their deletions */
    const char *lost = key_of("events", 10 * kept), *prefix = prefix_of("events");
    restore_snapshots();
    for (int n = 1; n <= BROKERS; n++) flotilla_start(HERE->f, BROKER(n));
    flotilla_run(HERE->f, draw(CLEANUP_MS));
    if (seed % 4 == 0 || seed % 4 == 3)
        follow_manual();
    else
        start_all(HERE);
    flotilla_run(HERE->f, CLEANUP_MS);
    if (seed % 4 == 0) {
        remove_markers(prefix);
        restart(BROKER(flotilla_partition_leader(HERE->f, "events", 0)));
    }
    expect_restore_after_an_upload(kept);
    assert_non_null(sim_bucket_find(bucket, lost));
    restore_story_end(NULL);
}

TEST(uploads_after_all_snapshots_stay_but_hide_no_new_record)
{
    sim_for_seeds(1, 4, return_to_one_moment, NULL);
}

TEST(expired_local_records_stay_until_their_merged_object_is_uploaded_again)
{
    restore_story_begin(1, 1, BROKERS);
    create_tiered("events", "delete");
    set("segment.ms", "1000");
    set("local.retention.ms", "15000");
    upload_objects("events", 1);
    const char *small = key_of("events", 0);
    take_snapshots(0, NODES);
    upload_objects("events", 2);
    EVENTUALLY(sim_bucket_find(bucket, small) == NULL);
    restore_snapshots();
    start_all(HERE);
    flotilla_run(HERE->f, CLEANUP_MS);
    expect_restore_after_an_upload(1);
}

static enum sim_bucket_fault reject_deletions(void *arg, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_DELETE ? SIM_BUCKET_FAIL : SIM_BUCKET_NO_FAULT;
}

/* The first return leaves a generation that begins within the newer snapshots' objects. */
TEST(a_second_return_to_newer_snapshots_is_what_the_bucket_restores)
{
    struct sim_disk *older[NODES], *newer[NODES];
    restore_story_begin(1, 1, BROKERS);
    create_tiered("events", "delete");
    set("segment.ms", "1000");
    set("local.retention.ms", "1");
    upload_objects("events", 1);
    take_snapshots(0, NODES);
    for (int i = 0; i < NODES; i++) older[i] = snapshots[i];
    upload_objects("events", 2);
    take_snapshots(0, NODES);
    for (int i = 0; i < NODES; i++) newer[i] = snapshots[i];
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < NODES; i++) snapshots[i] = round == 0 ? older[i] : newer[i];
        restore_snapshots();
        start_all(HERE);
        flotilla_run(HERE->f, CLEANUP_MS);
        if (round == 0) upload_objects("events", 5);
    }
    struct sim_operator op = { HERE->f, .admin = HERE->admin };
    intercept(reject_deletions, NULL);
    upload_objects("events", 1);
    assert_int_equal(operator_runs(&op, "remote verify"), 1);
    intercept(NULL, NULL);
    EVENTUALLY(operator_runs(&op, "remote verify") == 0);
    expect_restore_after_an_upload(4);
}

TEST(a_restore_repeats_no_deletion_and_no_commit_that_the_snapshots_have_undone)
{
    restore_story_begin(1, 1, BROKERS);
    create_tiered("events", "delete");
    create_tiered("deleted", "delete");
    upload_objects("events", 1);
    mirror_offsets_commit(HERE, "early", "events", 0, 5);
    upload_objects("deleted", 1);
    take_snapshots(0, NODES);
    upload_objects("events", 1);
    mirror_offsets_commit(HERE, "late", "events", 0, 20);
    assert_int_equal(kafka_delete_topic(HERE->client, "deleted", PATIENCE_MS, NULL), 0);
    flotilla_run(HERE->f, CLEANUP_MS);
    restore_snapshots();
    start_all(HERE);
    expect_restore_after_an_upload(1);
    assert_int_equal(mirror_offsets_read(HERE, "early", "events", 0), 5);
    assert_int_equal(mirror_offsets_read(HERE, "late", "events", 0), -1);
    assert_string_equal(readable(HERE, "deleted"), up_to(1));
}

TEST(a_partition_that_was_empty_in_the_snapshots_is_restored_empty)
{
    restore_story_begin(1, 1, BROKERS);
    create_tiered("events", "delete");
    flotilla_run(HERE->f, 10000);
    take_snapshots(0, NODES);
    upload_objects("events", 1);
    restore_snapshots();
    for (int n = 1; n <= BROKERS; n++) flotilla_start(HERE->f, BROKER(n));
    follow_manual();
    flotilla_run(HERE->f, CLEANUP_MS);
    lose_all_disks();
    restore(HERE, REQUEST(START));
    assert_string_equal(readable(HERE, "events"), "");
}

TEST(expired_local_records_undo_a_trim_after_the_snapshots)
{
    restore_story_begin(1, 1, BROKERS);
    create_tiered("events", "delete");
    set("segment.ms", "1000");
    set("local.retention.ms", "140000");
    set("retention.ms", "400000");
    upload_objects("events", 1);
    flotilla_run(HERE->f,
                 110000); /* too far apart for a merge, so only a repair uploads it again */
    upload_objects("events", 1);
    take_snapshots(0, NODES);
    EVENTUALLY(blocking_delete_records(HERE->client, "events", 0, 20) == 0);
    flotilla_run(HERE->f, CLEANUP_MS);
    restore_snapshots();
    start_all(HERE);
    flotilla_run(HERE->f, CLEANUP_MS);
    expect_restore_after_an_upload(2);
}

TEST(an_orphan_stays_until_every_voter_has_followed_the_leader)
{
    restore_story_begin(1, 1, BROKERS);
    create_tiered("events", "delete");
    upload_objects("events", 1);
    char *orphan = key_of("events", 0),
         *nonce_end = strrchr(orphan, '-') - 1; /* the arrival time follows */
    *nonce_end = *nonce_end == '0' ? '1' : '0';
    int leader = BROKER(flotilla_partition_leader(HERE->f, "events", 0));
    flotilla_kill(HERE->f, leader, SIM_KILL);
    sim_bucket_store(bucket, orphan, slice_of_text("merged"));
    flotilla_run(HERE->f, CLEANUP_MS);
    assert_non_null(sim_bucket_find(bucket, orphan));
    flotilla_start(HERE->f, leader);
    EVENTUALLY(sim_bucket_find(bucket, orphan) == NULL);
}
