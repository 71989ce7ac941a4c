#include "broker/handlers/transaction_errors.h"

#include "common/config/internal_topic.h"
#include "proto/gen/api.h"

int16_t transaction_error_code(const struct request *r, enum kafka_error error)
{
    int16_t knows_fenced_from = r->header.api_key == API_INIT_PRODUCER_ID ? 4 : 2;
    if (error == KAFKA_PRODUCER_FENCED && request_version(r) < knows_fenced_from)
        return KAFKA_INVALID_PRODUCER_EPOCH;
    return (int16_t)error;
}

const char *transactions_unavailable(struct request *r)
{
    static const char text[] = "Transactions need the name " TRANSACTION_STATE_TOPIC
                               ", but an ordinary topic has it. Delete that topic.";
    const struct cluster_topic *t =
        cluster_topic_by_name(broker_of(r)->cluster, slice_of_text(TRANSACTION_STATE_TOPIC));
    if (t == NULL || internal_topic_of(t->topic_id) == INTERNAL_TOPIC_TRANSACTION_STATE)
        return NULL;
    request_trace_refused(r, text);
    return text;
}
