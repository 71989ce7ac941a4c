/* raft_cluster_private -- what the files of one simulated raft cluster share.
 *   raft_cluster.c  nodes, their processes and replicas; time
 *   raft_machine.c  the state machine, and the oracle that it reports to
 *   raft_network.c  frames and questions between hosts, links that break
 *   raft_orders.c   what is asked of replicas: writes, changes, reads, compaction */
#ifndef FLOTILLA_TESTS_SIM_RAFT_RAFT_CLUSTER_PRIVATE_H
#define FLOTILLA_TESTS_SIM_RAFT_RAFT_CLUSTER_PRIVATE_H

#include "tests/sim/raft/raft_cluster.h"

enum { ORACLE_MAX = 400000, ACKS_MAX = 400000, TERMS_MAX = 20000 };

/* What a replica's machine knows: the chain of hashes over all that was applied. */
struct machine {
    struct cluster *c;
    uint64_t replica_id;
    int node;
    uint32_t incarnation; /* of its process when it was made */
    struct env *env;
    uint64_t applied_index, hash;
    bool serving;
    enum replica_role role;
    uint32_t term;
    enum status stopped;
    bool is_exporting;
    /* one operation at a time */
    struct env_job job;
    struct state_checkpoint *checkpoint;
    struct state_export *export;
    struct state_import *import;
    char path[600];
    uint64_t op_index, op_hash;
    enum status op_status;
};

struct node {
    struct cluster *c;
    int number;
    struct sim_process *process;
    struct sim_disk *disk;
    struct host *host; /* of the living incarnation */
    uint64_t boot;
    struct account account;
    struct machine *machines[CLUSTER_REPLICAS + 1];
    bool hosts[CLUSTER_REPLICAS + 1];
    struct replica *replicas[CLUSTER_REPLICAS + 1];
    struct host_close closing;
    bool is_closed;
};

struct pipe {
    struct cluster *c;
    bool is_cut, is_blocked;
    uint32_t generation; /* counts cuts, heals, crashes: what was under way is lost */
    struct sim_range ms;
    uint64_t last_ms;    /* arrival of the last frame */
    struct list flights; /* in order; who arrives takes the first */
    uint64_t frames;
};

struct cluster {
    struct sim *sim;
    struct cluster_opts opts;
    struct node nodes[CLUSTER_NODES + 1];
    struct pipe pipes[CLUSTER_NODES + 1][CLUSTER_NODES + 1];
    int home[CLUSTER_REPLICAS + 1]; /* node of a replica id, 0 = none */
    struct member told[MEMBERS_MAX];
    size_t told_n;
    bool (*on_frame)(void *arg, int from, int to, struct slice frame);
    void *on_frame_arg;
    struct cluster_writes writes;
    struct cluster_reads reads;
    uint64_t value_next;
    struct last_value {
        uint64_t offset_end; /* 0: never written */
        bool is_deleted;
    } last[CLUSTER_KEYS];
    uint64_t horizon_ms; /* before it no compaction may take a tombstone; 0: there was none */
    struct list all_compactions;
    struct list all_changes;
    struct list all_writes; /* proposals in flight, freed when answered */

    size_t flights; /* frames and questions under way */

    /* the oracle */
    uint64_t *chain;      /* hash of the log up to index, as first applied anywhere; 0 = not yet */
    uint32_t *crc;        /* batch CRC of the entry there */
    uint64_t *applied_ms; /* when that was */
    uint64_t chain_end;
    uint64_t *acked_index;
    uint32_t *acked_crc;
    size_t acked_n;
    uint64_t *leader_of_term;
    uint64_t asleep_ms[CLUSTER_REPLICAS + 1]; /* when each replica was last seen asleep */
};

static inline bool cluster_is_honest(const struct cluster *c)
{
    return c->opts.forge == NULL;
}

/* ---- raft_sleep.c ---- */

void cluster_allow_sleep(struct node *n);

/* ---- raft_machine.c ---- */

extern const struct state_machine cluster_machine,
    cluster_plain_machine; /* with state files, without */
/* Returns how many of its records have a key that was known. */
size_t cluster_values_learn(struct last_value last[CLUSTER_KEYS], const struct entry *e);
void cluster_acknowledged(struct cluster *c, struct replica *leader, uint64_t index, uint32_t term,
                          uint32_t crc);

/* ---- raft_network.c: of struct host_options, and what happens to links ---- */

enum status cluster_send_frame(void *owner, struct process_id to, struct piece *take_pieces,
                               size_t n);
size_t cluster_peer_queued_bytes(void *owner, struct process_id to);
void cluster_ask(void *owner, struct host_ask *op);
void cluster_ask_cancel(void *owner, struct host_ask *op);
void cluster_pipe_break(struct cluster *c, int from, int to, bool is_dead);
void cluster_pipe_mend(struct cluster *c, int from, int to);
/* `at` hears that its link to the peer is up, or ended. */
void cluster_link_news(struct cluster *c, int at, int peer, bool is_up, bool is_dead);

/* ---- raft_orders.c ---- */

void cluster_orders_free(struct cluster *c);

#endif
