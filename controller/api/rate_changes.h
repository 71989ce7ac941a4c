/* Checks changes of the transfer rates (common/config/rate_setting.h) for AlterConfigs. */
#ifndef FLOTILLA_CONTROLLER_API_RATE_CHANGES_H
#define FLOTILLA_CONTROLLER_API_RATE_CHANGES_H

#include "common/config/rate_setting.h"
#include "controller/api/admin.h"
#include "controller/state/query.h"
#include "proto/gen/incremental_alter_configs.h"

/* The node id in the name of a broker resource. */
bool rate_change_parse_broker(struct slice name, int32_t *out);

/* `stored` has the cluster's settings. `out` gets the entry to propose, or is left alone if there is
 * nothing to do. */
struct admin_outcome rate_change_check(struct admin_call *c, const struct config_rows *stored,
                                       enum rate_setting setting, int32_t broker,
                                       const struct incremental_alter_configs_config *change,
                                       struct config_entry *out);

#endif
