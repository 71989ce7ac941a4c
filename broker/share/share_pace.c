#include "broker/share/share_pace.h"

#include "common/base/order.h"

enum {
    /* A response of this duration makes its round trip negligible. */
    RESPONSE_MS = 500,
    PAUSE_MS = 1000,
    GROWTH = 4,
    /* A failure is often quicker than the job, so failures alone raise a limit only this far. */
    FAILING_RECORDS_MAX = 16,
    /* The duration of fewer records is too uneven to justify more than doubling. */
    EVEN_RECORDS = 8,
    POLL_INTERVAL_MS = 300000, /* the clients' max.poll.interval.ms */
};

int64_t share_pace_limit(const struct share_pace *p, const struct group_config *config,
                         int64_t first, uint64_t now_ms)
{
    if (config->is_lock_duration_set) return p->limit > 0 ? p->limit : SHARE_PACE_UNLIMITED;
    if (p->limit == 0 || p->limit == SHARE_PACE_UNLIMITED) return first;
    bool has_paused = p->has_found_nothing && now_ms - p->active_ms > PAUSE_MS;
    return has_paused ? min_i64(first, p->limit) : p->limit;
}

void share_pace_find_nothing(struct share_pace *p)
{
    p->has_found_nothing = true;
}

void share_pace_deliver(struct share_pace *p, int64_t records, int64_t limit, uint64_t now_ms)
{
    /* Records that were never acknowledged have lost their locks by now. */
    if (now_ms - p->active_ms > LIMIT_CONN_IDLE_MS) p->held = p->records = 0;
    p->has_found_nothing = false;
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
    return max_i64(1,
                   allowed_ms * (p->acks.accepted > 0 ? p->acks.accepted : p->records) / took_ms);
}

/* Whether each record of the larger response took at most three quarters of the time. If the whole
 * response was much quicker, the jobs were of another kind. */
static bool is_cheaper(struct share_pace_sample larger, struct share_pace_sample smaller)
{
    return 4 * larger.took_ms * smaller.records <= 3 * smaller.took_ms * larger.records &&
           2 * larger.took_ms >= smaller.took_ms;
}

static void compare_with_last(struct share_pace *p, struct share_pace_sample now)
{
    if (p->last.records == 0)
        p->is_parallel = false;
    else if (2 * now.records >= 3 * p->last.records)
        p->is_parallel = is_cheaper(now, p->last);
    else if (2 * p->last.records >= 3 * now.records)
        p->is_parallel = is_cheaper(p->last, now);
    else if (now.took_ms > 2 * p->last.took_ms)
        p->is_parallel = false;
    p->last = now;
}

static int64_t fitting_records(const struct share_pace *p, int64_t lock_ms, bool was_slow)
{
    int64_t records = p->last.records, took_ms = p->last.took_ms;
    /* Jobs that run in parallel fit one lock together. */
    if (took_ms > lock_ms)
        return max_i64(1, min_i64(records / 2, records_within(p, lock_ms, took_ms)));
    int64_t quick = records_within(p, RESPONSE_MS, took_ms);
    if (p->is_parallel) {
        bool is_certain = records >= EVEN_RECORDS && took_ms <= lock_ms / 2;
        int64_t grown = records * (is_certain ? GROWTH : 2);
        /* A slow parallel member keeps its limit while few jobs wait, because it is costly to regain. */
        return max_i64(max_i64(quick, grown), was_slow && took_ms > RESPONSE_MS ? p->limit : 0);
    }
    /* Only a response of two can show that the member works in parallel. */
    return max_i64(quick, records == 1 ? 2 : records / 2);
}

static void end_measurement(struct share_pace *p, const struct group_config *config,
                            int64_t took_ms)
{
    int64_t lock_ms = config->record_lock_duration_ms;
    bool was_slow = p->last.took_ms > RESPONSE_MS;
    compare_with_last(p, (struct share_pace_sample){ p->records, took_ms });
    int64_t fitting = config->is_lock_duration_set ? records_within(p, lock_ms / 2, took_ms)
                                                   : fitting_records(p, lock_ms, was_slow);
    bool may_fall = p->acks.is_late || !(config->is_lock_duration_set || p->acks.has_renewed);
    /* The job may always fail, and a limit under a set lock duration is slow to grow again. */
    if (config->is_lock_duration_set && p->records == 1 && p->acks.accepted == 0 && p->limit > 1)
        return;
    bool is_unused = may_fall && took_ms <= RESPONSE_MS && GROWTH * p->records < p->limit;
    int64_t earned =
        max_i64(GROWTH * p->acks.accepted, min_i64(2 * p->records, FAILING_RECORDS_MAX));
    if (!may_fall) fitting = max_i64(fitting, p->limit);
    p->limit = min_i64(fitting, max_i64(is_unused ? p->limit / 2 : p->limit, earned));
}

void share_pace_acknowledge(struct share_pace *p, const struct group_config *config,
                            struct share_pace_acks acks, uint64_t now_ms)
{
    p->held = max_i64(0, p->held - acks.accepted - acks.failed);
    p->active_ms = now_ms;
    if (p->records == 0) return;
    p->acks.accepted = min_i64(p->records, p->acks.accepted + acks.accepted);
    p->acks.failed += acks.failed;
    p->acks.has_renewed |= acks.has_renewed;
    p->acks.is_late |= acks.is_late;
    if (p->acks.accepted + p->acks.failed < p->records) return;
    end_measurement(p, config, max_i64(1, (int64_t)(now_ms - p->began_ms)));
    p->records = 0;
}

bool share_pace_extends_locks(const struct group_config *config)
{
    return !config->is_lock_duration_set && !config->has_durable_locks;
}

/* Even a single record may wait for a whole poll of other brokers' records. A member that exceeds its
 * poll interval still acknowledges. A lock beyond the bound would be useless, because the member's idle
 * connection is closed, and that ends its session. */
int64_t share_pace_lock_ms(const struct share_pace *p, const struct group_config *config)
{
    int64_t lock_ms = config->record_lock_duration_ms;
    if (!share_pace_extends_locks(config)) return lock_ms;
    return min_i64(POLL_INTERVAL_MS + p->held * lock_ms, LIMIT_CONN_IDLE_MS);
}
