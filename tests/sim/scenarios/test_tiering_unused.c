/* Clusters that do not use tiered storage. */
#include "broker/broker.h"
#include "broker/tiering/tiering_impl.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/tiered_cluster.h"

static struct tiered t;

static void start(void)
{
    t.f = flotilla_new(1, &(struct flotilla_opts){
                              .controllers = 1,
                              .brokers = 1,
                              .broker_sets = { "log.retention.check.interval.ms=500ms" } });
    flotilla_start_all(t.f);
    flotilla_settle(t.f, 20000);
    t.k = kafka_new(t.f, "client", (const int[]){ 1, 0 });
    t.admin = sysadmin_new(t.f, "operator");
    create(t.k, TIERED_TOPIC, 1, 1);
    assert_int_equal(tiered_set(&t, "local.retention.ms", "1"), 0);
}

static int tear_down(void **state)
{
    sysadmin_free(t.admin);
    end(t.f, t.k);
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
    start();
    const struct broker *b = flotilla_broker(t.f, 1);
    assert_null(b->node.bucket);
    assert_null(b->tiering_heartbeat);
    assert_false(env_timer_is_running(&b->tiering->metadata_timer));
    expect_tiering_refused();
    expect_no_trace_of_tiering();
}

TEST_FIXTURE(NULL, tear_down)
