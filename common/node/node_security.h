/* Applies the options of authentication, authorization and auditing to a node's service.
 *
 * Once the cluster has options in force (common/config/options_in_force.h), the node's file only
 * proposes:
 *
 * - A super user, an audience, a CA or a token key counts if the file has it and it is in force.
 * - A principal is locked out if the file or the options in force list it.
 * - The issuer, and the options that turn a credential into names, have the value in force. A rolling
 *   change therefore switches all nodes at once.
 *
 * Two grants need no vote. The CA of the node's own certificate issues administrators, because the other
 * nodes trust it or reject this one; that is the way back in after any mistake. A key from a URL that
 * is in force counts at once, because a provider rotates its keys at any time.
 *
 * Owned by struct node and used only on the event loop. */
#ifndef FLOTILLA_NODE_NODE_SECURITY_H
#define FLOTILLA_NODE_NODE_SECURITY_H

#include "common/config/security.h"
#include "common/node/node.h"

/* Call it after node_open and before the first listener. `config` outlives the node. */
enum status node_security_open(struct node *n, const struct config_security *config,
                               struct err *err);
/* After SIGHUP: reopens the audit log, loads the OAuth key set, and applies `authorization` and
 * `deny_principals`. */
void node_security_reload(struct node *n, const struct config_security *config);
/* Applies the options in force. Call it also with tables that may be outdated. */
void node_security_use_access(struct node *n, const struct access *access);
/* `super_users`, `tls.principal` and `oauth` as they apply now. They change in place. */
const struct config_security *node_security_applied(const struct node *n);
/* Also if it was never opened. */
void node_security_free(struct node *n);
/* Whether this node's own `deny_principals` binds the principal. */
bool node_security_lists_as_denied(const struct node *n, const struct principal *principal);
/* Converts CONFIG_AUTH bits to the AUTH_BIT set of service_listener_opts. */
unsigned node_auth_methods(unsigned authentication);

#endif
