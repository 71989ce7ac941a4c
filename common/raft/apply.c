/* Committed entries into the state machine, in index order: from the log's memory, or read from its
 * disk in chunks (after a start, or when the machine is slow). A follower applies only what is
 * durable here too; a leader what is committed, which its own disk may still be writing. */
#include "common/base/assert.h"
#include "common/raft/commit_marks.h"
#include "common/raft/replica_private.h"

#define APPLY_CHUNK_BYTES MIB(1)
/* After a crash all replicas of a process apply anew, at one moment: so many of them read at a time. */
enum { APPLIERS_MAX = 16 };
enum { REST_MS = 100 };

static void on_read(struct rlog_read *op, enum status result);

static uint64_t apply_limit(const struct replica *r)
{
    bool runs_ahead = replica_is_leader(r) && (!checkpoint_starves(r) || r->host->is_sync_late);
    uint64_t held = runs_ahead ? rlog_last_index(r->log) : rlog_durable_index(r->log);
    return r->commit_index < held ? r->commit_index : held;
}

static void apply_one(struct replica *r, const struct entry *e)
{
    ASSERT(e->index == r->applied_index + 1);
    if (e->type == ENTRY_CLOSING && r->closing_index == 0) r->closing_index = e->index;
    r->spec.machine->apply(r->spec.machine_arg, e);
    r->applied_index = e->index;
    r->applied_offset = entry_offset_end(e);
    commit_marks_note(r, e);
    r->unsaved.bytes += e->length_bytes;
    r->unsaved.entries++;
    r->host->unsaved.bytes += e->length_bytes;
    r->host->unsaved.entries++;
    r->tally.entries_applied++;
}

/* Its next run looks again: when somebody is done, or with a heartbeat. */
static bool turn_waits(struct replica *r)
{
    struct host *h = r->host;
    if (h->appliers < APPLIERS_MAX) return false;
    if (!list_is_linked(&r->hungry)) list_push_back(&h->hungry, &r->hungry);
    return true;
}

static void turn_end(struct host *h)
{
    h->appliers--;
    for (uint32_t n = h->appliers; n < APPLIERS_MAX && !list_is_empty(&h->hungry); n++)
        replica_wake(LIST_ENTRY(list_pop_front(&h->hungry), struct replica, hungry));
}

static bool read_begin(struct replica *r, uint64_t to)
{
    struct rlog_read op = { .from_index = r->applied_index + 1,
                            .to_index = to,
                            .bytes_max = APPLY_CHUNK_BYTES,
                            .cb = on_read };
    r->apply_read = replica_read_new(r, &op);
    if (rlog_read_start(r->log, &r->apply_read->op)) return true;
    r->apply_is_reading = true;
    r->host->appliers++;
    replica_child_begin(r);
    return false;
}

static void apply_what_was_read(struct replica *r)
{
    const struct rlog_read *op = &r->apply_read->op;
    for (size_t i = 0; i < op->n; i++) apply_one(r, &op->entries[i]);
    replica_read_free(&r->apply_read);
}

static void on_read(struct rlog_read *op, enum status result)
{
    struct replica *r = CONTAINER_OF(op, struct replica_read, op)->replica;
    r->apply_is_reading = false;
    if (result == STATUS_IO)
        r->apply_rests_until_ms = env_now_ms(r->host->env) + REST_MS; /* heartbeats bring us back */
    else if (result != STATUS_OK)
        replica_fail(r, STATUS_FAULTY, "%s",
                     op->err.text[0] != '\0' ? op->err.text : status_text(result));
    if (result == STATUS_OK && r->reopen == REOPEN_NOT)
        apply_what_was_read(r);
    else
        replica_read_free(&r->apply_read);
    turn_end(r->host);
    replica_child_end(r); /* and replica_run goes on from here */
}

/* Entries up to `limit` that can be had now. */
static void apply_to(struct replica *r, uint64_t limit)
{
    while (r->applied_index < limit && !r->apply_is_reading) {
        struct entry e;
        enum status s = rlog_entry(r->log, r->applied_index + 1, &e);
        if (s == STATUS_OK)
            apply_one(r, &e);
        else if (s == STATUS_BUSY && turn_waits(r))
            return;
        else if (s == STATUS_BUSY && read_begin(r, limit))
            apply_what_was_read(r);
        else if (s != STATUS_BUSY)
            break;
    }
    ASSERT(r->applied_index == limit || r->apply_is_reading); /* the log holds what it says */
}

void apply_run(struct replica *r)
{
    uint64_t told = r->told_applied;
    uint64_t limit = apply_limit(r);
    if (env_now_ms(r->host->env) < r->apply_rests_until_ms) return;
    if (r->applied_index < limit) apply_to(r, limit);
    if (r->applied_index == told || r->reopen != REOPEN_NOT) return;
    r->told_applied = r->applied_index;
    rlog_release_to(r->log, r->applied_index);
    r->spec.machine->applied(r->spec.machine_arg, r->applied_index);
    changes_applied(r);
    proposals_settle(r);
}

void apply_dispose(struct replica *r)
{
    if (r->apply_is_reading) rlog_read_close(&r->apply_read->op);
}
