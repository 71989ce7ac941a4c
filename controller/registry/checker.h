/* The interface through which the registry parses and compares schemas. The program implements it
 * with the helper process, and the simulator with a stand-in.
 *
 * Its functions block, so they run in jobs. Each user brings a helper_process of its own. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_CHECKER_H
#define FLOTILLA_CONTROLLER_REGISTRY_CHECKER_H

#include "controller/decode/schema_check.h"

/* As schema_check_describe and schema_check_compare. */
struct schema_checker {
    enum helper_result (*describe)(struct helper_process *h, const struct schema_bundle *schema,
                                   struct schema_description *out, struct err *err);
    enum helper_result (*compare)(struct helper_process *h, const struct schema_bundle *new_schema,
                                  const struct schema_bundle *old_schema,
                                  enum schema_direction direction, struct slice *problems,
                                  struct err *err);
};

#endif
