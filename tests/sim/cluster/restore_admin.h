/* The operator's side of a restore from the bucket. Each function runs the world until it has its
 * result, and fails the test if that takes longer than RESTORE_WAIT_MS. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_RESTORE_ADMIN_H
#define FLOTILLA_TESTS_SIM_CLUSTER_RESTORE_ADMIN_H

#include "proto/gen/restore_cluster.h"
#include "tests/sim/cluster/two_clusters.h"

enum { RESTORE_WAIT_MS = 600000 };

/* Repeats the request while there is no leader or the bucket is being read. A preview or a start
 * reads the bucket again. The response is in the arena. */
struct restore_cluster_response restore_admin_ask(struct served_cluster *c,
                                                  enum restore_cluster_action action,
                                                  struct arena *arena);
/* The same for a request with options. */
struct restore_cluster_response
restore_admin_send(struct served_cluster *c, struct restore_cluster_request q, struct arena *arena);
/* Both try again if a fault of the bucket fails the start. */
void restore_admin_start_with(struct served_cluster *c, struct restore_cluster_request q);
void restore_admin_start(struct served_cluster *c);
/* Also true while the controllers have no leader. It does not run the world. */
bool restore_admin_is_running(struct served_cluster *c);
/* Waits for the end of the restore, and until the cluster has settled. */
void restore_admin_await(struct served_cluster *c);
/* Previews and starts the restore of q.topic, and returns the last response. */
struct restore_cluster_response restore_admin_start_topic(struct served_cluster *c,
                                                          struct restore_cluster_request q,
                                                          struct arena *arena);
/* Repeats that until the restore has ended. */
void restore_admin_finish_topic(struct served_cluster *c, struct restore_cluster_request q);

#endif
