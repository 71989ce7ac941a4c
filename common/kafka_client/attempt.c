/* A call takes these steps:
 *
 * 1. If it goes to a coordinator, or to a broker whose address is unknown, it first asks any broker,
 *    by steps 2 to 4.
 * 2. It waits for a connection.
 * 3. The request is encoded in the highest version that this connection has, and sent.
 * 4. The response is decoded and handed to the caller.
 *
 * After a failure, a request to any broker continues at step 2 with the next one. That is safe
 * because nothing is ever written to the source. Other calls end. */
#include "common/base/assert.h"
#include "common/kafka_client/client_private.h"
#include "common/net/link_progress.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "proto/message_type.h"

enum {
    TIMEOUT_DEFAULT_MS = 30000,
    /* After a failure that took no time, so that a caller that repeats its call does not spin. */
    PAUSE_MS = 100,
    FIND_COORDINATOR_VERSION_MAX = 3, /* the last with a single key */
    DECODED_BYTES_MAX = 256 << 20,
    TRANSFER_MS_MAX = 3600000, /* the largest response at 23 KiB/s */
    UPLOAD_CHECKS = 8,         /* within one timeout */
};

static struct env *env_of(const struct kafka_attempt *a)
{
    return a->client->env;
}

/* ---- the end ---- */

static void finish(struct kafka_attempt *a, enum status result, void *response)
{
    struct kafka_client *c = a->client;
    struct kafka_call *call = a->call;
    if (result == STATUS_CANCELED)
        err_set(&call->err, "%s", status_text(result));
    else if (result != STATUS_OK)
        call->err = a->failure.err;
    call->needs_tls = result != STATUS_OK && a->failure.needs_tls;
    env_timer_stop(c->env, &a->timer);
    list_remove(&a->waiting_node);
    list_remove(&a->node);
    free(a);
    call->attempt = NULL;
    kafka_client_check_closed(c);
    call->cb(call, result, response);
}

static void on_failure_due(struct env_timer *timer)
{
    struct kafka_attempt *a = CONTAINER_OF(timer, struct kafka_attempt, timer);
    finish(a, a->is_canceled ? STATUS_CANCELED : a->failure.status, NULL);
}

/* The caller has set a->failure.err. */
static void finish_after(struct kafka_attempt *a, enum status result, uint64_t delay_ms)
{
    a->failure.status = result;
    a->waiting_since_us = 0;
    list_remove(&a->waiting_node);
    env_timer_start(env_of(a), &a->timer, delay_ms, on_failure_due);
}

static void on_deadline(struct env_timer *timer)
{
    struct kafka_attempt *a = CONTAINER_OF(timer, struct kafka_attempt, timer);
    struct kafka_connection *k = a->connection;
    if (a->client->is_direct) kafka_connection_note_failure(k, STATUS_TIMED_OUT, NULL);
    if (a->failure.status == STATUS_OK && !k->is_up) a->failure = k->failure;
    const char *delay = login_delay_reason(k->login, STATUS_TIMED_OUT);
    if (a->failure.status == STATUS_OK)
        err_set(&a->failure.err, "%s: %s", link_name(k->link),
                delay != NULL ? delay
                : k->is_up    ? "earlier requests took too long"
                              : "the connection was not made in time");
    finish(a, a->failure.state > KAFKA_CLIENT_UNREACHABLE ? a->failure.status : STATUS_TIMED_OUT,
           NULL);
}

void kafka_call_cancel(struct kafka_call *call)
{
    struct kafka_attempt *a = call->attempt;
    if (a == NULL || a->is_canceled) return;
    a->is_canceled = true;
    if (a->is_sent)
        call_cancel(&a->request);
    else
        finish_after(a, STATUS_CANCELED, 0);
}

/* ---- choosing a connection ---- */

static uint64_t left_us(const struct kafka_attempt *a)
{
    uint64_t now_us = env_now_us(env_of(a));
    return a->deadline_us > now_us ? a->deadline_us - now_us : 0;
}

static void wait_for(struct kafka_attempt *a, struct kafka_connection *k)
{
    a->connection = k;
    a->waiting_since_us = env_now_us(env_of(a));
    a->call->node_id = k->node_id;
    list_push_back(&k->waiting, &a->waiting_node);
    env_timer_start_us(env_of(a), &a->timer, left_us(a), on_deadline);
    kafka_connection_wake(k);
}

static void try_any_broker(struct kafka_attempt *a)
{
    struct kafka_client *c = a->client;
    bool is_long_poll = a->call->is_long_poll && !a->is_looking_up, is_first = a->tries++ == 0;
    struct kafka_connection *k = NULL;
    if (is_first && a->refresh == NULL) k = kafka_client_working_connection(c, is_long_poll);
    if (k == NULL && a->tries <= c->metadata.brokers.n + c->bootstrap_n)
        k = kafka_client_next_connection(c, is_long_poll, is_first);
    if (k != NULL)
        wait_for(a, k);
    else
        finish_after(a, a->failure.status, 0);
}

