/* The HTTP clients of the workload. They repeat no request, so every repetition is the product's. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/cluster/http_workload_private.h"

typedef void response_fn(struct http_client *c, int status, json_t *body);

static int dice(const struct http_client *c, int below)
{
    return (int)sim_random(c->workload->sim, (uint64_t)below);
}

static bool misbehaves(const struct http_client *c, int percent)
{
    return c->workload->phase == HTTP_RUNNING && dice(c, 100) < percent;
}

static void pause_up_to(struct http_client *c, int duration_ms)
{
    c->resume_ms = http_now_ms(c->workload) + dice(c, duration_ms);
}

static void start(struct http_client *c, struct sim_http_request q, json_t *take_body,
                  response_fn *on_response)
{
    char *text = take_body != NULL ? json_dumps(take_body, JSON_COMPACT) : NULL;
    q.broker = 1 + dice(c, flotilla_brokers(c->workload->f));
    q.body = slice_of_text(text);
    q.has_left = c->has_left;
    c->operation = q.sqs_operation != NULL ? q.sqs_operation : "REST";
    c->broker = q.broker;
    c->on_response = on_response;
    c->requested_ms = http_now_ms(c->workload);
    c->disconnect_ms = misbehaves(c, 10) ? c->requested_ms + dice(c, 300) : INT64_MAX;
    c->request = sim_http_start(c->workload->f, &q);
    json_decref(take_body);
    free(text);
}

/* The body may name another queue than the client's. */
static void call_sqs(struct http_client *c, const char *user, const char *operation,
                     json_t *take_body, response_fn *on_response)
{
    if (json_object_get(take_body, "QueueUrl") == NULL)
        json_object_set_new(take_body, "QueueUrl", json_string(http_queue_name(c->queue)));
    start(c, (struct sim_http_request){ .sqs_operation = operation, .user = user }, take_body,
          on_response);
}

/* Writes the body, or reads without one. */
static void call_rest(struct http_client *c, const char *user, json_t *take_body,
                      response_fn *on_response)
{
    char target[160];
    if (take_body != NULL)
        snprintf(target, sizeof target, "/topics/%s", http_queue_name(c->queue));
    else
        snprintf(target, sizeof target,
                 "/topics/%s/partitions/0/records?timeout=1500&offset=%" PRId64,
                 http_queue_name(c->queue), c->position);
    start(c, (struct sim_http_request){ .target = target, .user = user }, take_body, on_response);
}

/* No fault may look like a mistake of the client, which would not retry. */
static void expect_no_client_error(const struct http_client *c, int status, const json_t *body)
{
    if (status >= 400 && status < 500)
        HTTP_FAIL(c->workload, "a valid HTTP request fails with %d: %s", status,
                  json_dumps(body, 0));
}

static int64_t number_of(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    if (json_is_string(value)) return strtoll(json_string_value(value), NULL, 10);
    return json_is_integer(value) ? json_integer_value(value) : -1;
}

/* ---- senders ---- */

static int64_t new_message(struct http_client *c, int delay_s)
{
    struct http_workload *w = c->workload;
    struct http_message m = { .queue = c->queue, .offset = -1 };
    if (delay_s > 0) m.due_ms = http_now_ms(w) + INT64_C(1000) * delay_s;
    ARRAY_APPEND(&w->messages, m);
    return (int64_t)w->messages.n - 1;
}

static json_t *new_sqs_entry(struct http_client *c)
{
    int delay_s = misbehaves(c, 20) ? 1 + dice(c, 3) : 0;
    json_t *number = json_sprintf("%" PRId64, new_message(c, delay_s));
    return json_pack("{s:O,s:o,s:i}", "Id", number, "MessageBody", number, "DelaySeconds", delay_s);
}

static json_t *new_rest_body(struct http_client *c)
{
    return json_pack("{s:[{s:I}]}", "records", "value", (json_int_t)new_message(c, 0));
}

static void acknowledge(struct http_client *c, int64_t message)
{
    c->workload->messages.at[message].is_acknowledged = true;
    c->workload->tally.sent++;
}

static void on_sent(struct http_client *c, int status, json_t *body)
{
    const json_t *entries = json_object_get(body, "Successful");
    const json_t *written = json_array_get(json_object_get(body, "offsets"), 0);
    expect_no_client_error(c, status, body);
    pause_up_to(c, 500);
    if (status != 200) return;
    for (size_t i = 0; i < json_array_size(entries); i++)
        acknowledge(c, number_of(json_array_get(entries, i), "Id"));
    if (written != NULL || json_object_get(body, "MessageId") != NULL) acknowledge(c, c->position);
    if (written != NULL)
        http_history_stored(c->workload, c->queue, number_of(written, "offset"), c->position);
}

