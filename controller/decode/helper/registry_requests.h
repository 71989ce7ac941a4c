/* Serves the requests describe and compare of helper_protocol.h. Each function prints the body of
 * the response, or returns false with the reason for rejecting the new schema. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_REGISTRY_REQUESTS_H
#define FLOTILLA_DECODE_HELPER_REGISTRY_REQUESTS_H

#include "controller/decode/printer.h"
#include "controller/decode/schema_check.h"

bool registry_request_serve(enum helper_request request, struct slice body, struct printer *out,
                            struct err *err);

bool registry_request_describe(const struct schema_bundle *schema, struct printer *out,
                               struct err *err);
bool registry_request_compare(const struct schema_bundle *new_schema,
                              const struct schema_bundle *old_schema,
                              enum schema_direction direction, struct printer *out,
                              struct err *err);

#endif
