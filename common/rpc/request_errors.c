#include "common/rpc/request_errors.h"

#include <stdio.h>

#include "proto/gen/api.h"
#include "proto/kafka_error.h"

/* So that one request with thousands of topics cannot empty the table. */
enum { ERRORS_PER_RESPONSE_MAX = 100 };

#define RECORDS "correct the application's records, or the topic's settings"
#define MEMBER "correct the consumer's settings"
#define STATIC_MEMBER "give each consumer its own group.instance.id"
#define PRODUCER "give each producer its own transactional.id, and end transactions in time"

/* The errors that a retry cannot avoid. Any other is part of a healthy client's life: elections,
 * rebalances, a topic that does not exist yet, or the failure of an admin request. */
static const struct rejection {
    enum kafka_error code;
    /* NULL for a denial: the authorizer records it for a finding, with the missing permission. */
    const char *advice;
    bool needs_produce; /* admin requests also get it */
    bool is_fencing;    /* a deployment causes it once for each instance or transactional id */
} REJECTIONS[] = {
    { KAFKA_MESSAGE_TOO_LARGE, "send smaller batches, or raise the topic's max.message.bytes",
      .needs_produce = true },
    { KAFKA_INVALID_RECORD, RECORDS, .needs_produce = true },
    { KAFKA_CORRUPT_MESSAGE, RECORDS, .needs_produce = true },
    { KAFKA_INVALID_TIMESTAMP, "correct the producer's timestamps, or the topic's limits on them",
      .needs_produce = true },
    { KAFKA_UNSUPPORTED_COMPRESSION, .advice = "upgrade the client, or use another codec" },
    { KAFKA_INVALID_REQUIRED_ACKS, .advice = "set acks to 0, 1 or all" },
    { KAFKA_INVALID_TOPIC, "make the application write to another topic", .needs_produce = true },
    { KAFKA_POLICY_VIOLATION, "make the application write elsewhere", .needs_produce = true },
    { KAFKA_OFFSET_METADATA_TOO_LARGE, .advice = "commit less metadata" },
    { KAFKA_INVALID_COMMIT_OFFSET_SIZE, .advice = "commit less metadata" },
    { KAFKA_INCONSISTENT_GROUP_PROTOCOL, .advice = "give all members a common assignor" },
    { KAFKA_UNSUPPORTED_ASSIGNOR, .advice = MEMBER },
    { KAFKA_INVALID_SESSION_TIMEOUT, .advice = MEMBER },
    { KAFKA_INVALID_REGULAR_EXPRESSION, .advice = MEMBER },
    { KAFKA_GROUP_MAX_SIZE_REACHED, .advice = "run fewer members in this group" },
    { KAFKA_STREAMS_INVALID_TOPOLOGY, .advice = "correct the application's topology" },
    { KAFKA_FENCED_INSTANCE_ID, STATIC_MEMBER, .is_fencing = true },
    { KAFKA_UNRELEASED_INSTANCE_ID, STATIC_MEMBER, .is_fencing = true },
    { KAFKA_PRODUCER_FENCED, PRODUCER, .is_fencing = true },
    { KAFKA_INVALID_PRODUCER_EPOCH, PRODUCER, .is_fencing = true },
    { KAFKA_INVALID_TRANSACTION_TIMEOUT, .advice = "lower the producer's transaction.timeout.ms" },
    { .code = KAFKA_TOPIC_AUTHORIZATION_FAILED },
    { .code = KAFKA_GROUP_AUTHORIZATION_FAILED },
    { .code = KAFKA_CLUSTER_AUTHORIZATION_FAILED },
    { .code = KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED },
};

static const struct rejection *rejection_of(int16_t api_key, int16_t code)
{
    for (size_t i = 0; i < sizeof REJECTIONS / sizeof *REJECTIONS; i++)
        if (REJECTIONS[i].code == code && (!REJECTIONS[i].needs_produce || api_key == API_PRODUCE))
            return &REJECTIONS[i];
    return NULL;
}

static bool is_connected_client(struct recent_ref client)
{
    const struct activity_client *c = recent_ref_get(client);
    return c != NULL && !c->is_http;
}

static struct slice topic_of(const struct activity *a, const struct response_error *e)
{
    if (e->topic.n > 0 || uuid_is_zero(e->topic_id) || a->topic_name == NULL) return e->topic;
    return slice_of_text(a->topic_name(a->owner, e->topic_id));
}

void request_errors_add(struct request_errors *errors, const struct response_error *e)
{
    const struct request *r = errors->request;
    if (!is_connected_client(r->client) || r->api == NULL || !r->api->has_kafka_codes) return;
    struct activity *a = service_activity(r->service);
    const struct rejection *rejection = rejection_of(r->header.api_key, e->code);
    unsigned *recorded_n = rejection != NULL ? &errors->rejections_n : &errors->ordinary_n;
    if (*recorded_n == ERRORS_PER_RESPONSE_MAX) return;
    if (errors->ordinary_n + errors->rejections_n == 0) activity_begin_errors(a);

    struct request_subject subject = { 0 };
    if (r->decoded != NULL) subject = request_subject_of(r->header.api_key, r->decoded);
    char number[16];
    snprintf(number, sizeof number, "error %d", e->code);
    const char *name = response_code_name(e->code);
    struct client_error error = { .request = r->api->name,
                                  .cause = name != NULL ? name : number,
                                  .topic = topic_of(a, e),
                                  .group = e->group.n > 0 ? e->group : subject.group,
                                  .message = e->message,
                                  .is_rejection = rejection != NULL };
    uint64_t now_ms = env_now_ms(errors->env);
    if (!activity_add_error(a, r->client, &error, now_ms)) return;
    ++*recorded_n;
    if (rejection == NULL || rejection->advice == NULL) return;
    struct authorizer_client client = { &r->principal, &r->ip, .client_id = r->header.client_id };
    struct slice fenced = subject.instance.n > 0 ? subject.instance : subject.transactional_id;
    refusals_add_rejection(service_refusals(r->service), &client, &error,
                           rejection->is_fencing ? fenced : SLICE_NULL, rejection->advice, now_ms);
}

static bool add_closure(struct service *s, struct recent_ref client, const struct client_error *e,
                        uint64_t now_ms)
{
    if (!is_connected_client(client)) return false;
    activity_begin_errors(service_activity(s));
    return activity_add_error(service_activity(s), client, e, now_ms);
}

void request_errors_add_hang_up(const struct request *r, const char *why, uint64_t now_ms)
{
    struct client_error e = { r->api != NULL ? r->api->name : "unknown", "connection closed",
                              .message = slice_of_text(why) };
    add_closure(r->service, r->client, &e, now_ms);
}

void request_errors_add_oversized(struct service *s, const struct caller *caller, uint64_t now_ms)
{
    struct client_error e = { "unknown", "request too large", .is_rejection = true };
    struct authorizer_client client = { &caller->principal, &caller->ip,
                                        .client_id = slice_of_text(caller->client_id) };
    if (add_closure(s, caller->client, &e, now_ms))
        refusals_add_rejection(service_refusals(s), &client, &e, SLICE_NULL,
                               "lower the client's largest request size", now_ms);
}
