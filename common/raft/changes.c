/* Membership, one member and one change at a time.
 * 1 replica_change_start   queued                       answered in its turn, never from inside
 * 2 changes_step           checked, encoded, submitted  not leading, not allowed: refused
 * 3 (replica.c)            every replica confirms it to libraft when it commits
 * 4 changes_applied        answered                     leadership lost: the outcome is unknown */
#include <inttypes.h>

#include "common/base/assert.h"
#include "common/raft/replica_private.h"
#include "proto/internal_batch.h"

/* A stand-by may be promoted when what it misses fits the window: a vote of it is worth something at
 * once, and the raft group does not stand still until it caught up. Of what is committed: beyond that, under
 * load, nobody ever has all. */
enum { PROMOTE_LAG_ENTRIES = LIMIT_INFLIGHT_ENTRIES };

void replica_change_start(struct replica *r, struct replica_change *c)
{
    list_init(&c->node);
    c->err.text[0] = '\0';
    list_push_back(&r->changes, &c->node);
    replica_wake(r);
}

static void end_first(struct replica *r, enum status result)
{
    struct replica_change *c = LIST_ENTRY(list_pop_front(&r->changes), struct replica_change, node);
    r->change_is_running = false;
    c->cb(c, result);
}

static enum status promotion_check(const struct replica *r, struct replica_change *c)
{
    uint64_t match = guard_match(&r->guard, c->member.replica_id);
    if (match + PROMOTE_LAG_ENTRIES >= r->commit_index && match >= r->confirmed_index)
        return STATUS_OK; /* and it knows that it is a member: else it could not vote yet */
    err_set(&c->err,
            "standby replica %" PRIu64 " has not caught up: it has entries up to "
            "%" PRIu64 " of %" PRIu64,
            c->member.replica_id, match, r->commit_index);
    return STATUS_BUSY;
}

static enum status change_check(const struct replica *r, struct replica_change *c,
                                struct configuration *to)
{
    if (!replica_is_leader(r)) return STATUS_NOT_LEADER;
    if (!r->serving) return STATUS_BUSY;
    if (!list_is_empty(&r->transfers) || r->closing != NULL ||
        r->raft.configuration_uncommitted_index != 0)
        return STATUS_BUSY;
    enum status s = configuration_step(replica_configuration(r), c->kind, &c->member, to, &c->err);
    if (s != STATUS_OK) return s;
    if (c->member.replica_id == r->key.replica_id) {
        err_set(&c->err, "replica %" PRIu64 " is the leader: transfer its leadership first",
                c->member.replica_id);
        return STATUS_INVALID; /* its successor would have to wait out an election */
    }
    return c->kind == CHANGE_PROMOTE ? promotion_check(r, c) : STATUS_OK;
}

static bool submit(struct replica *r, struct replica_change *c, const struct configuration *to)
{
    struct account *account = r->host->options.account;
    int64_t now_ms = env_wall_ms(r->host->env);
    struct buf *members = configuration_encode(to, account);
    struct buf *bytes =
        internal_batch_new(account, INTERNAL_CONFIGURATION, buf_slice(members), now_ms);
    r->submitting =
        replica_stamp(r, ENTRY_CONFIGURATION, (struct piece){ bytes, buf_slice(bytes) }, 0);
    c->index = r->submitting.index;
    c->term = r->submitting.term;
    bool stepped = replica_submit(r, RAFT_CHANGE, buf_slice(members));
    buf_unref(bytes);
    buf_unref(members);
    return stepped;
}

bool changes_step(struct replica *r)
{
    struct configuration to;
    if (list_is_empty(&r->changes) || r->change_is_running) return false;
    struct replica_change *c = LIST_ENTRY(r->changes.next, struct replica_change, node);
    enum status s = change_check(r, c, &to);
    if (s == STATUS_OK && !submit(r, c, &to)) s = STATUS_BUSY;
    if (s == STATUS_OK)
        r->change_is_running = true;
    else
        end_first(r, s);
    return true;
}

void changes_applied(struct replica *r)
{
    if (!r->change_is_running) return;
    struct replica_change *c = LIST_ENTRY(r->changes.next, struct replica_change, node);
    if (c->index > r->applied_index) return;
    bool is_ours = rlog_term(r->log, c->index) == c->term;
    end_first(r, is_ours ? STATUS_OK : STATUS_LEADERSHIP_LOST);
}

void changes_end(struct replica *r, enum status why)
{
    while (!list_is_empty(&r->changes)) end_first(r, why);
}
