/* The rules of admin requests that depend on the cluster's authorization mode.
 *
 * Only a super user of the controller leader changes the mode. An ACL is not enough, because a lower
 * mode lifts every Deny. A higher one therefore never locks out the administrator who has set it. A
 * controller without logins knows no administrator, so there any caller may choose off or audit. */
#ifndef FLOTILLA_CONTROLLER_API_MODE_CHANGE_H
#define FLOTILLA_CONTROLLER_API_MODE_CHANGE_H

#include "controller/api/admin.h"
#include "proto/gen/incremental_alter_configs.h"

/* Checks a change of the cluster's setting `authorization`, and puts its row into `out`. */
struct admin_outcome mode_change_check(struct admin_call *c,
                                       const struct incremental_alter_configs_config *change,
                                       struct config_entry *out);
/* Refuses new ACLs with SECURITY_DISABLED if no node would check them. */
struct admin_outcome mode_admit_acls(struct admin_call *c);

#endif
