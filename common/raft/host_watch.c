/* A disk that hangs. A leader whose disk does not come back would lead for ever: its heartbeats need
 * no disk, and nobody else may be elected. The hard state's own sync is the pulse: it is never behind
 * data, so somebody else's load does not look like a hung disk.
 *
 * 1 on_watch (each second)   a sync for nothing but its duration, unless one runs
 * 2 5 s without an answer    every leadership here moves away
 * 3 30 s                     the process ends: what was promised may never be durable
 *
 * A sync of records that is late is said, and moves only leaders whose checkpoint waits for it.
 * A read that has not come back after 10 s moves the leadership of its log alone. A disk that is low moves
 * those that can be written to elsewhere. */
#include <inttypes.h>

#include "common/raft/host_private.h"
#include "common/raft/replica_private.h"
#include "common/storage/hard_state_ends.h"

enum { WATCH_MS = 1000, MOVE_AWAY_MS = 5000, END_MS = 30000, TRANSFER_MS = 3000 };
enum { READ_MS = 10000 }; /* well within the 30 s after which clients give a Fetch up */

static void on_watch(struct env_timer *t);

void host_watch_begin(struct host *h)
{
    env_timer_start_coarse(h->env, &h->watch_timer, WATCH_MS, on_watch);
}

/* A process that is short of CPU time is slow to begin and to end a sync, however fast its disk is.
 * A pause of the process says nothing about the disk, so it counts as little more than one tick. */
static uint64_t disk_age_ms(const struct host *h, uint64_t sync_age_us, uint64_t *watched_ms)
{
    uint64_t age_ms = sync_age_us / 1000, grace_ms = lag_own_process_grace_ms(h);
    if (age_ms > *watched_ms + (2 * WATCH_MS)) age_ms = *watched_ms + (2 * WATCH_MS);
    *watched_ms = age_ms;
    return age_ms > grace_ms ? age_ms - grace_ms : 0;
}

static void move_all_away(struct host *h)
{
    LIST_FOR_EACH(it, &h->leaders)
    replica_leave(LIST_ENTRY(it, struct replica, leading), TRANSFER_MS, NULL);
}

/* It may only wait for somebody else's data, and the others commit without this one: little moves. But no
 * record is durable here meanwhile, and nobody else would say why. */
static void look_at_records(struct host *h)
{
    uint64_t age_ms = disk_age_ms(h, rlog_sync_age_us(&h->shard), &h->log_sync_ms);
    if (age_ms > MOVE_AWAY_MS && !h->is_sync_late)
        TRACE_WARN(h->env->trace,
                   "log sync is slow, replicas on this node are falling behind directory=%s "
                   "running_ms=%" PRIu64,
                   h->options.data_folder, age_ms);
    h->is_sync_late = age_ms > MOVE_AWAY_MS;
    if (!h->is_sync_late) return;
    LIST_FOR_EACH(it, &h->leaders)
    {
        struct replica *r = LIST_ENTRY(it, struct replica, leading);
        if (checkpoint_starves(r)) replica_step_aside(r);
    }
}

/* A disk may write on while it tries one sector again and again. Readers come to the leader alone, and the
 * others have the same records. Not more often than every READ_MS: their disks may be no better. */
static void look_at_reads(struct replica *r)
{
    uint64_t now_ms = env_now_ms(r->host->env);
    uint64_t age_ms = replica_log(r) != NULL ? rlog_read_age_ms(r->log) : 0;
    if (age_ms <= READ_MS || now_ms - r->late_read_ms < READ_MS) return;
    r->late_read_ms = now_ms;
    TRACE_WARN(r->host->env->trace,
               "log read is slow, transferring leadership if another voter is available "
               "replica=%s directory=%s running_ms=%" PRIu64,
               r->name, r->spec.folder, age_ms);
    replica_step_aside(r);
}

/* An idle host does not visit its leaders, of which it may have thousands. */
static void look_at_leaders(struct host *h)
{
    if (h->shard.reads_n == 0 && !h->is_disk_low) return;
    LIST_FOR_EACH(it, &h->leaders)
    {
        look_at_reads(LIST_ENTRY(it, struct replica, leading));
        transfer_to_room(LIST_ENTRY(it, struct replica, leading));
    }
}

/* A log that is restored without the rest of the data directory ends below its durable end, and
 * does not vote again (P6). Each pass records the ends that the previous one found, so that the most
 * recent writes can still be truncated as torn. */
static void record_log_ends(struct host *h)
{
    enum { EVERY_MS = 10000 };
    if (env_now_ms(h->env) - h->log_ends_ms < EVERY_MS) return;
    h->log_ends_ms = env_now_ms(h->env);
    for (struct replica *r = h->replicas; r != NULL; r = r->hh.next) {
        if (r->state != REPLICA_RUNNING || r->reopen != REOPEN_NOT) continue;
        struct rlog_facts log;
        rlog_facts(r->log, &log);
        uint64_t index = raft_commit_index(&r->raft);
        if (index > log.durable_index) index = log.durable_index;
        if (r->settled_index <= index)
            hard_state_raise_end(h->shard.hard_state, r->key.raft_group, r->key.replica_id,
                                 r->settled_index);
        r->settled_index = index;
    }
}

static void on_watch(struct env_timer *t)
{
    struct host *h = CONTAINER_OF(t, struct host, watch_timer);
    uint64_t age_ms = disk_age_ms(h, hard_state_sync_age_us(h->shard.hard_state), &h->vote_sync_ms);
    env_timer_start_coarse(h->env, t, WATCH_MS, on_watch);
    record_log_ends(h);
    /* P6: an old copy that ran where nobody heard it must not overtake what is remembered of the real one. */
    hard_state_probe(h->shard.hard_state,
                     h->options.is_known != NULL && h->options.is_known(h->options.owner));
    if (h->is_disk_low || h->is_sync_late || age_ms > MOVE_AWAY_MS) host_count_leaderships(h);
    look_at_records(h);
    look_at_leaders(h);
    if (age_ms > END_MS)
        env_fatal(h->env,
                  "disk is unresponsive: a sync of the Raft terms and votes has not "
                  "completed directory=%s running_ms=%" PRIu64,
                  h->options.data_folder, age_ms);
    if (age_ms <= MOVE_AWAY_MS) {
        h->is_disk_hung = false;
        return;
    }
    if (!h->is_disk_hung)
        TRACE_WARN(h->env->trace,
                   "disk sync is slow, transferring all leaderships directory=%s "
                   "running_ms=%" PRIu64,
                   h->options.data_folder, age_ms);
    h->is_disk_hung = true;
    move_all_away(h);
}
