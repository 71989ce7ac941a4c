/* The schema registry while controllers crash, are cut off, and are recovered or restored. The
 * invariants SR1 to SR4 are in registry_workload.h. */
#include "common/remote/backup_keys.h"
#include "controller/state/backup_task.h"
#include "controller/state/schemas.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/registry_client.h"
#include "tests/sim/cluster/registry_workload.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/sim_operator.h"

static struct registry_client *client;

static void begin_cluster(uint64_t seed, int controllers)
{
    restore_story_begin(seed, controllers, 1);
    client = registry_client_new(HERE->f);
}

static int end_cluster(void **state)
{
    restore_story_end(state);
    if (client != NULL) registry_client_free(client);
    client = NULL;
    return 0;
}

TEST_FIXTURE(NULL, end_cluster)

static struct registry_exchange *submit(int controller, const char *subject, const char *text)
{
    return registry_client_send(
        client, controller,
        (struct rest_request){
            slice_of_text("POST"),
            slice_of_text(arena_printf(&arena, "/subjects/%s/versions", subject)),
            slice_of_text(arena_printf(&arena, "{\"schema\":\"%s\"}", text)) });
}

static int32_t must_register(int controller, const char *subject, const char *text)
{
    const struct registry_exchange *x = registry_exchange_await(submit(controller, subject, text));
    if (x->status != 200)
        fail_msg("status %d: %s", x->status, registry_exchange_text(x, "message"));
    return registry_exchange_number(x, "id");
}

static struct registry_exchange *get(int controller, const char *target)
{
    return registry_client_ask(client, controller, "GET", target, NULL);
}

static struct registry_exchange *get_id(int controller, int32_t id)
{
    return get(controller, arena_printf(&arena, "/schemas/ids/%d", id));
}

static void must(const char *method, const char *target, const char *body)
{
    assert_int_equal(registry_client_ask(client, 1, method, target, body)->status, 200);
}

static void isolate(int controller)
{
    for (int n = 1; n <= flotilla_controllers(HERE->f); n++)
        if (n != controller)
            sim_cut(flotilla_process(HERE->f, CONTROLLER(controller)),
                    flotilla_process(HERE->f, CONTROLLER(n)), SIM_BOTH_WAYS);
}

static int a_follower(void)
{
    return flotilla_leader(HERE->f) % 3 + 1;
}

/* ---- faults ---- */

static void disturb_a_controller(int round)
{
    int leader = flotilla_leader(HERE->f);
    int n = leader != 0 && draw(3) != 0 ? leader : 1 + (int)draw(3);
    if (round % 3 == 0) isolate(n);
    if (round % 3 == 1) flotilla_kill(HERE->f, CONTROLLER(n), SIM_POWER_LOSS);
    if (round % 3 == 2) flotilla_stop(HERE->f, CONTROLLER(n));
    flotilla_run(HERE->f, 500 + draw(7000));
    sim_heal_all(flotilla_sim(HERE->f));
    if (!flotilla_is_alive(HERE->f, CONTROLLER(n))) flotilla_start(HERE->f, CONTROLLER(n));
    flotilla_run(HERE->f, draw(4000));
}

static void run_with_faults(void *arg, uint64_t seed)
{
    begin_cluster(seed, 3);
    struct registry_workload *w = registry_workload_start(HERE->f);
    for (int round = 0; round < 9; round++) disturb_a_controller(round);
    flotilla_settle(HERE->f, PATIENCE_MS);
    const char *violation = registry_workload_check(w);
    if (violation != NULL) fail_msg("%s", violation);
    assert_true(registry_workload_registrations(w) > 20);
    EVENTUALLY(flotilla_metadata_is_even(HERE->f));
    registry_workload_free(w);
    end_cluster(NULL);
}

TEST(no_id_has_two_schemas_while_leaders_change)
{
    sim_for_seeds(1, 1, run_with_faults, NULL);
}

