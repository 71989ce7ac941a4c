/* The forwarding extension of a partition. Its leader keeps a lane for each target topic that has
 * records on their way or waiting:
 *
 *   IDLE -> OPENING (the intent is proposed) -> OPEN (committed) -> SENDING -> SENT -> IDLE
 *
 * A lane is idle again as soon as the closing entry is proposed, so that the next intent shares its
 * commit. Callbacks only change a lane's state; `step` does the rest at the end of the loop iteration,
 * and every FORWARD_RETRY_MS while a lane exists. */
#include <stdlib.h>

#include "broker/forwarding/forward_access.h"
#include "broker/forwarding/forwarder_impl.h"
#include "common/base/assert.h"
#include "common/base/metrics.h"
#include "common/base/order.h"

/* For the batch maps of all partitions. It is enough for about 10 GiB of full batches. */
#define BATCH_MAPS_BYTES_MAX MIB(32)

enum lane_state { LANE_IDLE, LANE_OPENING, LANE_OPEN, LANE_SENDING, LANE_SENT };

struct lane {
    struct forwarding *forwarding;
    char target[LIMIT_TOPIC_NAME + 1];
    enum lane_state state;
    bool is_feed;               /* its intent is that of a subscription */
    bool is_wanted;             /* a source has asked for it since the last retry */
    enum forward_wait refusal;  /* why the source was last turned away from an idle lane */
    enum forward_wait reported; /* in the log */
    uint64_t since_ms;          /* of the oldest records in it */
    struct proposal opening;
    struct forward_sender *sender;
    uint64_t target_end_offset; /* in SENT */
    struct list node;
};

struct forwarding {
    struct forwarder *forwarder;
    struct partition *partition;
    struct forward_state state;
    bool is_leading;
    struct list lanes;
    struct batch_maps maps; /* empty unless it leads */
    struct env_deferred step;
    struct env_timer retry;
};

static void on_step(struct env_deferred *d);
static void on_retry(struct env_timer *t);

static struct env *env_of(const struct forwarding *x)
{
    return x->forwarder->opts.env;
}

const struct forward_source *forwarder_source_of(const struct forwarder *f,
                                                 const struct forward_intent *intent)
{
    const struct forward_source *source = f->sources[intent->source];
    bool has_variants = source != NULL && source->variant_of != NULL;
    return has_variants ? source->variant_of(intent->context) : source;
}

/* ---- lanes ---- */

static struct lane *lane_of(struct forwarding *x, struct slice target)
{
    LIST_FOR_EACH(node, &x->lanes)
    {
        struct lane *lane = LIST_ENTRY(node, struct lane, node);
        if (slice_equal_text(target, lane->target)) return lane;
    }
    struct lane *lane = calloc(1, sizeof *lane);
    ASSERT(lane != NULL);
    lane->forwarding = x;
    slice_to_text(target, lane->target, sizeof lane->target);
    lane->since_ms = env_now_ms(env_of(x));
    list_init(&lane->node);
    list_push_back(&x->lanes, &lane->node);
    if (!env_timer_is_running(&x->retry))
        env_timer_start(env_of(x), &x->retry, FORWARD_RETRY_MS, on_retry);
    return lane;
}

static void lane_free(struct lane *lane)
{
    proposal_forget(&lane->opening);
    if (lane->sender != NULL) forward_sender_cancel(lane->sender);
    list_remove(&lane->node);
    free(lane);
}

/* Subscriptions have their own limit, so that no number of full queues holds up another one. */
static bool has_room(const struct forwarding *x, const struct forward_source *source)
{
    size_t n = 0;
    LIST_FOR_EACH(node, &x->lanes)
    {
        const struct lane *lane = LIST_ENTRY(node, struct lane, node);
        n += lane->state != LANE_IDLE && lane->is_feed == source->is_feed;
    }
    return n < (source->is_feed ? FORWARD_FEED_INTENTS_MAX : FORWARD_INTENTS_MAX);
}

