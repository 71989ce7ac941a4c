/* How requests reach the source's registry. The program uses libcurl, and the simulator a stand-in.
 *
 * A connection is opened and closed on the event loop. In between, one job uses it. */
#ifndef FLOTILLA_CONTROLLER_SCHEMA_COPY_SOURCE_TRANSPORT_H
#define FLOTILLA_CONTROLLER_SCHEMA_COPY_SOURCE_TRANSPORT_H

#include <stdatomic.h>

#include "common/base/err.h"
#include "controller/decode/printer.h"
#include "proto/gen/mirror_tables.h"

struct source_transport {
    /* Copies the settings, and sends nothing. Setting *is_canceled ends a request within a second. */
    void *(*open)(const struct mirror_registry *source, atomic_bool *is_canceled);
    /* Blocks. Returns the HTTP status, or 0 with the reason in `err`. */
    int (*get)(void *connection, const char *path, struct printer *body, struct err *err);
    /* Blocks before a retry. A cancellation ends it early. */
    void (*pause)(void *connection, uint64_t ms);
    void (*close)(void *take_connection);
};

extern const struct source_transport source_transport_http;

/* Why these settings cannot be used, or NULL. */
const char *source_transport_problem(const struct mirror_registry *source);

#endif
