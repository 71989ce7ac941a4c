/* host -- all replicas of one event loop, and what they share (a *shard*): the deadlines and the
 * tick, the hard states, the group commit, the links to other processes. One struct host per process
 * today, one per core later: nothing is global. Used by broker and controller alike.
 *
 * A loop turn (host_turn):  1 take in frames and completions (events put in replicas' mailboxes)
 *                           2 step every dirty replica: effects in order (replica.c)
 *                           3 hand dirty logs to the group commit
 *                           4 write each peer's link once
 */
#ifndef FLOTILLA_RAFT_HOST_H
#define FLOTILLA_RAFT_HOST_H

#include "common/base/metrics.h"
#include "common/base/process.h"
#include "common/raft/replica.h"

struct read_entries_request;
struct read_entries_response;

/* A question to another process about its log; the asking replica's install or mend owns it. */
struct host_ask {
    struct process_id to;
    const struct read_entries_request *request; /* valid until the callback */
    uint64_t timeout_ms;
    /* OK: the answer, borrowed for the call (records' bufs may be kept by reference). */
    void (*cb)(struct host_ask *a, enum status result, const struct read_entries_response *answer);
    void *private_run; /* the owner's */
};
/* The oldest version of ReadEntries that can say it: an older process hangs up on a newer one. So only who
 * has damage asks so, and ever more rarely, or who was told that there is what it did not ask for. */
int16_t host_ask_version(const struct read_entries_request *ask);

struct host_options {
    struct env *env;
    struct metrics *metrics;
    struct account *account; /* bytes of frames, pieces */
    struct process_id self;
    uint64_t boot;                 /* of this process: its frames carry it */
    const char *data_folder;       /* hard states live here; replicas' folders below it */
    struct hard_state *hard_state; /* opened by the caller at start; the host's from then on */
    enum sync_mode sync_mode;
    uint64_t segment_bytes;
    size_t tail_budget_bytes;
    uint32_t election_timeout_ms; /* T, 750 */
    uint32_t tick_ms;             /* leaders' heartbeat, 100 */
    uint64_t scrub_every_ms;      /* in which all logs are read once (scrub.h); 0: never */
    /* Sends one finished frame to a process (the `frame` of api 1006, on its link). The pieces are
     * gone whatever it answers. BUSY, CLOSED: the frame is lost (raft copes), and the host sends
     * nothing more before host_peer_writable or host_peer_up. */
    enum status (*send_frame)(void *owner, struct process_id to, struct piece *take_pieces,
                              size_t n);
    size_t (*peer_queued_bytes)(void *owner, struct process_id to);
    /* Some other process has taken this run for what it says it is: only then the folder ages. NULL: never. */
    bool (*is_known)(void *owner);
    /* Asks a process (api 1012): a->cb exactly once, never from inside. NULL: nobody can be asked,
     * a replica that is far behind stays so. */
    void (*ask)(void *owner, struct host_ask *a);
    /* a->cb comes with CANCELED unless another result is on its way already. */
    void (*ask_cancel)(void *owner, struct host_ask *a);
    void *owner;
};

enum status host_new(const struct host_options *o, struct host **out, struct err *err);
struct host_close {
    void (*cb)(struct host_close *op); /* set by the caller */
    /* private */
    struct host *host;
    struct env_timer timer;
    size_t transfers;
};
/* The process is shutting down: its replicas stop campaigning and decline leadership transfers.
 * They still replicate and vote. host_close_start implies it. */
void host_decline_leadership(struct host *h);
/* Moves leaderships away (up to transfer_ms in all), closes every replica, calls back. Whoever knows a
 * replica may ask it for facts until host_free. */
void host_close_start(struct host *h, uint64_t transfer_ms, struct host_close *op);
/* When the env has ended, or after close: frees memory, no I/O. */
void host_free(struct host *h);

/* Sets replica.lag.time.max.ms. The default is Kafka's, 30 s. */
void host_set_lag_max(struct host *h, uint64_t lag_max_ms);

/* ---- replicas ---- */

