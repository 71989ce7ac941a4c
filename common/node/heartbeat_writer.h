/* Tells whether the bucket's heartbeat comes from this cluster, or from another copy of it. These are
 * the callbacks of struct bucket_opts, and `node` is a struct node. Used only on the event loop. */
#ifndef FLOTILLA_NODE_HEARTBEAT_WRITER_H
#define FLOTILLA_NODE_HEARTBEAT_WRITER_H

#include <stdbool.h>

struct owner_heartbeat;

void heartbeat_name_writer(void *node, struct owner_heartbeat *beat);
/* Whether this node has met the writer, or remembers it as it was when it wrote. */
bool heartbeat_knows_writer(void *node, const struct owner_heartbeat *beat);

#endif
