/* host_private -- what the files of one host share. Nobody outside common/raft includes it. */
#ifndef FLOTILLA_RAFT_HOST_PRIVATE_H
#define FLOTILLA_RAFT_HOST_PRIVATE_H

#include "common/base/rng.h"
#include "common/raft/campaign.h"
#include "common/raft/guard.h"
#include "common/raft/host.h"
#include "common/raft/peer_codec.h"
#include "common/raft/peers.h"
#include "common/raft/sleep.h"
#include "common/raft/stall.h"
#include "common/raft/throttle.h"

struct host {
    struct host_options options;
    struct env *env;
    struct rlog_shard shard;
    struct commit_marks *commit_marks; /* may be NULL */
    bool skips_terms;                  /* see host_skip_terms */
    struct guard_hits hits;
    uint64_t elections; /* begun here, by replicas that are gone too */
    uint64_t messages_sent;
    struct replica *replicas; /* hash by replica_key */
    size_t replicas_n;
    struct peer *peers; /* hash by node id */
    struct frame frame; /* its arrays are kept from turn to turn */
    struct mailbox_spares spare_messages;
    struct free_list spare_outgoing;

    struct list dirty;          /* replicas with events to step */
    struct list routine;        /* those that have only a heartbeat to send or to process */
    struct list hinted;         /* replicas with a hint, the first to end first */
    struct list leaders;        /* asleep or not */
    struct list ticking;        /* leaders that the tick drives, the longest waiting first */
    uint32_t ticks;             /* so far; it may wrap around */
    size_t leaders_per_tick;    /* see tick_leaders */
    struct deadlines deadlines; /* of followers and candidates, milliseconds */
    struct env_timer deadline_timer, tick_timer, room_timer, hint_timer;
    struct env_deferred turn;
    bool turn_is_running;
    struct env_timer resume_timer; /* runs while replicas are left over from the last turn */

    struct lag lag;
    bool knows_of_lag; /* its own or a peer's; otherwise every grace is 0 */
    struct health health;
    struct campaign_queue campaigns;

    /* stalls: how long ago the loop was last seen alive */
    uint64_t alive_ms;
    uint64_t asleep_ms;   /* the last stall began, */
    uint64_t awake_ms;    /* and ended; who slept has not listened */
    uint32_t stall_turns; /* > 0: waiting frames are being read first */
    struct env_timer stall_timer;
    struct stall last_stall; /* also one that interrupted those turns */

    struct env_timer watch_timer;
    uint64_t vote_sync_ms, log_sync_ms; /* how long the running syncs have been watched */
    struct {
        uint64_t raft_group;
        uint64_t until_ms; /* while it counts as failing */
        enum status result;
        struct err why;
    } failed_checkpoint;
    uint64_t log_ends_ms; /* when record_log_ends last ran */
    bool is_disk_hung;    /* its hard states' sync is late, */
    bool is_sync_late;    /* or that of records: it was said */

    struct rng rng;
    bool is_disk_low; /* as the owner says */
    /* Applied by all replicas here since the last checkpoint of each, and when it is too much. */
    struct unsaved {
        uint64_t bytes, entries;
    } unsaved, unsaved_max;
    uint64_t unwritten_bytes;    /* that followers here have in their logs, and not on disk yet */
    uint32_t checkpoints;        /* under way */
    uint32_t appliers;           /* replicas that read what they apply, right now */
    struct list hungry;          /* replicas that would */
    uint32_t copies;             /* replicas that copy a log right now */
    uint32_t copies_interrupted; /* of these */
    uint32_t mends;              /* replicas that mend damage right now */
    uint64_t entries_mended;     /* with what others have */
    struct throttle throttle;
    struct scrub *scrub;
    struct scrub_facts scrubbed;

    uint64_t lag_max_ms; /* a follower that is behind for longer leaves the ISR */

    bool may_sleep;
    bool sends_clock;
    struct list active;   /* replicas that host_each_active visits */
    size_t asleep_n;      /* replicas */
    uint64_t sleep_round; /* numbers the SLEEP requests of all leaders here */
    uint64_t first_pulse; /* random, so that peers see a gap after a restart */

    bool is_stopping; /* no replica here becomes leader any more */
    struct host_close *closing;
    struct replica_close each_close;
    bool is_closing;    /* replicas are being closed */
    struct list closed; /* those that were: their owners may still ask for facts */
};

/* Phases 2 to 4 come at the end of this loop turn. */
void host_turn_wanted(struct host *h);
/* After every step and every change of a timeout: a new role or timeout sets no flag. */
void host_rearm(struct host *h, struct replica *r);
/* When the election timer of a follower or candidate expires, without any grace. */
uint64_t host_timeout_at(const struct replica *r);
/* The replica leads, or no more. */
void host_lead(struct host *h, struct replica *r, bool leads);
/* Whether the tick drives this leader. */
void host_tick_for(struct host *h, struct replica *r, bool ticks);
/* Frames that came during a stall are still unread: nothing is answered, no timeout counts. */
bool host_is_stalled(const struct host *h);
/* When what is read now was said, at the earliest: frames that waited during a stall are as old as it. */
uint64_t host_said_ms(const struct host *h);
/* Looks after the disk from now on (host_watch.c). */
void host_watch_begin(struct host *h);
/* Nobody leads its raft group, for certain: it does not wait for one who might. The hint ends when a
 * leader is heard, at the latest after an election timeout. */
void host_elect_soon(struct host *h, struct replica *r);
/* It has waited for its leader long enough: its timeout is due. */
void host_elect_now(struct host *h, struct replica *r);
/* Recounts peer.leaderships, before many leaderships are handed over. */
void host_count_leaderships(struct host *h);
/* Ends the hint. */
void host_unhint(struct host *h, struct replica *r);
/* Its owner was called back; may end the host. */
void host_replica_is_gone(struct host *h);
void host_forget_replica(struct host *h, struct replica *r);
void host_on_room(struct env_timer *t);

/* ---- sleep.c ---- */

/* Schedules the pulses, and wakes the groups of silent peers. */
void sleep_on_tick(struct host *h);
void sleep_on_notice(struct host *h, struct peer *p, const struct peer_message *m);
/* Wakes the groups that rely on this peer. If its link is up, also those that slept without it. */
void sleep_end_with(struct host *h, const struct peer *p);

#endif
