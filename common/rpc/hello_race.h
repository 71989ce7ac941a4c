/* Brokers learn of a new broker one after the other, so its first Hello to one of them may come too
 * early. Both sides recognize that rejection by its text, and do not warn about it at once. */
#ifndef FLOTILLA_RPC_HELLO_RACE_H
#define FLOTILLA_RPC_HELLO_RACE_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "common/base/err.h"

#define HELLO_NOT_REGISTERED "the broker is not registered yet, or is awaiting replacement"
/* The first Hello of a restarted node usually precedes the call back to it. */
#define HELLO_UNCONFIRMED "it has not responded at the address that this cluster has for it"
/* A Hello can also be overtaken by a later one of the same process. */
#define HELLO_AGE_FELL                                                                             \
    "its age has fallen, so it was reverted to an outdated copy, or its handshake was delayed"

/* The caller warns if it is still rejected after this time. */
enum { HELLO_RACE_MS = 10000 };

static inline bool hello_is_race(const char *rejection)
{
    return strstr(rejection, HELLO_NOT_REGISTERED) != NULL ||
           strstr(rejection, HELLO_UNCONFIRMED) != NULL ||
           strstr(rejection, HELLO_AGE_FELL) != NULL;
}

/* The latest rejection of a link's Hello. Its owner empties the text when a Hello succeeds. */
struct hello_refusal {
    struct err reason;
    uint64_t warn_at_ms; /* if that reason lasts; 0: the warning was logged */
};

/* Returns whether to warn now: once for each reason, and for a race only if it has lasted. */
static inline bool hello_refusal_note(struct hello_refusal *r, const char *why, uint64_t now_ms)
{
    if (strcmp(r->reason.text, why) != 0) {
        err_set(&r->reason, "%s", why);
        r->warn_at_ms = now_ms + (hello_is_race(why) ? HELLO_RACE_MS : 0);
    } else if (r->warn_at_ms == 0) {
        return false;
    }
    if (now_ms < r->warn_at_ms) return false;
    r->warn_at_ms = 0;
    return true;
}

#endif
