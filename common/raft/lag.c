/* Measures the lag, and derives the graces from it.
 *
 * The grace is eight times the sum of the two lags. It has two bounds:
 *
 * - Any sign of life from a process is awaited for up to 8 more election timeouts. That extends
 *   elections, pulses, pings, and the time after which the process's own disk counts as hung.
 * - One group's message is awaited for up to 80 more election timeouts while the process is
 *   heard. That extends elections, the leader's quorum check, the ISR, falling asleep, a
 *   leadership transfer, and heartbeats to the controller.
 *
 * A peer that lags gets no further heartbeat for a group until it has responded, or four times
 * its lag has passed. */
#include "common/raft/lag.h"

#include "common/base/order.h"
#include "common/raft/replica_private.h"

enum {
    /* A busy but healthy event loop is this late. */
    NEGLIGIBLE_MS = 25,
    /* A sample loses a sixteenth at each tick, which halves it in about a second. */
    DECAY_DIVISOR = 16,
    /* A heartbeat waits for up to four late ticks, and then in the queues of both processes. */
    GRACE_PER_LAG = 8,
    /* In election timeouts. They bound the failover from a broker that was slow when it failed. */
    PROCESS_GRACE_MAX = 8,
    GROUP_GRACE_MAX = 80,
    LAG_MAX_MS = 60000,
};

static uint32_t decayed(uint32_t ms)
{
    return ms - (ms + DECAY_DIVISOR - 1) / DECAY_DIVISOR;
}

/* A process that was paused once is as fast afterwards as before, so a sample counts only as far as
 * an earlier one supports it. */
void lag_sample(struct lag *lag, uint64_t late_ms)
{
    late_ms = min_u64(late_ms, LAG_MAX_MS);
    uint64_t supported_ms = min_u64(late_ms, 2 * (uint64_t)lag->peak_ms);
    uint64_t sustained_ms = max_u64(decayed(lag->sustained_ms), supported_ms);
    lag->sustained_ms = sustained_ms < NEGLIGIBLE_MS ? 0 : (uint32_t)sustained_ms;
    lag->peak_ms = (uint32_t)max_u64(decayed(lag->peak_ms), late_ms);
}

/* ---- measuring and reporting ---- */

static uint64_t run_queue_wait_ms(const struct list *queue, uint64_t now_ms)
{
    if (list_is_empty(queue)) return 0;
    return now_ms - LIST_ENTRY(queue->next, struct replica, dirty)->dirty_ms;
}

static uint64_t link_wait_ms(const struct peer *p, uint64_t now_ms)
{
    if (list_is_empty(&p->ready)) return 0;
    return now_ms - LIST_ENTRY(p->ready.next, struct lane, ready)->ready_ms;
}

static uint32_t lag_towards(const struct host *h, const struct peer *p)
{
    return (uint32_t)max_u64(h->lag.sustained_ms, p->lag.sending.sustained_ms);
}

/* Brokers that share no Raft group exchange no frames, and need no reports. */
static bool shares_groups(const struct host *h, const struct peer *p, uint64_t now_ms)
{
    uint64_t recent_ms = (uint64_t)GROUP_GRACE_MAX * h->options.election_timeout_ms;
    return p->id.node_id != h->options.self.node_id && p->heard_ms != 0 &&
           now_ms - p->heard_ms < recent_ms;
}

uint64_t lag_on_tick(struct host *h, uint64_t due_us)
{
    uint64_t now_us = env_clock_us(h->env), now_ms = now_us / 1000;
    uint64_t late_ms = now_us > due_us ? (now_us - due_us) / 1000 : 0;
    late_ms = max_u64(late_ms, run_queue_wait_ms(&h->dirty, now_ms));
    late_ms = max_u64(late_ms, run_queue_wait_ms(&h->routine, now_ms));
    lag_sample(&h->lag, late_ms);
    h->knows_of_lag = h->lag.sustained_ms > 0;
    for (struct peer *p = h->peers; p != NULL; p = p->hh.next) {
        lag_sample(&p->lag.sending, link_wait_ms(p, now_ms));
        if (!p->is_up) continue;
        h->knows_of_lag |= p->lag.reported_ms > 0;
        p->lag.report_is_due = h->lag.sustained_ms > 0 && shares_groups(h, p, now_ms);
        if (p->lag.report_is_due) host_turn_wanted(h);
    }
    return late_ms;
}

