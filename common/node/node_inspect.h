/* The control APIs with which an operator looks into one running broker or controller: DescribeNode
 * and LogLevel. They store nothing, so they work at every feature level and without a quorum. */
#ifndef FLOTILLA_NODE_NODE_INSPECT_H
#define FLOTILLA_NODE_NODE_INSPECT_H

#include "common/rpc/request.h"

void node_handle_describe_node(struct request *take_r);
void node_refuse_describe_node(struct request *take_r, enum status why, const char *text);
void node_handle_log_level(struct request *take_r);
void node_refuse_log_level(struct request *take_r, enum status why, const char *text);

#endif
