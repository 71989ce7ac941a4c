/* A comparison:
 *
 * 1. reconciler_poke schedules it a few milliseconds ahead, so that changes are gathered.
 * 2. The cache and the broker sessions add the Raft groups that have changed to the worklist.
 * 3. reconcile_plan compares a batch of those groups. Once a second, when a failed action is due
 *    again and when a broker has changed, it compares all groups instead: that is a sweep.
 * 4. errand_start sends requests and record_start proposes commands. When one ends, its group is
 *    compared again; a failed one backs off first.
 *
 * Groups whose actions did not fit stay on the worklist. A large comparison delays the next one, so
 * that the controller always has time for heartbeats and clients. */
#include "controller/reconcile/reconciler.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/balancer.h"
#include "controller/reconcile/reconciler_private.h"

enum {
    GATHER_MS = 5,
    SWEEP_MS = 1000,
    /* After a sweep that found nothing to do. Changes and retries bring the next one forward. */
    IDLE_PARTITIONS_PER_SECOND = 400,
    IDLE_SWEEP_MAX_MS = 10000,
    BATCH_GROUPS = 512,
    /* Comparing a partition takes one to three microseconds. */
    PARTITIONS_PER_REST_MS = 100,     /* after a batch, before the next comparison */
    PARTITIONS_PER_SWEEP_GAP_MS = 20, /* between two sweeps */
};

static void on_next(struct env_timer *t);

/* ---- life ---- */

struct reconciler *reconciler_new(const struct reconciler_opts *opts)
{
    static const char *const type[] = { "type" }, *const type_status[] = { "type", "status" };
    static const char *const action[] = { "action" };
    struct reconciler *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->opts = *opts;
    r->cache = wanted_cache_new(&r->worklist.pending);
    r->balancer = balancer_new(r);
    r->sweeps = 1;
    attempts_init(&r->attempts);
    ailments_init(&r->ailments, opts->replace_after_ms);
    list_init(&r->errands);
    list_init(&r->records);
    r->durations = metrics_histograms(opts->node->metrics, "inter_broker_request_duration_seconds",
                                      "Requests between processes of the cluster, by type.", type,
                                      1, &histogram_latency_us);
    r->totals = metrics_counters(opts->node->metrics, "inter_broker_requests_total",
                                 "Requests between processes of the cluster, by type and outcome.",
                                 type_status, 2);
    struct metric_family *begun = metrics_counters(
        opts->node->metrics, "reconciler_actions_total",
        "Actions that this controller started to bring replicas in line with the metadata, by kind.",
        action, 1);
    for (int i = 0; i < ACTION_KINDS; i++) {
        const char *name = action_name(i);
        r->begun[i] = metric_counter(begun, &name);
    }
    return r;
}

static void forget_wishes(struct reconciler *r)
{
    struct election_wish *w, *next;
    HASH_ITER(hh, r->wishes, w, next)
    {
        HASH_DEL(r->wishes, w);
        free(w);
    }
}

/* Attempts may become as old as the requests: an answer of one that was given up ends no other. */
static void forget_past(struct reconciler *r)
{
    attempts_close(&r->attempts);
    attempts_init(&r->attempts);
    r->attempts.deadline_ms = r->opts.request_timeout_ms;
    rebalance_clear(&r->rebalance);
    ailments_close(&r->ailments);
    ailments_init(&r->ailments, r->opts.replace_after_ms);
    wanted_cache_clear(r->cache);
    worklist_clear(&r->worklist);
    r->all = (struct wanted){ 0 };
    r->sweep_due_ms = r->sweep_allowed_ms = r->rest_until_ms = 0;
}

void reconciler_lead(struct reconciler *r)
{
    r->leads = true;
    r->leading_since_ms = reconciler_now_ms(r);
    forget_past(r);
    reconciler_poke(r);
}

void reconciler_follow(struct reconciler *r)
{
    r->leads = false;
    balancer_stop(r->balancer);
    errands_forget(r);
    records_forget(r);
    forget_wishes(r);
    forget_past(r);
    env_timer_stop(r->opts.env, &r->next);
    r->next_at_ms = 0;
}

