/* The table of operations, and the envelope of requests and responses. */
#include "broker/sqs/sqs.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/sqs/sqs_printer.h"
#include "broker/sqs/sqs_request.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/assert.h"

#define NO_POLICIES "access policies. Use ACLs"

/* clang-format off */
static const struct operation {
    const char *name;
    bool (*serve)(struct sqs_request *r);
    enum acl_operation permission; /* see struct sqs_request */
    bool has_url, is_batch;
    const char *unsupported; /* instead of `serve`; completes "Flotilla does not support " */
} operations[] = {
    { "AddPermission",                .unsupported = NO_POLICIES },
    { "CancelMessageMoveTask",        sqs_cancel_move_task,         ACL_OP_READ,          .has_url = false },
    { "ChangeMessageVisibility",      sqs_change_visibility,        ACL_OP_READ,          .has_url = true },
    { "ChangeMessageVisibilityBatch", sqs_change_visibility,        ACL_OP_READ,          .has_url = true, .is_batch = true },
    { "CreateQueue",                  sqs_create_queue,             ACL_OP_DESCRIBE,      .has_url = false },
    { "DeleteMessage",                sqs_delete_message,           ACL_OP_READ,          .has_url = true },
    { "DeleteMessageBatch",           sqs_delete_message,           ACL_OP_READ,          .has_url = true, .is_batch = true },
    { "DeleteQueue",                  sqs_delete_queue,             ACL_OP_DESCRIBE,      .has_url = true },
    { "GetQueueAttributes",           sqs_get_queue_attributes,     ACL_OP_DESCRIBE,      .has_url = true },
    { "GetQueueUrl",                  sqs_get_queue_url,            ACL_OP_DESCRIBE,      .has_url = false },
    { "ListDeadLetterSourceQueues",   sqs_list_dead_letter_sources, ACL_OP_DESCRIBE,      .has_url = true },
    { "ListMessageMoveTasks",         sqs_list_move_tasks,          ACL_OP_DESCRIBE,      .has_url = false },
    { "ListQueueTags",                sqs_list_queue_tags,          ACL_OP_DESCRIBE,      .has_url = true },
    { "ListQueues",                   sqs_list_queues,              ACL_OP_DESCRIBE,      .has_url = false },
    { "PurgeQueue",                   sqs_purge_queue,              ACL_OP_READ,          .has_url = true },
    { "ReceiveMessage",               sqs_receive_message,          ACL_OP_READ,          .has_url = true },
    { "RemovePermission",             .unsupported = NO_POLICIES },
    { "SendMessage",                  sqs_send_message,             ACL_OP_WRITE,         .has_url = true },
    { "SendMessageBatch",             sqs_send_message,             ACL_OP_WRITE,         .has_url = true, .is_batch = true },
    { "SetQueueAttributes",           sqs_set_queue_attributes,     ACL_OP_ALTER_CONFIGS, .has_url = true },
    { "StartMessageMoveTask",         sqs_start_move_task,          ACL_OP_READ,          .has_url = false },
    { "TagQueue",                     .unsupported = "tags" },
    { "UntagQueue",                   .unsupported = "tags" },
};
/* clang-format on */

/* ---- responses ---- */

/* Applications index the SDK's RequestId without a check. */
static void add_request_id(struct exchange *x)
{
    char id[EXCHANGE_HEADER_VALUE_SIZE];
    snprintf(id, sizeof id, "%012" PRIx64 "-%012" PRIx64, (uint64_t)exchange_wall_ms(x), x->number);
    exchange_add_header(x, "x-amzn-RequestId", id);
}

static void respond(struct exchange *x, int status, const json_t *body)
{
    size_t size_bytes;
    char *text = sqs_print(body, &size_bytes);
    exchange_respond(x, status, "application/x-amz-json-1.0", text, size_bytes);
    add_request_id(x);
}

static void respond_error(struct exchange *x, const struct sqs_error *e)
{
    const struct sqs_error_type *type = sqs_error_type(e->code);
    char query_error[EXCHANGE_HEADER_VALUE_SIZE];
    json_t *body = json_pack("{s:s+,s:o}", "__type", "com.amazonaws.sqs#", type->shape, "message",
                             sqs_error_message(e));
    respond(x, type->http_status, body);
    json_decref(body);
    snprintf(query_error, sizeof query_error, "%s;%s", type->query_code,
             sqs_error_is_senders(e) ? "Sender" : "Receiver");
    exchange_add_header(x, "x-amzn-query-error", query_error);
}

