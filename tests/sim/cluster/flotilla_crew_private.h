/* flotilla_crew_private -- what flotilla_crew.c (finding a coordinator, positions, commits; the crew) shares
 * with the two protocols that a crew may speak: flotilla_crew_classic.c, flotilla_crew_modern.c; and what
 * their judges see of the coordinators: flotilla_crew_desk.c. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_CREW_PRIVATE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_CREW_PRIVATE_H

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/flotilla_crew.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

enum {
    SESSION_MS = 2000,
    REBALANCE_MS = 3000,
    JOIN_ANSWER_MS = 8000,
    SLACK_MS = 400, /* more than a request is under way while nobody stands still */
    STEP_MS = 40,   /* between two requests at work; up to four times as long */
    GENERATIONS = 4096,
    UNKNOWN = 64,
    SEEN = 32, /* members that a leader assigns to: also those that died a moment ago */
    ID_SIZE = 64,
    PROBE_EVERY = 8, /* commits */
};

enum step { FIND, JOIN, SYNC, FETCH, WORK, LEAVE };
struct hand;

struct crew_speaks {
    void (*join)(struct hand *m);
    void (*sync)(struct hand *m);
    void (*beat)(struct hand *m);
    void (*leave)(struct hand *m);
    /* As clients do. True: nothing was wrong. */
    bool (*obey)(struct hand *m, int16_t error);
    /* It was told that a commit is done: may it be? */
    void (*judge_commit)(struct hand *m);
    int16_t commit_version;
    uint64_t patience_ms; /* so long who is silent keeps its partitions, at least */
    uint64_t session_ms;  /* and at most */
};
extern const struct crew_speaks crew_classic, crew_modern;

struct hand {
    struct crew *crew;
    const struct crew_speaks *speaks;
    struct kafka *k;
    int number;
    const char *instance; /* NULL: dynamic */
    struct kafka_request request;
    struct kafka_request probe;           /* an OffsetFetch pipelined behind a commit */
    bool is_probed;                       /* the latest commit has it behind it */
    int64_t probe_known[CREW_PARTITIONS]; /* what that commit acknowledged; -1: nothing */
    struct env_timer timer;
    bool is_on, was_fenced;
    enum step step;
    size_t coordinator, ask_at; /* brokers, by place in k */
    char id[ID_SIZE];
    int32_t generation;
    char seen[SEEN][ID_SIZE]; /* a leader: who is in it */
    uint32_t seen_n;
    bool skips;
    uint32_t mine;                  /* partitions, as bits */
    int64_t known[CREW_PARTITIONS]; /* acknowledged when it began to ask for positions */
    int64_t position[CREW_PARTITIONS];
    bool has_positions;
    bool joins_next; /* it commits what it has read, then it goes to the others */
    bool commits;    /* what is under way is an OffsetCommit */
    uint64_t sent_ms, committed_ms;
    uint64_t asked_ms, joined_ms; /* by its instance's name */
    bool is_news;                 /* modern: the coordinator does not know what it has */
    uint64_t heard_ms;            /* its last heartbeat that was answered was sent then */
    struct uuid topic_id;
    uint64_t lives;
    uint32_t offered; /* the partitions of its last commit */

    /* whims */
    uint64_t busy_until_ms; /* so long it puts off what it is to do next; 0: it has not begun to */
    uint8_t wishes;         /* how often it has changed its mind */
    uint32_t had;           /* classic: its partitions of the generation before this one */
    bool has_committed_early; /* classic: as a leader that had yet to assign */
    uint32_t clings_to;       /* modern: of `mine`, what it was told to let go of */
    uint64_t told_ms;         /* modern: when it heard that */
    int32_t epochs_before[2]; /* modern: that it was told, the later one first; 0: none */
    bool says_old_epoch;      /* modern: in the heartbeat that is under way */

    /* for the judge */
    uint64_t found_ms;         /* since when it asks this coordinator */
    uint64_t hung_until_ms;    /* the last time */
    int32_t synced_generation; /* classic: the last in which it got its assignment */
    uint64_t came_ms;          /* classic: when it sent its last JoinGroup */
    uint64_t sure_ms;          /* it sent the last request then that found all well; 0: none did */
    char gone_id[ID_SIZE];     /* that it had when it was last turned off */
    uint64_t gone_ms;
};

