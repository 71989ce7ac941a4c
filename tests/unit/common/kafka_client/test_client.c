#include "common/kafka_client/client.h"
#include "common/rpc/login.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/fetch.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/metadata.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/sim_secure.h"
#include "tests/unit/common/rpc/secured.h"

enum { PORT = 19092, LOGIN_PORT = 19093, SESSION_MS = 5000 };

/* A broker with id 1 that has the versions of Kafka 2.4, and a client of it. */
static struct fixture {
    struct world *w;
    const char *cluster_id;
    size_t connections;
    struct request *held; /* a Fetch with max_wait_ms */
    struct kafka_client *client;
    struct account account;
    struct kafka_call call;
    bool is_done;
    enum status result;
} f;

static void serve_versions(struct request *take_r)
{
    struct api_versions_api_key keys[] = { { API_FETCH, 0, 11 },
                                           { API_METADATA, 0, 9 },
                                           { API_FIND_COORDINATOR, 0, 3 } };
    struct api_versions_response response = { .api_keys = { .at = keys, .n = 3 } };
    f.connections++;
    REQUEST_RESPOND(take_r, api_versions, &response);
}

static void serve_metadata(struct request *take_r)
{
    const struct metadata_request *request = REQUEST_DECODED(take_r, metadata);
    struct metadata_broker broker = { .node_id = 1,
                                      .host = slice_of_text("server"),
                                      .port = take_r->principal.kind == PRINCIPAL_USER ? LOGIN_PORT
                                                                                       : PORT };
    struct metadata_partition_result partition = { .leader_id = 1, .leader_epoch = 7 };
    struct metadata_topic_result topic = { .name = slice_of_text("orders"),
                                           .partitions = { .at = &partition, .n = 1 },
                                           .topic_authorized_operations = INT32_MIN };
    struct metadata_response response = { .brokers = { .at = &broker, .n = 1 },
                                          .cluster_id = slice_of_text(f.cluster_id),
                                          .topics = { .at = &topic,
                                                      .n = request->topics.is_null } };
    assert_false(request->allow_auto_topic_creation);
    REQUEST_RESPOND(take_r, metadata, &response);
}

static void serve_coordinator(struct request *take_r)
{
    struct find_coordinator_response response = { .node_id = 1,
                                                  .host = slice_of_text("server"),
                                                  .port = PORT };
    if (slice_equal_text(REQUEST_DECODED(take_r, find_coordinator)->key, "secret")) {
        response.error_code = KAFKA_GROUP_AUTHORIZATION_FAILED;
        response.error_message = slice_of_text("\"no\"\n\x1b[2J");
    }
    REQUEST_RESPOND(take_r, find_coordinator, &response);
}

static void serve_fetch(struct request *take_r)
{
    if (REQUEST_DECODED(take_r, fetch)->max_wait_ms > 0) {
        f.held = take_r;
        return;
    }
    struct writer out;
    request_begin_answer(take_r, &out);
    fetch_response_encode(&out, request_version(take_r), &(struct fetch_response){ 0 });
    request_answer(take_r, &out);
}

static int setup(void **state)
{
#define ROW(key, handler)                                                                          \
    { key, API_METADATA_READ, LISTENER_KAFKA, NULL, handler, NULL, "", .is_raw = false }
    static const struct api_row rows[] = {
        ROW(API_FETCH, serve_fetch),
        ROW(API_METADATA, serve_metadata),
        ROW(API_FIND_COORDINATOR, serve_coordinator),
        ROW(API_SASL_HANDSHAKE, gate_handle_sasl_handshake),
        ROW(API_API_VERSIONS, serve_versions),
        ROW(API_SASL_AUTHENTICATE, gate_handle_sasl_authenticate),
    };
    struct world *w = *state = world_new(1, 0);
    f = (struct fixture){ .w = w, .cluster_id = "one" };
    account_init(&f.account, MIB(1));
    service_close(w->service, on_service_closed, w);
    sim_run_for(w->sim, 100);
    service_free(w->service);
    metrics_free(w->metrics);
    w->is_closed = false;
    w->metrics = metrics_new();
    w->service = service_new(&(struct service_opts){ .env = w->env,
                                                     .account = &w->account,
                                                     .metrics = w->metrics,
                                                     .rows = rows,
                                                     .rows_n = sizeof rows / sizeof *rows,
                                                     .authorize = allow_all });
    gate_configure(service_gate(w->service),
                   &(struct gate_settings){ .session_ms_max = SESSION_MS });
    set_users(w, (const char *const[]){ "alice" }, 1, PASSWORD);
    listen_on(w, LISTENER_KAFKA, PORT, 0);
    listen_on(w, LISTENER_KAFKA, LOGIN_PORT, AUTH_BIT(AUTH_SCRAM_SHA_256));
    return 0;
}

