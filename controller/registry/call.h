/* One request on its way through the registry. Private to controller/registry.
 *
 * A request is a chain of short steps, so that no request holds up the event loop. Every step ends
 * in exactly one of three ways: it responds (rest_reply, rest_fail), it names the next step
 * (rest_continue), or it starts something that runs the next step later (rest_lock, rest_describe,
 * rest_compare, rest_propose). The tables can change between two steps. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_CALL_H
#define FLOTILLA_CONTROLLER_REGISTRY_CALL_H

#include "controller/decode/printer.h"
#include "controller/registry/schema_json.h"
#include "controller/registry/schema_registry.h"

/* Confluent's error codes. Their first three digits are the HTTP status. */
enum rest_error {
    REST_BAD_REQUEST = 400,
    REST_NO_ROUTE = 404,
    REST_WRONG_METHOD = 405,
    REST_INCOMPATIBLE = 409,
    REST_DENIED = 40301,
    REST_NO_SUBJECT = 40401,
    REST_NO_VERSION = 40402,
    REST_NO_SCHEMA = 40403,
    REST_SUBJECT_SOFT_DELETED = 40404,
    REST_SUBJECT_NOT_SOFT_DELETED = 40405,
    REST_VERSION_SOFT_DELETED = 40406,
    REST_VERSION_NOT_SOFT_DELETED = 40407,
    REST_NO_COMPATIBILITY = 40408,
    REST_NO_MODE = 40409,
    REST_INVALID_SCHEMA = 42201,
    REST_INVALID_VERSION = 42202,
    REST_INVALID_COMPATIBILITY = 42203,
    REST_INVALID_MODE = 42204,
    REST_NOT_PERMITTED = 42205,
    REST_REFERENCED = 42206,
    REST_INVALID_SUBJECT = 42208,
    REST_TOO_LARGE = 42209,
    REST_STORE_FAILED = 50001,
    /* These have the status 503. */
    REST_TIMED_OUT = 50002,
    REST_UNAVAILABLE = 50003,
    REST_NO_LEADER = 50004,
};

enum { VERSION_LATEST = -1, METADATA_PAIRS_MAX = 32 };

struct rest_call;
typedef void rest_step(struct rest_call *c);

/* What only one request at a time may use. */
enum rest_lock { LOCK_CHANGE, LOCK_HELPER, LOCK_LONG_LISTING, LOCKS };

struct repeated_parameter {
    const char *at[METADATA_PAIRS_MAX];
    size_t n; /* also counts the values that did not fit */
};

/* What the path and the query say. */
struct rest_parameters {
    const char *subject; /* "" if the path has none */
    int32_t version;     /* 0 if the path has none */
    int32_t id;
    struct uuid guid;
    const char *subject_prefix;
    const char *from_subject; /* with from_version, the first row of /schemas; may be NULL */
    int64_t from_version;
    struct repeated_parameter keys, values; /* of a lookup by metadata */
    bool resolved, aliases;
    bool normalize, serialized, deleted, deleted_only, latest_only, permanent, verbose, force;
    bool default_to_global;
    int64_t offset, limit; /* a negative limit means none */
};

/* The search for a schema that the client may read; see permissions.c. */
struct reach {
    ARRAY_OF(int32_t) ids;
    json_t *seen; /* the same ids, as keys */
    size_t done;
    struct stored_version use; /* the version whose referrers are being added */
    int32_t referrer;
    bool is_adding_referrers;
    struct slice subject; /* that a denial is reported for */
    bool hides_denial;
    int32_t tried_version; /* not 0: the subject's older versions are tried after this one */
    rest_step *then;
    rest_step *otherwise; /* if set, it runs instead of a denial */
};

/* What the steps have found so far. It is cleared when a request starts over. */
struct rest_progress {
    struct stored_schema schema; /* that was submitted, or that will be returned */
    struct slice text;
    struct stored_version version; /* that was found; also the cursor of listings and comparisons */
    int32_t given_version;         /* in the body of a registration */
    uint32_t references_checked;
    bool has_missed; /* the response is due to a row that this copy of the tables lacks */
    struct schema_description description;
    int32_t similar_id; /* see similar_schemas.h */
    uint32_t versions_searched;
    rest_step *after_searching;
    enum compatibility_level level;
    struct slice problems;
    rest_step *after_helper, *after_identifying, *after_comparing;
    rest_step *after_commit; /* if set, it runs instead of the response to rest_propose */
    struct reach reach;
    int64_t rows; /* of a listing, including those before the offset */
    int32_t last_id;
    ARRAY_OF(int32_t) deleted_versions; /* newest first */
    uint64_t revision;                  /* when the request got LOCK_CHANGE */
    json_t *committed_reply;            /* the response if the proposed command succeeds */
    const char *audit_detail;           /* set once a change has been attempted */
};

