/* node_metrics -- what controllers and brokers alike show: syncs, logs per sync, bytes, connections. */
#ifndef FLOTILLA_NODE_NODE_METRICS_H
#define FLOTILLA_NODE_NODE_METRICS_H

#include "common/node/node.h"

void node_metrics_open(struct node *n);

#endif
