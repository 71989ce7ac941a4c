/* Compaction of a replica's log, asked for by the state machine's owner. What is written anew leaves the
 * raft log, as what retention drops does; the records stay where readers find them.
 *                                                      and when it fails
 * 1 replica_compact_start  how far; libraft is to hear  -
 *                          that it is gone
 * 2 checkpoint_trim        it hears it, while all of it not now: CANCELED
 *                          is still there
 * 3 compaction_run         the log does it              no room, damage: as rlog_compaction says
 * 4 may_replace            before each new file:        a copy holds the log: CANCELED
 *                          nobody copies the log
 * In this order no follower is ever promised an entry that only a compacted segment could give. */
#include "common/base/assert.h"
#include "common/raft/replica_private.h"

/* A follower that is away for longer needs a snapshot; by then it is usually being replaced. The
 * minimum covers a new leader that has not heard from its followers yet. */
enum { FOLLOWER_WAIT_MIN_MS = 5000, FOLLOWER_WAIT_MAX_MS = 10 * 60 * 1000 };

static bool may_replace(struct rlog_compaction *op);
static void on_replaced(struct rlog_compaction *op);
static void on_compacted(struct rlog_compaction *op, enum status result);

/* ---- how far ---- */

static uint64_t heard_ms(const struct replica *r, uint64_t replica_id)
{
    const struct contact *contact = replica_contact(r, replica_id);
    return contact != NULL ? contact->at_ms : r->leads_since_ms;
}

/* A follower that was away for a moment goes on where it was: a leader keeps the entries that it lacks.
 * One whose entries have left already has to copy, however well it answers; a new leader knows no match at first. */
static uint64_t followers_need(const struct replica *r, uint64_t wait_ms)
{
    if (wait_ms < FOLLOWER_WAIT_MIN_MS) wait_ms = FOLLOWER_WAIT_MIN_MS;
    if (wait_ms > FOLLOWER_WAIT_MAX_MS) wait_ms = FOLLOWER_WAIT_MAX_MS;
    uint64_t need = UINT64_MAX, now_ms = env_now_ms(r->host->env);
    const struct configuration *c = replica_configuration(r);
    for (size_t i = 0; i < c->n && replica_is_leader(r); i++) {
        uint64_t id = c->members[i].replica_id, match = guard_match(&r->guard, id);
        uint64_t since_ms = match < r->raft.trail.offset ? r->leads_since_ms : heard_ms(r, id);
        bool is_waited_for = now_ms - since_ms < wait_ms;
        if (id != r->key.replica_id && is_waited_for && match < need) need = match;
    }
    return need;
}

uint64_t replica_compact_below(const struct replica *r, uint64_t follower_wait_ms)
{
    struct rlog_facts log;
    if (r->log == NULL || !r->raft_is_up || r->reopen != REOPEN_NOT || r->compaction != NULL ||
        lease_holds(r) || proposals_predecessor_needs_log(r))
        return 0;
    rlog_facts(r->log, &log);
    uint64_t base = checkpoint_base_max(r), need = followers_need(r, follower_wait_ms);
    if (base >= need) base = need > 0 ? need - 1 : 0;
    if (base < r->raft.trail.offset) base = r->raft.trail.offset; /* told already */
    return (base > log.base_index ? base : log.base_index) + 1;
}

/* ---- 1 to 3 ---- */

void replica_compact_start(struct replica *r, struct replica_compaction *c)
{
    ASSERT(r->compaction == NULL);
    ASSERT(c->log.below_index > 0);
    c->replica = r;
    c->is_running = false;
    c->log.may_replace = may_replace;
    c->log.on_replaced = on_replaced;
    c->log.cb = on_compacted;
    r->compaction = c;
    r->trim_is_due = true;
    replica_child_begin(r);
    replica_wake(r);
}

uint64_t compaction_base(const struct replica *r)
{
    return r->compaction != NULL ? r->compaction->log.below_index - 1 : 0;
}

static void end(struct replica *r, enum status result)
{
    struct replica_compaction *c = r->compaction;
    r->compaction = NULL;
    c->cb(c, result);
    replica_child_end(r);
}

void compaction_run(struct replica *r)
{
    struct replica_compaction *c = r->compaction;
    if (c == NULL || c->is_running || !replica_can_step(r)) return;
    if (compaction_base(r) > r->raft.trail.offset) {
        end(r, STATUS_CANCELED);
        return;
    }
    c->is_running = true;
    rlog_compact_start(r->log, &c->log);
}

void compaction_stop(struct replica *r)
{
    if (r->compaction == NULL) return;
    if (r->compaction->is_running)
        rlog_compact_stop(&r->compaction->log);
    else
        end(r, STATUS_CANCELED);
}

void replica_compact_stop(struct replica_compaction *c)
{
    if (c->is_running) rlog_compact_stop(&c->log);
}

/* ---- 4 ---- */

static struct replica_compaction *of(struct rlog_compaction *op)
{
    return CONTAINER_OF(op, struct replica_compaction, log);
}

static bool may_replace(struct rlog_compaction *op)
{
    return !lease_holds(of(op)->replica);
}

static void on_replaced(struct rlog_compaction *op)
{
    replica_wake(of(op)->replica);
}

static void on_compacted(struct rlog_compaction *op, enum status result)
{
    end(of(op)->replica, result);
}
