#include "common/rpc/request_errors.h"

#include <stdio.h>

#include "common/base/client_ids.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

/* So that one request with thousands of topics cannot empty the table. */
enum { ERRORS_PER_RESPONSE_MAX = 100 };

#define RECORDS "correct the application's records, or the topic's settings"
#define MEMBER "correct the consumer's settings"
#define STATIC_MEMBER "give each consumer its own group.instance.id"
#define PRODUCER "give each producer its own transactional.id, and end transactions in time"

/* The errors that a retry cannot avoid. Any other can occur in a healthy client's life. */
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

/* The advice for any other error that is lasting. NULL if it is no fault of the client. */
static const char *lasting_advice(int16_t code)
{
    switch (code) {
    /* The cluster has a problem of its own, or the client is being redirected. */
    case KAFKA_LEADER_NOT_AVAILABLE:
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
    case KAFKA_REPLICA_NOT_AVAILABLE:
    case KAFKA_FENCED_LEADER_EPOCH:
    case KAFKA_UNKNOWN_LEADER_EPOCH:
    case KAFKA_OFFSET_NOT_AVAILABLE:
    case KAFKA_NOT_ENOUGH_REPLICAS:
    case KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case KAFKA_STORAGE_ERROR:
    case KAFKA_REQUEST_TIMED_OUT:
    case KAFKA_NOT_CONTROLLER:
    case KAFKA_NOT_COORDINATOR:
    case KAFKA_COORDINATOR_NOT_AVAILABLE:
    case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
    /* These are steps of a protocol. Groups, quotas and logins have findings of their own. */
    case KAFKA_MEMBER_ID_REQUIRED:
    case KAFKA_REBALANCE_IN_PROGRESS:
    case KAFKA_ILLEGAL_GENERATION:
    case KAFKA_STALE_MEMBER_EPOCH:
    case KAFKA_CONCURRENT_TRANSACTIONS:
    case KAFKA_UNSTABLE_OFFSET_COMMIT:
    case KAFKA_OPERATION_NOT_ATTEMPTED:
    case KAFKA_FETCH_SESSION_ID_NOT_FOUND:
    case KAFKA_INVALID_FETCH_SESSION_EPOCH:
    case KAFKA_THROTTLING_QUOTA_EXCEEDED:
    case KAFKA_SASL_AUTHENTICATION_FAILED:
    /* Tools take these for answers: they create what may exist, and try each type of group. */
    case KAFKA_TOPIC_ALREADY_EXISTS:
    case KAFKA_GROUP_ID_NOT_FOUND:
    case KAFKA_TRANSACTIONAL_ID_NOT_FOUND:
    case KAFKA_RESOURCE_NOT_FOUND:
    case KAFKA_ELECTION_NOT_NEEDED:
    case KAFKA_NO_REASSIGNMENT_IN_PROGRESS:
    case KAFKA_SECURITY_DISABLED:
    case KAFKA_DELEGATION_TOKEN_AUTH_DISABLED: return NULL;
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
    case KAFKA_UNKNOWN_TOPIC_ID: return "create the topic, or correct its name in the application";
    case KAFKA_INVALID_RECORD_STATE:
        return "finish or renew records sooner, or raise the group's share.record.lock.duration.ms";
    default: return "read the application's log, and correct its requests";
    }
}

/* Every entrance ends here. Returns false if the response has had the same error already. */
static bool record(struct service *s, struct recent_ref client, const struct authorizer_client *who,
                   const struct client_error *e, uint64_t now_ms)
{
    const struct activity_error *row = activity_add_error(service_activity(s), client, e, now_ms);
    if (row == NULL) return false;
    /* The CLI, the console and mirrors poll for what may not exist. */
    bool is_lasting = activity_error_is_lasting(row) && !client_id_is_own(who->client_id);
    if (e->advice != NULL && (e->is_rejection || is_lasting))
        refusals_add_rejection(service_refusals(s), who, e, now_ms);
    return true;
}

