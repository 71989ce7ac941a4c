/* The intents of subscriptions. Each covers a range of the log, and lists its matching records.
 *
 * Exactly-once delivery depends only on the replicated state, whatever a leader submits. A queue has one
 * open intent at a time, `take` admits no gap and no repeat, and `done` moves the start offset. */
#include <inttypes.h>
#include <stdio.h>

#include "broker/forwarding/forward_state.h"
#include "broker/share/feed.h"
#include "broker/share/feed_progress.h"
#include "broker/sqs/sns_delivery.h"
#include "common/base/order.h"
#include "common/config/staging_topic.h"

static bool decode_context(struct slice encoded, struct feed_intent *out)
{
    struct reader r = reader_of(encoded);
    feed_intent_decode(&r, 0, NULL, out);
    return reader_done(&r) == STATUS_OK && out->first_offset >= 0 &&
           out->first_offset < out->end_offset && out->delay_ms >= 0;
}

/* For an intent that was submitted or taken. */
static struct feed_intent context_of(struct slice encoded)
{
    struct feed_intent context;
    bool is_valid = decode_context(encoded, &context);
    ASSERT(is_valid);
    return context;
}

/* NULL if the group was reset or deleted since the intent was submitted. */
static const struct share_group_state *group_of(const struct share_partition *sp,
                                                const struct feed_intent *context)
{
    const struct share_group_state *g = share_state_find(&sp->state, context->group_id);
    return g != NULL && g->generation == context->generation ? g : NULL;
}

bool feed_has_other_intent(const struct share_partition *sp, struct slice queue,
                           struct slice target)
{
    for (const struct open_intent *o = NULL; (o = forwarder_next_open(sp->partition, o)) != NULL;) {
        const struct forward_intent *open = &o->intent;
        if (!slice_equal(open->target, target) && open->source == EXTENSION_SHARE &&
            feed_has_format(open->context) &&
            (slice_equal(open->target, queue) ||
             slice_equal(queue_name_before(open->target, SQS_STAGING_SUFFIX), queue)))
            return true;
    }
    return false;
}

static struct slice queue_of(const struct feed_intent *context)
{
    return queue_name_before(context->group_id, FEED_GROUP_SUFFIX);
}

static enum status take(void *state, struct forward_intent *intent, int64_t time_ms)
{
    struct share_partition *sp = state;
    struct feed_intent context;
    if (!decode_context(intent->context, &context)) return STATUS_MALFORMED;
    const struct share_group_state *g = group_of(sp, &context);
    bool continues = g != NULL && feed_start_offset(g) >= context.first_offset &&
                     !feed_has_other_intent(sp, queue_of(&context), intent->target);
    uint32_t kept = 0;
    for (uint32_t i = 0; continues && i < intent->n; i++)
        if (intent->items[i].offset >= (uint64_t)feed_start_offset(g))
            intent->items[kept++] = intent->items[i];
    intent->n = kept;
    if (kept == 0) feed_note_intent(sp->feed, context.queue_id, FEED_INTENT_DROPPED);
    return STATUS_OK;
}

static bool is_withdrawn(const void *state, struct slice encoded, uint64_t offset)
{
    struct feed_intent context = context_of(encoded);
    const struct share_group_state *g = group_of(state, &context);
    return g == NULL || offset < (uint64_t)feed_start_offset(g);
}

/* A publisher's headers must not give orders to the staging topic, which delivers none of them. */
static void set_delayed(struct forward_copy *copy, const struct record *r, int64_t delay_ms)
{
    copy->key = r->key;
    copy->value = r->value;
    struct reader headers = reader_of(r->headers);
    for (struct record_header h; record_header_next(&headers, &h);)
        if (!slice_has_prefix(h.key, "flotilla-")) forward_copy_add_header(copy, h.key, h.value);
    forward_copy_add_header(copy, slice_of_text(HEADER_DELAY_MS),
                            slice_of_text(arena_printf(&copy->arena, "%" PRId64, delay_ms)));
}

static bool compose(struct forward_copy *copy)
{
    /* Retention has removed the record since the scan. */
    if (copy->original == NULL && copy->item.kind == FEED_ITEM_RECORD) return false;
    struct feed_intent context = context_of(copy->context);
    struct sns_delivery delivery = { .topic = copy->topic,
                                     .partition = copy->partition,
                                     .offset = (int64_t)copy->item.offset,
                                     .is_fifo_topic = context.is_fifo_topic,
                                     .is_raw = context.is_raw,
                                     .topic_arn = context.topic_arn,
                                     .queue = queue_of(&context),
                                     .is_fifo_queue = context.is_fifo_queue };
    struct record r = sns_delivery_compose(copy->original, &delivery, &copy->arena);
    if (context.delay_ms > 0)
        set_delayed(copy, &r, context.delay_ms);
    else
        forward_copy_set(copy, &r);
    return true;
}