static void try_broker(struct kafka_attempt *a, const struct kafka_node *node)
{
    a->is_looking_up = false;
    a->failure = (struct kafka_failure){ 0 };
    wait_for(a, kafka_client_connection(a->client, node, a->call->is_long_poll));
}

/* A rejected login explains more than a later broker that is down. */
void kafka_attempt_fail(struct kafka_attempt *a, const struct kafka_failure *failure)
{
    list_remove(&a->waiting_node);
    if (failure->state >= a->failure.state) a->failure = *failure;
    if ((a->is_looking_up || a->call->to.kind == KAFKA_TO_ANY) && left_us(a) > 0)
        try_any_broker(a);
    else
        finish_after(a, a->failure.status, 0);
}

/* ---- responses ---- */

static void on_coordinator(struct kafka_attempt *a, const struct find_coordinator_response *found)
{
    struct kafka_metadata *metadata = &a->client->metadata;
    char group[128], message[200];
    if (found->error_code == KAFKA_NONE &&
        kafka_metadata_add_broker(metadata, found->node_id, found->host, found->port)) {
        try_broker(a, kafka_metadata_broker(metadata, found->node_id));
        return;
    }
    bool is_denied = found->error_code == KAFKA_GROUP_AUTHORIZATION_FAILED;
    err_set(&a->failure.err, "%s group %s (error %d%s%s)",
            is_denied ? "the source denies Describe on" : "the source has no coordinator for",
            kafka_source_text(a->call->to.group, group, sizeof group), found->error_code,
            found->error_message.n > 0 ? ": " : "",
            kafka_source_text(found->error_message, message, sizeof message));
    finish_after(a, is_denied ? STATUS_DENIED : STATUS_NOT_FOUND, PAUSE_MS);
}

static void on_metadata(struct kafka_attempt *a, struct metadata_response *response)
{
    struct kafka_client *c = a->client;
    bool has_all = a->refresh != NULL && a->refresh->wants_all_topics;
    struct err err;
    enum status s =
        kafka_metadata_apply(&c->metadata, response,
                             has_all ? KAFKA_METADATA_ALL_TOPICS : KAFKA_METADATA_SOME_TOPICS,
                             a->sent_us, &err);
    if (s != STATUS_OK) {
        link_cut(a->connection->link);
        kafka_connection_note_failure(a->connection, s, err.text);
        kafka_attempt_fail(a, &a->connection->failure);
        return;
    }
    kafka_connection_note_response(a->connection);
    kafka_client_prune(c);
    const struct kafka_node *node = kafka_metadata_broker(&c->metadata, a->call->to.node_id);
    if (!a->is_looking_up) {
        finish(a, STATUS_OK, response);
    } else if (node != NULL) {
        try_broker(a, node);
    } else {
        err_set(&a->failure.err, "the source has no live broker %d", a->call->to.node_id);
        finish_after(a, STATUS_NOT_FOUND, PAUSE_MS);
    }
}

static int16_t api_key_of(const struct kafka_attempt *a)
{
    if (!a->is_looking_up) return a->call->api_key;
    return a->call->to.kind == KAFKA_TO_COORDINATOR ? API_FIND_COORDINATOR : API_METADATA;
}

/* Returns NULL, and fails `body`, if it cannot be decoded. */
static void *decode(const struct kafka_attempt *a, struct reader *body, struct arena *arena)
{
    const struct message_type *type = api_messages_of(api_key_of(a)).response;
    if (!a->is_looking_up && a->call->response_arena != NULL) {
        arena = a->call->response_arena;
        struct slice copy = arena_slice(arena, read_rest(body));
        *body = reader_of(copy);
        if (slice_is_null(copy)) reader_fail(body, STATUS_TOO_BIG);
    }
    void *response = arena_alloc(arena, type->size_bytes);
    if (response == NULL) reader_fail(body, STATUS_TOO_BIG);
    if (reader_ok(body)) type->decode(body, a->call->version, arena, response);
    if (a->client->is_direct && reader_done(body) != STATUS_OK) reader_fail(body, STATUS_MALFORMED);
    return reader_ok(body) ? response : NULL;
}

