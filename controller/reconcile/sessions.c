/* A heartbeat                                        and when it does not fit
 * 1 find the session    folder, boot and draw         none: register anew; a newer run: fenced
 * 2 in sequence?        a delta needs the one before  a full one is asked for; it counts as alive
 *                                                     known already: likewise, and nothing is asked for
 * 3 take its replicas   and what is gone
 * 4 tell                what a plan depends on has changed; who is alive */
#include "controller/reconcile/sessions.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/limits.h"
#include "common/config/topic.h"
#include "common/rpc/visibility.h"
#include "controller/plan/orphans.h"
#include "controller/reconcile/broker_file.h"
#include "proto/queue_finding.h"

struct report_key {
    uint64_t raft_group, replica_id;
};

struct report {
    struct report_key key;
    struct seen_replica seen;
    struct seen_group *group; /* NULL unless it leads */
    uint64_t offset_start, offset_end, transferred_bytes;
    int64_t overdue_producer_id, silent_since_ms;
    uint32_t overdue_transaction_minutes;
    int8_t forward_wait;
    bool is_restored;
    char *problem;     /* NULL: none */
    bool is_mentioned; /* in the full heartbeat that is being taken */
    UT_hash_handle hh;
};

struct session {
    struct arena failing_groups; /* holds facts.failing_groups */
    struct arena queue_findings; /* holds facts.queue_findings */
    struct arena findings;       /* holds facts.findings and facts.coordinated */
    int32_t node_id;
    struct greeting greeting;
    bool is_registered, has_reported, is_alive;
    uint64_t registered_ms, heard_ms, sequence;
    uint64_t alive_ms;    /* when it last became alive */
    uint64_t reported_ms; /* when `reports` were brought up to date last */
    struct report *reports;
    struct session_facts facts;
    struct broker_file file; /* holds facts.file */
    int32_t *reached_silent; /* as in BrokerHeartbeat */
    size_t reached_silent_n, reached_silent_capacity;
    struct seen_broker planned; /* as sessions_take_changes last found it */
    /* Sorted copies of `reports` for the planner. They are updated in place while the order stays,
     * and otherwise made again when they are needed or by on_watch. */
    struct seen_replica *seen;
    struct seen_group *led;
    size_t seen_n, led_n, seen_capacity, led_capacity;
    bool is_dirty;
    UT_hash_handle hh;
};

/* Who leads a raft group, of all that was reported. */
struct known_leader {
    uint64_t raft_group, replica_id;
    int32_t broker;
    uint32_t term;
    UT_hash_handle hh;
};

struct sessions {
    struct sessions_opts opts;
    struct session *by_node;
    struct known_leader *leaders;
    struct seen_broker *brokers; /* sessions_seen's answer */
    size_t brokers_capacity;
    struct group_set changed_groups; /* since sessions_take_changes */
    uint32_t highest_term;
    struct traffic_history traffic;
    struct orphans orphans;
    bool (*is_orphan)(void *arg, uint64_t raft_group, uint64_t replica_id); /* may be NULL */
    void *is_orphan_arg;
    uint64_t cleared_ms; /* 0 once the brokers that have not reported since then have expired */
    struct env_timer watch;
};

static void on_watch(struct env_timer *t);
static void take_gone(struct sessions *s, struct session *x, struct report *r);
static void make_seen(struct session *x);
static bool update_seen(struct session *x, const struct report *r);

/* ---- life ---- */

struct sessions *sessions_new(const struct sessions_opts *opts)
{
    struct sessions *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    traffic_history_restart(&s->traffic, env_now_ms(opts->env));
    env_timer_start_coarse(opts->env, &s->watch, opts->timeout_ms / 8, on_watch);
    return s;
}

static void report_free(struct session *x, struct report *r)
{
    HASH_DEL(x->reports, r);
    free(r->problem);
    free(r);
}

static void forget_reports(struct sessions *s, struct session *x)
{
    struct report *r, *next;
    HASH_ITER(hh, x->reports, r, next)
    take_gone(s, x, r);
    x->is_dirty = true;
}

static void forget_strangers(struct session *x)
{
    for (size_t i = 0; i < x->facts.strangers_n; i++) free(x->facts.strangers[i]);
    free(x->facts.strangers);
    x->facts.strangers = NULL;
    x->facts.strangers_n = 0;
}

