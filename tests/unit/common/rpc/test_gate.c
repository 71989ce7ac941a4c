#include "common/rpc/login.h"
#include "common/security/access_rows.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/rpc/secured.h"

static const char *const USERS[] = { "a,b=c", "alice", "bob" };
static const uint8_t RANDOM[SCRAM_RANDOM_BYTES] = { 7 };

static int setup_with(void **state, int64_t session_ms_max)
{
    struct world *w = *state = world_new(1, session_ms_max);
    set_users(w, USERS, 3, PASSWORD);
    connect_to(w, SASL_PORT);
    return 0;
}

static int setup(void **state)
{
    return setup_with(state, 0);
}

static int setup_short_sessions(void **state)
{
    return setup_with(state, 5000);
}

/* Runs the exchange up to the client's proof, which is then in x->reply. */
static struct slice scram_challenge(struct world *w, struct scram_exchange *x,
                                    enum scram_mechanism mechanism, const char *user,
                                    const char *password)
{
    assert_int_equal(handshake(w, scram_mechanism_name(mechanism), 1), KAFKA_NONE);
    scram_client_begin(x, slice_of_text(user), RANDOM);
    struct sasl_authenticate_response first = authenticate(w, x->reply);
    assert_int_equal(first.error_code, KAFKA_NONE);
    assert_null(scram_client_prove(x, mechanism, slice_of_text(password), first.auth_bytes));
    return arena_slice(&w->arena, first.auth_bytes);
}

static struct sasl_authenticate_response present_token(struct world *w, const char *id,
                                                       const char *token)
{
    char message[128];
    snprintf(message, sizeof message, "n,%s,\1auth=Bearer %s\1\1", id, token);
    assert_int_equal(handshake(w, "OAUTHBEARER", 1), KAFKA_NONE);
    return authenticate(w, slice_of_text(message));
}

static void assert_rejected(struct world *w, struct sasl_authenticate_response response)
{
    assert_int_equal(response.error_code, KAFKA_SASL_AUTHENTICATION_FAILED);
    assert_true(
        slice_equal_text(response.error_message, "Authentication failed: invalid credentials"));
    assert_int_equal(response.auth_bytes.n, 0);
    assert_true(is_disconnected(w));
}

/* ---- mechanisms ---- */

TEST(scram_authenticates_both_sides_with_either_hash)
{
    struct world *w = *state;
    struct scram_exchange x;
    for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
        connect_to(w, SASL_PORT);
        scram_challenge(w, &x, m, "a,b=c", PASSWORD);
        struct sasl_authenticate_response last = authenticate(w, x.reply);
        assert_null(scram_client_verify(&x, last.auth_bytes));
        assert_int_equal(last.session_lifetime_ms, 0);
        assert_string_equal(who_am_i(w), "User:a,b=c");
    }
    assert_true(
        metric(w, "authentications_total{mechanism=\"SCRAM-SHA-512\",outcome=\"success\"}") == 1);
}

TEST(wrong_password_is_rejected_after_a_delay)
{
    struct world *w = *state;
    struct scram_exchange x;
    scram_challenge(w, &x, SCRAM_SHA_256, "alice", "guess");
    uint64_t sent_ms = sim_now_ms(w->sim);
    struct sasl_authenticate_response response = authenticate(w, x.reply);
    assert_true(sim_now_ms(w->sim) - sent_ms >= 100);
    assert_rejected(w, response);
    assert_non_null(sim_process_trace_find(w->server, "login of alice failed: the password is"));
    connect_to(w, SASL_PORT);
    assert_rejected(w, log_in(w, "alice", "guess"));
}

TEST(replayed_scram_exchange_is_rejected)
{
    struct world *w = *state;
    struct scram_exchange recorded, again;
    scram_challenge(w, &recorded, SCRAM_SHA_256, "alice", PASSWORD);
    assert_int_equal(authenticate(w, recorded.reply).error_code, KAFKA_NONE);
    connect_to(w, SASL_PORT);
    scram_challenge(w, &again, SCRAM_SHA_256, "alice", PASSWORD);
    assert_rejected(w, authenticate(w, recorded.reply));
}

