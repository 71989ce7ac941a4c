/* A connection to one broker of the source is made when an attempt waits for it:
 *
 * 1. The link connects, with TLS if the source uses it.
 * 2. ApiVersions tells which versions the broker has, and whether it is a Flotilla.
 * 3. The client logs in, if the source has a user or a token.
 * 4. Metadata tells the cluster id, because an address can pass to another cluster at any time.
 * 5. The link is up, and the waiting attempts are sent.
 *
 * A failure fails the waiting attempts, and the connection backs off. Shortly before a SASL session
 * expires, new attempts wait until the link is idle, and it starts again at step 1.
 *
 * A direct client leaves out steps 2 and 4 and the back-off. It re-authenticates on the same
 * connection, because closing that would end a share session. */
#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/kafka_client/client_private.h"
#include "common/security/principal.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "proto/kafka_features.h"

enum {
    BACKOFF_MIN_MS = 100,
    BACKOFF_MAX_MS = 30000,
    PAUSE_MAX_US = 1000000,
    DIAL_MS = 5000,
    HELLO_MS = 15000,
    DIRECT_DIAL_MS = 3000,
    DIRECT_HELLO_MS = 5000,
    SENT_MAX = 64,
    HELLO_ARENA_BYTES = 1 << 20,
    METADATA_VERSION_MIN = 7, /* the first with leader epochs */
};

static uint64_t now_us(const struct kafka_connection *k)
{
    return env_now_us(k->client->env);
}

/* ---- failures ---- */

static enum kafka_client_state state_of(enum status status)
{
    if (status == STATUS_CONFLICT) return KAFKA_CLIENT_OTHER_CLUSTER;
    return status == STATUS_MALFORMED ? KAFKA_CLIENT_INCOMPATIBLE : KAFKA_CLIENT_UNREACHABLE;
}

static void describe(struct kafka_connection *k, struct kafka_failure *failure, enum status status,
                     enum kafka_client_state state, const char *why)
{
    const struct env_address *at = link_address(k->link);
    char address[LIMIT_ADDRESS];
    failure->status = status;
    failure->state = state;
    err_set(&failure->err, "%s: %s", host_port_text(at->host, at->port, address), why);
}

static void back_off(struct kafka_connection *k)
{
    uint32_t random;
    kafka_client_note_failure(k->client, &k->failure);
    if (k->retry_us > now_us(k)) return; /* several requests report the same failure */
    k->backoff_ms = k->backoff_ms == 0 ? BACKOFF_MIN_MS : k->backoff_ms * 2;
    if (k->backoff_ms > BACKOFF_MAX_MS) k->backoff_ms = BACKOFF_MAX_MS;
    env_random(k->client->env, &random, sizeof random);
    k->retry_us = now_us(k) + k->backoff_ms * (750 + random % 251);
}

void kafka_connection_note_failure(struct kafka_connection *k, enum status status, const char *why)
{
    const char *tls_problem = link_tls_problem(k->link);
    if (k->client->is_direct) {
        why = tls_problem != NULL ? tls_problem : login_delay_reason(k->login, status);
        /* UNREACHABLE tells the caller that its request was never sent. */
        describe(k, &k->failure, status == STATUS_NOT_READY ? STATUS_UNREACHABLE : status,
                 KAFKA_CLIENT_UNREACHABLE, why != NULL ? why : status_text(status));
        k->failure.needs_tls = link_needs_tls(k->link);
        const struct credentials *login = k->client->direct_credentials;
        if (status == STATUS_DENIED && login != NULL && login->rejection.text[0] != '\0')
            k->failure.err = login->rejection;
        return;
    }
    if (why == NULL && status == STATUS_NOT_FOUND) why = "the host name cannot be resolved";
    if (why == NULL && status == STATUS_MALFORMED) why = "the response is not valid Kafka protocol";
    if (why == NULL && status == STATUS_TOO_BIG) why = "the response is too large";
    /* A rejection comes with an alert. A broker that only closes the connection may have crashed. */
    bool is_cut_off = status == STATUS_CLOSED && !k->is_secured;
    if (tls_problem != NULL && is_cut_off && why == NULL) why = tls_problem;
    if (tls_problem != NULL && !is_cut_off && status != STATUS_TIMED_OUT)
        describe(k, &k->failure, STATUS_DENIED, KAFKA_CLIENT_TLS_FAILED, tls_problem);
    else
        describe(k, &k->failure, status, state_of(status), why != NULL ? why : status_text(status));
    back_off(k);
}

