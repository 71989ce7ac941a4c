/* Telling                                             and when it fails
 * 1 leaders_on_change   noted under a new number      -
 * 2 on_turn             every broker with a link and  -
 *                       without a request in flight
 *                       is told what it lacks
 * 3 on_told             its number moves; more: 2     link gone: the next one begins at 0; refused
 *                                                     (it does not know us yet): again in a moment
 *
 * Every broker tells every other, so a wave of elections costs requests in proportion to the square of
 * the number of brokers. A broker that has just sent many therefore pauses and gathers changes.
 *
 * AnnounceLeaders also carries each topic's partition count, for a
 * broker that restarts without controllers. A broker's last announcement says that it is
 * shutting down, so that the others stop listing it as soon as its link closes. */
#include "broker/agent/leaders.h"

#include <stdlib.h>

#include "broker/metadata/cluster_announcements.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/rpc/call.h"
#include "proto/gen/announce_leaders.h"
#include "proto/gen/api.h"

enum { TOLD_AT_ONCE = 5000, TELL_TIMEOUT_MS = 5000, TELL_AGAIN_MS = 500, TELL_STOP_MS = 200 };
enum { UNPAUSED_REQUESTS = 16, PAUSE_MS_PER_REQUEST = 2 };
/* The number of the first change, a request without rows: "I follow nobody but whom I name from now on".
 * What was taken back while there was no link, or said by an earlier process, is known here no more. */
enum { ANEW = 1 };

struct led_key {
    uint64_t raft_group;
    uint64_t role; /* enum replica_role, of the replica here */
};

/* A raft group that is, or was, led or followed here. */
struct led {
    struct led_key key;
    uint64_t replica_id;
    uint32_t term;
    int32_t leader;                         /* broker; -1: no longer */
    struct cluster_out_of_sync out_of_sync; /* empty unless it is led here */
    uint64_t number;
    struct list node; /* leaders.changes, rising */
    UT_hash_handle hh;
};

struct hearer {
    int32_t node_id;
    struct leaders *leaders;
    uint64_t told, telling; /* numbers */
    bool is_telling;
    struct call call, stop_call;
    struct env_timer again;
    UT_hash_handle hh;
};

