#include "broker/share/share_readers.h"

#include "common/config/internal_topic.h"
#include "proto/gen/share_calls.h"

enum { CALL_TIMEOUT_MS = 10000 };

bool share_readers_include_share_group(const struct partition *p)
{
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    for (const struct share_group_state *g = sp != NULL ? sp->state.groups : NULL; g != NULL;
         g = g->hh.next)
        if (g->frontier > 0) return true;
    return false;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body);

/* Returns false if __consumer_offsets has no such partition. */
static bool ask(struct share_readers *r, int32_t offsets_partition)
{
    const struct cluster_topic *offsets =
        cluster_topic_by_name(r->service->opts.cluster, slice_of_text(CONSUMER_OFFSETS_TOPIC));
    if (offsets == NULL || (size_t)offsets_partition >= offsets->partitions_n) return false;
    const struct partition_spec *spec = partition_spec(r->partition);
    struct lowest_commit_call body = { slice_of_text(spec->topic), spec->id.topic_id,
                                       spec->id.partition };
    struct writer w;
    writer_init(&w, NULL);
    lowest_commit_call_encode(&w, 0, &body);
    r->call = (struct leader_call){ .kind = LEADER_CALL_LOWEST_COMMIT,
                                    .topic_id = offsets->topic_id,
                                    .partition = offsets_partition,
                                    .timeout_ms = CALL_TIMEOUT_MS,
                                    .cb = on_reply };
    leader_call_start(r->service->opts.channel, &r->call, writer_finish_buf(&w));
    return true;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct share_readers *r = CONTAINER_OF(call, struct share_readers, call);
    struct partition *p = r->partition;
    struct lowest_commit_reply reply;
    struct reader bytes = reader_of(body);
    lowest_commit_reply_decode(&bytes, 0, NULL, &reply);
    enum status result = STATUS_UNREACHABLE;
    if (error == KAFKA_NONE && reader_ok(&bytes) && partition_replica(p) != NULL)
        result = reply.offset >= 0 ? STATUS_OK : STATUS_NOT_FOUND;
    if (result == STATUS_NOT_FOUND && ask(r, call->partition + 1)) return;
    share_jobs_end(&r->service->jobs);
    r->cb(r, result);
    partition_release(p);
}

bool share_readers_start(struct share_readers *r)
{
    if (!ask(r, 0)) return false;
    share_jobs_begin(&r->service->jobs);
    partition_hold(r->partition);
    return true;
}
