/* Clusters that do not use tiered storage, or may not use it yet. */
#include "broker/broker.h"
#include "broker/tiering/tiering_impl.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/tiered_cluster.h"

enum { CONTROLLERS = 3 }; /* a single one would bootstrap before its level can be set */

static struct tiered t;

static void start(struct sim_bucket *bucket, int32_t feature_level)
{
    t = (struct tiered){ .bucket = bucket };
    t.f =
        flotilla_new(1, &(struct flotilla_opts){
                            .controllers = CONTROLLERS,
                            .brokers = 1,
                            .bucket = bucket,
                            .broker_sets = { "log.retention.check.interval.ms=500ms",
                                             bucket != NULL ? "remote.upload_every=1s" : NULL } });
    flotilla_start(t.f, CONTROLLER(1));
    flotilla_controller(t.f, 1)->node.identity.feature_level_max = feature_level;
    for (int n = 2; n <= CONTROLLERS; n++) flotilla_start(t.f, CONTROLLER(n));
    flotilla_start(t.f, BROKER(1));
    flotilla_settle(t.f, 20000);
    t.k = kafka_new(t.f, "client", (const int[]){ 1, 0 });
    t.admin = sysadmin_new(t.f, "operator");
    if (bucket != NULL)
        assert_int_equal(sysadmin_set(t.admin, SYSADMIN_BROKER, "", "log.remote.storage.enable",
                                      "false"),
                         0);
    create(t.k, TIERED_TOPIC, 1, 1);
    assert_int_equal(tiered_set(&t, "local.retention.ms", "1"), 0);
}

static int tear_down(void **state)
{
    sysadmin_free(t.admin);
    end(t.f, t.k);
    sim_bucket_free(t.bucket);
    return 0;
}

static void expect_tiering_refused(void)
{
    assert_int_equal(tiered_set(&t, "remote.storage.enable", "true"), KAFKA_INVALID_CONFIG);
    assert_int_equal(sysadmin_set(t.admin, SYSADMIN_BROKER, "", "log.remote.storage.enable",
                                  "true"),
                     KAFKA_INVALID_CONFIG);
    assert_int_equal(kafka_create_configured(t.k, "other", 1,
                                             (const char *[]){ "remote.storage.enable", "true",
                                                               NULL },
                                             20000, (char[256]){ 0 }),
                     KAFKA_INVALID_CONFIG);
}

/* Any tiering entry or section of the state file would have created the extension. */
static void expect_no_trace_of_tiering(void)
{
    const struct tiering_service *service = flotilla_broker(t.f, 1)->tiering;
    tiered_produce(&t, 0, 3);
    for (int ms = 0; ms < 5000; ms += 50) {
        assert_false(env_timer_is_running(&service->disk_timer));
        assert_false(env_timer_is_running(&service->cache_timer));
        flotilla_run(t.f, 50);
    }
    assert_null(tiering_manifest(tiered_replica(&t, 1, 0)));
    assert_int_equal(tiered_log(&t, 1).offset_base, 0);
    assert_int_equal(tiered_list_offset(&t, -4), 0);
    assert_int_equal(tiered_list_offset(&t, -5), -1);
    assert_int_equal(tiered_list_offset(&t, -6), -1);
}

TEST(a_cluster_without_a_bucket_has_no_state_and_no_timer_for_it)
{
    start(NULL, FEATURE_LEVEL_NEWEST);
    const struct broker *b = flotilla_broker(t.f, 1);
    assert_null(b->node.bucket);
    assert_null(b->tiering_heartbeat);
    assert_false(env_timer_is_running(&b->tiering->metadata_timer));
    expect_tiering_refused();
    expect_no_trace_of_tiering();
}

TEST(nothing_is_tiered_until_feature_level_3_is_finalized)
{
    start(sim_bucket_new(1), FEATURE_LEVEL_2);
    expect_tiering_refused();
    expect_no_trace_of_tiering();
    assert_int_equal(sim_bucket_counts(t.bucket).requests[BUCKET_PUT], 0);

    char text[512];
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_FEATURE_LEVEL);
    q.level = FEATURE_LEVEL_3;
    flotilla_kill(t.f, CONTROLLER(1), SIM_KILL);
    flotilla_start(t.f, CONTROLLER(1));
    TIERED_AWAIT(&t, sysadmin_command(t.admin, &q, 2000, text) == 0);
    TIERED_AWAIT(&t, tiered_set(&t, "remote.storage.enable", "true") == 0);
    tiered_await_remote(&t, 0);
    assert_int_equal(tiered_consume(&t, 0, 0, ISOLATION_UNCOMMITTED), 3 * TIERED_BATCH_RECORDS);
}

TEST_FIXTURE(NULL, tear_down)