static const char *salt_of(struct world *w, const char *user)
{
    struct scram_exchange x;
    connect_to(w, SASL_PORT);
    struct slice challenge = scram_challenge(w, &x, SCRAM_SHA_256, user, PASSWORD);
    assert_rejected(w, authenticate(w, x.reply));
    return strstr(arena_text(&w->arena, challenge), ",s=");
}

TEST(unknown_user_gets_a_stable_salt_and_the_same_error)
{
    struct world *w = *state;
    const char *first = salt_of(w, "carol");
    assert_string_equal(salt_of(w, "carol"), first);
    assert_string_not_equal(salt_of(w, "dave"), first);
    connect_to(w, SASL_PORT);
    assert_rejected(w, log_in(w, "carol", PASSWORD));
}

TEST(password_change_during_a_login_rejects_the_old_password)
{
    struct world *w = *state;
    struct scram_exchange x;
    scram_challenge(w, &x, SCRAM_SHA_256, "alice", PASSWORD);
    set_users(w, USERS, 3, "new");
    assert_rejected(w, authenticate(w, x.reply));
}

TEST(remembered_password_needs_no_job_until_it_changes)
{
    struct world *w = *state;
    sim_options(w->sim)->job_us[ENV_JOB_CRYPTO] = (struct sim_range){ 500000, 500000 };
    assert_int_equal(log_in(w, "alice", PASSWORD).error_code, KAFKA_NONE);
    connect_to(w, SASL_PORT);
    uint64_t begun_ms = sim_now_ms(w->sim);
    assert_int_equal(log_in(w, "alice", PASSWORD).error_code, KAFKA_NONE);
    assert_true(sim_now_ms(w->sim) - begun_ms < 100);
    connect_to(w, SASL_PORT);
    assert_rejected(w, log_in(w, "alice", "guess"));
    set_users(w, USERS, 3, "new");
    connect_to(w, SASL_PORT);
    assert_rejected(w, log_in(w, "alice", PASSWORD));
}

TEST(plain_rejects_another_authorization_id)
{
    static const char token[] = "bob\0alice\0" PASSWORD;
    struct world *w = *state;
    assert_int_equal(handshake(w, "PLAIN", 1), KAFKA_NONE);
    assert_rejected(w, authenticate(w, slice_of(token, sizeof token - 1)));
}

TEST(plain_is_not_offered_over_an_unencrypted_network)
{
    struct world *w = *state;
    raw_close(&w->raw);
    sim_run_for(w->sim, 5);
    raw_open(&w->raw, w->remote, "server", SASL_PORT);
    assert_int_equal(handshake(w, "PLAIN", 1), KAFKA_UNSUPPORTED_SASL_MECHANISM);
    assert_true(is_disconnected(w));
}

TEST(listener_that_allows_cleartext_passwords_offers_plain_but_not_tokens)
{
    enum { CLEARTEXT_PORT = 9095 };
    struct world *w = *state;
    struct service_listener_opts opts = { .name = "cleartext",
                                          .kind = LISTENER_KAFKA,
                                          .at = { "0.0.0.0", CLEARTEXT_PORT },
                                          .authentication = AUTH_SASL_BITS,
                                          .allows_cleartext_passwords = true };
    assert_int_equal(service_listen(w->service, &opts, NULL, NULL), STATUS_OK);
    raw_close(&w->raw);
    sim_run_for(w->sim, 5);
    raw_open(&w->raw, w->remote, "server", CLEARTEXT_PORT);
    assert_int_equal(log_in(w, "alice", PASSWORD).error_code, KAFKA_NONE);
    raw_close(&w->raw);
    sim_run_for(w->sim, 5);
    raw_open(&w->raw, w->remote, "server", CLEARTEXT_PORT);
    assert_int_equal(handshake(w, "OAUTHBEARER", 1), KAFKA_UNSUPPORTED_SASL_MECHANISM);
}

TEST(stored_user_with_a_reserved_name_cannot_log_in)
{
    static const char *const names[] = { "*", "ANONYMOUS" };
    struct world *w = *state;
    set_users(w, names, 2, PASSWORD);
    for (size_t i = 0; i < 2; i++) {
        connect_to(w, SASL_PORT);
        assert_rejected(w, log_in(w, names[i], PASSWORD));
    }
}

