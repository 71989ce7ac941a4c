/* OpenSSL between two simulated processes: a broker with the Kafka listener "kafka", and a client. */
#include <stdio.h>
#include <stdlib.h>

#include "common/net/handshakes.h"
#include "common/tls/issue.h"
#include "common/tls/state.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

#define DAY_MS INT64_C(86400000)
enum { PORT = 9092, DATA_BYTES = 300000 };

struct side {
    struct sim_process *process;
    struct env *env;
    struct tls_settings settings;
    struct tls *tls;
    struct account account;
    struct env_stream *stream;
    uint8_t received[DATA_BYTES + 1];
    size_t received_n, room_bytes;
    bool stops_after_each_read;
    enum status end;
};

static struct world {
    struct sim *sim;
    struct side server, client;
    struct env_listener *listener;
    struct handshakes handshakes;
    struct env_ip client_ip;
    struct env_dial dial;
    struct secure_handshake handshake;
    struct env_write write;
    enum status written;
    bool revokes_all;
    int reloads;
} w;

static void write_file(struct side *side, const char *path, const struct small_file *content)
{
    struct env_file *file;
    assert_int_equal(env_path_unlink(side->env, path), STATUS_OK);
    assert_int_equal(env_file_open(side->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &file),
                     STATUS_OK);
    assert_int_equal(env_file_write(file, content->text, content->size_bytes, 0), STATUS_OK);
    env_file_close(file);
}

/* Both sides get the CA as <name>.pem; the server also gets <name>.key. */
static void create_ca(const char *name)
{
    struct tls_issued ca;
    char path[32];
    tls_issue_ca(w.server.env, 100 * DAY_MS, &ca);
    snprintf(path, sizeof path, "%s.pem", name);
    write_file(&w.server, path, &ca.cert);
    write_file(&w.client, path, &ca.cert);
    snprintf(path, sizeof path, "%s.key", name);
    write_file(&w.server, path, &ca.key);
    tls_issued_close(&ca);
}

static void issue(struct side *side, const char *ca_name, struct secure_peer identity, int64_t days)
{
    char cert[32], key[32];
    struct tls_issued issued;
    snprintf(cert, sizeof cert, "%s.pem", ca_name);
    snprintf(key, sizeof key, "%s.key", ca_name);
    struct tls_ca *ca = tls_ca_open(w.server.env, cert, key, NULL);
    assert_non_null(ca);
    tls_issue(ca,
              &(struct tls_issue_request){ .identity = identity,
                                           .hosts = (const char *[]){ "server" },
                                           .hosts_n = 1,
                                           .valid_ms = days * DAY_MS },
              &issued);
    write_file(side, "cert.pem", &issued.cert);
    write_file(side, "key.pem", &issued.key);
    tls_issued_close(&issued);
    tls_ca_free(ca);
}

static const struct secure_peer broker1 = { .kind = SECURE_PEER_BROKER, .node_id = 1 };
static const struct secure_peer alice = { .kind = SECURE_PEER_USER, .name = "alice" };
static const struct secure_peer root = { .kind = SECURE_PEER_ADMIN, .name = "root" };

static void side_init(struct side *side, const char *name)
{
    side->process = sim_process_new(w.sim, name, sim_disk_new(w.sim, NULL));
    side->env = sim_process_env(side->process);
    side->settings = (struct tls_settings){ .mode = SECURE_REQUIRE,
                                            .cluster = { "ca.pem", "cert.pem", "key.pem" } };
    side->room_bytes = 65536;
    account_init(&side->account, MIB(16));
}

static int set_up(void **state)
{
    memset(&w, 0, sizeof w);
    w.sim = sim_new(1, NULL);
    side_init(&w.server, "server");
    side_init(&w.client, "client");
    w.server.settings.self = broker1;
    w.server.settings.listeners[w.server.settings.listeners_n++] =
        (struct tls_listener_settings){ .name = "kafka", .files = w.server.settings.cluster };
    create_ca("ca");
    create_ca("other");
    issue(&w.server, "ca", broker1, 50);
    issue(&w.client, "ca", alice, 1);
    return 0;
}

