/* A broker reports a faulty replica's problem as text. The controllers act on these phrases. */
#ifndef FLOTILLA_PROTO_REPLICA_PROBLEM_H
#define FLOTILLA_PROTO_REPLICA_PROBLEM_H

#include <stdbool.h>
#include <string.h>

/* A majority has lost acknowledged records, and this replica may hold their last copy. */
#define REPLICA_PROBLEM_DIVERGED "the leader contradicts a committed entry"
/* The log is intact, but ends below its durable end. */
#define REPLICA_PROBLEM_SHORT_LOG " was durable"
/* Among a broker's unknown directories: it begins the reason why one cannot be erased. */
#define REPLICA_PROBLEM_NOT_ERASED "deleted replica not erased"

static inline bool replica_problem_is(const char *problem, const char *phrase)
{
    return problem != NULL && strstr(problem, phrase) != NULL;
}

#endif
