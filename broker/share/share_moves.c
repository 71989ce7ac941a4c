/* Records that the forwarder is moving to another topic: dead letters, and those of a redrive.
 *
 * They stay archiving in the replicated state until their intent closes, so they are counted and kept
 * like any unfinished record. The leader marks them as moving, so that no second intent takes them. */
#include <stdlib.h>

#include "broker/forwarding/forward_state.h"
#include "broker/share/feed.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"

static struct share_range range_of(const struct forward_item *item, enum share_outcome outcome)
{
    return (struct share_range){
        .first_offset = (int64_t)item->offset,
        .end_offset = (int64_t)(item->offset + 1),
        .outcome = outcome,
        .delivery_count = (int16_t)(outcome != SHARE_OUTCOME_FINISHED ? item->count : 0),
    };
}

static struct share_change update_of(struct slice group_id, int64_t generation,
                                     const struct share_ranges *ranges)
{
    return (struct share_change){ .kind = SHARE_CHANGE_KIND_UPDATE,
                                  .group_id = group_id,
                                  .epoch = generation,
                                  .ranges = { .at = ranges->at, .n = (uint32_t)ranges->n } };
}

bool share_moves_set(struct share_partition *sp, struct slice group_id, int64_t generation,
                     const struct forward_intent *intent, enum share_outcome outcome)
{
    struct share_ranges ranges = { 0 };
    for (uint32_t i = 0; i < intent->n; i++)
        share_ranges_append(&ranges, range_of(&intent->items[i], outcome));
    struct share_change change = update_of(group_id, generation, &ranges);
    bool is_valid = share_change_is_valid(&change);
    if (is_valid) share_partition_apply(sp, &change, 0);
    free(ranges.at);
    return is_valid;
}

void share_moves_mark(struct share_delivery *d, const struct forward_intent *intent)
{
    for (uint32_t i = 0; i < intent->n; i++) {
        struct share_record *r = share_window_find(&d->window, (int64_t)intent->items[i].offset);
        if (r != NULL && r->phase == SHARE_ARCHIVING && !r->is_moving)
            share_window_mark_moving(&d->window, r);
    }
}

void share_moves_restore(struct share_partition *sp)
{
    for (const struct open_intent *o = NULL; (o = forwarder_next_open(sp->partition, o)) != NULL;) {
        struct slice group_id, context = o->intent.context;
        int64_t generation;
        if (o->intent.source != EXTENSION_SHARE || feed_has_format(context) ||
            !(share_dead_letters_mover(context, &group_id, &generation) ||
              redrive_mover(context, &group_id, &generation)))
            continue;
        struct share_delivery *d = share_partition_delivery(sp, group_id);
        if (d != NULL && d->state->generation == generation) share_moves_mark(d, &o->intent);
    }
}

bool share_moves_is_withdrawn(const void *state, struct slice context, uint64_t offset)
{
    const struct share_partition *sp = state;
    struct slice group_id;
    int64_t generation;
    if (!share_dead_letters_mover(context, &group_id, &generation) &&
        !redrive_mover(context, &group_id, &generation))
        return false;
    const struct share_group_state *g = share_state_find(&sp->state, group_id);
    return g != NULL && g->generation == generation &&
           share_group_range_at(g, (int64_t)offset) == NULL;
}

/* A purge or a deletion may have finished a record meanwhile. If that has yet to commit, the record is
 * being written, and leaves the window with that entry. */
static void end_moves(struct share_partition *sp, struct slice group_id, int64_t generation,
                      const struct forward_intent *intent, enum share_outcome outcome)
{
    const struct share_group_state *g = share_state_find(&sp->state, group_id);
    if (g == NULL || g->generation != generation) return;
    struct share_delivery *d = share_partition_delivery(sp, group_id);
    struct share_ranges ranges = { 0 };
    for (uint32_t i = 0; i < intent->n; i++) {
        int64_t offset = (int64_t)intent->items[i].offset;
        const struct share_range *range = share_group_range_at(g, offset);
        if (range == NULL || !share_outcome_is_archiving(range->outcome)) continue;
        share_ranges_append(&ranges, range_of(&intent->items[i], outcome));
        if (d == NULL) continue;
        struct share_record *r = share_window_find(&d->window, offset);
        ASSERT(r != NULL && (r->phase == SHARE_ARCHIVING || r->phase == SHARE_WRITING));
        if (r->phase != SHARE_ARCHIVING) continue;
        if (outcome == SHARE_OUTCOME_FINISHED) {
            share_window_move(&d->window, r, SHARE_FINISHED);
        } else {
            share_window_move(&d->window, r, SHARE_WRITING); /* the only way out of archiving */
            share_delivery_make_available(d, r);
        }
    }
    struct share_change change = update_of(group_id, generation, &ranges);
    ASSERT(share_change_is_valid(&change));
    (void)share_state_apply(&sp->state, &change, 0);
    free(ranges.at);
    if (d != NULL) share_window_tidy(&d->window);
}

void share_moves_finish(struct share_partition *sp, struct slice group_id, int64_t generation,
                        const struct forward_intent *intent)
{
    end_moves(sp, group_id, generation, intent, SHARE_OUTCOME_FINISHED);
}

void share_moves_undo(struct share_partition *sp, struct slice group_id, int64_t generation,
                      const struct forward_intent *intent)
{
    end_moves(sp, group_id, generation, intent, SHARE_OUTCOME_AVAILABLE);
}
