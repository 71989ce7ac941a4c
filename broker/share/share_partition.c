/* The share state of a partition as an extension of its replica. Every replica applies the entries.
 * The leader also keeps a struct share_delivery for each group. */
#include <stdlib.h>

#include "broker/share/feed.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"
#include "broker/share/share_readers.h"

/* ---- the leader's deliveries ---- */

struct share_delivery *share_partition_delivery(const struct share_partition *sp,
                                                struct slice group_id)
{
    struct share_delivery *d;
    HASH_FIND(hh, sp->deliveries, group_id.at, group_id.n, d);
    return d;
}

struct share_delivery *share_delivery_find(const struct partition *p, struct slice group_id)
{
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    struct share_delivery *d = sp != NULL ? share_partition_delivery(sp, group_id) : NULL;
    return d != NULL && !d->is_feed ? d : NULL;
}

size_t share_delivery_room(const struct share_delivery *d)
{
    size_t all = d->owner->unfinished, own = share_window_unfinished(&d->window);
    if (own >= SHARE_UNFINISHED_MAX || all >= SHARE_PARTITION_UNFINISHED_MAX) return 0;
    size_t own_room = SHARE_UNFINISHED_MAX - own, room = SHARE_PARTITION_UNFINISHED_MAX - all;
    return own_room < room ? own_room : room;
}

static void delivery_add(struct share_partition *sp, const struct share_group_state *g)
{
    struct share_delivery *d = share_delivery_new(sp, g);
    d->finished.period_start_ms = env_now_ms(share_env(d));
    share_survey_init(d);
    share_metrics_begin(d);
    HASH_ADD_KEYPTR(hh, sp->deliveries, g->group_id.at, g->group_id.n, d);
}

static void delivery_remove(struct share_partition *sp, struct share_delivery *d)
{
    HASH_DEL(sp->deliveries, d);
    share_survey_close(d);
    share_delivery_free(d);
}

static void on_applied(void *state)
{
    struct share_partition *sp = state;
    for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        share_delivery_settle(d);
    share_dead_letters_submit(sp);
    feed_step_soon(sp->feed);
    if (sp->redrive != NULL) redrive_step(sp->redrive);
}

static void on_lead(void *state)
{
    struct share_partition *sp = state;
    list_push_back(&sp->service->led, &sp->led_node);
    sp->sent = (struct share_rate){ .period_start_ms = env_now_ms(sp->service->opts.env) };
    for (const struct share_group_state *g = NULL; (g = share_state_next(&sp->state, g)) != NULL;)
        delivery_add(sp, g);
    share_moves_restore(sp);
    /* A change of leader must not make a queue wait for its coordinator, unless a mirror may still
     * be copying the group. */
    bool was_mirrored = partition_extension(sp->partition, EXTENSION_MIRROR) != NULL;
    for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        d->is_queue_open = !was_mirrored;
    feed_follow_metadata(sp);
    on_applied(sp);
}

static void on_resign(void *state)
{
    struct share_partition *sp = state;
    list_remove(&sp->led_node);
    env_timer_stop(sp->service->opts.env, &sp->dead_letter_timer);
    env_timer_stop(sp->service->opts.env, &sp->handover_timer);
    env_timer_stop(sp->service->opts.env, &sp->keys.timer);
    while (sp->deliveries != NULL) delivery_remove(sp, sp->deliveries);
    feed_free(sp->feed);
    share_writer_abandon(&sp->writer);
    if (sp->redrive != NULL) redrive_stop(sp->redrive);
    share_retention_resign(sp);
}

/* ---- every replica ---- */

static void warn_of_dropped_dead_letters(const struct share_delivery *d)
{
    const struct partition_spec *spec = partition_spec(d->owner->partition);
    char group[GROUP_ID_LABEL_SIZE];
    if (share_window_failed(&d->window) == 0) return;
    TRACE_WARN(share_env(d)->trace,
               "share group was reset or deleted before its dead letters were written "
               "group=\"%s\" topic=%s partition=%d records=%zu",
               share_group_text(d, group), spec->topic, spec->id.partition,
               share_window_failed(&d->window));
}