static struct slice topic_of(const struct activity *a, const struct response_error *e)
{
    if (e->topic.n > 0 || uuid_is_zero(e->topic_id) || a->topic_name == NULL) return e->topic;
    return slice_of_text(a->topic_name(a->owner, e->topic_id));
}

void request_errors_add(struct request_errors *errors, const struct response_error *e)
{
    const struct request *r = errors->request;
    if (!activity_is_connected_client(r->client) || r->api == NULL || !r->api->has_kafka_codes)
        return;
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
    /* A client that is newer than the broker learns its versions from that error. */
    if (r->header.api_key != API_API_VERSIONS)
        error.advice = rejection != NULL ? rejection->advice : lasting_advice(e->code);
    uint64_t now_ms = env_now_ms(errors->env);
    if (r->header.api_key == API_METADATA && e->code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
        activity_matches_patterns(r->client, now_ms) && a->was_topic_deleted(a->owner, error.topic))
        error.advice = NULL;
    if (rejection != NULL && rejection->is_fencing)
        error.subject = subject.instance.n > 0 ? subject.instance : subject.transactional_id;
    struct authorizer_client who = { &r->principal, &r->ip, .client_id = r->header.client_id };
    *recorded_n += record(r->service, r->client, &who, &error, now_ms);
}

static void add_closure(struct service *s, struct recent_ref client,
                        const struct authorizer_client *who, const struct client_error *e,
                        uint64_t now_ms)
{
    if (!activity_is_connected_client(client)) return;
    activity_begin_errors(service_activity(s));
    (void)record(s, client, who, e, now_ms);
}

void request_errors_add_hang_up(const struct request *r, const char *why, uint64_t now_ms)
{
    struct client_error e = { r->api != NULL ? r->api->name : "unknown", "connection closed",
                              .message = slice_of_text(why),
                              .advice =
                                  "see the reason in flotilla cluster connections --clients" };
    struct authorizer_client who = { &r->principal, &r->ip, .client_id = r->header.client_id };
    add_closure(r->service, r->client, &who, &e, now_ms);
}

void request_errors_add_oversized(struct service *s, const struct caller *caller, uint64_t now_ms)
{
    struct client_error e = { "unknown", "request too large", .is_rejection = true,
                              .advice = "lower the client's largest request size" };
    struct authorizer_client client = { &caller->principal, &caller->ip,
                                        .client_id = slice_of_text(caller->client_id) };
    add_closure(s, caller->client, &client, &e, now_ms);
}

void request_errors_add_handshake(struct service *s, const struct env_ip *ip, const char *listener,
                                  const char *reason, uint64_t now_ms)
{
    const struct principal unknown = { 0 };
    char message[ACTIVITY_MESSAGE_MAX + 1];
    snprintf(message, sizeof message, "on listener %s, %s", listener, reason);
    struct client_error e = { "unknown",
                              "a failed handshake",
                              .message = slice_of_text(message),
                              .precedes_login = true,
                              .is_handshake = true,
                              .subject = slice_of_text(message),
                              .advice =
                                  "correct the client's security protocol, CA or certificate" };
    struct activity_identity identity = { *ip, principal_text(&unknown), "", "" };
    add_closure(s, activity_identify(service_activity(s), &identity, now_ms),
                &(struct authorizer_client){ &unknown, ip, .client_id = SLICE_NULL }, &e, now_ms);
}

void request_errors_add_http(struct service *s, const struct authorizer_client *who,
                             const char *software, const struct client_error *e, uint64_t now_ms)
{
    struct activity_identity identity = { *who->ip, principal_text(who->principal),
                                          GATEWAY_CLIENT_ID, software };
    struct recent_ref client = activity_identify(service_activity(s), &identity, now_ms);
    ((struct activity_client *)client.row)->is_http = true;
    activity_begin_errors(service_activity(s));
    (void)record(s, client, who, e, now_ms);
}