/* A report is a Confirm for Raft group 0, which does not exist. Every release drops such a message
 * without a response, whereas an unknown flag or kind of message would close the link. */
void lag_report(struct host *h, struct peer *p, struct frame *f)
{
    uint32_t lag_ms = lag_towards(h, p);
    bool has_frame = p->lag.report_is_due || !frame_is_empty(f);
    p->lag.report_is_due = false;
    if (lag_ms == 0 || !has_frame) return;
    frame_add_rpc(f, &(struct replica_key){ .raft_group = 0 }, 0,
                  &(struct peer_rpc){ .kind = PEER_RPC_CONFIRM, .confirm.round = lag_ms });
}

void lag_receive(struct host *h, struct peer *p, const struct peer_frame *frame)
{
    p->lag.reported_ms = 0;
    if (frame->messages.n == 0) return;
    const struct peer_message *last = &frame->messages.at[frame->messages.n - 1];
    if (last->raft_group != 0 || last->rpc.kind != PEER_RPC_CONFIRM) return;
    p->lag.reported_ms = (uint32_t)min_u64(last->rpc.confirm.round, LAG_MAX_MS);
    h->knows_of_lag = true;
}

/* ---- graces ---- */

static uint64_t grace_ms(const struct host *h, uint64_t lag_ms, uint64_t timeouts_max)
{
    return min_u64(GRACE_PER_LAG * lag_ms, timeouts_max * h->options.election_timeout_ms);
}

static uint64_t lag_between(const struct host *h, const struct peer *p)
{
    if (!p->is_up) return 0;
    return (uint64_t)h->lag.sustained_ms + (health_distrusts(p) ? 0 : p->lag.reported_ms);
}

uint64_t lag_process_grace_ms(const struct host *h, const struct peer *p)
{
    return grace_ms(h, lag_between(h, p), PROCESS_GRACE_MAX);
}

/* Time during which this process itself stalled does not count. */
uint64_t lag_process_silent_at_ms(const struct host *h, const struct peer *p)
{
    return max_u64(p->heard_ms, h->awake_ms) + h->options.election_timeout_ms +
           lag_process_grace_ms(h, p);
}

uint64_t lag_group_grace_ms(const struct host *h, const struct peer *p)
{
    uint64_t lag_ms = lag_between(h, p);
    if (lag_ms == 0 || lag_process_silent_at_ms(h, p) <= env_now_ms(h->env)) return 0;
    return grace_ms(h, lag_ms, GROUP_GRACE_MAX);
}

uint64_t lag_voters_grace_ms(const struct replica *r)
{
    struct host *h = r->host;
    if (!h->knows_of_lag) return 0;
    const struct configuration *c = replica_configuration(r);
    uint64_t ms = 0;
    for (const struct member *m = c->members; m < c->members + c->n; m++)
        if (m->role == MEMBER_VOTER && m->replica_id != r->key.replica_id)
            ms = max_u64(ms, lag_group_grace_ms(h, peers_get(h, m->node_id)));
    return ms;
}

bool replica_leads_within_grace(const struct replica *r)
{
    return r->serving && replica_is_leader(r) && lag_voters_grace_ms(r) > 0;
}

uint64_t lag_own_grace_ms(const struct host *h)
{
    return grace_ms(h, h->lag.sustained_ms, GROUP_GRACE_MAX);
}

uint64_t lag_own_process_grace_ms(const struct host *h)
{
    return grace_ms(h, h->lag.sustained_ms, PROCESS_GRACE_MAX);
}

uint64_t host_peer_grace_ms(struct host *h, struct process_id peer)
{
    if (peer.role != h->options.self.role) return 0;
    /* A slow broker keeps this grace, because closing its link would only add to its work. */
    const struct peer *p = peers_get(h, peer.node_id);
    if (!p->is_up) return 0;
    return grace_ms(h, (uint64_t)h->lag.sustained_ms + p->lag.reported_ms, PROCESS_GRACE_MAX);
}