TEST(version_0_exchanges_bare_tokens_of_any_size)
{
    struct world *w = *state;
    set_users(w, USERS + 2, 1, "x");
    assert_int_equal(handshake(w, "PLAIN", 0), KAFKA_NONE);
    send_frame(w, slice_of("", 0), plain_token(w, "bob", "x"));
    struct slice reply = await_frame(w);
    assert_true(!slice_is_null(reply) && reply.n == 0);
    assert_string_equal(who_am_i(w), "User:bob");
    connect_to(w, SASL_PORT);
    assert_int_equal(handshake(w, "PLAIN", 0), KAFKA_NONE);
    send_frame(w, slice_of("", 0), slice_of("", 0));
    assert_true(slice_is_null(await_frame(w)));
}

TEST(token_gives_the_principal_and_the_session_lifetime)
{
    struct world *w = *state;
    assert_int_equal(present_token(w, "", "good-carol").session_lifetime_ms, 60000);
    assert_string_equal(who_am_i(w), "User:carol");
    sim_run_for(w->sim, 60000);
    assert_string_equal(who_am_i(w), "disconnected");
    connect_to(w, SASL_PORT);
    assert_rejected(w, present_token(w, "", "bad"));
    connect_to(w, SASL_PORT);
    assert_rejected(w, present_token(w, "a=alice", "good-carol"));
}

static void deliver_key(void *arg)
{
    ((struct world *)arg)->is_key_pending = false;
}

TEST(token_waits_for_its_key_until_the_deadline)
{
    struct world *w = *state;
    w->is_key_pending = true;
    assert_int_equal(present_token(w, "", "good-carol").error_code, DISCONNECTED);
    connect_to(w, SASL_PORT);
    sim_at(w->sim, 2000, deliver_key, w);
    assert_int_equal(present_token(w, "", "good-carol").error_code, KAFKA_NONE);
}

/* ---- sequence ---- */

TEST(only_api_versions_is_served_before_authentication)
{
    struct world *w = *state;
    raw_send(&w->raw, API_API_VERSIONS, 0, "");
    assert_false(slice_is_null(await_frame(w)));
    assert_string_equal(who_am_i(w), "disconnected");
    connect_to(w, SASL_PORT);
    assert_int_equal(handshake(w, "PLAIN", 1), KAFKA_NONE);
    assert_string_equal(who_am_i(w), "disconnected");
    assert_int_equal(w->handled, 1);
}

TEST(wrong_mechanism_or_sequence_gets_its_error_code)
{
    struct world *w = *state;
    assert_int_equal(handshake(w, "GSSAPI", 1), KAFKA_UNSUPPORTED_SASL_MECHANISM);
    assert_true(is_disconnected(w));
    connect_to(w, SASL_PORT);
    assert_int_equal(authenticate(w, plain_token(w, "alice", PASSWORD)).error_code,
                     KAFKA_ILLEGAL_SASL_STATE);
    assert_true(is_disconnected(w));
    connect_to(w, SASL_PORT);
    assert_int_equal(handshake(w, "PLAIN", 1), KAFKA_NONE);
    assert_int_equal(handshake(w, "PLAIN", 1), KAFKA_ILLEGAL_SASL_STATE);
    connect_to(w, OPEN_PORT);
    assert_int_equal(handshake(w, "PLAIN", 1), KAFKA_ILLEGAL_SASL_STATE);
    assert_string_equal(who_am_i(w), "User:ANONYMOUS");
}

TEST(hello_authenticates_a_node_on_the_control_listener)
{
    struct world *w = *state;
    connect_to(w, CONTROL_PORT);
    assert_string_equal(who_am_i(w), "disconnected");
    connect_to(w, CONTROL_PORT);
    raw_send(&w->raw, API_HELLO, 0, "");
    assert_false(slice_is_null(await_frame(w)));
    sim_run_for(w->sim, 11000);
    assert_memory_equal(who_am_i(w), "Node:", 5);
}

