/* A comparison:
 *
 * 1. reconciler_poke schedules it a few milliseconds ahead, so that changes are gathered.
 * 2. The cache and the broker sessions add the Raft groups that have changed to the worklist. A broker
 *    that has changed adds the groups on it.
 * 3. A round makes the groups due that are not steady, because their plans may depend on time. It
 *    begins once a second, when a failed action is due again, and when a broker has changed. Large
 *    rounds are further apart (round_gap_ms).
 * 4. reconcile_plan compares a batch of the listed groups.
 * 5. errand_start sends requests and record_start proposes commands. When one ends, its group is
 *    compared again; a failed one backs off first.
 *
 * Groups whose actions did not fit stay on the worklist. A large comparison delays the next one, so
 * that the controller always has time for heartbeats and clients. An audit slowly walks through all
 * groups, so that even a change that the worklist missed is acted upon in the end.
 *
 * A follower only keeps its cache up to date. Reading all of it after an election would take longer
 * than the election timeout in a large cluster.
 *
 * A batch has 512 partitions, and the next one waits 1 ms per 100. The audit compares 128 steady
 * partitions a second. Rounds slow down while more than 5,000 partitions are not steady: their
 * interval grows to 2 s at 10,000 such partitions, and above 40,000 by another second per
 * 20,000.
 *
 * Of the changes in step 2, a broker that connects, goes offline, runs low on disk or enters
 * maintenance also adds the partitions that wait for more brokers. A new leader compares all
 * partitions. */
#include "controller/reconcile/reconciler.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/balancer.h"
#include "controller/reconcile/missed_changes.h"
#include "controller/reconcile/reconciler_private.h"
#include "controller/state/query_wanted.h"

enum {
    GATHER_MS = 5,
    ROUND_MS = 1000,
    BATCH_GROUPS = 512,
    AUDITED_PER_SECOND = 128,
    /* Comparing a partition takes up to 20 microseconds. */
    PARTITIONS_PER_REST_MS = 100,     /* after a batch, before the next comparison */
    PARTITIONS_PER_ROUND_GAP_MS = 20, /* between two rounds */
    /* A round pauses longer while that does not delay the retry of a failed action by much. */
    PARTITIONS_PER_SHORT_GAP_MS = 5,
    SHORT_GAP_MAX_MS = 2000,
};

static void on_next(struct env_timer *t);

static void keep_cache_warm(struct reconciler *r)
{
    reconciler_refresh(r);
    group_changes_clear(&r->worklist.pending);
}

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
    r->rounds = 1;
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
    missed_changes_watch(r);
    keep_cache_warm(r);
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
    worklist_clear(&r->worklist);
    group_set_clear(&r->leaderless);
    r->all = (struct wanted){ 0 };
    r->round_due_ms = r->round_allowed_ms = r->audit_due_ms = r->rest_until_ms = 0;
}

void reconciler_lead(struct reconciler *r)
{
    r->leads = true;
    r->leading_since_ms = reconciler_now_ms(r);
    forget_past(r);
    wanted_cache_list_all(r->cache, &r->worklist.pending.groups);
    r->worklist.pending.has_unknown_tombstones = true;
    reconciler_poke(r);
}

