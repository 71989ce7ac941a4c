/* report -- what this broker hosts, as heartbeats say it: everything once, then what changed. Facts
 * that somebody may act upon are told at once; how far logs have come, which changes all the time, is
 * told with every heartbeat where somebody waits for it (a member catches up), else every five
 * seconds. A change is seen only when its replica is examined: docs/internals/metadata.md says when.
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
/* Whether each replica is reported with the name of its topic. */
void report_name_topics(struct report *r, bool names_topics);
/* Leaders report a transaction that is open for longer than this. Until it is set, they report none. */
void report_set_transaction_timeout_max(struct report *r, uint64_t timeout_ms);
/* This replica may have changed, appeared or disappeared. */
void report_note(struct report *r, uint64_t raft_group, uint64_t replica_id);

/* Which replicas are examined for changes. A full report always examines all of them. */
enum report_scope { REPORT_NOTED_REPLICAS, REPORT_ALL_REPLICAS };
/* Fills replicas, gone, erased, strangers, disk and is_full; everything in the arena. The catalog is
 * open. */
void report_fill(struct report *r, enum report_scope scope, struct arena *a,
                 struct broker_heartbeat_request *out);
/* What was filled last has arrived; only then the next one builds upon it. */
void report_told(struct report *r);
/* The other side knows nothing: the next one is full. */
void report_forget(struct report *r);
/* How many times a replica was examined so far: a measure of work. */
uint64_t report_examined(const struct report *r);

#endif