TEST(a_controller_without_a_quorum_serves_what_it_has_and_never_reports_a_miss)
{
    begin_cluster(1, 3);
    int cut_off = a_follower(), leader = flotilla_leader(HERE->f);
    int32_t known = must_register(cut_off, "a", "old");
    flotilla_run(HERE->f, 1000);
    isolate(cut_off);
    int32_t unknown = must_register(leader, "a", "new");

    assert_string_equal(registry_exchange_text(get_id(cut_off, known), "schema"), "old");
    assert_int_equal(get_id(cut_off, unknown)->status, 503);
    assert_int_equal(get(cut_off, "/subjects/a/versions/2")->status, 503);
    assert_int_equal(registry_exchange_number(get(cut_off, "/subjects/a/versions/latest"), "id"),
                     known);
    assert_int_equal(must_register(cut_off, "a", "o l d"), known);
    assert_int_equal(registry_exchange_await(submit(cut_off, "a", "third"))->status, 503);
    assert_int_equal(get(cut_off, "/flotilla/next-id")->status, 503);
    assert_int_equal(get(cut_off, "/associations/resources/-/a")->status, 404);
}

TEST(a_leader_that_has_lost_its_quorum_does_not_report_a_miss)
{
    begin_cluster(2, 3);
    int leader = flotilla_leader(HERE->f);
    assert_int_equal(get_id(leader, 1)->status, 404);
    isolate(leader);
    assert_int_equal(get_id(leader, 1)->status, 503);
}

TEST(a_follower_reads_its_own_changes)
{
    begin_cluster(3, 3);
    int n = a_follower();
    int32_t id = must_register(n, "a", "text");
    assert_int_equal(get_id(n, id)->status, 200);
    assert_int_equal(registry_client_ask(client, n, "DELETE", "/subjects/a", NULL)->status, 200);
    assert_int_equal(json_array_size(get(n, "/subjects")->body), 0);
    assert_int_equal(
        registry_client_ask(client, n, "DELETE", "/subjects/a?permanent=true", NULL)->status, 200);
    assert_int_equal(get_id(n, id)->status, 404);
}

TEST(changes_beyond_the_limit_of_waiting_requests_get_status_503)
{
    enum { REQUESTS = LIMIT_REGISTRY_WAITING + 50 };
    struct registry_exchange *all[REQUESTS];
    int accepted = 0;
    begin_cluster(4, 1);
    for (int i = 0; i < REQUESTS; i++) all[i] = submit(1, "a", arena_printf(&arena, "%d", i));
    for (int i = 0; i < REQUESTS; i++) {
        int status = registry_exchange_await(all[i])->status;
        assert_true(status == 200 || status == 503);
        accepted += status == 200;
    }
    assert_in_range(accepted, LIMIT_REGISTRY_WAITING, REQUESTS - 1);
    assert_int_equal(json_array_size(get(1, "/subjects/a/versions")->body), accepted);
}

TEST(a_large_subject_is_deleted_in_several_commands_unless_it_is_referenced)
{
    enum { VERSIONS = 300 };
    begin_cluster(11, 1);
    for (int i = 0; i < VERSIONS; i++) must_register(1, "a", arena_printf(&arena, "%d", i));
    must("POST", "/subjects/b/versions",
         "{\"schema\":\"x\",\"references\":[{\"name\":\"r\",\"subject\":\"a\",\"version\":1}]}");
    struct store *store = metadata_group_store(flotilla_controller(HERE->f, 1)->metadata);
    for (int is_permanent = 0; is_permanent <= 1; is_permanent++) {
        const char *query = is_permanent ? "?permanent=true" : "";
        const char *target = arena_printf(&arena, "/subjects/a%s", query);
        assert_int_equal(registry_client_ask(client, 1, "DELETE", target, NULL)->status, 422);
        must("DELETE", arena_printf(&arena, "/subjects/b%s", query), NULL);
        uint64_t revision = schemas_state(store).revision;
        const json_t *numbers = registry_client_ask(client, 1, "DELETE", target, NULL)->body;
        assert_int_equal(json_array_size(numbers), VERSIONS);
        assert_int_equal(json_integer_value(json_array_get(numbers, 0)), 1);
        assert_true(schemas_state(store).revision > revision + 1);
    }
    assert_int_equal(schemas_state(store).versions, 0);
}

