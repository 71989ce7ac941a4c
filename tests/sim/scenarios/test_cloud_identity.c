/* Buckets and mirrors whose credentials expire, with an identity service that fails. */
#include "broker/broker.h"
#include "common/remote/bucket_node.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/mirror_admin.h"
#include "tests/sim/cluster/scripted_source.h"
#include "tests/sim/cluster/sim_bucket.h"
#include "tests/sim/cluster/sim_identity.h"
#include "tests/sim/cluster/sim_secure.h"
#include "tests/sim/cluster/tiered_cluster.h"

enum { LIFETIME_S = 60, LIFETIME_MS = 1000 * LIFETIME_S, PATIENCE_MS = 120000 };

static struct sim_identity service;

/* ---- buckets ---- */

static struct tiered *start_tiered(void)
{
    service = (struct sim_identity){ .lifetime_s = LIFETIME_S };
    return tiered_new(&(struct tiered_opts){
        .brokers = 1, .identity = &service, .settings = { "local.retention.ms", "500" } });
}

static struct bucket_health health(struct tiered *t)
{
    return bucket_health(flotilla_broker(t->f, 1)->node.bucket);
}

static int64_t upload(struct tiered *t)
{
    int64_t end = tiered_produce(t, 0, 1);
    tiered_await_remote(t, 0);
    return end;
}

TEST(credentials_are_renewed_in_time_although_the_wall_clock_steps_back)
{
    struct tiered *t = start_tiered();
    int64_t end = upload(t);
    sim_wall_jump(t->k->sim, -3600000);
    flotilla_run(t->f, 5 * LIFETIME_MS);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end);
    assert_int_equal(service.late_renewals, 0);
    assert_in_range(service.requests, 20, 28); /* two nodes, about twice in each lifetime */
    tiered_free(t);
}

TEST(failed_renewal_is_reported_while_the_old_credentials_still_work)
{
    struct tiered *t = start_tiered();
    upload(t);
    service.fault = SIM_IDENTITY_FAIL;
    TIERED_AWAIT(t, strstr(health(t).message, "HTTP 503: Down for maintenance") != NULL);
    upload(t);
    tiered_free(t);
}

TEST(long_outage_blocks_neither_produce_nor_local_reads_nor_a_restart)
{
    static const char *const messages[] = { [SIM_IDENTITY_FAIL] = "Down for maintenance",
                                            [SIM_IDENTITY_REJECT] = "No role for [redacted]",
                                            [SIM_IDENTITY_HANG] = "timed out",
                                            [SIM_IDENTITY_GARBAGE] = "no valid AccessKeyId" };
    for (enum sim_identity_fault fault = SIM_IDENTITY_FAIL; fault < SIM_IDENTITY_FAULTS; fault++) {
        struct tiered *t = start_tiered();
        int64_t uploaded = upload(t);
        service.fault = fault;
        flotilla_run(t->f, 2 * LIFETIME_MS);
        assert_in_range(service.requests, 4, 30);
        tiered_produce(t, 0, 1);
        flotilla_stop(t->f, BROKER(1));
        flotilla_start(t->f, BROKER(1));
        int64_t end = tiered_produce(t, 0, 1);
        assert_int_equal(tiered_consume(t, 0, uploaded, ISOLATION_UNCOMMITTED), end - uploaded);
        TIERED_AWAIT(t, strstr(health(t).message, messages[fault]) != NULL);

        service.fault = SIM_IDENTITY_NO_FAULT;
        tiered_await_remote(t, 0);
        assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end);
        TIERED_AWAIT(t, health(t).outcome == BUCKET_OK);
        tiered_free(t);
    }
}

TEST(credentials_that_the_store_refuses_are_renewed_early)
{
    struct tiered *t = start_tiered();
    service.lifetime_s = 3600;
    flotilla_run(t->f, LIFETIME_MS);
    service.requests = 0;
    tiered_fail_bucket(t, SIM_BUCKET_REJECT);
    tiered_produce(t, 0, 1);
    flotilla_run(t->f, LIFETIME_MS);
    assert_in_range(service.requests, 1, 12);
    tiered_free(t);
}

static enum sim_bucket_fault reject_until_renewal(void *arg,
                                                  const struct sim_bucket_request *request)
{
    return service.responses == 0 ? SIM_BUCKET_REJECT : SIM_BUCKET_NO_FAULT;
}

