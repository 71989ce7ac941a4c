/* Graces (lag.h) keep a cluster that is slow everywhere from holding elections. They must not protect
 * one slow broker among healthy ones, so every judgement here is a comparison with the other brokers.
 *
 * 1. A broker probes each peer once per tick, in frames that it sends anyway. The round trip includes
 *    the link and both event loops. After a long delay it *watches*: it probes all linked peers, and
 *    they probe it.
 * 2. It compares each round trip with those to its other peers and with its own stalls
 *    (delay_meter.h). A suspect peer loses its grace, and a slow one is told so.
 * 3. It compares its own disk syncs with those that its peers report, and under load also with
 *    those of the peers that write the same records.
 * 4. It is slow if its disk is, or if most of its peers, and at least two, find it slow. One bad link
 *    between two brokers therefore blames neither. Only a minority of the brokers can become slow.
 *    Delays that its load would cause on any broker do not count (saturation.h).
 * 5. A slow broker transfers its leaderships, campaigns late, and tells the controllers, which return
 *    none to it. It still replicates and votes, and leads where no other replica can.
 *
 * A round trip counts up to double if the peer lags, and a broker watches for 15 s after a long
 * delay. The verdicts have these effects:
 *
 * - The lag of a suspect peer earns no grace, except for pings. Transfers prefer other targets,
 *   and requested ones are refused for the first 15 s.
 * - A slow broker transfers up to 256 leaderships a second, and campaigns two election timeouts
 *   late. Its followers serve no reads.
 * - A broker is well again after 15 s without a late sample. After a slow link, a peer must say
 *   so. Its leaderships then return, with the usual back-off if that does not last. */
#include "common/raft/health.h"

#include <stdlib.h>

#include "common/base/order.h"
#include "common/raft/replica_private.h"

enum {
    /* For peaks, disk samples and transfers. The disk is synced at least this often (host_watch.c). */
    PERIOD_MS = 1000,
    /* A sync of records may have far more to write than one of votes. */
    LOG_SYNC_DIVISOR = 4,
    /* A shorter stall does not explain a late probe. */
    STALL_MIN_MS = 50,
    TRANSFERS_MAX = 256,
    SATURATED_PERIODS = 4,
    /* Of peer_health.traffic, which settles at twice the bytes of a period. */
    BUSY_TRAFFIC_MIN = 512 << 10,
    BUSY_TRAFFIC_DIVISOR = 8,
};

static uint64_t now_ms(const struct host *h)
{
    return env_now_ms(h->env);
}

static uint64_t floor_ms(const struct host *h)
{
    return delay_floor_ms(h->options.election_timeout_ms);
}

static uint64_t memory_ms(const struct host *h)
{
    return (uint64_t)DELAY_QUIET_TIMEOUTS * h->options.election_timeout_ms;
}

static bool is_recent(const struct host *h, uint64_t at_ms)
{
    return at_ms != 0 && now_ms(h) - at_ms < memory_ms(h);
}

static void peak_add(struct recent_peak *peak, uint64_t ms)
{
    peak->current_ms = max_u64(peak->current_ms, ms);
}

static uint16_t peak_ms(const struct recent_peak *peak)
{
    return (uint16_t)min_u64(max_u64(peak->current_ms, peak->previous_ms), UINT16_MAX);
}

static void peak_end_period(struct recent_peak *peak)
{
    *peak = (struct recent_peak){ .previous_ms = peak->current_ms };
}

void host_allow_probes(struct host *h)
{
    h->health.is_enabled = true;
}

void host_count_responses(struct host *h, uint64_t (*total_bytes)(void *arg), void *arg)
{
    h->health.response_bytes = total_bytes;
    h->health.response_bytes_arg = arg;
}

enum slow_reason host_slow_reason(const struct host *h)
{
    return h->health.slow_reason;
}

bool host_peer_is_slow(struct host *h, int32_t node_id)
{
    const struct peer_health *x = &peers_get(h, node_id)->health;
    return x->meter.is_slow || x->heard.is_slow;
}

