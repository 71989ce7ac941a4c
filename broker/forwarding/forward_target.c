/* The target's side of forwarding: its leader appends each batch that arrives through the leader
 * channel, unless its producer table shows an overlap, and replies with the next sequence number. */
#include "broker/forwarding/forward_target.h"

#include <stdlib.h>

#include "broker/forwarding/forwarder_impl.h"
#include "broker/metadata/cluster_queues.h"
#include "broker/partition/partition_queue.h"
#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "proto/gen/mirror_tables.h"

enum { APPEND_TIMEOUT_MS = 5000 };

/* Replicas of the other kinds interpret their records, and trust Produce to have checked them. */
static bool is_ordinary_topic(struct uuid topic_id)
{
    return internal_topic_of(topic_id) == INTERNAL_TOPIC_NONE && !is_staging_topic(topic_id);
}

const struct cluster_topic *forward_target_find(const struct forwarder *f,
                                                const struct forward_source *source,
                                                struct slice name, enum forward_wait *wait)
{
    const struct cluster_topic *t = cluster_topic_by_name(f->opts.cluster, name);
    bool (*accepts)(const struct cluster_topic *) = source->accepts_target;
    *wait = FORWARD_WAIT_NONE;
    if (t == NULL || t->partitions_n == 0)
        *wait = FORWARD_WAIT_TARGET_MISSING;
    else if (t->mirror != NULL && t->mirror->phase != MIRROR_PHASE_ENDED)
        *wait = FORWARD_WAIT_TARGET_REFUSES;
    else if (source->is_feed && cluster_queue_of_staging(f->opts.cluster, t) != NULL)
        return t;
    else if (t->is_internal || !is_ordinary_topic(t->topic_id) || (accepts != NULL && !accepts(t)))
        *wait = FORWARD_WAIT_TARGET_REFUSES;
    return *wait == FORWARD_WAIT_NONE ? t : NULL;
}

bool forward_target_endangers_jobs(const struct partition *p, const struct cluster_topic *target)
{
    /* A job that waited in a queue with a period would expire there, without a dead letter. */
    if (!partition_may_keep_unfinished(p)) return false;
    for (size_t i = 0; i < target->configs_n; i++)
        if (strcmp(target->configs[i].name, TOPIC_QUEUE_RETENTION) == 0) return false;
    return true;
}

struct forwarded_append {
    struct partition_append append;
    struct partition *partition;
    int64_t producer_id;
    struct leader_caller caller;
};

static enum kafka_error error_of(enum status result)
{
    if (result == STATUS_DISK_FULL || result == STATUS_QUEUE_FULL) return KAFKA_STORAGE_ERROR;
    if (result == STATUS_UNAVAILABLE) return KAFKA_NOT_ENOUGH_REPLICAS;
    if (result == STATUS_DENIED) return KAFKA_INVALID_REQUEST;  /* a mirror topic */
    if (result == STATUS_INVALID) return KAFKA_INVALID_REQUEST; /* a staging topic's limit */
    if (result == STATUS_DELETED) return KAFKA_UNKNOWN_TOPIC_ID;
    return LEADER_REPLY_RETRY;
}

static void on_appended(struct partition_append *append, enum status result)
{
    struct forwarded_append *a = CONTAINER_OF(append, struct forwarded_append, append);
    if (result == STATUS_OK && partition_replica(a->partition) != NULL) {
        struct forward_reply reply = {
            .next_sequence =
                producers_forwarded_end(partition_producers(a->partition), a->producer_id)
        };
        struct writer w;
        writer_init(&w, NULL);
        forward_reply_encode(&w, 0, &reply);
        forward_reply_end_encode(&w, 0,
                                 &(struct forward_reply_end){
                                     partition_high_watermark(a->partition) });
        leader_reply(a->caller, KAFKA_NONE, writer_finish_buf(&w));
    } else {
        leader_reply(a->caller, error_of(result), NULL);
    }
    partition_release(a->partition);
    free(a);
}

/* The partition admits dead letters and due jobs on a low disk, because each frees its own size. They must
 * still leave the room that the logs need to record that. */
bool forward_target_is_disk_nearly_full(const struct forwarder *f)
{
    uint64_t free_bytes, total_bytes;
    catalog_disk(f->opts.catalog, &free_bytes, &total_bytes);
    return catalog_disk_is_low(f->opts.catalog) &&
           free_bytes < catalog_disk_to_leave(f->opts.catalog) / 2;
}

static void append_batch(const struct forwarder *f, struct partition *p, struct slice body,
                         struct leader_caller caller)
{
    struct record_batch batch;
    if (record_batch_check(body, &batch) != BATCH_FINE ||
        !producer_id_is_forwarder(batch.producer_id) || batch.base_sequence < 0 ||
        (batch.attributes & BATCH_TRANSACTIONAL) != 0) {
        leader_reply(caller, KAFKA_INVALID_REQUEST, NULL);
        return;
    }
    if (forward_target_is_disk_nearly_full(f)) {
        leader_reply(caller, KAFKA_STORAGE_ERROR, NULL);
        return;
    }
    struct forwarded_append *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    struct buf *copy = buf_copy(f->opts.account, body);
    a->append = (struct partition_append){ .batch = { copy, buf_slice(copy) },
                                           .timeout_ms = APPEND_TIMEOUT_MS,
                                           .is_acks_all = true,
                                           .cb = on_appended };
    a->partition = p;
    a->producer_id = batch.producer_id;
    a->caller = caller;
    partition_hold(p);
    partition_append_start(p, &a->append);
}

static void serve_batch(void *owner, struct partition *p, struct slice body,
                        struct leader_caller caller)
{
    if (is_ordinary_topic(partition_spec(p)->id.topic_id))
        append_batch(owner, p, body, caller);
    else
        leader_reply(caller, KAFKA_INVALID_REQUEST, NULL);
}

static bool is_repeat(const struct partition *p, struct slice body)
{
    struct record_batch b;
    return record_batch_view(body, &b) == STATUS_OK &&
           ((uint64_t)(uint16_t)b.producer_epoch << FORWARDER_SEQUENCE_BITS) +
                   (uint32_t)b.base_sequence <
               producers_forwarded_end(partition_producers(p), b.producer_id);
}

/* Unlike a dead letter or a delayed message, a subscription's record frees no space at its source. It
 * therefore waits whenever a client's message would. */
static void serve_feed(void *owner, struct partition *p, struct slice body,
                       struct leader_caller caller)
{
    const struct forwarder *f = owner;
    if ((partition_queue_is_full(p) || catalog_disk_is_low(f->opts.catalog)) && !is_repeat(p, body))
        leader_reply(caller, KAFKA_STORAGE_ERROR, NULL);
    else if (is_staging_topic(partition_spec(p)->id.topic_id))
        append_batch(f, p, body, caller);
    else
        serve_batch(owner, p, body, caller);
}

void forward_target_serve(struct forwarder *f)
{
    leader_channel_serve(f->opts.channel, LEADER_CALL_FORWARD, serve_batch, f);
    leader_channel_serve(f->opts.channel, LEADER_CALL_FEED, serve_feed, f);
}