TEST_WITH(reauthentication_extends_the_session, setup_short_sessions, teardown)
{
    struct world *w = *state;
    for (int i = 0; i < 3; i++) {
        assert_int_equal(log_in(w, "alice", PASSWORD).session_lifetime_ms, 5000);
        sim_run_for(w->sim, 4000);
        assert_string_equal(who_am_i(w), "User:alice");
    }
    sim_run_for(w->sim, 1000);
    assert_string_equal(who_am_i(w), "disconnected");
    assert_true(metric(w, "sessions_closed_total{reason=\"expired\"}") == 1);
}

TEST_WITH(expired_version_0_session_is_closed, setup_short_sessions, teardown)
{
    struct world *w = *state;
    assert_int_equal(handshake(w, "PLAIN", 0), KAFKA_NONE);
    send_frame(w, slice_of("", 0), plain_token(w, "alice", PASSWORD));
    assert_false(slice_is_null(await_frame(w)));
    assert_string_equal(who_am_i(w), "User:alice");
    sim_run_for(w->sim, 5000);
    assert_string_equal(who_am_i(w), "disconnected");
}

TEST(reauthentication_keeps_principal_and_mechanism_and_is_rate_limited)
{
    struct world *w = *state;
    log_in(w, "alice", PASSWORD);
    assert_rejected(w, log_in(w, "bob", PASSWORD));
    connect_to(w, SASL_PORT);
    log_in(w, "alice", PASSWORD);
    assert_int_equal(handshake(w, "SCRAM-SHA-256", 1), KAFKA_ILLEGAL_SASL_STATE);
    assert_true(is_disconnected(w));
    connect_to(w, SASL_PORT);
    log_in(w, "alice", PASSWORD);
    assert_int_equal(log_in(w, "alice", PASSWORD).error_code, KAFKA_NONE);
    assert_int_equal(handshake(w, "PLAIN", 1), KAFKA_ILLEGAL_SASL_STATE);
}

/* ---- revocation ---- */

TEST(deleting_a_user_closes_only_its_connections)
{
    struct world *w = *state;
    log_in(w, "alice", PASSWORD);
    set_users(w, USERS, 2, PASSWORD);
    assert_string_equal(who_am_i(w), "User:alice");
    set_users(w, USERS, 1, PASSWORD);
    assert_true(is_disconnected(w));
    connect_to(w, SASL_PORT);
    assert_rejected(w, log_in(w, "alice", PASSWORD));
}

static void work_for_minutes(struct world *w, int minutes)
{
    for (int i = 0; i < minutes; i++) {
        assert_string_equal(who_am_i(w), "User:alice");
        sim_run_for(w->sim, 60000);
    }
}

static void log_in_with_sha_256(struct world *w)
{
    struct scram_exchange x;
    scram_challenge(w, &x, SCRAM_SHA_256, "alice", PASSWORD);
    assert_int_equal(authenticate(w, x.reply).error_code, KAFKA_NONE);
}

static void keep_only_sha_512(struct world *w, const char *password, bool is_superseded)
{
    static const uint8_t secret[ACCESS_SECRET_BYTES] = { 1 };
    struct stored_credential row =
        access_credential_to_row(slice_of_text("alice"), credential_of(SCRAM_SHA_512, password));
    row.is_superseded = is_superseded;
    set_tables(w, &(struct access_tables){ .secret = slice_of(secret, sizeof secret),
                                           .credentials = { .at = &row, .n = 1 } });
}

TEST(session_of_a_replaced_password_ends_within_an_hour_of_the_first_change)
{
    struct world *w = *state;
    log_in(w, "alice", PASSWORD);
    set_users(w, USERS, 3, "new");
    work_for_minutes(w, 30);
    set_users(w, USERS, 3, "newer");
    work_for_minutes(w, 25);
    assert_true(is_disconnected(w));
    assert_true(metric(w, "sessions_closed_total{reason=\"revoked\"}") == 1);
}