bool host_newly_suspects(struct host *h, int32_t node_id)
{
    const struct peer_health *x = &peers_get(h, node_id)->health;
    return x->meter.is_suspect && is_recent(h, x->suspected_ms);
}

bool health_distrusts(const struct peer *p)
{
    const struct peer_health *x = &p->health;
    return (x->meter.is_suspect && x->saturated_periods == 0) || x->heard.is_slow;
}

/* ---- 1: probes ---- */

static bool is_watching(const struct host *h)
{
    return now_ms(h) < h->health.watching_until_ms;
}

static void watch_after(struct host *h, uint64_t delay_ms)
{
    if (delay_ms >= floor_ms(h)) h->health.watching_until_ms = now_ms(h) + memory_ms(h);
}

/* A saturated broker keeps its grace. The notice is a Confirm result for Raft group 0, which every
 * release drops, like a lag report. */
static void add_saturation_notice(const struct host *h, struct frame *f)
{
    if (!is_watching(h) || !saturation_is_reached(&h->health.saturation)) return;
    frame_add_rpc(f, &(struct replica_key){ .raft_group = 0 }, 0,
                  &(struct peer_rpc){ .kind = PEER_RPC_CONFIRM_RESULT });
}

/* Each message repeats both rounds, so a closed link loses nothing. */
void health_fill(struct host *h, struct peer *p, struct frame *f)
{
    struct peer_health *x = &p->health;
    bool rides = !frame_is_empty(f);
    if (!x->needs_frame && !(rides && (x->may_probe || x->owes_response))) return;
    if (x->round == 0 && x->may_probe && (rides || is_watching(h) || x->heard.is_watching)) {
        h->health.rounds = (h->health.rounds % UINT32_MAX) + 1;
        x->round = h->health.rounds;
        x->sent_ms = now_ms(h);
    }
    struct peer_rpc rpc = {
        .kind = PEER_RPC_PROBE,
        .probe = { .round = x->round,
                   .heard_round = x->heard.round,
                   .held_ms = (uint16_t)min_u64(now_ms(h) - x->round_heard_ms, h->options.tick_ms),
                   .stall_ms = peak_ms(&h->health.stall),
                   .sync_ms = peak_ms(&h->health.sync),
                   .is_watching = is_watching(h),
                   .finds_you_slow = x->meter.is_slow,
                   .is_slow = h->health.slow_reason != SLOW_NONE },
    };
    if (rides) add_saturation_notice(h, f);
    frame_add_rpc(f, &(struct replica_key){ .raft_group = 0 }, 0, &rpc);
    x->needs_frame = x->may_probe = x->owes_response = false;
}

static void request_frame(struct host *h, struct peer *p)
{
    p->health.needs_frame = true;
    host_turn_wanted(h);
}

static void on_probe(struct host *h, struct peer *p, const struct peer_rpc_probe *probe)
{
    struct peer_health *x = &p->health;
    if (x->round != 0 && probe->heard_round == x->round) {
        uint64_t elapsed_ms = now_ms(h) - x->sent_ms;
        x->round_trip_ms = elapsed_ms - min_u64(probe->held_ms, elapsed_ms);
        /* A record needs more iterations of a lagging event loop than a probe does. */
        x->round_trip_ms += min_u64(x->round_trip_ms, 2 * (uint64_t)p->lag.reported_ms);
        x->sampled_ms = now_ms(h);
        x->has_sample = true;
        x->may_probe = false;
        x->round = 0;
        peak_add(&x->peak, x->round_trip_ms);
        watch_after(h, x->round_trip_ms);
    }
    x->owes_response |= probe->round != 0;
    if (probe->round != 0 && probe->round != x->heard.round) {
        x->round_heard_ms = now_ms(h);
        /* A process that stalls again and again may not live to see its next tick. */
        if (host_is_stalled(h)) request_frame(h, p);
    }
    if (probe->is_slow && !x->heard.is_slow)
        saturation_on_peer_handover(&h->health.saturation, now_ms(h));
    x->heard = *probe;
    x->heard_ms = now_ms(h);
}