TEST(request_with_revoked_credentials_is_repeated_with_new_ones)
{
    struct tiered *t = start_tiered();
    service.lifetime_s = 3600;
    flotilla_run(t->f, LIFETIME_MS);
    int64_t end = upload(t);
    service.responses = 0;
    sim_bucket_options(t->bucket)->on_request = reject_until_renewal;
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end);
    assert_int_equal(service.responses, 1);
    assert_int_equal(sim_process_trace_count(flotilla_process(t->f, BROKER(1)),
                                             "bucket request failed"),
                     0);
    tiered_free(t);
}

TEST(earlier_failure_of_the_store_does_not_hide_the_message_of_the_service)
{
    struct tiered *t = start_tiered();
    service.lifetime_s = 3600;
    flotilla_run(t->f, LIFETIME_MS);
    service.fault = SIM_IDENTITY_REJECT;
    tiered_fail_bucket(t, SIM_BUCKET_REJECT);
    tiered_produce(t, 0, 1);
    flotilla_run(t->f, LIFETIME_MS);
    assert_non_null(strstr(health(t).message, "No role for"));
    tiered_free(t);
}

/* ---- mirrors ---- */

static void install_certificate(int node, struct env *env)
{
    static struct sim_secure tls[2];
    bool is_broker = node == BROKER(1);
    struct process_id process = { 1, is_broker ? PROCESS_BROKER : PROCESS_CONTROLLER };
    tls[is_broker] =
        (struct sim_secure){ .secure.mode = SECURE_DIAL,
                             .certificate = { .identity = secure_peer_of_process(process),
                                              .ca = 1 } };
    sim_secure_install(&tls[is_broker], env);
}

static struct mirror_source oauth_source(void)
{
    return (struct mirror_source){ .bootstrap = slice_of_text(SCRIPTED_BOOTSTRAP),
                                   .mechanism = slice_of_text("OAUTHBEARER"),
                                   .user = slice_of_text("mover"),
                                   .password = slice_of_text(SIM_IDENTITY_SECRET),
                                   .token_url = slice_of_text(SIM_IDENTITY_URL),
                                   .allows_cleartext_password = true };
}

static void copy_one(struct scripted_source *source, struct served_cluster *target, uint64_t max_ms)
{
    struct record record = { .timestamp_ms = env_wall_ms(target->client->env) };
    scripted_source_append(source, source->end_offset,
                           record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN));
    assert_true(blocking_wait_for_end(target->client, "t", 0, source->end_offset, max_ms));
}

TEST(mirror_outlives_its_tokens_and_an_outage_of_their_provider)
{
    const struct flotilla_opts opts = {
        .controllers = 1, .brokers = 1, .identity = &service, .before_open = install_certificate
    };
    struct arena arena;
    char detail[1024];
    arena_init(&arena, SIZE_MAX);
    service = (struct sim_identity){ .lifetime_s = 20 };
    struct served_cluster target = served_cluster_start(flotilla_new(1, &opts));
    struct scripted_source *source = scripted_source_new(flotilla_sim(target.f));
    mirror_admin_create_from(&target, oauth_source());
    for (int i = 0; i < 30; i++) {
        copy_one(source, &target, i == 0 ? PATIENCE_MS : 1000);
        flotilla_run(target.f, 2000);
    }

    service.fault = SIM_IDENTITY_REJECT;
    const struct describe_mirrors_topic *topic =
        mirror_admin_await(&target, "t", DESCRIBE_MIRRORS_STATE_MIRRORING,
                           MIRROR_REASON_LOGIN_REJECTED, PATIENCE_MS, &arena);
    slice_to_text(topic->detail, detail, sizeof detail);
    assert_non_null(strstr(detail, "HTTP 403: No role for [redacted]"));
    service.fault = SIM_IDENTITY_NO_FAULT;
    copy_one(source, &target, PATIENCE_MS);
    assert_int_equal(source->expired_requests, 0);

    service.fault = SIM_IDENTITY_HANG;
    flotilla_run(target.f, 22000);
    flotilla_stop(target.f, BROKER(1));
    flotilla_stop(target.f, CONTROLLER(1));
    scripted_source_free(source);
    served_cluster_free(&target);
    arena_close(&arena);
}
