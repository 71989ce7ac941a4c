/* Checks what AlterConfigs and IncrementalAlterConfigs ask of a group's settings. */
#ifndef FLOTILLA_CONTROLLER_API_GROUP_CHANGES_H
#define FLOTILLA_CONTROLLER_API_GROUP_CHANGES_H

#include "controller/api/admin.h"
#include "proto/gen/incremental_alter_configs.h"

/* Gives the entries of the command to propose, in the request's arena. With `is_whole`, the settings
 * that the request does not name are deleted. */
struct admin_outcome group_changes_check(struct admin_call *c,
                                         const struct incremental_alter_configs_resource *asked,
                                         bool is_whole, struct config_entry_array *out);

#endif
