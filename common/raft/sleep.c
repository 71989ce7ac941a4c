/* An idle Raft group sleeps. One pulse per tick between two processes (pulse.h) then stands for the
 * heartbeats and responses of all sleeping groups that they share.
 *
 * 1. A leader whose whole log is committed, and stored by its followers, sends SLEEP in place of a
 *    heartbeat, and stops ticking.
 * 2. A follower with the same log takes the commit index from that message, stops its election timer
 *    and responds with ASLEEP. Any other follower responds with WAKE.
 * 3. From its ASLEEP on, each pulse of the follower's process counts as a response to the leader.
 *    Each pulse of the leader's process counts as a heartbeat for the follower.
 * 4. A replica wakes when libraft takes any step, when it has work that needs ticks, or when it
 *    closes. It sends WAKE to the replicas that it slept with. Only a follower that its leader's
 *    WAKE woke sends none: that leader counts no pulse until the follower confirms its next round.
 *
 * WAKE travels ahead of the next pulse. A pulse therefore proves that the follower had not voted for
 * another leader when it was sent, as a response does, and reads stay fresh (P3).
 *
 * If a pulse is lost or late, or a link closes, all groups shared with that process wake. Their timers
 * continue from the last pulse, so they notice a failure when a group that never slept would.
 * Sleep changes no term, vote or log entry.
 *
 * A group falls asleep from the first heartbeat interval after a write, unless it was written in
 * each of the last four. A follower that has been offline for twelve election timeouts is left
 * out, if the others are a majority. The controllers' group never sleeps, and neither does a
 * group with a stand-by, or with a replica on which corruption was found.
 *
 * - A write, a leadership transfer, a membership change, any Raft message, or a replica that
 *   stops or fails wakes its group. Fetch, ListOffsets and Metadata wake nothing.
 * - A pulse is late after the election timeout minus two heartbeat intervals. A link that opens
 *   wakes the shared groups too.
 * - A broker that is stopping, or whose disk is low or slow, keeps all its groups awake.
 * - The timers of retention, compaction and transactions belong to the broker, so they run while
 *   the group sleeps, and wake it when they need the log to advance.
 *
 * A record of a slowly written partition costs five messages per follower: WAKE, the append, its
 * result, SLEEP and ASLEEP. Letting pulses cover a group through its appends would save one. But
 * every change of term, vote or role would have to end that cover, and lost appends would need a
 * timer of their own. */
#include "common/raft/sleep.h"

#include "common/base/assert.h"
#include "common/raft/install.h"
#include "common/raft/replica_private.h"

enum {
    /* Falling asleep and waking cost half as much again as a round of heartbeats, so a group stays
     * awake once it was written in this many ticks in a row. */
    BUSY_TICKS = 4,
    /* After an attempt that a follower did not confirm. */
    RETRY_TICKS = 20,
};

void host_allow_sleep(struct host *h)
{
    h->may_sleep = true;
}

bool replica_is_asleep(const struct replica *r)
{
    return r->sleep.state != SLEEP_AWAKE;
}

void replica_mark_active(struct replica *r)
{
    r->sleep.active_ms = env_now_ms(r->host->env);
    if (!list_is_linked(&r->active)) list_push_back(&r->host->active, &r->active);
}

void host_each_active(struct host *h, uint64_t recent_ms,
                      void (*each)(void *arg, uint64_t raft_group, uint64_t replica_id), void *arg)
{
    uint64_t now_ms = env_now_ms(h->env);
    LIST_FOR_EACH_SAFE(it, &h->active)
    {
        struct replica *r = LIST_ENTRY(it, struct replica, active);
        each(arg, r->key.raft_group, r->key.replica_id);
        if (replica_is_asleep(r) && now_ms - r->sleep.active_ms > recent_ms) list_remove(it);
    }
}

/* ---- conditions ---- */

/* Followers report these conditions in their responses, so their groups must stay awake. */
static bool host_is_healthy(const struct host *h)
{
    return !h->is_stopping && !h->is_disk_low && !h->is_disk_hung && !h->is_sync_late;
}

/* Short enough that the tick which finds the silence comes before any election timeout. */
static uint64_t silence_max_ms(const struct host *h)
{
    uint64_t timeout_ms = h->options.election_timeout_ms, tick_ms = h->options.tick_ms;
    return timeout_ms > 4 * tick_ms ? timeout_ms - 2 * tick_ms : timeout_ms / 2;
}

static bool log_is_settled(const struct replica *r)
{
    uint64_t last = guard_last_index(&r->guard);
    return r->raft.last_stored == last && r->raft.commit_index == last &&
           r->applied_index == last && r->raft.configuration_uncommitted_index == 0;
}