void reconciler_free(struct reconciler *r)
{
    if (r == NULL) return;
    reconciler_follow(r);
    balancer_free(r->balancer);
    wanted_cache_free(r->cache);
    attempts_close(&r->attempts);
    ailments_close(&r->ailments);
    free(r);
}

uint64_t reconciler_now_ms(const struct reconciler *r)
{
    return env_now_ms(r->opts.env);
}

/* ---- when ---- */

static void compare_at(struct reconciler *r, uint64_t at_ms)
{
    uint64_t now_ms = reconciler_now_ms(r);
    if (at_ms < r->rest_until_ms) at_ms = r->rest_until_ms;
    if (!r->leads || (r->next_at_ms != 0 && r->next_at_ms <= at_ms)) return;
    r->next_at_ms = at_ms;
    env_timer_start(r->opts.env, &r->next, at_ms > now_ms ? at_ms - now_ms : 0, on_next);
}

static void sweep_by(struct reconciler *r, uint64_t at_ms)
{
    if (at_ms < r->sweep_due_ms) r->sweep_due_ms = at_ms;
}

static uint64_t next_sweep_ms(const struct reconciler *r)
{
    return r->sweep_due_ms > r->sweep_allowed_ms ? r->sweep_due_ms : r->sweep_allowed_ms;
}

void reconciler_poke(struct reconciler *r)
{
    compare_at(r, reconciler_now_ms(r) + GATHER_MS);
}

void reconciler_on_peer_up(struct reconciler *r, struct process_id p)
{
    errands_on_peer_up(r, p);
}

/* ---- what should be ---- */

bool reconciler_fits(const struct reconciler *r, enum status status)
{
    if (status != STATUS_OK)
        TRACE_ERROR(r->opts.env->trace,
                    "cannot reconcile partitions: the metadata exceeds the memory limit status=%s",
                    status_name(status));
    return status == STATUS_OK;
}

bool reconciler_refresh(struct reconciler *r)
{
    return reconciler_fits(r,
                           wanted_cache_refresh(r->cache, metadata_group_store(r->opts.metadata)));
}

const struct broker_row *reconciler_broker(const struct reconciler *r, int32_t node_id)
{
    return wanted_cache_broker_row(r->cache, node_id);
}

bool reconciler_has_wish(const struct reconciler *r, uint64_t raft_group)
{
    struct election_wish *w;
    HASH_FIND(hh, r->wishes, &raft_group, sizeof raft_group, w);
    return w != NULL && reconciler_now_ms(r) < w->until_ms;
}

void reconciler_put_wishes(const struct reconciler *r, const struct wanted *w)
{
    struct wanted_partition *all = (struct wanted_partition *)w->partitions;
    for (size_t i = 0; i < w->partitions_n; i++)
        all[i].elect_preferred = reconciler_has_wish(r, all[i].raft_group);
}

static void expire_wishes(struct reconciler *r, uint64_t now_ms)
{
    struct election_wish *w, *next;
    HASH_ITER(hh, r->wishes, w, next)
    {
        if (now_ms < w->until_ms) continue;
        HASH_DEL(r->wishes, w);
        free(w);
    }
}

/* A requested election happens once. It does not pin leadership afterwards. */
static void end_fulfilled_wishes(struct reconciler *r, const struct wanted *all)
{
    for (size_t i = 0; i < all->partitions_n && r->wishes != NULL; i++) {
        const struct wanted_partition *p = &all->partitions[i];
        const struct wanted_replica *preferred = wanted_preferred(p);
        struct election_wish *w;
        int32_t broker;
        uint32_t term;
        HASH_FIND(hh, r->wishes, &p->raft_group, sizeof p->raft_group, w);
        if (w != NULL && preferred != NULL &&
            sessions_leader(r->opts.sessions, p->raft_group, &broker, &term) &&
            broker == preferred->broker)
            w->until_ms = 0;
    }
}

void reconciler_elect(struct reconciler *r, uint64_t raft_group, uint64_t for_ms)
{
    struct election_wish *w;
    HASH_FIND(hh, r->wishes, &raft_group, sizeof raft_group, w);
    if (w == NULL) {
        w = calloc(1, sizeof *w);
        ASSERT(w != NULL);
        w->raft_group = raft_group;
        HASH_ADD(hh, r->wishes, raft_group, sizeof w->raft_group, w);
    }
    w->until_ms = reconciler_now_ms(r) + for_ms;
    group_set_add(&r->worklist.pending.groups, raft_group);
    reconciler_poke(r);
}

