/* An election costs far more than a heartbeat. A slow broker that starts thousands at once finishes
 * none in time, and delays the heartbeats of healthy groups until they hold elections too. So:
 *
 * 1. When its election timer expires, a follower also waits for the grace of its leader's process
 *    (lag.h). From then on it suspects the leader, and grants votes to other replicas.
 * 2. The survivors of a leader have a rank. While this process lags, all but the first wait for
 *    another grace, so that they do not split the vote.
 * 3. The replica joins the host's queue. It leaves the queue if it hears a leader or grants a vote.
 * 4. It is admitted when fewer than RUNNING_MAX elections run here, and asks for pre-votes.
 * 5. Its place is free again when it serves, follows or is rejected, or after a time limit.
 *
 * A candidate without a result waits for a grace that doubles with each attempt, and returns to 3.
 *
 * An election gives up its place after 10 ms plus half of the grace. The first elections of new
 * groups, leadership transfers, and replicas without links to a majority bypass the queue. While
 * a partition's brokers lag, its leader instead rejects the controller's transfer if it already
 * runs 32. */
#include "common/raft/campaign.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/raft/replica_private.h"

enum {
    /* Enough to share the syncs of their votes and to keep a fast broker busy. */
    RUNNING_MAX = 128,
    /* A broker that does not lag admits RUNNING_MAX elections this often, however long they take. */
    PLACE_MS = 10,
    /* Between the candidacies of two survivors of a dead leader. */
    STAGGER_MS = 25,
    DOUBLINGS_MAX = 2,
    /* Election timeouts by which a slow broker (health.h) lets the other replicas go first. */
    SLOW_TIMEOUTS = 2,
};

static uint64_t now_ms(const struct host *h)
{
    return env_now_ms(h->env);
}

/* ---- 1 and 2: waiting ---- */

/* Among the voters other than its leader, from 0. The order differs between groups and terms, which
 * spreads the new leaders. */
static unsigned rank_of(const struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    unsigned survivors = 0, place = 0;
    for (const struct member *m = c->members; m < c->members + c->n; m++) {
        if (m->role != MEMBER_VOTER || m->replica_id == r->leader) continue;
        survivors++;
        place += m->replica_id < r->key.replica_id;
    }
    if (survivors == 0) return 0;
    struct rng shared = { r->key.raft_group + ((uint64_t)r->term << 32) }; /* by all survivors */
    return (place + (unsigned)rng_below(&shared, survivors)) % survivors;
}

static uint64_t suspects_leader_at_ms(const struct replica *r, uint64_t timeout_ms)
{
    struct host *h = r->host;
    const struct peer *p = peers_get(h, r->leader_node);
    if (lag_process_grace_ms(h, p) == 0) return timeout_ms;
    uint64_t at_ms = lag_process_silent_at_ms(h, p), grace_ms = lag_group_grace_ms(h, p);
    if (grace_ms > 0 && timeout_ms + grace_ms < at_ms) at_ms = timeout_ms + grace_ms;
    return max_u64(timeout_ms, at_ms);
}

static uint64_t backoff_ms(const struct replica *r)
{
    uint64_t grace_ms = max_u64(lag_voters_grace_ms(r), lag_own_grace_ms(r->host));
    if (r->campaign.attempts == 0) return grace_ms;
    grace_ms <<= r->campaign.attempts - 1;
    return grace_ms / 2 + grace_ms * r->patience_ms / REPLICA_PATIENCE_MS;
}

/* The first voter of a new group tries until the other replicas exist. The owner of the host bounds
 * how many groups it creates at once. */
static bool is_bootstrapping(const struct replica *r)
{
    return r->term <= 1 && r->hint_ends_ms != 0;
}

uint64_t campaign_at_ms(const struct replica *r, uint64_t timeout_ms)
{
    const struct host *h = r->host;
    if (host_slow_reason(h) != SLOW_NONE && !r->campaign.is_urgent)
        timeout_ms += (uint64_t)SLOW_TIMEOUTS * h->options.election_timeout_ms;
    if (!h->knows_of_lag || r->campaign.is_urgent || is_bootstrapping(r)) return timeout_ms;
    if (r->leader == 0) return timeout_ms + backoff_ms(r);
    uint64_t at_ms = suspects_leader_at_ms(r, timeout_ms);
    unsigned rank = rank_of(r);
    /* A grace ends at the same time for all survivors, unlike their election timers. */
    if (at_ms > timeout_ms) at_ms += (uint64_t)rank * STAGGER_MS;
    return at_ms + (rank > 0 ? lag_own_grace_ms(h) : 0);
}

/* ---- 3 to 5: the queue ---- */

static void admit_waiting(struct host *h);

void campaign_queue_init(struct campaign_queue *q)
{
    *q = (struct campaign_queue){ .running_max = RUNNING_MAX };
    list_init(&q->waiting);
    list_init(&q->running);
}

