/* authority -- who may ask a controller for what, as long as there are no certificates: by address,
 * and by what was said in an accepted hello. Pure.
 *
 *   admin (MetadataRead, MetadataWrite)   from loopback, the `allow` list, a controller's address
 *   brokers (InterBroker)                 said hello as a broker, from such an address
 *   controllers (Controller)              said hello as a known controller, from a controller's
 *                                         address or the `allow` list */
#ifndef FLOTILLA_CONTROLLER_API_AUTHORITY_H
#define FLOTILLA_CONTROLLER_API_AUTHORITY_H

#include <stdbool.h>

#include "common/base/process.h"
#include "common/rpc/service.h"

struct authority_caller {
    bool is_loopback;
    bool is_allowed;            /* by the `allow` list */
    bool is_controller_address; /* of a configured controller, or a member of the metadata group */
    bool said_hello;
    enum process_role role; /* if it said hello */
};

bool authority_may(enum api_class api_class, const struct authority_caller *c);

/* May a process greet? NULL = yes, else why not. is_known_controller: its node id is configured or a
 * member. */
const char *authority_may_greet(enum process_role role, bool is_known_controller,
                                const struct authority_caller *c);

#endif
