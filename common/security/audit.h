/* The audit log: one JSON object per line for each authentication, denial, administrative change,
 * reload and console login.
 *
 * Owned by the service of a process and used only on the event loop; a job writes the file. The
 * first of several identical events is written at once. Its repeats within a minute become one more
 * line with a count. If the disk cannot keep up, events are dropped, and the gap is counted and
 * written to the log itself. */
#ifndef FLOTILLA_SECURITY_AUDIT_H
#define FLOTILLA_SECURITY_AUDIT_H

#include "common/base/metrics.h"
#include "common/security/principal.h"

struct string_array;

enum audit_kind {
    AUDIT_AUTHENTICATION,
    AUDIT_AUTHORIZATION,
    AUDIT_CHANGE, /* an administrative change */
    AUDIT_RELOAD,
    AUDIT_CONSOLE_LOGIN,
    AUDIT_SESSION_END, /* the server ended a session */
};

enum audit_outcome {
    AUDIT_SUCCESS,
    AUDIT_FAILURE,
    AUDIT_DENIED,
    AUDIT_WOULD_DENY, /* allowed only because of `authorization: audit` */
};

/* A field that is NULL is left out. Texts may hold any bytes; long ones are shortened. Never put a
 * secret into one. */
struct audit_event {
    enum audit_kind kind;
    enum audit_outcome outcome;
    const struct principal *principal;
    const struct env_ip *ip;
    struct slice client_id;
    const char *listener;
    const char *mechanism;
    const char *api;
    const char *resource_type; /* "Topic" */
    struct slice resource;
    const char *operation; /* "Write" */
    const char *rule;      /* the ACL that decided */
    const char *detail;
    const struct string_array *changes; /* "NAME: OLD -> NEW" for each altered setting */
    struct slice topic; /* of a change to a group; `detail` then names no other topic or group */
};

struct audit;

/* The log is off until audit_open_file. */
struct audit *audit_new(struct env *env, struct metrics *metrics);
/* Appends to `path` from now on, creating it if necessary. Blocks, so it is for start-up. Each line
 * names `node`, such as "broker/1". */
enum status audit_open_file(struct audit *a, const char *path, const char *node, struct err *err);
/* Opens the path again before the next write, after the file was rotated. */
void audit_reopen(struct audit *a);
/* Does nothing if `a` is NULL or the log is off. */
void audit_record(struct audit *a, const struct audit_event *event);
/* Writes what is queued, then calls back, never from inside. Later events are ignored. */
void audit_close(struct audit *a, void (*on_closed)(void *arg), void *arg);
void audit_free(struct audit *a);

#endif
