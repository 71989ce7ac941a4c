/* Writes the records that a share group gives up on to its dead-letter topic (KIP-1191).
 *
 * 1. A record that is rejected, or has used up its deliveries, commits as archiving.
 * 2. The leader submits the group's archiving records to the forwarder.
 * 3. The forwarder writes each exactly once. Meanwhile they are archiving and moving (share_moves.c).
 * 4. When the intent closes, every replica marks them finished.
 *
 * Those of an intent from before feature level 6 finish as soon as it opens.
 *
 * A leader that takes over before the intent has opened repeats step 2. While the topic is missing or does not take
 * dead letters, or could lose a queue's jobs, the records stay archiving. If the group no longer
 * names a topic, they finish, or are retried if its delivery limit now allows that, or stay
 * (share_delivery_keeps_exhausted). */
#include <stdlib.h>

#include "broker/forwarding/forward_access.h"
#include "broker/forwarding/forward_state.h"
#include "broker/share/dead_letter.h"
#include "broker/share/feed.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"

/* Changed settings send no signal, so the leader looks again while records wait. */
enum { RECHECK_MS = 500 };
enum { FINISHES_AT_CLOSE = 1 }; /* a version of the context */

static enum status decode_context(struct slice context, struct share_dead_letters *out)
{
    struct reader r = reader_of(context);
    share_dead_letters_decode(
        &r, context.n > 0 && context.at[0] == FINISHES_AT_CLOSE ? FINISHES_AT_CLOSE : 0, NULL, out);
    return out->version <= FINISHES_AT_CLOSE ? reader_done(&r) : STATUS_MALFORMED;
}

/* ---- step 2 ---- */

bool share_has_dead_letter_topic(const struct share_delivery *d)
{
    const char *topic = share_config(d)->dead_letter_topic;
    return topic[0] != '\0' && strcmp(topic, partition_spec(d->owner->partition)->topic) != 0;
}

static bool is_queue(const struct cluster_topic *t)
{
    return t != NULL && t->config.queue_group[0] != '\0';
}

static const struct cluster_topic *topic_named(const struct share_delivery *d, const char *name)
{
    return cluster_topic_by_name(d->owner->service->opts.cluster, slice_of_text(name));
}

static bool is_target_ready(struct share_delivery *d, const char *topic)
{
    const struct share_service_opts *opts = &d->owner->service->opts;
    const char *prefix = opts->config->dead_letter_prefix;
    struct slice name = slice_of_text(topic);
    const struct cluster_topic *target = topic_named(d, topic);
    /* A topic that the broker created would take the name of a missing dead-letter queue. */
    bool lacks_queue = target == NULL &&
                       share_is_queue_group(d->owner->partition, d->state->group_id) &&
                       (strchr(topic, '.') == NULL || topic_name_has_fifo_suffix(name));
    if (lacks_queue || (strncmp(topic, prefix, strlen(prefix)) != 0 && !is_queue(target))) {
        forwarder_report_wait(d->owner->partition, name,
                              lacks_queue ? FORWARD_WAIT_TARGET_MISSING
                                          : FORWARD_WAIT_TARGET_MISNAMED);
        return false;
    }
    if (opts->config->auto_create_dead_letter_topics &&
        !env_timer_is_running(&d->owner->dead_letter_timer) && target == NULL &&
        forward_access_may_create(opts->forwarder, d->state->group_id, name))
        auto_create_dead_letter_topic(opts->auto_create, name,
                                      &partition_spec(d->owner->partition)->config);
    /* An intent would wait just the same, but could no longer follow a change of the group's topic. */
    if (target != NULL && forward_target_endangers_jobs(d->owner->partition, target)) return false;
    return forwarder_is_ready(d->owner->partition, EXTENSION_SHARE, name);
}

static struct buf *encode_context(const struct share_delivery *d, const struct group_config *config)
{
    struct share_dead_letters context;
    share_dead_letters_init(&context);
    context.group_id = d->state->group_id;
    context.generation = d->state->generation;
    context.version = FINISHES_AT_CLOSE;
    context.target_id = topic_named(d, config->dead_letter_topic)->topic_id;
    context.metadata_version = cluster_version(d->owner->service->opts.cluster);
    context.is_copied =
        config->copies_dead_letters || is_queue(topic_named(d, config->dead_letter_topic));
    /* The intent must stay a full copy if queue retention is turned off before it is sent. */
    context.is_copied |= partition_spec(d->owner->partition)->config.has_queue_retention;
    struct writer w;
    writer_init(&w, NULL);
    share_dead_letters_encode(&w, context.version, &context);
    return writer_finish_buf(&w);
}

