/* Why a replica has stopped, for the causes that the controllers act on. A heartbeat carries the
 * number beside the problem's text. */
#ifndef FLOTILLA_PROTO_REPLICA_PROBLEM_H
#define FLOTILLA_PROTO_REPLICA_PROBLEM_H

#include <stdbool.h>
#include <string.h>

enum replica_fault {
    REPLICA_FAULT_UNSTATED = 0, /* from release 0.7.0, or without a problem */
    REPLICA_FAULT_OTHER = 1,
    /* A majority has lost acknowledged records, and this replica may hold their last copy. */
    REPLICA_FAULT_DIVERGED = 2,
    REPLICA_FAULT_SHORT_LOG = 3, /* the log is intact, but ends below its durable end */
    REPLICA_FAULT_LOST_JOURNAL = 4,
};

/* Release 0.7.0 knows the faults by these phrases. Keep their wording while a peer can run it. */
#define REPLICA_PROBLEM_DIVERGED "the leader contradicts a committed entry"
#define REPLICA_PROBLEM_SHORT_LOG " was durable"
#define REPLICA_PROBLEM_LOST_JOURNAL "the journal was corrupt or missing"

static inline bool replica_problem_is(const char *problem, const char *phrase)
{
    return problem != NULL && strstr(problem, phrase) != NULL;
}

/* The fault that a heartbeat states, or else the one that release 0.7.0 has described. */
static inline enum replica_fault replica_fault_of(int stated, const char *problem)
{
    if (stated != REPLICA_FAULT_UNSTATED) return (enum replica_fault)stated;
    if (replica_problem_is(problem, REPLICA_PROBLEM_DIVERGED)) return REPLICA_FAULT_DIVERGED;
    if (replica_problem_is(problem, REPLICA_PROBLEM_SHORT_LOG)) return REPLICA_FAULT_SHORT_LOG;
    return replica_problem_is(problem, REPLICA_PROBLEM_LOST_JOURNAL) ? REPLICA_FAULT_LOST_JOURNAL
                                                                     : REPLICA_FAULT_OTHER;
}

#endif
