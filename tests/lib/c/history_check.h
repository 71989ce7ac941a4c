/* history_check -- the judge: what is wrong with a history. Knows no cluster and no fault, only what
 * must be true of any: an acknowledged record stays, once, where it was said to be, and everybody
 * reads the same.
 *
 * A run that came to the end (`end`) has seen the whole log; where no run did, nothing is known
 * about the tail, and acknowledgements there are HISTORY_UNJUDGED: a test that forgot to read
 * fails. The kinds follow those of Jepsen's Kafka checker, for logs whose offsets are dense. */
#ifndef FLOTILLA_TESTS_LIB_HISTORY_CHECK_H
#define FLOTILLA_TESTS_LIB_HISTORY_CHECK_H

#include "tests/lib/c/history.h"

#define HISTORY_FAULTS(X)                                                                          \
    X(LOST, "lost", "acknowledged, and not in the log")                                            \
    X(CHANGED, "changed", "another value stands where a record was acknowledged")                  \
    X(FORKED, "forked", "two values for one offset")                                               \
    X(DOUBLED, "doubled", "a record of an idempotent producer is in the log twice")                \
    X(REORDERED, "reordered", "records of an idempotent producer are in another order than sent")  \
    X(PHANTOM, "phantom", "read, and never sent to this partition")                                \
    X(RISEN, "risen", "read, though the producer was told that it was not written")                \
    X(VANISHED, "vanished", "was read, and at the end the log is shorter")                         \
    X(SKIPPED, "skipped", "a reader was led past an offset")                                       \
    X(BACKWARD, "backward", "a reader was led back")                                               \
    X(TWICE_SENT, "twice_sent", "two sent records have one hash: the history cannot be judged")    \
    X(UNJUDGED, "unjudged", "acknowledged in a partition that nobody read to the end")

enum history_fault {
#define ENUM(name, word, meaning) HISTORY_##name,
    HISTORY_FAULTS(ENUM)
#undef ENUM
        HISTORY_FAULT_KINDS
};

struct history_verdict {
    size_t counts[HISTORY_FAULT_KINDS]; /* records or reads, each once a kind */
    size_t acked, unknown, refused, read;
};

/* Judges. `say` (may be NULL) hears the first few of each kind in words. The order of events in `h`
 * is not kept. True: nothing is wrong. */
bool history_check(struct history *h, struct history_verdict *out,
                   void (*say)(void *arg, enum history_fault kind, const char *text), void *arg);

const char *history_fault_word(enum history_fault kind);    /* "lost" */
const char *history_fault_meaning(enum history_fault kind); /* "acknowledged, and not in the log" */

#endif