static void keep_failing_groups(struct session *x, const struct failing_group_array *reported)
{
    struct failing_group_array *kept = &x->facts.failing_groups;
    uint32_t n = reported->n < LIMIT_FAILING_GROUPS ? reported->n : LIMIT_FAILING_GROUPS;
    arena_close(&x->failing_groups);
    arena_init(&x->failing_groups, LIMIT_FAILING_GROUPS * KIB(2));
    kept->n = 0;
    if (n == 0 || !failing_group_array_init(kept, &x->failing_groups, n)) return;
    for (kept->n = 0; kept->n < n; kept->n++) {
        struct failing_group *g = &kept->at[kept->n];
        g->group_id = arena_slice(&x->failing_groups, reported->at[kept->n].group_id);
        g->reason = arena_slice(&x->failing_groups, reported->at[kept->n].reason);
        if (slice_is_null(g->group_id) || slice_is_null(g->reason)) return;
    }
}

static void keep_queue_findings(struct session *x, const struct queue_finding_array *reported)
{
    arena_close(&x->queue_findings);
    arena_init(&x->queue_findings, QUEUE_FINDINGS_MAX * KIB(2));
    x->facts.queue_findings = (struct queue_finding_array){ 0 };
    (void)queue_findings_add_all(&x->facts.queue_findings, &x->queue_findings, reported);
}

static void keep_findings(struct session *x, const struct broker_heartbeat_request *q)
{
    struct problems kept = { .arena = &x->findings, .list = &x->facts.findings };
    arena_close(&x->findings);
    arena_init(&x->findings, MIB(1));
    x->facts.findings = (struct problem_array){ 0 };
    x->facts.has_all_findings =
        visibility_merge_findings(visibility_of(NULL), &q->findings, &kept) && q->has_all_findings;
    int32_t *copy = arena_array(&x->findings, q->coordinated.n, sizeof *copy);
    x->facts.coordinated =
        (struct int32_array){ .at = copy, .n = copy != NULL ? q->coordinated.n : 0 };
    for (uint32_t i = 0; i < x->facts.coordinated.n; i++) copy[i] = q->coordinated.at[i];
}

static void keep_reached_silent(struct session *x, const struct int32_array *reported)
{
    size_t n = reported->n < LIMIT_BROKERS ? reported->n : LIMIT_BROKERS;
    x->reached_silent =
        array_reserve(x->reached_silent, &x->reached_silent_capacity, n + 1, sizeof *reported->at);
    x->reached_silent_n = n;
    for (size_t i = 0; i < n; i++) x->reached_silent[i] = reported->at[i];
}

static void session_free(struct sessions *s, struct session *x)
{
    forget_reports(s, x);
    forget_strangers(x);
    arena_close(&x->failing_groups);
    arena_close(&x->queue_findings);
    arena_close(&x->findings);
    free(x->seen);
    free(x->led);
    free(x->reached_silent);
    HASH_DEL(s->by_node, x);
    free(x);
}

void sessions_clear(struct sessions *s)
{
    struct session *x, *next;
    HASH_ITER(hh, s->by_node, x, next)
    session_free(s, x);
    struct known_leader *l, *next_leader;
    HASH_ITER(hh, s->leaders, l, next_leader)
    {
        HASH_DEL(s->leaders, l);
        free(l);
    }
    group_set_clear(&s->changed_groups);
    s->cleared_ms = env_now_ms(s->opts.env);
    traffic_history_restart(&s->traffic, env_now_ms(s->opts.env));
}

void sessions_free(struct sessions *s)
{
    if (s == NULL) return;
    sessions_clear(s);
    env_timer_stop(s->opts.env, &s->watch);
    free(s->brokers);
    free(s);
}

static struct session *find(const struct sessions *s, int32_t node_id)
{
    struct session *x;
    HASH_FIND_INT(s->by_node, &node_id, x);
    return x;
}

/* ---- alive or not ---- */

static void set_alive(struct sessions *s, struct session *x, bool is_alive)
{
    if (x->is_alive == is_alive) return;
    x->is_alive = is_alive;
    if (is_alive) x->alive_ms = env_now_ms(s->opts.env);
    s->opts.on_alive_changed(s->opts.owner);
    s->opts.on_changed(s->opts.owner);
}

/* So that sessions_seen does not have to sort the replicas of a large cluster all at once. */
static void make_some_seen(struct sessions *s)
{
    enum { REPLICAS_AT_ONCE = 100000 };
    size_t replicas = 0;
    for (struct session *x = s->by_node; x != NULL && replicas < REPLICAS_AT_ONCE; x = x->hh.next) {
        if (!x->is_dirty) continue;
        make_seen(x);
        replicas += x->seen_n;
    }
}

/* A broker that died with the last controller leader has no session here that could expire. It
 * becomes silent by the passing of time alone, and the other brokers must learn that too. */
static void expire_unreported(struct sessions *s, uint64_t now_ms)
{
    if (s->cleared_ms == 0 || now_ms - s->cleared_ms < s->opts.timeout_ms) return;
    s->cleared_ms = 0;
    if (s->opts.on_first_reports_due != NULL) s->opts.on_first_reports_due(s->opts.owner);
}