/* Work that is retried, or reported to the leader, with each heartbeat. */
static bool has_chores(const struct replica *r)
{
    return r->checkpoint.is_wanted || r->padding.release_index != 0 ||
           r->padding.requested_index > r->applied_index || install_is_running(r) ||
           r->mend != NULL || !list_is_empty(&r->leases) || !list_is_empty(&r->changes) ||
           !list_is_empty(&r->transfers);
}

static bool is_at_rest(const struct replica *r)
{
    if (!r->raft_is_up || !replica_can_step(r) || r->reopen != REOPEN_NOT || r->closing != NULL)
        return false;
    return r->mailbox.n == 0 && r->hint_ends_ms == 0 && r->closing_index == 0 && !has_chores(r);
}

static bool is_idle(const struct replica *r)
{
    return is_at_rest(r) && log_is_settled(r);
}

/* ---- partners ---- */

static void notify(struct replica *r, const struct sleep_partner *to, struct peer_rpc rpc)
{
    pulse_notify(r->host, to->peer,
                 &(struct peer_message){ .raft_group = r->key.raft_group,
                                         .from_replica_id = r->key.replica_id,
                                         .to_replica_id = to->replica_id,
                                         .rpc = rpc });
}

static struct sleep_partner *partner_add(struct replica *r, struct peer *p, uint64_t replica_id,
                                         enum partner_state state)
{
    ASSERT(r->sleep.partners_n < LIMIT_REPLICATION);
    struct sleep_partner *partner = &r->sleep.partners[r->sleep.partners_n++];
    *partner = (struct sleep_partner){ .peer = p, .replica_id = replica_id, .state = state };
    if (state != PARTNER_OFFLINE && p->pulse.sleepers++ == 0)
        p->pulse.expected_ms = env_now_ms(r->host->env);
    return partner;
}

static struct sleep_partner *partner_on(struct replica *r, const struct peer *p,
                                        uint64_t replica_id)
{
    for (struct sleep_partner *at = r->sleep.partners; at < r->sleep.partners + r->sleep.partners_n;
         at++)
        if (at->peer == p && at->replica_id == replica_id) return at;
    return NULL;
}

static bool awaits_confirmation(const struct replica *r)
{
    for (size_t i = 0; i < r->sleep.partners_n; i++)
        if (r->sleep.partners[i].state == PARTNER_ASKED) return true;
    return false;
}

uint64_t sleep_heard_ms(const struct replica *r, uint64_t replica_id)
{
    for (size_t i = 0; i < r->sleep.partners_n; i++) {
        const struct sleep_partner *partner = &r->sleep.partners[i];
        if (partner->replica_id == replica_id && partner->state == PARTNER_ASLEEP)
            return partner->peer->pulse.said_ms;
    }
    return 0;
}

/* ---- 1: the leader falls asleep ---- */

/* The leader has nothing more to learn about it until its link is up again. */
static bool is_offline(const struct replica *r, const struct member *m)
{
    return !peers_get(r->host, m->node_id)->is_up &&
           replica_member_sync(r, m->replica_id) == SYNC_UNRESPONSIVE;
}

/* It must have responded since the last tick: libraft's first quorum check after the sleep looks at
 * that response. */
static bool is_ready(struct replica *r, const struct member *m)
{
    const struct contact *contact = replica_contact(r, m->replica_id);
    return m->node_id != r->host->options.self.node_id && peers_get(r->host, m->node_id)->is_up &&
           contact != NULL && contact->at_ms >= r->raft.election_timer_start &&
           !contact->is_disk_low && !contact->declines_leadership &&
           guard_match(&r->guard, m->replica_id) == r->applied_index &&
           replica_member_sync(r, m->replica_id) == SYNC_CAUGHT_UP;
}

static bool followers_are_ready(struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    size_t ready = 1;
    if (c->n > LIMIT_REPLICATION) return false;
    for (const struct member *m = c->members; m < c->members + c->n; m++) {
        if (m->role != MEMBER_VOTER) return false;
        if (m->replica_id == r->key.replica_id || is_offline(r, m)) continue;
        if (!is_ready(r, m)) return false;
        ready++;
    }
    return ready > c->n / 2;
}

static void begin(struct replica *r, enum sleep_state state)
{
    ASSERT(r->sleep.state == SLEEP_AWAKE && state != SLEEP_AWAKE);
    r->sleep.state = state;
    r->sleep.since_ms = env_now_ms(r->host->env);
    r->host->asleep_n++;
}

static void begin_as_leader(struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    begin(r, SLEEP_LEADING);
    r->sleep.round = ++r->host->sleep_round;
    struct peer_rpc request = {
        .kind = PEER_RPC_SLEEP,
        .sleep = { .term = r->term, .last_index = r->applied_index, .round = r->sleep.round },
    };
    for (const struct member *m = c->members; m < c->members + c->n; m++) {
        if (m->replica_id == r->key.replica_id) continue;
        enum partner_state state = is_offline(r, m) ? PARTNER_OFFLINE : PARTNER_ASKED;
        notify(r, partner_add(r, peers_get(r->host, m->node_id), m->replica_id, state), request);
    }
}

