/* The requests of `flotilla schema` to the built-in registry, and their failures as exit statuses. */
#ifndef FLOTILLA_CLI_SCHEMA_REQUEST_H
#define FLOTILLA_CLI_SCHEMA_REQUEST_H

#include "controller/cli/client/cli.h"

/* The error codes of the REST API that commands act on. */
enum {
    SCHEMA_ERROR_NO_SUBJECT = 40401,
    SCHEMA_ERROR_NO_VERSION = 40402,
    SCHEMA_ERROR_NO_SCHEMA = 40403,
    SCHEMA_ERROR_SUBJECT_DELETED = 40404,
    SCHEMA_ERROR_SUBJECT_NOT_DELETED = 40405,
    SCHEMA_ERROR_VERSION_DELETED = 40406,
    SCHEMA_ERROR_VERSION_NOT_DELETED = 40407,
    SCHEMA_ERROR_INVALID = 42201,
    SCHEMA_ERROR_TOO_LARGE = 42209,
};

struct schema_request {
    const char *method, *target;
    const json_t *body;
    int expected[4]; /* error codes that the caller handles */
    /* Set by schema_request_send: */
    int error_code; /* 0 or one of `expected` */
    json_t *reply;  /* the caller releases it; NULL unless the result is CLI_DONE */
};

/* Returns CLI_DONE, or the exit status of a failure that it has printed. */
int schema_request_send(struct cli *cli, struct schema_request *request);
/* "/ROUTE/SUBJECT", or "/ROUTE" for NULL, followed by `rest`; in cli->arena. */
const char *schema_target(struct cli *cli, const char *route, const char *subject,
                          const char *rest);
/* Rejects an empty subject, as from an unset variable, and a version that is neither a number nor
 * "latest". Either would select another route. Both may be NULL. */
int schema_check_arguments(struct cli *cli, const char *subject, const char *version);
bool schema_is_version(const char *text);
/* NAME=SUBJECT[:VERSION] as an object, with the version -1 for the latest. NULL if it is malformed. */
json_t *schema_parse_reference(const char *text);
/* The subject, version, id and type of one of the registry's version objects. */
json_t *schema_version_row(const json_t *version);

#endif