static void ignore(void *arg)
{
}

static void side_close(struct side *side)
{
    env_stream_close(side->stream);
    if (side->tls != NULL) tls_close(side->tls, ignore, NULL);
    sim_run_for(w.sim, 100);
    assert_int_equal(side->account.used_bytes, 0);
    assert_int_equal(sim_process_exit(side->process), 0);
}

static int tear_down(void **state)
{
    if (w.listener != NULL) handshakes_cancel_all(&w.handshakes);
    env_listener_close(w.listener);
    side_close(&w.client);
    side_close(&w.server);
    sim_free(w.sim);
    return 0;
}

/* ---- one connection ---- */

static struct env_room on_room(void *owner)
{
    struct side *side = owner;
    size_t left = sizeof side->received - side->received_n;
    return (struct env_room){ side->received + side->received_n,
                              left < side->room_bytes ? left : side->room_bytes };
}

static void on_read(void *owner, size_t n)
{
    struct side *side = owner;
    side->received_n += n;
    if (side->stops_after_each_read) env_stream_read_stop(side->stream);
}

static void on_end(void *owner, enum status why)
{
    ((struct side *)owner)->end = why;
}

static void adopt(struct side *side, struct env_stream *take_stream)
{
    static const struct env_stream_events events = { on_room, on_read, on_end };
    side->stream = take_stream;
    if (take_stream == NULL) return;
    env_stream_own(take_stream, &events, side);
    env_stream_read_start(take_stream);
}

static void on_server_handshake(struct handshakes *all, const struct env_ip *ip,
                                uint64_t accepted_us, struct env_stream *take_stream)
{
    w.client_ip = *ip;
    if (take_stream != NULL) adopt(&w.server, take_stream);
}

static void on_accept(void *owner, struct env_stream *take_stream)
{
    handshakes_start(&w.handshakes, take_stream);
}

static void on_client_handshake(struct secure_handshake *h, struct env_stream *take_stream)
{
    adopt(&w.client, take_stream);
}

static void on_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream)
{
    struct secure *secure = w.client.env->secure;
    assert_int_equal(result, STATUS_OK);
    if (w.handshake.host == NULL)
        adopt(&w.client, take_stream);
    else
        secure->ops->connect(secure, &w.handshake, take_stream);
}

static void on_reloaded(void *owner)
{
    w.reloads++;
}

static bool is_revoked(void *owner, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES])
{
    return w.revokes_all;
}

static enum status open_tls(struct side *side, struct err *err)
{
    return tls_open(&(struct tls_opts){ .env = side->env,
                                        .settings = &side->settings,
                                        .on_reloaded = side == &w.server ? on_reloaded : NULL },
                    &side->tls, err);
}

/* The client expects the server's certificate to name `host`. With NULL, it starts no handshake. */
static void start_connecting(const char *host)
{
    struct env_address at = { "server", PORT };
    assert_int_equal(open_tls(&w.server, NULL), STATUS_OK);
    assert_int_equal(open_tls(&w.client, NULL), STATUS_OK);
    w.server.env->secure->is_revoked = is_revoked;
    handshakes_init(&w.handshakes, &(struct handshakes_opts){ .env = w.server.env,
                                                              .account = &w.server.account,
                                                              .listener = "kafka",
                                                              .on_ended = on_server_handshake });
    assert_int_equal(env_listen(w.server.env, &(struct env_address){ "0.0.0.0", PORT },
                                (struct env_listen_op){ .on_accept = on_accept }, &w.listener),
                     STATUS_OK);
    w.handshake = (struct secure_handshake){ .account = &w.client.account,
                                             .host = host,
                                             .cb = on_client_handshake };
    w.dial = (struct env_dial){ .to = at, .timeout_ms = 1000, .cb = on_dialed };
    env_dial_start(w.client.env, &w.dial);
}

