/* The table of operations, and the envelope of requests and responses. */
#include "broker/sqs/sqs.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>

#include "broker/sqs/sns.h"
#include "broker/sqs/sqs_form.h"
#include "broker/sqs/sqs_printer.h"
#include "broker/sqs/sqs_request.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/assert.h"

#define NO_POLICIES "granting access through policies. Use `flotilla acl add`"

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
    { "TagQueue",                     sqs_tag_queue,                ACL_OP_ALTER_CONFIGS, .has_url = true },
    { "UntagQueue",                   sqs_untag_queue,              ACL_OP_ALTER_CONFIGS, .has_url = true },
};
/* clang-format on */

/* ---- responses ---- */

/* Some clients send X-Amz-Target with a form, and curl labels JSON as a form unless it is told a type. */
static bool is_query_protocol(const struct exchange *x)
{
    static const char form[] = "application/x-www-form-urlencoded";
    if (exchange_header(x, "X-Amz-Target") == NULL) return true;
    const char *type = exchange_header(x, "Content-Type");
    if (type == NULL || strncasecmp(type, form, strlen(form)) != 0) return false;
    struct slice body = x->request.body;
    if (body.n == 0) return strstr(x->request.target, "Action=") != NULL;
    const uint8_t *action = memmem(body.at, body.n, "Action=", strlen("Action="));
    return action != NULL && memchr(body.at, '{', (size_t)(action - body.at)) == NULL;
}

static bool has_parameter(struct slice form, const char *parameter)
{
    size_t n = strlen(parameter);
    const uint8_t *at = form.n > 0 ? memmem(form.at, form.n, parameter, n) : NULL;
    return at != NULL && (at == form.at || at[-1] == '&' || at[-1] == '?');
}

/* SDKs sign for their service. An unsigned form names the version of its API. */
static enum sqs_service service_of(const struct exchange *x)
{
    static const char version[] = "Version=2010-03-31";
    const char *signature = exchange_header(x, "Authorization");
    if (signature != NULL && strstr(signature, "/sns/aws4_request") != NULL) return SERVICE_SNS;
    return is_query_protocol(x) && (has_parameter(x->request.body, version) ||
                                    has_parameter(slice_of_text(x->request.target), version))
               ? SERVICE_SNS
               : SERVICE_SQS;
}

/* Applications index the SDK's RequestId without a check. */
static const char *request_id(const struct exchange *x, char out[EXCHANGE_HEADER_VALUE_SIZE])
{
    snprintf(out, EXCHANGE_HEADER_VALUE_SIZE, "%012" PRIx64 "-%012" PRIx64,
             (uint64_t)exchange_wall_ms(x), x->number);
    return out;
}

static void respond_json(struct exchange *x, int status, const json_t *body)
{
    char id[EXCHANGE_HEADER_VALUE_SIZE];
    size_t size_bytes;
    char *text = sqs_print(body, &size_bytes);
    exchange_respond(x, status, "application/x-amz-json-1.0", text, size_bytes);
    exchange_add_header(x, "x-amzn-RequestId", request_id(x, id));
}

static void respond_xml(struct exchange *x, enum sqs_service service, int status, const char *root,
                        json_t *take_body)
{
    char id[EXCHANGE_HEADER_VALUE_SIZE];
    size_t size_bytes;
    json_t *identified = json_pack("{s:s}", "RequestId", request_id(x, id));
    if (status == 200)
        json_object_set_new(take_body, "ResponseMetadata", identified);
    else
        json_object_update_new(take_body, identified);
    char *text = service == SERVICE_SNS ? sns_print_xml(root, take_body, &size_bytes)
                                        : sqs_print_xml(root, status == 200 ? x->operation : "",
                                                        take_body, &size_bytes);
    json_decref(take_body);
    exchange_respond(x, status, "text/xml; charset=utf-8", text, size_bytes);
    exchange_add_header(x, "x-amzn-RequestId", id);
}

static void respond_xml_result(struct sqs_request *r)
{
    const char *operation = r->exchange->operation;
    respond_xml(r->exchange, r->service, 200, arena_printf(&r->arena, "%sResponse", operation),
                json_pack("{s+:O}", operation, "Result", r->out));
}

static void respond_error(struct exchange *x, enum sqs_service service, const struct sqs_error *e)
{
    struct sqs_error_type type = sqs_error_type(e->code, service);
    const char *fault = sqs_error_is_senders(e) ? "Sender" : "Receiver";
    exchange_note_error(x, sqs_error_for_client(e, service), e->message.text);
    if (service == SERVICE_SNS || is_query_protocol(x)) {
        /* Amazon's text differs between its protocols, and old applications compare it. */
        json_t *message =
            e->code == SQS_NO_QUEUE && service == SERVICE_SQS
                ? json_string("The specified queue does not exist for this wsdl version.")
                : sqs_error_message(e);
        respond_xml(x, service, type.http_status, "ErrorResponse",
                    json_pack("{s:{s:s,s:s,s:o,s:s*}}", "Error", "Type", fault, "Code",
                              type.query_code, "Message", message, "Detail",
                              service == SERVICE_SQS ? "" : NULL));
        return;
    }
    char query_error[EXCHANGE_HEADER_VALUE_SIZE];
    json_t *body =
        json_pack("{s:s+,s:o,s:s*}", "__type", "com.amazonaws.sqs#", type.shape, "message",
                  sqs_error_message(e), "cause", x->request.principal != NULL ? e->cause : NULL);
    respond_json(x, type.http_status, body);
    json_decref(body);
    snprintf(query_error, sizeof query_error, "%s;%s", type.query_code, fault);
    exchange_add_header(x, "x-amzn-query-error", query_error);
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
    case EXCHANGE_BUSY:
    case EXCHANGE_UNAVAILABLE: break;
    }
    return SQS_UNAVAILABLE;
}

