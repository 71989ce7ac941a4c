/* Entries of this leader that wait for their commit.
 * 1 replica_propose     stamp, step, append        refused: nothing happened
 * 2 (durable on a majority, committed, applied)    leadership lost: the outcome is unknown
 * 3 proposals_applied   the entry there is ours    another term stands there: as lost */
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

/* An entry at its index is not enough: a newer leader may have put its own there. */
void proposals_applied(struct replica *r)
{
    while (!list_is_empty(&r->proposals)) {
        struct proposal *p = LIST_ENTRY(r->proposals.next, struct proposal, node);
        if (p->index > r->applied_index) return;
        list_remove(&p->node);
        bool is_ours = rlog_term(r->log, p->index) == p->term;
        p->cb(p, is_ours ? STATUS_OK : STATUS_LEADERSHIP_LOST);
    }
}

void proposals_end(struct replica *r, enum status why)
{
    for (struct list *node; (node = list_pop_front(&r->proposals)) != NULL;) {
        struct proposal *p = LIST_ENTRY(node, struct proposal, node);
        p->cb(p, why);
    }
}
