/* How the topics of an SQS queue belong together. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_QUEUES_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_QUEUES_H

#include "broker/metadata/cluster.h"

/* The queue whose delayed messages this topic holds, or NULL. `staging` may be NULL. */
const struct cluster_topic *cluster_queue_of_staging(const struct cluster *cluster,
                                                     const struct cluster_topic *staging);
/* Whether it is enabled for dead letters, or a group names it for them. */
bool cluster_gets_dead_letters(const struct cluster *cluster, struct slice topic);

#endif
