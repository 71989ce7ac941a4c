/* process -- one controller or broker, as others name it. */
#ifndef FLOTILLA_BASE_PROCESS_H
#define FLOTILLA_BASE_PROCESS_H

#include <stdint.h>

enum process_role { PROCESS_CONTROLLER = 1, PROCESS_BROKER = 2 };

static inline const char *process_role_name(enum process_role role)
{
    return role == PROCESS_BROKER ? "broker" : "controller";
}

struct process_id {
    int32_t node_id; /* unique within its role */
    enum process_role role;
};

#endif
