/* The built-in schema registry of one controller. It serves requests of Confluent's REST API from
 * the local database, and knows nothing of the transport or of the other controllers.
 *
 * Owned by struct controller and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_SCHEMA_REGISTRY_H
#define FLOTILLA_CONTROLLER_REGISTRY_SCHEMA_REGISTRY_H

#include "common/security/authorizer.h"
#include "controller/state/metadata_group.h"

/* Of a request's body. A schema of 1 MiB fits even if JSON has to escape every character. */
#define LIMIT_REGISTRY_REQUEST_BYTES (MIB(2) + KIB(256))
/* Of one listing. `offset` and `limit` divide a larger one. */
#define LIMIT_REGISTRY_LISTING_BYTES MIB(32)
/* Requests that wait for the helper, for their turn to change something or for a long listing. */
#define LIMIT_REGISTRY_WAITING 256

enum { REST_TIMEOUT_MS = 25000 }; /* Confluent's clients wait for 30 s or more */

struct schema_checker;
struct schema_registry;

struct rest_request {
    struct slice method;
    struct slice target; /* the path and the query, percent-encoded */
    struct slice body;
};

struct rest_response {
    int status;
    struct slice body;
    bool is_plain_text;
};

enum rest_authority {
    REST_AS_LEADER,  /* may change something, and confirms leadership before it reports a miss */
    REST_AS_REPLICA, /* responds with status 503 instead of a change or a miss */
};

/* The struct, and everything that it points to, stays in place until the callback. */
struct rest_op {
    struct rest_request request;
    struct authorizer_client client;
    enum rest_authority authority;
    bool has_outside_registry; /* the controller has schema_registry.url */
    /* Runs exactly once, never from inside rest_op_start. The response is borrowed. */
    void (*cb)(struct rest_op *op, const struct rest_response *response);
};

struct schema_registry *schema_registry_new(struct env *env, struct node *node,
                                            struct metadata_group *metadata);
/* The default is the helper process. */
void schema_registry_set_checker(struct schema_registry *r, const struct schema_checker *checker);
const struct schema_checker *schema_registry_checker(const struct schema_registry *r);
/* When a client last asked this leader for an id that a mirror may be about to copy, or 0. */
uint64_t schema_registry_copy_wanted_ms(const struct schema_registry *r);
/* Fails the waiting requests and all later ones. */
void schema_registry_stop(struct schema_registry *r);
/* Calls back when no job runs, never from inside. */
void schema_registry_close(struct schema_registry *r, void (*on_closed)(void *arg), void *arg);
void schema_registry_free(struct schema_registry *r);

void rest_op_start(struct schema_registry *r, struct rest_op *op);

enum rest_kind {
    REST_IMMUTABLE, /* any replica that has an answer has the right one */
    REST_READ,      /* the leader has the right answer, and a replica a useful one */
    REST_CHANGE,    /* or a check, which may take as long */
};
enum rest_kind rest_kind_of(const struct rest_request *request);
/* The schema id in the path, or 0. */
int32_t rest_id_of(const struct rest_request *request);
/* The GUID in the path, or zero. */
struct uuid rest_guid_of(const struct rest_request *request);

#endif