/* ---- one comparison ---- */

/* The actions are sorted by kind and Raft group. */
static size_t partitions_of(const struct action *actions, size_t n, enum action_kind kind)
{
    size_t partitions = 0;
    for (size_t i = 0; i < n; i++)
        partitions +=
            actions[i].kind == kind && (i == 0 || actions[i - 1].kind != kind ||
                                        actions[i - 1].raft_group != actions[i].raft_group);
    return partitions;
}

static void tell_batch(struct reconciler *r, const struct action *actions, size_t n)
{
    size_t starts = partitions_of(actions, n, ACTION_START);
    size_t stops = partitions_of(actions, n, ACTION_STOP);
    if (starts > 0)
        TRACE_INFO(r->opts.env->trace,
                   "Starting Raft groups for %zu partitions across multiple brokers", starts);
    if (stops > 0)
        TRACE_INFO(r->opts.env->trace,
                   "Stopping Raft groups for %zu partitions across multiple brokers", stops);
}

static int by_kind(const void *a, const void *b)
{
    const struct action *x = a, *y = b;
    if (x->kind != y->kind) return (x->kind > y->kind) - (x->kind < y->kind);
    if (x->raft_group != y->raft_group) return x->raft_group < y->raft_group ? -1 : 1;
    return (x->replica_id > y->replica_id) - (x->replica_id < y->replica_id);
}

/* Kinds together, so that commands of one kind become one. */
static void act(struct reconciler *r, size_t n)
{
    struct action *actions = r->actions;
    if (n > 1) qsort(actions, n, sizeof *actions, by_kind);
    tell_batch(r, actions, n);
    for (size_t i = 0; i < n; i++) ++*r->begun[actions[i].kind];
    for (size_t i = 0; i < n;) {
        if (record_is_command(actions[i].kind)) {
            i += record_start(r, &actions[i], n - i);
            continue;
        }
        errand_start(r, &actions[i]);
        i++;
    }
}

static size_t room(const struct reconciler *r)
{
    if (r->errands_n >= ERRANDS_MAX || r->records_n >= RECORDS_MAX) return 0;
    size_t left = ERRANDS_MAX - r->errands_n;
    return left < ACTIONS_MAX ? left : ACTIONS_MAX;
}

static void plan_and_act(struct reconciler *r, const struct wanted *w, const struct seen *seen)
{
    size_t max = room(r);
    end_fulfilled_wishes(r, w);
    size_t n = reconcile_plan(w, seen, &r->attempts, reconciler_now_ms(r), r->actions, max);
    act(r, n);
    errands_count(r);
    if (n == max)
        worklist_add(&r->worklist, w);
    else
        worklist_park(&r->worklist, w);
}

static uint64_t idle_sweep_ms(const struct wanted *w)
{
    uint64_t ms = w->partitions_n / IDLE_PARTITIONS_PER_SECOND * 1000;
    return ms < SWEEP_MS ? SWEEP_MS : ms > IDLE_SWEEP_MAX_MS ? IDLE_SWEEP_MAX_MS : ms;
}

static void sweep(struct reconciler *r, uint64_t now_ms)
{
    struct seen seen;
    uint64_t attempt_due_ms = 0;
    const struct wanted *w = reconciler_wanted(r);
    attempts_expire(&r->attempts, now_ms, &attempt_due_ms);
    expire_wishes(r, now_ms);
    r->sweeps++;
    r->sweep_due_ms = now_ms + idle_sweep_ms(w);
    r->sweep_allowed_ms =
        now_ms + (w->partitions_n + w->tombstones_n) / PARTITIONS_PER_SWEEP_GAP_MS;
    if (attempt_due_ms > now_ms) sweep_by(r, attempt_due_ms);
    worklist_clear(&r->worklist);
    sessions_seen(r->opts.sessions, &seen);
    seen.ailments = &r->ailments;
    ailments_look(&r->ailments, w, &seen, now_ms);
    if (r->opts.auto_leader_rebalance) {
        seen.rebalance = &r->rebalance;
        rebalance_update(&r->rebalance, w, &seen, &r->attempts, now_ms);
    }
    plan_and_act(r, w, &seen);
    if (r->errands_n > 0 || r->records_n > 0) sweep_by(r, now_ms + SWEEP_MS);
}