static void connect_to(const char *host)
{
    start_connecting(host);
    sim_run_for(w.sim, 500);
}

static void assert_server_logged(const char *text)
{
    assert_int_equal(sim_process_trace_count(w.server.process, text), 1);
}

static void on_written(struct env_write *write, enum status result)
{
    w.written = result;
}

static const uint8_t *send_data(void)
{
    static uint8_t data[DATA_BYTES];
    static const size_t ends[] = { 4, 4, 65, 16384, 16385, 70000, DATA_BYTES };
    struct slice pieces[sizeof ends / sizeof *ends];
    for (size_t i = 0; i < DATA_BYTES; i++) data[i] = (uint8_t)(i * 31 + i / 251);
    for (size_t i = 0, from = 0; i < sizeof ends / sizeof *ends; from = ends[i++])
        pieces[i] = slice_of(data + from, ends[i] - from);
    w.written = STATUS_BUSY;
    env_stream_write(w.client.stream, &w.write, pieces, sizeof ends / sizeof *ends, on_written);
    return data;
}

/* ---- the stream ---- */

static void count_sent(void *total, const struct sim_sent *sent)
{
    *(size_t *)total += sent->bytes.n;
}

TEST(write_is_packed_into_full_records_and_charged_until_it_has_left)
{
    enum { RECORDS = (DATA_BYTES + 16383) / 16384, RECORD_OVERHEAD_BYTES = 22 };
    size_t sent_bytes = 0;
    connect_to("server");
    assert_string_equal(secure_peer_of(w.server.stream)->name, "alice");
    sim_on_sent(w.sim, count_sent, &sent_bytes);
    const uint8_t *data = send_data();
    assert_true(w.client.account.used_bytes >= DATA_BYTES);
    sim_run_for(w.sim, 500);
    sim_on_sent(w.sim, NULL, NULL);
    assert_int_equal(w.written, STATUS_OK);
    assert_int_equal(sent_bytes, DATA_BYTES + RECORDS * RECORD_OVERHEAD_BYTES);
    assert_memory_equal(w.server.received, data, DATA_BYTES);
    assert_int_equal(w.client.account.used_bytes + w.server.account.used_bytes, 0);
}

TEST(reader_that_pauses_gets_all_bytes_before_the_end)
{
    w.server.room_bytes = 5000;
    w.server.stops_after_each_read = true;
    connect_to("server");
    const uint8_t *data = send_data();
    for (int i = 0; i < 1000 && w.server.end == STATUS_OK; i++) {
        sim_run_for(w.sim, 5);
        if (w.written == STATUS_OK) {
            env_stream_close(w.client.stream);
            w.client.stream = NULL;
        }
        env_stream_read_start(w.server.stream);
    }
    assert_int_equal(w.server.end, STATUS_CLOSED);
    assert_int_equal(w.server.received_n, DATA_BYTES);
    assert_memory_equal(w.server.received, data, DATA_BYTES);
}

/* ---- handshakes ---- */

TEST(server_with_another_host_name_is_rejected)
{
    connect_to("elsewhere");
    assert_null(w.client.stream);
    assert_non_null(strstr(w.handshake.reason, "another host name"));
}

TEST(client_of_an_untrusted_ca_is_rejected_and_told)
{
    issue(&w.client, "other", alice, 1);
    connect_to("server");
    assert_null(w.server.stream);
    assert_server_logged("/CN=alice was rejected: it was not issued by a trusted CA");
    assert_non_null(strstr(w.client.env->secure->ops->stream_problem(w.client.stream),
                           "does not trust the CA"));
}

TEST(client_ca_of_a_listener_cannot_issue_an_administrator)
{
    strcpy(w.server.settings.listeners[0].files.ca, "other.pem");
    issue(&w.client, "other", root, 1);
    connect_to("server");
    assert_null(w.server.stream);
    assert_server_logged("not issued by a trusted CA");
}

