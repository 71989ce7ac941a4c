/* Sends the copies of one open intent, a part at a time:
 *
 * 1. Read the batches that hold the next items, until enough bytes are held.
 * 2. Build a part of about 1 MiB in a job (forward_part.h).
 * 3. Call the target's leader, whose reply says which item it needs next.
 *
 * After any failure it pauses and starts again at step 1. The target discards what it already has. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/forwarding/forward_access.h"
#include "broker/forwarding/forward_part.h"
#include "broker/forwarding/forwarder_impl.h"
#include "common/base/assert.h"

enum {
    HELD_BYTES_ENOUGH = 2 << 20,
    READ_AHEAD_BYTES = 256 << 10, /* if the next item is at most NEAR_OFFSETS further on */
    NEAR_OFFSETS = 16,
    CALL_TIMEOUT_MS = 10000, /* the name may belong to another topic by then */
    STALLED_MS = 2000,       /* a failover is shorter, and is not reported */
};

enum sender_state { SENDER_PAUSED, SENDER_READING, SENDER_BUILDING, SENDER_CALLING };

struct forward_sender {
    struct forwarder *forwarder;
    struct partition *partition;
    struct open_intent *open;
    void (*on_sent)(void *arg); /* NULL once it is canceled */
    void *arg;
    enum sender_state state;
    uint32_t next;     /* the first item that the target is not known to have */
    uint32_t gathered; /* the items [next, gathered) have their batch_of */
    uint32_t *batch_of;
    struct entry *held;
    size_t held_n, held_bytes;
    size_t last_found; /* position in `held` */
    uint64_t progress_ms;
    enum forward_wait failure; /* the latest since then */
    struct partition_read read;
    struct forward_part part;
    enum status build_result;
    struct env_job job;
    struct leader_call call;
    struct env_timer timer;
    struct env_deferred begin;
};

static void gather(struct forward_sender *s);

static struct env *env_of(const struct forward_sender *s)
{
    return s->forwarder->opts.env;
}

static void drop_held(struct forward_sender *s)
{
    for (size_t i = 0; i < s->held_n; i++) buf_unref(s->held[i].piece.buf);
    s->held_n = s->held_bytes = s->last_found = 0;
    s->gathered = s->next;
}

static void sender_free(struct forward_sender *s)
{
    drop_held(s);
    free(s->held);
    free(s->batch_of);
    open_intent_unref(s->open);
    partition_release(s->partition);
    forwarder_sender_ended(s->forwarder);
    free(s);
}

static void on_pause_over(struct env_timer *t)
{
    gather(CONTAINER_OF(t, struct forward_sender, timer));
}

static void pause_after(struct forward_sender *s, enum forward_wait failure)
{
    drop_held(s);
    s->failure = failure;
    s->state = SENDER_PAUSED;
    env_timer_start(env_of(s), &s->timer, FORWARD_RETRY_MS, on_pause_over);
}

static void advance(struct forward_sender *s, uint32_t next)
{
    ASSERT(next > s->next && next <= s->open->intent.n);
    s->next = next;
    s->progress_ms = env_now_ms(env_of(s));
    s->failure = FORWARD_WAIT_NONE;
    if (next == s->open->intent.n) {
        s->on_sent(s->arg);
        sender_free(s);
        return;
    }
    if (next >= s->gathered) drop_held(s);
    gather(s);
}

/* NULL after a pause was started. */
static const struct cluster_topic *find_target(struct forward_sender *s)
{
    enum forward_wait wait;
    const struct forward_intent *intent = &s->open->intent;
    const struct cluster_topic *t =
        forward_target_find(s->forwarder, intent->source, intent->target, &wait);
    if (t == NULL)
        pause_after(s, wait);
    else if (cluster_partition(t, s->open->partition) == NULL)
        pause_after(s, FORWARD_WAIT_PARTITION_MISSING);
    else if (!forward_access_allows(s->forwarder, s->partition, intent))
        pause_after(s, FORWARD_WAIT_OWNER_DENIED);
    else
        return t;
    return NULL;
}

/* ---- step 3 ---- */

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
    take_batch->account = s->forwarder->opts.account; /* a job must not touch an account */
    account_add(take_batch->account, take_batch->size_bytes);
    s->state = SENDER_CALLING;
    s->call = (struct leader_call){ .kind = LEADER_CALL_FORWARD,
                                    .topic_id = t->topic_id,
                                    .partition = s->open->partition,
                                    .timeout_ms = CALL_TIMEOUT_MS,
                                    .cb = on_reply };
    leader_call_start(s->forwarder->opts.channel, &s->call, take_batch);
}

/* ---- step 2 ---- */

static void build_work(struct env_job *job)
{
    struct forward_sender *s = CONTAINER_OF(job, struct forward_sender, job);
    s->build_result = forward_part_build(&s->part);
}

