/* Sends the copies of one open intent, a part at a time:
 *
 * 1. In one job, read the originals of the next items (forward_originals.h) and build a part of about
 *    1 MiB from them (forward_part.h).
 * 2. Call the target's leader, whose reply says which item it needs next.
 *
 * If the next original is only in the bucket, it is downloaded, and step 1 is repeated.
 *
 * After any failure it pauses and starts again at step 1. The target discards what it already has.
 *
 * A queue's dead letter is the job's only copy, and only this sender reads the original. It
 * therefore passes no such item without a full copy while the original is in the log, not even
 * one that has completed a cycle. Following the cycle would multiply the record in a topic with
 * several groups. Before each part, the sender also checks that the target has queue retention
 * or has declined it. That covers every way to create or name the topic, and settings that
 * change while an intent is open. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/forwarding/forward_access.h"
#include "broker/forwarding/forward_originals.h"
#include "broker/forwarding/forward_part.h"
#include "broker/forwarding/forwarder_impl.h"
#include "broker/metadata/cluster_queues.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "broker/partition/partition_queue.h"
#include "common/base/assert.h"

enum {
    CALL_TIMEOUT_MS = 10000,  /* the name may belong to another topic by then */
    UNCOPIED_RETRY_MS = 5000, /* each attempt may decompress a large batch */
    STALLED_MS = 2000,        /* a failover is shorter, and is not reported */
};

enum sender_state { SENDER_PAUSED, SENDER_BUILDING, SENDER_CALLING };

struct forward_sender {
    struct forwarder *forwarder;
    struct partition *partition;
    struct batch_maps *maps; /* NULL once it is canceled */
    struct open_intent *open;
    void (*on_sent)(void *arg, uint64_t target_end_offset); /* NULL once it is canceled */
    void *arg;
    enum sender_state state;
    uint32_t next; /* the first item that the target is not known to have */
    uint64_t target_end_offset;
    uint64_t progress_ms;
    enum forward_wait failure; /* the latest since then */
    bool has_met_full_queue;   /* in that failure */
    struct forward_originals originals;
    struct partition_read download;
    struct forward_part part;
    enum status build_result;
    struct leader_call call;
    struct env_timer timer;
    struct env_deferred begin;
};

static void build(struct forward_sender *s);

static struct env *env_of(const struct forward_sender *s)
{
    return s->forwarder->opts.env;
}

static void sender_free(struct forward_sender *s)
{
    partition_read_close(&s->download);
    open_intent_unref(s->open);
    partition_release(s->partition);
    forwarder_sender_ended(s->forwarder);
    free(s);
}

static void on_pause_over(struct env_timer *t)
{
    build(CONTAINER_OF(t, struct forward_sender, timer));
}

/* That is back-pressure and no fault of the cluster. The target reports queue_full or its low disk. */
static bool waits_for_full_queue(const struct forward_sender *s)
{
    if (s->failure != FORWARD_WAIT_TARGET_FULL) return false;
    const struct cluster_topic *t =
        cluster_topic_by_name(s->forwarder->opts.cluster, s->open->intent.target);
    const struct cluster_topic *queue = cluster_queue_of_staging(s->forwarder->opts.cluster, t);
    if (queue != NULL) t = queue;
    return t != NULL && t->config.has_queue_retention && t->config.retention_bytes >= 0;
}

static void pause_after(struct forward_sender *s, enum forward_wait failure)
{
    s->failure = failure;
    s->has_met_full_queue =
        waits_for_full_queue(s); /* the limit may be gone before the next attempt */
    s->state = SENDER_PAUSED;
    env_timer_start(env_of(s), &s->timer,
                    s->build_result == STATUS_DENIED ? UNCOPIED_RETRY_MS : FORWARD_RETRY_MS,
                    on_pause_over);
}

static void advance(struct forward_sender *s, uint32_t next)
{
    ASSERT(next > s->next && next <= s->open->intent.n);
    s->next = next;
    s->progress_ms = env_now_ms(env_of(s));
    s->failure = FORWARD_WAIT_NONE;
    if (next == s->open->intent.n) {
        s->on_sent(s->arg, s->target_end_offset);
        sender_free(s);
        return;
    }
    build(s);
}