/* What the judge knows of a broker as the crew's coordinator. Times are those at which it looked. */
struct post {
    uint32_t term;        /* 0: it is none */
    uint64_t opened_ms;   /* since when it is the one, in this term */
    uint64_t unsteady_ms; /* that, or when its process last stood still */
    uint64_t alone_ms;    /* since when it reaches no other broker; 0: it does */
    char holder[ID_SIZE]; /* classic: who has the static name there; empty: nobody */
    uint64_t holder_ms;   /* since when */
};

/* What the judge knows of one partition. */
struct place {
    int64_t acked;            /* the furthest position that somebody was told is committed */
    int64_t unknown[UNKNOWN]; /* commits that nobody ever answered: they may still come to be */
    uint32_t unknown_n;
    int owner; /* unless all are classic: who was given it last, and when */
    uint64_t owner_ms;
};

struct owner {
    int32_t generation;
    int member; /* -1: nobody */
    char id[ID_SIZE];
};

struct crew {
    struct flotilla *f;
    struct sim *sim;
    enum crew_protocol protocol;
    const char *group;
    char topic[64];
    struct hand members[CREW];
    struct place places[CREW_PARTITIONS];
    struct owner owners[GENERATIONS][CREW_PARTITIONS];
    int32_t generation;     /* the last that somebody was assigned in */
    uint64_t generation_ms; /* since when */
    /* The name that both static ones have: when somebody got it last, and had asked for it; when somebody
     * got no answer. */
    uint64_t taken_ms, taken_asked_ms, ghost_ms;
    bool is_taker_stored;
    uint64_t named_ms; /* when somebody of that name was last turned off */
    uint64_t moved_ms; /* when a broker last became the coordinator, or ceased to be */
    uint64_t commits, generations;
    bool has_whims;
    struct post posts[FLOTILLA_BROKERS + 1]; /* by n */
    bool is_watched, is_ending;
};

#define BROKEN(m, ...) kafka_fail((m)->k, __VA_ARGS__)

void hand_go_on(struct hand *m, enum step step, uint64_t ms);
void hand_rest(struct hand *m); /* then it works on */
void hand_turn_off(struct hand *m);
void hand_drop(struct hand *m); /* its partitions */
/* False: there is no answer, or nobody to hear it. The coordinator may have moved, and what was asked may
 * have been done. */
bool hand_hears(struct hand *m, enum status result);
void hand_decoded(struct hand *m, struct reader *body, struct arena *a);
const char *hand_does(const struct hand *m);
void hand_commit(struct hand *m, uint32_t partitions);
/* Once in so many times, while whims are allowed. */
bool hand_has_whim(struct hand *m, uint64_t one_in);
/* For about its rebalance timeout: longer than a classic session, and often too long. */
void hand_get_busy(struct hand *m);
bool hand_is_busy(const struct hand *m);

/* ---- over the coordinators' shoulders ---- */

void desks_watch(struct crew *c);
void desks_leave(struct crew *c); /* runs the world */
/* The others are of the broker that the member takes for its coordinator. */
const struct post *desk_post(const struct hand *m);
/* All the time it has been the one, and neither it nor the member stood still. */
bool desk_is_steady_since(const struct hand *m, uint64_t ms);
/* Another broker coordinates in a later term, so a heartbeat that this one accepts renews no session. */
bool desk_was_deposed(const struct hand *m);
bool desk_has(const struct hand *m); /* as a member, committed or not */

struct committed {
    int32_t generation;      /* or the consumer group's epoch; 0: nothing is */
    bool has_member;         /* classic */
    struct slice assignment; /* classic; lies in the ledger */
};
/* What its ledger has now: no less than when it answered. False: it is no coordinator any more, or the crew is
 * mixed, and its numbers may go back with a change of the protocol. */
bool desk_committed(const struct hand *m, struct committed *out);

/* ---- the judge, in either protocol ---- */

/* It was told that it is unknown. */
void who_is_heard_in_time_stays(struct hand *m);

/* ---- the judge, where a coordinator assigns ---- */

/* Whoever had it has let go of it, or was not heard in all its session. */
void judge_given(struct hand *m, int partition);
void judge_commit_of_given(struct hand *m);

#endif