static void on_watch(struct env_timer *t)
{
    struct sessions *s = CONTAINER_OF(t, struct sessions, watch);
    uint64_t now_ms = env_now_ms(s->opts.env);
    env_timer_start_coarse(s->opts.env, t, s->opts.timeout_ms / 8, on_watch);
    make_some_seen(s);
    traffic_history_prune(&s->traffic, now_ms);
    expire_unreported(s, now_ms);
    for (struct session *x = s->by_node; x != NULL; x = x->hh.next) {
        if (!x->is_alive || now_ms - x->heard_ms < s->opts.timeout_ms) continue;
        TRACE_WARN(s->opts.env->trace,
                   "broker session expired broker=%d last_heartbeat_ms_ago=%llu", x->node_id,
                   (unsigned long long)(now_ms - x->heard_ms));
        set_alive(s, x, false);
    }
}

void sessions_end(struct sessions *s, int32_t node_id)
{
    struct session *x = find(s, node_id);
    if (x == NULL) return;
    x->has_reported = false; /* what it reports next is whole again */
    set_alive(s, x, false);
}

void sessions_register(struct sessions *s, const struct greeting *g, int32_t feature_level_max)
{
    int32_t node_id = g->process.node_id;
    struct session *x = find(s, node_id);
    if (x == NULL) {
        x = calloc(1, sizeof *x);
        ASSERT(x != NULL);
        x->node_id = x->facts.node_id = node_id;
        HASH_ADD_INT(s->by_node, node_id, x);
    }
    bool is_same_run = x->is_registered && uuid_equal(x->greeting.folder_id, g->folder_id) &&
                       x->greeting.boot == g->boot && x->greeting.draw == g->draw;
    if (!is_same_run) {
        forget_reports(s, x);
        set_alive(s, x, false);
        x->heard_ms = x->reported_ms = 0;
        x->facts.is_shutting_down = false;
    }
    x->greeting = *g;
    x->facts.folder_id = g->folder_id;
    x->facts.feature_level_max = feature_level_max;
    x->facts.file = NULL;
    x->is_registered = true;
    x->registered_ms = env_now_ms(s->opts.env);
    x->has_reported = false;
    x->sequence = 0;
}

void sessions_note_file(struct sessions *s, int32_t node_id, const struct broker_file *file)
{
    struct session *x = find(s, node_id);
    ASSERT(x != NULL);
    x->file = *file;
    x->facts.file = &x->file;
    s->opts.on_changed(s->opts.owner);
}

/* ---- who leads ---- */

static void note_leader(struct sessions *s, const struct session *x, const struct report *r)
{
    struct known_leader *l;
    HASH_FIND(hh, s->leaders, &r->key.raft_group, sizeof r->key.raft_group, l);
    bool leads = r->group != NULL && r->group->leader.serving;
    if (!leads) {
        if (l != NULL && l->broker == x->node_id && l->replica_id == r->key.replica_id) {
            HASH_DEL(s->leaders, l);
            free(l);
        }
        return;
    }
    if (l == NULL) {
        l = calloc(1, sizeof *l);
        ASSERT(l != NULL);
        l->raft_group = r->key.raft_group;
        HASH_ADD(hh, s->leaders, raft_group, sizeof l->raft_group, l);
    }
    if (r->group->leader.term < l->term) return;
    l->term = r->group->leader.term;
    l->broker = x->node_id;
    l->replica_id = r->key.replica_id;
}

bool sessions_leader(const struct sessions *s, uint64_t raft_group, int32_t *broker, uint32_t *term)
{
    struct known_leader *l;
    HASH_FIND(hh, s->leaders, &raft_group, sizeof raft_group, l);
    if (l == NULL) return false;
    *broker = l->broker;
    *term = l->term;
    return true;
}

uint32_t sessions_highest_term(const struct sessions *s)
{
    return s->highest_term;
}

/* ---- taking a heartbeat ---- */

static enum seen_state state_of(const struct broker_heartbeat_replica *q)
{
    switch (q->state) {
    case BROKER_HEARTBEAT_REPLICA_STATE_OPENING: return SEEN_OPENING;
    case BROKER_HEARTBEAT_REPLICA_STATE_RUNNING:
        return q->problem.n > 0 ? SEEN_DAMAGED : SEEN_RUNNING;
    case BROKER_HEARTBEAT_REPLICA_STATE_STOPPED: return SEEN_STOPPED;
    case BROKER_HEARTBEAT_REPLICA_STATE_FULL:
        return q->problem.n > 0 ? SEEN_INACCESSIBLE : SEEN_FULL;
    case BROKER_HEARTBEAT_REPLICA_STATE_FAULTY: return SEEN_FAULTY;
    }
    UNREACHABLE(); /* the decoder refuses others */
}