/* A frame ends with the notice of saturation, the probe and the lag report, if it has them. */
void health_receive(struct host *h, struct peer *p, const struct peer_frame *frame)
{
    if (p->health.boot != frame->boot) p->health = (struct peer_health){ .boot = frame->boot };
    if (!h->health.is_enabled) return;
    uint32_t n = frame->messages.n;
    for (uint32_t i = n > 3 ? n - 3 : 0; i < n; i++) {
        const struct peer_message *m = &frame->messages.at[i];
        if (m->rpc.kind == PEER_RPC_PROBE) on_probe(h, p, &m->rpc.probe);
        if (m->rpc.kind == PEER_RPC_CONFIRM_RESULT && m->raft_group == 0)
            p->health.saturated_periods = SATURATED_PERIODS;
    }
}

static uint64_t unanswered_ms(const struct host *h, const struct peer *p)
{
    uint64_t age_ms = p->health.round != 0 ? now_ms(h) - p->health.sent_ms : 0;
    return age_ms - min_u64(age_ms, h->options.tick_ms);
}

static void schedule_probe(struct host *h, struct peer *p)
{
    struct peer_health *x = &p->health;
    if (!p->is_up || p->id.node_id == h->options.self.node_id) return;
    watch_after(h, unanswered_ms(h, p));
    x->may_probe = true;
    if (is_watching(h) || x->heard.is_watching || x->owes_response || health_distrusts(p))
        request_frame(h, p);
}

/* ---- 2 and 3: comparisons ---- */

typedef uint64_t peer_measure(const struct host *h, const struct peer *p);

static uint64_t round_trip_of(const struct host *h, const struct peer *p)
{
    uint64_t ms = max_u64(peak_ms(&p->health.peak), p->health.round_trip_ms);
    return max_u64(ms, unanswered_ms(h, p));
}

static uint64_t sync_of(const struct host *h, const struct peer *p)
{
    return p->health.heard.sync_ms;
}

static uint64_t stall_of(const struct host *h, const struct peer *p)
{
    return p->health.heard.stall_ms;
}

/* The upper median. Without a peer to compare with, it is so large that nothing is late. */
static uint64_t median_ms(const struct host *h, const struct peer *except, peer_measure *measure)
{
    uint64_t values[LIMIT_BROKERS];
    size_t n = 0;
    for (const struct peer *p = h->peers; p != NULL && n < LIMIT_BROKERS; p = p->hh.next)
        if (p != except && p->is_up && is_recent(h, p->health.sampled_ms))
            values[n++] = measure(h, p);
    if (n == 0) return UINT32_MAX;
    qsort(values, n, sizeof *values, order_u64);
    return values[n / 2];
}

/* A full disk queue is slow beside an idle broker, but leaderships can move only to the other
 * replicas. Returns the upper median of the peers with the most traffic, or 0 without any load. */
static uint64_t busy_peers_sync_ms(const struct host *h)
{
    uint64_t values[LIMIT_BROKERS], most = 0;
    size_t n = 0;
    for (const struct peer *p = h->peers; p != NULL; p = p->hh.next)
        most = max_u64(most, p->health.traffic);
    if (most < BUSY_TRAFFIC_MIN) return 0;
    for (const struct peer *p = h->peers; p != NULL && n < LIMIT_BROKERS; p = p->hh.next)
        if (p->health.traffic >= most / BUSY_TRAFFIC_DIVISOR) values[n++] = sync_of(h, p);
    qsort(values, n, sizeof *values, order_u64);
    return values[n / 2];
}

/* A stall of this process lengthens whatever it measures. */
static void judge(struct host *h, struct delay_meter *meter, struct delay_sample sample,
                  const struct peer *except, peer_measure *measure)
{
    if (sample.delay_ms >= floor_ms(h))
        sample.peers_ms = max_u64(max_u64(sample.peers_ms, median_ms(h, except, measure)),
                                  peak_ms(&h->health.stall));
    delay_meter_add(meter, sample, now_ms(h), h->options.election_timeout_ms);
}

