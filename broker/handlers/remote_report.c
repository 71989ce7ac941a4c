/* RemoteReport: what this broker's replicas know of tiered storage, for the controller leader. */
#include "proto/gen/remote_report.h"
#include "broker/context/context.h"
#include "broker/handlers/backup_report.h"
#include "broker/handlers/handlers.h"
#include "broker/tiering/tiering_service.h"
#include "broker/tiering/tiering_status.h"
#include "common/base/array.h"
#include "common/node/node_remote.h"
#include "common/remote/remote_usage.h"

struct visit {
    const struct broker *broker;
    const struct remote_report_request *request;
    struct arena texts;
    ARRAY_OF(struct remote_usage) usage;
    ARRAY_OF(int32_t) purged;
};

static void add_usage(void *arg, struct partition *p)
{
    struct visit *v = arg;
    struct tiering_status status = tiering_status(p);
    struct partition_facts facts;
    struct remote_usage row;
    if (!status.is_tiered) return;
    partition_facts(p, &facts);
    remote_usage_init(&row);
    row.topic_id = partition_spec(p)->id.topic_id;
    row.partition = partition_spec(p)->id.partition;
    row.error = arena_slice(&v->texts, slice_of_text(status.error));
    /* The controller adds the sums of all brokers, and several replicas may find the same damage. */
    if (facts.is_serving || v->request->wants_partitions)
        row.damaged_objects = status.damaged_objects_n;
    if (facts.is_serving) {
        row.leader_broker_id = v->broker->config->node_id;
        row.term = facts.term;
        row.reported_partitions = 1;
        row.local_bytes = status.local_bytes;
        row.remote_bytes = status.remote_bytes;
        row.objects = status.objects_n;
        row.lost_offsets = status.lost_offsets;
        row.local_start_offset = status.local_start_offset;
        row.uploaded_end_offset = status.uploaded_end_offset;
        row.upload_lag_ms = status.upload_lag_ms;
    }
    ARRAY_APPEND(&v->usage, row);
}

static void purge(void *arg, struct partition *p)
{
    struct visit *v = arg;
    int32_t index = partition_spec(p)->id.partition;
    if ((v->request->partition < 0 || v->request->partition == index) &&
        tiering_purge_preserved(v->broker->tiering, p) == STATUS_OK)
        ARRAY_APPEND(&v->purged, index);
}

static void sum_topics(struct remote_usage_array *rows)
{
    uint32_t topics_n = 0;
    for (uint32_t i = 0, n; i < rows->n; i += n) {
        n = remote_usage_topic_rows(&rows->at[i], rows->n - i);
        rows->at[topics_n++] = remote_usage_sum(&rows->at[i], n);
    }
    rows->n = topics_n;
}

void handle_remote_report(struct request *take_r)
{
    const struct broker *b = broker_of(take_r);
    const struct remote_report_request *q = REQUEST_DECODED(take_r, remote_report);
    if (q->action == REMOTE_REPORT_ACTION_CHECK) {
        node_handle_remote_report(take_r);
        return;
    }
    struct visit v = { .broker = b, .request = q };
    arena_init(&v.texts, SIZE_MAX);
    if (q->action == REMOTE_REPORT_ACTION_PURGE)
        catalog_each_of_topic(b->catalog, q->topic_id, purge, &v);
    else if (q->action == REMOTE_REPORT_ACTION_STATUS && uuid_is_zero(q->topic_id))
        catalog_each(b->catalog, add_usage, &v);
    else if (q->action == REMOTE_REPORT_ACTION_STATUS)
        catalog_each_of_topic(b->catalog, q->topic_id, add_usage, &v);
    struct remote_report_response a = {
        .bucket = bucket_report(b->node.bucket),
        .usage = { .at = v.usage.at, .n = (uint32_t)v.usage.n },
        .purged_partitions = { .at = v.purged.at, .n = (uint32_t)v.purged.n },
        .backup = q->job != NULL ? backup_report_of(b, q, &v.texts) : NULL,
    };
    remote_usage_merge(&a.usage);
    if (!q->wants_partitions) sum_topics(&a.usage);
    REQUEST_RESPOND(take_r, remote_report, &a);
    ARRAY_FREE(&v.usage);
    ARRAY_FREE(&v.purged);
    arena_close(&v.texts);
}