void reconciler_follow(struct reconciler *r)
{
    r->leads = false;
    balancer_stop(r->balancer);
    file_agreement_stop(&r->files);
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
    missed_changes_unwatch(r);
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

static void round_by(struct reconciler *r, uint64_t at_ms)
{
    if (at_ms < r->round_due_ms) r->round_due_ms = at_ms;
}

static uint64_t next_round_ms(const struct reconciler *r)
{
    return r->round_due_ms > r->round_allowed_ms ? r->round_due_ms : r->round_allowed_ms;
}

void reconciler_poke(struct reconciler *r)
{
    if (r->leads)
        compare_at(r, reconciler_now_ms(r) + GATHER_MS);
    else
        keep_cache_warm(r);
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

void reconciler_add_history(const struct reconciler *r, struct seen *seen)
{
    seen->ailments = &r->ailments;
    seen->orphans = missed_changes_orphans(r);
    seen->rebalance = r->opts.auto_leader_rebalance ? &r->rebalance : NULL;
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
    errands_send(r);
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

/* Brokers have reported their results, and a large cluster cannot keep seven per partition. */
static void forget_creation(struct reconciler *r, const struct wanted_partition *p)
{
    attempts_forget_done(&r->attempts, (struct attempt_key){ p->raft_group, 0, ACTION_RECORD });
    for (size_t i = 0; i < p->n; i++) {
        struct attempt_key key = { p->raft_group, p->replicas[i].replica_id, ACTION_START };
        attempts_forget_done(&r->attempts, key);
        key.kind = ACTION_RECORD;
        attempts_forget_done(&r->attempts, key);
    }
}

/* Lists the groups of `w` that are not steady, and takes the others off the worklist. */
static void classify(struct reconciler *r, const struct wanted *w, const struct seen *seen)
{
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        wanted_cache_topic(r->cache, p->topic_id)->unready_round = 0;
        worklist_remove(&r->worklist, p->raft_group);
        if (p->deleting) group_set_remove(&r->leaderless, p->raft_group);
        if (reconcile_is_steady(w, p, seen)) {
            forget_creation(r, p);
            continue;
        }
        worklist_add_unsteady(&r->worklist, p->raft_group);
        if (!p->deleting && reconcile_leader(p, seen) == NULL &&
            reconcile_unheard_leader(p, seen).replica == NULL &&
            reconciler_awaited_broker_of(r, p) < 0 && !reconciler_has_unheard_quorum(r, p, seen))
            group_set_add(&r->leaderless, p->raft_group);
    }
    for (size_t i = 0; i < w->tombstones_n; i++)
        worklist_add_unsteady(&r->worklist, w->tombstones[i].raft_group);
}

static void compare_selection(struct reconciler *r, const struct wanted *w, struct seen *seen)
{
    uint64_t now_ms = reconciler_now_ms(r);
    size_t size = w->partitions_n + w->tombstones_n;
    if (r->rest_until_ms < now_ms) r->rest_until_ms = now_ms;
    r->rest_until_ms += size / PARTITIONS_PER_REST_MS;
    r->examined += size;
    reconciler_put_wishes(r, w);
    reconciler_add_history(r, seen);
    ailments_look(&r->ailments, w, seen, now_ms);
    if (seen->rebalance != NULL) rebalance_update(&r->rebalance, w, seen, &r->attempts, now_ms);
    classify(r, w, seen);
    plan_and_act(r, w, seen);
}

enum selection { SELECTION_ANY, SELECTION_ALL_OF_HELD_BROKERS };

static void compare_groups(struct reconciler *r, const uint64_t *groups, size_t n,
                           enum selection selection)
{
    struct arena arena;
    struct wanted w;
    struct seen seen;
    for (size_t i = 0; i < n; i++) group_set_remove(&r->leaderless, groups[i]);
    arena_init(&arena, RECONCILER_ARENA_BYTES);
    enum status s = wanted_cache_select(r->cache, metadata_group_store(r->opts.metadata), &arena,
                                        groups, n, &w);
    if (s == STATUS_OK && !sessions_seen_of(r->opts.sessions, &arena, &w, &seen))
        s = STATUS_NO_MEMORY;
    w.is_partial = selection != SELECTION_ALL_OF_HELD_BROKERS;
    if (reconciler_fits(r, s)) compare_selection(r, &w, &seen);
    arena_close(&arena);
}

static void compare_batch(struct reconciler *r)
{
    uint64_t groups[BATCH_GROUPS];
    size_t n = worklist_take(&r->worklist, groups, BATCH_GROUPS);
    compare_groups(r, groups, n, SELECTION_ANY);
}

/* A held broker may be replaced only if every one of its partitions can spare it (P16), so the
 * planner must see all of them at once. */
static void compare_held_brokers(struct reconciler *r)
{
    const struct wanted w = wanted_cache_brokers(r->cache);
    struct group_set held = { 0 }, touched = { 0 };
    for (size_t i = 0; i < w.brokers_n; i++)
        if (w.brokers[i].held) group_set_add(&held, (uint64_t)w.brokers[i].place.node_id);
    if (group_set_is_empty(&held)) return;
    wanted_cache_list_touched(r->cache, &held, &touched);
    uint64_t *groups = calloc(group_set_count(&touched) + 1, sizeof *groups);
    size_t n = 0;
    ASSERT(groups != NULL);
    while (group_set_pop(&touched, &groups[n])) n++;
    compare_groups(r, groups, n, SELECTION_ALL_OF_HELD_BROKERS);
    free(groups);
}

/* Compares some groups that are on no list. All of them should still be steady. */
static void audit(struct reconciler *r)
{
    uint64_t groups[AUDITED_PER_SECOND];
    size_t listed = wanted_cache_list_next(r->cache, groups, AUDITED_PER_SECOND), n = 0;
    for (size_t i = 0; i < listed; i++)
        if (!worklist_has(&r->worklist, groups[i])) groups[n++] = groups[i];
    if (n == 0) return;
    compare_groups(r, groups, n, SELECTION_ANY);
    r->audited += n;
    for (size_t i = 0; i < n; i++) {
        if (!worklist_is_unsteady(&r->worklist, groups[i])) continue;
        r->missed++;
        TRACE_WARN(r->opts.env->trace,
                   "audit found a change that the reconciler had missed raft_group=%" PRIu64,
                   groups[i]);
    }
}

/* ---- rounds ---- */

static bool partition_exists(void *reconciler, uint64_t raft_group)
{
    return reconciler_partition(reconciler, raft_group) != NULL;
}

static bool ailment_has_subject(void *reconciler, struct ailment_key key)
{
    const struct reconciler *r = reconciler;
    const struct wanted w = wanted_cache_brokers(r->cache);
    if (key.raft_group == 0) return wanted_broker_find(&w, (int32_t)key.id) != NULL;
    const struct wanted_partition *p = reconciler_partition(r, key.raft_group);
    return p != NULL && wanted_replica_find(p, key.id) != NULL;
}

static uint64_t round_gap_ms(size_t partitions)
{
    uint64_t short_ms = partitions / PARTITIONS_PER_SHORT_GAP_MS;
    uint64_t long_ms = partitions / PARTITIONS_PER_ROUND_GAP_MS;
    if (short_ms > SHORT_GAP_MAX_MS) short_ms = SHORT_GAP_MAX_MS;
    return short_ms > long_ms ? short_ms : long_ms;
}

static void begin_round(struct reconciler *r, uint64_t now_ms)
{
    uint64_t attempt_due_ms = 0;
    attempts_expire(&r->attempts, now_ms, &attempt_due_ms);
    expire_wishes(r, now_ms);
    ailments_prune(&r->ailments, ailment_has_subject, r);
    rebalance_prune(&r->rebalance, partition_exists, r, now_ms);
    r->rounds++;
    r->round_due_ms = now_ms + ROUND_MS;
    r->round_allowed_ms = now_ms + round_gap_ms(worklist_begin_round(&r->worklist));
    if (attempt_due_ms > now_ms) round_by(r, attempt_due_ms);
    if (room(r) == 0) return;
    if (r->opts.replace_after_ms != 0) compare_held_brokers(r);
    if (now_ms < r->audit_due_ms) return;
    r->audit_due_ms = now_ms + ROUND_MS;
    audit(r);
}

static void list_tombstones(struct reconciler *r)
{
    struct arena arena;
    struct wanted w = { 0 };
    arena_init(&arena, RECONCILER_ARENA_BYTES);
    if (reconciler_fits(r, query_wanted_tombstones(metadata_group_store(r->opts.metadata), &arena,
                                                   0, &w))) {
        worklist_add(&r->worklist, &w);
        r->worklist.pending.has_unknown_tombstones = false;
    }
    arena_close(&arena);
}

static void take_changes(struct reconciler *r, uint64_t now_ms)
{
    struct group_changes *pending = &r->worklist.pending;
    sessions_take_changes(r->opts.sessions, pending);
    if (pending->has_unknown_tombstones) list_tombstones(r);
    if (group_set_is_empty(&pending->brokers)) return;
    wanted_cache_list_touched(r->cache, &pending->brokers, &pending->groups);
    round_by(r, now_ms); /* for the tombstones on those brokers */
}

static void compare(struct reconciler *r)
{
    uint64_t now_ms = reconciler_now_ms(r);
    if (!reconciler_refresh(r)) {
        compare_at(r, now_ms + ROUND_MS);
        return;
    }
    const struct wanted brokers = wanted_cache_brokers(r->cache);
    take_changes(r, now_ms);
    errands_count(r);
    if (now_ms >= next_round_ms(r)) begin_round(r, now_ms);
    if (worklist_has_work(&r->worklist) && room(r) > 0) compare_batch(r);
    if (group_set_is_empty(&r->worklist.pending.groups)) worklist_unpark(&r->worklist, &brokers);
    compare_at(r, next_round_ms(r));
    if (worklist_has_work(&r->worklist) && room(r) > 0) reconciler_poke(r);
}

static void on_next(struct env_timer *t)
{
    struct reconciler *r = CONTAINER_OF(t, struct reconciler, next);
    r->next_at_ms = 0;
    if (!r->leads || !metadata_group_leads(r->opts.metadata)) return;
    compare(r);
    file_agreement_advance(r);
    balancer_poke(r->balancer);
    r->opts.on_compared(r->opts.owner);
}

void reconciler_ended(struct reconciler *r, struct attempt_key key, const char *error)
{
    attempts_ended(&r->attempts, key, error, reconciler_now_ms(r));
    const struct attempt *t = attempts_find(&r->attempts, key);
    if (t != NULL && t->state == ATTEMPT_FAILED) round_by(r, t->next_ms);
    group_set_add(&r->worklist.pending.groups, key.raft_group);
    reconciler_poke(r);
}