static struct report *report_find(const struct session *x, uint64_t raft_group, uint64_t replica_id)
{
    struct report_key key = { raft_group, replica_id };
    struct report *r;
    HASH_FIND(hh, x->reports, &key, sizeof key, r);
    return r;
}

static struct report *report_room(struct session *x, uint64_t raft_group, uint64_t replica_id)
{
    struct report *r = report_find(x, raft_group, replica_id);
    if (r != NULL) return r;
    r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->key = (struct report_key){ raft_group, replica_id };
    HASH_ADD(hh, x->reports, key, sizeof r->key, r);
    return r;
}

static void take_view(const struct session *x, const struct broker_heartbeat_replica *q,
                      struct seen_leader *l)
{
    l->replica_id = q->replica_id;
    l->node_id = x->node_id;
    l->term = q->term;
    l->serving = q->is_serving;
    l->configuration_committed = q->is_configuration_committed;
    l->configuration_index = q->configuration_index;
    l->commit_index = q->commit_index;
    for (uint32_t i = 0; i < q->members.n && i < PLAN_REPLICAS_MAX; i++)
        l->members[l->members_n++] =
            (struct seen_member){ .replica_id = q->members.at[i].replica_id,
                                  .node_id = q->members.at[i].broker_id,
                                  .voter = q->members.at[i].role == GROUP_ROLE_VOTER,
                                  .match_index = q->members.at[i].match_index,
                                  .sync = (enum seen_sync)q->members.at[i].sync };
}

/* NULL unless the replica leads. */
static struct seen_group *group_new(const struct session *x,
                                    const struct broker_heartbeat_replica *q)
{
    if (!q->is_leader) return NULL;
    struct seen_group *group = malloc(sizeof *group);
    ASSERT(group != NULL);
    *group =
        (struct seen_group){ .raft_group = q->raft_group, .closing_in_log = q->is_closing_in_log };
    take_view(x, q, &group->leader);
    return group;
}

struct orphans *sessions_index_orphans(struct sessions *s,
                                       bool (*is_orphan)(void *arg, uint64_t raft_group,
                                                         uint64_t replica_id),
                                       void *arg)
{
    s->is_orphan = is_orphan;
    s->is_orphan_arg = arg;
    return &s->orphans;
}

/* Returns whether the replica is an orphan. */
static bool index_orphan(struct sessions *s, const struct session *x, const struct report *r,
                         const struct broker_heartbeat_replica *q)
{
    if (s->is_orphan == NULL || !s->is_orphan(s->is_orphan_arg, q->raft_group, q->replica_id)) {
        orphans_remove(&s->orphans, x->node_id, &r->seen);
        return false;
    }
    struct orphan orphan = { .replica = r->seen,
                             .is_closing = q->is_closing_in_log || q->is_closing_committed };
    take_view(x, q, &orphan.view);
    if (topic_name_is_valid(q->topic)) slice_to_text(q->topic, orphan.topic, sizeof orphan.topic);
    orphans_put(&s->orphans, &orphan);
    return true;
}

/* Whether a plan may be another one: wherever records are written indexes rise, and of those it looks only
 * at who has caught up. */
static bool is_same_leader(const struct seen_leader *a, const struct seen_leader *b)
{
    bool is_same = a->term == b->term && a->serving == b->serving &&
                   a->configuration_committed == b->configuration_committed &&
                   a->configuration_index == b->configuration_index && a->members_n == b->members_n;
    for (size_t i = 0; i < a->members_n && is_same; i++) {
        const struct seen_member *m = &a->members[i], *n = &b->members[i];
        is_same = m->replica_id == n->replica_id && m->node_id == n->node_id &&
                  m->voter == n->voter && m->sync == n->sync &&
                  (m->match_index + PLAN_LAG_ENTRIES >= a->commit_index) ==
                      (n->match_index + PLAN_LAG_ENTRIES >= b->commit_index);
    }
    return is_same;
}

static bool is_same_group(const struct seen_group *a, const struct seen_group *b)
{
    if (a == NULL || b == NULL) return a == b;
    return a->closing_in_log == b->closing_in_log && is_same_leader(&a->leader, &b->leader);
}

static bool is_same_to_a_plan(const struct report *a, const struct report *b)
{
    return a->seen.state == b->seen.state &&
           a->seen.closing_committed == b->seen.closing_committed &&
           (a->seen.last_index == 0) == (b->seen.last_index == 0) &&
           is_same_group(a->group, b->group);
}

/* NULL if there is no problem. */
static char *problem_new(struct slice text)
{
    enum { PROBLEM_SIZE = 256 };
    if (text.n == 0) return NULL;
    char *problem = calloc(1, PROBLEM_SIZE);
    ASSERT(problem != NULL);
    slice_to_text(text, problem, PROBLEM_SIZE);
    return problem;
}

