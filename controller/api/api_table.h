/* api_table -- every API that a controller serves, all on the control listener: one row each.
 * Dispatch, ApiVersions, authorization by class and metrics come from it. */
#ifndef FLOTILLA_CONTROLLER_API_API_TABLE_H
#define FLOTILLA_CONTROLLER_API_API_TABLE_H

#include "common/rpc/service.h"

extern const struct api_row controller_api_table[];
extern const size_t controller_api_table_n;

#endif