void kafka_connection_note_response(struct kafka_connection *k)
{
    k->is_silent = false;
    k->backoff_ms = k->retry_us = 0;
    kafka_client_note_response(k->client);
}

/* An attempt that fails may choose this connection again, so those that wait are set aside first. */
static void fail_waiting(struct kafka_connection *k)
{
    struct list failed;
    list_init(&failed);
    list_splice_back(&failed, &k->waiting);
    while (!list_is_empty(&failed))
        kafka_attempt_fail(LIST_ENTRY(failed.next, struct kafka_attempt, waiting_node),
                           &k->failure);
}

/* ---- steps 2 to 4 ---- */

static void reject(struct kafka_connection *k, enum status status, enum kafka_client_state state,
                   const char *why)
{
    describe(k, &k->hello_failure, status, state, why);
    link_reject(k->link, status);
}

/* If the link has failed, on_failed deals with it. */
static bool has_response(struct kafka_connection *k, enum status result)
{
    if (link_state(k->link) != LINK_HELLO) return false;
    if (result != STATUS_OK) link_reject(k->link, result);
    return result == STATUS_OK;
}

static int16_t metadata_version(const struct kafka_connection *k)
{
    return kafka_versions_choose(&k->versions, API_METADATA, METADATA_VERSION_MIN, 0);
}

static void on_metadata(struct call *call, enum status result, struct reader *body)
{
    struct kafka_connection *k = CONTAINER_OF(call, struct kafka_connection, hello);
    struct metadata_response response;
    struct arena arena;
    struct err err;
    if (result == STATUS_CLOSED && k->login == NULL && link_tls_problem(k->link) == NULL &&
        kafka_client_version(k->client, API_METADATA) < 0)
        describe(k, &k->hello_failure, STATUS_DENIED, KAFKA_CLIENT_LOGIN_FAILED,
                 "the broker closed the connection at the first request, so it probably requires "
                 "a user and a password, or a token");
    if (!has_response(k, result)) return;
    arena_init(&arena, HELLO_ARENA_BYTES);
    metadata_response_decode(body, metadata_version(k), &arena, &response);
    response.topics.n = 0; /* none was asked for */
    if (!reader_ok(body)) {
        link_reject(k->link, STATUS_MALFORMED);
    } else {
        enum status s = kafka_metadata_apply(&k->client->metadata, &response,
                                             KAFKA_METADATA_SOME_TOPICS, now_us(k), &err);
        if (s == STATUS_OK)
            link_accept(k->link);
        else
            reject(k, s, state_of(s), err.text);
    }
    arena_close(&arena);
}

static void ask_for_cluster_id(struct kafka_connection *k)
{
    struct writer w;
    call_begin(&k->hello, k->link, API_METADATA, metadata_version(k), &w);
    metadata_request_encode(&w, metadata_version(k), &(struct metadata_request){ 0 });
    call_send_hello(&k->hello, &w, on_metadata);
}

static void on_logged_in(void *arg)
{
    struct kafka_connection *k = arg;
    k->client->mechanism = k->credentials.mechanism;
    ask_for_cluster_id(k);
}

static void log_in(struct kafka_connection *k)
{
    if (!k->has_switched_mechanism) k->credentials.mechanism = k->client->mechanism;
    login_start_then(k->login, k->link, on_logged_in, k);
}

static void note_versions(struct kafka_connection *k, const struct api_versions_response *response)
{
    for (size_t i = 0; i < API_COUNT; i++) k->versions.of[i].max = -1;
    k->versions.is_flotilla = kafka_features_are_flotillas(response);
    for (uint32_t i = 0; i < response->api_keys.n; i++) {
        const struct api *ours = api_find(response->api_keys.at[i].key);
        if (ours == NULL) continue;
        k->versions.of[ours - api_table].min = response->api_keys.at[i].version_min;
        k->versions.of[ours - api_table].max = response->api_keys.at[i].version_max;
    }
}

static void reject_versions(struct kafka_connection *k)
{
    int offered = k->versions.of[api_find(API_METADATA) - api_table].max;
    struct err why = { "it offers no Metadata request, so it is probably a controller's listener" };
    if (offered >= 0)
        err_set(
            &why,
            "it offers Metadata only up to version %d, like Azure Event Hubs or an old Kafka, but a mirror needs the requests of Kafka 2.4; copy from it with MirrorMaker 2",
            offered);
    reject(k, STATUS_UNSUPPORTED_VERSION, KAFKA_CLIENT_INCOMPATIBLE, why.text);
}