static void on_built(struct env_job *job)
{
    struct forward_sender *s = CONTAINER_OF(job, struct forward_sender, job);
    if (s->on_sent == NULL) {
        buf_unref(s->part.batch);
        sender_free(s);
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
    int64_t now_ms = env_wall_ms(env_of(s));
    s->part = (struct forward_part){
        .open = s->open,
        .compose = s->forwarder->sources[s->open->intent.source]->compose,
        .partition = spec->id.partition,
        .target_config = t->config,
        /* The clock of an earlier leader may have found the records due. */
        .time_ms = now_ms > s->open->opened_ms ? now_ms : s->open->opened_ms,
        .from = s->next,
        .to = s->gathered,
        .batches = s->held,
        .batches_n = s->held_n,
        .batch_of = s->batch_of,
    };
    snprintf(s->part.topic, sizeof s->part.topic, "%s", spec->topic);
    s->state = SENDER_BUILDING;
    env_spawn(env_of(s), &s->job, ENV_JOB_READ, build_work, on_built);
}

/* ---- step 1 ---- */

/* Most items are in the batch of the one before, or in the next. */
static uint32_t find_held(struct forward_sender *s, uint64_t offset)
{
    for (size_t i = 0; i < s->held_n; i++) {
        size_t at = (s->last_found + i) % s->held_n;
        if (offset < s->held[at].offset || offset >= entry_offset_end(&s->held[at])) continue;
        s->last_found = at;
        return (uint32_t)at;
    }
    return FORWARD_NO_BATCH;
}

static void hold_entries(struct forward_sender *s, const struct rlog_read *read)
{
    struct entry *held = realloc(s->held, (s->held_n + read->n + 1) * sizeof *held);
    ASSERT(held != NULL);
    s->held = held;
    s->last_found = s->held_n;
    for (size_t i = 0; i < read->n; i++) {
        held[s->held_n] = read->entries[i];
        buf_ref(held[s->held_n++].piece.buf);
        s->held_bytes += read->entries[i].length_bytes;
    }
}

/* Returns false after a pause was started. A record counts as gone only if the log proves it. */
static bool take_read(struct forward_sender *s, enum status result)
{
    struct partition_facts facts;
    partition_facts(s->partition, &facts);
    bool is_settled = result == STATUS_OK &&
                      (s->read.entries.n > 0 || partition_spec(s->partition)->config.is_compacted);
    if (is_settled) hold_entries(s, &s->read.entries);
    partition_read_close(&s->read);
    if (!is_settled && s->read.offset >= facts.log_start_offset) {
        pause_after(s, FORWARD_WAIT_SOURCE_UNREADABLE);
        return false;
    }
    s->batch_of[s->gathered++] = find_held(s, s->read.offset);
    return true;
}

static void on_read(struct partition_read *read, enum status result)
{
    struct forward_sender *s = CONTAINER_OF(read, struct forward_sender, read);
    if (s->on_sent == NULL) {
        partition_read_close(read);
        sender_free(s);
    } else if (take_read(s, result)) {
        gather(s);
    }
}

static bool next_item_is_near(const struct forward_sender *s)
{
    const struct forward_item *item = &s->open->intent.items[s->gathered];
    return s->gathered + 1 < s->open->intent.n && item[1].offset > item->offset &&
           item[1].offset - item->offset <= NEAR_OFFSETS;
}

static void gather(struct forward_sender *s)
{
    while (s->gathered < s->open->intent.n) {
        uint64_t offset = s->open->intent.items[s->gathered].offset;
        uint32_t position = find_held(s, offset);
        if (position != FORWARD_NO_BATCH) {
            s->batch_of[s->gathered++] = position;
            continue;
        }
        if (s->held_bytes >= HELD_BYTES_ENOUGH && s->gathered > s->next) break;
        enum status result;
        s->state = SENDER_READING;
        s->read = (struct partition_read){ .offset = offset,
                                           .bytes_max = next_item_is_near(s) ? READ_AHEAD_BYTES : 1,
                                           .cb = on_read };
        if (!partition_read_start(s->partition, &s->read, &result) || !take_read(s, result)) return;
    }
    build(s);
}

/* ---- starting and canceling ---- */

static void on_begin(struct env_deferred *d)
{
    gather(CONTAINER_OF(d, struct forward_sender, begin));
}

struct forward_sender *forward_sender_start(struct forwarder *f, struct partition *p,
                                            struct open_intent *open, void (*on_sent)(void *arg),
                                            void *arg)
{
    struct forward_sender *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->forwarder = f;
    s->partition = p;
    s->open = open_intent_ref(open);
    s->on_sent = on_sent;
    s->arg = arg;
    s->batch_of = calloc(open->intent.n, sizeof *s->batch_of);
    ASSERT(s->batch_of != NULL);
    s->progress_ms = env_now_ms(f->opts.env);
    partition_hold(p);
    f->senders_n++;
    env_defer(f->opts.env, &s->begin, on_begin);
    return s;
}

void forward_sender_cancel(struct forward_sender *take_s)
{
    take_s->on_sent = NULL;
    if (take_s->state == SENDER_READING || take_s->state == SENDER_BUILDING) return;
    if (take_s->state == SENDER_CALLING) leader_call_cancel(&take_s->call);
    env_timer_stop(env_of(take_s), &take_s->timer);
    env_defer_cancel(&take_s->begin);
    sender_free(take_s);
}

enum forward_wait forward_sender_wait(const struct forward_sender *s)
{
    if (env_now_ms(env_of(s)) - s->progress_ms < STALLED_MS) return FORWARD_WAIT_NONE;
    if (s->failure != FORWARD_WAIT_NONE) return s->failure;
    return s->state == SENDER_CALLING ? FORWARD_WAIT_TARGET_UNAVAILABLE
                                      : FORWARD_WAIT_SOURCE_UNREADABLE;
}
