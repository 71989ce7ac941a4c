/* Compares the controllers' view of which brokers are offline with this broker's own connections.
 * Stateless; used only on the event loop. */
#ifndef FLOTILLA_BROKER_AGENT_OFFLINE_BROKERS_H
#define FLOTILLA_BROKER_AGENT_OFFLINE_BROKERS_H

#include "broker/agent/agent.h"

/* The controllers say that it is offline, or they cannot say anything and the connections show it. */
bool offline_brokers_include(const struct agent *a, const struct cluster_broker *cb);
/* Names the brokers that the controllers do not hear although they run. */
void offline_brokers_report(const struct agent *a, struct arena *arena,
                            struct broker_heartbeat_request *q);

#endif
