/* scenario -- what happens to one simulated cluster, line by line: when, what, to whom, for how long.
 *
 *   world 48                    the dice of all that is not written here: delays, turns, lost sectors
 *   brokers 4                   a setting; those left out have their first value
 *   1200 power broker2 900      at 1.2 s of the storm broker 2 loses its power for 0.9 s
 *   3000 kill leader 50         whoever leads the first partition then
 *
 * A seed draws one. Each line means something without the others, so a long night that ended badly is
 * cut down to the lines that did it (tests/sim/run --shrink), kept as text under tests/golden/storms,
 * and run ever after.
 *
 * verbs   belong to the parts of a storm (storm.h); this file knows only their names and arguments
 * life    scenario_draw or scenario_read -> ... -> scenario_free */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_SCENARIO_H
#define FLOTILLA_TESTS_SIM_RANDOM_SCENARIO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

struct storm;

/* ---- verbs ---- */

enum argument_kind {
    ARGUMENT_NONE,
    ARGUMENT_NODE,   /* a process, or who leads at that moment: see below */
    ARGUMENT_HOST,   /* the same, or the client */
    ARGUMENT_MS,     /* short ones are drawn more often */
    ARGUMENT_NUMBER, /* min..max */
};
/* Nodes that are found when the line's time comes; others are CONTROLLER(n) and BROKER(n). */
enum {
    NODE_LEADER = 0,       /* of the first partition */
    NODE_CHIEF = -1,       /* of the controllers */
    NODE_COORDINATOR = -2, /* of the consumer group */
    HOST_CLIENT = -3,      /* no node: where writers and readers run */
};

enum { ARGUMENTS_MAX = 3 };
struct argument {
    enum argument_kind kind;
    int32_t min, max;
};

struct verb {
    const char *name;
    unsigned weight; /* how often it is drawn, against the others */
    struct argument arguments[ARGUMENTS_MAX];
    /* False: nothing came of it (who should die was dead), or not yet: a trap counts when it is met. */
    bool (*happens)(struct storm *s, const int32_t *arguments);
    bool takes_time; /* it runs the world until it is done: such lines wait for each other */
};

/* ---- settings ---- */

/* name, when left out, least and most that is drawn, chance of a draw in percent */
#define SCENARIO_SETTINGS(X)                                                                       \
    X(controllers, 3, 1, 5, 10) /* even numbers become odd */                                      \
    X(brokers, 3, 4, 5, 30)                                                                        \
    X(length_ms, 14000, 7000, 17000, 100)                                                          \
    X(link_ms, 1, 2, 20, 25)              /* the slowest way between two hosts */                  \
    X(roll_ms, 0, 300, 3000, 50)          /* age at which a log begins its next file; 0: never */  \
    X(keep_kib, 0, 4, 100, 50)            /* of a log, if it rolls; 0: everything */               \
    X(replace_after_ms, 0, 500, 3000, 30) /* what does not mend itself; 0: people do it */         \
    X(scrub_ms, 0, 1000, 5000, 25)        /* in which all disks are read once; 0: a week */        \
    X(sync, 0, 1, 2, 40)                  /* of logs: auto, file, filesystem */                    \
    X(consumers, 0, 1, 4, 40)             /* members of one consumer group */                      \
    X(keys, 0, 3, 60, 15)                 /* of a compacted topic; 0: there is none */             \
    X(modern, 0, 1, 2, 60) /* they speak the protocol consumer (KIP-848); 2: half of them */       \
    X(whims, 0, 1, 1, 75)  /* they do all that clients may (crew_allow_whims) */                   \
    X(pace_ms, 100, 200, 1500, 80) /* the longest that a writer pauses between two batches */      \
    X(lost_link, 0, 0, 0, 0)       /* enum lost_link; drawn with the workloads */

