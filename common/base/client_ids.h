/* The client ids with which Flotilla's own programs send Kafka requests. */
#ifndef FLOTILLA_BASE_CLIENT_IDS_H
#define FLOTILLA_BASE_CLIENT_IDS_H

#include "common/base/slice.h"

/* Stands for the clients of the HTTP API and of the schema registry, which send none. */
#define GATEWAY_CLIENT_ID "flotilla-http"

/* The CLI, a mirror, or the web console, which runs the CLI's commands. */
static inline bool client_id_is_own(struct slice client_id)
{
    return slice_equal_text(client_id, "flotilla") ||
           slice_equal_text(client_id, "flotilla-console");
}

#endif
