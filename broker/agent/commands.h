/* Batches of the controller's start and stop commands. agent.h has the single ones. */
#ifndef FLOTILLA_BROKER_AGENT_COMMANDS_H
#define FLOTILLA_BROKER_AGENT_COMMANDS_H

#include "broker/agent/agent.h"

void agent_handle_starts(struct agent *a, struct request *take_r);
void agent_handle_stops(struct agent *a, struct request *take_r);

#endif
