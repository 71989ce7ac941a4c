#include "common/rpc/hello_race.h"

#include <string.h>

const char HELLO_NOT_REGISTERED[] = "the broker is not registered yet, or is awaiting replacement";
const char HELLO_UNCONFIRMED[] = "it has not responded at the address that this cluster has for it";
const char HELLO_AGE_FELL[] =
    "its age has fallen, so it was reverted to an outdated copy, or its handshake was delayed";
const char HELLO_LATER_START[] =
    "its data directory is an outdated copy, because a later start was already registered";
const char HELLO_OTHER_COPY[] = "another process runs from a copy of its data directory";

/* Release 0.7.0 sends no cause, and searches a rejection for these phrases. The last three are in
 * acquaintances.c. Keep their wording while a peer can run that release. */
static const struct {
    const char *text;
    enum hello_cause cause;
} reasons[] = {
    { HELLO_NOT_REGISTERED, HELLO_CAUSE_NOT_REGISTERED },
    { HELLO_UNCONFIRMED, HELLO_CAUSE_UNCONFIRMED },
    { HELLO_AGE_FELL, HELLO_CAUSE_AGE_FELL },
    { HELLO_LATER_START, HELLO_CAUSE_COPY },
    { HELLO_OTHER_COPY, HELLO_CAUSE_COPY },
    { "outdated copy", HELLO_CAUSE_COPY },
    { "running with another data directory", HELLO_CAUSE_COPY },
    { "copies of one data directory", HELLO_CAUSE_COPY },
};

enum hello_cause hello_cause_of_reason(const char *reason)
{
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (reason == reasons[i].text) return reasons[i].cause;
    return HELLO_CAUSE_OTHER;
}

enum hello_cause hello_cause_of_previous_release(const char *message)
{
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (strstr(message, reasons[i].text) != NULL) return reasons[i].cause;
    return HELLO_CAUSE_OTHER;
}