static bool on_sent(void *state, const struct forward_intent *intent, uint64_t target_end_offset)
{
    const struct share_partition *sp = state;
    feed_note_intent(sp->feed, context_of(intent->context).queue_id, FEED_INTENT_SENT);
    return true;
}

static void done(void *state, const struct forward_intent *intent)
{
    struct feed_intent context = context_of(intent->context);
    struct share_range range = feed_range_below(context.end_offset);
    share_partition_apply(state,
                          &(struct share_change){ .kind = SHARE_CHANGE_KIND_UPDATE,
                                                  .group_id = context.group_id,
                                                  .epoch = context.generation,
                                                  .ranges = { .at = &range, .n = 1 } },
                          0);
}

static void undo(void *state, const struct forward_intent *intent)
{
    const struct share_partition *sp = state;
    feed_note_intent(sp->feed, context_of(intent->context).queue_id, FEED_INTENT_DROPPED);
}

static struct uuid target_id_of(struct slice encoded, uint64_t *metadata_version)
{
    struct feed_intent context = context_of(encoded);
    *metadata_version = context.metadata_version;
    return context.queue_id;
}

const struct forward_source feed_source = {
    .take = take,
    .on_sent = on_sent,
    .done = done,
    .undo = undo,
    .is_withdrawn = is_withdrawn,
    .compose = compose,
    .target_id_of = target_id_of,
    .is_feed = true,
};

/* ---- retention and compaction ---- */

static bool has_subscriber_without_state(const struct share_partition *sp)
{
    const char *topic = partition_spec(sp->partition)->topic;
    struct topic_matches queues = cluster_subscribers_of(sp->service->opts.cluster, topic);
    for (size_t i = 0; i < queues.n; i++) {
        char group[LIMIT_TOPIC_NAME + sizeof FEED_GROUP_SUFFIX];
        snprintf(group, sizeof group, "%s" FEED_GROUP_SUFFIX, queues.at[i]->name);
        if (share_state_find(&sp->state, slice_of_text(group)) == NULL) return true;
    }
    return false;
}

/* State without a subscription counts too, because this broker's metadata may be old. The group's
 * coordinator soon deletes state that is really left over. */
uint64_t feed_first_unforwarded_offset(const void *state)
{
    const struct share_partition *sp = state;
    if (partition_check_writable(sp->partition) == STATUS_OK && has_subscriber_without_state(sp))
        return 0;
    uint64_t first = share_writer_lowest_reset_offset(&sp->writer);
    for (const struct share_group_state *g = NULL; (g = share_state_next(&sp->state, g)) != NULL;)
        if (is_feed_group(g->group_id)) first = min_u64(first, (uint64_t)feed_start_offset(g));
    return first;
}

uint64_t feed_first_needed_offset(const void *state)
{
    const struct share_partition *sp = state;
    if (partition_spec(sp->partition)->config.role.kind != TOPIC_SNS) return UINT64_MAX;
    return feed_first_unforwarded_offset(sp);
}

/* ---- progress, for the controller ---- */

static struct list_offsets_feed progress_of(const struct partition *p,
                                            const struct cluster_topic *queue)
{
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    char group[LIMIT_TOPIC_NAME + sizeof FEED_GROUP_SUFFIX];
    snprintf(group, sizeof group, "%s" FEED_GROUP_SUFFIX, queue->name);
    const struct share_group_state *g =
        sp != NULL ? share_state_find(&sp->state, slice_of_text(group)) : NULL;
    int64_t log_start_offset = (int64_t)partition_next_log_start(p);
    return (struct list_offsets_feed){
        .queue_id = queue->topic_id,
        .offset = max_i64(g != NULL ? feed_start_offset(g) : 0, log_start_offset),
        .has_state = g != NULL,
        .is_fed_elsewhere = cluster_queue_is_fed_elsewhere(queue),
    };
}

bool share_feed_progress(const struct cluster *cluster, const struct partition *p,
                         struct uuid queue_id, struct arena *a, struct list_offsets_feed_array *out)
{
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    if (sp != NULL && !feed_has_noted_plan(sp->feed)) return false;
    struct topic_matches all = cluster_subscribers_of(cluster, partition_spec(p)->topic);
    ARRAY_OF(struct list_offsets_feed) behind = { 0 };
    for (size_t i = 0; i < all.n; i++) {
        if (!uuid_is_zero(queue_id) && !uuid_equal(all.at[i]->topic_id, queue_id)) continue;
        struct list_offsets_feed feed = progress_of(p, all.at[i]);
        if (!feed.has_state || feed.offset < (int64_t)partition_high_watermark(p))
            ARRAY_APPEND(&behind, feed);
    }
    bool fits = list_offsets_feed_array_init(out, a, (uint32_t)behind.n);
    for (size_t i = 0; fits && i < behind.n; i++) out->at[i] = behind.at[i];
    ARRAY_FREE(&behind);
    return fits;
}