/* Returns false if the forwarder cannot take an intent now. */
static bool submit(struct share_delivery *d, const struct group_config *config)
{
    struct share_window *w = &d->window;
    struct buf *context = encode_context(d, config);
    struct forward_intent intent = {
        .source = EXTENSION_SHARE,
        .target = slice_of_text(config->dead_letter_topic),
        .context = buf_slice(context),
        .items = calloc(w->counts[SHARE_ARCHIVING], sizeof *intent.items),
    };
    ASSERT(intent.items != NULL);
    for (size_t i = 0; i < w->n && intent.n < FORWARD_ITEMS_MAX; i++) {
        const struct share_record *r = &w->records[i];
        if (r->phase != SHARE_ARCHIVING || r->is_moving) continue;
        intent.items[intent.n++] = (struct forward_item){
            .offset = (uint64_t)r->offset,
            .count = (uint32_t)r->failed_deliveries,
            .kind = r->is_rejected ? SHARE_OUTCOME_REJECTED : SHARE_OUTCOME_EXHAUSTED,
        };
    }
    bool is_submitted = forwarder_submit(d->owner->partition, &intent);
    if (is_submitted) share_moves_mark(d, &intent);
    free(intent.items);
    buf_unref(context);
    return is_submitted;
}

/* A broker that has just restarted may not know yet that the group has a dead-letter topic. */
static void finish_without_dead_letters(struct share_delivery *d)
{
    if (cluster_version(d->owner->service->opts.cluster) < d->owner->state.metadata_version) return;
    bool keeps_exhausted = share_delivery_keeps_exhausted(d);
    /* Kept records can wait for days, so the window is not searched after every entry. */
    if (keeps_exhausted && env_timer_is_running(&d->owner->dead_letter_timer)) return;
    const struct group_config *config = share_config(d);
    int64_t limit = share_delivery_limit(d, config);
    bool retries_rejected = config->is_delivery_limit_set && config->delivery_count_limit < 0;
    for (size_t i = 0; i < d->window.n; i++) {
        struct share_record *r = &d->window.records[i];
        if (r->phase != SHARE_ARCHIVING || r->is_moving) continue;
        bool has_failed = r->failed_deliveries >= limit || r->is_rejected;
        if (has_failed && share_delivery_try_discard(d, r)) continue;
        if (!has_failed || retries_rejected) share_delivery_requeue(d, r);
    }
}

static void on_recheck(struct env_timer *t)
{
    share_dead_letters_submit(CONTAINER_OF(t, struct share_partition, dead_letter_timer));
}

/* Groups with one dead-letter topic share one intent at a time, so they take turns. */
static void move_to_back(struct share_partition *sp, struct share_delivery *d)
{
    HASH_DEL(sp->deliveries, d);
    HASH_ADD_KEYPTR(hh, sp->deliveries, d->state->group_id.at, d->state->group_id.n, d);
}

void share_dead_letters_submit(struct share_partition *sp)
{
    bool are_waiting = false;
    struct share_delivery *next = sp->deliveries;
    for (unsigned left = HASH_COUNT(sp->deliveries); left > 0 && next != NULL; left--) {
        struct share_delivery *d = next;
        next = d->hh.next;
        if (share_window_failed(&d->window) == 0) continue;
        const struct group_config *config = share_config(d);
        if (!share_has_dead_letter_topic(d))
            finish_without_dead_letters(d);
        else if (is_target_ready(d, config->dead_letter_topic) && submit(d, config))
            move_to_back(sp, d);
        are_waiting |= share_window_failed(&d->window) > 0;
    }
    if (are_waiting && !env_timer_is_running(&sp->dead_letter_timer))
        env_timer_start(sp->service->opts.env, &sp->dead_letter_timer, RECHECK_MS, on_recheck);
}

static void on_ready(void *state)
{
    struct share_partition *sp = state;
    share_dead_letters_submit(sp);
    if (sp->redrive != NULL) redrive_step(sp->redrive);
    feed_step(sp->feed);
}

