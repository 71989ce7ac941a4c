#include "broker/transactions/transaction_markers.h"

#include <stdlib.h>

#include "broker/partition/partition_marker.h"
#include "broker/transactions/transaction_topics.h"
#include "common/base/assert.h"
#include "proto/gen/transaction_calls.h"

enum { APPEND_TIMEOUT_MS = 5000 };

/* ---- the coordinator's side ---- */

struct marker_call {
    struct leader_call call;
    struct transaction_markers *markers; /* NULL once the marker has committed */
};

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct marker_call *c = CONTAINER_OF(call, struct marker_call, call);
    struct transaction_markers *m = c->markers;
    /* Leaders reply only with success or LEADER_REPLY_RETRY. */
    ASSERT(error == KAFKA_NONE || error == KAFKA_UNKNOWN_TOPIC_ID);
    c->markers = NULL;
    --*m->pending_total;
    if (--m->pending > 0) return;
    transaction_markers_cancel(m);
    m->cb(m);
}

static struct buf *encode_call(const struct transaction_value *v, int32_t coordinator_epoch)
{
    struct transaction_marker_call call = { .producer_id = v->producer_id,
                                            .producer_epoch = v->producer_epoch,
                                            .is_commit = transaction_is_committed(v),
                                            .number = v->number,
                                            .coordinator_epoch = coordinator_epoch };
    struct writer w;
    writer_init(&w, NULL);
    transaction_marker_call_encode(&w, 0, &call);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    return body;
}

void transaction_markers_start(struct transaction_markers *m, struct leader_channel *channel,
                               const struct transaction_value *prepared, int32_t coordinator_epoch)
{
    m->calls_n = m->pending = transaction_topics_partitions(&prepared->topics);
    ASSERT(transaction_is_prepared(prepared) && m->calls_n > 0);
    m->calls = calloc(m->calls_n, sizeof *m->calls);
    ASSERT(m->calls != NULL);
    *m->pending_total += m->pending;
    struct buf *body = encode_call(prepared, coordinator_epoch);
    struct marker_call *c = m->calls;
    for (uint32_t i = 0; i < prepared->topics.n; i++) {
        const struct transaction_topic *topic = &prepared->topics.at[i];
        for (uint32_t j = 0; j < topic->partitions.n; j++, c++) {
            c->markers = m;
            c->call = (struct leader_call){ .kind = LEADER_CALL_TRANSACTION_MARKER,
                                            .topic_id = topic->topic_id,
                                            .partition = topic->partitions.at[j],
                                            .created_by_version = prepared->metadata_version,
                                            .cb = on_reply };
            leader_call_start(channel, &c->call, buf_ref(body));
        }
    }
    buf_unref(body);
}

void transaction_markers_cancel(struct transaction_markers *m)
{
    for (size_t i = 0; i < m->calls_n; i++)
        if (m->calls[i].markers != NULL) leader_call_cancel(&m->calls[i].call);
    *m->pending_total -= m->pending;
    free(m->calls);
    m->calls = NULL;
    m->calls_n = m->pending = 0;
}

/* ---- the partition leader's side ---- */

struct marker_append {
    struct partition_marker marker;
    struct leader_caller caller;
};

static void on_appended(struct partition_marker *m, enum status result)
{
    struct marker_append *a = CONTAINER_OF(m, struct marker_append, marker);
    bool is_written = result == STATUS_OK || result == STATUS_DELETED;
    leader_reply(a->caller, is_written ? KAFKA_NONE : LEADER_REPLY_RETRY, NULL);
    free(a);
}

static void serve_marker(void *owner, struct partition *p, struct slice body,
                         struct leader_caller caller)
{
    struct transaction_marker_call call;
    struct reader r = reader_of(body);
    transaction_marker_call_decode(&r, 0, NULL, &call);
    if (!reader_ok(&r) || call.producer_id < 0 || call.number <= TXN_NUMBER_NONE) {
        leader_reply(caller, LEADER_REPLY_RETRY, NULL);
        return;
    }
    struct marker_append *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->caller = caller;
    a->marker.marker = (struct txn_marker){ .producer_id = call.producer_id,
                                            .producer_epoch = call.producer_epoch,
                                            .outcome = call.is_commit ? TXN_COMMIT : TXN_ABORT,
                                            .coordinator_epoch = call.coordinator_epoch,
                                            .txn_number = call.number };
    a->marker.timeout_ms = APPEND_TIMEOUT_MS;
    a->marker.cb = on_appended;
    partition_marker_start(p, &a->marker);
}

void transaction_markers_serve(struct leader_channel *channel)
{
    leader_channel_serve(channel, LEADER_CALL_TRANSACTION_MARKER, serve_marker, NULL);
}