static void lane_enter(struct lane *lane, enum lane_state state)
{
    lane->state = state;
    env_defer(env_of(lane->forwarding), &lane->forwarding->step, on_step);
}

static enum status propose(struct forwarding *x, const struct forward_entry *entry,
                           struct proposal *proposal)
{
    struct writer w;
    writer_init(&w, NULL);
    forward_entry_encode(&w, 0, entry);
    struct buf *payload = writer_finish_buf(&w);
    ASSERT(payload != NULL);
    enum status s =
        partition_propose(x->partition, EXTENSION_FORWARD, buf_slice(payload), proposal);
    buf_unref(payload);
    return s;
}

static void on_opened(struct proposal *proposal, enum status result)
{
    /* After a failure the partition is about to resign. Until then the lane stays closed. */
    if (result == STATUS_OK) lane_enter(CONTAINER_OF(proposal, struct lane, opening), LANE_OPEN);
}

static void on_sent(void *arg, uint64_t target_end_offset)
{
    struct lane *lane = arg;
    lane->target_end_offset = target_end_offset;
    lane->sender = NULL;
    lane_enter(lane, LANE_SENT);
}

static bool tell_source(const struct lane *lane)
{
    const struct forwarding *x = lane->forwarding;
    const struct forward_intent *intent =
        &forward_state_find(&x->state, slice_of_text(lane->target))->intent;
    const struct forward_source *source = forwarder_source_of(x->forwarder, intent);
    return source->on_sent == NULL ||
           source->on_sent(partition_extension(x->partition, intent->source), intent,
                           lane->target_end_offset);
}

static struct forward_entry last_entry_of(const struct lane *lane)
{
    struct slice target = slice_of_text(lane->target);
    if (lane->target_end_offset == FORWARD_ABANDONED)
        return (struct forward_entry){ .kind = FORWARD_ENTRY_ABANDON, .abandon.target = target };
    return (struct forward_entry){ .kind = FORWARD_ENTRY_CLOSE, .close.target = target };
}

static void lane_step(struct lane *lane)
{
    struct forwarding *x = lane->forwarding;
    if (lane->state == LANE_OPEN) {
        /* There is none if the source has dropped every item. */
        struct open_intent *open = forward_state_find(&x->state, slice_of_text(lane->target));
        lane->state = open != NULL ? LANE_SENDING : LANE_IDLE;
        if (open != NULL)
            lane->sender =
                forward_sender_start(x->forwarder, x->partition, &x->maps, open, on_sent, lane);
    } else if (lane->state == LANE_SENT && tell_source(lane)) {
        struct forward_entry entry = last_entry_of(lane);
        struct proposal proposal = { .cb = NULL };
        if (propose(x, &entry, &proposal) != STATUS_OK) return;
        proposal_forget(&proposal);
        lane->state = LANE_IDLE;
        lane->since_ms = env_now_ms(env_of(x));
    }
}

static void step(struct forwarding *x)
{
    LIST_FOR_EACH(node, &x->lanes)
    {
        lane_step(LIST_ENTRY(node, struct lane, node));
    }
    for (size_t kind = 0; kind < EXTENSION_KINDS && x->is_leading; kind++) {
        void *source = partition_extension(x->partition, (enum extension_kind)kind);
        if (source != NULL && x->forwarder->sources[kind] != NULL)
            x->forwarder->sources[kind]->on_ready(source);
    }
}

static void on_step(struct env_deferred *d)
{
    step(CONTAINER_OF(d, struct forwarding, step));
}

static enum forward_wait lane_report(struct lane *lane)
{
    enum forward_wait wait =
        lane->sender != NULL ? forward_sender_wait(lane->sender) : lane->refusal;
    /* The dead letters of a drill wait for a topic that is a copy too. The switch ends that wait. */
    if (wait == FORWARD_WAIT_TARGET_REFUSES &&
        partition_check_writable(lane->forwarding->partition) != STATUS_OK)
        wait = FORWARD_WAIT_NONE;
    const struct partition_spec *spec = partition_spec(lane->forwarding->partition);
    if (wait != lane->reported && wait != FORWARD_WAIT_NONE)
        TRACE_WARN(env_of(lane->forwarding)->trace,
                   "records wait to be forwarded partition=%s-%d target=%s reason=%s", spec->topic,
                   spec->id.partition, lane->target, forward_wait_name(wait));
    lane->reported = wait;
    return wait;
}