static bool has_place(const struct replica *r)
{
    return r->campaign.state == CAMPAIGN_ADMITTED || r->campaign.state == CAMPAIGN_RUNNING;
}

static void set_state(struct replica *r, enum campaign_state state)
{
    struct campaign_queue *q = &r->host->campaigns;
    q->waiting_n -= r->campaign.state == CAMPAIGN_QUEUED;
    q->running_n -= has_place(r);
    list_remove(&r->campaign.node);
    r->campaign.state = state;
    if (state == CAMPAIGN_QUEUED) {
        list_push_back(&q->waiting, &r->campaign.node);
        q->waiting_n++;
    } else if (has_place(r)) {
        r->campaign.admitted_ms = now_ms(r->host);
        list_push_back(&q->running, &r->campaign.node);
        q->running_n++;
    }
    ASSERT(q->running_n <= q->running_max);
}

static struct replica *first_of(const struct list *l)
{
    return LIST_ENTRY(l->next, struct replica, campaign.node);
}

void campaign_queue_clear(struct campaign_queue *q)
{
    while (q->waiting_n > 0) set_state(first_of(&q->waiting), CAMPAIGN_NONE);
    while (q->running_n > 0) set_state(first_of(&q->running), CAMPAIGN_NONE);
}

/* An election that gets no response must not keep the others waiting until its timeout. */
static uint64_t place_ends_ms(const struct replica *r)
{
    uint64_t grace_ms = max_u64(lag_voters_grace_ms(r), lag_own_grace_ms(r->host));
    return r->campaign.admitted_ms + PLACE_MS + grace_ms / 2;
}

static void on_timer(struct env_timer *t)
{
    struct host *h = CONTAINER_OF(t, struct host, campaigns.timer);
    LIST_FOR_EACH_SAFE(it, &h->campaigns.running)
    {
        struct replica *r = LIST_ENTRY(it, struct replica, campaign.node);
        if (r->campaign.state == CAMPAIGN_RUNNING && place_ends_ms(r) <= now_ms(h))
            set_state(r, CAMPAIGN_NONE);
    }
    admit_waiting(h);
}

static void admit_waiting(struct host *h)
{
    struct campaign_queue *q = &h->campaigns;
    while (q->waiting_n > 0 && q->running_n < q->running_max) {
        struct replica *r = first_of(&q->waiting);
        set_state(r, CAMPAIGN_ADMITTED);
        r->timeout_is_due = true;
        replica_wake(r);
    }
    if (q->waiting_n == 0)
        env_timer_stop(h->env, &q->timer);
    else if (!env_timer_is_running(&q->timer))
        env_timer_start(h->env, &q->timer, PLACE_MS + h->lag.sustained_ms, on_timer);
}

void campaign_end(struct replica *r)
{
    if (r->campaign.state == CAMPAIGN_NONE) return;
    set_state(r, CAMPAIGN_NONE);
    admit_waiting(r->host);
}

/* Without links to a majority it cannot win, and its requests cost next to nothing. */
static bool needs_place(const struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    size_t voters = 0, linked = 0;
    for (const struct member *m = c->members; m < c->members + c->n; m++) {
        voters += m->role == MEMBER_VOTER;
        linked += m->role == MEMBER_VOTER && peers_get(r->host, m->node_id)->is_up;
    }
    return linked > voters / 2 && !is_bootstrapping(r);
}

static bool take_place(struct replica *r)
{
    const struct campaign_queue *q = &r->host->campaigns;
    if (r->campaign.state == CAMPAIGN_RUNNING) campaign_end(r);
    if (r->campaign.state == CAMPAIGN_ADMITTED || q->running_n < q->running_max) {
        set_state(r, CAMPAIGN_RUNNING);
        return true;
    }
    if (r->campaign.state == CAMPAIGN_NONE) set_state(r, CAMPAIGN_QUEUED);
    admit_waiting(r->host);
    return false;
}

bool campaign_may_begin(struct replica *r)
{
    struct host *h = r->host;
    if (campaign_at_ms(r, host_timeout_at(r)) > now_ms(h)) {
        campaign_end(r);
        host_rearm(h, r);
        return false;
    }
    if (!needs_place(r))
        campaign_end(r);
    else if (!take_place(r))
        return false;
    r->campaign.is_urgent = false;
    if (r->campaign.attempts <= DOUBLINGS_MAX) r->campaign.attempts++;
    r->patience_ms = (uint32_t)rng_below(&h->rng, REPLICA_PATIENCE_MS);
    return true;
}