/* Opens the folder (recovery in a job) and runs it. EXISTS: this replica id runs here already.
 * The state machine hears everything else (stopped: FAULTY ...). */
enum status host_start_replica(struct host *h, const struct replica_spec *spec,
                               struct replica **out);
struct replica_close {
    void (*cb)(struct replica_close *op);
    /* private */
    struct list node;
};
/* Never deletes anything. */
void host_stop_replica(struct host *h, struct replica *r, struct replica_close *op,
                       void (*cb)(struct replica_close *op));
struct replica *host_find(struct host *h, uint64_t raft_group, uint64_t replica_id);
/* Blocking, for a job: a folder for a first voter (base B = 2, term 1, these members as the founding
 * configuration) or, with members_n == 0, for a newcomer. See rlog_create. The encoding of a
 * configuration is raft's, which only this folder knows. */
enum status replica_create_folder(struct env *env, const char *folder, const struct rlog_id *id,
                                  const struct member *members, size_t members_n, struct err *err);
/* Of a raft group whose majority is lost, and that is founded anew from one survivor: more elections than
 * those that are gone can have held while the survivor was away. Others have heard of their leaders, and
 * believe nobody who leads in a lower term. */
enum { REFOUND_TERMS_MISSED_MAX = 10000 };
/* Blocking: a folder for the only voter of such a raft group, if its state machine has everything up to
 * the base and needs no log. Its hard state must have `base_term` before it starts. */
enum status replica_refound_folder(struct env *env, const char *folder, const struct rlog_id *id,
                                   int32_t node_id, uint64_t base_index, uint32_t base_term,
                                   struct err *err);

/* ---- the outside: links and other processes ---- */

/* A frame (body of api 1006) from a process whose hello was accepted. The bytes are kept by
 * reference. MALFORMED, CORRUPT: the caller closes that connection. */
enum status host_receive(struct host *h, struct process_id from, struct piece frame);
/* Our link to a process is up (a new generation begins: what was in flight is gone), has room again,
 * or has ended. proven_dead: the redial was refused at once, or it answered with a newer boot: its
 * followers' election timeout is shortened for a while. */
void host_peer_up(struct host *h, struct process_id peer);
void host_peer_writable(struct host *h, struct process_id peer);
void host_peer_down(struct host *h, struct process_id peer, bool proven_dead);
/* Its frames came until some moments ago and come no more, half an election timeout to two of them long:
 * whom it led may be electing. */
bool host_misses(const struct host *h, int32_t node_id);
/* How much longer than usual a sign of life from that process may take, because it or this process
 * is short of CPU time. */
uint64_t host_peer_grace_ms(struct host *h, struct process_id peer);
/* Which processes this host wants to talk to (members of its replicas) changed: the owner dials. */
size_t host_wanted_peers(struct host *h, struct process_id *out, size_t max);

/* ---- copies for replicas far behind (api 1012): the leader's side ---- */

struct host_answer {
    /* Exactly once, never from inside host_read_entries; the response is borrowed for the call. */
    void (*cb)(struct host_answer *a, const struct read_entries_response *response);
    /* private */
    void *run;
};
/* A question that came in from `from`. */
void host_read_entries(struct host *h, struct process_id from, const struct read_entries_request *q,
                       struct host_answer *a);
/* The asker has gone: cb never comes. */
void host_answer_forget(struct host_answer *a);
/* While the disk is low no copy holds back what may go: one that still needed it begins anew.
 * Leaders elsewhere are told, and those here hand over where a majority has room. */
void host_set_disk_low(struct host *h, bool is_low);

/* ---- what a test or a metric looks at ---- */

struct guard_hits;
const struct guard_hits *host_guard_hits(const struct host *h);
struct scrub_facts {
    uint64_t bytes;   /* found whole since the start */
    uint64_t damages; /* places that were found damaged */
};
struct scrub_facts host_scrubbed(const struct host *h);
/* hard_state_age */
uint64_t host_age(const struct host *h);
struct rlog_shard *host_shard(struct host *h);

#endif