/* A topic can have 1,000 subscribers, so the wait of one is not reported as that of the partition. */
static bool is_stalled_feed(const struct lane *lane)
{
    enum forward_wait wait = lane->reported;
    if (wait == FORWARD_WAIT_NONE || wait == FORWARD_WAIT_SOURCE_UNREADABLE) return false;
    return lane->is_feed || wait == FORWARD_WAIT_FILTER_INVALID ||
           wait == FORWARD_WAIT_SUBSCRIPTION_INVALID || wait == FORWARD_WAIT_FEED_GROUP_UNAVAILABLE;
}

void forwarder_each_stalled_feed(const struct partition *p,
                                 void (*visit)(void *arg, const char *target,
                                               enum forward_wait why),
                                 void *arg)
{
    const struct forwarding *x = partition_extension(p, EXTENSION_FORWARD);
    if (x == NULL || !x->is_leading) return;
    LIST_FOR_EACH(node, &x->lanes)
    {
        const struct lane *lane = LIST_ENTRY(node, struct lane, node);
        if (is_stalled_feed(lane)) visit(arg, lane->target, lane->reported);
    }
}

static void on_retry(struct env_timer *t)
{
    struct forwarding *x = CONTAINER_OF(t, struct forwarding, retry);
    enum forward_wait first_wait = FORWARD_WAIT_NONE;
    LIST_FOR_EACH_SAFE(node, &x->lanes)
    {
        struct lane *lane = LIST_ENTRY(node, struct lane, node);
        if (lane->state == LANE_IDLE && !lane->is_wanted) {
            lane_free(lane);
            continue;
        }
        enum forward_wait wait = lane_report(lane);
        if (first_wait == FORWARD_WAIT_NONE && !is_stalled_feed(lane)) first_wait = wait;
        lane->is_wanted = false;
    }
    partition_set_forward_wait(x->partition, first_wait);
    if (!list_is_empty(&x->lanes)) env_timer_start(env_of(x), t, FORWARD_RETRY_MS, on_retry);
    step(x);
}

/* ---- submitting ---- */

/* Returns the lane and the target topic if an intent may be proposed now. */
static struct lane *claim_lane(struct partition *p, const struct forward_intent *intent,
                               const struct cluster_topic **topic)
{
    struct forwarding *x = partition_extension_attach(p, EXTENSION_FORWARD);
    if (!x->is_leading) return NULL;
    struct lane *lane = lane_of(x, intent->target);
    lane->is_wanted = true;
    const struct forward_source *source = forwarder_source_of(x->forwarder, intent);
    if (lane->state != LANE_IDLE || !has_room(x, source)) return NULL;
    lane->is_feed = source->is_feed;
    *topic = forward_target_find(x->forwarder, source, intent->target, &lane->refusal);
    return *topic != NULL ? lane : NULL;
}

bool forwarder_is_ready(struct partition *p, enum extension_kind source, struct slice target)
{
    const struct cluster_topic *topic;
    return claim_lane(p, &(struct forward_intent){ .source = source, .target = target }, &topic) !=
           NULL;
}

void forwarder_report_wait(struct partition *p, struct slice target, enum forward_wait reason)
{
    struct forwarding *x = partition_extension_attach(p, EXTENSION_FORWARD);
    if (!x->is_leading) return;
    struct lane *lane = lane_of(x, target);
    lane->is_wanted = true;
    lane->refusal = reason;
}