static void on_no_response(struct kafka_attempt *a, enum status result)
{
    struct kafka_connection *k = a->connection;
    if (result == STATUS_TIMED_OUT) k->is_silent = true;
    /* Responses come in order, so an abandoned request would delay a direct client's next one. */
    bool is_abandoned = result == STATUS_TIMED_OUT && a->client->is_direct;
    if ((result == STATUS_MALFORMED || is_abandoned) && link_is_up(k->link)) link_cut(k->link);
    /* CANCELED means here that the link was cut for the sake of another call. */
    kafka_connection_note_failure(k, result == STATUS_CANCELED ? STATUS_CLOSED : result,
                                  result == STATUS_TIMED_OUT ? "the broker did not respond in time"
                                                             : NULL);
    kafka_attempt_fail(a, &k->failure);
}

static void on_response(struct call *request, enum status result, struct reader *body)
{
    struct kafka_attempt *a = CONTAINER_OF(request, struct kafka_attempt, request);
    struct kafka_connection *k = a->connection;
    struct arena arena;
    a->is_sent = false;
    k->sent_n--;
    env_timer_stop(env_of(a), &a->timer);
    kafka_connection_wake(k);
    if (a->is_canceled) {
        finish(a, STATUS_CANCELED, NULL);
        return;
    }
    if (a->has_stalled && result != STATUS_OK) result = STATUS_TIMED_OUT;
    a->has_stalled = false;
    arena_init(&arena, DECODED_BYTES_MAX);
    arena.account = a->client->account;
    void *response = result == STATUS_OK ? decode(a, body, &arena) : NULL;
    if (response == NULL) {
        on_no_response(a, result == STATUS_OK ? body->status : result);
    } else if (a->refresh != NULL || (a->is_looking_up && api_key_of(a) == API_METADATA)) {
        on_metadata(a, response);
    } else {
        kafka_connection_note_response(k);
        if (a->is_looking_up)
            on_coordinator(a, response);
        else
            finish(a, STATUS_OK, response);
    }
    arena_close(&arena);
}

uint64_t kafka_call_silent_ms(const struct kafka_call *call)
{
    const struct kafka_attempt *a = call->attempt;
    if (a == NULL || a->is_canceled || a->has_stalled || a->waiting_since_us == 0) return 0;
    uint64_t since_us = link_heard_us(a->connection->link);
    if (since_us < a->waiting_since_us) since_us = a->waiting_since_us;
    return (env_now_us(env_of(a)) - since_us) / 1000;
}

void kafka_call_leave_broker(struct kafka_call *call)
{
    if (kafka_call_silent_ms(call) == 0) return;
    struct kafka_attempt *a = call->attempt;
    a->has_stalled = a->is_sent;
    if (a->is_sent)
        link_cut(a->connection->link);
    else
        on_no_response(a, STATUS_TIMED_OUT);
}

/* ---- requests ---- */

static const void *build_metadata(const struct kafka_refresh *refresh, struct arena *arena)
{
    struct metadata_request *request = arena_alloc(arena, sizeof *request);
    if (refresh == NULL) return request;
    request->topics.is_null = refresh->wants_all_topics;
    if (refresh->wants_all_topics) return request;
    ASSERT(metadata_topic_array_init(&request->topics, arena, (uint32_t)refresh->topics_n));
    for (size_t i = 0; i < refresh->topics_n; i++) request->topics.at[i].name = refresh->topics[i];
    return request;
}

static const void *build(struct kafka_attempt *a, struct arena *arena)
{
    struct kafka_call *call = a->call;
    if (!a->is_looking_up && a->refresh == NULL)
        return call->build != NULL ? call->build(call, call->version, arena) : call->request;
    if (api_key_of(a) == API_METADATA) return build_metadata(a->refresh, arena);
    struct find_coordinator_request *request = arena_alloc(arena, sizeof *request);
    request->key = call->to.group;
    return request;
}

static int16_t choose_version(const struct kafka_attempt *a)
{
    const struct kafka_versions *theirs = &a->connection->versions;
    int16_t key = api_key_of(a);
    if (a->client->is_direct) return a->call->version_max;
    if (!a->is_looking_up)
        return kafka_versions_choose(theirs, key, a->call->version_min, a->call->version_max);
    return kafka_versions_choose(theirs, key, 0,
                                 key == API_FIND_COORDINATOR ? FIND_COORDINATOR_VERSION_MAX : 0);
}

/* Returns false, and closes `w`, if the request does not fit the version. */
static bool encode(struct kafka_attempt *a, struct writer *w)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    const void *request = build(a, &arena);
    call_begin(&a->request, a->connection->link, api_key_of(a), a->call->version, w);
    api_messages_of(api_key_of(a)).request->encode(w, a->call->version, request);
    arena_close(&arena);
    if (w->status == STATUS_OK) return true;
    writer_close(w);
    return false;
}

static uint64_t timeout_us(const struct kafka_call *call)
{
    return (call->timeout_ms != 0 ? call->timeout_ms : TIMEOUT_DEFAULT_MS) * 1000;
}

static void on_stall_check(struct env_timer *timer);