TEST(session_that_reauthenticates_with_the_new_password_stays_open)
{
    struct world *w = *state;
    log_in(w, "alice", PASSWORD);
    set_users(w, USERS, 3, "new");
    assert_int_equal(log_in(w, "alice", "new").error_code, KAFKA_NONE);
    set_users(w, USERS, 2, "new");
    work_for_minutes(w, 70);
}

TEST(new_password_for_the_other_mechanism_leaves_a_session_the_same_hour)
{
    struct world *w = *state;
    log_in_with_sha_256(w);
    keep_only_sha_512(w, "new", false);
    work_for_minutes(w, 55);
    assert_true(is_disconnected(w));
}

TEST(deletion_ends_a_session_at_once_also_after_a_new_password)
{
    struct world *w = *state;
    log_in_with_sha_256(w);
    keep_only_sha_512(w, PASSWORD, true);
    assert_true(is_disconnected(w));
    set_users(w, USERS, 3, PASSWORD);
    connect_to(w, SASL_PORT);
    log_in_with_sha_256(w);
    set_users(w, USERS, 3, "new");
    set_users(w, USERS, 1, "new");
    assert_true(is_disconnected(w));
}

TEST(session_of_a_token_ends_when_its_own_signing_key_is_withdrawn)
{
    struct world *w = *state;
    present_token(w, "", "good-alice");
    w->withdrawn_key = 'b';
    w->verifier.on_keys_loaded(w->verifier.on_keys_loaded_arg);
    assert_string_equal(who_am_i(w), "User:alice");
    w->withdrawn_key = 'a';
    w->verifier.on_keys_loaded(w->verifier.on_keys_loaded_arg);
    assert_true(is_disconnected(w));
}

TEST(denied_principal_is_disconnected_and_cannot_log_in)
{
    struct world *w = *state;
    present_token(w, "", "good-alice");
    w->denied = "User:alice";
    gate_reload(service_gate(w->service));
    assert_true(is_disconnected(w));
    connect_to(w, SASL_PORT);
    assert_rejected(w, log_in(w, "alice", PASSWORD));
    w->denied = "User:ANONYMOUS";
    connect_to(w, OPEN_PORT);
    assert_true(is_disconnected(w));
    connect_to(w, SASL_PORT);
    assert_int_equal(log_in(w, "alice", PASSWORD).error_code, KAFKA_NONE);
}

TEST(denied_anonymous_client_is_disconnected_from_the_control_listener_but_a_node_is_not)
{
    enum { OPEN_CONTROL_PORT = 9095 };
    struct world *w = *state;
    listen_on(w, LISTENER_CONTROL, OPEN_CONTROL_PORT, 0);
    connect_to(w, OPEN_CONTROL_PORT);
    assert_string_equal(who_am_i(w), "User:ANONYMOUS");
    w->denied = "User:ANONYMOUS";
    gate_reload(service_gate(w->service));
    assert_true(is_disconnected(w));
    connect_to(w, OPEN_CONTROL_PORT);
    assert_string_equal(who_am_i(w), "disconnected");
    connect_to(w, OPEN_CONTROL_PORT);
    gate_reload(service_gate(w->service));
    raw_send(&w->raw, API_HELLO, 0, "");
    assert_false(slice_is_null(await_frame(w)));
    assert_memory_equal(who_am_i(w), "Node:", 5);
}

TEST(without_users_connections_are_closed_without_a_fatal_error)
{
    struct world *w = *state;
    set_tables(w, &(struct access_tables){ .are_credentials_withheld = true });
    assert_int_equal(log_in(w, "alice", PASSWORD).error_code, DISCONNECTED);
    service_set_access(w->service, NULL);
    connect_to(w, SASL_PORT);
    assert_true(is_disconnected(w));
    assert_true(metric(w, "sessions_closed_total{reason=\"unavailable\"}") == 2);
}

/* ---- limits ---- */

TEST(login_deadline_ignores_progress)
{
    struct world *w = *state;
    for (int s = 0; s < 9; s++) {
        raw_send(&w->raw, API_API_VERSIONS, 0, "");
        sim_run_for(w->sim, 1000);
    }
    assert_false(is_disconnected(w));
    sim_run_for(w->sim, 1000);
    assert_true(is_disconnected(w));
}

