#include "broker/lag/lag.h"

#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/lag/lag_checkpoint.h"
#include "broker/lag/lag_findings.h"
#include "broker/lag/lag_leader.h"
#include "broker/lag/lag_starts.h"
#include "common/base/assert.h"
#include "common/history/history.h"

enum { ROUND_MS = 10000, STEP_MS_MIN = 100 };
enum { CHECKPOINT_RENEWAL_MS = HISTORY_KEPT_MS / 4 };

/* The surveys of one coordinator partition. */
struct watch {
    struct lag *lag;
    int32_t number;
    int64_t opened_ms; /* tells this leadership from a later one */
    uint64_t round;    /* in which it was last visited */
    struct lag_survey *last, *running;
    int64_t checkpoint_ms; /* the time of the checkpoint that it last loaded or recorded */
    bool has_taken_over;
    UT_hash_handle hh;
};

struct lag {
    struct lag_opts opts;
    struct lag_leader leader;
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
    w->checkpoint_ms = 0;
    w->has_taken_over = false;
}

struct lag_survey *lag_new_survey(const struct lag *l, const struct request *viewer)
{
    return lag_survey_new(&(struct lag_survey_opts){ .env = l->opts.env,
                                                     .cluster = l->opts.cluster,
                                                     .channel = l->opts.channel,
                                                     .default_limit_ms = l->opts.default_limit_ms,
                                                     .viewer = viewer });
}

static struct history_entry checkpoint_of(const struct lag *l, int32_t number)
{
    return history_set_checkpoint(history_entries(*l->opts.history), number);
}

void lag_add_to_survey(const struct lag *l, struct lag_survey *s, struct slice group_id)
{
    struct desk *d;
    if (coordinator_desk(l->opts.coordinator, group_id, &d) == KAFKA_NONE)
        lag_survey_add(s, d, group_id, last_survey(l, d));
}

void lag_forget(struct lag *l, const struct desk *d, struct slice group_id)
{
    struct watch *w = find_watch(l, d);
    if (w == NULL) return;
    lag_survey_remove(w->last, group_id);
    lag_survey_remove(w->running, group_id);
}

void lag_note_reset(struct lag *l, struct slice group_id)
{
    struct desk *d;
    if (coordinator_desk(l->opts.coordinator, group_id, &d) != KAFKA_NONE) return;
    struct watch *w = find_watch(l, d);
    if (w == NULL) return;
    lag_survey_note_reset(w->last, group_id);
    lag_survey_note_reset(w->running, group_id);
}

static void record_checkpoint(struct watch *w)
{
    const struct lag_opts *opts = &w->lag->opts;
    struct history_entry old = checkpoint_of(w->lag, w->number);
    if (!history_is_current(*opts->history) || old.time_ms > w->checkpoint_ms) return;
    w->has_taken_over = true;
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct history_entry entry = { .time_ms = env_wall_ms(opts->env),
                                   .entry_class = HISTORY_CLASS_CHECKPOINT,
                                   .coordinator_partition = w->number,
                                   .verdicts = lag_checkpoint_encode(w->last, &a) };
    if (entry.time_ms <= old.time_ms) entry.time_ms = old.time_ms + 1; /* clocks differ */
    bool is_due = !slice_equal(entry.verdicts, old.verdicts) ||
                  entry.time_ms - old.time_ms > CHECKPOINT_RENEWAL_MS;
    if (is_due && entry.verdicts.n + old.verdicts.n > 0) {
        history_record(*opts->history, entry);
        w->checkpoint_ms = entry.time_ms;
    }
    arena_close(&a);
}

/* NULL unless another coordinator has recorded the latest checkpoint. */
static struct lag_survey *load_checkpoint(struct watch *w)
{
    struct history_entry latest = checkpoint_of(w->lag, w->number);
    if (latest.time_ms <= w->checkpoint_ms) return NULL;
    struct lag_survey *s = lag_new_survey(w->lag, NULL);
    w->checkpoint_ms = latest.time_ms;
    lag_survey_load(s, latest.verdicts);
    return s;
}

static void on_surveyed(void *arg)
{
    struct watch *w = arg;
    lag_survey_free(w->last);
    w->last = w->running;
    w->running = NULL;
    record_checkpoint(w);
    for (const struct lag_group *g = NULL; (g = lag_survey_next(w->last, g)) != NULL;)
        lag_starts_note(w->lag->opts.coordinator, w->lag->opts.cluster, g);
}

static void survey(struct lag *l, const struct desk *d)
{
    struct watch *w = find_watch(l, d);
    if (w == NULL) {
        w = calloc(1, sizeof *w);
        ASSERT(w != NULL);
        w->lag = l;
        w->number = d->shard.number;
        HASH_ADD(hh, l->watches, number, sizeof w->number, w);
    }
    if (w->opened_ms != d->opened_ms) clear_watch(w);
    w->opened_ms = d->opened_ms;
    w->round = l->round;
    if (w->running != NULL) return;
    struct lag_survey *loaded = load_checkpoint(w);
    const struct lag_survey *previous = loaded != NULL ? loaded : w->last;
    w->running = lag_new_survey(l, NULL);
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;)
        if (consumer_group_look(d, g->id) == NULL) lag_survey_add(w->running, d, g->id, previous);
    for (const struct consumer_group *g = NULL; (g = consumer_group_next(d, g)) != NULL;)
        lag_survey_add(w->running, d, consumer_group_id(g), previous);
    /* An empty group without offsets expires within minutes, also if its only member keeps crashing. */
    for (const struct lag_group *g = NULL; (g = lag_survey_next(previous, g)) != NULL;)
        if (lag_survey_find(w->running, g->id) == NULL &&
            (lag_rebalances_are_pending(g) ||
             (g->topics_n > 0 && lag_observe_has_own_limit(l->opts.cluster, g->id))))
            lag_survey_add(w->running, d, g->id, previous);
    lag_survey_free(loaded);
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
    lag_leader_init(&l->leader, opts->env, opts->catalog, opts->arrivals, opts->channel);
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

bool lag_has_taken_over(const struct lag *l, const struct desk *d)
{
    if (last_survey(l, d) != NULL && find_watch(l, d)->has_taken_over) return true;
    return !has_inherited_groups(d) && checkpoint_of(l, d->shard.number).verdicts.n == 0;
}

bool lag_add_findings(const struct lag *l, struct problems *ps)
{
    bool is_complete = true;
    for (struct desk *d = NULL; (d = coordinator_next_desk(l->opts.coordinator, d)) != NULL;) {
        const struct lag_survey *s = last_survey(l, d);
        for (const struct lag_group *g = NULL; (g = lag_survey_next_with_finding(s, g)) != NULL;)
            lag_findings_add(g, ps);
        is_complete &= s == NULL || lag_survey_is_complete(s);
    }
    return is_complete;
}