void share_partition_apply(struct share_partition *sp, const struct share_change *change,
                           int64_t time_ms)
{
    enum share_effect effect = share_state_apply(&sp->state, change, time_ms);
    bool is_deletion = effect == SHARE_REPLACED && change->kind == SHARE_CHANGE_KIND_DELETE;
    if (is_deletion) share_metrics_end(sp, change->group_id); /* also of an earlier leadership */
    if (effect == SHARE_REPLACED) share_keys_forget(&sp->keys, change->group_id);
    if (effect == SHARE_IGNORED || !share_partition_leads(sp)) return;
    struct share_delivery *d = share_partition_delivery(sp, change->group_id);
    if (effect == SHARE_UPDATED) {
        share_delivery_apply(d, &change->ranges);
        return;
    }
    bool is_new = d == NULL;
    if (d != NULL) {
        warn_of_dropped_dead_letters(d);
        delivery_remove(sp, d);
    }
    const struct share_group_state *g = share_state_find(&sp->state, change->group_id);
    if (g != NULL) delivery_add(sp, g);
    if (change->kind == SHARE_CHANGE_KIND_INITIALIZE)
        share_readers_note_start(share_partition_delivery(sp, change->group_id), change);
    if (g != NULL && is_new) {
        d = share_partition_delivery(sp, g->group_id);
        const struct group_config *config = share_config(d);
        bool has_chosen_start =
            config->is_offset_reset_set || change->kind == SHARE_CHANGE_KIND_RESET;
        if (has_chosen_start || share_delivery_work(d) == 0)
            d->new_until_ms = env_now_ms(share_env(d)) + (uint64_t)config->record_lock_duration_ms;
    }
}

static enum status apply_entry(void *state, const struct internal_batch *b, uint64_t index)
{
    struct share_partition *sp = state;
    if (share_keys_has_format(b->payload)) return share_keys_apply(sp, b->payload);
    if (redrive_has_format(b->payload)) return redrive_apply(sp, b->payload);
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    struct share_entry entry;
    enum status s = share_entry_read(b->payload, &arena, &entry);
    if (s == STATUS_OK && entry.metadata_version > sp->state.metadata_version)
        sp->state.metadata_version = entry.metadata_version;
    if (s == STATUS_OK && entry.changes.n == 0 && entry.metadata_version > sp->state.queue_version)
        sp->state.queue_version = entry.metadata_version;
    if (s == STATUS_OK) share_state_discard(&sp->state, entry.discarded);
    for (uint32_t i = 0; s == STATUS_OK && i < entry.changes.n; i++) {
        if (entry.changes.at[i].group_id.n == 0)
            s = redrive_apply_finished(sp, entry.changes.at[i]);
        else if (share_change_is_valid(&entry.changes.at[i]))
            share_partition_apply(sp, &entry.changes.at[i], b->timestamp_ms);
        else
            s = STATUS_MALFORMED;
    }
    arena_close(&arena);
    return s;
}

static void apply_log_start(void *state, uint64_t offset)
{
    struct share_partition *sp = state;
    if (offset >= offset_set_end(&sp->state.discarded)) offset_set_close(&sp->state.discarded);
    if (share_partition_leads(sp)) share_retention_note_log_start(sp, offset);
    if (sp->redrive != NULL) redrive_forget_below(sp->redrive, (int64_t)offset);
}

static enum status apply_batch(void *state, const struct record_batch *b)
{
    struct share_partition *sp = state;
    if (share_partition_leads(sp) && (b->attributes & BATCH_CONTROL) == 0)
        share_rate_add(&sp->sent, env_now_ms(sp->service->opts.env), (uint64_t)b->count);
    return STATUS_OK;
}

static void *create(void *owner, struct partition *p)
{
    struct share_partition *sp = calloc(1, sizeof *sp);
    ASSERT(sp != NULL);
    sp->service = owner;
    sp->partition = p;
    list_init(&sp->led_node);
    list_init(&sp->feeding_node);
    share_writer_init(&sp->writer, sp->service->opts.env, sp->service->opts.cluster, p);
    return sp;
}

static void destroy(void *state)
{
    struct share_partition *sp = state;
    ASSERT(!share_partition_leads(sp));
    redrive_free(sp->redrive);
    share_state_close(&sp->state);
    share_keys_close(&sp->keys);
    free(sp);
}

static struct buf *save(const void *state)
{
    const struct share_partition *sp = state;
    bool is_empty = sp->state.groups == NULL && sp->state.queue_version == 0;
    struct buf *bytes = is_empty ? NULL : share_state_save(&sp->state);
    if (sp->redrive != NULL) bytes = redrive_save(sp->redrive, bytes);
    return share_keys_save(&sp->keys, bytes);
}

static enum status load(void *state, struct slice bytes)
{
    struct share_partition *sp = state;
    enum status s = STATUS_OK;
    if (share_keys_has_format(bytes)) s = share_keys_load(&sp->keys, bytes, &bytes);
    if (s == STATUS_OK && redrive_has_format(bytes)) s = redrive_load(sp, bytes, &bytes);
    return s == STATUS_OK ? share_state_load(&sp->state, bytes) : s;
}

const struct extension_type share_extension = {
    .entry_type = ENTRY_SHARE,
    .section = SECTION_SHARE,
    .create = create,
    .destroy = destroy,
    .apply_entry = apply_entry,
    .apply_log_start = apply_log_start,
    .apply_batch = apply_batch,
    .save = save,
    .load = load,
    .lead = on_lead,
    .resign = on_resign,
    .applied = on_applied,
    .first_needed_offset = feed_first_needed_offset,
    .queue_readers = &share_queue_readers,
    .hand_over = share_handover_step,
};
