/* Applies the options of authentication, authorization and auditing to a node's service. */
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
/* Whether this node's own `deny_principals` binds the principal. A controller also rejects a user that
 * every broker locks out. */
bool node_security_lists_as_denied(const struct node *n, const struct principal *principal);
/* Converts CONFIG_AUTH bits to the AUTH_BIT set of service_listener_opts. */
unsigned node_auth_methods(unsigned authentication);

#endif
