#include "broker/group/lag.h"

#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/group/lag_findings.h"
#include "broker/group/lag_leader.h"
#include "common/base/assert.h"

enum { ROUND_MS = 10000, STEP_MS_MIN = 100 };
enum { REDISCOVERY_SURVEYS = 13 }; /* a new coordinator has found a stuck group by then */

/* The surveys of one coordinator partition. */
struct watch {
    int32_t number;
    int64_t opened_ms; /* tells this leadership from a later one */
    uint64_t round;    /* in which it was last visited */
    struct lag_survey *last, *running;
    bool is_complete;      /* `last` has measured every group */
    bool has_active_group; /* in `last`, a group has members or unread records */
    uint64_t complete_surveys;
    UT_hash_handle hh;
};

struct lag {
    struct lag_opts opts;
    struct lag_leader leader;
    struct ends *ends;
    struct watch *watches;
    uint64_t round;
    int32_t done; /* the coordinator partition that was visited last */
    struct env_timer timer;
};

static struct watch *find_watch(const struct lag *l, const struct desk *d)
{
    struct watch *w;
    HASH_FIND(hh, l->watches, &d->shard.number, sizeof w->number, w);
    return w;
}

static const struct lag_survey *last_survey(const struct lag *l, const struct desk *d)
{
    const struct watch *w = find_watch(l, d);
    return w != NULL && w->opened_ms == d->opened_ms ? w->last : NULL;
}

static void clear_watch(struct watch *w)
{
    lag_survey_free(w->last);
    lag_survey_free(w->running);
    w->last = w->running = NULL;
    w->complete_surveys = 0;
}

struct lag_survey *lag_new_survey(const struct lag *l, const struct request *viewer)
{
    return lag_survey_new(&(struct lag_survey_opts){ .env = l->opts.env,
                                                     .cluster = l->opts.cluster,
                                                     .channel = l->opts.channel,
                                                     .ends = l->ends,
                                                     .viewer = viewer });
}

void lag_add_to_survey(const struct lag *l, struct lag_survey *s, struct slice group_id)
{
    struct desk *d;
    if (coordinator_desk(l->opts.coordinator, group_id, &d) == KAFKA_NONE)
        lag_survey_add(s, d, group_id, last_survey(l, d));
}

static void on_surveyed(void *arg)
{
    struct watch *w = arg;
    lag_survey_free(w->last);
    w->last = w->running;
    w->running = NULL;
    w->is_complete = lag_survey_is_complete(w->last);
    w->complete_surveys += w->is_complete;
    w->has_active_group = false;
    for (const struct lag_group *g = NULL; (g = lag_survey_next(w->last, g)) != NULL;)
        w->has_active_group |= g->causes != NULL || g->summary.age_ms != 0;
}

static void survey(struct lag *l, const struct desk *d)
{
    struct watch *w = find_watch(l, d);
    if (w == NULL) {
        w = calloc(1, sizeof *w);
        ASSERT(w != NULL);
        w->number = d->shard.number;
        HASH_ADD(hh, l->watches, number, sizeof w->number, w);
    }
    if (w->opened_ms != d->opened_ms) clear_watch(w);
    w->opened_ms = d->opened_ms;
    w->round = l->round;
    if (w->running != NULL) return;
    w->running = lag_new_survey(l, NULL);
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;)
        if (consumer_group_look(d, g->id) == NULL) lag_survey_add(w->running, d, g->id, w->last);
    for (const struct consumer_group *g = NULL; (g = consumer_group_next(d, g)) != NULL;)
        lag_survey_add(w->running, d, consumer_group_id(g), w->last);
    /* An empty group without offsets expires within minutes, also if its only member has hung. */
    for (const struct lag_group *g = NULL; (g = lag_survey_next_with_finding(w->last, g)) != NULL;)
        if (g->has[LAG_STUCK] && lag_survey_find(w->running, g->id) == NULL)
            lag_survey_add(w->running, d, g->id, w->last);
    if (lag_survey_start(w->running, on_surveyed, w)) on_surveyed(w);
}

