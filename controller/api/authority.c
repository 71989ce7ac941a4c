#include "controller/api/authority.h"

#include <stddef.h>

#include "common/base/assert.h"

static bool is_near(const struct authority_caller *c)
{
    return c->is_loopback || c->is_allowed || c->is_controller_address;
}

static bool is_where_controllers_are(const struct authority_caller *c)
{
    return c->is_allowed || c->is_controller_address;
}

bool authority_may(enum api_class api_class, const struct authority_caller *c)
{
    switch (api_class) {
    case API_METADATA_READ:
    case API_METADATA_WRITE: return is_near(c);
    case API_INTER_BROKER: return c->said_hello && c->role == PROCESS_BROKER && is_near(c);
    case API_CONTROLLER:
        return c->said_hello && c->role == PROCESS_CONTROLLER && is_where_controllers_are(c);
    case API_DATA: return false; /* there are no records here */
    }
    UNREACHABLE();
}

const char *authority_may_greet(enum process_role role, bool is_known_controller,
                                const struct authority_caller *c)
{
    if (role == PROCESS_CONTROLLER) {
        if (!is_where_controllers_are(c))
            return "the address is neither a controller's nor in `allow`";
        return is_known_controller
                   ? NULL
                   : "unknown controller id; if it has joined, add it to `controllers` on the rejecting node";
    }
    if (role == PROCESS_BROKER)
        return is_near(c) ? NULL : "the address is neither loopback nor in `allow`";
    return "only controllers and brokers may send Hello";
}
