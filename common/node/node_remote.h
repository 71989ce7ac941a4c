/* The part of RemoteReport that brokers and controllers share. Used only on the event loop. */
#ifndef FLOTILLA_NODE_NODE_REMOTE_H
#define FLOTILLA_NODE_NODE_REMOTE_H

#include "common/node/node.h"
#include "common/remote/bucket_probe.h"

/* Responds with the bucket's health, after a probe if the action is `check`. */
void node_handle_remote_report(struct request *take_r);
/* The node has a bucket. */
void node_probe_bucket(struct node *n, struct bucket_probe_waiter *w);

#endif