static bool is_query_protocol(const struct exchange *x)
{
    return exchange_header(x, "X-Amz-Target") == NULL;
}

/* In XML, because such a client could not show any other error. */
static void refuse_query_protocol(struct exchange *x)
{
    char *text = strdup(
        "<ErrorResponse><Error><Type>Sender</Type>"
        "<Code>AWS.SimpleQueueService.UnsupportedOperation</Code>"
        "<Message>Flotilla does not support SQS's Query protocol with XML. Use an SDK from 2024 or "
        "later, or send JSON with the header X-Amz-Target: AmazonSQS.OPERATION.</Message>"
        "</Error></ErrorResponse>");
    ASSERT(text != NULL);
    exchange_respond(x, 400, "text/xml", text, strlen(text));
}

static enum sqs_code code_of_rejection(enum exchange_rejection why)
{
    switch (why) {
    case EXCHANGE_NO_CREDENTIALS: return SQS_NO_CREDENTIALS;
    case EXCHANGE_BAD_CREDENTIALS: return SQS_BAD_CREDENTIALS;
    case EXCHANGE_MALFORMED_SIGNATURE: return SQS_MALFORMED_SIGNATURE;
    case EXCHANGE_WRONG_SIGNATURE: return SQS_WRONG_SIGNATURE;
    case EXCHANGE_FORBIDDEN: return SQS_ACCESS_DENIED;
    case EXCHANGE_TOO_LARGE: return SQS_TOO_LARGE;
    case EXCHANGE_UNSUPPORTED: return SQS_UNSUPPORTED;
    case EXCHANGE_BUSY:
    case EXCHANGE_UNAVAILABLE: break;
    }
    return SQS_UNAVAILABLE;
}

static void reject(struct exchange *x, enum exchange_rejection why, const char *message)
{
    struct sqs_error e;
    sqs_fail(&e, code_of_rejection(why), "%s", message);
    if (is_query_protocol(x))
        refuse_query_protocol(x);
    else
        respond_error(x, &e);
}

/* ---- requests ---- */

static const struct operation *find_operation(struct slice target)
{
    if (!sqs_text_strip_prefix(&target, "AmazonSQS.")) return NULL;
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (slice_equal_text(target, operations[i].name)) return &operations[i];
    return NULL;
}

/* Only the last part of the URL counts, so a URL stays valid on every broker and after a failover. */
static bool parse_url(struct sqs_request *r)
{
    struct slice url;
    if (!sqs_json_required_text(r->in, "QueueUrl", &url, &r->error)) return false;
    sqs_text_strip_suffix(&url, "/");
    struct slice name = sqs_text_last_part(url, '/');
    if (!topic_name_is_valid(name)) return sqs_fail_no_queue(&r->error);
    sqs_request_set_name(r, name);
    return true;
}

static bool dispatch(struct sqs_request *r)
{
    struct exchange *x = r->exchange;
    struct slice target = slice_of_text(exchange_header(x, "X-Amz-Target"));
    const struct operation *operation = find_operation(target);
    if (operation == NULL)
        return sqs_fail(
            &r->error, SQS_INVALID_ACTION,
            "X-Amz-Target must name an operation of SQS, such as AmazonSQS.SendMessage, not '%.*s'.",
            SQS_QUOTE(target));
    x->operation = operation->name;
    if (strcmp(x->request.method, "POST") != 0)
        return sqs_fail(&r->error, SQS_INVALID_ACTION, "%s needs the method POST.",
                        operation->name);
    if (operation->unsupported != NULL)
        return sqs_fail(&r->error, SQS_UNSUPPORTED, "Flotilla does not support %s.",
                        operation->unsupported);
    r->permission = operation->permission;
    r->is_batch = operation->is_batch;
    r->in = sqs_json_parse(x->request.body, &r->error);
    return r->in != NULL && (!operation->has_url || parse_url(r)) && operation->serve(r);
}

static void serve(struct exchange *x)
{
    if (is_query_protocol(x)) {
        refuse_query_protocol(x);
        return;
    }
    struct sqs_request r = { .exchange = x, .out = json_object() };
    arena_init(&r.arena, SIZE_MAX);
    bool has_succeeded = dispatch(&r);
    ASSERT(has_succeeded == (r.error.code == SQS_OK));
    if (has_succeeded)
        respond(x, 200, r.out);
    else
        respond_error(x, &r.error);
    json_decref(r.in);
    json_decref(r.out);
    arena_close(&r.arena);
}

const struct exchange_protocol sqs_protocol = { .serve = serve, .reject = reject };
