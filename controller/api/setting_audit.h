/* Describes changed settings for the audit log and the history. Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_SETTING_AUDIT_H
#define FLOTILLA_CONTROLLER_API_SETTING_AUDIT_H

#include "controller/api/admin.h"
#include "controller/state/query.h"

/* "NAME: OLD -> NEW" for each of `changes` that alters a value; none if the arena is full.
 * They must have passed their checks, which admit no setting that holds a secret. `stored` has the
 * settings of a topic or of the cluster. */
struct string_array setting_audit_details(struct admin_call *c, struct acl_resource of,
                                          const struct config_rows *stored,
                                          const struct config_entry_array *changes);

#endif
