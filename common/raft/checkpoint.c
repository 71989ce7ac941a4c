/* X moves                                                    and when it fails
 * 1 begin           the machine writes its state at applied   it cannot: again in RETRY_MS, not at
 * 2 on_state        X = what it answered; its offset is       once: trying makes no room
 *                   known, or read
 * 3 on_log          index, state and meta durable, segments   no room: likewise; the state file goes
 *                   unlinked
 * 4 checkpoint_trim libraft hears that they are gone (RAFT_SNAPSHOT), once its own commit index,
 *                   which begins anew at every start, has come so far
 *
 * Kept behind X: the window's entries (a follower needs the overlap), what somebody copies, the log
 * start's segment, what a deposed leader still needs, and a closing entry, so that every later leader
 * meets it. On a quiet log, padding.c moves records out of the overlap. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/health.h"
#include "common/raft/replica_private.h"

enum { OVERLAP = REPLICA_OVERLAP_ENTRIES };
enum { RETRY_MS = 1000, QUIET_MS = 60000, LISTED_MS = 30000 };
/* A leader whose followers sync faster is ahead of its disk for as long as anybody writes: after so long its
 * writers wait for one sync. Not for one that is late: then it hands over (host_watch.c). */
enum { STARVES_MS = 7000 };
/* A start gives libraft 40 bytes for each entry above X, on the loop, and applies it again: 5 MiB. */
enum { DUE_ENTRIES = 1 << 17 };
/* And it reads them: after a kill of all that a process hosts, before it serves. No state is larger. */
#define DUE_BYTES MIB(64)
/* See is_worth_last_checkpoint. Replaying an entry costs about as much as reading 1 KiB. */
enum { LAST_UNCONDITIONAL = 64, LAST_STEP_BYTES = 16 << 10, ENTRY_COST_BYTES = 1 << 10 };

static void on_state(struct state_checkpoint *op, enum status result);
static void on_read(struct rlog_read *op, enum status result);
static void on_log(struct rlog_checkpoint_op *op, enum status result);

void replica_checkpoint(struct replica *r, uint64_t log_start_offset)
{
    r->checkpoint.is_wanted = true;
    if (log_start_offset > r->checkpoint.log_start_offset)
        r->checkpoint.log_start_offset = log_start_offset;
    replica_wake(r);
}

/* ---- 1 ---- */

static uint64_t index_max(const struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    uint64_t index = r->applied_index < log.durable_index ? r->applied_index : log.durable_index;
    /* what goes is told to libraft, whose own commit index begins anew at every start */
    if (index > r->raft.commit_index) index = r->raft.commit_index;
    if (r->closing_index != 0 && index >= r->closing_index) index = r->closing_index - 1;
    return index;
}

static uint64_t drop_below(struct replica *r, uint64_t x);
static void log_begin(struct replica *r, uint64_t index, uint64_t offset);

/* X stands there already. Its state file is the one that meta names: it must not be written again. But
 * somebody may have copied what can go now. */
static void begin_again(struct replica *r, const struct rlog_checkpoint *x)
{
    struct checkpoint *c = &r->checkpoint;
    if (drop_below(r, x->index) == 0) return;
    c->is_running = true;
    r->host->checkpoints++;
    replica_child_begin(r);
    snprintf(c->state.state_name, sizeof c->state.state_name, "%s", rlog_state_name(r->log));
    log_begin(r, x->index, x->offset);
}

static void begin(struct replica *r)
{
    struct checkpoint *c = &r->checkpoint;
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    if (r->applied_index > index_max(r))
        return; /* a leader applies before its own disk has it: X must be durable here */
    c->is_wanted = false;
    checkpoint_forget_applied(r);
    if (r->applied_index <= log.checkpoint.index) {
        begin_again(r, &log.checkpoint);
        return;
    }
    c->is_running = true;
    r->host->checkpoints++;
    c->asked_index = r->applied_index;
    c->asked_offset = r->applied_offset;
    c->state = (struct state_checkpoint){ .folder = r->spec.folder,
                                          .index = r->applied_index,
                                          .cb = on_state };
    replica_child_begin(r);
    if (r->spec.machine->checkpoint == NULL)
        on_state(&c->state, STATUS_OK);
    else
        r->spec.machine->checkpoint(r->spec.machine_arg, &c->state);
}

