/* Prepares a planned change of a partition's leader. Clients send an acknowledgement only to the
 * broker that delivered the record, so a job that is running at the change would run again.
 *
 * 1. The leader waits until every lock has ended, or until the deadline. If the operator has chosen a
 *    group's locks, it waits 15 s at most for each.
 * 2. Meanwhile a member gets records only if it should finish them well before the wait ends. A lock is
 *    expected to last as long again as it has lasted, and the *slack* is the longest such time. Slow
 *    members therefore stop first, and quick ones pause for the last few seconds only. Leases and
 *    producers are not affected.
 * 3. It writes the locks that outlast the wait as durable ones. The next leader gives those records to
 *    their holder only.
 *
 * If the leadership stays here, members get records again once the caller has stopped asking. */
#include "broker/share/share_impl.h"
#include "common/base/order.h"

enum {
    STOP_WAIT_MS = 100000, /* the service units and the chart allow a stop two minutes */
    /* Other transfers are not urgent, so they wait for the longest default lock. */
    TRANSFER_WAIT_MS = LIMIT_CONN_IDLE_MS,
    SET_LOCK_WAIT_MS = 15000,
    MARGIN_MS = 5000, /* for a job that is slower than the member's last ones */
    /* So many jobs of a few seconds fit STOP_WAIT_MS, if they follow quick ones. */
    RECORDS_MAX = 16,
    WRITE_MS = 5000, /* for step 3, which fails if the partition has no quorum */
    TRANSFER_MS = 5000,
};

static bool is_running(const struct share_partition *sp)
{
    return env_timer_is_running(&sp->handover_timer);
}

bool share_handover_withholds(const struct share_partition *sp, int64_t expected_ms)
{
    return is_running(sp) && MARGIN_MS + 2 * expected_ms >= sp->handover_slack_ms;
}

int64_t share_handover_records_max(const struct share_delivery *d)
{
    const struct share_partition *sp = d->owner;
    bool is_near =
        is_running(sp) && sp->handover_deadline_ms <= env_now_ms(share_env(d)) + STOP_WAIT_MS;
    return is_near ? RECORDS_MAX : INT64_MAX;
}

static void offer_records(struct share_partition *sp)
{
    for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        share_delivery_settle(d);
}

static void on_abandoned(struct env_timer *t)
{
    offer_records(CONTAINER_OF(t, struct share_partition, handover_timer));
}

/* Returns whether the handover waits for a lock of this group, and raises the partition's slack. */
static bool awaits_locks(const struct share_delivery *d, uint64_t now_ms)
{
    struct share_partition *sp = d->owner;
    const struct share_window *w = &d->window;
    bool is_default = share_pace_extends_locks(share_config(d)), waits = false;
    int64_t waited_ms = (int64_t)(now_ms - sp->handover_began_ms);
    for (size_t i = 0; w->counts[SHARE_ACQUIRED] > 0 && i < w->n; i++) {
        const struct share_record *r = &w->records[i];
        /* The holder of a detached record cannot acknowledge it here. */
        if (r->phase != SHARE_ACQUIRED || r->is_detached) continue;
        int64_t age_ms = (uint32_t)now_ms - r->delivered_ms;
        int64_t left_ms = (int64_t)sp->handover_deadline_ms - (int64_t)now_ms;
        if (!is_default) left_ms = min_i64(left_ms, SET_LOCK_WAIT_MS - min_i64(age_ms, waited_ms));
        waits |= left_ms > 0;
        /* New locks with set terms would otherwise prolong their short wait again and again. */
        if ((is_default || age_ms >= waited_ms) && min_i64(age_ms, left_ms) > sp->handover_slack_ms)
            sp->handover_slack_ms = min_i64(age_ms, left_ms);
    }
    return waits;
}

static void write_locks(struct share_delivery *d, uint64_t now_ms)
{
    for (struct share_record *r = d->window.records; r < d->window.records + d->window.n; r++) {
        if (r->phase != SHARE_ACQUIRED || r->is_durable || r->due_ms <= now_ms) continue;
        struct share_hold lock =
            share_hold_now(d, SHARE_HOLD_DURABLE_LOCK, r->holder_id, (int64_t)(r->due_ms - now_ms));
        (void)share_hold_grant(d, r, &lock);
    }
}

static bool prepare(struct share_partition *sp, uint64_t wait_ms)
{
    struct env *env = sp->service->opts.env;
    uint64_t now_ms = env_now_ms(env);
    if (!is_running(sp)) sp->handover_began_ms = sp->handover_waited_ms = now_ms;
    if (!is_running(sp) || sp->handover_deadline_ms > now_ms + wait_ms)
        sp->handover_deadline_ms = now_ms + wait_ms;
    env_timer_start(env, &sp->handover_timer, TRANSFER_MS, on_abandoned);
    bool waits = false;
    sp->handover_slack_ms = 0;
    for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        waits |= awaits_locks(d, now_ms);
    if (waits) {
        sp->handover_waited_ms = now_ms;
        if (!share_handover_withholds(sp, 0)) offer_records(sp);
        return false;
    }
    for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        if (d->window.counts[SHARE_ACQUIRED] > 0) write_locks(d, now_ms);
    return share_writer_is_flushed(&sp->writer) || now_ms >= sp->handover_waited_ms + WRITE_MS;
}

bool share_handover_step(void *state, enum handover_step step)
{
    struct share_partition *sp = state;
    if (step == HANDOVER_PREPARE) return prepare(sp, TRANSFER_WAIT_MS);
    env_timer_start(sp->service->opts.env, &sp->handover_timer, 0, on_abandoned);
    return true;
}

/* ---- a broker that stops ---- */

static void on_poll(struct env_timer *t)
{
    struct share_service *s = CONTAINER_OF(t, struct share_service, handover_timer);
    if (share_service_hand_over(s, s->on_handed_over, s->on_handed_over_arg))
        s->on_handed_over(s->on_handed_over_arg);
}

bool share_service_hand_over(struct share_service *s, void (*on_done)(void *arg), void *arg)
{
    bool is_done = true;
    LIST_FOR_EACH(node, &s->led)
    {
        is_done &= prepare(LIST_ENTRY(node, struct share_partition, led_node), STOP_WAIT_MS);
    }
    if (is_done) return true;
    /* The workers of the other partitions need not wait for the slowest. */
    LIST_FOR_EACH(node, &s->led)
    {
        struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        if (prepare(sp, STOP_WAIT_MS)) replica_step_aside(partition_replica(sp->partition));
    }
    s->on_handed_over = on_done;
    s->on_handed_over_arg = arg;
    env_timer_start(s->opts.env, &s->handover_timer, HANDOVER_POLL_MS, on_poll);
    return false;
}