bool forwarder_submit(struct partition *p, const struct forward_intent *intent)
{
    const struct cluster_topic *topic;
    struct lane *lane = claim_lane(p, intent, &topic);
    if (lane == NULL) return false;
    struct forwarding *x = lane->forwarding;
    if (!forward_access_allows(x->forwarder, p, intent)) {
        lane->refusal = FORWARD_WAIT_OWNER_DENIED;
        return false;
    }
    uint64_t random;
    env_random(env_of(x), &random, sizeof random);
    int32_t partition =
        intent->partition != NULL ? *intent->partition : partition_spec(p)->id.partition;
    struct forward_entry entry = { .kind = FORWARD_ENTRY_OPEN };
    entry.open.intent = (struct forward_stored_intent){
        .source = (int8_t)intent->source,
        .target = intent->target,
        .partition = partition % (int32_t)topic->partitions_n,
        .producer_id = FORWARDER_ID_MIN | (int64_t)(random >> 2),
        .opened_ms = env_wall_ms(env_of(x)),
        .context = intent->context,
        .items = { .at = intent->items, .n = intent->n },
    };
    ASSERT(forward_intent_is_valid(&entry.open.intent));
    lane->opening.cb = on_opened;
    if (propose(x, &entry, &lane->opening) != STATUS_OK) return false;
    lane->state = LANE_OPENING;
    lane->since_ms = env_now_ms(env_of(x));
    return true;
}

/* ---- the extension ---- */

static void *create(void *owner, struct partition *p)
{
    struct forwarding *x = calloc(1, sizeof *x);
    ASSERT(x != NULL);
    x->forwarder = owner;
    x->partition = p;
    x->maps.budget = &x->forwarder->map_budget;
    forward_state_init(&x->state);
    list_init(&x->lanes);
    return x;
}

static void destroy(void *state)
{
    struct forwarding *x = state;
    forward_state_close(&x->state);
    free(x);
}

static enum status apply_open(struct forwarding *x, struct forward_stored_intent *stored,
                              uint32_t term)
{
    if (!forward_intent_is_valid(stored) || forward_state_find(&x->state, stored->target) != NULL)
        return STATUS_MALFORMED;
    struct forward_intent intent = { .source = (enum extension_kind)stored->source,
                                     .target = stored->target,
                                     .context = stored->context,
                                     .items = stored->items.at,
                                     .n = stored->items.n };
    const struct forward_source *source = forwarder_source_of(x->forwarder, &intent);
    void *source_state = partition_extension(x->partition, intent.source);
    if (source == NULL) return STATUS_UNSUPPORTED_VERSION;
    if (source_state == NULL) return STATUS_OK; /* it has no records that could be taken */
    enum status s = source->take(source_state, &intent, stored->opened_ms);
    if (s != STATUS_OK || intent.n == 0) return s;
    stored->context = intent.context;
    stored->items.n = intent.n;
    forward_state_open(&x->state, stored, term);
    return STATUS_OK;
}

static enum status apply_close(struct forwarding *x, const struct forward_entry *entry)
{
    bool is_abandoned = entry->kind == FORWARD_ENTRY_ABANDON;
    struct open_intent *open =
        forward_state_find(&x->state, is_abandoned ? entry->abandon.target : entry->close.target);
    if (open == NULL) return STATUS_MALFORMED;
    const struct forward_source *source = forwarder_source_of(x->forwarder, &open->intent);
    void *source_state = partition_extension(x->partition, open->intent.source);
    void (*end)(void *, const struct forward_intent *) = is_abandoned ? source->undo : source->done;
    if (end != NULL && source_state != NULL) end(source_state, &open->intent);
    forward_state_remove(open);
    return STATUS_OK;
}

static enum status apply_entry(void *state, const struct internal_batch *b, uint64_t index)
{
    struct forward_entry entry;
    struct reader r = reader_of(b->payload);
    struct arena arena;
    arena_init(&arena, LIMIT_COMMAND_BYTES);
    forward_entry_decode(&r, 0, &arena, &entry);
    enum status s = reader_done(&r);
    if (s == STATUS_OK)
        s = entry.kind == FORWARD_ENTRY_OPEN ? apply_open(state, &entry.open.intent, b->term)
                                             : apply_close(state, &entry);
    arena_close(&arena);
    return s;
}

