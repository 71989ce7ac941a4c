/* report -- what this broker hosts, as heartbeats say it: everything once, then what changed. Facts
 * that somebody may act upon are told at once; how far logs have come, which changes all the time, is
 * told with every heartbeat where somebody waits for it (a member catches up), else every five
 * seconds.
 * rule    before all folders were looked at nothing is reported: what is missing from a full report
 *         counts as lost
 * owner   struct session; loop thread */
#ifndef FLOTILLA_BROKER_AGENT_REPORT_H
#define FLOTILLA_BROKER_AGENT_REPORT_H

#include "broker/metadata/cluster.h"
#include "broker/partition/catalog.h"
#include "proto/gen/broker_heartbeat.h"

struct report;

struct report *report_new(struct env *env, const struct catalog *catalog,
                          const struct cluster *cluster);
void report_free(struct report *r);
/* Fills replicas, gone, erased, strangers, disk and is_full; everything in the arena. The catalog is
 * open. */
void report_fill(struct report *r, struct arena *a, struct broker_heartbeat_request *out);
/* What was filled last has arrived; only then the next one builds upon it. */
void report_told(struct report *r);
/* The other side knows nothing: the next one is full. */
void report_forget(struct report *r);

#endif