TEST(administrator_of_the_cluster_is_accepted_beside_another_client_ca)
{
    strcpy(w.server.settings.listeners[0].files.ca, "other.pem");
    issue(&w.client, "ca", root, 1);
    connect_to("server");
    assert_int_equal(secure_peer_of(w.server.stream)->kind, SECURE_PEER_ADMIN);
}

TEST(node_certificate_is_rejected_on_a_kafka_listener)
{
    issue(&w.client, "ca", broker1, 1);
    connect_to("server");
    assert_null(w.server.stream);
    assert_server_logged("do not accept node certificates");
}

TEST(missing_certificate_is_rejected_where_one_is_required)
{
    w.server.settings.listeners[0].requires_certificate = true;
    w.client.settings.cluster = (struct tls_files){ .ca = "ca.pem" };
    connect_to("server");
    assert_null(w.server.stream);
    assert_server_logged("sent no certificate");
}

TEST(revoked_certificate_is_rejected)
{
    w.revokes_all = true;
    connect_to("server");
    assert_null(w.server.stream);
    assert_server_logged("User:alice is revoked");
}

TEST(silent_client_is_disconnected_at_the_deadline)
{
    connect_to(NULL);
    assert_int_equal(w.handshakes.count, 1);
    sim_run_for(w.sim, HANDSHAKE_DEADLINE_MS);
    assert_int_equal(w.handshakes.stats.timed_out, 1);
    assert_int_equal(w.client.end, STATUS_CLOSED);
}

struct silent_client {
    struct env_dial dial;
    struct env_stream *stream;
};

static void on_silent_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream)
{
    assert_int_equal(result, STATUS_OK);
    CONTAINER_OF(d, struct silent_client, dial)->stream = take_stream;
}

static void dial_silently(struct silent_client *c)
{
    c->dial = (struct env_dial){ .to = w.dial.to, .timeout_ms = 1000, .cb = on_silent_dialed };
    env_dial_start(w.client.env, &c->dial);
}

TEST(at_the_limit_a_client_is_evicted_for_another_address_or_after_a_silent_second)
{
    static struct silent_client clients[HANDSHAKES_MAX];
    struct env_ip other_ip = { { 0 } };
    start_connecting(NULL);
    for (size_t i = 0; i < HANDSHAKES_MAX - 1; i++) dial_silently(&clients[i]);
    sim_run_for(w.sim, HANDSHAKE_SILENT_MS / 4);
    assert_true(handshakes_make_room(&w.handshakes, &other_ip));
    assert_int_equal(w.handshakes.count, HANDSHAKES_MAX - 1);
    dial_silently(&clients[HANDSHAKES_MAX - 1]);
    sim_run_for(w.sim, HANDSHAKE_SILENT_MS / 4);
    assert_false(handshakes_make_room(&w.handshakes, &w.client_ip));
    assert_int_equal(w.handshakes.count, HANDSHAKES_MAX);
    sim_run_for(w.sim, HANDSHAKE_SILENT_MS);
    assert_true(handshakes_make_room(&w.handshakes, &w.client_ip));
    assert_int_equal(w.handshakes.count, HANDSHAKES_MAX - 1);
    for (size_t i = 0; i < HANDSHAKES_MAX; i++) env_stream_close(clients[i].stream);
}

static void on_written_by_crowd(struct env_write *write, enum status result)
{
}

static bool has_waiting_openings(void *arg)
{
    return !list_is_empty(&w.server.tls->openings);
}