struct rest_call {
    struct schema_registry *registry;
    struct rest_op *op;
    struct store *store;
    struct authorizer *authorizer;
    struct arena arena;
    const struct rest_route *route;
    struct rest_parameters in;
    struct slice subject;       /* in.subject */
    struct slice named_subject; /* the one in the path, which may be an alias of `subject` */
    json_t *body;
    struct rest_progress at;
    /* The response; complete once the status is not 0. */
    int status, error_code;
    struct printer out;
    bool is_plain_text;
    /* For schema_registry.c. */
    rest_step *step;
    struct list node;  /* in the list of all calls */
    struct list queue; /* among the runnable calls, or those that wait for a lock */
    bool is_waiting_for_lock, has_confirmed_leadership;
    struct env_timer deadline;
    struct command_op command;
    struct confirm_op confirmation;
};

struct rest_route {
    const char *method;
    const char *path; /* with {subject}, {version}, {id} and {guid} */
    enum rest_kind kind;
    rest_step *serve;
    bool returns_text; /* the schema's text alone */
    bool is_dry_run;
};

/* ---- schema_registry.c ---- */

void rest_continue(struct rest_call *c, rest_step *next);
/* The call keeps the lock until it ends. It may already have it. */
void rest_lock(struct rest_call *c, enum rest_lock lock, rest_step *next);
/* Needs LOCK_CHANGE. Responds with `take_reply` once the change is applied. */
void rest_propose(struct rest_call *c, struct metadata_command_change_schemas change,
                  json_t *take_reply);

/* ---- helper_job.c: they work on at.schema and at.text, and respond if the helper fails ---- */

/* Sets at.description. */
void rest_describe(struct rest_call *c, rest_step *next);
/* Puts the loose fingerprints of at.version into the registry's cache, also if it has none. */
void rest_describe_stored(struct rest_call *c, rest_step *next);
/* Compares with at.version as at.level demands, and sets at.problems. */
void rest_compare(struct rest_call *c, rest_step *next);

/* ---- call.c ---- */

/* Appends to the response, after a comma if it is an element of an array. */
void rest_print(struct rest_call *c, json_t *take_value);
/* Appends the member `messages`, with the lines of at.problems. */
void rest_print_problems(struct rest_call *c);
void rest_reply(struct rest_call *c, json_t *take_value);
__attribute__((format(printf, 3, 4))) void rest_fail(struct rest_call *c, enum rest_error code,
                                                     const char *format, ...);
/* For the failures of schema_from_json and bundle_load. */
void rest_fail_schema(struct rest_call *c, enum status why, const struct err *err);
/* The subject's settings, with the global ones and the defaults filled in. */
struct stored_subject rest_settings(const struct rest_call *c);
bool rest_normalizes(const struct rest_call *c);
/* As the parameters `deleted` and `deletedOnly` ask. */
enum version_filter rest_filter(const struct rest_call *c);
bool rest_has_versions(const struct rest_call *c, struct slice subject, enum version_filter filter);
/* Also accepts VERSION_LATEST. */
bool rest_find_version(const struct rest_call *c, struct slice subject, int32_t version,
                       enum version_filter filter, struct stored_version *out);

/* Each of the following responds if it returns false. */
bool rest_need_subject(struct rest_call *c, enum version_filter filter);
/* Sets at.version to the version in the path. */
bool rest_need_version(struct rest_call *c, enum version_filter filter);
/* Whether clients can change anything on this controller now. */
bool rest_may_change(struct rest_call *c);
/* The same, and the subject's mode is not read-only. */
bool rest_may_write(struct rest_call *c);
bool rest_may_grow(struct rest_call *c);

/* ---- routes.c ---- */

/* The first step. */
void rest_dispatch(struct rest_call *c);
/* The second step, and the first after a request has started over. */
void rest_serve(struct rest_call *c);

#endif
