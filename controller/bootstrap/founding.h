/* founding -- how a controller without a cluster comes to one. Decisions only: facts in, step out.
 *
 *   EMPTY --(the lowest node id: all answered, all empty, same list)--> STORED own genesis
 *     |   --(genesis of the lowest node id came)--------------------> STORED
 *   STORED --(lowest: all have acknowledged it)--> FOUNDED --(metadata folder made)--> STARTED
 *     |     --(told, or a founded peer has the same genesis)--> FOUNDED
 *   EMPTY, STORED --(a peer knows another cluster: newcomer; `controller add` named this folder)
 *                                                                --> STARTED, under a new id
 *
 * Two clusters can never come of one list: a genesis is made by the lowest node id alone, counts only
 * when every configured controller has stored it durably, and an unfounded one counts as empty. */
#ifndef FLOTILLA_CONTROLLER_BOOTSTRAP_FOUNDING_H
#define FLOTILLA_CONTROLLER_BOOTSTRAP_FOUNDING_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/limits.h"
#include "common/base/uuid.h"

/* On disk (founding_file): a number never changes its meaning. */
enum founding_phase {
    FOUNDING_EMPTY = 0,
    FOUNDING_STORED = 1,  /* a genesis is stored durably, and not known to be the cluster */
    FOUNDING_FOUNDED = 2, /* it is the cluster */
    FOUNDING_STARTED = 3, /* the metadata folder was made: a missing one is lost from now on */
    /* It is founding the metadata group anew, alone (refounder.h), and does not run before it has. */
    FOUNDING_REFOUNDING = 4,
};

/* One of the other configured controllers. */
struct founding_peer {
    int32_t node_id;
    bool has_answered;     /* what follows is what it said last, and recently */
    bool has_same_list;    /* of configured controllers */
    bool is_founded;       /* it has founded, or joined, a cluster */
    struct uuid cluster;   /* that it knows; zero = none */
    struct uuid genesis;   /* that it has stored; zero = none */
    bool has_acknowledged; /* our genesis */
};

struct founding_facts {
    int32_t node_id;
    enum founding_phase phase;
    struct uuid genesis; /* ours; zero when EMPTY */
    bool made_genesis;   /* ours was made here */
    struct uuid cluster; /* this folder belongs to it already; zero = to none */
    bool is_listed;      /* this node stands in its own list of controllers */
    const struct founding_peer *peers;
    size_t peers_n;
};

enum founding_step {
    FOUNDING_WAIT,    /* who: for whom */
    FOUNDING_PROPOSE, /* make a genesis, store it */
    FOUNDING_SEND,    /* ours to those that have not acknowledged it */
    FOUNDING_DECLARE, /* store that it is founded */
    FOUNDING_START,   /* make the folder, run */
    FOUNDING_JOIN,    /* a newcomer: wait for `controller add` */
};

struct founding_decision {
    enum founding_step step;
    struct uuid cluster; /* JOIN: which */
    /* WAIT, SEND: indexes of peers that are waited for, and why of each */
    struct {
        size_t peer;
        enum { FOUNDING_NO_ANSWER, FOUNDING_OTHER_LIST, FOUNDING_NO_ACK, FOUNDING_NO_GENESIS } why;
    } waits[LIMIT_CONTROLLERS];
    size_t waits_n;
};

void founding_decide(const struct founding_facts *f, struct founding_decision *out);

#endif
