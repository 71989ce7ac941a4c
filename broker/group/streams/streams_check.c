/* The checks of a StreamsGroupHeartbeat that need no group. */
#include "broker/group/streams/streams_group_impl.h"

static const char *check_join(const struct streams_group_heartbeat_request *q)
{
    if (q->rebalance_timeout_ms == -1)
        return "RebalanceTimeoutMs must be provided in first request.";
    if (q->active_tasks.is_null || q->active_tasks.n + q->standby_tasks.n + q->warmup_tasks.n > 0)
        return "ActiveTasks, StandbyTasks and WarmupTasks must be empty when (re-)joining.";
    if (q->topology == NULL) return "Topology must be non-null when (re-)joining.";
    for (uint32_t i = 0; i < q->topology->subtopologies.n; i++)
        if (q->topology->subtopologies.at[i].source_topic_regex.n > 0)
            return "Streams groups do not support source patterns. Name the topics, or use group.protocol=classic.";
    return NULL;
}

static size_t metadata_bytes(const struct streams_group_heartbeat_request *q)
{
    size_t bytes = q->member_id.n + q->instance_id.n + q->rack_id.n + q->process_id.n;
    for (uint32_t i = 0; i < q->client_tags.n; i++)
        bytes +=
            sizeof *q->client_tags.at + q->client_tags.at[i].key.n + q->client_tags.at[i].value.n;
    return bytes + (q->user_endpoint != NULL ? q->user_endpoint->host.n : 0);
}

static size_t count_tasks(const struct streams_task_ids_array *ids)
{
    size_t n = 0;
    for (uint32_t i = 0; i < ids->n; i++)
        n += ids->at[i].partitions.n > 0 ? ids->at[i].partitions.n : 1;
    return n;
}

static const char *check_fields(const struct streams_group_heartbeat_request *q)
{
    struct modern_sender s = { q->member_id, q->instance_id, .epoch = q->member_epoch };
    const char *text = modern_check_ids(&s, q->group_id, q->rack_id);
    if (text != NULL) return text;
    if (q->active_tasks.is_null != q->standby_tasks.is_null ||
        q->active_tasks.is_null != q->warmup_tasks.is_null)
        return "ActiveTasks, StandbyTasks and WarmupTasks must all be null, or none of them.";
    if (metadata_bytes(q) > LIMIT_STREAMS_MEMBER_BYTES)
        return "The member's ids, endpoint and tags exceed 16 KiB.";
    if (count_tasks(&q->active_tasks) + count_tasks(&q->standby_tasks) +
                count_tasks(&q->warmup_tasks) >
            LIMIT_STREAMS_TASKS ||
        q->task_offsets.n > LIMIT_STREAMS_TASKS || q->task_end_offsets.n > LIMIT_STREAMS_TASKS)
        return "The member reports more tasks than a topology can have.";
    if (q->member_epoch == MODERN_JOINS) return check_join(q);
    return q->topology != NULL ? "Topology can only be provided when (re-)joining." : NULL;
}

enum kafka_error streams_heartbeat_check(struct streams_heartbeat *h,
                                         const struct modern_groups *all, struct err *err)
{
    struct topology_layout layout;
    const char *text = check_fields(h->q);
    if (text != NULL) {
        err_set(err, "%s", text);
        return KAFKA_INVALID_REQUEST;
    }
    if (h->q->topology == NULL) return KAFKA_NONE;
    h->topology = topology_new(h->q->topology, all->account, err);
    if (h->topology == NULL) return KAFKA_STREAMS_INVALID_TOPOLOGY;
    topology_derive(h->topology, all->cluster, &layout);
    if (!layout.is_too_large) return KAFKA_NONE;
    err_set(err, "%s", layout.detail.text);
    return KAFKA_STREAMS_INVALID_TOPOLOGY;
}