static void compare_selection(struct reconciler *r, const struct wanted *w, struct seen *seen,
                              uint64_t now_ms)
{
    size_t size = w->partitions_n + w->tombstones_n;
    r->examined += size;
    r->rest_until_ms = now_ms + size / PARTITIONS_PER_REST_MS;
    for (size_t i = 0; i < w->partitions_n; i++)
        wanted_cache_topic(r->cache, w->partitions[i].topic_id)->unready_sweep = 0;
    worklist_remove(&r->worklist, w);
    reconciler_put_wishes(r, w);
    seen->ailments = &r->ailments;
    ailments_look_partial(&r->ailments, w, seen, now_ms);
    plan_and_act(r, w, seen);
}

static void compare_batch(struct reconciler *r, uint64_t now_ms)
{
    uint64_t groups[BATCH_GROUPS];
    size_t n = 0;
    struct arena arena;
    struct wanted w;
    struct seen seen;
    while (n < BATCH_GROUPS && group_set_pop(&r->worklist.pending.groups, &groups[n])) n++;
    arena_init(&arena, RECONCILER_ARENA_BYTES);
    enum status s = wanted_cache_select(r->cache, metadata_group_store(r->opts.metadata), &arena,
                                        groups, n, &w);
    if (s == STATUS_OK && !sessions_seen_of(r->opts.sessions, &arena, &w, &seen))
        s = STATUS_NO_MEMORY;
    if (reconciler_fits(r, s)) compare_selection(r, &w, &seen, now_ms);
    arena_close(&arena);
}

/* A held broker may be replaced only if every one of its partitions can spare it (P16), so the
 * planner must then see all partitions. */
static bool has_held_broker(const struct wanted *w)
{
    for (size_t i = 0; i < w->brokers_n; i++)
        if (w->brokers[i].held) return true;
    return false;
}

static bool can_compare_batch(struct reconciler *r, const struct wanted *brokers)
{
    return !has_held_broker(brokers) && room(r) > 0 &&
           !group_set_is_empty(&r->worklist.pending.groups);
}

static void compare(struct reconciler *r)
{
    uint64_t now_ms = reconciler_now_ms(r);
    if (!reconciler_refresh(r)) {
        compare_at(r, now_ms + SWEEP_MS);
        return;
    }
    const struct wanted brokers = wanted_cache_brokers(r->cache);
    sessions_take_changes(r->opts.sessions, &r->worklist.pending);
    errands_count(r);
    if (r->worklist.pending.affects_all || has_held_broker(&brokers)) sweep_by(r, now_ms);
    if (now_ms >= next_sweep_ms(r))
        sweep(r, now_ms);
    else if (can_compare_batch(r, &brokers))
        compare_batch(r, now_ms);
    if (group_set_is_empty(&r->worklist.pending.groups)) worklist_unpark(&r->worklist, &brokers);
    compare_at(r, next_sweep_ms(r));
    if (!group_set_is_empty(&r->worklist.pending.groups) && room(r) > 0) reconciler_poke(r);
}

static void on_next(struct env_timer *t)
{
    struct reconciler *r = CONTAINER_OF(t, struct reconciler, next);
    r->next_at_ms = 0;
    if (!r->leads || !metadata_group_leads(r->opts.metadata)) return;
    compare(r);
    balancer_poke(r->balancer);
    r->opts.on_compared(r->opts.owner);
}

void reconciler_ended(struct reconciler *r, struct attempt_key key, const char *error)
{
    attempts_ended(&r->attempts, key, error, reconciler_now_ms(r));
    const struct attempt *t = attempts_find(&r->attempts, key);
    if (t != NULL && t->state == ATTEMPT_FAILED) sweep_by(r, t->next_ms);
    group_set_add(&r->worklist.pending.groups, key.raft_group);
    reconciler_poke(r);
}
