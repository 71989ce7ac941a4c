/* Prepares a planned change of a partition's leader. Clients send an acknowledgement only to the
 * broker that delivered the record, so a job that is running at the change would run again.
 *
 * 1. Members get no more records. Leases and producers are not affected.
 * 2. The leader waits until every lock has ended, which share_pace.h usually makes a matter of seconds.
 *    It waits as long as a stop allows, unless the operator has chosen the locks' terms.
 * 3. It writes the locks that outlast the wait as durable ones, for at most one lock duration. The
 *    next leader gives those records to their holder only.
 *
 * If the leadership stays here, members get records again once the caller has stopped asking. */
#include "broker/share/share_impl.h"
#include "common/base/feature_level.h"

enum {
    WAIT_MS = 100000, /* the service units and the chart allow a stop two minutes */
    SHORT_WAIT_MS = 15000,
    WRITE_MS = 5000, /* for step 3, which fails if the partition has no quorum */
    TRANSFER_MS = 5000,
};

static void on_abandoned(struct env_timer *t)
{
    struct share_partition *sp = CONTAINER_OF(t, struct share_partition, handover_timer);
    for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        share_delivery_settle(d);
}

/* The holder of a detached record cannot acknowledge it here. */
static bool awaits_acknowledgements(const struct share_delivery *d)
{
    const struct share_window *w = &d->window;
    for (size_t i = 0; w->counts[SHARE_ACQUIRED] > 0 && i < w->n; i++)
        if (w->records[i].phase == SHARE_ACQUIRED && !w->records[i].is_detached) return true;
    return false;
}

static void write_locks(struct share_delivery *d, uint64_t now_ms)
{
    int64_t whole_ms = share_config(d)->record_lock_duration_ms;
    if (cluster_feature_level(d->owner->service->opts.cluster) < FEATURE_LEVEL_5) return;
    for (struct share_record *r = d->window.records; r < d->window.records + d->window.n; r++) {
        if (r->phase != SHARE_ACQUIRED || r->is_durable || r->due_ms <= now_ms) continue;
        int64_t left_ms = (int64_t)(r->due_ms - now_ms);
        struct share_hold lock = share_hold_now(d, SHARE_HOLD_DURABLE_LOCK, r->holder_id,
                                                left_ms < whole_ms ? left_ms : whole_ms);
        (void)share_hold_grant(d, r, &lock);
    }
}

static uint64_t wait_ms_of(const struct share_delivery *d)
{
    const struct group_config *config = share_config(d);
    return config->is_lock_duration_set || config->has_durable_locks ? SHORT_WAIT_MS : WAIT_MS;
}

bool share_handover_step(void *state, enum handover_step step)
{
    struct share_partition *sp = state;
    struct env *env = sp->service->opts.env;
    uint64_t now_ms = env_now_ms(env);
    if (!share_handover_is_running(sp)) sp->handover_began_ms = sp->handover_waited_ms = now_ms;
    env_timer_start(env, &sp->handover_timer, step == HANDOVER_CANCEL ? 0 : TRANSFER_MS,
                    on_abandoned);
    if (step == HANDOVER_CANCEL) return true;
    for (struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        if (!awaits_acknowledgements(d)) continue;
        if (now_ms - sp->handover_began_ms < wait_ms_of(d)) {
            sp->handover_waited_ms = now_ms;
            return false;
        }
        write_locks(d, now_ms);
    }
    return share_writer_is_flushed(&sp->writer) || now_ms >= sp->handover_waited_ms + WRITE_MS;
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
        is_done &= share_handover_step(LIST_ENTRY(node, struct share_partition, led_node),
                                       HANDOVER_PREPARE);
    }
    if (is_done) return true;
    /* The workers of the other partitions need not wait for the slowest. */
    LIST_FOR_EACH(node, &s->led)
    {
        struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        if (share_handover_step(sp, HANDOVER_PREPARE))
            replica_step_aside(partition_replica(sp->partition));
    }
    s->on_handed_over = on_done;
    s->on_handed_over_arg = arg;
    env_timer_start(s->opts.env, &s->handover_timer, HANDOVER_POLL_MS, on_poll);
    return false;
}
