/* A node as a witness of its peers' data directories. It keeps the latest run that it has seen of
 * each in the file `peers`, and shows those runs to a peer that checks its directory
 * (directory_check.h).
 *
 * Owned by struct node and used only on the event loop. */
#ifndef FLOTILLA_NODE_WITNESS_H
#define FLOTILLA_NODE_WITNESS_H

#include "common/node/node.h"

/* Blocking: reads the file into n->known. */
struct witness *witness_new(struct node *n);
/* Writes the file in the background, if anything has changed. */
void witness_save(struct witness *w);
/* The wall clock, to about a second, when this node's directory last aged. For a snapshot, that is
 * when it was taken. 0 if it is unknown. */
int64_t witness_ran_until_ms(const struct witness *w);
/* The wall clock when this release first ran on the directory. A rollback resets it. */
int64_t witness_program_since_ms(const struct node *n);
/* Saves for the last time. */
void witness_close(struct witness *w, void (*on_closed)(void *arg), void *arg);
void witness_free(struct witness *w);

/* Responds to a Hello with is_check. */
void witness_respond(struct witness *w, struct request *take_r);
/* Whether this node's own check, which it sends to its registered address too, has arrived here. */
bool witness_has_heard_itself(const struct witness *w);

#endif
