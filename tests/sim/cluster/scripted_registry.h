/* A source's schema registry for simulated mirrors. There is one, which every address leads to, and
 * a test changes it directly. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SCRIPTED_REGISTRY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SCRIPTED_REGISTRY_H

#include <jansson.h>

#include "controller/schema_copy/source_transport.h"

enum registry_dialect {
    DIALECT_PAGED,    /* /schemas has a small limit of its own */
    DIALECT_UNPAGED,  /* it ignores `offset` and `limit`, and inverts `deleted`, like Karapace */
    DIALECT_UNLISTED, /* it does not exist, as in Redpanda */
    DIALECTS
};

struct scripted_registry {
    enum registry_dialect dialect;
    bool is_down;
    uint64_t paused_ms; /* the sum of the reader's pauses, which take no simulated time */
    json_t *versions;   /* the rows of /schemas; a soft-deleted one has "deleted": true */
    json_t *responses;  /* by path, with its query: a body, or an HTTP status */
    void (*before_request)(const char *path); /* may be NULL */
};

extern struct scripted_registry scripted_registry;
extern const struct source_transport scripted_registry_transport;

/* Empties it. Call it before the first use. */
void scripted_registry_reset(void);
/* Returns the new row, which the test may change. The subject must need no escapes. */
json_t *scripted_registry_add(const char *subject, int version, int id, const char *text);
void scripted_registry_respond(const char *path, const char *json);

#endif