static int stop(void **state)
{
    if (f.held != NULL) request_drop(f.held);
    if (f.client != NULL) kafka_client_close(f.client, NULL, NULL);
    sim_run_for(f.w->sim, 2000);
    assert_int_equal(f.account.used_bytes, 0);
    assert_int_equal(sim_process_trace_count(f.w->remote, PASSWORD), 0);
    assert_int_equal(sim_process_exit(f.w->remote), 0);
    return teardown(state);
}

static void open_source(const struct kafka_source *source)
{
    if (f.client != NULL) kafka_client_close(f.client, NULL, NULL);
    f.client = kafka_client_new(&(struct kafka_client_opts){
        .env = sim_process_env(f.w->remote), .account = &f.account, .source = source });
}

static void open_client(const char *bootstrap, const char *password)
{
    open_source(&(struct kafka_source){ .bootstrap = slice_of_text(bootstrap),
                                        .user = slice_of_text(password != NULL ? "alice" : NULL),
                                        .password = slice_of_text(password) });
}

static void on_done(struct kafka_call *call, enum status result, void *response)
{
    assert_true((response != NULL) == (result == STATUS_OK));
    f.is_done = true;
    f.result = result;
}

static bool is_done(void *arg)
{
    return f.is_done;
}

static enum status await_result(void)
{
    f.is_done = false;
    assert_true(sim_run_until(f.w->sim, is_done, NULL, 31000));
    return f.result;
}

static void start_fetch(struct kafka_target to)
{
    static const struct fetch_request request = { .replica_id = -1, .replica_state = { -1, -1 } };
    f.call =
        (struct kafka_call){ .api_key = API_FETCH, .to = to, .request = &request, .cb = on_done };
    kafka_call_start(f.client, &f.call);
}

static enum status fetch(struct kafka_target to)
{
    start_fetch(to);
    return await_result();
}

static void on_refreshed(struct kafka_refresh *refresh, enum status result)
{
    f.is_done = true;
    f.result = result;
}

TEST(refresh_skips_dead_addresses_and_fills_the_cache)
{
    struct kafka_refresh refresh = { .wants_all_topics = true, .cb = on_refreshed };
    open_client("nowhere, server:1,PLAINTEXT://server:19092", NULL);
    kafka_refresh_start(f.client, &refresh);
    assert_int_equal(await_result(), STATUS_OK);
    const struct kafka_metadata *m = kafka_client_metadata(f.client);
    assert_string_equal(m->cluster_id, "one");
    assert_int_equal(kafka_metadata_partition(m, slice_of_text("orders"), 0)->leader_epoch, 7);
    assert_null(kafka_metadata_partition(m, slice_of_text("orders"), 1));
    assert_int_equal(kafka_client_state(f.client), KAFKA_CLIENT_CONNECTED);
}

TEST(calls_find_their_broker_and_version_or_say_why_not)
{
    open_client("server:19092", NULL);
    assert_int_equal(fetch(kafka_broker(1)), STATUS_OK);
    assert_int_equal(f.call.version, 11);
    assert_int_equal(fetch(kafka_broker(2)), STATUS_NOT_FOUND);
    assert_int_equal(fetch(kafka_coordinator(slice_of_text("billing"))), STATUS_OK);
    assert_int_equal(fetch(kafka_coordinator(slice_of_text("secret"))), STATUS_DENIED);
    assert_non_null(strstr(f.call.err.text, "'no'??[2J"));
    f.call = (struct kafka_call){ .api_key = API_DESCRIBE_CLIENT_QUOTAS, .cb = on_done };
    kafka_call_start(f.client, &f.call);
    assert_int_equal(await_result(), STATUS_UNSUPPORTED_VERSION);
}