/* Dead letters go only to the topic that their group names now, because only that path has an owner.
 * No user can take over a redrive. A subscription waits for a denied owner, because a new intent would
 * repeat what this one has sent. */
static bool must_abandon(struct forward_sender *s, const struct forward_source *source,
                         uint64_t *version)
{
    const struct forward_intent *intent = &s->open->intent;
    const struct cluster *cluster = s->forwarder->opts.cluster;
    if (source->target_id_of == NULL) return false;
    struct uuid target_id = source->target_id_of(intent->context, version);
    if (uuid_is_zero(target_id)) return false;
    const struct cluster_topic *target = cluster_topic_by_id(cluster, target_id);
    if (target == NULL) return true;
    if (source->is_feed)
        return target->is_deleting ||
               !subscriptions_have(cluster_subscriptions_text(target),
                                   slice_of_text(partition_spec(s->partition)->topic));
    if (source->is_redrive) return !forward_access_allows(s->forwarder, s->partition, intent);
    const struct group_config *c = cluster_group_config(cluster, source->group_of(intent->context));
    return !slice_equal_text(intent->target, c->dead_letter_topic);
}

/* Another topic can have the name of the queue's staging topic. */
static bool is_part_of_queue(const struct cluster *cluster, const struct cluster_topic *t,
                             const struct forward_source *source, struct slice context)
{
    uint64_t version;
    const struct cluster_topic *queue = cluster_queue_of_staging(cluster, t);
    return uuid_equal((queue != NULL ? queue : t)->topic_id,
                      source->target_id_of(context, &version));
}

/* NULL after a pause was started, or the sender has ended. */
static const struct cluster_topic *find_target(struct forward_sender *s)
{
    enum forward_wait wait;
    const struct forward_intent *intent = &s->open->intent;
    const struct forward_source *source = forwarder_source_of(s->forwarder, intent);
    const struct cluster_topic *t =
        forward_target_find(s->forwarder, source, intent->target, &wait);
    const struct cluster *cluster = s->forwarder->opts.cluster;
    uint64_t version = 0;
    if (must_abandon(s, source, &version)) {
        if (cluster_is_incomplete(cluster) || cluster_version(cluster) < version) {
            pause_after(s, FORWARD_WAIT_TARGET_MISSING);
        } else {
            s->on_sent(s->arg, FORWARD_ABANDONED);
            sender_free(s);
        }
        return NULL;
    }
    if (t == NULL)
        pause_after(s, wait);
    else if (cluster_partition(t, s->open->partition) == NULL)
        pause_after(s, FORWARD_WAIT_PARTITION_MISSING);
    else if (!source->is_redrive && forward_target_endangers_jobs(s->partition, t))
        pause_after(s, FORWARD_WAIT_TARGET_REFUSES);
    else if (source->is_feed && !is_part_of_queue(cluster, t, source, intent->context))
        pause_after(s, FORWARD_WAIT_TARGET_REFUSES);
    else if (!forward_access_allows(s->forwarder, s->partition, intent))
        pause_after(s, FORWARD_WAIT_OWNER_DENIED);
    else
        return t;
    return NULL;
}

/* ---- step 2 ---- */

static enum forward_wait wait_of(enum kafka_error error)
{
    if (error == KAFKA_STORAGE_ERROR) return FORWARD_WAIT_TARGET_FULL;
    if (error == KAFKA_NOT_ENOUGH_REPLICAS) return FORWARD_WAIT_TARGET_UNDER_REPLICATED;
    if (error == KAFKA_UNKNOWN_TOPIC_ID) return FORWARD_WAIT_TARGET_MISSING;
    if (error == KAFKA_INVALID_REQUEST) return FORWARD_WAIT_TARGET_REFUSES;
    return FORWARD_WAIT_TARGET_UNAVAILABLE;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct forward_sender *s = CONTAINER_OF(call, struct forward_sender, call);
    struct forward_reply reply = { .next_sequence = 0 };
    struct reader r = reader_of(body);
    if (error == KAFKA_NONE) forward_reply_decode(&r, 0, NULL, &reply);
    if (reply.next_sequence <= s->open->first_sequence + s->part.first) {
        pause_after(s, wait_of(error));
        return;
    }
    struct forward_reply_end end = { .end_offset = 0 };
    forward_reply_end_decode(&r, 0, NULL, &end);
    s->target_end_offset = end.end_offset;
    uint64_t next = reply.next_sequence - s->open->first_sequence;
    advance(s, next < s->open->intent.n ? (uint32_t)next : s->open->intent.n);
}

