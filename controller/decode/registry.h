/* A client of a schema registry that has Confluent's REST API. It only reads.
 *
 * Owned by the console or by one command, and shared by its decoders. Any thread may use it, and
 * its requests block. No error names the registry's address or a file, or quotes a response,
 * because the console shows errors to its users. */
#ifndef FLOTILLA_DECODE_REGISTRY_H
#define FLOTILLA_DECODE_REGISTRY_H

#include <jansson.h>

#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/base/status.h"

struct env;
struct printer;
struct registry;
struct schema_cache;

/* Carries the requests in place of HTTP, for the built-in registry. */
struct registry_transport {
    /* Returns STATUS_NOT_FOUND if the cluster does not use its registry. */
    enum status (*get)(void *arg, const char *target, struct printer *body, long *http_status,
                       struct err *err);
    void *arg;
};

/* The files are optional: NULL or "" means none. */
struct registry_opts {
    struct env *env;
    const char *url;
    const char *credentials_file; /* one line: USER:PASSWORD, or Bearer TOKEN */
    const char *ca_file;
    const char *credentials, *cas;       /* the content, for where there is no file */
    struct registry_transport transport; /* if it is set, nothing else is needed */
};

/* Why this is not the address of a registry, or NULL. */
const char *registry_url_problem(const char *url);

/* Reads the files and loads libcurl, but sends no request. If that fails, registry_problem and
 * every request say why. */
struct registry *registry_new(const struct registry_opts *opts);
/* NULL if there is none. */
const char *registry_problem(const struct registry *r);
/* Says so if every user of the machine can read the credentials file. Otherwise NULL. */
const char *registry_warning(const struct registry *r);
/* Ends the requests in flight within a second, and fails later ones. Accepts NULL. */
void registry_cancel(struct registry *r);
/* Accepts NULL. */
void registry_free(struct registry *r);

/* Whether the latest request got no response. The built-in registry then returns STATUS_NOT_FOUND,
 * unless it has responded before. */
bool registry_is_silent(const struct registry *r);

struct schema_cache *registry_cache(struct registry *r);

/* These return STATUS_OK and the response in *out, which the caller releases; STATUS_NOT_FOUND; or
 * STATUS_UNREACHABLE for any other failure. After the registry has failed to respond, they fail at
 * once for at least SCHEMA_RETRY_MS. */

/* An object whose `schema` is a string. `id` is a number or a GUID. Unless `subject` is "", the
 * registry first looks in the context that has this subject. */
enum status registry_get_schema(struct registry *r, const char *id, const char *subject,
                                json_t **out, struct err *err);
/* The same. A `version` of -1 is the latest, and any other may have been soft-deleted. */
enum status registry_get_version(struct registry *r, struct slice subject, int32_t version,
                                 json_t **out, struct err *err);
/* An array of the subjects and versions that have this schema, also soft-deleted ones. */
enum status registry_get_uses(struct registry *r, const char *id, const char *subject, json_t **out,
                              struct err *err);
/* Arrays. */
enum status registry_get_subjects(struct registry *r, json_t **out, struct err *err);
enum status registry_get_versions(struct registry *r, struct slice subject, json_t **out,
                                  struct err *err);

#endif
