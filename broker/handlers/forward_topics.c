/* Requests about topics that go on to the controllers. */
#include "broker/handlers/forward.h"
#include "broker/handlers/handlers.h"
#include "proto/gen/alter_configs.h"
#include "proto/gen/create_partitions.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/kafka_error_map.h"

static bool fail_create_topics(struct request *r, struct writer *w, const char *why)
{
    const struct create_topics_request *q = REQUEST_DECODED(r, create_topics);
    struct create_topics_response a;
    create_topics_response_init(&a);
    if (!create_topics_topic_result_array_init(&a.topics, &r->arena, q->topics.n)) return false;
    for (uint32_t i = 0; i < q->topics.n; i++) {
        a.topics.at[i].name = q->topics.at[i].name;
        a.topics.at[i].error_code = KAFKA_REQUEST_TIMED_OUT;
        a.topics.at[i].error_message = slice_of_text(why);
    }
    create_topics_response_encode(w, request_version(r), &a);
    return true;
}

static bool fail_delete_topics(struct request *r, struct writer *w, const char *why)
{
    const struct delete_topics_request *q = REQUEST_DECODED(r, delete_topics);
    struct delete_topics_response a;
    bool by_struct = request_version(r) >= 6 && q->preview_names.n == 0;
    struct string_array names = q->preview_names.n > 0 ? q->preview_names : q->topic_names;
    uint32_t n = by_struct ? q->topics.n : names.n;
    delete_topics_response_init(&a);
    if (!delete_topics_topic_result_array_init(&a.topics, &r->arena, n)) return false;
    for (uint32_t i = 0; i < n; i++) {
        a.topics.at[i].name = by_struct ? q->topics.at[i].name : names.at[i];
        a.topics.at[i].topic_id = by_struct ? q->topics.at[i].topic_id : (struct uuid){ { 0 } };
        a.topics.at[i].error_code = KAFKA_REQUEST_TIMED_OUT;
        a.topics.at[i].error_message = slice_of_text(why);
    }
    delete_topics_response_encode(w, request_version(r), &a);
    return true;
}

static bool fail_create_partitions(struct request *r, struct writer *w, const char *why)
{
    const struct create_partitions_request *q = REQUEST_DECODED(r, create_partitions);
    struct create_partitions_response a;
    create_partitions_response_init(&a);
    if (!create_partitions_result_array_init(&a.results, &r->arena, q->topics.n)) return false;
    for (uint32_t i = 0; i < q->topics.n; i++) {
        a.results.at[i].name = q->topics.at[i].name;
        a.results.at[i].error_code = KAFKA_REQUEST_TIMED_OUT;
        a.results.at[i].error_message = slice_of_text(why);
    }
    create_partitions_response_encode(w, request_version(r), &a);
    return true;
}

static bool fail_incremental_alter_configs(struct request *r, struct writer *w, const char *why)
{
    const struct incremental_alter_configs_request *q =
        REQUEST_DECODED(r, incremental_alter_configs);
    struct incremental_alter_configs_response a;
    incremental_alter_configs_response_init(&a);
    if (!incremental_alter_configs_resource_result_array_init(&a.responses, &r->arena,
                                                              q->resources.n))
        return false;
    for (uint32_t i = 0; i < q->resources.n; i++) {
        a.responses.at[i].type = q->resources.at[i].type;
        a.responses.at[i].name = q->resources.at[i].name;
        a.responses.at[i].error_code = KAFKA_REQUEST_TIMED_OUT;
        a.responses.at[i].error_message = slice_of_text(why);
    }
    incremental_alter_configs_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_create_topics = {
    .fail = fail_create_topics,
    FORWARD_TIMEOUT(create_topics),
};

const struct forward_api forward_delete_topics = {
    .fail = fail_delete_topics,
    FORWARD_TIMEOUT(delete_topics),
};

const struct forward_api forward_create_partitions = {
    .fail = fail_create_partitions,
    FORWARD_TIMEOUT(create_partitions),
};

const struct forward_api forward_incremental_alter_configs = {
    .fail = fail_incremental_alter_configs,
};

static bool fail_alter_configs(struct request *r, struct writer *w, const char *why)
{
    const struct alter_configs_request *q = REQUEST_DECODED(r, alter_configs);
    struct alter_configs_response a;
    alter_configs_response_init(&a);
    if (!alter_configs_resource_result_array_init(&a.responses, &r->arena, q->resources.n))
        return false;
    for (uint32_t i = 0; i < q->resources.n; i++) {
        a.responses.at[i].type = q->resources.at[i].type;
        a.responses.at[i].name = q->resources.at[i].name;
        a.responses.at[i].error_code = KAFKA_REQUEST_TIMED_OUT;
        a.responses.at[i].error_message = slice_of_text(why);
    }
    alter_configs_response_encode(w, request_version(r), &a);
    return true;
}

const struct forward_api forward_alter_configs = {
    .fail = fail_alter_configs,
};
