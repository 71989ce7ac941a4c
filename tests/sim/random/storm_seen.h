/* storm_seen -- what the judges of storm_promises.h remember; between storm_promises.c and storm_healed.c. */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_SEEN_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_SEEN_H

#include <uthash.h>

#include "common/raft/replica.h"
#include "tests/sim/random/storm.h"

enum {
    LOOK_LONG_MS = 500,
    SEEN_MAX = 256, /* replicas of one process */
    TERMS_KEPT = 1024,
};

/* What stands at (raft group, index, term), wherever that is. */
struct known_entry {
    struct {
        uint64_t raft_group, index, term;
    } key;
    uint32_t crc, term_before;
    UT_hash_handle hh;
};

struct known_group {
    uint64_t raft_group;
    uint32_t *committed; /* term of each committed entry, by index; 0: not seen */
    uint64_t committed_end;
    uint32_t leader_term; /* the highest that had a leader */
    struct term_leader {
        uint32_t term;
        uint64_t replica_id;
    } leaders[TERMS_KEPT]; /* by term modulo that, because a mirror follows its source's leaps */
    uint64_t healed_end;   /* committed_end when the storm was over */
    uint64_t led_ms;       /* since then: when it had a leader last, or could have none */
    struct highest_watermark {
        uint64_t replica_id, offset;
    } watermarks[FLOTILLA_NODES + 1];
    UT_hash_handle hh;
};

/* One replica in one life of its process. */
struct known_replica {
    struct replica_life {
        uint64_t raft_group, replica_id, incarnation;
    } key;
    uint64_t high_watermark, log_start_offset, commit_index, applied_index, last_index;
    uint64_t core_commit_index; /* libraft's, since it was started */
    uint32_t core_start_term;
    uint32_t last_term, serving_term;
    struct replica_facts facts; /* of the last look */
    UT_hash_handle hh;
};

/* What a replica makes of its log up to some entry. */
struct known_state {
    struct {
        uint64_t raft_group, applied_index;
    } key;
    uint64_t hash;
    UT_hash_handle hh;
};

/* What was judged of one controller in one life of its process. */
struct known_controller {
    uint64_t incarnation, applied_index;
};

/* What one life of a process has heard of another. */
struct known_boot {
    uint64_t judge; /* its draw */
    struct uuid folder_id;
    uint64_t boot;
};

/* One replica as it was when its program ran last. */
struct seen_now {
    int node;
    struct replica *replica;
    struct rlog *log;
    const char *folder;
    struct replica_facts facts;
    uint64_t high_watermark, log_start_offset; /* of a partition */
    struct known_replica *known;
    bool is_news; /* something is not as it was at the look before */
};

/* Most processes rest at most times, and who has not run since the last look has not changed. */
struct seen_process {
    uint64_t incarnation, image_version; /* of a broker */
    uint64_t compared_version;           /* of the metadata, when I20 was last checked */
    struct seen_now at[SEEN_MAX];
    size_t n;
    uint64_t runs; /* of its program, when it was seen; 0: never, or it is not looked at now */
    bool is_news;
};

struct promises {
    struct storm *s;
    struct durable *durable;
    struct known_entry *entries;
    struct known_group *groups;
    struct known_replica *replicas;
    struct known_state *states;
    struct known_controller controllers[FLOTILLA_CONTROLLERS + 1];
    struct seen_process seen[FLOTILLA_NODES + 1];
    struct known_boot boots[FLOTILLA_NODES + 1][FLOTILLA_BROKERS + 1];
    int at_node;
    uint64_t acked, next_long_ms;
    uint64_t written_at_loss[STORM_WRITERS], written_at_healing[STORM_WRITERS];
    uint64_t repeats[STORM_WRITERS], written_at_repeat[STORM_WRITERS];
};

#define BROKEN(p, ...) storm_fail((p)->s, __VA_ARGS__)

/* Made when it is first asked for. */
struct known_group *promises_group(struct promises *p, uint64_t raft_group);

#endif
