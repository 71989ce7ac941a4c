/* Collects a broker's findings about its groups and clients for a heartbeat, on the event loop. */
#ifndef FLOTILLA_BROKER_FINDINGS_H
#define FLOTILLA_BROKER_FINDINGS_H

#include "common/health/problems.h"
#include "proto/gen/broker_heartbeat.h"

struct broker;

void findings_report(const struct broker *b, struct arena *a, struct broker_heartbeat_request *q);

#endif