TEST(long_poll_delays_no_other_call_and_is_canceled_by_close)
{
    struct fetch_request request = { .replica_id = -1,
                                     .replica_state = { -1, -1 },
                                     .max_wait_ms = 1 };
    struct kafka_call poll = { .api_key = API_FETCH,
                               .to = kafka_broker(1),
                               .is_long_poll = true,
                               .request = &request,
                               .cb = on_done };
    open_client("server:19092", NULL);
    kafka_call_start(f.client, &poll);
    sim_run_for(f.w->sim, 500);
    assert_non_null(f.held);
    assert_int_equal(fetch(kafka_broker(1)), STATUS_OK);
    kafka_client_close(f.client, NULL, NULL);
    f.client = NULL;
    assert_int_equal(await_result(), STATUS_CANCELED);
}

TEST(broker_of_another_cluster_is_refused_with_a_back_off)
{
    open_client("server:19092", NULL);
    assert_int_equal(fetch(kafka_broker(1)), STATUS_OK);
    f.cluster_id = "two";
    sim_reset_streams(f.w->server, f.w->remote);
    sim_run_for(f.w->sim, 100);
    f.connections = 0;
    for (uint64_t end_ms = sim_now_ms(f.w->sim) + 300000; sim_now_ms(f.w->sim) < end_ms;)
        assert_int_equal(fetch(kafka_broker(1)), STATUS_CONFLICT);
    assert_in_range(f.connections, 15, 23);
    assert_int_equal(kafka_client_state(f.client), KAFKA_CLIENT_OTHER_CLUSTER);
    f.cluster_id = "one";
    sim_run_for(f.w->sim, 30000);
    assert_int_equal(fetch(kafka_broker(1)), STATUS_OK);
}

TEST(silent_source_times_out_and_is_used_again_when_it_responds)
{
    open_client("server:19092", NULL);
    assert_int_equal(fetch(kafka_broker(1)), STATUS_OK);
    sim_lose_streams(f.w->server, f.w->remote);
    assert_int_not_equal(fetch(kafka_broker(1)), STATUS_OK);
    assert_int_equal(kafka_client_state(f.client), KAFKA_CLIENT_UNREACHABLE);
    assert_int_equal(fetch(kafka_broker(1)), STATUS_OK);
}

TEST(login_finds_the_mechanism_and_outlives_its_sessions)
{
    open_client("server:19093", PASSWORD);
    for (int i = 0; i < 12; i++) {
        assert_int_equal(fetch(kafka_broker(1)), STATUS_OK);
        sim_run_for(f.w->sim, 1000);
    }
}

static void require_one_connection(void *arg, const struct sim_sent *sent)
{
    uint64_t *first = arg;
    if (*first == UINT64_MAX) *first = sent->connection;
    assert_int_equal(sent->connection, *first);
}

TEST(direct_client_reauthenticates_on_its_connection)
{
    static const struct fetch_request request = { .replica_id = -1, .replica_state = { -1, -1 } };
    static const struct env_address address = { "server", LOGIN_PORT };
    static struct credentials login;
    login = (struct credentials){ .user = slice_of_text("alice"),
                                  .password = slice_of_text(PASSWORD),
                                  .mechanism = SCRAM_SHA_256 };
    f.client = kafka_client_new_direct(
        &(struct kafka_direct_opts){ .env = sim_process_env(f.w->remote), .credentials = &login });
    uint64_t first_connection = UINT64_MAX;
    sim_on_sent(f.w->sim, require_one_connection, &first_connection);
    for (uint64_t pause_ms = 0; pause_ms <= 2 * SESSION_MS; pause_ms += 1000) {
        sim_run_for(f.w->sim, pause_ms);
        f.call = (struct kafka_call){ .api_key = API_FETCH,
                                      .version_max = 11,
                                      .to = { .kind = KAFKA_TO_ADDRESS, .address = &address },
                                      .request = &request,
                                      .cb = on_done };
        kafka_call_start(f.client, &f.call);
        assert_int_equal(await_result(), STATUS_OK);
    }
    sim_on_sent(f.w->sim, NULL, NULL);
}

