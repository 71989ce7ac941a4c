/* Decides whether a request may place new partitions now, and lets it wait for brokers otherwise.
 *
 * The number of replicas follows the registered brokers, not those that happen to run. Otherwise a
 * topic that is created during an outage would acknowledge records with a single copy. A minority of
 * a partition's replicas may go to offline brokers, which catch up when they return.
 *
 * The structs live in the request's arena, and are used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_NEW_PARTITIONS_H
#define FLOTILLA_CONTROLLER_API_NEW_PARTITIONS_H

#include "controller/api/admin.h"
#include "controller/api/waits.h"
#include "controller/plan/placement.h"

struct placement_brokers {
    struct placement_broker *at;
    size_t n;
};

struct new_partitions {
    struct wait wait; /* the owner sets its callback */
    struct placement_brokers *brokers;
    int wish; /* 0 until new_partitions_check has passed the request's numbers */
};

/* For how much longer a new controller leader expects the first report of some broker. Until then
 * it cannot tell that broker from a dead one. */
uint64_t new_partitions_reports_due_ms(struct controller *c, struct placement_brokers *brokers);

/* Checks a request for a topic of so many partitions. It fails with NOT_ENOUGH_REPLICAS, which is
 * retriable, while no majority of the replicas could run. */
struct admin_outcome new_partitions_check(struct new_partitions *p, struct admin_call *c,
                                          int partitions, int wish);

/* Starts `wait` and returns true if the request's checks found no other fault, reports or brokers are
 * missing, and time is left. The callback checks again, also after a timeout. */
bool new_partitions_await_brokers(struct new_partitions *p, struct admin_call *c,
                                  struct admin_outcome checked, uint64_t until_ms);

#endif