static void send_messages(struct http_client *c)
{
    if (c->workload->phase != HTTP_RUNNING) return;
    const char *user = c->queue == HTTP_JOBS ? HTTP_WRITER : NULL;
    c->position = (int64_t)c->workload->messages.n;
    c->has_left = misbehaves(c, 5);
    if (dice(c, 3) == 0) {
        call_rest(c, user, new_rest_body(c), on_sent);
    } else if (dice(c, 2) == 0) {
        call_sqs(c, user, "SendMessage", new_sqs_entry(c), on_sent);
    } else {
        json_t *entries = json_array();
        for (int n = 1 + dice(c, HTTP_BATCH_MAX); n > 0; n--)
            json_array_append_new(entries, new_sqs_entry(c));
        call_sqs(c, user, "SendMessageBatch", json_pack("{s:o}", "Entries", entries), on_sent);
    }
    for (size_t i = (size_t)c->position; i < c->workload->messages.n; i++)
        c->workload->messages.at[i].is_abandoned = c->has_left;
}

bool http_clients_send_now(struct http_workload *w, enum http_queue queue)
{
    for (struct http_client *c = w->clients; c < w->clients + HTTP_CLIENTS; c++) {
        if (c->begin != send_messages || c->queue != queue || c->request != NULL) continue;
        send_messages(c);
        return c->request != NULL;
    }
    return false;
}

/* ---- workers ---- */

static void on_deleted(struct http_client *c, int status, json_t *body)
{
    const json_t *entries = json_object_get(body, "Successful");
    for (size_t i = 0; i < json_array_size(entries); i++)
        http_history_deleted(c->workload,
                             &c->held[number_of(json_array_get(entries, i), "Id")].delivery);
}

static void delete_held(struct http_client *c)
{
    json_t *entries = json_array();
    for (size_t i = 0; i < c->held_n; i++) {
        if (http_is_poison(&c->held[i].delivery) || misbehaves(c, 20)) continue;
        http_history_deleting(c->workload, &c->held[i].delivery);
        json_array_append_new(entries, json_pack("{s:o,s:s}", "Id", json_sprintf("%zu", i),
                                                 "ReceiptHandle", c->held[i].handle));
    }
    if (json_array_size(entries) > 0)
        call_sqs(c, NULL, "DeleteMessageBatch", json_pack("{s:O}", "Entries", entries), on_deleted);
    json_decref(entries);
}

static void on_changed(struct http_client *c, int status, json_t *body)
{
    if (status == 200)
        http_history_changed(c->workload, &c->held[0].delivery,
                             c->requested_ms + INT64_C(1000) * c->visibility_s);
    if (dice(c, 2) == 0) c->next = delete_held;
}

static void on_misdirected(struct http_client *c, int status, json_t *body)
{
    if (status == 200) HTTP_FAIL(c->workload, "H4: a queue accepts the handle of another queue");
    c->next = delete_held;
}

static void work(struct http_client *c)
{
    const char *handle = c->held[0].handle;
    if (misbehaves(c, 20)) {
        c->visibility_s = 2 * dice(c, 4);
        http_history_changing(c->workload, &c->held[0].delivery,
                              http_now_ms(c->workload) + INT64_C(1000) * c->visibility_s);
        call_sqs(c, NULL, "ChangeMessageVisibility",
                 json_pack("{s:s,s:i}", "ReceiptHandle", handle, "VisibilityTimeout",
                           c->visibility_s),
                 on_changed);
    } else if (misbehaves(c, 10)) {
        const char *other = http_queue_name(c->queue == HTTP_JOBS ? HTTP_MAILS : HTTP_JOBS);
        call_sqs(c, NULL, "DeleteMessage",
                 json_pack("{s:s,s:s}", "QueueUrl", other, "ReceiptHandle", handle),
                 on_misdirected);
    } else {
        delete_held(c);
    }
}

static void hold(struct http_client *c, const json_t *message)
{
    struct slice handle =
        slice_of_text(json_string_value(json_object_get(message, "ReceiptHandle")));
    struct queue_receipt receipt;
    if (c->held_n == HTTP_BATCH_MAX || !queue_receipt_parse(handle, &receipt))
        HTTP_FAIL(c->workload, "ReceiveMessage returns too many messages, or a malformed handle");
    struct http_held *held = &c->held[c->held_n++];
    held->delivery = (struct http_delivery){ .queue = c->queue,
                                             .offset = receipt.lease.offset,
                                             .message = number_of(message, "Body"),
                                             .count = receipt.lease.delivery_count,
                                             .requested_ms = c->requested_ms };
    slice_to_text(handle, held->handle, sizeof held->handle);
    if (c->queue == HTTP_JOBS)
        memcpy(c->workload->latest_handle, held->handle, sizeof held->handle);
    http_history_leased(c->workload, &held->delivery, c->visibility_s);
}

