/* A comparison                                         and when something fails
 * 1 reconciler_poke    in 5 ms, whatever changes till then  -
 * 2 look               tables, reports, expired attempts    no room: said, later again
 * 3 reconcile_plan     actions                              too many: the rest next time
 * 4 errand_start       requests                             failed, late: backs off, compared again
 *   record_start       commands
 * 5 the next           an attempt is due or expires, or a second has passed */
#include "controller/reconcile/reconciler.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/reconciler_private.h"
#include "controller/state/query_wanted.h"

enum { GATHER_MS = 5, IDLE_MS = 1000, ARENA_BYTES = 1 << 30 };

static void on_next(struct env_timer *t);

/* ---- life ---- */

struct reconciler *reconciler_new(const struct reconciler_opts *opts)
{
    static const char *const type[] = { "type" }, *const type_status[] = { "type", "status" };
    static const char *const action[] = { "action" };
    struct reconciler *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->opts = *opts;
    r->is_stale = true;
    arena_init(&r->arena, ARENA_BYTES);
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
        "What this controller did so that what is becomes what should be, by kind.", action, 1);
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

static void forget_tables(struct reconciler *r)
{
    struct topic_place *p, *next;
    HASH_ITER(hh, r->places, p, next)
    {
        HASH_DEL(r->places, p);
        free(p);
    }
    arena_close(&r->arena);
    arena_init(&r->arena, ARENA_BYTES);
    r->wanted = (struct wanted){ 0 };
    r->brokers = (struct broker_rows){ 0 };
    r->is_stale = true;
}

/* Attempts may become as old as the requests: an answer of one that was given up ends no other. */
static void forget_past(struct reconciler *r)
{
    attempts_close(&r->attempts);
    attempts_init(&r->attempts);
    r->attempts.deadline_ms = r->opts.request_timeout_ms;
    ailments_close(&r->ailments);
    ailments_init(&r->ailments, r->opts.replace_after_ms);
}

void reconciler_lead(struct reconciler *r)
{
    r->leads = true;
    forget_past(r);
    reconciler_poke(r);
}

void reconciler_follow(struct reconciler *r)
{
    r->leads = false;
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
    forget_tables(r);
    arena_close(&r->arena);
    attempts_close(&r->attempts);
    ailments_close(&r->ailments);
    free(r);
}

uint64_t reconciler_now_ms(const struct reconciler *r)
{
    return env_now_ms(r->opts.env);
}

/* ---- when ---- */

static void compare_in(struct reconciler *r, uint64_t delay_ms)
{
    uint64_t at_ms = reconciler_now_ms(r) + delay_ms;
    if (!r->leads || (r->next_at_ms != 0 && r->next_at_ms <= at_ms)) return;
    r->next_at_ms = at_ms;
    env_timer_start(r->opts.env, &r->next, delay_ms, on_next);
}

void reconciler_poke(struct reconciler *r)
{
    compare_in(r, GATHER_MS);
}

void reconciler_on_peer_up(struct reconciler *r, struct process_id p)
{
    errands_on_peer_up(r, p);
}

/* ---- what should be ---- */

static void place_topics(struct reconciler *r)
{
    const struct wanted *w = &r->wanted;
    struct topic_place *place = NULL;
    for (size_t i = 0; i < w->partitions_n; i++) {
        if (place != NULL && uuid_equal(place->topic_id, w->partitions[i].topic_id)) {
            place->n++;
            continue;
        }
        place = calloc(1, sizeof *place);
        ASSERT(place != NULL);
        *place = (struct topic_place){ .topic_id = w->partitions[i].topic_id, .first = i, .n = 1 };
        HASH_ADD(hh, r->places, topic_id, sizeof place->topic_id, place);
    }
}

static bool read_tables(struct reconciler *r)
{
    struct store *store = metadata_group_store(r->opts.metadata);
    uint64_t version = store_facts(store)->version;
    if (!r->is_stale && version == r->version) return true;
    forget_tables(r);
    enum status s = query_wanted(store, &r->arena, &r->wanted);
    if (s == STATUS_OK) s = query_brokers(store, &r->arena, &r->brokers);
    if (s != STATUS_OK) {
        TRACE_ERROR(r->opts.env->trace, "the metadata is too large to compare: %s", status_text(s));
        forget_tables(r);
        return false;
    }
    place_topics(r);
    r->version = version;
    r->is_stale = false;
    return true;
}

const struct wanted *reconciler_wanted(struct reconciler *r)
{
    read_tables(r);
    return &r->wanted;
}

const struct broker_row *reconciler_broker(const struct reconciler *r, int32_t node_id)
{
    for (size_t i = 0; i < r->brokers.n; i++)
        if (r->brokers.at[i].node_id == node_id) return &r->brokers.at[i];
    return NULL;
}

