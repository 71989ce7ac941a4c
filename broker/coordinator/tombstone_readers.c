/* 1. The compactor names a partition before it compacts it. Followers do so too.
 * 2. Each partition of __consumer_offsets is asked in turn for its lowest commit there.
 * 3. The compactor gets the lowest of the replies.
 *
 * If a coordinator does not reply, or the groups may be incomplete, the result is offset 0, which
 * keeps every tombstone. */
#include "broker/coordinator/tombstone_readers.h"

#include <stdlib.h>

#include "broker/coordinator/lowest_commit_call.h"
#include "broker/metadata/cluster_restore.h"
#include "common/base/assert.h"
#include "common/base/order.h"
#include "proto/gen/share_calls.h"

enum {
    CALL_TIMEOUT_MS = 5000,
    /* The compactor waits for the calls, so an outage must not cost each partition a timeout. */
    PAUSE_AFTER_FAILURE_MS = 60000,
};

struct tombstone_readers {
    struct env *env;
    const struct cluster *cluster;
    struct leader_channel *channel;
    struct compactor *compactor;
    uint64_t paused_until_ms;
    struct partition_spec read; /* a copy, because the replica can close between two calls */
    uint64_t lowest_offset;
    struct leader_call call;
};

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body);

static bool ask(struct tombstone_readers *r, int32_t offsets_partition)
{
    r->call = (struct leader_call){ .partition = offsets_partition,
                                    .timeout_ms = CALL_TIMEOUT_MS,
                                    .cb = on_reply };
    return lowest_commit_call_start(r->channel, r->cluster, &r->read, &r->call);
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct tombstone_readers *r = CONTAINER_OF(call, struct tombstone_readers, call);
    struct lowest_commit_reply reply;
    struct reader bytes = reader_of(body);
    lowest_commit_reply_decode(&bytes, 0, NULL, &reply);
    if (error != KAFKA_NONE || !reader_ok(&bytes)) {
        r->paused_until_ms = env_now_ms(r->env) + PAUSE_AFTER_FAILURE_MS;
        reply.kept_offset = 0;
    }
    /* A dormant group resumes at its offsets, so it needs its tombstones too. */
    int64_t offset = reply.kept_offset >= 0 ? reply.kept_offset : reply.offset;
    if (offset >= 0) r->lowest_offset = min_u64(r->lowest_offset, (uint64_t)offset);
    if (r->lowest_offset == 0 || !ask(r, call->partition + 1))
        compactor_take_lowest_commit(r->compactor, r->lowest_offset);
}

static void find_lowest_commit(void *owner, const struct partition_spec *spec)
{
    struct tombstone_readers *r = owner;
    r->read = *spec;
    r->lowest_offset = UINT64_MAX;
    /* Commits are found by the topic's name, which a replica learns from the metadata. */
    if (env_now_ms(r->env) < r->paused_until_ms ||
        cluster_topic_by_id(r->cluster, spec->id.topic_id) == NULL ||
        cluster_restores_progress(r->cluster, spec->id.topic_id))
        compactor_take_lowest_commit(r->compactor, 0);
    else if (!ask(r, 0))
        compactor_take_lowest_commit(r->compactor,
                                     cluster_is_incomplete(r->cluster) ? 0 : UINT64_MAX);
}

struct tombstone_readers *tombstone_readers_new(struct env *env, const struct cluster *cluster,
                                                struct leader_channel *channel,
                                                struct compactor *compactor)
{
    struct tombstone_readers *r = malloc(sizeof *r);
    ASSERT(r != NULL);
    *r = (struct tombstone_readers){
        .env = env, .cluster = cluster, .channel = channel, .compactor = compactor
    };
    compactor_set_commit_finder(compactor, find_lowest_commit, r);
    return r;
}

void tombstone_readers_free(struct tombstone_readers *r)
{
    free(r);
}
