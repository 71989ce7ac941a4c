#include "broker/share/share_pace.h"

enum {
    /* Java's consumer works through one response of each broker before it acknowledges any. */
    RESPONSE_MS = 3000,
    GROWTH = 4,
    /* A member that is limited to one record gets two this often, to show whether it works in parallel. */
    PROBE_EVERY = 32,
    /* The clients' default max.poll.interval.ms, after which they count themselves as failed. */
    POLL_INTERVAL_MS = 5 * 60 * 1000,
};

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t higher(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

int64_t share_pace_limit(struct share_pace *p, const struct group_config *config, uint64_t now_ms)
{
    if (config->is_lock_duration_set)
        return p->limit != SHARE_PACE_UNKNOWN ? p->limit : SHARE_PACE_UNLIMITED;
    /* The jobs that follow a pause can be of another kind. */
    if (now_ms - p->active_ms > POLL_INTERVAL_MS) *p = (struct share_pace){ 0 };
    return p->limit;
}

void share_pace_deliver(struct share_pace *p, int64_t records, int64_t limit, uint64_t now_ms)
{
    p->limit = limit;
    p->held += records;
    p->active_ms = now_ms;
    if (p->records > 0) return;
    p->records = records;
    p->began_ms = now_ms;
    p->acks = (struct share_pace_acks){ 0 };
}

static int64_t records_within(const struct share_pace *p, int64_t allowed_ms, int64_t took_ms)
{
    return higher(1, allowed_ms * (p->acks.accepted > 0 ? p->acks.accepted : p->records) / took_ms);
}

/* No response can be quicker than one record. A member that needs little more for several works in
 * parallel, and smaller responses would only idle it. */
static int64_t records_in_time(struct share_pace *p, int64_t took_ms)
{
    bool is_parallel = p->records > 1 && took_ms <= p->single_ms * 5 / 4;
    if (p->records == 1 || took_ms < p->single_ms) p->single_ms = took_ms;
    int64_t records = records_within(p, higher(RESPONSE_MS, p->single_ms * 5 / 4), took_ms);
    bool probes = records == 1 && p->records == 1 && p->singles++ % PROBE_EVERY == 0;
    return is_parallel || probes ? higher(records, 2 * p->records) : records;
}

static void end_measurement(struct share_pace *p, const struct group_config *config,
                            int64_t took_ms)
{
    if (p->records == 1 && p->acks.accepted == 0) return; /* it may be a job that always fails */
    int64_t fitting = config->is_lock_duration_set
                          ? records_within(p, config->record_lock_duration_ms / 2, took_ms)
                          : records_in_time(p, took_ms);
    bool may_fall = p->acks.is_late || !(config->is_lock_duration_set || p->acks.has_renewed);
    if (!may_fall) fitting = higher(fitting, p->limit);
    p->limit = lower(fitting, higher(p->limit, GROWTH * p->acks.accepted));
}

void share_pace_acknowledge(struct share_pace *p, const struct group_config *config,
                            struct share_pace_acks acks, uint64_t now_ms)
{
    p->held = higher(0, p->held - acks.accepted - acks.failed);
    p->active_ms = now_ms;
    if (p->records == 0) return;
    p->acks.accepted = lower(p->records, p->acks.accepted + acks.accepted);
    p->acks.failed += acks.failed;
    p->acks.has_renewed |= acks.has_renewed;
    p->acks.is_late |= acks.is_late;
    if (p->acks.accepted + p->acks.failed < p->records) return;
    end_measurement(p, config, higher(1, (int64_t)(now_ms - p->began_ms)));
    p->records = 0;
}

/* The member may first work through two slow jobs from each of the other brokers. */
int64_t share_pace_lock_ms(const struct share_pace *p, const struct group_config *config,
                           int64_t brokers)
{
    if (config->is_lock_duration_set || config->has_durable_locks)
        return config->record_lock_duration_ms;
    int64_t jobs = p->held + 2 * higher(0, brokers - 1);
    return lower(jobs * config->record_lock_duration_ms, POLL_INTERVAL_MS);
}