struct leaders {
    struct leaders_opts opts;
    struct env *env;
    struct led *led;
    struct list changes;
    uint64_t number;
    uint64_t pruned; /* no step-down up to this number is left in `changes` */
    struct hearer *brokers;
    struct env_deferred turn;
    struct env_timer pause;
    bool is_closing;
    size_t stop_calls; /* in flight */
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void on_turn(struct env_deferred *d);
static void on_told(struct call *c, enum status result, struct reader *body);
static void on_again(struct env_timer *t);
static void on_pause_over(struct env_timer *t);

struct leaders *leaders_new(const struct leaders_opts *opts)
{
    struct leaders *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->opts = *opts;
    l->env = opts->env;
    l->number = ANEW;
    list_init(&l->changes);
    return l;
}

void leaders_free(struct leaders *l)
{
    if (l == NULL) return;
    struct led *x, *next;
    HASH_ITER(hh, l->led, x, next)
    {
        HASH_DEL(l->led, x);
        free(x);
    }
    struct hearer *b, *next_b;
    HASH_ITER(hh, l->brokers, b, next_b)
    {
        HASH_DEL(l->brokers, b);
        env_timer_stop(l->env, &b->again);
        free(b);
    }
    env_timer_stop(l->env, &l->pause);
    env_defer_cancel(&l->turn);
    free(l);
}

/* ---- 1: what changed ---- */

static struct led *led_find(const struct leaders *l, struct led_key key)
{
    struct led *x;
    HASH_FIND(hh, l->led, &key, sizeof key, x);
    return x;
}

static struct led *led_new(struct leaders *l, struct led_key key)
{
    struct led *x = calloc(1, sizeof *x);
    ASSERT(x != NULL);
    x->key = key;
    x->leader = -1;
    list_init(&x->node);
    HASH_ADD(hh, l->led, key, sizeof x->key, x);
    return x;
}

static void changed(struct leaders *l, struct led *x)
{
    x->number = ++l->number;
    list_remove(&x->node);
    list_push_back(&l->changes, &x->node);
    if (x->key.role == REPLICA_LEADER &&
        cluster_announce(l->opts.cluster, x->key.raft_group, x->term, x->leader))
        l->opts.on_news(l->opts.owner);
    if (x->leader == l->opts.self)
        cluster_announce_sync(l->opts.cluster, x->key.raft_group, x->term, &x->out_of_sync);
    if (!l->is_closing) env_defer(l->env, &l->turn, on_turn);
}

static struct cluster_out_of_sync out_of_sync_of(const struct replica_facts *leading)
{
    struct cluster_out_of_sync out = { .is_known = true };
    static_assert(sizeof out.replica_ids / sizeof *out.replica_ids == MEMBERS_MAX - 1,
                  "every member but the leader fits");
    for (size_t i = 0; i < leading->members_n; i++)
        if (!member_sync_is_in_isr(leading->sync[i]))
            out.replica_ids[out.n++] = leading->members[i].replica_id;
    return out;
}

/* `leader` is -1 if the replica has not that role. Another one of its raft group here may have it. */
static void note(struct leaders *l, const struct rlog_id *id, enum replica_role role,
                 const struct replica_facts *rf, int32_t leader)
{
    struct led_key key = { id->raft_group, role };
    struct led *x = led_find(l, key);
    struct cluster_out_of_sync out = { .n = 0 };
    if (leader == l->opts.self) out = out_of_sync_of(rf);
    bool had_it = x != NULL && x->leader >= 0 && x->replica_id == id->replica_id;
    bool is_same = had_it && x->term == rf->term &&
                   memcmp(x->out_of_sync.replica_ids, out.replica_ids, sizeof out.replica_ids) == 0;
    if (leader < 0 ? !had_it : is_same) return;
    if (x == NULL) x = led_new(l, key);
    if (leader >= 0) x->term = rf->term;
    x->out_of_sync = out;
    x->replica_id = id->replica_id;
    x->leader = leader;
    changed(l, x);
}

void leaders_on_change(struct leaders *l, const struct partition *p)
{
    struct replica_facts rf = { .role = REPLICA_FOLLOWER, .leader_node = -1 };
    const struct rlog_id *id = &partition_spec(p)->id;
    struct replica *r = partition_replica(p);
    if (r != NULL) replica_facts(r, &rf);
    bool serves = rf.role == REPLICA_LEADER && rf.serving;
    bool follows = rf.leader != 0 && rf.leader_node != l->opts.self;
    note(l, id, REPLICA_LEADER, &rf, serves ? l->opts.self : -1);
    note(l, id, REPLICA_FOLLOWER, &rf, follows ? rf.leader_node : -1);
}

/* ---- 2: telling ---- */

void leaders_on_peer_up(struct leaders *l, struct process_id p)
{
    struct hearer *b;
    if (p.role != PROCESS_BROKER || l->is_closing) return;
    cluster_set_stopping(l->opts.cluster, p.node_id, false);
    HASH_FIND(hh, l->brokers, &p.node_id, sizeof p.node_id, b);
    if (b == NULL) {
        b = calloc(1, sizeof *b);
        ASSERT(b != NULL);
        b->node_id = p.node_id;
        b->leaders = l;
        HASH_ADD(hh, l->brokers, node_id, sizeof b->node_id, b);
    }
    b->told = b->telling = 0; /* it may have forgotten everything */
    env_defer(l->env, &l->turn, on_turn);
}

static struct link *link_of(const struct hearer *b)
{
    struct process_id p = { b->node_id, PROCESS_BROKER };
    struct link *k = mesh_link(b->leaders->opts.mesh, p);
    return k != NULL && link_is_up(k) ? k : NULL;
}

/* The oldest change that it lacks. Changes are few and new: looked for from the end. */
static struct list *first_untold(const struct leaders *l, uint64_t told)
{
    struct list *at = l->changes.prev;
    while (at != &l->changes && LIST_ENTRY(at, struct led, node)->number > told) at = at->prev;
    return at->next;
}

/* Lets a broker with outdated metadata learn that the topic has grown. */
static void name_partition(const struct cluster *cluster, struct announce_leaders_leader *row)
{
    const struct cluster_topic *t;
    const struct cluster_partition *p = cluster_raft_group(cluster, row->raft_group, &t);
    if (p == NULL || t->partitions_n == 1) return;
    row->topic_id = t->topic_id;
    row->partition = p->partition;
    row->topic_partitions = (int32_t)t->partitions_n;
}

static void tell(struct hearer *b, struct link *k)
{
    struct leaders *l = b->leaders;
    bool is_anew = b->told < ANEW;
    struct list *at = is_anew ? &l->changes : first_untold(l, b->told);
    if (!is_anew && at == &l->changes) { /* the newest changes were step-downs, and are forgotten */
        b->told = l->number;
        return;
    }
    struct arena arena;
    struct announce_leaders_request q;
    struct writer w;
    announce_leaders_request_init(&q);
    arena_init(&arena, MIB(4));
    uint32_t n = 0;
    for (const struct list *x = at; x != &l->changes && n < TOLD_AT_ONCE; x = x->next) n++;
    bool fits = announce_leaders_leader_array_init(&q.leaders, &arena, n);
    ASSERT(fits);
    q.leaders.n = 0;
    b->telling = ANEW;
    for (; q.leaders.n < n; at = at->next) {
        struct led *x = LIST_ENTRY(at, struct led, node);
        q.leaders.at[q.leaders.n++] = (struct announce_leaders_leader){
            .raft_group = x->key.raft_group,
            .term = x->term,
            .broker_id = x->leader,
            .replica_id = x->replica_id,
            .out_of_sync = { .at = x->out_of_sync.replica_ids, .n = x->out_of_sync.n },
        };
        name_partition(l->opts.cluster, &q.leaders.at[q.leaders.n - 1]);
        b->telling = x->number;
    }
    b->is_telling = true;
    call_begin(&b->call, k, API_ANNOUNCE_LEADERS, 0, &w);
    announce_leaders_request_encode(&w, 0, &q);
    arena_close(&arena);
    call_send(&b->call, &w, TELL_TIMEOUT_MS, on_told);
}

/* Everybody who could hear of a step-down has: nobody needs to remember it. */
static void forget_stepped_down(struct leaders *l)
{
    uint64_t told_all = l->number;
    for (const struct hearer *b = l->brokers; b != NULL; b = b->hh.next)
        if (link_of(b) != NULL && b->told < told_all) told_all = b->told;
    for (struct list *at = first_untold(l, l->pruned), *next; at != &l->changes; at = next) {
        struct led *x = LIST_ENTRY(at, struct led, node);
        if (x->number > told_all) return;
        next = at->next;
        l->pruned = x->number;
        if (x->leader >= 0) continue;
        list_remove(at);
        HASH_DEL(l->led, x);
        free(x);
    }
}

static void on_turn(struct env_deferred *d)
{
    struct leaders *l = CONTAINER_OF(d, struct leaders, turn);
    bool is_telling = false;
    uint64_t requests = 0;
    if (env_timer_is_running(&l->pause)) return;
    for (struct hearer *b = l->brokers; b != NULL; b = b->hh.next) {
        struct link *k = link_of(b);
        bool is_waiting = b->is_telling || env_timer_is_running(&b->again);
        if (k != NULL && !is_waiting && b->told < l->number && !l->is_closing) {
            tell(b, k);
            requests += b->is_telling;
        }
        is_telling |= b->is_telling;
    }
    if (requests > UNPAUSED_REQUESTS)
        env_timer_start(l->env, &l->pause, requests * PAUSE_MS_PER_REQUEST, on_pause_over);
    if (!is_telling) forget_stepped_down(l);
    if (l->is_closing && !is_telling && l->stop_calls == 0 && l->on_closed != NULL) {
        void (*on_closed)(void *) = l->on_closed;
        l->on_closed = NULL;
        on_closed(l->on_closed_arg);
    }
}

static void on_pause_over(struct env_timer *t)
{
    struct leaders *l = CONTAINER_OF(t, struct leaders, pause);
    env_defer(l->env, &l->turn, on_turn);
}

/* ---- 3 ---- */

static void on_told(struct call *c, enum status result, struct reader *body)
{
    struct hearer *b = CONTAINER_OF(c, struct hearer, call);
    struct leaders *l = b->leaders;
    struct announce_leaders_response answer = { .error_code = 0 };
    struct arena arena;
    arena_init(&arena, KIB(4));
    b->is_telling = false;
    if (result == STATUS_OK) {
        announce_leaders_response_decode(body, 0, &arena, &answer);
        result = reader_done(body);
    }
    arena_close(&arena);
    if (result == STATUS_OK && answer.error_code == 0)
        b->told = b->telling;
    else if (!l->is_closing)
        env_timer_start(l->env, &b->again, TELL_AGAIN_MS, on_again);
    env_defer(l->env, &l->turn, on_turn);
}

static void on_again(struct env_timer *t)
{
    struct hearer *b = CONTAINER_OF(t, struct hearer, again);
    env_defer(b->leaders->env, &b->leaders->turn, on_turn);
}

/* ---- being told ---- */

static void answer(struct request *take_r)
{
    struct announce_leaders_response a;
    announce_leaders_response_init(&a);
    REQUEST_RESPOND(take_r, announce_leaders, &a);
}

static bool hear_leader(struct leaders *l, const struct announce_leaders_leader *x)
{
    struct cluster_out_of_sync out = { .is_known = true };
    for (; out.n < x->out_of_sync.n && out.n < MEMBERS_MAX - 1; out.n++)
        out.replica_ids[out.n] = x->out_of_sync.at[out.n];
    bool is_news = cluster_announce(l->opts.cluster, x->raft_group, x->term, x->broker_id);
    cluster_announce_sync(l->opts.cluster, x->raft_group, x->term, &out);
    return is_news;
}

/* A broker speaks for itself alone: that it leads, or that it no longer does. The rest is hearsay. */
static bool hear(struct leaders *l, int32_t from, const struct announce_leaders_leader *x)
{
    if (x->raft_group == 0 || x->term == 0 || x->term > INT32_MAX) return false;
    cluster_announce_partition(l->opts.cluster, x->topic_id, x->topic_partitions, x->partition,
                               x->raft_group);
    if (x->broker_id == from) return hear_leader(l, x);
    cluster_witness(l->opts.cluster, x->raft_group, from, x->term, x->broker_id);
    const struct cluster_partition *p = cluster_raft_group(l->opts.cluster, x->raft_group, NULL);
    bool was_it = p != NULL && p->leader_broker == from && p->leader_term == x->term;
    return x->broker_id == -1 && was_it &&
           cluster_announce(l->opts.cluster, x->raft_group, x->term, -1);
}

void leaders_handle(struct leaders *l, struct request *take_r)
{
    const struct announce_leaders_request *q = REQUEST_DECODED(take_r, announce_leaders);
    if (take_r->caller == NULL || take_r->caller->greeting.process.role != PROCESS_BROKER) {
        request_hang_up(take_r, "the sender of AnnounceLeaders is not a broker");
        return;
    }
    int32_t from = take_r->caller->greeting.process.node_id;
    bool is_news = false;
    if (q->is_stopping)
        cluster_set_stopping(l->opts.cluster, from, true);
    else if (q->leaders.n == 0)
        cluster_forget_witness(l->opts.cluster, from); /* ANEW */
    for (uint32_t i = 0; i < q->leaders.n; i++) is_news |= hear(l, from, &q->leaders.at[i]);
    if (is_news) l->opts.on_news(l->opts.owner);
    answer(take_r);
}

/* ---- the end ---- */

static void on_stop_told(struct call *c, enum status result, struct reader *body)
{
    struct leaders *l = CONTAINER_OF(c, struct hearer, stop_call)->leaders;
    l->stop_calls--;
    env_defer(l->env, &l->turn, on_turn);
}

/* A broker that misses this treats the shutdown as a crash. */
static void tell_stop(struct hearer *b)
{
    struct link *k = link_of(b);
    if (k == NULL) return;
    struct writer w;
    call_begin(&b->stop_call, k, API_ANNOUNCE_LEADERS, 0, &w);
    announce_leaders_request_encode(&w, 0,
                                    &(struct announce_leaders_request){ .is_stopping = true });
    b->leaders->stop_calls++;
    call_send(&b->stop_call, &w, TELL_STOP_MS, on_stop_told);
}

void leaders_close(struct leaders *l, void (*on_closed)(void *arg), void *arg)
{
    l->is_closing = true;
    l->on_closed = on_closed;
    l->on_closed_arg = arg;
    env_timer_stop(l->env, &l->pause);
    for (struct hearer *b = l->brokers; b != NULL; b = b->hh.next) {
        env_timer_stop(l->env, &b->again);
        if (b->is_telling) call_cancel(&b->call);
        tell_stop(b);
    }
    env_defer(l->env, &l->turn, on_turn);
}
