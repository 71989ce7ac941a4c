/* Decides whether a status that lacks a problem shows that it has ended. It does only if whatever the
 * problem names is reporting: its node, its topic's partitions, or its group's coordinator.
 *
 * Used only on the event loop of the leader. */
#ifndef FLOTILLA_CONTROLLER_API_STATUS_EVIDENCE_H
#define FLOTILLA_CONTROLLER_API_STATUS_EVIDENCE_H

#include "common/health/problems.h"
#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

struct evidence_subject {
    enum problem_code code;
    struct slice object; /* as in struct problem */
    struct slice topic;  /* of a topic or partition; empty: any topic */
    struct slice group;
};

struct evidence_gap {
    const char *reason;      /* NULL if there is no gap */
    struct remedy_node node; /* that is silent, if it is known */
    bool is_failure;         /* the subject is that node, and it has not stopped cleanly */
};

/* `s` must have its brokers, and for a problem of a controller also the controllers. */
struct evidence_gap status_evidence_gap(struct controller *c,
                                        const struct cluster_status_response *s,
                                        const struct evidence_subject *subject);

#endif