TEST(a_controller_that_stops_responds_to_every_request)
{
    struct registry_exchange *all[5];
    begin_cluster(5, 3);
    int n = flotilla_leader(HERE->f);
    for (int i = 0; i < 5; i++) all[i] = submit(n, "a", arena_printf(&arena, "%d", i));
    flotilla_stop(HERE->f, CONTROLLER(n));
    for (int i = 0; i < 5; i++) assert_int_equal(all[i]->status, 503);

    n = n % 3 + 1;
    isolate(n);
    flotilla_run(HERE->f, 10000);
    all[0] = submit(n, "a", "waits for a leader");
    flotilla_run(HERE->f, 100);
    flotilla_stop(HERE->f, CONTROLLER(n));
    assert_int_equal(all[0]->status, 503);
}

/* ---- lost registrations ---- */

static void lose_controller(int n)
{
    flotilla_kill(HERE->f, CONTROLLER(n), SIM_POWER_LOSS);
    flotilla_wipe(HERE->f, CONTROLLER(n));
}

static void start_alone(int n)
{
    flotilla_start(HERE->f, CONTROLLER(n));
    EVENTUALLY(get(n, "/subjects/absent/versions")->status == 404);
}

TEST(recovery_from_an_outdated_controller_does_not_reuse_the_ids_that_it_missed)
{
    char text[2048];
    begin_cluster(6, 3);
    int survivor = a_follower();
    int32_t kept = must_register(survivor, "a", "kept");
    flotilla_run(HERE->f, 1000);
    flotilla_stop(HERE->f, CONTROLLER(survivor));
    int32_t missed = must_register(flotilla_leader(HERE->f), "b", "missed");
    for (int n = 1; n <= 3; n++)
        if (n != survivor) lose_controller(n);
    if (!flotilla_recover(HERE->f, CONTROLLER(survivor), text)) fail_msg("%s", text);
    start_alone(survivor);

    assert_true(must_register(survivor, "c", "later") > missed);
    assert_string_equal(registry_exchange_text(get_id(survivor, kept), "schema"), "kept");
    assert_int_equal(get_id(survivor, missed)->status, 404);
}

TEST(recovery_does_not_reuse_an_id_that_the_brokers_have_missed_too)
{
    char text[2048];
    begin_cluster(6, 3);
    int survivor = a_follower();
    flotilla_stop(HERE->f, CONTROLLER(survivor));
    flotilla_stop(HERE->f, BROKER(1));
    int32_t missed = must_register(flotilla_leader(HERE->f), "b", "missed");
    for (int n = 1; n <= 3; n++)
        if (n != survivor) lose_controller(n);
    flotilla_start(HERE->f, BROKER(1));
    if (!flotilla_recover(HERE->f, CONTROLLER(survivor), text)) fail_msg("%s", text);
    start_alone(survivor);
    assert_true(must_register(survivor, "c", "later") > missed);
}

TEST(recovery_warns_of_schemas_whose_ids_only_a_broker_knows)
{
    char text[2048];
    begin_cluster(6, 3);
    int survivor = a_follower();
    flotilla_stop(HERE->f, CONTROLLER(survivor));
    must_register(flotilla_leader(HERE->f), "a", "missed");
    flotilla_run(HERE->f, 1000);
    for (int n = 1; n <= 3; n++)
        if (n != survivor) lose_controller(n);
    if (!flotilla_recover(HERE->f, CONTROLLER(survivor), text)) fail_msg("%s", text);
    expect_words(slice_of_text(text), "has missed schemas");
}