/* On a saturated link, a few probes take many seconds each. A peer that is heard meanwhile has not
 * merely paused, so its probe counts while it waits. */
static void judge_peer(struct host *h, struct peer *p)
{
    struct peer_health *x = &p->health;
    bool is_queued = x->heard_ms > x->judged_ms &&
                     x->heard_ms > x->sent_ms + h->options.election_timeout_ms && x->round != 0;
    if (!x->has_sample && !is_queued) return;
    uint64_t since_ms = max_u64(x->sent_ms, x->judged_ms);
    uint64_t delay_ms = x->has_sample ? x->round_trip_ms : unanswered_ms(h, p);
    x->has_sample = false;
    x->judged_ms = now_ms(h);
    struct delay_sample sample = { .delay_ms = delay_ms, .duration_ms = x->judged_ms - since_ms };
    if (!x->meter.is_suspect) x->suspected_ms = now_ms(h);
    judge(h, &x->meter, sample, p, round_trip_of);
}

/* A sync counts once, when it has ended. One that hangs (host_watch.c) counts in every period. */
static void track_sync(struct host *h, uint64_t *last_age_ms, uint64_t age_ms)
{
    if (age_ms < *last_age_ms) peak_add(&h->health.sync, *last_age_ms);
    if (h->is_disk_hung || h->is_sync_late) peak_add(&h->health.sync, age_ms);
    *last_age_ms = age_ms;
    watch_after(h, age_ms);
}

static void end_period(struct host *h)
{
    struct health *x = &h->health;
    uint64_t sync_ms = x->sync.current_ms;
    struct delay_sample sample = { .delay_ms = sync_ms,
                                   .peers_ms = busy_peers_sync_ms(h),
                                   .duration_ms = max_u64(sync_ms, PERIOD_MS) };
    judge(h, &x->disk, sample, NULL, sync_of);
    peak_end_period(&x->stall);
    peak_end_period(&x->sync);
    for (struct peer *p = h->peers; p != NULL; p = p->hh.next) {
        peak_end_period(&p->health.peak);
        p->health.traffic /= 2;
        if (p->health.saturated_periods > 0) p->health.saturated_periods--;
    }
    x->period_began_ms = now_ms(h);
}

/* ---- 4: the verdict ---- */

/* Of the peers that were heard recently. */
struct opinions {
    size_t peers, accusers, slow_peers, suspects;
};

static struct opinions opinions_of(const struct host *h)
{
    struct opinions o = { 0 };
    for (const struct peer *p = h->peers; p != NULL; p = p->hh.next) {
        const struct peer_health *x = &p->health;
        if (!is_recent(h, x->heard_ms)) continue;
        o.peers++;
        o.accusers += x->heard.finds_you_slow;
        o.slow_peers += x->heard.is_slow;
        o.suspects += x->meter.is_suspect && now_ms(h) - x->meter.late_at_ms < memory_ms(h) / 2;
    }
    return o;
}

static bool is_accused(struct opinions o)
{
    return o.accusers >= 2 && 2 * o.accusers > o.peers;
}

/* What this broker adds to every round trip: its own stalls, or the delay to its fastest peer. */
static uint64_t own_delay_ms(const struct host *h)
{
    uint64_t ms = UINT32_MAX;
    if (!is_watching(h)) return 0;
    for (const struct peer *p = h->peers; p != NULL; p = p->hh.next)
        if (p->is_up && is_recent(h, p->health.sampled_ms)) ms = min_u64(ms, round_trip_of(h, p));
    return max_u64(ms, h->health.stall.current_ms);
}

static void measure_load(struct host *h, struct opinions o)
{
    struct health *x = &h->health;
    struct saturation_sample sample = { .sent_bytes = x->frame_bytes,
                                        .delay_ms = own_delay_ms(h),
                                        .stall_ms = x->stall.current_ms,
                                        .is_accused = is_accused(o),
                                        .suspects_peer = o.suspects > 0 };
    if (x->response_bytes != NULL) sample.sent_bytes += x->response_bytes(x->response_bytes_arg);
    saturation_add(&x->saturation, sample, now_ms(h), h->options.election_timeout_ms);
}

