/* Leadership moves to another voter.
 * 1 replica_transfer_start   proposals are refused (transfer_holds), so that the log stands still
 * 2 transfer_step            the target has everything: RAFT_TRANSFER     behind: wait for its answers;
 *                                                                         not heard: proposals go on
 * 3 (we follow)              done                                         still leading after T: once
 *                                                                         more, then give up
 * At the timeout it is given up and this one serves on. Who was asked for by name (the preferred leader)
 * has an election timeout and any grace (lag.h) to catch up: writes wait meanwhile, for a wish. libraft sends its TimeoutNow once and at the
 * first acknowledgement, whatever is still missing: hence the wait. */
#include <inttypes.h>

#include "common/base/assert.h"
#include "common/raft/replica_private.h"

enum { TRIES = 2, SLOW_TRANSFER_TIMEOUTS = 4 };

static void on_timeout(struct env_timer *t);

static uint64_t patience_ms(const struct replica *r, const struct replica_transfer *t)
{
    if (t->to == 0) return t->timeout_ms;
    uint64_t catch_up_ms = r->host->options.election_timeout_ms + lag_voters_grace_ms(r);
    return t->timeout_ms < catch_up_ms ? t->timeout_ms : catch_up_ms;
}

void replica_transfer_start(struct replica *r, struct replica_transfer *t)
{
    list_init(&t->node);
    t->replica = r;
    t->tries = 0;
    t->chosen = 0;
    t->timer = (struct env_timer){ .cb = NULL };
    if (list_is_empty(&r->transfers)) r->transfer_is_sent = false;
    env_timer_start(r->host->env, &t->timer, patience_ms(r, t), on_timeout);
    list_push_back(&r->transfers, &t->node);
    replica_wake(r);
}

static void end(struct replica_transfer *t, enum status result)
{
    struct replica *r = t->replica;
    list_remove(&t->node);
    env_timer_stop(r->host->env, &t->timer);
    t->cb(t, result);
}

static void on_timeout(struct env_timer *timer)
{
    struct replica_transfer *t = CONTAINER_OF(timer, struct replica_transfer, timer);
    bool was_there = transfer_holds(t->replica);
    TRACE_INFO(t->replica->host->env->trace,
               "leadership transfer timed out, still the leader replica=%s", t->replica->name);
    end(t, was_there ? STATUS_TIMED_OUT : STATUS_UNREACHABLE);
}

void transfer_end(struct replica *r, enum status why)
{
    while (!list_is_empty(&r->transfers))
        end(LIST_ENTRY(r->transfers.next, struct replica_transfer, node), why);
}

bool transfer_holds(const struct replica *r)
{
    if (list_is_empty(&r->transfers)) return false;
    const struct replica_transfer *t = LIST_ENTRY(r->transfers.next, struct replica_transfer, node);
    return t->to == 0 || replica_has_heard(r, t->to);
}

static bool is_other_voter(const struct replica *r, uint64_t replica_id)
{
    const struct member *m = configuration_find(replica_configuration(r), replica_id);
    return m != NULL && m->role == MEMBER_VOTER && replica_id != r->key.replica_id;
}

static struct peer *peer_of(const struct replica *r, uint64_t replica_id)
{
    return peers_get(r->host, replica_node_of(r, replica_id));
}

/* How well a replica is suited to take over, from worst to best. */
enum fitness { FIT_NOT, FIT_UNHEARD, FIT_BEHIND, FIT_LOW_DISK, FIT_SLOW, FIT_FULLY };

static enum fitness fitness_of(const struct replica *r, uint64_t replica_id)
{
    if (!is_other_voter(r, replica_id) || replica_member_declines(r, replica_id) ||
        !peer_of(r, replica_id)->is_up)
        return FIT_NOT;
    if (!replica_has_heard(r, replica_id)) return FIT_UNHEARD;
    if (!sync_is_close(r, replica_id)) return FIT_BEHIND;
    if (!replica_hears_of_room(r, replica_id)) return FIT_LOW_DISK;
    return health_distrusts(peer_of(r, replica_id)) ? FIT_SLOW : FIT_FULLY;
}

/* Among caught-up voters, the one whose broker leads least is better, so that the leaderships of a
 * stopping broker are spread. Among voters that are behind, the one with the longer log is. */
static bool is_better_target(const struct replica *r, uint64_t a, uint64_t b)
{
    enum fitness of_a = fitness_of(r, a), of_b = fitness_of(r, b);
    if (of_a != of_b || of_a == FIT_NOT) return of_a > of_b;
    if (of_a <= FIT_BEHIND) return guard_match(&r->guard, a) > guard_match(&r->guard, b);
    return peer_of(r, a)->leaderships < peer_of(r, b)->leaderships;
}

/* 0: no other voter can take over. */
static uint64_t best_target(const struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    uint64_t best = 0;
    for (const struct member *m = c->members; m < c->members + c->n; m++)
        if (is_better_target(r, m->replica_id, best)) best = m->replica_id;
    return best;
}

