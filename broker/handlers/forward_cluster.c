/* Requests about the cluster that go on to the controllers: who leads, where replicas are, who is there. */
#include "broker/handlers/forward.h"
#include "broker/handlers/handlers.h"
#include "proto/gen/alter_partition_reassignments.h"
#include "proto/gen/describe_quorum.h"
#include "proto/gen/elect_leaders.h"
#include "proto/gen/list_partition_reassignments.h"
#include "proto/gen/schema_registry.h"
#include "proto/gen/unregister_broker.h"
#include "proto/gen/update_features.h"
#include "proto/kafka_error_map.h"

/* ---- ElectLeaders ---- */

static bool fail_elections(struct request *r, const struct elect_leaders_topic *topic,
                           struct elect_leaders_topic_result *to, const char *why)
{
    to->name = topic->name;
    if (!elect_leaders_partition_result_array_init(&to->partitions, &r->arena, topic->partitions.n))
        return false;
    for (uint32_t i = 0; i < topic->partitions.n; i++) {
        to->partitions.at[i].index = topic->partitions.at[i];
        to->partitions.at[i].error_code = KAFKA_REQUEST_TIMED_OUT;
        to->partitions.at[i].error_message = slice_of_text(why);
    }
    return true;
}

/* Version 0 has no error but the partitions'. */
static bool fail_elect_leaders(struct request *r, struct writer *w, const char *why)
{
    const struct elect_leaders_request *q = REQUEST_DECODED(r, elect_leaders);
    struct elect_leaders_response a;
    elect_leaders_response_init(&a);
    if (request_version(r) >= 1) a.error_code = KAFKA_REQUEST_TIMED_OUT;
    if (!elect_leaders_topic_result_array_init(&a.topics, &r->arena, q->topics.n)) return false;
    for (uint32_t i = 0; i < q->topics.n; i++)
        if (!fail_elections(r, &q->topics.at[i], &a.topics.at[i], why)) return false;
    elect_leaders_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_elect_leaders = {
    .fail = fail_elect_leaders,
    FORWARD_TIMEOUT(elect_leaders),
};

/* ---- reassignments (KIP-455) ---- */

static bool fail_alter_reassignments(struct request *r, struct writer *w, const char *why)
{
    struct alter_partition_reassignments_response a;
    alter_partition_reassignments_response_init(&a);
    a.error_code = KAFKA_REQUEST_TIMED_OUT;
    a.error_message = slice_of_text(why);
    alter_partition_reassignments_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_alter_partition_reassignments = {
    .fail = fail_alter_reassignments,
    FORWARD_TIMEOUT(alter_partition_reassignments),
};

static bool fail_list_reassignments(struct request *r, struct writer *w, const char *why)
{
    struct list_partition_reassignments_response a;
    list_partition_reassignments_response_init(&a);
    a.error_code = KAFKA_REQUEST_TIMED_OUT;
    a.error_message = slice_of_text(why);
    list_partition_reassignments_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_list_partition_reassignments = {
    .fail = fail_list_reassignments,
    FORWARD_TIMEOUT(list_partition_reassignments),
};

/* ---- who is there ---- */

static bool fail_describe_quorum(struct request *r, struct writer *w, const char *why)
{
    struct describe_quorum_response a;
    describe_quorum_response_init(&a);
    a.error_code = KAFKA_REQUEST_TIMED_OUT;
    a.error_message = slice_of_text(why);
    describe_quorum_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_describe_quorum = {
    .fail = fail_describe_quorum,
};

static bool fail_unregister_broker(struct request *r, struct writer *w, const char *why)
{
    struct unregister_broker_response a;
    unregister_broker_response_init(&a);
    a.error_code = KAFKA_REQUEST_TIMED_OUT;
    a.error_message = slice_of_text(why);
    unregister_broker_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_unregister_broker = {
    .fail = fail_unregister_broker,
};

/* ---- UpdateFeatures ---- */

static bool fail_update_features(struct request *r, struct writer *w, const char *why)
{
    struct update_features_response a;
    update_features_response_init(&a);
    a.error_code = KAFKA_REQUEST_TIMED_OUT;
    a.error_message = slice_of_text(why);
    update_features_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_update_features = {
    .fail = fail_update_features,
    FORWARD_TIMEOUT(update_features),
};

/* ---- SchemaRegistry ---- */

static bool fail_schema_registry(struct request *r, struct writer *w, const char *why)
{
    struct schema_registry_response a;
    schema_registry_response_init(&a);
    a.error_code = KAFKA_REQUEST_TIMED_OUT;
    a.error_message = slice_of_text(why);
    schema_registry_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_schema_registry = {
    .fail = fail_schema_registry,
};
