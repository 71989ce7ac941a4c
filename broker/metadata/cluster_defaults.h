/* The defaults of topics, in three layers: this broker's file, the retention that the controllers have
 * derived from all brokers' files (common/config/file_option.h), and what is set for the cluster.
 *
 * Part of struct cluster, and used only on the event loop. */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_DEFAULTS_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_DEFAULTS_H

#include "broker/metadata/cluster.h"
#include "common/config/file_option.h"

/* The first two layers. cluster_topic_defaults has all three. */
const struct topic_config *cluster_file_defaults(const struct cluster *c);
/* The built-in default, which for tiering depends on the cluster. It is reported as such, because
 * tools that copy a topic to another cluster send every other value. */
const char *cluster_topic_preset(const struct cluster *c, const struct topic_option *o);
/* The cluster's value of an option for which this broker's file has `stated`. */
int64_t cluster_option_in_force(const struct cluster *c, enum file_option which, int64_t stated);

/* ---- for broker/metadata ---- */

/* Computes the layers again. Without any metadata, the defaults delete nothing. */
void cluster_defaults_update(struct cluster *c);

#endif