static void make_backup(void *out)
{
    struct store *store = metadata_group_store(flotilla_controller(HERE->f, 1)->metadata);
    assert_int_equal(backup_make(store, "data", SNAPSHOT_WITH_SECRETS, out), STATUS_OK);
}

TEST(restores_from_one_backup_file_and_from_the_brokers_give_out_different_ids)
{
    char text[2048];
    struct buf *backup = NULL;
    int32_t ids[4];
    begin_cluster(7, 1);
    int32_t kept = must_register(1, "a", "kept");
    sim_process_call(flotilla_process(HERE->f, CONTROLLER(1)), make_backup, (void *)&backup);
    ids[0] = must_register(1, "a", "lost");
    for (int round = 1; round < 4; round++) {
        bool has_file = round < 3;
        flotilla_run(HERE->f, 5000);
        lose_controller(1);
        sim_disk_put(flotilla_disk(HERE->f, CONTROLLER(1)), "backup", backup->bytes,
                     buf_slice(backup).n);
        if (has_file ? !flotilla_restore(HERE->f, CONTROLLER(1), "backup", text)
                     : !flotilla_restore_from_brokers(HERE->f, CONTROLLER(1), 1, text))
            fail_msg("%s", text);
        start_alone(1);
        ids[round] = must_register(1, "a", arena_printf(&arena, "round %d", round));
        assert_string_equal(registry_exchange_text(get_id(1, kept), "schema"), "kept");
        for (int i = 0; i < round; i++) assert_int_not_equal(ids[i], ids[round]);
    }
    buf_unref(backup);
}

TEST(two_restores_from_one_backup_give_out_different_ids_without_a_brokers_help)
{
    char text[2048];
    struct buf *backup = NULL;
    int32_t ids[2];
    begin_cluster(7, 1);
    must_register(1, "a", "kept");
    sim_process_call(flotilla_process(HERE->f, CONTROLLER(1)), make_backup, (void *)&backup);
    for (int round = 0; round < 2; round++) {
        lose_controller(1);
        if (round > 0) flotilla_start(HERE->f, BROKER(1));
        sim_disk_put(flotilla_disk(HERE->f, CONTROLLER(1)), "backup", backup->bytes,
                     buf_slice(backup).n);
        if (!flotilla_restore(HERE->f, CONTROLLER(1), "backup", text)) fail_msg("%s", text);
        flotilla_stop(HERE->f, BROKER(1));
        start_alone(1);
        ids[round] = must_register(1, "a", arena_printf(&arena, "round %d", round));
    }
    assert_int_not_equal(ids[0], ids[1]);
    buf_unref(backup);
}

TEST(restores_from_the_brokers_without_a_backup_say_that_schemas_are_lost_and_reuse_no_id)
{
    char text[2048];
    begin_cluster(7, 1);
    int32_t highest = must_register(1, "a", "lost");
    for (int round = 0; round < 4; round++) {
        flotilla_run(HERE->f, 5000);
        lose_controller(1);
        sim_bucket_remove(bucket, BACKUP_METADATA_KEY);
        if (!flotilla_restore_from_brokers(HERE->f, CONTROLLER(1), 1, text)) fail_msg("%s", text);
        expect_words(slice_of_text(text), "Brokers keep no schemas");
        start_alone(1);
        int32_t id = must_register(1, "a", arena_printf(&arena, "round %d", round));
        if (id <= highest) fail_msg("id %d is among the lost ones, which reach %d", id, highest);
        highest = id;
    }
}