/* The workloads that only some runs have, because each makes a run several times as long. The columns
 * are the name, the tag of the struct with its state, and a prime: every seed that it divides has the
 * workload. Every SCENARIO_COMBINED_EVERY-th seed also has the next combination of all workloads.
 *
 * A row is all that a new workload needs besides its `const struct storm_part NAME_part`. It adds the
 * setting NAME and the field NAME of struct storm. The hooks of the part run, and its verbs are drawn,
 * only where that setting is 1. */
#define SCENARIO_WORKLOADS(X)                                                                      \
    X(transactions, txn_workload, 7)                                                               \
    X(staging, staging_workload, 13)                                                               \
    X(shares, share_workload, 11)                                                                  \
    X(access, access_workload, 23)                                                                 \
    X(operations, operations, 19)                                                                  \
    X(mirroring, mirroring_run, 29)                                                                \
    X(tiering, tiering_workload, 31)                                                               \
    X(schemas, registry_workload, 37)                                                              \
    X(streams, streams_workload, 41)                                                               \
    X(http, http_workload, 43)                                                                     \
    X(redrives, redrive_workload, 53)                                                              \
    X(dedup, dedup_workload, 61)                                                                   \
    X(growth, growth_workload, 67)                                                                 \
    X(backfill, backfill, 83)                                                                      \
    X(stalls, stall_workload, 79)                                                                  \
    X(feeds, feed_workload, 89)

enum { SCENARIO_COMBINED_EVERY = 17 };

/* After the faults, the workloads must make progress while two brokers cannot reach each other. */
enum lost_link { LOST_LINK_NONE, LOST_LINK_DROPS, LOST_LINK_RESETS, LOST_LINK_KINDS };

enum setting {
#define X(name, ...) SETTING_##name,
    SCENARIO_SETTINGS(X) SCENARIO_WORKLOADS(X)
#undef X
        SETTINGS
};

enum {
#define X(name, ...) WORKLOAD_INDEX_##name,
    SCENARIO_WORKLOADS(X)
#undef X
        WORKLOADS
};
enum { FIRST_WORKLOAD = SETTINGS - WORKLOADS };

/* The verbs of all runs are drawn together. Those of other scopes are drawn with dice of their own, so
 * adding some does not change what a seed draws of the others. */
enum verb_scope { VERBS_OF_ALL_RUNS, VERBS_OF_ANY_WORKLOAD, VERBS_OF_ONE_WORKLOAD };

struct verbs {
    const char *part; /* of a storm, that they belong to */
    const struct verb *at;
    size_t n;
    enum verb_scope scope;
    enum setting workload; /* with VERBS_OF_ONE_WORKLOAD */
};

/* ---- a scenario ---- */

struct deed {
    uint32_t at_ms; /* from the beginning of the storm */
    const struct verb *verb;
    int32_t arguments[ARGUMENTS_MAX];
};

struct scenario {
    uint64_t world;
    int32_t settings[SETTINGS];
    struct deed *deeds; /* by time */
    size_t n;
};

static inline int32_t scenario_setting(const struct scenario *s, enum setting which)
{
    return s->settings[which];
}

/* Whether those verbs, and the part that they belong to, are in this run. */
bool scenario_has(const struct scenario *s, const struct verbs *verbs);

/* No deeds, and every setting at its first value. */
void scenario_init(struct scenario *s);
/* The same seed draws the same, as long as the verbs are the same. Each seed leaves some verbs out,
 * so that others get room. */
void scenario_draw(struct scenario *s, uint64_t seed, const struct verbs *all, size_t n);
/* One setting is decided already, unless `which` is SETTINGS. */
void scenario_draw_with(struct scenario *s, uint64_t seed, const struct verbs *all, size_t n,
                        enum setting which, int32_t value);
/* One line more, behind those of the same time. */
void scenario_add(struct scenario *s, struct deed d);
/* False: a line that does not read; it is said to stderr. */
bool scenario_read(struct scenario *s, FILE *from, const char *name, const struct verbs *all,
                   size_t n);
void scenario_write(const struct scenario *s, FILE *to);
void scenario_free(struct scenario *s);

#endif