static void apply_log_start(void *state, uint64_t offset)
{
    batch_maps_forget_below(&((struct forwarding *)state)->maps, offset);
}

static struct buf *save(const void *state)
{
    return forward_state_save(&((const struct forwarding *)state)->state);
}

static enum status load(void *state, struct slice bytes)
{
    struct forwarding *x = state;
    enum status s = forward_state_load(&x->state, bytes);
    for (struct open_intent *o = NULL; (o = forward_state_next(&x->state, o)) != NULL;)
        if (x->forwarder->sources[o->intent.source] == NULL) return STATUS_UNSUPPORTED_VERSION;
    return s;
}

static void lead(void *state)
{
    struct forwarding *x = state;
    x->is_leading = true;
    for (struct open_intent *o = NULL; (o = forward_state_next(&x->state, o)) != NULL;) {
        struct lane *lane = lane_of(x, o->intent.target);
        lane->is_feed = forwarder_source_of(x->forwarder, &o->intent)->is_feed;
        lane_enter(lane, LANE_OPEN);
    }
}

static void resign(void *state)
{
    struct forwarding *x = state;
    x->is_leading = false;
    LIST_FOR_EACH_SAFE(node, &x->lanes)
    {
        lane_free(LIST_ENTRY(node, struct lane, node));
    }
    batch_maps_forget_below(&x->maps, UINT64_MAX);
    env_defer_cancel(&x->step);
    env_timer_stop(env_of(x), &x->retry);
    partition_set_forward_wait(x->partition, FORWARD_WAIT_NONE);
}

static uint64_t first_needed_offset(const void *state)
{
    const struct forwarding *x = state;
    bool pins_all = partition_spec(x->partition)->config.has_queue_retention;
    uint64_t first = UINT64_MAX;
    for (const struct open_intent *o = NULL; (o = forward_state_next(&x->state, o)) != NULL;)
        if ((pins_all || forwarder_source_of(x->forwarder, &o->intent)->pins_log) &&
            o->offset_min < first)
            first = o->offset_min;
    return first;
}

static void add_needed_offsets(const void *state, struct offset_set *out)
{
    const struct forwarding *x = state;
    for (const struct open_intent *o = NULL; (o = forward_state_next(&x->state, o)) != NULL;) {
        struct offset_set items = { 0 };
        uint64_t *offsets = calloc(o->intent.n + 1, sizeof *offsets);
        ASSERT(offsets != NULL);
        for (uint32_t i = 0; i < o->intent.n; i++) offsets[i] = o->intent.items[i].offset;
        qsort(offsets, o->intent.n, sizeof *offsets, order_u64);
        for (uint32_t i = 0; i < o->intent.n; i++)
            offset_set_append(&items, offsets[i], offsets[i] + 1);
        offset_set_add_all(out, &items);
        offset_set_close(&items);
        free(offsets);
    }
}

uint64_t forwarder_first_open_offset(const struct partition *p)
{
    const struct forwarding *x = partition_extension(p, EXTENSION_FORWARD);
    return x != NULL ? first_needed_offset(x) : UINT64_MAX;
}

bool forwarder_is_sending_below(const struct partition *p, uint64_t offset)
{
    struct forwarding *x = partition_extension(p, EXTENSION_FORWARD);
    if (x == NULL) return false;
    LIST_FOR_EACH(node, &x->lanes)
    {
        const struct forward_sender *s = LIST_ENTRY(node, struct lane, node)->sender;
        if (s != NULL && forward_sender_is_sending_below(s, offset)) return true;
    }
    return false;
}

int64_t forwarder_producer_id(const struct partition *p)
{
    const struct forwarding *x = partition_extension(p, EXTENSION_FORWARD);
    return x != NULL ? x->state.producer_id : 0;
}

