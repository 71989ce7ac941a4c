#include "broker/coordinator/lowest_commit_call.h"

#include "common/config/internal_topic.h"
#include "proto/gen/share_calls.h"

bool lowest_commit_call_start(struct leader_channel *ch, const struct cluster *cluster,
                              const struct partition_spec *read, struct leader_call *call)
{
    const struct cluster_topic *offsets =
        cluster_topic_by_name(cluster, slice_of_text(CONSUMER_OFFSETS_TOPIC));
    if (offsets == NULL || (size_t)call->partition >= offsets->partitions_n) return false;
    struct lowest_commit_call body = { slice_of_text(read->topic), read->id.topic_id,
                                       read->id.partition };
    struct writer w;
    writer_init(&w, NULL);
    lowest_commit_call_encode(&w, 0, &body);
    call->kind = LEADER_CALL_LOWEST_COMMIT;
    call->topic_id = offsets->topic_id;
    leader_call_start(ch, call, writer_finish_buf(&w));
    return true;
}