/* True: a plan may depend on what is new. */
static bool take_replica(struct sessions *s, struct session *x,
                         const struct broker_heartbeat_replica *q)
{
    struct report *r = report_room(x, q->raft_group, q->replica_id);
    const struct report before = *r;
    bool is_new = r->seen.problem == NULL;
    free(r->problem);
    r->problem = problem_new(q->problem);
    r->seen = (struct seen_replica){
        .raft_group = q->raft_group,
        .replica_id = q->replica_id,
        .state = state_of(q),
        .closing_committed = q->is_closing_committed,
        .last_index = q->last_index,
        .problem = r->problem != NULL ? r->problem : "",
        .fault = replica_fault_of(q->fault, r->problem),
        .topic_id = q->topic_id,
        .partition = q->partition,
        .size_bytes = q->size_bytes,
        .term = q->term,
        .leader_replica_id = q->leader_replica_id,
    };
    r->group = group_new(x, q);
    x->facts.leaderships = x->facts.leaderships + (r->group != NULL) - (before.group != NULL);
    r->offset_start = q->offset_start;
    r->offset_end = q->offset_end;
    x->facts.size_bytes = x->facts.size_bytes - before.seen.size_bytes + q->size_bytes;
    r->transferred_bytes = q->transferred_bytes;
    r->overdue_producer_id = q->overdue_producer_id;
    r->overdue_transaction_minutes = q->overdue_transaction_minutes;
    r->silent_since_ms = q->silent_since_ms;
    r->forward_wait = q->forward_wait;
    r->is_restored = q->is_restored;
    r->is_mentioned = true;
    if (q->term > s->highest_term) s->highest_term = q->term;
    note_leader(s, x, r);
    if (is_new || (before.group == NULL) != (r->group == NULL)) x->is_dirty = true;
    if (!x->is_dirty) x->is_dirty = !update_seen(x, r);
    bool is_news = index_orphan(s, x, r, q) || is_new || !is_same_to_a_plan(&before, r);
    if (is_news) group_set_add(&s->changed_groups, q->raft_group);
    free(before.group);
    return is_news;
}

static void take_gone(struct sessions *s, struct session *x, struct report *r)
{
    x->facts.leaderships -= r->group != NULL;
    free(r->group);
    r->group = NULL;
    x->facts.size_bytes -= r->seen.size_bytes;
    group_set_add(&s->changed_groups, r->key.raft_group);
    note_leader(s, x, r);
    orphans_remove(&s->orphans, x->node_id, &r->seen);
    report_free(x, r);
    x->is_dirty = true;
}

static void take_full(struct sessions *s, struct session *x,
                      const struct broker_heartbeat_request *q)
{
    struct report *r, *next;
    for (r = x->reports; r != NULL; r = r->hh.next) r->is_mentioned = false;
    for (uint32_t i = 0; i < q->replicas.n; i++) take_replica(s, x, &q->replicas.at[i]);
    HASH_ITER(hh, x->reports, r, next)
    {
        if (!r->is_mentioned) take_gone(s, x, r);
    }
}

static bool take_delta(struct sessions *s, struct session *x,
                       const struct broker_heartbeat_request *q)
{
    bool is_news = q->gone.n > 0;
    for (uint32_t i = 0; i < q->replicas.n; i++) is_news |= take_replica(s, x, &q->replicas.at[i]);
    for (uint32_t i = 0; i < q->gone.n; i++) {
        struct report *r = report_find(x, q->gone.at[i].raft_group, q->gone.at[i].replica_id);
        if (r != NULL) take_gone(s, x, r);
    }
    return is_news;
}

static void take_facts(struct session *x, const struct broker_heartbeat_request *q)
{
    enum { STRANGERS_MAX = 256, NAME_SIZE = 300 };
    struct session_facts *f = &x->facts;
    f->is_disk_low = q->disk_free_bytes == 0 && q->disk_total_bytes > 0;
    f->slow_reason = (enum slow_reason)q->slow_reason;
    slice_to_text(q->cleanup_failure, f->cleanup_failure, sizeof f->cleanup_failure);
    f->is_cleanup_out_of_space = q->is_cleanup_out_of_space;
    f->disk_free_bytes = q->disk_free_bytes;
    f->disk_low_free_bytes = q->disk_low_free_bytes;
    f->image_version = q->image_version;
    f->access_version = q->access_version;
    f->disk_total_bytes = q->disk_total_bytes;
    f->is_shutting_down = q->is_shutting_down;
    keep_failing_groups(x, &q->failing_groups);
    keep_findings(x, q);
    keep_reached_silent(x, &q->reached_silent);
    keep_queue_findings(x, &q->queue_findings);
    if (!q->is_full && q->strangers.n == 0) return;
    forget_strangers(x);
    size_t n = q->strangers.n < STRANGERS_MAX ? q->strangers.n : STRANGERS_MAX;
    f->strangers = calloc(n + 1, sizeof *f->strangers);
    ASSERT(f->strangers != NULL);
    for (size_t i = 0; i < n; i++) {
        char *name = calloc(1, NAME_SIZE);
        ASSERT(name != NULL);
        slice_to_text(q->strangers.at[i], name, NAME_SIZE);
        f->strangers[f->strangers_n++] = name;
    }
}