/* A handshake that takes six seconds and leaves the stream as it is. */
struct slow_handshake {
    struct secure secure; /* first */
    struct env *env;
    struct env_timer timer;
    struct secure_handshake *request;
    struct env_stream *stream;
};

static bool has_every_listener(const struct secure *s, const char *listener)
{
    return true;
}

static void on_slow_handshake_over(struct env_timer *t)
{
    struct slow_handshake *slow = CONTAINER_OF(t, struct slow_handshake, timer);
    slow->request->cb(slow->request, slow->stream);
}

static void accept_slowly(struct secure *s, struct secure_handshake *h,
                          struct env_stream *take_stream)
{
    struct slow_handshake *slow = (struct slow_handshake *)s;
    slow->request = h;
    slow->stream = take_stream;
    env_timer_start(slow->env, &slow->timer, 6000, on_slow_handshake_over);
}

TEST(login_deadline_includes_the_tls_handshake)
{
    static const struct secure_ops ops = { .has_listener = has_every_listener,
                                           .accept = accept_slowly };
    struct world *w = *state;
    struct slow_handshake slow = { .secure.ops = &ops, .env = w->env };
    sim_run_for(w->sim, 100);
    w->env->secure = &slow.secure;
    connect_to(w, SASL_PORT);
    sim_run_for(w->sim, 9000);
    w->env->secure = NULL;
    assert_false(is_disconnected(w));
    sim_run_for(w->sim, 1100);
    assert_true(is_disconnected(w));
}

TEST(frame_limit_rises_at_authentication)
{
    static char large[(64 << 10) + 1];
    struct world *w = *state;
    memset(large, 'x', sizeof large - 1);
    raw_send(&w->raw, API_API_VERSIONS, 0, large);
    assert_true(slice_is_null(await_frame(w)));
    connect_to(w, SASL_PORT);
    log_in(w, "alice", PASSWORD);
    raw_send(&w->raw, API_PRODUCE, 3, large);
    assert_false(slice_is_null(await_frame(w)));
}

TEST(announced_length_takes_no_memory_before_authentication)
{
    struct world *w = *state;
    raw_send_bytes(&w->raw, "\0\0\xff\xff\0\x24", 6);
    sim_run_for(w->sim, 20);
    assert_true(metric(w, "unauthenticated_memory_bytes") == 4096);
    assert_int_equal(w->account.used_bytes, 0);
}

static void on_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream)
{
    assert_int_equal(result, STATUS_OK); /* the stream ends with the simulation */
}

static void fill_listener_from_the_remote_address(struct world *w)
{
    static struct env_dial crowd[1024];
    raw_close(&w->raw);
    sim_run_for(w->sim, 5);
    for (size_t i = 0; i < sizeof crowd / sizeof *crowd; i++) {
        crowd[i] =
            (struct env_dial){ .to = { "server", SASL_PORT }, .timeout_ms = 500, .cb = on_dialed };
        env_dial_start(sim_process_env(w->remote), &crowd[i]);
    }
    sim_run_for(w->sim, 200);
}

TEST(full_listener_evicts_a_silent_login_or_refuses_the_newcomer)
{
    struct world *w = *state;
    fill_listener_from_the_remote_address(w);
    raw_open(&w->raw, w->remote, "server", SASL_PORT);
    assert_true(is_disconnected(w));
    assert_true(metric(w, "unauthenticated_connections") == 1024);
    raw_close(&w->raw);
    sim_run_for(w->sim, 1000);
    raw_open(&w->raw, w->remote, "server", SASL_PORT);
    assert_int_equal(handshake(w, "SCRAM-SHA-256", 1), KAFKA_NONE);
    assert_true(metric(w, "unauthenticated_connections") == 1024);
    connect_to(w, OPEN_PORT);
    sim_process_crash(w->remote, SIM_KILL);
}

TEST(one_address_cannot_hold_all_pending_logins)
{
    struct world *w = *state;
    fill_listener_from_the_remote_address(w);
    connect_to(w, SASL_PORT);
    assert_int_equal(log_in(w, "alice", PASSWORD).error_code, KAFKA_NONE);
    assert_true(metric(w, "unauthenticated_connections") == 1023);
    sim_process_crash(w->remote, SIM_KILL);
}