/* Counts this tick, and returns whether the writes are rare enough for the group to sleep. */
static bool is_time_to_sleep(struct replica *r)
{
    struct sleep *s = &r->sleep;
    uint64_t last = guard_last_index(&r->guard);
    bool was_written = s->ticked_index != last;
    s->ticked_index = last;
    s->busy_ticks = was_written ? s->busy_ticks + 1 : 0;
    if (s->retry_ticks > 0) s->retry_ticks--;
    return r->host->may_sleep && s->retry_ticks == 0 && s->busy_ticks < BUSY_TICKS;
}

bool sleep_takes_tick(struct replica *r)
{
    struct host *h = r->host;
    struct sleep *s = &r->sleep;
    if (awaits_confirmation(r) &&
        env_now_ms(h->env) - s->since_ms >= silence_max_ms(h) / 2 + lag_voters_grace_ms(r))
        sleep_end(r);
    if (replica_is_asleep(r)) return true;
    if (!is_time_to_sleep(r) || !host_is_healthy(h) || !r->serving || !is_idle(r) ||
        raft_transferee(&r->raft) != 0 || !followers_are_ready(r))
        return false;
    begin_as_leader(r);
    return true;
}

/* ---- 2: notices ---- */

/* Two logs that end with the same index and term are equal. A serving leader's last entry is of its
 * own term. */
static bool has_log_of_leader(const struct replica *r, const struct peer *p,
                              const struct peer_message *m)
{
    const struct peer_rpc_sleep *request = &m->rpc.sleep;
    return r->role == REPLICA_FOLLOWER && r->term == request->term &&
           r->leader == m->from_replica_id && r->leader_node == p->id.node_id &&
           guard_last_index(&r->guard) == request->last_index &&
           guard_term_at(&r->guard, request->last_index) == request->term;
}

/* Returns whether the follower can sleep. */
static bool prepare_to_follow(struct replica *r, const struct peer *p, const struct peer_message *m)
{
    sleep_end(r);
    if (!is_at_rest(r) || !has_log_of_leader(r, p, m)) return false;
    if (!log_is_settled(r)) replica_commit_whole_log(r);
    return is_idle(r) && host_is_healthy(r->host) && p->is_up;
}

static void on_sleep(struct host *h, struct replica *r, struct peer *p,
                     const struct peer_message *m)
{
    struct peer_message response = { .raft_group = m->raft_group,
                                     .from_replica_id = m->to_replica_id,
                                     .to_replica_id = m->from_replica_id,
                                     .rpc.kind = PEER_RPC_WAKE };
    if (r != NULL && prepare_to_follow(r, p, m)) {
        begin(r, SLEEP_FOLLOWING);
        partner_add(r, p, m->from_replica_id, PARTNER_ASLEEP);
        r->timeout_is_due = false;
        host_rearm(h, r);
        response.rpc =
            (struct peer_rpc){ .kind = PEER_RPC_ASLEEP, .asleep.round = m->rpc.sleep.round };
    }
    pulse_notify(h, p, &response);
}

void sleep_on_notice(struct host *h, struct peer *p, const struct peer_message *m)
{
    struct replica *r = host_find(h, m->raft_group, m->to_replica_id);
    if (m->rpc.kind == PEER_RPC_SLEEP) {
        on_sleep(h, r, p, m);
        return;
    }
    struct sleep_partner *partner = r != NULL ? partner_on(r, p, m->from_replica_id) : NULL;
    if (partner == NULL) return;
    if (m->rpc.kind == PEER_RPC_WAKE) {
        /* A follower's WAKE may be older than the leader's last SLEEP, so a leader always responds. */
        if (r->sleep.state == SLEEP_FOLLOWING) partner->state = PARTNER_AWAKE;
        sleep_end(r);
    } else if (partner->state == PARTNER_ASKED && m->rpc.asleep.round == r->sleep.round) {
        partner->state = PARTNER_ASLEEP;
    }
}

/* ---- 4: waking ---- */

