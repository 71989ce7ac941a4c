/* Why a Hello is rejected, for the rejections that a node acts on. The response carries the number. */
#ifndef FLOTILLA_RPC_HELLO_RACE_H
#define FLOTILLA_RPC_HELLO_RACE_H

#include <stdbool.h>

enum hello_cause {
    HELLO_CAUSE_UNSTATED = 0, /* from release 0.7.0 */
    HELLO_CAUSE_OTHER = 1,
    HELLO_CAUSE_COPY = 2, /* another run of the caller's data directory or node id is known */
    /* The next three are usually races, which end by themselves. */
    HELLO_CAUSE_NOT_REGISTERED = 3, /* brokers learn of a new broker one after the other */
    HELLO_CAUSE_UNCONFIRMED = 4,    /* a restarted node's Hello has preceded the call back to it */
    HELLO_CAUSE_AGE_FELL = 5,       /* a copy, or a Hello that a later one has overtaken */
};

/* The reasons that have a cause of their own. The `may` of hello_answer returns these very objects. */
extern const char HELLO_NOT_REGISTERED[], HELLO_UNCONFIRMED[], HELLO_AGE_FELL[],
    HELLO_LATER_START[], HELLO_OTHER_COPY[];

enum hello_cause hello_cause_of_reason(const char *reason);
/* For a response with HELLO_CAUSE_UNSTATED. */
enum hello_cause hello_cause_of_previous_release(const char *message);

static inline bool hello_is_race(enum hello_cause cause)
{
    return cause >= HELLO_CAUSE_NOT_REGISTERED && cause <= HELLO_CAUSE_AGE_FELL;
}

#endif