static enum slow_reason verdict(const struct host *h, struct opinions o)
{
    const struct health *x = &h->health;
    /* A link that has become too slow to carry the peers' opinions has not recovered. */
    if (x->slow_reason == SLOW_NETWORK && o.accusers == o.peers) return SLOW_NETWORK;
    if (!x->disk.is_slow && !is_accused(o)) return SLOW_NONE;
    if (x->slow_reason != SLOW_NONE) return x->slow_reason;
    if (2 * (o.slow_peers + 1) > o.peers) return SLOW_NONE;
    if (x->disk.is_slow) return SLOW_DISK;
    if (saturation_explains_delays(&x->saturation)) return SLOW_NONE;
    uint64_t usual_ms = min_u64(STALL_MIN_MS + (2 * median_ms(h, NULL, stall_of)), floor_ms(h));
    return peak_ms(&x->stall) >= usual_ms ? SLOW_CPU : SLOW_NETWORK;
}

static void set_reason(struct host *h, enum slow_reason reason)
{
    h->health.slow_reason = reason;
    if (reason == SLOW_CPU || reason == SLOW_NETWORK)
        saturation_on_own_handover(&h->health.saturation, now_ms(h));
    if (reason == SLOW_NONE)
        TRACE_INFO(h->env->trace, "broker keeps up with its peers again");
    else
        TRACE_WARN(h->env->trace,
                   "broker is much slower than its peers, transferring its leaderships reason=%s",
                   slow_reason_name(reason));
}

/* ---- 5 ---- */

static void hand_over(struct host *h)
{
    size_t running = 0;
    if (h->is_stopping || list_is_empty(&h->leaders)) return;
    host_count_leaderships(h);
    LIST_FOR_EACH(it, &h->leaders)
    {
        running += transfer_to_healthy(LIST_ENTRY(it, struct replica, leading));
        if (running == TRANSFERS_MAX) return;
    }
}

void health_on_tick(struct host *h, uint64_t late_ms)
{
    struct health *x = &h->health;
    if (!x->is_enabled) return;
    peak_add(&x->stall, late_ms);
    watch_after(h, late_ms);
    track_sync(h, &x->vote_sync_ms, hard_state_sync_age_us(h->shard.hard_state) / 1000);
    track_sync(h, &x->log_sync_ms, rlog_sync_age_us(&h->shard) / 1000 / LOG_SYNC_DIVISOR);
    for (struct peer *p = h->peers; p != NULL; p = p->hh.next) {
        judge_peer(h, p);
        schedule_probe(h, p);
    }
    bool ends_period = now_ms(h) - x->period_began_ms >= PERIOD_MS;
    struct opinions opinions = opinions_of(h);
    if (ends_period) {
        measure_load(h, opinions);
        end_period(h);
    }
    if (is_accused(opinions))
        saturation_on_accusation(&x->saturation, now_ms(h), h->options.election_timeout_ms);
    enum slow_reason reason = verdict(h, opinions);
    bool has_changed = reason != x->slow_reason;
    if (has_changed) set_reason(h, reason);
    if (reason != SLOW_NONE && (has_changed || ends_period)) hand_over(h);
}

static void emit_reason(void *host, struct metrics_reading *into)
{
    for (enum slow_reason reason = SLOW_CPU; reason < SLOW_REASONS; reason++) {
        const char *name = slow_reason_name(reason);
        metrics_emit(into, &name, host_slow_reason(host) == reason);
    }
}

void health_metrics(struct host *h, struct metrics *m)
{
    static const char *const labels[] = { "reason" };
    if (h->options.self.role != PROCESS_BROKER) return;
    metrics_read(m, METRIC_GAUGE, "broker_is_slow",
                 "1 while this broker is much slower than its peers and gives up its leaderships, "
                 "by reason: cpu, disk or network.",
                 labels, 1, emit_reason, h);
}
