/* A record's transitions at the leader. Acquiring, renewing and a release that does not count
 * change only the window, unless the lock is durable (share_holds.c). Every other transition takes
 * three steps:
 *
 * 1. The record enters the phase WRITING, in which nothing else can happen to it.
 * 2. Its new state is written to the log.
 * 3. When that entry is applied, the window gives the record the same state.
 *
 * If leadership is lost in between, the window is dropped, and the next leader builds its own from
 * what has committed. */
#include <stdlib.h>

#include "broker/partition/partition_gap.h"
#include "broker/share/feed.h"
#include "broker/share/share_impl.h"

static void on_timer(struct env_timer *t);

bool share_delivery_is_new(const struct share_delivery *d)
{
    return env_now_ms(share_env(d)) < d->new_until_ms;
}

/* ---- waking ---- */

bool share_delivery_is_downloading(const struct share_delivery *d)
{
    return share_reader_is_downloading(&d->reader);
}

void share_delivery_watch(struct share_delivery *d, struct partition_watch *w)
{
    if (w->node.next == NULL) list_init(&w->node);
    if (list_is_linked(&w->node)) return;
    list_push_back(share_reader_is_loading(&d->reader) ? &d->load_watches : &d->watches, &w->node);
}

static bool wake_first(struct list *watches)
{
    struct list *node = list_pop_front(watches);
    if (node == NULL) return false;
    struct partition_watch *w = LIST_ENTRY(node, struct partition_watch, node);
    w->cb(w);
    return true;
}

static void wake_all(struct list *watches)
{
    while (wake_first(watches)) continue;
}

/* The member that it wakes takes its records in a deferred call, which precedes the next one here. */
static void on_next_offer(struct env_deferred *deferred)
{
    struct share_delivery *d = CONTAINER_OF(deferred, struct share_delivery, next_offer);
    d->is_offering = !share_reader_is_loading(&d->reader) && share_delivery_has_work(d) &&
                     wake_first(&d->offered_watches);
    if (d->is_offering) env_defer(share_env(d), deferred, on_next_offer);
}

/* Wakes the waiting members one at a time, oldest first, until no record is left. A member that
 * finds none waits for the next call, so the offers end even if no record can be read. */
static void offer_records(struct share_delivery *d)
{
    list_splice_back(&d->offered_watches, &d->watches);
    if (!d->is_offering && !list_is_empty(&d->offered_watches)) on_next_offer(&d->next_offer);
}

static void on_loaded(struct share_reader *r)
{
    struct share_delivery *d = CONTAINER_OF(r, struct share_delivery, reader);
    if (d->is_seeking_record) share_delivery_skip_markers(d);
    wake_all(&d->load_watches);
    offer_records(d);
}

/* The timer visits every record, so a large window rounds its deadlines up by a few milliseconds. */
void share_delivery_schedule(struct share_delivery *d, uint64_t due_ms)
{
    enum { RECORDS_PER_MS = 4096 };
    if (env_timer_is_running(&d->timer) && d->timer_due_ms <= due_ms) return;
    uint64_t now_ms = env_now_ms(share_env(d)), earliest_ms = now_ms + d->window.n / RECORDS_PER_MS;
    d->timer_due_ms = due_ms;
    env_timer_start(share_env(d), &d->timer, (due_ms > earliest_ms ? due_ms : earliest_ms) - now_ms,
                    on_timer);
}

/* ---- steps 1 and 2 ---- */

static void write_range(struct share_delivery *d, struct share_range range)
{
    share_writer_update(&d->owner->writer, d->state->group_id, d->state->generation, range);
}

static void write_record(struct share_delivery *d, struct share_record *r, struct share_range state)
{
    share_window_move(&d->window, r, SHARE_WRITING);
    state.first_offset = r->offset;
    state.end_offset = r->offset + 1;
    write_range(d, state);
}

void share_delivery_await(struct share_delivery *d, struct share_commit *commit)
{
    share_writer_wait(&d->owner->writer, commit);
}

void share_delivery_finish(struct share_delivery *d, struct share_record *r)
{
    write_record(d, r, (struct share_range){ .outcome = SHARE_OUTCOME_FINISHED });
}

void share_delivery_requeue(struct share_delivery *d, struct share_record *r)
{
    r->due_ms = 0;
    write_record(d, r,
                 (struct share_range){ .outcome = SHARE_OUTCOME_AVAILABLE,
                                       .delivery_count = r->failed_deliveries });
}