/* No event tells of an upload's progress, so a direct client, which may send records, samples it. */
static void plan_stall_check(struct kafka_attempt *a)
{
    uint64_t delay_us = left_us(a), sample_us = timeout_us(a->call) / UPLOAD_CHECKS;
    if (a->client->is_direct && sample_us < delay_us) delay_us = sample_us;
    env_timer_start_us(env_of(a), &a->timer, delay_us, on_stall_check);
}

/* A fixed deadline would make a slow link transfer the same bytes for ever, so the timeout counts
 * from the last progress in either direction. */
static void on_stall_check(struct env_timer *timer)
{
    struct kafka_attempt *a = CONTAINER_OF(timer, struct kafka_attempt, timer);
    uint64_t progress_us = link_heard_us(a->connection->link);
    size_t before_bytes = a->unacknowledged_bytes;
    a->unacknowledged_bytes = link_unacknowledged_bytes(a->connection->link);
    if (before_bytes > 0 && a->unacknowledged_bytes != before_bytes)
        progress_us = env_now_us(env_of(a));
    if (progress_us > a->sent_us && progress_us + timeout_us(a->call) > a->deadline_us)
        a->deadline_us = progress_us + timeout_us(a->call);
    if (left_us(a) > 0) {
        plan_stall_check(a);
        return;
    }
    a->has_stalled = true;
    link_cut(a->connection->link);
}

static void send_request(struct kafka_attempt *a, struct writer *take_w)
{
    uint64_t timeout_ms = left_us(a) / 1000 + 1;
    env_timer_stop(env_of(a), &a->timer);
    a->is_sent = true;
    a->sent_us = env_now_us(env_of(a));
    a->connection->sent_n++;
    if (a->client->is_direct || a->connection->is_for_long_polls) {
        a->unacknowledged_bytes = 0;
        plan_stall_check(a);
        timeout_ms += TRANSFER_MS_MAX;
    }
    call_send(&a->request, take_w, timeout_ms, on_response);
}

void kafka_attempt_send(struct kafka_attempt *a)
{
    struct writer w;
    list_remove(&a->waiting_node);
    a->call->version = choose_version(a);
    if (a->call->version < 0 || !encode(a, &w)) {
        err_set(&a->failure.err, "%s: the broker has no suitable version of %s",
                link_name(a->connection->link), api_find(api_key_of(a))->name);
        finish_after(a, STATUS_UNSUPPORTED_VERSION, PAUSE_MS);
    } else if (a->is_canceled) { /* by `build` */
        writer_close(&w);
    } else {
        send_request(a, &w);
    }
}

/* ---- starting ---- */

static void start(struct kafka_client *c, struct kafka_call *call, struct kafka_refresh *refresh)
{
    ASSERT(call->attempt == NULL);
    ASSERT(!c->is_direct || call->to.kind == KAFKA_TO_ADDRESS);
    struct kafka_attempt *a = call->attempt = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->client = c;
    a->call = call;
    a->refresh = refresh;
    a->deadline_us = env_now_us(c->env) + timeout_us(call);
    list_init(&a->waiting_node);
    list_init(&a->node);
    list_push_back(&c->attempts, &a->node);
    call->err.text[0] = '\0';
    call->version = -1;
    call->node_id = -1;
    const struct kafka_node *node = call->to.kind == KAFKA_TO_BROKER
                                        ? kafka_metadata_broker(&c->metadata, call->to.node_id)
                                        : NULL;
    if (c->is_closing) {
        kafka_call_cancel(call);
    } else if (c->invalid.text[0] != '\0') {
        a->failure.err = c->invalid;
        finish_after(a, STATUS_INVALID, PAUSE_MS);
    } else if (call->to.kind == KAFKA_TO_ADDRESS) {
        try_broker(a, &(struct kafka_node){ call->to.node_id, *call->to.address });
    } else if (node != NULL) {
        try_broker(a, node);
    } else {
        a->is_looking_up = call->to.kind != KAFKA_TO_ANY;
        try_any_broker(a);
    }
}

void kafka_call_start(struct kafka_client *c, struct kafka_call *call)
{
    start(c, call, NULL);
}

static void on_refreshed(struct kafka_call *call, enum status result, void *response)
{
    struct kafka_refresh *refresh = CONTAINER_OF(call, struct kafka_refresh, call);
    refresh->cb(refresh, result);
}

void kafka_refresh_start(struct kafka_client *c, struct kafka_refresh *refresh)
{
    ASSERT(!kafka_call_is_running(&refresh->call));
    refresh->call = (struct kafka_call){ .api_key = API_METADATA,
                                         .timeout_ms = refresh->timeout_ms,
                                         .cb = on_refreshed };
    start(c, &refresh->call, refresh);
}
