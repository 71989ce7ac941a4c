#include "broker/gateway/gateway_apis.h"

#include "common/base/limits.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/gen/produce.h"
#include "proto/gen/queue.h"
#include "proto/message_type.h"

enum kafka_error gateway_delivery_error(enum status result)
{
    if (result == STATUS_OK) return KAFKA_NONE;
    if (result == STATUS_INVALID) return KAFKA_CLUSTER_AUTHORIZATION_FAILED; /* of the principal */
    if (result == STATUS_UNSUPPORTED_VERSION) return KAFKA_UNSUPPORTED_VERSION;
    return result == STATUS_BUSY ? KAFKA_THROTTLING_QUOTA_EXCEEDED : KAFKA_REQUEST_TIMED_OUT;
}

bool gateway_call_is_receive(int16_t api_key, const void *request)
{
    return api_key == API_QUEUE &&
           ((const struct queue_request *)request)->action == QUEUE_ACTION_RECEIVE;
}

bool gateway_call_changes_log(int16_t api_key, const void *request)
{
    if (api_key == API_QUEUE)
        return ((const struct queue_request *)request)->action == QUEUE_ACTION_PURGE;
    return api_key == API_PRODUCE || api_key == API_DELETE_RECORDS;
}

void *gateway_decode_response(int16_t api_key, int16_t version, struct slice body, struct arena *a)
{
    const struct message_type *type = api_messages_of(api_key).response;
    struct reader reader = reader_of(body);
    void *response = arena_alloc(a, type->size_bytes);
    if (response != NULL) type->decode(&reader, version, a, response);
    return reader_ok(&reader) ? response : NULL;
}

static int partition_error(int16_t api_key, const void *response)
{
    if (api_key == API_QUEUE) return ((const struct queue_response *)response)->error_code;
    if (api_key == API_PRODUCE) {
        const struct produce_response *a = response;
        if (a->topics.n == 1 && a->topics.at->partitions.n == 1)
            return a->topics.at->partitions.at->error_code;
    } else if (api_key == API_FETCH) {
        const struct fetch_response *a = response;
        if (a->topics.n == 1 && a->topics.at->partitions.n == 1)
            return a->topics.at->partitions.at->error_code;
    }
    return KAFKA_NONE;
}

bool gateway_response_redirects(int16_t api_key, int16_t version, struct slice body)
{
    struct arena arena;
    arena_init(&arena, KIB(16)); /* a redirection is small */
    const void *response = gateway_decode_response(api_key, version, body, &arena);
    int error = response != NULL ? partition_error(api_key, response) : KAFKA_NONE;
    arena_close(&arena);
    return error == KAFKA_NOT_LEADER_OR_FOLLOWER;
}

static enum gateway_produce_result result_of(const struct produce_response *a)
{
    if (a == NULL || a->topics.n != 1 || a->topics.at->partitions.n != 1)
        return GATEWAY_PRODUCE_UNKNOWN;
    const struct produce_partition_result *result = a->topics.at->partitions.at;
    switch (result->error_code) {
    case KAFKA_NONE:
        return result->duplicates.n > 0 ? GATEWAY_PRODUCE_DUPLICATES : GATEWAY_PRODUCE_STORED;
    case KAFKA_REQUEST_TIMED_OUT:
    case KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND: return GATEWAY_PRODUCE_UNKNOWN;
    case KAFKA_OUT_OF_ORDER_SEQUENCE:
    case KAFKA_INVALID_PRODUCER_EPOCH: return GATEWAY_PRODUCE_SEQUENCE_LOST;
    default: return GATEWAY_PRODUCE_REJECTED;
    }
}

enum gateway_produce_result gateway_produce_result(int16_t version, struct slice body)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* a response names at most the records of one request */
    enum gateway_produce_result result =
        result_of(gateway_decode_response(API_PRODUCE, version, body, &arena));
    arena_close(&arena);
    return result;
}

int32_t gateway_response_throttle_ms(int16_t api_key, int16_t version, struct slice body)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* the records are not copied */
    const void *a = gateway_decode_response(api_key, version, body, &arena);
    int32_t time_ms = 0;
    if (a != NULL && api_key == API_PRODUCE)
        time_ms = ((const struct produce_response *)a)->throttle_time_ms;
    else if (a != NULL && api_key == API_FETCH)
        time_ms = ((const struct fetch_response *)a)->throttle_time_ms;
    else if (a != NULL && api_key == API_QUEUE)
        time_ms = ((const struct queue_response *)a)->throttle_time_ms;
    arena_close(&arena);
    return time_ms;
}