static uint64_t login_ms(struct world *w, const char *user, const char *password)
{
    connect_to(w, SASL_PORT);
    uint64_t begun_ms = sim_now_ms(w->sim);
    bool is_accepted = log_in(w, user, password).error_code == KAFKA_NONE;
    assert_int_equal(is_accepted, strcmp(password, PASSWORD) == 0);
    return sim_now_ms(w->sim) - begun_ms;
}

TEST(ten_wrong_passwords_delay_an_address_for_a_minute)
{
    struct world *w = *state;
    for (int i = 0; i < 10; i++)
        assert_true(login_ms(w, arena_printf(&w->arena, "user%d", i), "guess") < 1000);
    assert_true(login_ms(w, "alice", PASSWORD) >= 1000);
    sim_run_for(w->sim, 60000);
    assert_true(login_ms(w, "bob", "guess") < 1000);
}

TEST(a_user_of_a_delayed_address_is_spared_until_its_own_password_is_guessed)
{
    struct world *w = *state;
    login_ms(w, "alice", PASSWORD);
    for (int i = 0; i < 12; i++) login_ms(w, "alice", "outdated");
    assert_true(login_ms(w, "alice", PASSWORD) < 100);
    struct scram_exchange x;
    connect_to(w, SASL_PORT);
    uint64_t begun_ms = sim_now_ms(w->sim);
    scram_challenge(w, &x, SCRAM_SHA_256, "alice", PASSWORD);
    assert_true(sim_now_ms(w->sim) - begun_ms < 100);
    for (int i = 0; i < 10; i++)
        assert_true(login_ms(w, "alice", arena_printf(&w->arena, "guess%d", i)) >= 1000);
    assert_true(login_ms(w, "alice", PASSWORD) >= 1000);
}

TEST(tokens_neither_cause_nor_suffer_a_delay)
{
    struct world *w = *state;
    for (int i = 0; i < 10; i++) {
        connect_to(w, SASL_PORT);
        assert_rejected(w, present_token(w, "", "bad"));
    }
    for (int i = 0; i < 10; i++) assert_true(login_ms(w, "bob", "guess") < 1000);
    connect_to(w, SASL_PORT);
    uint64_t begun_ms = sim_now_ms(w->sim);
    assert_int_equal(present_token(w, "", "good-alice").error_code, KAFKA_NONE);
    assert_true(sim_now_ms(w->sim) - begun_ms < 100);
}

/* The teardown looks for the password in the log. */
TEST(malformed_frames_with_a_password_are_not_logged)
{
    struct world *w = *state;
    send_frame(w, slice_of("", 0), plain_token(w, "alice", PASSWORD));
    assert_true(is_disconnected(w));
    connect_to(w, OPEN_PORT);
    raw_send(&w->raw, API_SASL_AUTHENTICATE, 1, PASSWORD);
    assert_true(is_disconnected(w));
    assert_int_equal(sim_process_trace_count(w->server, "bad input"), 2);
}

TEST(service_closes_while_a_password_is_being_checked)
{
    struct world *w = *state;
    sim_options(w->sim)->job_us[ENV_JOB_CRYPTO] = (struct sim_range){ 500000, 500000 };
    assert_int_equal(handshake(w, "PLAIN", 0), KAFKA_NONE);
    send_frame(w, slice_of("", 0), plain_token(w, "alice", PASSWORD));
    sim_run_for(w->sim, 20);
    assert_int_equal(service_requests(w->service), 1);
}

/* ---- randomized ---- */

/* Only alice's password is ever sent correctly. */
static void check_caller(struct world *w, const struct request *r)
{
    assert_string_equal(principal_text(&r->principal), "User:alice");
    assert_non_null(access_credential(w->access, slice_of_text("alice"), SCRAM_SHA_256));
    assert_null(w->denied);
}

