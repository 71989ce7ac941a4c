/* Tells whether the bucket's heartbeat comes from this cluster, or from another copy of it. These are
 * the callbacks of struct bucket_opts, and `node` is a struct node. Used only on the event loop. */
#ifndef FLOTILLA_NODE_HEARTBEAT_WRITER_H
#define FLOTILLA_NODE_HEARTBEAT_WRITER_H

#include "common/remote/bucket_node.h"

struct config_controllers;
struct node;

/* A copy at other addresses has other controllers. A heartbeat has room only for their hashes. */
void heartbeat_note_controllers(struct node *n, const struct config_controllers *configured);
/* Blocking. Creates the file `moved` if the metadata has this node at another address than the one that
 * it advertises. Call it before the metadata can change. */
void heartbeat_note_address(const struct node *n, const char *stored_host, uint16_t stored_port);
void heartbeat_name_writer(void *node, struct owner_heartbeat *beat);
/* If the heartbeat names no writer, only a node that has never moved is known to be the original. */
enum heartbeat_writer heartbeat_find_writer(void *node, const struct owner_heartbeat *beat);

#endif