static void ask_for_versions(struct kafka_connection *k, int16_t version);

static void on_versions(struct call *call, enum status result, struct reader *body)
{
    struct kafka_connection *k = CONTAINER_OF(call, struct kafka_connection, hello);
    struct api_versions_response response;
    struct arena arena;
    if (!has_response(k, result)) return;
    struct reader start = *body;
    if (call->header.api_version > 0 && read_int16(&start) == KAFKA_UNSUPPORTED_VERSION) {
        ask_for_versions(k, 0);
        return;
    }
    arena_init(&arena, HELLO_ARENA_BYTES);
    api_versions_response_decode(body, call->header.api_version, &arena, &response);
    if (reader_ok(body)) note_versions(k, &response);
    arena_close(&arena);
    if (!reader_ok(body) || response.error_code != KAFKA_NONE)
        link_reject(k->link, STATUS_MALFORMED);
    else if (metadata_version(k) < 0)
        reject_versions(k);
    else if (k->login != NULL)
        log_in(k);
    else
        ask_for_cluster_id(k);
}

static void ask_for_versions(struct kafka_connection *k, int16_t version)
{
    struct api_versions_request request = kafka_features_request();
    struct writer w;
    call_begin(&k->hello, k->link, API_API_VERSIONS, version, &w);
    api_versions_request_encode(&w, version, &request);
    call_send_hello(&k->hello, &w, on_versions);
}

/* ---- the link's events ---- */

static void on_connected(void *owner, struct link *link)
{
    struct kafka_connection *k = owner;
    k->is_secured = true;
    if (!k->client->is_direct)
        ask_for_versions(k, KAFKA_FEATURES_API_VERSION);
    else if (k->login != NULL)
        login_start(k->login, link);
    else
        link_accept(link);
}

static void send_waiting(struct kafka_connection *k)
{
    while (k->sent_n < SENT_MAX && !list_is_empty(&k->waiting))
        kafka_attempt_send(LIST_ENTRY(k->waiting.next, struct kafka_attempt, waiting_node));
}

static void on_up(void *owner, struct link *link)
{
    struct kafka_connection *k = owner;
    k->is_up = true;
    k->is_silent = k->has_switched_mechanism = false;
    k->first_rejection.text[0] = '\0';
    k->client->versions = k->versions;
    kafka_client_note_response(k->client);
    send_waiting(k); /* however short the session is */
}

static void on_down(void *owner, struct link *link, enum status why)
{
    struct kafka_connection *k = owner;
    k->is_up = false;
    kafka_connection_wake(k);
}

/* Returns true if the other SCRAM mechanism is to be tried. A broker that offers both cannot tell
 * which of them the user has. */
static bool note_rejected_login(struct kafka_connection *k)
{
    struct slice said = login_server_message(k->login);
    char text[256];
    struct err err = k->credentials.rejection;
    k->credentials.rejection.text[0] = '\0';
    if (said.n > 0) {
        err_set(&k->first_rejection, "%s; the source says: %s", err.text,
                kafka_source_text(said, text, sizeof text));
    }
    if (k->client->source->mechanism.n == 0 && !k->has_switched_mechanism) {
        k->has_switched_mechanism = true;
        k->credentials.mechanism =
            k->credentials.mechanism == SCRAM_SHA_256 ? SCRAM_SHA_512 : SCRAM_SHA_256;
        return true;
    }
    k->hello_failure = (struct kafka_failure){
        .status = STATUS_DENIED,
        .state = KAFKA_CLIENT_LOGIN_FAILED,
        .err = k->first_rejection.text[0] != '\0' ? k->first_rejection : err,
    };
    return false;
}

static void on_failed(void *owner, struct link *link, enum status why)
{
    struct kafka_connection *k = owner;
    if (why == STATUS_CANCELED ||
        (k->credentials.rejection.text[0] != '\0' && note_rejected_login(k))) {
        kafka_connection_wake(k);
        return;
    }
    const char *delay = why == STATUS_NOT_READY ? login_delay_reason(k->login, why) : NULL;
    if (delay != NULL && !k->client->is_direct) {
        /* The attempts keep waiting for as long as the back-off is within PAUSE_MAX_US. */
        describe(k, &k->failure, STATUS_DENIED, KAFKA_CLIENT_LOGIN_FAILED, delay);
        back_off(k);
        kafka_connection_wake(k);
        return;
    }
    if (k->hello_failure.status != STATUS_OK) {
        k->failure = k->hello_failure;
        back_off(k);
    } else {
        bool may_need_tls = why == STATUS_CLOSED && !k->client->source->uses_tls;
        kafka_connection_note_failure(
            k, why, may_need_tls ? "the broker closed the connection; it may require TLS" : NULL);
    }
    k->hello_failure.status = STATUS_OK;
    k->has_switched_mechanism = false;
    k->first_rejection.text[0] = '\0';
    fail_waiting(k);
}

