/* Entries of this leader that wait for their commit.
 *
 * 1. replica_propose stamps and appends the entry. If it refuses, nothing has happened.
 * 2. A majority syncs the entry, and this replica applies it.
 * 3. proposals_settle reports success, if the entry at that index is still this leader's.
 *
 * If leadership ends during step 2, the successor may or may not commit the entry. Most senders can
 * repeat their request safely, and are told at once that the outcome is unknown. A proposal with
 * awaits_outcome stays instead, until one of these happens:
 *
 * - This replica applies its index, or any entry of a later term. That decides it.
 * - A successor's AppendEntries shows that it is committed. That needs no step and no sync, so it
 *   also works while this replica's disk hangs.
 * - PROPOSAL_OUTCOME_WAIT_MS pass since a successor was heard, or the log closes after a fault. The
 *   outcome is then unknown.
 *
 * Until it hears a successor, the replica may be elected again and commit the entry, however long the
 * quorum was lost. Only the sender's own timeout ends that wait. A replica that is told to close waits
 * for at most PROPOSAL_OUTCOME_WAIT_MS. */
#include "common/base/assert.h"
#include "common/raft/replica_private.h"

static enum status may_propose(const struct replica *r, enum entry_type type)
{
    if (r->state == REPLICA_FULL) return STATUS_DISK_FULL;
    if (!replica_can_step(r) || r->reopen != REOPEN_NOT || !replica_is_leader(r))
        return STATUS_NOT_LEADER;
    if (!r->serving) return STATUS_NOT_READY;
    if (r->closing_index != 0 && type != ENTRY_BARRIER) return STATUS_DELETED;
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    bool is_busy = transfer_holds(r) || r->closing != NULL ||
                   log.last_index - r->commit_index >= LIMIT_UNCOMMITTED_ENTRIES;
    return is_busy ? STATUS_BUSY : STATUS_OK;
}

enum status replica_propose(struct replica *r, struct proposal *p)
{
    ASSERT(p->type != ENTRY_CONFIGURATION); /* replica_change_start */
    ASSERT(r->effects != EFFECTS_RUNNING);
    list_init(&p->node);
    enum status s = may_propose(r, p->type);
    if (s != STATUS_OK) return s;
    /* A leader serves only after it has applied an entry of its term, which settles all older ones. */
    ASSERT(list_is_empty(&r->proposals) ||
           LIST_ENTRY(r->proposals.next, struct proposal, node)->term == r->term);
    r->submitting = replica_stamp(r, p->type, p->piece, p->count);
    p->index = r->submitting.index;
    p->offset = r->submitting.offset;
    p->term = r->submitting.term;
    enum raft_entry_type type = p->type == ENTRY_BARRIER ? RAFT_BARRIER : RAFT_COMMAND;
    if (!replica_submit(r, type, SLICE_NULL)) return STATUS_BUSY;
    list_push_back(&r->proposals, &p->node);
    replica_wake(r);
    return STATUS_OK;
}

void proposal_forget(struct proposal *p)
{
    if (p->node.next != NULL) list_remove(&p->node);
}

static struct proposal *first_proposal(const struct replica *r)
{
    return list_is_empty(&r->proposals) ? NULL
                                        : LIST_ENTRY(r->proposals.next, struct proposal, node);
}

/* NOT_READY: it is not known yet. */
static enum status outcome_of(const struct replica *r, const struct proposal *p)
{
    if (p->awaits_outcome && p->term == r->proven.term && p->index <= r->proven.index)
        return STATUS_OK;
    enum status replaced = p->awaits_outcome ? STATUS_NOT_LEADER : STATUS_LEADERSHIP_LOST;
    if (p->index > r->applied_index) {
        /* Terms never fall along a log, so no entry of an older one can follow. */
        bool is_passed = p->term < r->term && rlog_term(r->log, r->applied_index) > p->term;
        return is_passed ? replaced : STATUS_NOT_READY;
    }
    /* An entry at its index is not enough: a newer leader may have put its own there. */
    uint32_t term = rlog_term(r->log, p->index);
    if (term == 0) return STATUS_LEADERSHIP_LOST; /* the log has been trimmed past it */
    return term == p->term ? STATUS_OK : replaced;
}

void proposals_settle(struct replica *r)
{
    for (struct proposal *p; (p = first_proposal(r)) != NULL;) {
        enum status outcome = outcome_of(r, p);
        if (outcome == STATUS_NOT_READY) return;
        list_remove(&p->node);
        p->cb(p, outcome);
    }
    env_timer_stop(r->host->env, &r->outcome_timer);
}

static void on_outcome_timeout(struct env_timer *t)
{
    struct replica *r = CONTAINER_OF(t, struct replica, outcome_timer);
    proposals_end(r, STATUS_LEADERSHIP_LOST);
    replica_wake(r);
}

static void await_outcomes(struct replica *r)
{
    if (!env_timer_is_running(&r->outcome_timer))
        env_timer_start(r->host->env, &r->outcome_timer, PROPOSAL_OUTCOME_WAIT_MS,
                        on_outcome_timeout);
}

/* Only this replica wrote entries of that term. A log that has one of them has all earlier ones too. */
void proposals_on_append(struct replica *r, const struct raft_append_entries *append)
{
    const struct proposal *p = first_proposal(r);
    if (p == NULL || append->term <= p->term) return;
    await_outcomes(r);
    if (append->prev_log_term != p->term) return;
    r->proven.term = p->term;
    r->proven.index = append->leader_commit < append->prev_log_index ? append->leader_commit
                                                                     : append->prev_log_index;
    replica_wake(r);
}

static void end_all(struct list *proposals, enum status why)
{
    for (struct list *node; (node = list_pop_front(proposals)) != NULL;) {
        struct proposal *p = LIST_ENTRY(node, struct proposal, node);
        p->cb(p, why);
    }
}

void proposals_deposed(struct replica *r)
{
    struct list repeatable; /* a callback may forget any other proposal */
    list_init(&repeatable);
    LIST_FOR_EACH_SAFE(node, &r->proposals)
    {
        if (LIST_ENTRY(node, struct proposal, node)->awaits_outcome) continue;
        list_remove(node);
        list_push_back(&repeatable, node);
    }
    end_all(&repeatable, STATUS_LEADERSHIP_LOST);
}

bool proposals_delay_close(struct replica *r)
{
    LIST_FOR_EACH(node, &r->proposals)
    {
        if (!LIST_ENTRY(node, struct proposal, node)->awaits_outcome) continue;
        await_outcomes(r);
        return true;
    }
    return false;
}

void proposals_end(struct replica *r, enum status why)
{
    env_timer_stop(r->host->env, &r->outcome_timer);
    end_all(&r->proposals, why);
}

static bool all_voters_have_this_term(const struct replica *r)
{
    const struct configuration *c = replica_configuration(r);
    for (const struct member *m = c->members; m < c->members + c->n; m++)
        if (m->role == MEMBER_VOTER && m->replica_id != r->key.replica_id &&
            guard_match(&r->guard, m->replica_id) < r->own_first)
            return false;
    return true;
}

/* A deposed leader learns the outcome of its last writes from the entries that follow them.
 * A snapshot would not tell it, and its producers would repeat those writes. A follower
 * keeps those entries too, because it may lead before the deposed leader is back. */
bool proposals_predecessor_needs_log(const struct replica *r)
{
    if (env_now_ms(r->host->env) >= r->predecessor_until_ms || r->host->is_disk_low) return false;
    return !replica_is_leader(r) || !all_voters_have_this_term(r);
}