/* Turns the pulses into the responses that they stood for. */
static void resume_leading(struct replica *r)
{
    uint64_t now_ms = env_now_ms(r->host->env), silence_ms = silence_max_ms(r->host);
    size_t heard = 1;
    for (size_t i = 0; i < r->sleep.partners_n; i++) {
        const struct sleep_partner *partner = &r->sleep.partners[i];
        const struct pulse *pulse = &partner->peer->pulse;
        struct contact *contact = replica_contact(r, partner->replica_id);
        heard += partner->state == PARTNER_ASKED;
        if (partner->state != PARTNER_ASLEEP) continue;
        if (contact != NULL && contact->at_ms < pulse->said_ms) contact->at_ms = pulse->said_ms;
        sync_on_pulse(r, partner->replica_id, pulse->heard_ms);
        heard += now_ms - pulse->heard_ms < silence_ms;
    }
    if (!replica_is_leader(r)) return;
    /* The silence so far counts towards the quorum check. */
    if (heard <= (r->sleep.partners_n + 1u) / 2 && now_ms > silence_ms)
        guard_restart_timer(&r->guard, now_ms - silence_ms);
    host_tick_for(r->host, r, true);
}

static void resume_following(struct replica *r)
{
    uint64_t heard_ms = r->sleep.partners[0].peer->pulse.heard_ms;
    guard_restart_timer(&r->guard, heard_ms > r->sleep.since_ms ? heard_ms : r->sleep.since_ms);
}

void sleep_end(struct replica *r)
{
    struct sleep *s = &r->sleep;
    if (s->state == SLEEP_AWAKE) return;
    if (s->state == SLEEP_LEADING)
        resume_leading(r);
    else
        resume_following(r);
    /* A write that overtakes the confirmations says nothing about the followers. */
    if (awaits_confirmation(r) && guard_last_index(&r->guard) == s->ticked_index)
        s->retry_ticks = RETRY_TICKS;
    if (env_now_ms(r->host->env) - s->since_ms > r->host->options.tick_ms) s->busy_ticks = 0;
    for (const struct sleep_partner *at = s->partners; at < s->partners + s->partners_n; at++) {
        if (at->state == PARTNER_OFFLINE) continue;
        at->peer->pulse.sleepers--;
        if (at->state == PARTNER_AWAKE) continue;
        notify(r, at, (struct peer_rpc){ .kind = PEER_RPC_WAKE });
    }
    s->state = SLEEP_AWAKE;
    s->partners_n = 0;
    r->host->asleep_n--;
    replica_mark_active(r);
    host_rearm(r->host, r);
}

void sleep_poll(struct replica *r)
{
    replica_mark_active(r);
    if (!replica_is_asleep(r)) return;
    if (!is_idle(r)) {
        sleep_end(r);
    } else if (r->sleep.state == SLEEP_LEADING) {
        /* A leadership check (confirm.c) wakes no replica, but it needs ticks for its timeout. */
        bool is_checking =
            !list_is_empty(&r->confirms.asking) || !list_is_empty(&r->confirms.waiting);
        host_tick_for(r->host, r, is_checking || awaits_confirmation(r));
    }
}

static bool sleeps_with(const struct replica *r, const struct peer *p)
{
    for (size_t i = 0; i < r->sleep.partners_n; i++) {
        const struct sleep_partner *partner = &r->sleep.partners[i];
        if (partner->peer == p && (p->is_up || partner->state != PARTNER_OFFLINE)) return true;
    }
    return false;
}

void sleep_end_with(struct host *h, const struct peer *p)
{
    if (!p->is_up && p->pulse.sleepers == 0) return;
    for (struct replica *r = h->replicas; r != NULL && h->asleep_n > 0; r = r->hh.next)
        if (sleeps_with(r, p)) sleep_end(r);
}

/* ---- 3: the host's tick ---- */

/* Time during which this process itself stalled does not count. */
static bool is_silent(const struct host *h, const struct peer *p)
{
    const struct pulse *pulse = &p->pulse;
    uint64_t since_ms = pulse->heard_ms > pulse->expected_ms ? pulse->heard_ms : pulse->expected_ms;
    if (h->awake_ms > since_ms) since_ms = h->awake_ms;
    return env_now_ms(h->env) - since_ms >= silence_max_ms(h) + lag_process_grace_ms(h, p);
}

void sleep_on_tick(struct host *h)
{
    for (struct peer *p = h->peers; p != NULL; p = p->hh.next) {
        if (p->pulse.sleepers > 0 && is_silent(h, p)) sleep_end_with(h, p);
        if (p->pulse.sleepers == 0) continue;
        p->pulse.is_due = true;
        host_turn_wanted(h);
    }
    /* Any replica may be the one whose checkpoint is due (has_its_turn in checkpoint.c). */
    bool wants_checkpoint = h->checkpoints == 0 && (h->unsaved.bytes >= h->unsaved_max.bytes ||
                                                    h->unsaved.entries >= h->unsaved_max.entries);
    if (host_is_healthy(h) && !wants_checkpoint) return;
    for (struct replica *r = h->replicas; r != NULL && h->asleep_n > 0; r = r->hh.next) {
        if (!host_is_healthy(h))
            sleep_end(r);
        else if (replica_is_asleep(r))
            replica_wake(r);
    }
}
