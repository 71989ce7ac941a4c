#include "broker/share/share_counts.h"

#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_queue.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"
#include "common/base/order.h"

struct share_delivery *share_delivery_next(const struct partition *p,
                                           const struct share_delivery *after)
{
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    if (sp == NULL) return NULL;
    return after != NULL ? after->hh.next : sp->deliveries;
}

struct slice share_delivery_group(const struct share_delivery *d)
{
    return d->state->group_id;
}

/* A dead letter that has been handed to the forwarder is still archiving in the replicated state. */
static int64_t failed_among_writing(const struct share_delivery *d)
{
    const struct share_window *w = &d->window;
    int64_t failed = 0;
    for (size_t i = 0, left = w->counts[SHARE_WRITING]; left > 0; i++) {
        if (w->records[i].phase != SHARE_WRITING) continue;
        const struct share_range *range = share_group_range_at(d->state, w->records[i].offset);
        failed += range != NULL && share_outcome_is_archiving(range->outcome);
        left--;
    }
    return failed;
}

static enum share_limit limit_of(const struct share_delivery *d, const struct share_counts *c)
{
    if (share_delivery_room(d) > 0) return SHARE_LIMIT_NONE;
    if (c->unfinished - c->unreached < SHARE_UNFINISHED_MAX) return SHARE_LIMIT_OTHER_GROUPS;
    /* A retry that is ready will be delivered, so the group is not held up. */
    if (c->waiting - c->unreached > c->blocked) return SHARE_LIMIT_NONE;
    if (c->blocked > c->in_flight && c->blocked >= c->failed) return SHARE_LIMIT_KEY_ORDER;
    return c->failed > c->in_flight ? SHARE_LIMIT_FAILED : SHARE_LIMIT_IN_FLIGHT;
}

static void separate_delayed(const struct share_delivery *d, struct share_counts *c)
{
    const struct share_window *w = &d->window;
    int64_t offset = share_delay_offset(d);
    if (offset == INT64_MAX) return;
    const struct partition *p = d->owner->partition;
    int64_t behind =
        (int64_t)partition_count_offsets(p, (uint64_t)offset, partition_high_watermark(p));
    c->delayed = behind < c->unreached ? behind : c->unreached;
    c->unreached -= c->delayed;
    for (size_t i = share_window_search(w, offset); i < w->n; i++) {
        const struct share_record *r = &w->records[i];
        if (r->phase != SHARE_AVAILABLE || r->failed_deliveries > 0) continue;
        c->delayed++;
        c->blocked -= share_record_is_blocked(r);
    }
    c->waiting -= c->delayed;
    c->unfinished -= c->delayed;
    ASSERT(c->delayed >= 0 && c->unreached + c->blocked <= c->waiting);
}

struct share_counts share_counts_of(const struct share_delivery *d)
{
    const size_t *phases = d->window.counts;
    int64_t moving = failed_among_writing(d);
    struct share_counts c = {
        .unreached = share_survey_unreached(d),
        .blocked = (int64_t)(phases[SHARE_AVAILABLE] - share_window_ready(&d->window)),
        .leased = (int64_t)phases[SHARE_LEASED],
        .backing_off = (int64_t)phases[SHARE_BACKING_OFF],
        .failed = (int64_t)phases[SHARE_ARCHIVING] + moving,
    };
    c.waiting = (int64_t)phases[SHARE_AVAILABLE] + c.unreached;
    c.in_flight = c.leased + c.backing_off +
                  (int64_t)(phases[SHARE_ACQUIRED] + phases[SHARE_WRITING]) - moving;
    c.unfinished = (int64_t)share_window_unfinished(&d->window) + c.unreached;
    ASSERT(c.waiting + c.in_flight + c.failed == c.unfinished);
    ASSERT(c.unreached >= 0 && c.blocked >= 0 && c.unreached + c.blocked <= c.waiting);
    c.limit = limit_of(d, &c);
    separate_delayed(d, &c);
    c.oldest_age_ms = c.unfinished > 0 ? share_survey_oldest_age_ms(d) : 0;
    uint64_t now_ms = env_now_ms(share_env(d));
    c.sent_per_second = share_rate_per_second(d->owner->sent, now_ms);
    c.finished_per_second = share_rate_per_second(d->finished, now_ms);
    return c;
}

int64_t share_counts_longest_key(const struct share_delivery *d, int64_t *offset)
{
    return share_is_fifo(d) ? (int64_t)share_window_longest_key(&d->window, offset) : 0;
}

struct share_counts share_counts_without_state(const struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    int64_t n = (int64_t)partition_count_offsets(p, facts.log_start_offset, facts.high_watermark);
    return (struct share_counts){ .waiting = n,
                                  .unfinished = n,
                                  .unreached = n,
                                  .oldest_age_ms = n > 0 ? partition_queue_first_age_ms(p) : 0 };
}

int64_t share_counts_dead_letters(const struct partition *p)
{
    return share_counts_dead_letters_from(p, 0);
}

int64_t share_counts_dead_letters_from(const struct partition *p, uint64_t offset)
{
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    const struct share_delivery *keeper = sp != NULL ? redrive_keeper(sp) : NULL;
    int64_t kept = INT64_MAX;
    if (keeper != NULL) {
        struct share_counts c = share_counts_of(keeper);
        kept = c.unfinished + c.delayed - (int64_t)keeper->window.moving_n;
    }
    struct partition_facts facts;
    partition_facts(p, &facts);
    uint64_t start = max_u64(facts.log_start_offset, offset), end = facts.last_stable_offset, n = 0;
    if (start >= end) return 0;
    if (sp == NULL) return (int64_t)partition_count_offsets(p, start, end);
    struct offset_set unfinished = { 0 };
    if (partition_spec(p)->config.has_queue_retention)
        share_discard_add_unfinished(sp, &unfinished);
    else
        offset_set_append(&unfinished, start, end);
    struct offset_set finished = offset_set_complement(&unfinished, start, end);
    offset_set_add_all(&finished, redrive_finished(sp));
    struct offset_set left = offset_set_complement(&finished, start, end);
    for (size_t i = 0; i < left.n; i++)
        n += partition_count_offsets(p, left.at[i].first, left.at[i].end);
    offset_set_close(&left);
    offset_set_close(&finished);
    offset_set_close(&unfinished);
    return (int64_t)n < kept ? (int64_t)n : kept;
}