/* The planner's copy is ours: wishes are put into it before each comparison. */
static void put_wishes(struct reconciler *r, uint64_t now_ms)
{
    struct election_wish *w, *next;
    if (r->wishes == NULL) return;
    struct wanted_partition *all = (struct wanted_partition *)r->wanted.partitions;
    for (size_t i = 0; i < r->wanted.partitions_n; i++) {
        HASH_FIND(hh, r->wishes, &all[i].raft_group, sizeof all[i].raft_group, w);
        all[i].elect_preferred = w != NULL && now_ms < w->until_ms;
    }
    HASH_ITER(hh, r->wishes, w, next)
    {
        if (now_ms < w->until_ms) continue;
        HASH_DEL(r->wishes, w);
        free(w);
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
    reconciler_poke(r);
}

/* ---- what is ---- */

static void look(const struct reconciler *r, struct seen *out)
{
    sessions_seen(r->opts.sessions, out);
    out->ailments = &r->ailments;
}

/* ---- one comparison ---- */

static size_t partitions_of(const struct action *actions, size_t n, enum action_kind kind)
{
    size_t partitions = 0;
    for (size_t i = 0; i < n; i++) {
        bool is_first = actions[i].kind == kind;
        for (size_t j = 0; j < i && is_first; j++)
            is_first = actions[j].kind != kind || actions[j].raft_group != actions[i].raft_group;
        partitions += is_first;
    }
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

static void compare(struct reconciler *r)
{
    struct seen seen;
    uint64_t now_ms = reconciler_now_ms(r), next_ms = 0;
    attempts_expire(&r->attempts, now_ms, &next_ms);
    compare_in(r, next_ms > now_ms && next_ms - now_ms < IDLE_MS ? next_ms - now_ms : IDLE_MS);
    if (!read_tables(r)) return;
    put_wishes(r, now_ms);
    errands_count(r);
    look(r, &seen);
    ailments_look(&r->ailments, &r->wanted, &seen, now_ms);
    size_t max = room(r);
    size_t n = reconcile_plan(&r->wanted, &seen, &r->attempts, now_ms, r->actions, max);
    act(r, n);
    if (n == max && max > 0) reconciler_poke(r);
}

static void on_next(struct env_timer *t)
{
    struct reconciler *r = CONTAINER_OF(t, struct reconciler, next);
    r->next_at_ms = 0;
    if (!r->leads || !metadata_group_leads(r->opts.metadata)) return;
    compare(r);
    r->opts.on_compared(r->opts.owner);
}

void reconciler_ended(struct reconciler *r, struct attempt_key key, const char *error)
{
    attempts_ended(&r->attempts, key, error, reconciler_now_ms(r));
    reconciler_poke(r);
}

/* ---- asked by others ---- */

void reconciler_explain(struct reconciler *r, const struct wanted_partition *p, struct verdict *out)
{
    struct seen seen;
    look(r, &seen);
    reconcile_explain(&r->wanted, p, &seen, &r->attempts, reconciler_now_ms(r), out);
}

static const struct topic_place *place_of(struct reconciler *r, struct uuid topic_id)
{
    struct topic_place *place;
    if (!read_tables(r)) return NULL;
    HASH_FIND(hh, r->places, &topic_id, sizeof topic_id, place);
    return place;
}

/* The preferred replica is to lead, could, and does not yet. */
static bool waits_for_preferred(const struct reconciler *r, const struct wanted_partition *p,
                                const struct seen *seen)
{
    struct election_wish *w;
    HASH_FIND(hh, r->wishes, &p->raft_group, sizeof p->raft_group, w);
    if (w == NULL || reconciler_now_ms(r) >= w->until_ms) return false;
    const struct wanted_replica *preferred = wanted_preferred(p);
    const struct seen_group *g = reconcile_leader(p, seen);
    if (preferred == NULL || g == NULL || g->leader.replica_id == preferred->replica_id)
        return false;
    const struct seen_broker *b = seen_broker_find(seen, preferred->broker);
    const struct seen_replica *x = seen_replica_find(b, p->raft_group, preferred->replica_id);
    return x != NULL && b->connected && seen_runs(x) && seen_why_unfit(seen, p, preferred) == NULL;
}

bool reconciler_is_ready(struct reconciler *r, struct uuid topic_id, int32_t from)
{
    struct seen seen;
    const struct topic_place *place = place_of(r, topic_id);
    if (place == NULL) return false;
    look(r, &seen);
    for (size_t i = 0; i < place->n; i++) {
        const struct wanted_partition *p = &r->wanted.partitions[place->first + i];
        if (p->partition < from) continue;
        if (!reconcile_is_ready(p, &seen) || waits_for_preferred(r, p, &seen)) return false;
    }
    return true;
}

bool reconciler_refounding_failed(struct reconciler *r, const struct wanted_partition *p)
{
    for (size_t i = 0; i < p->n && !p->founded; i++) {
        struct attempt_key key = { p->raft_group, p->replicas[i].replica_id, ACTION_REFOUND };
        const struct attempt *t = attempts_find(&r->attempts, key);
        if (t != NULL && t->state == ATTEMPT_FAILED) return true;
    }
    return false;
}

void reconciler_why_not(struct reconciler *r, struct uuid topic_id, char *out, size_t size)
{
    struct seen seen;
    const struct topic_place *place = place_of(r, topic_id);
    snprintf(out, size, "nothing is known of it yet");
    if (place == NULL) return;
    look(r, &seen);
    for (size_t i = 0; i < place->n; i++) {
        const struct wanted_partition *p = &r->wanted.partitions[place->first + i];
        struct verdict v;
        if (!p->deleting && reconcile_is_ready(p, &seen)) continue;
        reconciler_explain(r, p, &v);
        if (v.blocked[0] == '\0' && p->deleting) continue;
        snprintf(out, size, "partition %d: %s", p->partition,
                 v.blocked[0] != '\0' ? v.blocked : v.is);
        return;
    }
}
