/* Judges the rebalances of a group.
 *
 * A new coordinator observes rebalances afresh. Unless it sees the fault again, it ends
 * group_rebalance_stalled after two minutes, and group_rebalance_repeating after six times the
 * interval between those rebalances, but no sooner. A broker remembers the rebalances of 1,000
 * groups that have become empty. */
#include "broker/lag/lag_rebalances.h"

#include "broker/lag/lag_verdict.h"
#include "common/base/assert.h"

enum {
    STALLED_MS = 60000,  /* above the default session timeout, which removes a dead member */
    SETTLING_MS = 60000, /* likewise */
    REPEATS_MIN = 4,
    CRASHES_MIN = 3,
    REPEAT_GAP_MAX_MS = 420000, /* above the default max.poll.interval.ms */
    REPEAT_LISTED_MS = 60000,
    RESTART_GAP_MAX_MS = 35000, /* cron starts a job at most once a minute */
};

/* Some clients leave or rejoin when a broker stops, so no new finding may blame a member then. */
static bool is_excused(const struct lag_group *g, const struct lag_carry *finding)
{
    int64_t moved_ms = g->history.rebalances.leader_moved_ms;
    return finding->left_ms == 0 && (g->now_ms - g->rebalances.coordinated_ms < SETTLING_MS ||
                                     (moved_ms > 0 && g->now_ms - moved_ms < SETTLING_MS));
}

static void judge_stall(struct lag_group *g, int64_t step_ms)
{
    const struct lag_rebalances *r = &g->rebalances;
    struct lag_rebalance_history *h = &g->history.rebalances;
    h->waited_ms = r->awaited != NULL && r->wait_id == h->wait_id ? h->waited_ms + step_ms : 0;
    h->wait_id = r->wait_id;
    g->has[LAG_REBALANCE_STALLED] = h->waited_ms >= STALLED_MS && !is_excused(g, &h->stall);
}

static bool are_listed(const struct lag_repeats *s)
{
    return s->repeats >= REPEATS_MIN || s->crashes >= CRASHES_MIN;
}

/* The finding ends when the next repeat is clearly overdue. */
static int64_t repeat_timeout_ms(const struct lag_repeats *s)
{
    if (!are_listed(s)) return REPEAT_GAP_MAX_MS;
    int64_t ms =
        3 * (s->last_ms - s->first_ms) / (s->repeats > s->crashes ? s->repeats : s->crashes);
    return ms > REPEAT_LISTED_MS ? ms : REPEAT_LISTED_MS;
}

/* A group is empty between the runs of a scheduled job, and between the crashes of a sole member.
 * The job makes progress, or has nothing to read. Without any commit, only the pace tells. */
static bool is_scheduled_job(const struct lag_group *g)
{
    bool has_commits = false;
    for (const struct lag_topic *t = g->topics; t != NULL && t < g->topics + g->topics_n; t++) {
        has_commits |= t->has_commits;
        for (uint32_t i = 0; i < t->partitions_n; i++)
            if (t->partitions[i].committed_offset >= 0 &&
                t->partitions[i].history.moved_wall_ms == g->wall_ms)
                return true;
    }
    return has_commits ? g->summary.age_ms <= 0
                       : g->now_ms - g->history.rebalances.recent.last_ms > RESTART_GAP_MAX_MS;
}

/* Deployments and autoscaling look like a member that keeps exceeding max.poll.interval.ms. Only
 * the latter leaves a record unread from one time to the next. */
static bool has_recovered(const struct lag_group *g, const struct lag_repeats *s)
{
    int64_t gap_ms = g->now_ms - s->last_ms;
    return !are_listed(s) && s->crashes == 0 && gap_ms > RESTART_GAP_MAX_MS &&
           g->summary.age_ms < gap_ms;
}

static void judge_repeats(struct lag_group *g, int64_t step_ms)
{
    static const struct rebalance_causes none;
    const struct rebalance_causes *c = g->rebalances.causes != NULL ? g->rebalances.causes : &none;
    struct lag_rebalance_history *h = &g->history.rebalances;
    struct lag_repeats *s = &h->recent;
    bool was_forgotten = c->repeats < h->repeats || c->rebalances < h->rebalances;
    if (was_forgotten || s->repeats + s->crashes == 0 || has_recovered(g, s) ||
        g->now_ms - s->last_ms > repeat_timeout_ms(s))
        *s = (struct lag_repeats){ .first_ms = g->now_ms - step_ms };
    if (!was_forgotten && step_ms > 0 && !is_excused(g, &h->repeating)) {
        s->rebalances += c->rebalances - h->rebalances;
        s->repeats += c->repeats - h->repeats;
        s->crashes += c->crashes > h->crashes; /* members that die together count once */
        if (c->repeats > h->repeats || c->crashes > h->crashes) s->last_ms = g->now_ms;
        s->spans_runs |= g->rebalances.runs > h->runs;
    }
    if (s->spans_runs && is_scheduled_job(g)) *s = (struct lag_repeats){ 0 };
    h->runs = g->rebalances.runs;
    h->repeats = c->repeats;
    h->crashes = c->crashes;
    h->rebalances = c->rebalances;
    g->has[LAG_REBALANCE_REPEATING] = are_listed(s);
    ASSERT(!are_listed(s) || g->rebalances.causes != NULL);
}

static void carry(struct lag_group *g, enum lag_finding f, struct lag_carry *c,
                  int64_t detection_ms, int64_t step_ms)
{
    if (g->has[f]) {
        *c = (struct lag_carry){ .left_ms = 2 * detection_ms };
        return;
    }
    c->left_ms = c->is_inherited && c->left_ms > step_ms ? c->left_ms - step_ms : 0;
    g->has[f] = g->is_carried[f] = c->left_ms > 0;
}

void lag_rebalances_judge(struct lag_group *g, int64_t step_ms)
{
    struct lag_rebalance_history *h = &g->history.rebalances;
    judge_stall(g, step_ms);
    judge_repeats(g, step_ms);
    carry(g, LAG_REBALANCE_STALLED, &h->stall, STALLED_MS, step_ms);
    carry(g, LAG_REBALANCE_REPEATING, &h->repeating, repeat_timeout_ms(&h->recent), step_ms);
}

bool lag_rebalances_are_pending(const struct lag_group *g)
{
    const struct lag_carry *c = &g->history.rebalances.repeating;
    return c->is_inherited && c->left_ms > 0;
}
