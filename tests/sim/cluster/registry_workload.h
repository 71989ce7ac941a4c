/* Clients that register, look up and delete schemas through all controllers at once. It checks:
 *
 * SR1  An acknowledged id, and an acknowledged version, has one schema for ever.
 * SR2  Unless it was deleted, no controller reports it as missing, and in the end all resolve it.
 * SR3  No reference dangles, and every version has its schema.
 * SR4  The live versions of a subject are compatible, also after concurrent registrations. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_REGISTRY_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_REGISTRY_WORKLOAD_H

#include "controller/state/store.h"
#include "tests/sim/cluster/flotilla.h"

struct registry_workload;

/* It runs whenever the world does. */
struct registry_workload *registry_workload_start(struct flotilla *f);
/* No further request is sent. */
void registry_workload_stop(struct registry_workload *w);
/* Stops the clients, and needs a healthy cluster. Returns the first violation, or NULL. */
const char *registry_workload_check(struct registry_workload *w);
size_t registry_workload_registrations(const struct registry_workload *w);
void registry_workload_free(struct registry_workload *w);

/* SR3, and that the counters match the rows. Returns the violation, or NULL. */
const char *registry_tables_violation(struct store *store);

#endif
