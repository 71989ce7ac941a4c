/* Finds out whether this node's data directory is an outdated copy, and keeps the node out of the
 * cluster if it is. docs/internals/outdated-directories.md has the design.
 *
 * Owned by struct node and used only on the event loop. */
#ifndef FLOTILLA_NODE_DIRECTORY_CHECK_H
#define FLOTILLA_NODE_DIRECTORY_CHECK_H

#include "common/config/config.h"
#include "common/node/node.h"

/* The last words of a process that asks to be started again, and cannot do that itself. */
#define DIRECTORY_CHECK_RESTART "this process must be started again"

/* Blocking: reads the verdict. */
struct directory_check *directory_check_new(struct node *n);
/* Calls the program's on_admitted once the node may open its replicas, which is never for an
 * outdated node. For a new directory, that call comes from inside this function. */
void directory_check_start(struct directory_check *c);
/* For the program's list_witnesses. A repeated address is ignored. This node's own registered address
 * counts too, because the original of a clone responds there. */
void directory_check_add_witness(struct directory_check *c, struct process_id process,
                                 const char *host, uint16_t port);
void directory_check_add_controllers(struct directory_check *c,
                                     const struct config_controllers *configured);
/* False, with the reason, while the node is not a member. */
bool directory_check_has_passed(const struct directory_check *c, char reason[256]);
/* The newest version of the access tables that a witness had at this node's start. The node's own
 * tables are outdated until its metadata has reached that index. */
uint64_t directory_check_access_version(const struct directory_check *c);
/* After a reload. Links keep the certificate that they began with, whereas a round opens new
 * connections, so the controllers see a renewed one (peer_certificates.h). */
void directory_check_show_certificate(struct directory_check *c);
/* No callback of the program follows. */
void directory_check_stop(struct directory_check *c);
void directory_check_close(struct directory_check *c, void (*on_closed)(void *arg), void *arg);
void directory_check_free(struct directory_check *c);

#endif