static void finish(struct replica *r)
{
    r->checkpoint.is_running = false;
    r->host->checkpoints--;
    replica_child_end(r);
}

static void forget_work(struct env_job *job)
{
    const struct checkpoint *c = CONTAINER_OF(job, struct checkpoint, forgetting);
    char path[512];
    snprintf(path, sizeof path, "%s/%s", c->state.folder, c->state.state_name);
    (void)env_path_unlink(job->env, path); /* else the next start does it */
}

static void on_forgotten(struct env_job *job)
{
    struct checkpoint *c = CONTAINER_OF(job, struct checkpoint, forgetting);
    finish(CONTAINER_OF(c, struct replica, checkpoint));
}

/* The state file that was written for it, or some of it, would take the room that it waits for. */
static void later_again(struct replica *r)
{
    struct checkpoint *c = &r->checkpoint;
    c->is_wanted = true;
    c->rests_until_ms = env_now_ms(r->host->env) + RETRY_MS;
    bool is_named = r->log == NULL || strcmp(c->state.state_name, rlog_state_name(r->log)) == 0;
    if (c->state.state_name[0] == '\0' || is_named)
        finish(r);
    else
        env_spawn(r->host->env, &c->forgetting, ENV_JOB_OTHER, forget_work, on_forgotten);
}

/* Nothing is deleted without a checkpoint. Call it before later_again: the first failure is logged,
 * and one that repeats is listed in the status. */
static void note_failure(const struct replica *r, enum status result)
{
    struct host *h = r->host;
    uint64_t last_ms = r->checkpoint.rests_until_ms, now_ms = env_now_ms(h->env);
    struct err cause;
    if (result != STATUS_DENIED && result != STATUS_DISK_FULL && result != STATUS_IO) return;
    env_failure_explain(h->env, result, r->spec.folder, &cause);
    if (last_ms != 0 && now_ms < last_ms + QUIET_MS) {
        h->failed_checkpoint.raft_group = r->key.raft_group;
        h->failed_checkpoint.until_ms = now_ms + LISTED_MS;
        h->failed_checkpoint.result = result;
        err_set(&h->failed_checkpoint.why, "checkpoint failed: %s", cause.text);
    } else if (result != STATUS_DISK_FULL) { /* a full disk is logged elsewhere */
        TRACE_WARN(h->env->trace,
                   "checkpoint failed, old segments stay until it succeeds replica=%s error=\"%s\"",
                   r->name, cause.text);
    }
}

enum status host_checkpoint_failure(const struct host *h, struct err *why)
{
    if (env_now_ms(h->env) >= h->failed_checkpoint.until_ms) return STATUS_OK;
    *why = h->failed_checkpoint.why;
    return h->failed_checkpoint.result;
}

void checkpoint_forget_applied(struct replica *r)
{
    r->host->unsaved.bytes -= r->unsaved.bytes;
    r->host->unsaved.entries -= r->unsaved.entries;
    r->unsaved = (struct unsaved){ 0 };
}

/* All replicas here have too much together: it is the turn of one that has as much as most, and one at a
 * time, for others want the disk. */
static bool has_its_turn(const struct replica *r)
{
    const struct host *h = r->host;
    const struct unsaved *all = &h->unsaved, *max = &h->unsaved_max;
    return h->checkpoints == 0 &&
           ((all->bytes >= max->bytes && r->unsaved.bytes >= all->bytes / h->replicas_n) ||
            (all->entries >= max->entries && r->unsaved.entries >= all->entries / h->replicas_n));
}

static bool is_due(const struct replica *r)
{
    uint64_t bytes = r->spec.options.segment_bytes;
    if (bytes == 0) bytes = r->host->shard.segment_bytes;
    /* Small segments must not make a replica write more state than log. */
    if (bytes < r->checkpoint.state.size_bytes) bytes = r->checkpoint.state.size_bytes;
    return r->unsaved.bytes >= (bytes < DUE_BYTES ? bytes : DUE_BYTES) ||
           r->unsaved.entries >= DUE_ENTRIES || has_its_turn(r);
}

