/* api_table -- every API that a broker serves, on clients' listeners and on the control listener: one
 * row each. Dispatch, ApiVersions and metrics come from it. */
#ifndef FLOTILLA_BROKER_HANDLERS_API_TABLE_H
#define FLOTILLA_BROKER_HANDLERS_API_TABLE_H

#include "common/rpc/service.h"

extern const struct api_row broker_api_table[];
extern const size_t broker_api_table_n;

#endif