TEST(a_restore_from_the_brokers_awaits_the_bucket_and_goes_on_if_that_has_no_backup)
{
    char text[2048];
    begin_cluster(7, 1);
    int32_t id = must_register(1, "a", "lost");
    flotilla_run(HERE->f, 5000);
    lose_controller(1);
    intercept(reject_reads_of, BACKUP_METADATA_KEY);
    assert_false(flotilla_restore_from_brokers(HERE->f, CONTROLLER(1), 1, text));
    expect_words(slice_of_text(text), "add --force");
    intercept(NULL, NULL);
    sim_bucket_remove(bucket, BACKUP_METADATA_KEY);
    if (!flotilla_restore_from_brokers(HERE->f, CONTROLLER(1), 1, text)) fail_msg("%s", text);
    start_alone(1);
    assert_int_equal(get_id(1, id)->status, 404);
}

/* ---- restores from the bucket ---- */

/* Returns an id that was deleted permanently. */
static int32_t fill_registry(void)
{
    for (int i = 0; i < 70; i++)
        must_register(1, arena_printf(&arena, "s%d", i % 40), arena_printf(&arena, "%d", i));
    must("POST", "/subjects/a/versions",
         "{\"schema\":\"x\",\"metadata\":{\"properties\":{\"owner\":\"me\"}},"
         "\"references\":[{\"name\":\"r\",\"subject\":\"s9\",\"version\":2}]}");
    int32_t erased = must_register(1, "erased", "erased");
    must("DELETE", "/subjects/erased", NULL);
    must("DELETE", "/subjects/erased?permanent=true", NULL);
    must("DELETE", "/subjects/s3/versions/1", NULL);
    must("PUT", "/config", "{\"compatibility\":\"FULL\"}");
    must("PUT", "/config", "{\"restrictRegistration\":true}");
    must("PUT", "/config/old", "{\"alias\":\"s1\"}");
    must("PUT", "/mode/imports", "{\"mode\":\"IMPORT\"}");
    return erased;
}

TEST(a_restore_from_the_bucket_brings_the_registry_and_skips_the_ids_that_the_backup_lacks)
{
    begin_cluster(8, 3);
    int32_t erased = fill_registry();
    const json_t *before = get(1, "/schemas?deleted=true")->body;
    flotilla_run(HERE->f, UPLOAD_MS);
    int32_t lost = must_register(1, "lost", "lost");
    lose_all_disks();
    restore_admin_start_with(HERE, REQUEST(START, .is_forced = true));
    assert_int_equal(get_id(1, 1)->status, 503);
    assert_int_equal(registry_exchange_await(submit(1, "early", "early"))->status, 503);
    crash_a_node();
    restore_admin_await(HERE);

    assert_int_equal(json_array_size(before), 71);
    assert_true(json_equal(before, get(1, "/schemas?deleted=true")->body));
    assert_null(
        registry_tables_violation(metadata_group_store(flotilla_controller(HERE->f, 1)->metadata)));
    assert_string_equal(registry_exchange_text(get(1, "/config"), "compatibilityLevel"), "FULL");
    assert_true(json_is_true(json_object_get(get(1, "/config")->body, "restrictRegistration")));
    assert_string_equal(registry_exchange_text(get(1, "/subjects/old/versions/1"), "subject"),
                        "s1");
    assert_true(must_register(1, "erased", "later") > lost);
    assert_int_equal(get(1, "/subjects/erased/versions/2")->status, 200);
    const struct registry_exchange *x =
        registry_client_ask(client, 1, "POST", "/subjects/imports/versions",
                            arena_printf(&arena, "{\"schema\":\"other\",\"id\":%d}", erased));
    assert_non_null(strstr(registry_exchange_text(x, "message"), "the id of another schema"));
    must("POST", "/subjects/imports/versions",
         arena_printf(&arena, "{\"schema\":\"lost\",\"id\":%d}", lost));
}

static const char *global_level(void)
{
    return registry_exchange_text(get(1, "/config"), "compatibilityLevel");
}