void share_delivery_skip_to(struct share_delivery *d, int64_t end_offset)
{
    ASSERT(end_offset > d->window.end_offset);
    write_range(d, (struct share_range){ .first_offset = d->window.end_offset,
                                         .end_offset = end_offset,
                                         .outcome = SHARE_OUTCOME_FINISHED });
    d->window.end_offset = end_offset;
}

static bool is_queue(const struct share_delivery *d)
{
    const struct partition *p = d->owner->partition;
    return partition_spec(p)->config.has_queue_retention ||
           share_is_queue_group(p, d->state->group_id);
}

bool share_delivery_keeps_exhausted(const struct share_delivery *d)
{
    return is_queue(d) && !share_has_dead_letter_topic(d) && share_window_failed(&d->window) > 0;
}

/* A queue has the only copy of its job. A worker can give that up, but no setting can. That
 * includes the delivery limit, because it stays set when the group's dead-letter topic is unset.
 *
 * A rejection is judged by the settings at that moment. A new leader does not know those, so it
 * keeps a rejected record that is still archiving. */
static bool may_discard(const struct share_delivery *d, const struct share_record *r)
{
    /* A leader with outdated metadata may not know yet that the group has a dead-letter topic. */
    if (cluster_version(d->owner->service->opts.cluster) < d->owner->state.metadata_version ||
        share_has_dead_letter_topic(d))
        return false;
    if (!is_queue(d) || r->offset < (int64_t)partition_next_log_start(d->owner->partition))
        return true;
    return r->is_given_up;
}

bool share_delivery_try_discard(struct share_delivery *d, struct share_record *r)
{
    if (!may_discard(d, r)) return false;
    share_delivery_finish(d, r);
    share_count(d, SHARE_COUNT_DISCARDED, 1);
    return true;
}

void share_delivery_archive(struct share_delivery *d, struct share_record *r,
                            enum share_outcome why, int16_t delivery_count)
{
    ASSERT(share_outcome_is_archiving(why));
    r->is_given_up = why == SHARE_OUTCOME_REJECTED && share_config(d)->dead_letter_topic[0] == '\0';
    if (share_delivery_try_discard(d, r)) return;
    write_record(d, r, (struct share_range){ .outcome = why, .delivery_count = delivery_count });
}

/* The group of an SQS queue that is its own dead-letter queue has asked to keep failed records there. */
int64_t share_delivery_limit(const struct share_delivery *d, const struct group_config *config)
{
    bool keeps_all = config->dead_letter_topic[0] != '\0' && !share_has_dead_letter_topic(d) &&
                     share_is_queue_group(d->owner->partition, d->state->group_id);
    return keeps_all || config->delivery_count_limit < 0 ? INT64_MAX : config->delivery_count_limit;
}

/* The clocks are read once for all records that fail together, so that they form one range. */
struct failure_time {
    const struct group_config *config;
    uint64_t now_ms;
    int64_t wall_ms;
    bool is_closing; /* the holder closes its consumer */
};

static struct failure_time failure_time_now(const struct share_delivery *d)
{
    int64_t wall_ms = env_wall_ms(share_env(d));
    return (struct failure_time){ share_config(d), env_now_ms(share_env(d)),
                                  .wall_ms = wall_ms > 0 ? wall_ms : 0 };
}

/* Gives waiting first deliveries several times what this failed retry has taken, up to one lock duration. */
static void pause_retries(struct share_delivery *d, const struct share_record *r,
                          const struct failure_time *at)
{
    enum { SLOW_MS = 100, FACTOR = 6 };
    int64_t took_ms = (uint32_t)at->now_ms - r->delivered_ms;
    int64_t pause_ms = FACTOR * took_ms, lock_ms = at->config->record_lock_duration_ms;
    if (r->failed_deliveries == 0 || r->is_durable || at->is_closing || took_ms < SLOW_MS) return;
    uint64_t resume_ms = at->now_ms + (uint64_t)(pause_ms < lock_ms ? pause_ms : lock_ms);
    if (at->config->is_lock_duration_set || resume_ms <= d->retries_resume_ms) return;
    d->retries_resume_ms = resume_ms;
    d->retries_max = 1;
}

