/* Tracks whether each replica of this broker has been in the ISR since the process started, for
 * /readyz/caught-up.
 *
 * Only a problem of this broker itself makes the result false again, and its replicas must then catch
 * up once more. The failure of one broker thus never makes the others unready. Embedded, zeroed, in
 * struct agent, and used only on the event loop. */
#ifndef FLOTILLA_BROKER_AGENT_CAUGHT_UP_H
#define FLOTILLA_BROKER_AGENT_CAUGHT_UP_H

#include <stdbool.h>
#include <stdint.h>

struct agent;

struct caught_up {
    bool is_reached;
    uint64_t polls;
    struct tracked_replica *replicas; /* of this broker in the metadata; none once is_reached */
};

/* Examines the replicas that have not caught up yet. If it returns false, `reason` names one. */
bool caught_up_poll(struct agent *a, char reason[256]);
void caught_up_close(struct caught_up *c);

#endif