static void on_received(struct http_client *c, int status, json_t *body)
{
    const json_t *messages = json_object_get(body, "Messages");
    expect_no_client_error(c, status, body);
    c->held_n = 0;
    for (size_t i = 0; i < json_array_size(messages); i++) hold(c, json_array_get(messages, i));
    if (c->held_n > 0) c->next = work;
    pause_up_to(c, misbehaves(c, 5) ? 3000 : 100); /* a slow worker outlasts its leases */
}

static void receive(struct http_client *c)
{
    c->visibility_s = misbehaves(c, 60) ? 2 + dice(c, 6) : 1;
    int most = 1 + dice(c, HTTP_BATCH_MAX), wait_s = dice(c, 3);
    call_sqs(c, NULL, "ReceiveMessage",
             json_pack("{s:i,s:i,s:i}", "MaxNumberOfMessages", most, "VisibilityTimeout",
                       c->visibility_s, "WaitTimeSeconds", wait_s),
             on_received);
}

/* ---- a reader of the log ---- */

static void on_read(struct http_client *c, int status, json_t *body)
{
    expect_no_client_error(c, status, body);
    for (size_t i = 0; i < json_array_size(body); i++, c->workload->tally.read++) {
        const json_t *record = json_array_get(body, i);
        if (number_of(record, "offset") != c->position)
            HTTP_FAIL(c->workload, "a read over HTTP skips or repeats offset %" PRId64,
                      c->position);
        http_history_stored(c->workload, c->queue, c->position++, number_of(record, "value"));
    }
    pause_up_to(c, 500);
}

static void read_log(struct http_client *c)
{
    call_rest(c, HTTP_READER, NULL, on_read);
}

/* ---- users who exceed their ACLs ---- */

/* A stopping broker ends a poll without messages, also before the leader's denial has reached it. */
static bool is_poll_ended_by_stop(const struct http_client *c, const json_t *body)
{
    return strcmp(c->operation, "ReceiveMessage") == 0 && json_object_size(body) == 0 &&
           !flotilla_node_is_ready(c->workload->f, BROKER(c->broker));
}

static void on_trespassed(struct http_client *c, int status, json_t *body)
{
    if (status == 200 && !is_poll_ended_by_stop(c, body))
        HTTP_FAIL(c->workload, "H5: HTTP permits what the ACLs deny: %s at broker %d: %s",
                  c->operation, c->broker, json_dumps(body, 0));
    c->workload->tally.denied += status == 403;
    pause_up_to(c, 600);
}

static void trespass(struct http_client *c)
{
    static const char *const operations[] = { "ReceiveMessage", "DeleteMessage",
                                              "ChangeMessageVisibility", "PurgeQueue",
                                              "DeleteQueue" };
    struct http_workload *w = c->workload;
    const char *user = dice(c, 2) == 0 ? HTTP_READER : HTTP_WRITER;
    size_t messages_n = w->messages.n;
    switch (dice(c, 6)) {
    case 0: call_rest(c, HTTP_WRITER, NULL, on_trespassed); break;
    case 1: call_rest(c, HTTP_READER, new_rest_body(c), on_trespassed); break;
    case 2: call_sqs(c, HTTP_READER, "SendMessage", new_sqs_entry(c), on_trespassed); break;
    default:
        call_sqs(c, user, operations[dice(c, sizeof operations / sizeof *operations)],
                 json_pack("{s:s,s:i}", "ReceiptHandle", w->latest_handle, "VisibilityTimeout", 0),
                 on_trespassed);
    }
    if (w->messages.n > messages_n) w->messages.at[messages_n].is_forbidden = true;
}

/* ---- all roles ---- */

void http_clients_init(struct http_workload *w)
{
    static const struct {
        void (*begin)(struct http_client *c);
        enum http_queue queue;
    } roles[HTTP_CLIENTS] = {
        { send_messages, HTTP_JOBS }, { send_messages, HTTP_JOBS }, { send_messages, HTTP_MAILS },
        { receive, HTTP_JOBS },       { receive, HTTP_JOBS },       { receive, HTTP_MAILS },
        { receive, HTTP_MAILS },      { receive, HTTP_DEAD },       { read_log, HTTP_JOBS },
        { trespass, HTTP_JOBS },
    };
    for (size_t i = 0; i < HTTP_CLIENTS; i++)
        w->clients[i] =
            (struct http_client){ .workload = w, .begin = roles[i].begin, .queue = roles[i].queue };
}

bool http_client_step(struct http_client *c)
{
    const struct http_workload *w = c->workload;
    if (c->request != NULL) {
        if (http_now_ms(w) >= c->disconnect_ms) sim_http_disconnect(c->request);
        int status = sim_http_poll(c->request);
        if (status == 0) return true;
        c->on_response(c, status, sim_http_json(c->request));
        sim_http_free(c->request);
        c->request = NULL;
    } else if (w->phase != HTTP_STOPPING && http_now_ms(w) >= c->resume_ms) {
        void (*action)(struct http_client *c) = c->next != NULL ? c->next : c->begin;
        c->next = NULL;
        action(c);
    }
    return c->request != NULL;
}
