/* The part of ClusterStatus that shows each process's TLS mode, plaintext connections and certificate
 * expiry, as the process reported them in its latest Hello. */
#ifndef FLOTILLA_CONTROLLER_API_SECURITY_REPORT_H
#define FLOTILLA_CONTROLLER_API_SECURITY_REPORT_H

#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* Lists the connected controllers and brokers of `a`, or none if none of them uses TLS or ACLs or
 * if the arena is full. */
void security_report_add(struct controller *c, struct arena *arena,
                         struct cluster_status_response *a);
/* Says whether ACLs for groups can match. Returns false if the arena is full. */
bool security_report_add_group_rules(struct controller *c, struct arena *arena,
                                     struct cluster_status_response *a);
/* Adds a node through which enforced ACLs can be evaded, and a difference between the nodes' options,
 * if there are any. Returns false if the arena is full. */
bool security_report_add_gap(struct controller *c, struct arena *arena,
                             struct cluster_status_response *a);
/* Adds a staging topic that a Deny stops, if there is one. False if the arena is full. */
bool security_report_add_stopped_path(struct controller *c, struct arena *arena,
                                      struct cluster_status_response *a);
/* Says what the brokers' options make of a principal, which may be empty. */
void security_report_explain(struct controller *c, struct slice principal,
                             struct cluster_status_response *a);

#endif