const struct open_intent *forwarder_next_open(const struct partition *p,
                                              const struct open_intent *after)
{
    const struct forwarding *x = partition_extension(p, EXTENSION_FORWARD);
    return x != NULL ? forward_state_next(&x->state, after) : NULL;
}

static const struct extension_type extension = {
    .entry_type = ENTRY_FORWARD,
    .section = SECTION_FORWARD,
    .create = create,
    .destroy = destroy,
    .apply_entry = apply_entry,
    .apply_log_start = apply_log_start,
    .save = save,
    .load = load,
    .lead = lead,
    .resign = resign,
    .first_needed_offset = first_needed_offset,
    .add_needed_offsets = add_needed_offsets,
};

/* ---- the metric ---- */

struct oldest_reading {
    const struct forwarder *forwarder;
    struct metrics_reading *into;
    bool is_forwarding;
    uint64_t age_ms;
};

static void measure_partition(void *arg, struct partition *p)
{
    struct oldest_reading *reading = arg;
    const struct forwarding *x = partition_extension(p, EXTENSION_FORWARD);
    if (x == NULL || !x->is_leading) return;
    reading->is_forwarding = true;
    LIST_FOR_EACH(node, &x->lanes)
    {
        const struct lane *lane = LIST_ENTRY(node, struct lane, node);
        uint64_t age_ms = env_now_ms(env_of(x)) - lane->since_ms;
        bool has_records = lane->state != LANE_IDLE || lane->refusal != FORWARD_WAIT_NONE;
        if (has_records && age_ms > reading->age_ms) reading->age_ms = age_ms;
    }
}

static void measure_topic(void *arg, const struct cluster_topic *t)
{
    struct oldest_reading reading = *(const struct oldest_reading *)arg;
    catalog_each_of_topic(reading.forwarder->opts.catalog, t->topic_id, measure_partition,
                          &reading);
    if (reading.is_forwarding)
        metrics_emit(reading.into, (const char *[]){ t->name }, (double)reading.age_ms / 1000);
}

static void read_oldest(void *arg, struct metrics_reading *into)
{
    struct oldest_reading reading = { .forwarder = arg, .into = into };
    cluster_each_topic(reading.forwarder->opts.cluster, measure_topic, &reading);
}

/* ---- the forwarder ---- */

struct forwarder *forwarder_new(const struct forwarder_opts *opts)
{
    struct forwarder *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->opts = *opts;
    batch_map_budget_init(&f->map_budget, BATCH_MAPS_BYTES_MAX);
    partition_shard_extend(catalog_shard(opts->catalog), EXTENSION_FORWARD, &extension, f);
    forward_target_serve(f);
    metrics_read(
        opts->metrics, METRIC_GAUGE, "forward_oldest_seconds",
        "How long delayed messages, check requests, dead letters or subscribed records of "
        "the topic have waited for their target, in the partitions that this broker leads.",
        (const char *[]){ "topic" }, 1, read_oldest, f);
    return f;
}

void forwarder_add_source(struct forwarder *f, enum extension_kind kind,
                          const struct forward_source *source)
{
    f->sources[kind] = source;
}

static void on_closed(struct env_deferred *d)
{
    const struct forwarder *f = CONTAINER_OF(d, struct forwarder, closed);
    f->on_closed(f->on_closed_arg);
}

void forwarder_sender_ended(struct forwarder *f)
{
    ASSERT(f->senders_n > 0);
    if (--f->senders_n == 0 && f->on_closed != NULL) env_defer(f->opts.env, &f->closed, on_closed);
}

void forwarder_close(struct forwarder *f, void (*callback)(void *arg), void *arg)
{
    f->on_closed = callback;
    f->on_closed_arg = arg;
    if (f->senders_n == 0) env_defer(f->opts.env, &f->closed, on_closed);
}

void forwarder_free(struct forwarder *f)
{
    ASSERT(f == NULL || f->senders_n == 0);
    free(f);
}
