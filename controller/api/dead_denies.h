/* Keeps Denies that bind no request (common/security/dead_rule.h) from passing for protection.
 *
 * CreateAcls refuses them. It also refuses a Deny that can bind, but hardly as meant, unless the request states that its
 * names are real. That question is asked only once, so no stored Deny that can bind is called dead.
 *
 * A mirror or a restore copies whatever was stored, and so does an upgrade, so ClusterStatus names a stored
 * dead one. Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_DEAD_DENIES_H
#define FLOTILLA_CONTROLLER_API_DEAD_DENIES_H

#include "common/security/acl.h"
#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

/* `acl` has passed acl_binding_check. If the result is true, `why` quotes it and gives the cause. */
bool dead_denies_judge(struct controller *c, const struct acl_binding *acl, struct err *why);
/* Likewise for a Deny that is not dead. */
bool dead_denies_doubt(struct controller *c, const struct acl_binding *acl, struct err *why);
/* Returns false if the arena is full. */
bool dead_denies_report(struct controller *c, struct arena *arena,
                        struct cluster_status_response *a);

#endif