/* Sends a whole login and a request without waiting for any response. */
static void send_login(struct world *w)
{
    bool is_bare = sim_random(w->sim, 2) == 0, is_honest = sim_random(w->sim, 4) > 0;
    struct slice token =
        plain_token(w, is_honest ? "alice" : "bob", is_honest ? PASSWORD : "guess");
    const uint8_t choice[] = { 0, API_SASL_HANDSHAKE, 0, !is_bare, 0, 0, 0, 1, 0, 0, 0, 5 };
    const uint8_t header[] = { 0, API_SASL_AUTHENTICATE, 0, 1, 0, 0, 0, 2, 0, 0, 0, 0,
                               0, (uint8_t)token.n };
    send_frame(w, slice_of(choice, sizeof choice), slice_of_text("PLAIN"));
    send_frame(w, slice_of(header, is_bare ? 0 : sizeof header), token);
    raw_send(&w->raw, API_METADATA, 1, "");
}

static void take_random_step(struct world *w)
{
    uint64_t action = sim_random(w->sim, 20);
    if (w->raw.has_ended || w->raw.writes_n > RAW_WRITES_MAX / 2 || action == 0) {
        connect_to(w, SASL_PORT);
        send_login(w);
    } else if (action == 1) {
        set_users(w, USERS, sim_random(w->sim, 3) == 0 ? 1 : 3, PASSWORD);
    } else if (action == 2) {
        w->denied = sim_random(w->sim, 3) == 0 ? "User:alice" : NULL;
        gate_reload(service_gate(w->service));
    } else if (action == 3) {
        sim_process_stall(w->server, sim_random(w->sim, 3000));
    } else if (action == 4) {
        send_login(w);
    } else {
        raw_send(&w->raw, API_METADATA, 1, "");
    }
    sim_run_for(w->sim, sim_random(w->sim, 4) == 0 ? sim_random(w->sim, 1500) : 1);
}

static void run_random_logins(void *arg, uint64_t seed)
{
    struct world *w = world_new(seed, 3000);
    sim_options(w->sim)->job_us[ENV_JOB_CRYPTO] = (struct sim_range){ 0, 400000 };
    w->on_handled = check_caller;
    set_users(w, USERS, 3, PASSWORD);
    connect_to(w, SASL_PORT);
    for (int i = 0; i < 200; i++) take_random_step(w);
    sim_run_for(w->sim, 3000);
    *(size_t *)arg += w->handled;
    teardown((void **)&w);
}

TEST_WITH(no_request_of_an_unproved_deleted_or_denied_user_reaches_a_handler, NULL, NULL)
{
    size_t handled = 0;
    sim_for_seeds(1, 4, run_random_logins, &handled);
    assert_true(handled > 0);
}

/* ---- the CLI's side ---- */

static void on_link_closed(void *arg)
{
    login_free(arg);
}

static bool link_comes_up(struct world *w, uint16_t port, struct credentials *credentials)
{
    struct env *env = sim_process_env(w->remote);
    struct login *login = login_new(env, credentials);
    struct link *k = link_new(&(struct link_opts){ .env = env,
                                                   .name = "server",
                                                   .to = { "server", port },
                                                   .events = &login_link_events,
                                                   .owner = login });
    sim_run_for(w->sim, 2000);
    bool is_up = link_is_up(k);
    link_close(k, on_link_closed, login);
    sim_run_for(w->sim, 20);
    return is_up;
}

TEST(login_switches_to_the_offered_hash_and_sends_a_wrong_password_once)
{
    struct world *w = *state;
    struct credentials c = { .user = slice_of_text("alice"),
                             .password = slice_of_text(PASSWORD),
                             .mechanism = SCRAM_SHA_512,
                             .may_switch_mechanism = true };
    assert_true(link_comes_up(w, OPEN_PORT, &c));
    assert_true(link_comes_up(w, CONTROL_PORT, &c));
    assert_int_equal(c.mechanism, SCRAM_SHA_256);
    c.password = slice_of_text("guess");
    assert_false(link_comes_up(w, CONTROL_PORT, &c));
    assert_non_null(strstr(c.rejection.text, "the user or the password is wrong"));
    assert_true(
        metric(w, "authentications_total{mechanism=\"SCRAM-SHA-256\",outcome=\"failure\"}") == 1);
}

TEST_FIXTURE(setup, teardown)