/* The record was released, or its lock has expired, or its holder is gone. */
static void fail_delivery(struct share_delivery *d, struct share_record *r,
                          const struct failure_time *at)
{
    pause_retries(d, r, at);
    r->was_released = false;
    r->closes = 0;
    int16_t count = share_record_next_count(r);
    if (count >= share_delivery_limit(d, at->config)) {
        share_delivery_archive(d, r, SHARE_OUTCOME_EXHAUSTED, count);
        return;
    }
    int64_t backoff_ms = group_config_backoff_ms(at->config, count);
    /* A consumer that closes has probably not begun the record, unless it had no other. */
    if (at->is_closing && !at->config->is_backoff_set && count < SHARE_FIRST_ATTEMPT_ALONE)
        backoff_ms = 0;
    if (backoff_ms > 0) backoff_ms++; /* the clocks are rounded down */
    r->due_ms = at->now_ms + (uint64_t)backoff_ms;
    write_record(d, r,
                 (struct share_range){ .outcome = SHARE_OUTCOME_AVAILABLE,
                                       .delivery_count = count,
                                       .retry_at_ms =
                                           backoff_ms > 0 ? at->wall_ms + backoff_ms : 0 });
}

/* ---- step 3 ---- */

static void become_available(struct share_delivery *d, struct share_record *r, uint64_t now_ms)
{
    bool backs_off = r->due_ms > now_ms;
    share_window_move(&d->window, r, backs_off ? SHARE_BACKING_OFF : SHARE_AVAILABLE);
    if (backs_off) share_delivery_schedule(d, r->due_ms);
    if (r->offset < d->expired_offset) d->expired_offset = r->offset;
}

static void take_state(struct share_delivery *d, struct share_record *r,
                       const struct share_range *state, uint64_t now_ms)
{
    r->failed_deliveries = state->delivery_count;
    r->is_rejected = state->outcome == SHARE_OUTCOME_REJECTED;
    if (state->outcome == SHARE_OUTCOME_AVAILABLE)
        become_available(d, r, now_ms);
    else
        share_window_move(&d->window, r,
                          share_outcome_is_archiving(state->outcome) ? SHARE_ARCHIVING
                                                                     : SHARE_FINISHED);
}

void share_delivery_apply(struct share_delivery *d, const struct share_range_array *ranges)
{
    struct share_window *w = &d->window;
    uint64_t now_ms = env_now_ms(share_env(d));
    if (d->is_feed && feed_start_offset(d->state) > w->end_offset) {
        share_rate_add(&d->finished, now_ms,
                       (uint64_t)(feed_start_offset(d->state) - w->end_offset));
        w->end_offset = feed_start_offset(d->state);
    }
    for (uint32_t i = 0; i < ranges->n; i++) {
        const struct share_range *range = &ranges->at[i];
        if (share_outcome_is_hold(range->outcome)) continue;
        size_t at = share_window_search(w, range->first_offset);
        for (; at < w->n && w->records[at].offset < range->end_offset; at++)
            take_state(d, &w->records[at], range, now_ms);
    }
    share_window_tidy(w);
}

/* ---- life ---- */

/* A clock that is behind that of the previous leader must not prolong the back-off. */
static uint64_t backoff_left_ms(const struct share_range *range, const struct failure_time *at)
{
    if (range->retry_at_ms <= at->wall_ms || range->delivery_count == 0) return 0;
    int64_t left_ms = range->retry_at_ms - at->wall_ms;
    int64_t whole_ms = group_config_backoff_ms(at->config, range->delivery_count) + 1;
    return (uint64_t)(left_ms < whole_ms ? left_ms : whole_ms);
}

static void restore_range(struct share_delivery *d, const struct share_range *range,
                          const struct failure_time *at)
{
    if (share_outcome_is_hold(range->outcome)) {
        share_hold_restore(d, range);
        return;
    }
    uint64_t left_ms = backoff_left_ms(range, at); /* by the live clock: see share_hold_now */
    uint64_t due_ms = left_ms > 0 ? env_clock_us(share_env(d)) / 1000 + left_ms : at->now_ms;
    for (int64_t offset = range->first_offset; offset < range->end_offset; offset++) {
        struct share_record *r = share_window_append(&d->window, offset);
        r->due_ms = due_ms;
        share_window_move(&d->window, r, SHARE_WRITING);
        take_state(d, r, range, at->now_ms);
    }
}