void checkpoint_poll(struct replica *r)
{
    struct checkpoint *c = &r->checkpoint;
    lease_end_finished(r);
    padding_poll(r);
    if (c->is_running || r->closing != NULL || (!c->is_wanted && !is_due(r))) {
        c->starves_from_ms = 0;
        return;
    }
    if (r->applied_index <= rlog_durable_index(r->log))
        c->starves_from_ms = 0;
    else if (c->starves_from_ms == 0)
        c->starves_from_ms = env_now_ms(r->host->env) + STARVES_MS;
    if (env_now_ms(r->host->env) >= c->rests_until_ms) begin(r); /* heartbeats bring us back */
}

bool checkpoint_starves(const struct replica *r)
{
    return r->checkpoint.starves_from_ms != 0 &&
           env_now_ms(r->host->env) >= r->checkpoint.starves_from_ms;
}

/* The last checkpoint only shortens the next start, and takes up to six syncs. When many replicas
 * stop together, each further one must therefore have more to replay than the one before. With the
 * host's bound on unsaved entries, fewer than 2,200 qualify however many there are. */
static bool is_worth_last_checkpoint(const struct replica *r)
{
    uint64_t running = r->host->checkpoints;
    uint64_t replay_bytes = r->unsaved.bytes + r->unsaved.entries * ENTRY_COST_BYTES;
    return running < LAST_UNCONDITIONAL ||
           replay_bytes > (running - LAST_UNCONDITIONAL + 1) * LAST_STEP_BYTES;
}

bool checkpoint_last(struct replica *r)
{
    struct checkpoint *c = &r->checkpoint;
    if (c->is_running) return true;
    if (!r->raft_is_up || c->was_last) return false;
    c->was_last = true;
    if (is_worth_last_checkpoint(r)) begin(r);
    return c->is_running;
}

/* ---- 2 ---- */

static void read_begin(struct replica *r, uint64_t index)
{
    struct checkpoint *c = &r->checkpoint;
    struct rlog_read op = { .from_index = index, .to_index = index, .bytes_max = 1, .cb = on_read };
    c->read = replica_read_new(r, &op);
    if (rlog_read_start(r->log, &c->read->op)) on_read(&c->read->op, STATUS_OK);
}

static void on_state(struct state_checkpoint *op, enum status result)
{
    struct checkpoint *c = CONTAINER_OF(op, struct checkpoint, state);
    struct replica *r = CONTAINER_OF(c, struct replica, checkpoint);
    if (result != STATUS_OK || r->log == NULL || r->stopped_why != STATUS_OK) {
        note_failure(r, result);
        later_again(r);
        return;
    }
    ASSERT(op->index <= c->asked_index);
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    uint64_t most = index_max(r), index = op->index;
    if (op->state_name[0] == '\0' && index > most)
        index = most; /* without a state file any X below will do */
    if (index > most || index < log.checkpoint.index) {
        later_again(r); /* the state file is of an X that cannot be */
        return;
    }
    if (index == log.checkpoint.index)
        log_begin(r, index, log.checkpoint.offset);
    else if (index == c->asked_index)
        log_begin(r, index, c->asked_offset);
    else
        read_begin(r, index);
}

static void on_read(struct rlog_read *op, enum status result)
{
    struct replica *r = CONTAINER_OF(op, struct replica_read, op)->replica;
    bool is_there = result == STATUS_OK && op->n == 1;
    uint64_t index = op->from_index;
    uint64_t offset = is_there ? entry_offset_end(&op->entries[0]) : 0;
    replica_read_free(&r->checkpoint.read);
    if (is_there && r->log != NULL)
        log_begin(r, index, offset);
    else
        later_again(r);
}

/* ---- 3 ---- */

/* Segments wholly below it may go, all of them at once: the next checkpoint is long in coming where nobody
 * writes, as on a low disk. 0 = none. */
static uint64_t drop_below(struct replica *r, uint64_t x)
{
    if (x <= r->raft.trail.snapshot.index) return 0; /* libraft could not be told of it */
    uint64_t keep = x > OVERLAP ? x - OVERLAP : 0;
    uint64_t pin = lease_pin(r);
    if (pin < keep) keep = pin;
    size_t n;
    struct rlog_segment_facts *segments = rlog_all_segments(r->log, &n);
    uint64_t below = 0;
    for (size_t i = 0; i + 1 < n && segments[i].last_index < keep &&
                       segments[i].offset_end <= r->checkpoint.log_start_offset;
         i++)
        below = segments[i].last_index + 1;
    free(segments);
    if (below == 0 || !proposals_predecessor_needs_log(r)) return below;
    /* Nothing goes yet, because libraft can be told only once for each X. */
    r->checkpoint.is_wanted = true;
    r->checkpoint.rests_until_ms = env_now_ms(r->host->env) + RETRY_MS;
    return 0;
}