TEST(first_flights_of_a_crowd_wait_their_turn_or_are_canceled)
{
    enum { CROWD = 100 };
    static struct silent_client clients[2 * CROWD];
    static struct env_write writes[2 * CROWD];
    struct slice malformed = slice_of("\x16\x03\x01\x00\x04\xff\0\0\0", 9);
    start_connecting(NULL);
    for (size_t i = 0; i < 2 * (size_t)CROWD; i++) dial_silently(&clients[i]);
    sim_run_for(w.sim, 200);
    for (size_t i = 0; i < 2 * (size_t)CROWD; i++) {
        if (i == CROWD) sim_run_for(w.sim, 5000);
        env_stream_write(clients[i].stream, &writes[i], &malformed, 1, on_written_by_crowd);
    }
    assert_int_equal(w.handshakes.stats.failed[SECURE_FAILED_PROTOCOL], CROWD);
    assert_true(sim_run_until(w.sim, has_waiting_openings, NULL, 1000));
    handshakes_cancel_all(&w.handshakes);
    assert_false(has_waiting_openings(NULL));
    for (size_t i = 0; i < 2 * (size_t)CROWD; i++) env_stream_close(clients[i].stream);
}

static bool has_server_input(void *arg)
{
    return w.server.account.used_bytes > 0;
}

TEST(handshake_canceled_during_its_job_leaves_nothing)
{
    start_connecting("server");
    assert_true(sim_run_until(w.sim, has_server_input, NULL, 1000));
    handshakes_cancel_all(&w.handshakes);
    assert_int_equal(w.server.account.used_bytes, 0);
    sim_run_for(w.sim, 500);
    assert_null(w.server.stream);
    assert_int_equal(w.handshake.failure, SECURE_FAILED_CLOSED);
}

/* ---- established connections and reloads ---- */

static void assert_disconnected(const char *reason)
{
    sim_run_for(w.sim, 2000);
    assert_int_equal(w.server.end, STATUS_CLOSED);
    assert_server_logged(reason);
}

TEST(connection_ends_when_its_certificate_expires_even_if_it_is_paused)
{
    connect_to("server");
    env_stream_read_stop(w.server.stream);
    sim_wall_jump(w.sim, DAY_MS);
    assert_disconnected("has expired");
}

TEST(connection_ends_when_its_certificate_is_revoked)
{
    connect_to("server");
    w.revokes_all = true;
    assert_disconnected("is revoked");
}

TEST(connection_ends_when_its_ca_is_removed)
{
    connect_to("server");
    strcpy(w.server.settings.listeners[0].files.ca, "other.pem");
    tls_reload(w.server.tls, &w.server.settings);
    assert_disconnected("no longer trusted");
}

TEST(changed_files_are_loaded_and_connections_continue)
{
    connect_to("server");
    sim_run_for(w.sim, 25000);
    assert_int_equal(w.reloads, 0);
    issue(&w.server, "ca", broker1, 70);
    sim_run_for(w.sim, 11000);
    assert_int_equal(w.reloads, 1);
    assert_true(w.server.env->secure->expires_ms > env_wall_ms(w.server.env) + 69 * DAY_MS);
    send_data();
    sim_run_for(w.sim, 500);
    assert_int_equal(w.server.received_n, DATA_BYTES);
}

TEST(failed_reload_is_logged_once_and_keeps_the_old_files_until_corrected)
{
    connect_to("server");
    int64_t expires_ms = w.server.env->secure->expires_ms;
    issue(&w.server, "other", broker1, 70);
    sim_run_for(w.sim, 35000);
    assert_server_logged("cert.pem fails verification against ca.pem");
    assert_true(w.server.env->secure->has_reload_failed);
    assert_int_equal(w.server.env->secure->expires_ms, expires_ms);
    assert_int_equal(w.server.end, STATUS_OK);
    issue(&w.server, "ca", broker1, 70);
    sim_run_for(w.sim, 11000);
    assert_false(w.server.env->secure->has_reload_failed);
}

TEST(broken_listener_does_not_hold_up_the_renewal_of_the_node_certificate)
{
    connect_to("server");
    strcpy(w.server.settings.listeners[0].files.cert, "absent.pem");
    issue(&w.server, "ca", broker1, 70);
    tls_reload(w.server.tls, &w.server.settings);
    sim_run_for(w.sim, 35000);
    const struct tls_contexts *set = w.server.tls->contexts;
    assert_true(set->cluster.expires_ms > set->listeners[0].expires_ms + 19 * DAY_MS);
    assert_server_logged("listener kafka: absent.pem does not exist");
    assert_true(w.server.env->secure->has_reload_failed);
    assert_int_equal(w.reloads, 1);
    assert_int_equal(w.server.end, STATUS_OK);
}