struct share_delivery *share_delivery_new(struct share_partition *sp,
                                          const struct share_group_state *state)
{
    struct share_delivery *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    d->owner = sp;
    d->state = state;
    d->window.total_unfinished = &sp->unfinished;
    d->reader = (struct share_reader){ .jobs = &sp->service->jobs,
                                       .partition = sp->partition,
                                       .group_id = state->group_id,
                                       .on_loaded = on_loaded };
    list_init(&d->watches);
    list_init(&d->offered_watches);
    list_init(&d->load_watches);
    list_init(&d->polls.waiting);
    struct failure_time now = failure_time_now(d);
    d->is_feed = is_feed_group(state->group_id);
    for (size_t i = 0; !d->is_feed && i < state->ranges.n; i++)
        restore_range(d, &state->ranges.at[i], &now);
    d->window.end_offset = d->is_feed ? feed_start_offset(state) : state->frontier;
    return d;
}

void share_delivery_free(struct share_delivery *d)
{
    wake_all(&d->load_watches);
    wake_all(&d->offered_watches);
    wake_all(&d->watches);
    share_polls_close(d);
    share_delay_close(d);
    free(d->detached.rows);
    env_defer_cancel(&d->next_offer);
    env_timer_stop(share_env(d), &d->timer);
    share_reader_close(&d->reader);
    share_window_close(&d->window);
    free(d);
}

/* ---- retention ---- */

/* A record that is acquired or archiving stays, because it can still finish without the log. A lease
 * ends, because the deletion of a finished record succeeds too. */
static void expire_below(struct share_delivery *d, int64_t log_start_offset)
{
    struct share_window *w = &d->window;
    uint64_t expired = 0;
    size_t at = share_window_search(w, d->expired_offset);
    for (; at < w->n && w->records[at].offset < log_start_offset; at++) {
        struct share_record *r = &w->records[at];
        if (r->phase != SHARE_AVAILABLE && r->phase != SHARE_BACKING_OFF &&
            r->phase != SHARE_LEASED)
            continue;
        share_delivery_finish(d, r);
        expired++;
    }
    if (w->end_offset < log_start_offset) {
        expired += partition_count_offsets(d->owner->partition, (uint64_t)w->end_offset,
                                           (uint64_t)log_start_offset);
        share_delivery_skip_to(d, log_start_offset);
    }
    d->expired_offset = log_start_offset;
    share_count(d, SHARE_COUNT_EXPIRED, expired);
    share_findings_note_expired(d->owner, d->state->group_id, expired);
}

void share_delivery_expire(struct share_delivery *d)
{
    struct partition_facts facts;
    partition_facts(d->owner->partition, &facts);
    if ((int64_t)facts.log_start_offset > d->expired_offset)
        expire_below(d, (int64_t)facts.log_start_offset);
}

void share_delivery_settle(struct share_delivery *d)
{
    share_delivery_expire(d);
    share_delay_update(d);
    offer_records(d);
    share_polls_offer(d);
}

/* ---- locks and back-offs ---- */

void share_delivery_make_available(struct share_delivery *d, struct share_record *r)
{
    become_available(d, r, r->due_ms);
}

static void on_timer(struct env_timer *t)
{
    struct share_delivery *d = CONTAINER_OF(t, struct share_delivery, timer);
    struct failure_time now = failure_time_now(d);
    uint64_t next_ms = UINT64_MAX, timeouts = 0;
    for (size_t i = 0; i < d->window.n; i++) {
        struct share_record *r = &d->window.records[i];
        if (!share_record_is_held(r) && r->phase != SHARE_BACKING_OFF) continue;
        if (r->due_ms > now.now_ms) {
            if (r->due_ms < next_ms) next_ms = r->due_ms;
        } else if (r->phase == SHARE_ACQUIRED) {
            fail_delivery(d, r, &now);
            timeouts++;
        } else {
            timeouts += r->phase == SHARE_LEASED;
            become_available(d, r, now.now_ms);
        }
    }
    if (next_ms != UINT64_MAX) share_delivery_schedule(d, next_ms);
    share_count(d, SHARE_COUNT_LOCK_TIMEOUTS, timeouts);
    share_delivery_settle(d);
}

static bool is_held_by(const struct share_record *r, uint64_t holder_id)
{
    return r->phase == SHARE_ACQUIRED && r->holder_id == holder_id;
}

/* Java's consumer fetches from all brokers at once, so it closes with records that the application has
 * never seen. Those must not become dead letters under a limit that the operator has not chosen. */
static bool counts_close(const struct group_config *c)
{
    if (c->is_count_on_close_set) return c->counts_delivery_on_close;
    return c->is_delivery_limit_set || c->delivery_count_limit < 0;
}

