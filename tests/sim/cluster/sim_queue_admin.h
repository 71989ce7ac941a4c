/* Lets simulated brokers serve QueueAdmin, so that flotilla queue create and config run in the
 * simulation. A real broker gives each request a thread; here it runs as in sim_http.h, and as
 * the anonymous user. An error then lacks its cause, so a dead-letter queue must exist already. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_QUEUE_ADMIN_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_QUEUE_ADMIN_H

#include "tests/sim/cluster/flotilla.h"

/* For one cluster at a time. Its brokers must run, and must not end while a request is open. */
void sim_queue_admin_install(struct flotilla *f);

#endif