void campaign_poll(struct replica *r)
{
    struct campaign *c = &r->campaign;
    if (r->leader != 0) {
        c->attempts = 0;
        c->has_yielded = false;
    }
    if (c->state == CAMPAIGN_NONE) return;
    bool is_over = r->role == REPLICA_LEADER
                       ? r->serving || c->state != CAMPAIGN_RUNNING
                       : r->role == REPLICA_FOLLOWER && c->state == CAMPAIGN_RUNNING;
    /* A promise or a stop may have swallowed the timeout for which it was admitted. */
    bool is_unused = c->state == CAMPAIGN_ADMITTED && !r->timeout_is_due;
    if (is_over || is_unused) campaign_end(r);
}

/* ---- messages ---- */

static bool suspects_leader(const struct replica *r)
{
    /* A sleeping follower's timer does not run: the leader's pulses stand for its heartbeats. */
    if (r->sleep.state != SLEEP_AWAKE) return false;
    return r->role == REPLICA_FOLLOWER && r->leader != 0 && !host_is_stalled(r->host) &&
           suspects_leader_at_ms(r, host_timeout_at(r)) <= now_ms(r->host);
}

/* libraft grants no vote while it follows a leader, and gives a leader up only by campaigning. A
 * leader that asks for votes has stepped down, which no grace would reveal. */
static void on_vote_request(struct replica *r, const struct raft_message *m)
{
    bool has_resigned =
        r->role == REPLICA_FOLLOWER && m->server_id == r->leader && m->request_vote.term > r->term;
    if (has_resigned || suspects_leader(r)) replica_forget_leader(r);
}

void campaign_on_message(struct replica *r, const struct raft_message *m)
{
    if (m->type == RAFT_REQUEST_VOTE) {
        on_vote_request(r, m);
    } else if (m->type == RAFT_REQUEST_VOTE_RESULT) {
        if (r->campaign.state == CAMPAIGN_RUNNING && !m->request_vote_result.vote_granted)
            campaign_end(r);
    } else if (m->type == RAFT_APPEND_ENTRIES && m->append_entries.term >= r->term) {
        r->campaign.is_urgent = false;
        if (r->campaign.state == CAMPAIGN_NONE) return;
        campaign_end(r);
        host_rearm(r->host, r); /* the guard may drop the message */
    }
}

/* A replica that denies its vote without having a leader has the better log, or a newer term. One that
 * grants it would only compete with that candidate. It yields once, because a candidate that hears
 * no response may ask for ever. */
void campaign_on_vote(struct replica *r, const struct raft_request_vote_result *vote)
{
    if (r->raft.state != RAFT_FOLLOWER || r->raft.follower_state.current_leader.id != 0) return;
    r->campaign.is_urgent = vote->pre_vote && !vote->vote_granted;
    bool is_busy = r->campaign.state != CAMPAIGN_NONE || r->host->knows_of_lag;
    if (!vote->vote_granted || !is_busy || r->campaign.has_yielded) return;
    r->campaign.has_yielded = true;
    guard_restart_timer(&r->guard, now_ms(r->host));
    campaign_end(r);
}

void campaign_at_once(struct replica *r)
{
    host_elect_soon(r->host, r);
    guard_expire_timer(&r->guard, now_ms(r->host), 0);
    host_rearm(r->host, r);
}

/* ---- a new group ---- */

/* The first voter is the preferred leader, so it asks for pre-votes at once, and the others wait for
 * their election timers. Its request is lost on a replica that has not started yet. Each of them
 * therefore sends the grant unasked when it starts, which is true of an empty log and promises nothing. */
void campaign_bootstrap(struct replica *r)
{
    uint64_t first = replica_configuration(r)->members[0].replica_id;
    if (first == r->key.replica_id) {
        campaign_at_once(r);
        return;
    }
    struct raft_message grant = {
        .type = RAFT_REQUEST_VOTE_RESULT,
        .server_id = first,
        .request_vote_result = { .term = r->start_term + 1,
                                 .vote_granted = true,
                                 .pre_vote = true },
    };
    lanes_post(r, &grant);
}

/* ---- a dead leader ---- */

void campaign_leader_died(struct replica *r)
{
    r->campaign.dead_leader = r->leader;
    replica_wake(r);
}

/* All survivors give the leader up at once, so that the first to ask gets their votes. */
bool campaign_step_dead_leader(struct replica *r)
{
    struct host *h = r->host;
    uint64_t dead = r->campaign.dead_leader;
    if (dead == 0) return false;
    r->campaign.dead_leader = 0;
    if (r->role != REPLICA_FOLLOWER || r->leader != dead || r->hint_ends_ms != 0) return true;
    TRACE_INFO(h->env->trace,
               "leader process exited, starting an election replica=%s leader=%" PRIu64, r->name,
               dead);
    unsigned rank = rank_of(r);
    replica_forget_leader(r);
    host_elect_soon(h, r);
    guard_expire_timer(&r->guard, now_ms(h), rank * STAGGER_MS);
    r->campaign.is_urgent = rank == 0 && host_slow_reason(h) == SLOW_NONE;
    host_rearm(h, r);
    return true;
}