/* Reads that a follower serves to its rack do not move with the leadership, so they are left out. A
 * leader that has just handed over is recognized by its writes. */
static void take_traffic(struct sessions *s, const struct broker_heartbeat_request *q)
{
    for (uint32_t i = 0; i < q->traffic.n; i++) {
        const struct broker_heartbeat_traffic *traffic = &q->traffic.at[i];
        int32_t leader = -1;
        uint32_t term;
        sessions_leader(s, traffic->raft_group, &leader, &term);
        if (leader == q->node_id || traffic->written_bytes > 0)
            traffic_history_add(&s->traffic, env_now_ms(s->opts.env), q->traffic_interval_ms,
                                traffic);
    }
}

const struct traffic_history *sessions_traffic(const struct sessions *s)
{
    return &s->traffic;
}

static enum status judge(const struct session *x, const struct broker_heartbeat_request *q)
{
    if (x == NULL || !x->is_registered) return STATUS_NOT_FOUND;
    if (x->greeting.boot == q->boot && x->greeting.draw == q->draw) return STATUS_OK;
    return q->boot < x->greeting.boot ? STATUS_FENCED : STATUS_NOT_FOUND;
}

enum status sessions_heartbeat(struct sessions *s, const struct broker_heartbeat_request *q,
                               bool *wants_full)
{
    struct session *x = find(s, q->node_id);
    enum status result = judge(x, q);
    *wants_full = false;
    if (result != STATUS_OK) return result;
    bool is_known = x->has_reported && q->sequence <= x->sequence;
    bool fits = q->is_full || (x->has_reported && q->sequence == x->sequence + 1);
    bool was_alive = x->is_alive;
    x->heard_ms = env_now_ms(s->opts.env);
    if (is_known) { /* sent again, as our answer was late, or overtaken by the next */
        set_alive(s, x, true);
        return STATUS_OK;
    }
    bool has_new_access = x->facts.access_version != q->access_version;
    take_facts(x, q);
    if (!fits) {
        *wants_full = true;
        if (x->has_reported) set_alive(s, x, true);
        return STATUS_OK;
    }
    bool is_news = q->is_full || q->is_shutting_down;
    if (q->is_full)
        take_full(s, x, q);
    else
        is_news |= take_delta(s, x, q);
    take_traffic(s, q);
    x->has_reported = true;
    x->reported_ms = x->heard_ms;
    x->sequence = q->sequence;
    set_alive(s, x, true);
    if (was_alive && (is_news || has_new_access)) s->opts.on_changed(s->opts.owner);
    return STATUS_OK;
}

/* ---- facts ---- */

static bool is_connected(const struct session *x)
{
    return x->is_alive && !x->facts.is_shutting_down;
}

bool sessions_find(struct sessions *s, int32_t node_id, struct session_facts *out)
{
    struct session *x = find(s, node_id);
    if (x == NULL) return false;
    x->facts.is_alive = x->is_alive;
    x->facts.is_expected =
        x->heard_ms == 0 && env_now_ms(s->opts.env) - x->registered_ms < s->opts.timeout_ms;
    x->facts.heard_ms = x->heard_ms;
    *out = x->facts;
    return true;
}

bool sessions_is_alive(const struct sessions *s, int32_t node_id)
{
    const struct session *x = find(s, node_id);
    return x != NULL && x->is_alive;
}

bool sessions_is_reached_by_peers_only(const struct sessions *s, int32_t node_id)
{
    if (sessions_is_alive(s, node_id)) return false;
    for (const struct session *x = s->by_node; x != NULL; x = x->hh.next)
        for (size_t i = 0; x->is_alive && i < x->reached_silent_n; i++)
            if (x->reached_silent[i] == node_id) return true;
    return false;
}

size_t sessions_connected(const struct sessions *s)
{
    size_t n = 0;
    for (const struct session *x = s->by_node; x != NULL; x = x->hh.next) n += is_connected(x);
    return n;
}