static void call_target(struct forward_sender *s, struct buf *take_batch)
{
    const struct cluster_topic *t = find_target(s);
    if (t == NULL) {
        buf_unref(take_batch);
        return;
    }
    if (!s->part.is_move && partition_may_be_queue(s->partition)) {
        buf_unref(take_batch); /* the setting arrived during step 1 */
        build(s);
        return;
    }
    take_batch->account = s->forwarder->opts.account; /* a job must not touch an account */
    account_add(take_batch->account, take_batch->size_bytes);
    s->state = SENDER_CALLING;
    bool is_feed = forwarder_source_of(s->forwarder, &s->open->intent)->is_feed;
    s->call = (struct leader_call){ .kind = is_feed ? LEADER_CALL_FEED : LEADER_CALL_FORWARD,
                                    .topic_id = t->topic_id,
                                    .partition = s->open->partition,
                                    .timeout_ms = CALL_TIMEOUT_MS,
                                    .cb = on_reply };
    leader_call_start(s->forwarder->opts.channel, &s->call, take_batch);
}

/* ---- step 1 ---- */

static enum status find_original(struct forward_part *part, uint32_t item, struct record *out)
{
    struct forward_sender *s = CONTAINER_OF(part, struct forward_sender, part);
    enum status found = forward_originals_find(&s->originals, item, out);
    part->is_original_forwarded =
        found == STATUS_OK && producer_id_is_forwarder(s->originals.walk.header.producer_id);
    return found;
}

static void build_work(struct rlog_scatter *op)
{
    struct forward_sender *s = CONTAINER_OF(op, struct forward_sender, originals.scatter);
    s->build_result = forward_part_build(&s->part);
}

static void on_downloaded(struct partition_read *read, enum status result)
{
    struct forward_sender *s = CONTAINER_OF(read, struct forward_sender, download);
    if (s->on_sent == NULL)
        sender_free(s);
    else if (result != STATUS_OK || read->entries.n == 0)
        pause_after(s, FORWARD_WAIT_SOURCE_UNREADABLE);
    else
        build(s);
}

static void download(struct forward_sender *s)
{
    enum status result;
    partition_read_close(&s->download);
    s->download = (struct partition_read){ .offset = s->open->intent.items[s->next].offset,
                                           .bytes_max = MIB(1),
                                           .cb = on_downloaded };
    if (partition_read_start(s->partition, &s->download, &result))
        on_downloaded(&s->download, result);
}

static void keep_original(struct forward_sender *s)
{
    if (s->failure != FORWARD_WAIT_SOURCE_UNREADABLE)
        TRACE_WARN(env_of(s)->trace,
                   "queue keeps a record that can have no dead letter; save it, then trim past it "
                   "topic=%s partition=%d offset=%" PRIu64,
                   s->part.topic, s->part.partition, s->open->intent.items[s->next].offset);
    pause_after(s, FORWARD_WAIT_SOURCE_UNREADABLE);
}

static void on_built(struct rlog_scatter *op)
{
    struct forward_sender *s = CONTAINER_OF(op, struct forward_sender, originals.scatter);
    forward_originals_close(&s->originals, s->maps);
    if (s->on_sent == NULL) {
        buf_unref(s->part.batch);
        sender_free(s);
    } else if (s->build_result == STATUS_NOT_READY) {
        download(s);
    } else if (s->build_result == STATUS_DENIED) {
        keep_original(s);
    } else if (s->build_result != STATUS_OK) {
        pause_after(s, FORWARD_WAIT_SOURCE_UNREADABLE);
    } else if (s->part.batch == NULL) {
        advance(s, s->part.end);
    } else {
        call_target(s, s->part.batch);
    }
}