static bool accepts_target(const struct cluster_topic *target)
{
    return target->config.is_dead_letter_topic || is_queue(target);
}

static struct slice group_of(struct slice encoded)
{
    struct share_dead_letters context;
    return decode_context(encoded, &context) == STATUS_OK ? context.group_id : SLICE_NULL;
}

/* ---- steps 3 and 4 ---- */

static void count_dead_letters(struct share_delivery *d, const struct forward_intent *intent)
{
    for (uint32_t i = 0; i < intent->n; i++) {
        bool is_rejected = intent->items[i].kind == SHARE_OUTCOME_REJECTED;
        share_count(d, is_rejected ? SHARE_COUNT_DEAD_REJECTED : SHARE_COUNT_DEAD_EXHAUSTED, 1);
    }
}

/* The records did fail, so their dead letters are written even if the group was reset meanwhile. */
static enum status take(void *state, struct forward_intent *intent, int64_t time_ms)
{
    struct share_partition *sp = state;
    struct share_dead_letters context;
    enum status s = decode_context(intent->context, &context);
    if (s != STATUS_OK) return s;
    if (context.version < FINISHES_AT_CLOSE &&
        !share_moves_set(sp, context.group_id, context.generation, intent, SHARE_OUTCOME_FINISHED))
        return STATUS_MALFORMED;
    struct share_delivery *d = share_partition_delivery(sp, context.group_id);
    if (d != NULL) count_dead_letters(d, intent);
    return STATUS_OK;
}

bool share_dead_letters_mover(struct slice encoded, struct slice *group_id, int64_t *generation)
{
    struct share_dead_letters context;
    if (decode_context(encoded, &context) != STATUS_OK) return false;
    *group_id = context.group_id;
    *generation = context.generation;
    return context.version == FINISHES_AT_CLOSE;
}

static void done(void *state, const struct forward_intent *intent)
{
    struct slice group_id;
    int64_t generation;
    if (share_dead_letters_mover(intent->context, &group_id, &generation))
        share_moves_finish(state, group_id, generation, intent);
}

/* The records are still failed, and follow the group's present settings. */
static void undo(void *state, const struct forward_intent *intent)
{
    struct slice group_id;
    int64_t generation;
    if (!share_dead_letters_mover(intent->context, &group_id, &generation)) return;
    struct share_delivery *d = share_partition_delivery(state, group_id);
    for (uint32_t i = 0; d != NULL && d->state->generation == generation && i < intent->n; i++) {
        struct share_record *r = share_window_find(&d->window, (int64_t)intent->items[i].offset);
        if (r != NULL) share_window_unmark_moving(&d->window, r);
    }
}

static struct uuid target_id_of(struct slice encoded, uint64_t *metadata_version)
{
    struct share_dead_letters context;
    enum status s = decode_context(encoded, &context);
    ASSERT(s == STATUS_OK);
    *metadata_version = context.metadata_version;
    return context.target_id;
}

uint64_t share_first_unwritten_dead_letter(const struct share_delivery *d)
{
    const struct partition *p = d->owner->partition;
    uint64_t first = UINT64_MAX;
    for (const struct open_intent *o = NULL; (o = forwarder_next_open(p, o)) != NULL;) {
        struct share_dead_letters context;
        if (o->intent.source != EXTENSION_SHARE ||
            decode_context(o->intent.context, &context) != STATUS_OK)
            continue;
        if (slice_equal(context.group_id, d->state->group_id) &&
            context.generation == d->state->generation && o->offset_min < first)
            first = o->offset_min;
    }
    return first;
}

static bool compose(struct forward_copy *copy)
{
    struct share_dead_letters context;
    enum status s = decode_context(copy->context, &context);
    ASSERT(s == STATUS_OK); /* `take` has checked it */
    return dead_letter_compose(copy, &context);
}

static const struct forward_source *variant_of(struct slice context)
{
    if (feed_has_format(context)) return &feed_source;
    return redrive_has_format(context) ? &redrive_source : &share_dead_letter_source;
}

const struct forward_source share_dead_letter_source = {
    .take = take,
    .done = done,
    .undo = undo,
    .target_id_of = target_id_of,
    .is_withdrawn = share_moves_is_withdrawn,
    .compose = compose,
    .on_ready = on_ready,
    .accepts_target = accepts_target,
    .group_of = group_of,
    .variant_of = variant_of,
};