/* NULL at the end of a round. */
static const struct desk *next_desk(const struct lag *l, size_t *desks)
{
    const struct desk *next = NULL;
    *desks = 0;
    for (struct desk *d = NULL; (d = coordinator_next_desk(l->opts.coordinator, d)) != NULL;) {
        *desks += 1;
        if (d->shard.number > l->done && (next == NULL || d->shard.number < next->shard.number))
            next = d;
    }
    return next;
}

static void end_round(struct lag *l)
{
    for (struct watch *w = l->watches; w != NULL; w = w->hh.next)
        if (w->round != l->round) clear_watch(w);
    l->round++;
    l->done = -1;
    ends_ask(l->ends);
}

static void on_step(struct env_timer *t)
{
    struct lag *l = CONTAINER_OF(t, struct lag, timer);
    size_t desks;
    const struct desk *d = next_desk(l, &desks);
    if (d != NULL) {
        survey(l, d);
        l->done = d->shard.number;
    } else {
        end_round(l);
    }
    uint64_t step_ms = ROUND_MS / (desks + 1);
    env_timer_start(l->opts.env, &l->timer, step_ms > STEP_MS_MIN ? step_ms : STEP_MS_MIN, on_step);
}

struct lag *lag_new(const struct lag_opts *opts)
{
    struct lag *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->opts = *opts;
    l->done = -1;
    lag_leader_init(&l->leader, opts->env, opts->catalog, opts->channel);
    l->ends = ends_new(&(struct ends_opts){ .env = opts->env,
                                            .catalog = opts->catalog,
                                            .cluster = opts->cluster,
                                            .mesh = opts->mesh,
                                            .channel = opts->channel });
    env_timer_start(opts->env, &l->timer, STEP_MS_MIN, on_step);
    return l;
}

void lag_end(struct lag *l)
{
    struct watch *w = l->watches;
    env_timer_stop(l->opts.env, &l->timer);
    HASH_CLEAR(hh, l->watches);
    for (struct watch *next; w != NULL; w = next) {
        next = w->hh.next;
        clear_watch(w);
        free(w);
    }
}

void lag_free(struct lag *l)
{
    if (l == NULL) return;
    ASSERT(l->watches == NULL);
    lag_leader_close(&l->leader);
    ends_free(l->ends);
    free(l);
}

struct reader_notes *lag_reader_notes(struct lag *l)
{
    return &l->leader.notes;
}

void lag_each(const struct lag *l, void (*each)(void *arg, const struct lag_group *g), void *arg)
{
    for (struct desk *d = NULL; (d = coordinator_next_desk(l->opts.coordinator, d)) != NULL;) {
        const struct lag_survey *s = last_survey(l, d);
        for (const struct lag_group *g = NULL; (g = lag_survey_next(s, g)) != NULL;) each(arg, g);
    }
}

static bool has_inherited_groups(const struct desk *d)
{
    struct partition_facts facts;
    partition_facts(d->shard.partition, &facts);
    return ledger_groups(d->ledger) > 0 &&
           partition_epoch_at(d->shard.partition, facts.log_start_offset) < facts.term;
}

/* An earlier coordinator may have seen a fault that takes several surveys to find again. */
static bool has_judged(const struct lag *l, const struct desk *d)
{
    if (last_survey(l, d) == NULL) return !has_inherited_groups(d);
    const struct watch *w = find_watch(l, d);
    bool has_watched = w->complete_surveys >= REDISCOVERY_SURVEYS;
    return w->is_complete && (has_watched || !w->has_active_group || !has_inherited_groups(d));
}

bool lag_add_findings(const struct lag *l, struct problems *ps)
{
    bool is_complete = true;
    for (struct desk *d = NULL; (d = coordinator_next_desk(l->opts.coordinator, d)) != NULL;) {
        const struct lag_survey *s = last_survey(l, d);
        for (const struct lag_group *g = NULL; (g = lag_survey_next_with_finding(s, g)) != NULL;)
            lag_findings_add(g, ps);
        is_complete &= has_judged(l, d);
    }
    return is_complete;
}