static void log_begin(struct replica *r, uint64_t index, uint64_t offset)
{
    struct checkpoint *c = &r->checkpoint;
    const struct rlog_configuration *rc = replica_configuration_at(r, index);
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    if (rc == NULL || index < 2) {
        finish(r);
        return;
    }
    if (c->log_start_offset < log.checkpoint.log_start_offset)
        c->log_start_offset = log.checkpoint.log_start_offset;
    c->log = (struct rlog_checkpoint_op){
        .to = { .index = index,
                .term = rlog_term(r->log, index),
                .offset = offset,
                .log_start_offset = c->log_start_offset < offset ? c->log_start_offset : offset,
                .configuration_index = rc->index },
        .drop_below_index = drop_below(r, index),
        .cb = on_log,
    };
    memcpy(c->log.state_name, c->state.state_name, sizeof c->log.state_name);
    rlog_checkpoint_start(r->log, &c->log);
}

static void on_log(struct rlog_checkpoint_op *op, enum status result)
{
    struct checkpoint *c = CONTAINER_OF(op, struct checkpoint, log);
    struct replica *r = CONTAINER_OF(c, struct replica, checkpoint);
    if (result != STATUS_OK) {
        note_failure(r, result);
        later_again(r);
        return;
    }
    if (r->host->failed_checkpoint.raft_group == r->key.raft_group)
        r->host->failed_checkpoint.until_ms = 0;
    r->trim_is_due = true;
    finish(r);
}

/* ---- 4 ---- */

/* The entry that libraft's snapshot would stand for; 0: none can now. */
static uint64_t trim_index(const struct replica *r)
{
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    uint64_t index = log.checkpoint.index;
    if (index > r->raft.commit_index) index = r->raft.commit_index;
    if (index > r->raft.last_stored) index = r->raft.last_stored;
    if (index <= r->raft.trail.snapshot.index) return 0;
    const struct rlog_configuration *rc = replica_configuration_at(r, index);
    return rc == NULL || rc->index > r->raft.configuration_committed_index ? 0 : index;
}

uint64_t checkpoint_base_max(const struct replica *r)
{
    uint64_t index = trim_index(r);
    return index > OVERLAP ? index - OVERLAP : 0;
}

/* Where the log will begin. Libraft can be told once for each X: so of what is being dropped at this X, too. */
static uint64_t base_to_come(const struct replica *r, const struct rlog_facts *log)
{
    const struct rlog_checkpoint_op *op = &r->checkpoint.log;
    uint64_t base = compaction_base(r) > log->base_index ? compaction_base(r) : log->base_index;
    bool drops = r->checkpoint.is_running && op->to.index == log->checkpoint.index;
    return drops && op->drop_below_index > base ? op->drop_below_index - 1 : base;
}

bool checkpoint_trim(struct replica *r)
{
    if (!r->trim_is_due) return false;
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    uint64_t base = base_to_come(r, &log);
    if (base < guard_base_min(log.last_index)) base = guard_base_min(log.last_index);
    if (base <= r->raft.trail.offset) {
        r->trim_is_due = false;
        return false;
    }
    uint64_t index = trim_index(r);
    if (index < base + OVERLAP) return false; /* once libraft's own commit has come so far */
    const struct rlog_configuration *rc = replica_configuration_at(r, index);
    r->trim_is_due = false;
    struct guard_trim t = { .index = index,
                            .base = base,
                            .configuration_index = rc->index,
                            .configuration = buf_slice(rc->bytes) };
    if (guard_trim(&r->guard, env_now_ms(r->host->env), &t, &r->update) == GUARD_STEPPED)
        replica_effects(r);
    return true;
}

void checkpoint_dispose(struct replica *r)
{
    r->checkpoint.is_running = false;
}