static void build(struct forward_sender *s)
{
    const struct cluster_topic *t = find_target(s);
    if (t == NULL) return;
    const struct partition_spec *spec = partition_spec(s->partition);
    const struct forward_source *source = forwarder_source_of(s->forwarder, &s->open->intent);
    int64_t now_ms = env_wall_ms(env_of(s));
    s->part = (struct forward_part){
        .open = s->open,
        .compose = source->compose,
        .is_redrive = source->is_redrive,
        .partition = spec->id.partition,
        .is_move = partition_may_be_queue(s->partition),
        .kept_offset = partition_next_log_start(s->partition),
        .target_config = t->config,
        /* The clock of an earlier leader may have found the records due. */
        .time_ms = now_ms > s->open->opened_ms ? now_ms : s->open->opened_ms,
        .from = s->next,
        .find_original = find_original,
    };
    /* The target must see the headers of a redrive, and on a low disk those of dead letters. */
    if (source->is_redrive || (source->group_of != NULL && s->failure == FORWARD_WAIT_TARGET_FULL))
        s->part.target_config.compression = TOPIC_COMPRESSION_NONE;
    if (t->config.role.kind == TOPIC_STAGING)
        s->part.target_config.compression = TOPIC_COMPRESSION_NONE;
    snprintf(s->part.topic, sizeof s->part.topic, "%s", spec->topic);
    memcpy(s->part.queue_group, spec->config.queue_group, sizeof s->part.queue_group);
    s->state = SENDER_BUILDING;
    s->originals.scatter = (struct rlog_scatter){ .work = build_work, .cb = on_built };
    s->originals.downloaded = &s->download;
    const struct forward_intent *intent = &s->open->intent;
    const void *state = partition_extension(s->partition, intent->source);
    ASSERT(intent->n <= FORWARD_ITEMS_MAX);
    for (uint32_t i = s->next; source->is_withdrawn != NULL && i < intent->n; i++)
        s->part.is_withdrawn[i] =
            source->is_withdrawn(state, intent->context, intent->items[i].offset);
    if (!forward_originals_start(&s->originals, s->partition, s->maps, intent->items + s->next,
                                 intent->n - s->next))
        pause_after(s, FORWARD_WAIT_SOURCE_UNREADABLE);
}

/* ---- starting and canceling ---- */

static void on_begin(struct env_deferred *d)
{
    build(CONTAINER_OF(d, struct forward_sender, begin));
}

struct forward_sender *forward_sender_start(struct forwarder *f, struct partition *p,
                                            struct batch_maps *maps, struct open_intent *open,
                                            void (*on_sent)(void *arg, uint64_t target_end_offset),
                                            void *arg)
{
    struct forward_sender *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->forwarder = f;
    s->partition = p;
    s->open = open_intent_ref(open);
    s->on_sent = on_sent;
    s->arg = arg;
    s->maps = maps;
    s->progress_ms = env_now_ms(f->opts.env);
    partition_hold(p);
    f->senders_n++;
    env_defer(f->opts.env, &s->begin, on_begin);
    return s;
}

void forward_sender_cancel(struct forward_sender *take_s)
{
    take_s->on_sent = NULL;
    take_s->maps = NULL;
    if (take_s->state == SENDER_BUILDING) return;
    if (take_s->state == SENDER_CALLING) leader_call_cancel(&take_s->call);
    env_timer_stop(env_of(take_s), &take_s->timer);
    env_defer_cancel(&take_s->begin);
    sender_free(take_s);
}

bool forward_sender_is_sending_below(const struct forward_sender *s, uint64_t offset)
{
    return s->state != SENDER_PAUSED && s->open->offset_min < offset &&
           s->originals.log_start_offset < offset;
}

enum forward_wait forward_sender_wait(const struct forward_sender *s)
{
    if (env_now_ms(env_of(s)) - s->progress_ms < STALLED_MS) return FORWARD_WAIT_NONE;
    if (s->failure == FORWARD_WAIT_TARGET_FULL && s->has_met_full_queue) return FORWARD_WAIT_NONE;
    if (s->failure != FORWARD_WAIT_NONE) return s->failure;
    return s->state == SENDER_CALLING ? FORWARD_WAIT_TARGET_UNAVAILABLE
                                      : FORWARD_WAIT_SOURCE_UNREADABLE;
}