/* A record that makes its worker close must not come first each time. */
static void return_after_close(struct share_delivery *d, struct share_record *r,
                               const struct failure_time *at)
{
    enum { FIRST_WAIT_MS = 1000, DOUBLINGS_MAX = 6 };
    if (!at->config->is_count_on_close_set) {
        r->was_released = false;
        if (r->closes > 0) r->due_ms += (uint64_t)FIRST_WAIT_MS << (r->closes - 1);
        if (r->closes <= DOUBLINGS_MAX) r->closes++;
    }
    become_available(d, r, at->now_ms);
}

void share_delivery_release(struct share_delivery *d, uint64_t holder_id,
                            enum share_session_end how)
{
    share_suspicion_forget(&d->reliable, holder_id);
    if (d->window.counts[SHARE_ACQUIRED] == 0) return;
    struct failure_time now = failure_time_now(d);
    now.is_closing = how == SHARE_SESSION_CLOSED;
    for (size_t i = 0; i < d->window.n; i++) {
        struct share_record *r = &d->window.records[i];
        if (!is_held_by(r, holder_id)) continue;
        if (r->is_durable && now.config->has_durable_locks && how != SHARE_SESSION_CLOSED) {
            share_hold_detach(d, r);
            continue;
        }
        if (how == SHARE_SESSION_REOPENED) continue;
        r->due_ms = now.now_ms;
        if (how == SHARE_SESSION_LOST || counts_close(now.config))
            fail_delivery(d, r, &now);
        else if (r->is_durable)
            share_delivery_requeue(d, r);
        else
            return_after_close(d, r, &now);
    }
    share_delivery_settle(d);
}

/* ---- acknowledging ---- */

static const char *ack_fault(const struct share_ack *ack, bool may_renew)
{
    if (ack->last_offset < ack->first_offset || ack->last_offset == INT64_MAX)
        return "An acknowledgement batch has an invalid range of offsets.";
    if (ack->types.n != 1 && ack->types.n != ack->last_offset - ack->first_offset + 1)
        return "An acknowledgement batch needs one type, or one type for each offset.";
    for (uint32_t i = 0; i < ack->types.n; i++) {
        if (ack->types.at[i] < 0 || ack->types.at[i] >= SHARE_ACK_TYPES)
            return "An acknowledgement has an unknown type.";
        if (ack->types.at[i] == SHARE_ACK_RENEW && !may_renew)
            return "A request that renews locks must have version 2 and set IsRenewAck.";
    }
    return NULL;
}

const char *share_acks_fault(struct share_acks acks, bool may_renew)
{
    int64_t previous_offset = -1;
    for (size_t i = 0; i < acks.n; i++) {
        if (acks.at[i].first_offset <= previous_offset)
            return "Acknowledgement batches must have ascending offsets that do not overlap.";
        const char *fault = ack_fault(&acks.at[i], may_renew);
        if (fault != NULL) return fault;
        previous_offset = acks.at[i].last_offset;
    }
    return NULL;
}

static enum share_ack_type type_at(const struct share_ack *ack, int64_t offset)
{
    return (enum share_ack_type)ack->types.at[ack->types.n == 1 ? 0 : offset - ack->first_offset];
}

static int64_t count_of(const struct share_ack *ack, enum share_ack_type type)
{
    int64_t n = 0;
    for (uint32_t i = 0; i < ack->types.n; i++) n += ack->types.at[i] == (int8_t)type;
    return ack->types.n == 1 ? n * (ack->last_offset - ack->first_offset + 1) : n;
}

int64_t share_acks_count(struct share_acks acks, enum share_ack_type type)
{
    int64_t n = 0; /* the ranges do not overlap, so it cannot overflow */
    for (size_t i = 0; i < acks.n; i++) n += count_of(&acks.at[i], type);
    return n < SHARE_UNFINISHED_MAX ? n : SHARE_UNFINISHED_MAX;
}

/* Gaps may name offsets that the broker has archived by itself. */
static int64_t records_named(const struct share_ack *ack)
{
    return ack->last_offset - ack->first_offset + 1 - count_of(ack, SHARE_ACK_GAP);
}