static void reject(struct exchange *x, enum exchange_rejection why, const char *message)
{
    struct sqs_error e;
    sqs_fail(&e, code_of_rejection(why), "%s", message);
    respond_error(x, service_of(x), &e);
}

/* ---- requests ---- */

static const struct operation *find_operation(struct slice name)
{
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        if (slice_equal_text(name, operations[i].name)) return &operations[i];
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

static bool begin(struct sqs_request *r, const struct operation *operation)
{
    r->exchange->operation = operation->name;
    r->exchange->is_write = operation->serve == sqs_send_message;
    r->permission = operation->permission;
    r->is_batch = operation->is_batch;
    return operation->unsupported == NULL ||
           sqs_fail(&r->error, SQS_UNSUPPORTED, "Flotilla does not support %s.",
                    operation->unsupported);
}

static bool dispatch_json(struct sqs_request *r, struct slice target)
{
    struct exchange *x = r->exchange;
    struct slice name = target;
    const struct operation *operation =
        sqs_text_strip_prefix(&name, "AmazonSQS.") ? find_operation(name) : NULL;
    if (operation == NULL)
        return sqs_fail(
            &r->error, SQS_INVALID_ACTION,
            "X-Amz-Target must name an operation of SQS, such as AmazonSQS.SendMessage, not '%.*s'.",
            SQS_QUOTE(target));
    if (!begin(r, operation)) return false;
    if (strcmp(x->request.method, "POST") != 0)
        return sqs_fail(&r->error, SQS_INVALID_ACTION, "%s needs the method POST.",
                        operation->name);
    r->in = sqs_json_parse(x->request.body, &r->error);
    return r->in != NULL && (!operation->has_url || parse_url(r)) && operation->serve(r);
}

/* An image in any web page makes a browser send a GET, and over plain HTTP that has none of the headers
 * that the gateway refuses. The page cannot change the User-Agent of such a request. */
static bool check_query_method(struct sqs_request *r)
{
    const char *method = r->exchange->request.method;
    struct slice agent = slice_of_text(exchange_header(r->exchange, "User-Agent"));
    if (strcmp(method, "POST") == 0) return true;
    if (strcmp(method, "GET") != 0)
        return sqs_fail(&r->error, SQS_INVALID_ACTION, "An Action needs the method POST or GET.");
    return !sqs_text_strip_prefix(&agent, "Mozilla/") ||
           sqs_fail(&r->error, SQS_ACCESS_DENIED,
                    "A GET with the User-Agent of a browser is not accepted, because any web page "
                    "could cause it. Use POST.");
}

static bool dispatch_query(struct sqs_request *r)
{
    const struct exchange_request *q = &r->exchange->request;
    struct slice path = slice_of(q->target, strcspn(q->target, "?"));
    struct slice query = slice_of_text(q->target + path.n);
    sqs_text_strip_prefix(&query, "?");
    if (!check_query_method(r)) return false;
    r->in = r->service == SERVICE_SNS ? sns_form_parse(query, q->body, &r->arena, &r->error)
                                      : sqs_form_parse(query, q->body, &r->arena, &r->error);
    if (r->in == NULL) return false;
    if (r->service == SERVICE_SNS) return sns_dispatch(r);
    struct slice action = sqs_json_slice(json_object_get(r->in, "Action"));
    const struct operation *operation = find_operation(action);
    if (operation == NULL)
        return sqs_fail(
            &r->error, SQS_INVALID_ACTION, "The action %.*s is not valid for this endpoint.%s",
            SQS_QUOTE(action),
            action.n == 0 ? " A form needs the parameter Action, and JSON the header X-Amz-Target."
                          : "");
    if (json_object_get(r->in, "QueueUrl") == NULL && path.n > 1 && sqs_text_is_valid(path))
        sqs_json_set_text(r->in, "QueueUrl", path);
    return begin(r, operation) && (!operation->has_url || parse_url(r)) && operation->serve(r);
}

static void serve(struct exchange *x)
{
    struct slice target = slice_of_text(exchange_header(x, "X-Amz-Target"));
    struct sqs_request r = { .exchange = x, .service = service_of(x), .out = json_object() };
    bool is_query = r.service == SERVICE_SNS || is_query_protocol(x);
    arena_init(&r.arena, SIZE_MAX);
    bool has_succeeded = is_query ? dispatch_query(&r) : dispatch_json(&r, target);
    ASSERT(has_succeeded == (r.error.code == SQS_OK));
    if (!has_succeeded)
        respond_error(x, r.service, &r.error);
    else if (is_query)
        respond_xml_result(&r);
    else
        respond_json(x, 200, r.out);
    json_decref(r.in);
    json_decref(r.out);
    arena_close(&r.arena);
}

const struct exchange_protocol sqs_protocol = { .serve = serve, .reject = reject };