bool sessions_report(const struct sessions *s, int32_t node_id, uint64_t raft_group,
                     uint64_t replica_id, struct replica_report *out)
{
    const struct session *x = find(s, node_id);
    const struct report *r = x == NULL ? NULL : report_find(x, raft_group, replica_id);
    if (r == NULL) return false;
    *out = (struct replica_report){ .state = r->seen.state,
                                    .offset_start = r->offset_start,
                                    .offset_end = r->offset_end,
                                    .last_index = r->seen.last_index,
                                    .size_bytes = r->seen.size_bytes,
                                    .transferred_bytes = r->transferred_bytes,
                                    .overdue_producer_id = r->overdue_producer_id,
                                    .overdue_transaction_minutes = r->overdue_transaction_minutes,
                                    .silent_since_ms = r->silent_since_ms,
                                    .forward_wait = r->forward_wait,
                                    .is_restored = r->is_restored,
                                    .problem = r->seen.problem,
                                    .fault = r->seen.fault };
    return true;
}

/* ---- for the planner ---- */

static int by_replica(const void *a, const void *b)
{
    const struct seen_replica *x = a, *y = b;
    if (x->raft_group != y->raft_group) return x->raft_group < y->raft_group ? -1 : 1;
    return (x->replica_id > y->replica_id) - (x->replica_id < y->replica_id);
}

static int by_group(const void *a, const void *b)
{
    const struct seen_group *x = a, *y = b;
    return (x->raft_group > y->raft_group) - (x->raft_group < y->raft_group);
}

static int by_broker(const void *a, const void *b)
{
    const struct seen_broker *x = a, *y = b;
    return (x->node_id > y->node_id) - (x->node_id < y->node_id);
}

static void make_seen(struct session *x)
{
    size_t n = HASH_COUNT(x->reports);
    /* The arrays never shrink. A long-lived allocation would take the freed end, so each later
     * growth would move the array and leave a gap in the heap. */
    x->seen = array_reserve(x->seen, &x->seen_capacity, n + 1, sizeof *x->seen);
    x->led = array_reserve(x->led, &x->led_capacity, x->facts.leaderships + 1, sizeof *x->led);
    x->seen_n = x->led_n = 0;
    for (const struct report *r = x->reports; r != NULL; r = r->hh.next) {
        x->seen[x->seen_n++] = r->seen;
        if (r->group != NULL) x->led[x->led_n++] = *r->group;
    }
    if (x->seen_n > 1) qsort(x->seen, x->seen_n, sizeof *x->seen, by_replica);
    if (x->led_n > 1) qsort(x->led, x->led_n, sizeof *x->led, by_group);
    x->is_dirty = false;
}

/* False if two replicas of the Raft group lead on this broker, and the search found the other. */
static bool update_seen(struct session *x, const struct report *r)
{
    struct seen_replica *replica =
        bsearch(&r->seen, x->seen, x->seen_n, sizeof *x->seen, by_replica);
    ASSERT(replica != NULL);
    *replica = r->seen;
    if (r->group == NULL) return true;
    struct seen_group *group = bsearch(r->group, x->led, x->led_n, sizeof *x->led, by_group);
    ASSERT(group != NULL);
    if (group->leader.replica_id != r->key.replica_id) return false;
    *group = *r->group;
    return true;
}

/* A broker without its replicas. */
static struct seen_broker seen_broker_of(const struct session *x)
{
    return (struct seen_broker){ .node_id = x->node_id,
                                 .connected = is_connected(x),
                                 .is_stopping = x->facts.is_shutting_down,
                                 .connected_ms = x->alive_ms,
                                 .is_disk_low = x->facts.is_disk_low,
                                 .slow_reason = x->facts.slow_reason,
                                 .heard_ms = x->reported_ms };
}

void sessions_seen(struct sessions *s, struct seen *out)
{
    size_t n = HASH_COUNT(s->by_node), at = 0;
    if (n > s->brokers_capacity) {
        ARRAY_RESIZE(s->brokers, n);
        s->brokers_capacity = n;
    }
    for (struct session *x = s->by_node; x != NULL; x = x->hh.next) {
        struct seen_broker *b = &s->brokers[at++];
        if (x->is_dirty || x->seen == NULL) make_seen(x);
        *b = seen_broker_of(x);
        b->replicas = x->seen;
        b->replicas_n = x->seen_n;
        b->led = x->led;
        b->led_n = x->led_n;
    }
    if (at > 1) qsort(s->brokers, at, sizeof *s->brokers, by_broker);
    *out = (struct seen){ .brokers = s->brokers, .brokers_n = at };
}

struct picked_report {
    int32_t node_id;
    const struct report *report;
};

struct picked_reports {
    struct picked_report *at;
    size_t n, leaders_n;
};

