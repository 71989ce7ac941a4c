#include "broker/handlers/transaction_errors.h"

#include "common/base/feature_level.h"
#include "common/config/internal_topic.h"
#include "proto/gen/api.h"

int16_t transaction_error_code(const struct request *r, enum kafka_error error)
{
    int16_t knows_fenced_from = r->header.api_key == API_INIT_PRODUCER_ID ? 4 : 2;
    if (error == KAFKA_PRODUCER_FENCED && request_version(r) < knows_fenced_from)
        return KAFKA_INVALID_PRODUCER_EPOCH;
    return (int16_t)error;
}

static bool find_obstacle(const struct cluster *cluster, struct err *err)
{
    const struct cluster_topic *t =
        cluster_topic_by_name(cluster, slice_of_text(TRANSACTION_STATE_TOPIC));
    if (feature_level_require(cluster_feature_level(cluster), FEATURE_LEVEL_2, "A transaction",
                              err) != STATUS_OK)
        return true;
    if (t == NULL || internal_topic_of(t->topic_id) == INTERNAL_TOPIC_TRANSACTION_STATE)
        return false;
    err_set(err, "Transactions need the name " TRANSACTION_STATE_TOPIC
                 ", but an ordinary topic has it. Delete that topic.");
    return true;
}

const char *transactions_unavailable(struct request *r)
{
    struct err err;
    if (!find_obstacle(broker_of(r)->cluster, &err)) return NULL;
    request_trace_refused(r, err.text);
    const char *text = arena_text(&r->arena, slice_of_text(err.text));
    return text != NULL ? text : "Transactions are not available.";
}
