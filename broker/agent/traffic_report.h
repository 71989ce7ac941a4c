/* Adds the partitions' client traffic to a heartbeat every few seconds, for rebalancing. The counts of
 * a heartbeat that is lost are not sent again.
 *
 * Plain data in struct session, used only on the event loop. */
#ifndef FLOTILLA_BROKER_AGENT_TRAFFIC_REPORT_H
#define FLOTILLA_BROKER_AGENT_TRAFFIC_REPORT_H

#include "broker/metadata/topic_traffic.h"
#include "proto/gen/broker_heartbeat.h"

struct traffic_report {
    struct topic_traffic *counters;
    uint64_t filled_ms; /* the counters cover the time since */
};

void traffic_report_fill(struct traffic_report *r, uint64_t now_ms, struct arena *arena,
                         struct broker_heartbeat_request *out);

#endif