static int by_broker_and_replica(const void *a, const void *b)
{
    const struct picked_report *x = a, *y = b;
    if (x->node_id != y->node_id) return x->node_id < y->node_id ? -1 : 1;
    return by_replica(&x->report->seen, &y->report->seen);
}

static void picked_add(struct picked_reports *picked, int32_t node_id, const struct report *r)
{
    picked->at[picked->n++] = (struct picked_report){ node_id, r };
    picked->leaders_n += r->group != NULL;
}

static void pick(const struct sessions *s, int32_t node_id, struct report_key key,
                 struct picked_reports *picked)
{
    const struct session *x = find(s, node_id);
    const struct report *r = x == NULL ? NULL : report_find(x, key.raft_group, key.replica_id);
    if (r == NULL) return;
    picked_add(picked, node_id, r);
}

static bool pick_all(const struct sessions *s, struct arena *a, const struct wanted *w,
                     struct picked_reports *out)
{
    size_t max = w->tombstones_n;
    for (size_t i = 0; i < w->partitions_n; i++) max += w->partitions[i].n;
    *out = (struct picked_reports){ .at = arena_array(a, max, sizeof *out->at) };
    if (out->at == NULL) return false;
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
            pick(s, r->broker, (struct report_key){ p->raft_group, r->replica_id }, out);
    }
    for (size_t i = 0; i < w->tombstones_n; i++) {
        const struct wanted_tombstone *t = &w->tombstones[i];
        pick(s, t->broker, (struct report_key){ t->raft_group, t->replica_id }, out);
    }
    return true;
}

static bool seen_of_picked(const struct sessions *s, struct arena *a, struct picked_reports *picked,
                           struct seen *out)
{
    size_t n = 0, at = 0;
    struct seen_broker *brokers = arena_array(a, HASH_COUNT(s->by_node), sizeof *brokers);
    struct seen_replica *replicas = arena_array(a, picked->n, sizeof *replicas);
    struct seen_group *led = arena_array(a, picked->leaders_n, sizeof *led);
    if (brokers == NULL || replicas == NULL || led == NULL) return false;
    for (const struct session *x = s->by_node; x != NULL; x = x->hh.next) {
        brokers[n] = seen_broker_of(x);
        brokers[n++].led_omitted_n = x->facts.leaderships;
    }
    qsort(brokers, n, sizeof *brokers, by_broker);
    qsort(picked->at, picked->n, sizeof *picked->at, by_broker_and_replica);
    for (struct seen_broker *b = brokers; b < brokers + n; b++) {
        for (; at < picked->n && picked->at[at].node_id == b->node_id; at++) {
            const struct report *r = picked->at[at].report;
            replicas[b->replicas_n++] = r->seen;
            if (r->group != NULL) led[b->led_n++] = *r->group;
        }
        b->replicas = replicas;
        b->led = led;
        b->led_omitted_n -= b->led_n;
        replicas += b->replicas_n;
        led += b->led_n;
    }
    *out = (struct seen){ .brokers = brokers, .brokers_n = n };
    return true;
}

bool sessions_seen_of(struct sessions *s, struct arena *a, const struct wanted *w, struct seen *out)
{
    struct picked_reports picked;
    return pick_all(s, a, w, &picked) && seen_of_picked(s, a, &picked, out);
}

bool sessions_seen_where(struct sessions *s, struct arena *a,
                         bool (*matches)(void *arg, uint64_t raft_group, uint64_t replica_id),
                         void *arg, struct seen *out)
{
    size_t max = 0;
    for (const struct session *x = s->by_node; x != NULL; x = x->hh.next)
        max += HASH_COUNT(x->reports);
    struct picked_reports picked = { .at = arena_array(a, max, sizeof *picked.at) };
    if (picked.at == NULL) return false;
    for (const struct session *x = s->by_node; x != NULL; x = x->hh.next)
        for (const struct report *r = x->reports; r != NULL; r = r->hh.next)
            if (matches(arg, r->key.raft_group, r->key.replica_id))
                picked_add(&picked, x->node_id, r);
    return seen_of_picked(s, a, &picked, out);
}

static bool is_same_broker(const struct seen_broker *a, const struct seen_broker *b)
{
    return a->connected == b->connected && a->connected_ms == b->connected_ms &&
           a->is_stopping == b->is_stopping && a->is_disk_low == b->is_disk_low &&
           a->slow_reason == b->slow_reason;
}

void sessions_take_changes(struct sessions *s, struct group_changes *to)
{
    group_set_move(&to->groups, &s->changed_groups, SIZE_MAX);
    for (struct session *x = s->by_node; x != NULL; x = x->hh.next) {
        struct seen_broker now = seen_broker_of(x);
        if (!is_same_broker(&x->planned, &now)) group_set_add(&to->brokers, (uint64_t)x->node_id);
        x->planned = now;
    }
}