TEST(failed_login_is_explained_in_the_words_of_the_source)
{
    open_client("server:19093,server:1", "guess");
    assert_int_equal(fetch(kafka_broker(1)), STATUS_DENIED);
    assert_int_equal(kafka_client_state(f.client), KAFKA_CLIENT_LOGIN_FAILED);
    assert_non_null(strstr(kafka_client_message(f.client), "invalid credentials"));
    open_client("server:19093", NULL);
    assert_int_equal(fetch(kafka_broker(1)), STATUS_DENIED);
    assert_non_null(strstr(f.call.err.text, "requires a user"));
}

TEST(close_waits_for_the_key_derivation)
{
    sim_options(f.w->sim)->job_us[ENV_JOB_CRYPTO] = (struct sim_range){ 1000000, 1000000 };
    open_client("server:19093", PASSWORD);
    start_fetch(kafka_broker(1));
    sim_run_for(f.w->sim, 500);
    assert_true(kafka_call_is_running(&f.call));
}

TEST(tls_trusts_only_the_ca_of_the_source)
{
    static struct sim_secure server = { .certificate.ca = 7, .tls_listener = "tls" };
    static struct sim_secure client = { .certificate.ca = 7 };
    struct kafka_source source = { .bootstrap = slice_of_text("server:9"),
                                   .uses_tls = true,
                                   .ca = slice_of_text("8") };
    struct service_listener_opts tls = { .name = "tls",
                                         .kind = LISTENER_KAFKA,
                                         .at = { "0.0.0.0", 9 } };
    sim_secure_install(&server, f.w->env);
    sim_secure_install(&client, sim_process_env(f.w->remote));
    assert_int_equal(service_listen(f.w->service, &tls, NULL, NULL), STATUS_OK);
    open_source(&source);
    assert_int_equal(fetch((struct kafka_target){ 0 }), STATUS_DENIED);
    assert_int_equal(kafka_client_state(f.client), KAFKA_CLIENT_TLS_FAILED);
    source.ca = slice_of_text("7");
    open_source(&source);
    assert_int_equal(fetch((struct kafka_target){ 0 }), STATUS_OK);
}

TEST(connection_closed_in_the_tls_handshake_is_no_rejection)
{
    static struct sim_secure client = { .certificate.ca = 7 };
    sim_secure_install(&client, sim_process_env(f.w->remote));
    open_source(&(struct kafka_source){
        .bootstrap = slice_of_text("server:19093"), .uses_tls = true, .ca = slice_of_text("7") });
    assert_int_equal(fetch((struct kafka_target){ 0 }), STATUS_CLOSED);
    assert_int_equal(kafka_client_state(f.client), KAFKA_CLIENT_UNREACHABLE);
    assert_non_null(strstr(f.call.err.text, "closed the connection"));
}

TEST(invalid_source_fails_calls_without_connecting)
{
    static const char *const addresses[] = {
        "", "a:0", "a:65536", "a:x", "::1:9", "[::1", "u:p@a"
    };
    for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++) {
        open_client(addresses[i], NULL);
        assert_int_equal(fetch(kafka_broker(1)), STATUS_INVALID);
    }
    open_source(&(struct kafka_source){ .bootstrap = slice_of_text("server:19093"),
                                        .mechanism = slice_of_text("PLAIN"),
                                        .user = slice_of_text("alice"),
                                        .password = slice_of_text(PASSWORD) });
    assert_int_equal(fetch(kafka_broker(1)), STATUS_INVALID);
    assert_non_null(strstr(f.call.err.text, "clear text"));
    assert_int_equal(f.connections, 0);
}

TEST_FIXTURE(setup, stop)