/* ---- the turn ---- */

static void on_pause_over(struct env_timer *timer)
{
    struct kafka_connection *k = CONTAINER_OF(timer, struct kafka_connection, pause);
    if (link_state(k->link) == LINK_DOWN && k->retry_us > now_us(k)) fail_waiting(k);
    kafka_connection_wake(k);
}

static void connect_or_pause(struct kafka_connection *k)
{
    if (k->retry_us <= now_us(k)) {
        env_timer_stop(k->client->env, &k->pause);
        k->is_secured = false;
        link_redial_now(k->link);
    } else if (!env_timer_is_running(&k->pause)) {
        uint64_t left_us = k->retry_us - now_us(k);
        env_timer_start_us(k->client->env, &k->pause,
                           left_us < PAUSE_MAX_US ? left_us : PAUSE_MAX_US, on_pause_over);
    }
}

static void on_renewed(void *arg)
{
    send_waiting(arg);
}

static void on_turn(struct env_deferred *d)
{
    struct kafka_connection *k = CONTAINER_OF(d, struct kafka_connection, turn);
    if (list_is_empty(&k->waiting)) return;
    if (link_state(k->link) == LINK_DOWN) {
        connect_or_pause(k);
    } else if (k->is_up && link_is_up(k->link)) {
        if (!login_is_due(k->login))
            send_waiting(k);
        else if (k->sent_n == 0 && k->client->is_direct)
            login_renew(k->login, on_renewed, k);
        else if (k->sent_n == 0)
            link_cut(k->link);
    }
}

void kafka_connection_wake(struct kafka_connection *k)
{
    env_defer(k->client->env, &k->turn, on_turn);
}

/* ---- life ---- */

struct kafka_connection *kafka_connection_new(struct kafka_client *c, const struct kafka_node *node,
                                              bool is_for_long_polls)
{
    static const struct link_events events = {
        .on_connected = on_connected, .on_up = on_up, .on_down = on_down, .on_failed = on_failed
    };
    char name[LIMIT_ADDRESS];
    struct kafka_connection *k = calloc(1, sizeof *k);
    ASSERT(k != NULL);
    k->client = c;
    k->node_id = node->node_id;
    k->is_for_long_polls = is_for_long_polls;
    list_init(&k->waiting);
    list_init(&k->node);
    list_push_back(&c->connections, &k->node);
    k->credentials = (struct credentials){
        .user = c->source->user,
        .password = c->source->password,
        .uses_plain = auth_method_of(c->source->mechanism) == AUTH_PLAIN,
        .token = c->token,
    };
    if (c->is_direct)
        k->login = login_new(c->env, c->direct_credentials);
    else if (c->source->user.n > 0 || c->token != NULL)
        k->login = login_new(c->env, &k->credentials);
    k->link = link_new(&(struct link_opts){
        .env = c->env,
        .account = c->account,
        .name = host_port_text(node->address.host, node->address.port, name),
        .to = node->address,
        .events = &events,
        .owner = k,
        .mode = LINK_ON_DEMAND,
        .peer = c->peer,
        .profile = c->source->uses_tls ? &c->profile : NULL,
        .dial_ms = c->is_direct ? DIRECT_DIAL_MS : DIAL_MS,
        .hello_ms = c->is_direct ? DIRECT_HELLO_MS : HELLO_MS,
        .frame_bytes_max = KAFKA_RESPONSE_BYTES_MAX,
    });
    return k;
}

static void on_login_closed(void *arg)
{
    struct kafka_connection *k = arg;
    struct kafka_client *c = k->client;
    env_timer_stop(c->env, &k->pause);
    env_defer_cancel(&k->turn);
    free(k);
    c->closing_connections--;
    kafka_client_check_closed(c);
}

static void on_link_closed(void *arg)
{
    login_close(((struct kafka_connection *)arg)->login, on_login_closed, arg);
}

void kafka_connection_close(struct kafka_connection *k)
{
    ASSERT(list_is_empty(&k->waiting) && k->sent_n == 0);
    list_remove(&k->node);
    env_timer_stop(k->client->env, &k->pause);
    k->client->closing_connections++;
    link_close(k->link, on_link_closed, k);
}