static void begin_at_previous_level(void)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(1);
    const struct flotilla_opts opts = story_options(3, 1);
    struct flotilla *f = flotilla_new(1, &opts);
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(f, PATIENCE_MS);
    *HERE = (struct served_cluster){ f, kafka_new(f, "client", (int[]){ 1, 0 }),
                                     sysadmin_new(f, "admin") };
    client = registry_client_new(f);
    create_tiered("events", "delete");
    flotilla_stop(f, CONTROLLER(1));
    start_all(HERE);
    flotilla_run(f, 2 * UPLOAD_MS);
    assert_string_equal(global_level(), "BACKWARD");
}

static void restore_into_new_cluster(void)
{
    flotilla_run(HERE->f, 60000);
    lose_all_disks();
    assert_string_equal(global_level(), "BACKWARD_TRANSITIVE");
    restore(HERE, REQUEST(START, .is_forced = true));
}

TEST(an_upgrade_and_a_later_restore_keep_the_compatibility_level)
{
    begin_at_previous_level();
    struct sim_operator op = { HERE->f, .admin = HERE->admin };
    assert_int_equal(operator_runs(&op, "cluster upgrade --finalize"), 0);
    assert_string_equal(global_level(), "BACKWARD");
    restore_into_new_cluster();
    assert_string_equal(global_level(), "BACKWARD");
}

TEST(a_backup_from_before_the_upgrade_brings_its_default_compatibility_level)
{
    begin_at_previous_level();
    must("PUT", "/config", "{\"normalize\":true}");
    restore_into_new_cluster();
    assert_string_equal(global_level(), "BACKWARD");
    assert_true(json_is_true(json_object_get(get(1, "/config")->body, "normalize")));
}

TEST(a_restore_from_the_bucket_needs_a_cluster_without_schemas)
{
    begin_cluster(9, 1);
    int32_t id = must_register(1, "a", "of the lost cluster");
    flotilla_run(HERE->f, UPLOAD_MS);
    lose_all_disks();
    must_register(1, "a", "of the new cluster");
    expect_refused(restore_admin_ask(HERE, RESTORE_CLUSTER_ACTION_PREVIEW, &arena),
                   "this cluster has schemas");

    must("DELETE", "/subjects/a", NULL);
    must("DELETE", "/subjects/a?permanent=true", NULL);
    restore(HERE, REQUEST(START, .is_forced = true));
    assert_string_equal(registry_exchange_text(get_id(1, id), "schema"), "of the lost cluster");
}

static const char *random_text(size_t n)
{
    char *text = arena_alloc(&arena, n + 1);
    for (size_t i = 0; i < n; i++) text[i] = (char)('#' + draw('Z' - '#'));
    return text;
}

static void await_backup_task(void)
{
    struct store *store = metadata_group_store(flotilla_controller(HERE->f, 1)->metadata);
    uint64_t until_ms = now_ms() + PATIENCE_MS;
    while (!backup_task_is_running(store, BACKUP_FOR_BUCKET))
        assert_true(sim_step(flotilla_sim(HERE->f)) && now_ms() < until_ms);
}

TEST(a_large_registry_is_backed_up_in_a_job_that_survives_a_stop_and_a_crash)
{
    begin_cluster(10, 1);
    for (int i = 0; i < 6; i++) must_register(1, "large", random_text(1000000));
    int32_t id = must_register(1, "small", "newest");
    await_backup_task();
    flotilla_stop(HERE->f, CONTROLLER(1));
    flotilla_start(HERE->f, CONTROLLER(1));
    await_backup_task();
    flotilla_kill(HERE->f, CONTROLLER(1), SIM_POWER_LOSS);
    start_alone(1);
    flotilla_run(HERE->f, GRACE_MS);
    lose_all_disks();
    restore(HERE, REQUEST(START, .is_forced = true));
    assert_string_equal(registry_exchange_text(get_id(1, id), "schema"), "newest");
    assert_int_equal(strlen(registry_exchange_text(get_id(1, 1), "schema")), 1000000);
}
