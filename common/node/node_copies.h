/* node_copies -- api 1012 on the wire: a replica's questions about another log, and the answers to
 * others. What is asked and answered is common/raft's (host_ask, host_read_entries). */
#ifndef FLOTILLA_NODE_NODE_COPIES_H
#define FLOTILLA_NODE_NODE_COPIES_H

#include "common/node/node.h"

/* host_options.ask and ask_cancel; owner = struct node. */
void node_ask(void *owner, struct host_ask *a);
void node_ask_cancel(void *owner, struct host_ask *a);

#endif