/* The choice is kept until a fitter voter appears, so that each hand-over is counted once. */
static uint64_t choose_target(struct replica *r, struct replica_transfer *t)
{
    uint64_t best = best_target(r);
    if (best == 0) return 0;
    if (fitness_of(r, best) > fitness_of(r, t->chosen)) {
        t->chosen = best;
        peer_of(r, best)->leaderships++;
    }
    return t->chosen;
}

/* Uncommitted entries would be reported to their producers with an unknown outcome. Only a leader
 * whose own disk is stuck cannot wait for them. */
static bool waits_for_commit(const struct replica *r)
{
    return r->commit_index < guard_last_index(&r->guard) && !r->host->is_sync_late &&
           !r->host->is_disk_hung;
}

static bool send(struct replica *r, struct replica_transfer *t, uint64_t to)
{
    if (waits_for_commit(r)) return false;
    if (guard_match(&r->guard, to) != guard_last_index(&r->guard)) return false;
    if (guard_transfer(&r->guard, env_now_ms(r->host->env), to, &r->update) != GUARD_STEPPED)
        return false;
    r->transfer_is_sent = true;
    t->tries++;
    replica_effects(r);
    return true;
}

static bool refuse_others(struct replica *r)
{
    struct list *second = r->transfers.next->next;
    if (second == &r->transfers) return false;
    end(LIST_ENTRY(second, struct replica_transfer, node), STATUS_BUSY);
    return true;
}

bool transfer_step(struct replica *r)
{
    if (list_is_empty(&r->transfers)) return false;
    if (refuse_others(r)) return true;
    struct replica_transfer *t = LIST_ENTRY(r->transfers.next, struct replica_transfer, node);
    if (!replica_is_leader(r)) {
        end(t, t->tries > 0 ? STATUS_OK : STATUS_NOT_LEADER);
        return true;
    }
    uint64_t to = t->to != 0 ? t->to : choose_target(r, t);
    if (to == 0 || replica_member_declines(r, to)) {
        end(t, guard_is_sole_voter(&r->guard) ? STATUS_INVALID : STATUS_UNREACHABLE);
        return true;
    }
    if (r->transfer_is_sent && raft_transferee(&r->raft) != 0) return false; /* it is on its way */
    if (r->transfer_is_sent && t->tries == TRIES) {
        end(t, STATUS_TIMED_OUT);
        return true;
    }
    if (!is_other_voter(r, to)) {
        end(t, STATUS_INVALID);
        return true;
    }
    return r->serving && transfer_holds(r) && send(r, t, to);
}

static void on_left(struct replica_transfer *t, enum status result)
{
    CONTAINER_OF(t, struct replica, leaving)->is_leaving = false;
}

static bool leave_to(struct replica *r, const struct replica_transfer *t)
{
    if (r->is_leaving) return false;
    r->is_leaving = true;
    r->leaving = *t;
    if (t->cb == NULL) r->leaving.cb = on_left;
    replica_transfer_start(r, &r->leaving);
    return true;
}

bool replica_leave(struct replica *r, uint64_t timeout_ms,
                   void (*cb)(struct replica_transfer *t, enum status result))
{
    return leave_to(r, &(struct replica_transfer){ .timeout_ms = timeout_ms, .cb = cb });
}

void replica_step_aside(struct replica *r)
{
    uint64_t to = replica_is_leader(r) ? best_target(r) : 0;
    struct replica_transfer t = { .to = to, .timeout_ms = r->host->options.election_timeout_ms };
    if (to != 0 && replica_has_heard(r, to) && leave_to(r, &t)) peer_of(r, to)->leaderships++;
}

void transfer_to_room(struct replica *r)
{
    if (!r->host->is_disk_low || !replica_is_leader(r)) return;
    if (!r->spec.writes_little && !replica_majority_may_have_room(r)) return;
    uint64_t to = best_target(r);
    if (to != 0 && replica_hears_of_room(r, to)) replica_step_aside(r);
}

/* A transfer holds up writes, so it begins only if it is likely to succeed. It names no target,
 * because a leader that stalls has seldom heard one within the election timeout. */
bool transfer_to_healthy(struct replica *r)
{
    if (!list_is_empty(&r->transfers)) return true;
    uint64_t to = replica_is_leader(r) ? best_target(r) : 0;
    const struct contact *contact = to != 0 ? replica_contact(r, to) : NULL;
    if (contact == NULL || contact->is_disk_low || health_distrusts(peer_of(r, to))) return false;
    if (!member_sync_is_in_isr(replica_member_sync(r, to)) &&
        guard_match(&r->guard, to) < r->commit_index)
        return false;
    uint64_t timeout_ms = (uint64_t)SLOW_TRANSFER_TIMEOUTS * r->host->options.election_timeout_ms;
    return replica_leave(r, timeout_ms + lag_own_process_grace_ms(r->host), NULL);
}
