/* Carries out the operations on the leading controller. It decides which partitions are reassigned
 * next; the reconciler then moves their replicas as after any reassignment.
 *
 * Owned by the reconciler and used only on the event loop. It keeps nothing that the next leader
 * needs. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_BALANCER_H
#define FLOTILLA_CONTROLLER_RECONCILE_BALANCER_H

#include "controller/reconcile/progress.h"

struct balancer;

struct balancer *balancer_new(struct reconciler *r);
/* After balancer_stop. */
void balancer_free(struct balancer *b);
/* Called after each comparison: starts a round if the metadata has changed or one is due. */
void balancer_poke(struct balancer *b);
/* This controller no longer leads. */
void balancer_stop(struct balancer *b);

struct balancer_report {
    uint64_t operation_id;  /* 0: the moves that belong to no operation */
    uint32_t moves_started; /* as the operation's row had it then */
    struct progress progress;
    int64_t remaining_ms; /* -1: unknown */
    /* private */
    struct estimator estimator;
};

/* As of the last round; NULL if the operation has started since. Valid until the next round. */
const struct balancer_report *balancer_report(const struct balancer *b, uint64_t operation_id);

#endif
