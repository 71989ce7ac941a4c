/* One look at the cluster for the sake of operations: what runs, what is moving, and the plan for all
 * that is left to move. Nothing is carried over from one survey to the next, so a new controller
 * leader, a changed goal and a failed broker all need no special handling.
 *
 * A survey borrows from the reconciler and must be closed in the same event-loop iteration. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_SURVEY_H
#define FLOTILLA_CONTROLLER_RECONCILE_SURVEY_H

#include "controller/plan/balance.h"
#include "controller/reconcile/reconciler.h"
#include "controller/state/query_operations.h"

struct survey_broker {
    bool is_online;
    bool is_overdue;   /* offline for so long that auto_rebalance replaces its replicas */
    uint32_t rows;     /* its replicas, including those that are leaving or being deleted */
    uint32_t incoming; /* its replicas that do not vote yet */
};

struct survey_partition {
    const struct wanted_partition *wanted;
    const struct seen_leader *leader;      /* NULL unless one serves */
    bool is_changing;                      /* a replica is joining or leaving */
    const struct operation_row *operation; /* that its planned move is for; NULL: it has none */
};

struct survey {
    struct reconciler *reconciler;
    struct arena arena;
    const struct wanted *wanted;
    struct seen seen;
    struct operation_rows operations;
    struct reassignment_rows reassignments;
    /* Its brokers are those of `wanted`, and its partitions those that are not being deleted. The
     * next two arrays are parallel to them. */
    struct balance plan;
    struct survey_broker *brokers;
    struct survey_partition *partitions;
    /* This controller has only just become leader, and some broker has not reported yet. */
    bool is_premature;
    bool knows_traffic; /* otherwise the plan has none, and does not even it out */
    /* A broker that is offline or in maintenance, so that evening out must wait; NULL if none. */
    const struct wanted_broker *absent;
};

/* `proposed`, unless NULL, is planned for as if it were running. False if the metadata exceeds the
 * memory limit. survey_close must follow in either case. */
bool survey_open(struct survey *s, struct reconciler *r, const struct operation_row *proposed);
void survey_close(struct survey *s);

/* The index of a broker in `brokers`, or -1. */
int survey_broker_index(const struct survey *s, int32_t node_id);
/* What the partition's new replicas have yet to copy. */
uint64_t survey_bytes_left(const struct sessions *sessions, const struct wanted_partition *p);

#endif
