/* The defaults of topics, in three layers: this broker's file, the retention that the controllers have
 * derived from all brokers' files (common/config/file_retention.h), and what is set for the cluster.
 *
 * Part of struct cluster, and used only on the event loop. */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_DEFAULTS_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_DEFAULTS_H

#include "broker/metadata/cluster.h"

/* The first two layers. cluster_topic_defaults has all three. */
const struct topic_config *cluster_file_defaults(const struct cluster *c);

/* ---- for broker/metadata ---- */

/* Computes the layers again. Without any metadata, the defaults delete nothing. */
void cluster_defaults_update(struct cluster *c);

#endif