static const char *refusal_of(const struct share_window *w, uint64_t holder_id,
                              const struct share_ack *ack, const struct group_config *config)
{
    int64_t held = 0;
    size_t at = share_window_search(w, ack->first_offset);
    for (; at < w->n && w->records[at].offset <= ack->last_offset; at++) {
        enum share_ack_type type = type_at(ack, w->records[at].offset);
        if (type == SHARE_ACK_RENEW && !config->is_renew_enabled)
            return "The group does not allow renewals: share.renew.acknowledge.enable is false.";
        held += type != SHARE_ACK_GAP && is_held_by(&w->records[at], holder_id);
    }
    for (size_t i = 0; i < w->deleted_locks.n; i++) {
        int64_t offset = w->deleted_locks.at[i];
        held += offset >= ack->first_offset && offset <= ack->last_offset &&
                type_at(ack, offset) != SHARE_ACK_GAP;
    }
    if (held == records_named(ack)) return NULL;
    return "The member does not hold the record. Its lock has expired, it was acknowledged "
           "before, or the partition has a new leader.";
}

/* Returns whether a transition was written. */
static bool take_ack(struct share_delivery *d, struct share_record *r, enum share_ack_type type,
                     const struct failure_time *now, const struct share_hold *renewal)
{
    switch (type) {
    case SHARE_ACK_GAP:
    case SHARE_ACK_ACCEPT:
        d->retries_max += d->retries_max > 0 && r->failed_deliveries > 0;
        share_delivery_finish(d, r);
        return true;
    case SHARE_ACK_RELEASE:
        fail_delivery(d, r, now);
        r->was_released = true;
        return true;
    case SHARE_ACK_REJECT:
        share_delivery_archive(d, r, SHARE_OUTCOME_REJECTED, share_record_next_count(r));
        return true;
    case SHARE_ACK_RENEW: return share_hold_grant(d, r, renewal);
    case SHARE_ACK_TYPES: break;
    }
    UNREACHABLE();
}

/* The holder has lost the record without releasing it, and no other member has got it since. */
static bool has_lapsed(const struct share_record *r, uint64_t holder_id)
{
    return (r->phase == SHARE_AVAILABLE || r->phase == SHARE_BACKING_OFF) &&
           r->holder_id == holder_id && !r->was_released;
}

/* Returns whether a transition was written. */
static bool take_late_accepts(struct share_delivery *d, uint64_t holder_id, struct share_acks acks,
                              struct share_commit *commit)
{
    struct share_window *w = &d->window;
    uint64_t finished = 0;
    for (const struct share_ack *ack = acks.at; ack < acks.at + acks.n; ack++) {
        size_t at = share_window_search(w, ack->first_offset);
        for (; at < w->n && w->records[at].offset <= ack->last_offset; at++) {
            struct share_record *r = &w->records[at];
            if (!has_lapsed(r, holder_id) || type_at(ack, r->offset) != SHARE_ACK_ACCEPT) continue;
            share_delivery_finish(d, r);
            finished++;
        }
    }
    if (finished == 0) return false;
    share_count(d, (enum share_counter)SHARE_ACK_ACCEPT, finished);
    share_writer_wait(&d->owner->writer, commit);
    return true;
}

struct share_ack_result share_acknowledge(struct share_delivery *d, uint64_t holder_id,
                                          struct share_acks acks, struct share_commit *commit)
{
    struct share_window *w = &d->window;
    struct failure_time now = failure_time_now(d);
    for (size_t i = 0; i < acks.n; i++) {
        const char *refusal = refusal_of(w, holder_id, &acks.at[i], now.config);
        if (refusal == NULL) continue;
        return (struct share_ack_result){
            .error = KAFKA_INVALID_RECORD_STATE,
            .message = refusal,
            .is_committing = share_pace_extends_locks(now.config) &&
                             take_late_accepts(d, holder_id, acks, commit),
        };
    }
    share_writer_begin_atomic(&d->owner->writer);
    struct share_hold renewal = share_lock_now(d, holder_id);
    bool has_written = false;
    if (acks.is_from_cli) share_writer_begin_dismissal(&d->owner->writer);
    for (size_t i = 0; i < acks.n; i++) {
        size_t at = share_window_search(w, acks.at[i].first_offset);
        for (; at < w->n && w->records[at].offset <= acks.at[i].last_offset; at++) {
            if (!is_held_by(&w->records[at], holder_id)) continue;
            enum share_ack_type type = type_at(&acks.at[i], w->records[at].offset);
            has_written |= take_ack(d, &w->records[at], type, &now, &renewal);
            share_count(d, (enum share_counter)type, 1);
        }
    }
    share_writer_end_dismissal(&d->owner->writer);
    if (has_written) share_writer_wait(&d->owner->writer, commit);
    share_delivery_settle(d);
    return (struct share_ack_result){ .is_committing = has_written };
}
