/* The state of an incoming snapshot transfer, which install.c and install_facts.c share. */
#ifndef FLOTILLA_RAFT_INSTALL_PRIVATE_H
#define FLOTILLA_RAFT_INSTALL_PRIVATE_H

#include "common/raft/replica_private.h"
#include "proto/gen/read_entries.h"

enum install_stage {
    INSTALL_IDLE,
    INSTALL_FACTS,
    INSTALL_ENTRIES,
    INSTALL_STATE,
    INSTALL_READY,
    INSTALL_GIVEN_UP, /* its files go */
};

struct install {
    struct replica *replica;
    enum install_stage stage;
    bool is_waiting;        /* for other copies to end, and has said so */
    uint64_t pause_ends_ms; /* after a failure */
    uint32_t fulls;         /* tries that found no room since one succeeded */
    uint64_t full_ends_ms;
    uint64_t useless_below; /* the base of the last of them, if our log ends before it; else 0 */
    uint32_t damages;       /* tries that ended at one damaged place of a leader's log */
    uint64_t damage_at;
    uint64_t damage_ends_ms;
    uint64_t free_bytes; /* when the last try began */
    uint64_t leader;     /* replica id that is asked */
    struct host_ask ask;
    struct read_entries_request request;
    bool is_asking;
    struct host_answer answer; /* the leader lives in this process */
    bool is_local;
    uint64_t lease;
    bool is_interrupted;
    struct env_timer lease_timer; /* while it is */
    uint64_t received_bytes;
    uint64_t throttled_until_ms; /* the next chunk is not requested before this time */
    uint64_t throttle_resets;    /* of the host, when the pause began */
    struct env_timer throttle_timer;

    /* facts; owned copies */
    struct rlog_adoption adoption;
    struct rlog_configuration *configurations;
    struct rlog_term_run *runs;
    bool has_state;
    uint64_t next_index, state_position;
    uint64_t compacted_offset; /* of what compaction left is here so far; base_offset: all */
    bool is_compacted;         /* entries are of that part */

    /* what a job is writing */
    struct rlog_incoming *incoming;
    struct env_job job;
    bool job_runs;
    struct entry *entries;
    size_t entries_n;
    struct piece chunk;
    bool chunk_is_last;
    enum status job_status;
    struct err err;
};

/* Fills in the adoption and where the transfer begins. Returns NULL, or why it must be abandoned. */
const char *install_take_facts(struct install *in, const struct read_entries_facts *f);
void install_free_facts(struct install *in);

#endif