TEST(broken_node_certificate_does_not_hold_up_the_removal_of_a_client_ca)
{
    connect_to("server");
    strcpy(w.server.settings.cluster.cert, "absent.pem");
    strcpy(w.server.settings.listeners[0].files.ca, "other.pem");
    w.server.settings.mode = SECURE_ACCEPT;
    tls_reload(w.server.tls, &w.server.settings);
    assert_disconnected("no longer trusted");
    assert_int_equal(w.server.env->secure->mode, SECURE_REQUIRE);
}

TEST(expired_node_certificate_does_not_stop_a_node_that_dials_plaintext)
{
    w.server.settings.mode = SECURE_ACCEPT;
    sim_wall_jump(w.sim, 60 * DAY_MS);
    assert_int_equal(open_tls(&w.server, NULL), STATUS_OK);
    assert_server_logged("listener=control reason=\"the certificate in cert.pem expired");
}

TEST(connection_ends_when_its_ca_expires)
{
    connect_to("server");
    struct tls_stream *s = (struct tls_stream *)w.server.stream->codec;
    s->verification.expires_ms = INT64_MAX; /* tls_issue never outlasts the CA, but others do */
    sim_wall_jump(w.sim, 101 * DAY_MS);
    assert_disconnected("CA has expired");
}

static void count_key_update(int is_sent, int version, int type, const void *bytes, size_t n,
                             SSL *ssl, void *count)
{
    *(int *)count +=
        !is_sent && type == SSL3_RT_HANDSHAKE && *(const uint8_t *)bytes == SSL3_MT_KEY_UPDATE;
}

TEST(worn_key_is_updated_once_and_the_data_arrives)
{
    static int updates;
    connect_to("server");
    SSL *receiver = ((struct tls_stream *)w.server.stream->codec)->ssl;
    SSL_set_msg_callback(receiver, count_key_update);
    SSL_set_msg_callback_arg(receiver, &updates);
    ((struct tls_stream *)w.client.stream->codec)->records_sent = TLS_RECORDS_PER_KEY - 3;
    const uint8_t *data = send_data();
    sim_run_for(w.sim, 500);
    assert_int_equal(updates, 1);
    assert_memory_equal(w.server.received, data, DATA_BYTES);
}

static void assert_start_fails(const char *text)
{
    struct err err;
    assert_int_equal(open_tls(&w.server, &err), STATUS_INVALID);
    if (strstr(err.text, text) == NULL) fail_msg("'%s' is not in: %s", text, err.text);
}

TEST(unusable_files_are_reported_with_file_and_cause)
{
    struct tls_settings *s = &w.server.settings;
    strcpy(s->listeners[0].files.key, "ca.key");
    assert_start_fails(
        "listener kafka: the key in ca.key does not belong to the certificate in cert.pem");
    s->self.node_id = 2;
    assert_start_fails(
        "cert.pem is not that of broker 2 (URI spiffe://flotilla/broker/2): it names broker 1");
    sim_wall_jump(w.sim, 60 * DAY_MS);
    assert_start_fails("the certificate in cert.pem expired at 2026-02-20");
    sim_wall_jump(w.sim, -61 * DAY_MS);
    assert_start_fails("cert.pem is not valid before");
    strcpy(s->cluster.key, "cert.pem");
    assert_start_fails("cert.pem contains no private key");
    strcpy(s->groups, "P-257");
    assert_start_fails("tls.groups");
    strcpy(s->cluster.ca, "key.pem");
    assert_start_fails("key.pem contains no certificate");
    strcpy(s->cluster.ca, "absent.pem");
    assert_start_fails("absent.pem does not exist");
}

TEST_FIXTURE(set_up, tear_down)
