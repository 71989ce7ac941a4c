/* The denials, rejected requests, failed logins and throttled requests of the last hour on one node.
 * Repeats share a row, whatever their connection or client id.
 *
 * Owned by the service and used only on the event loop. */
#ifndef FLOTILLA_ACTIVITY_REFUSALS_H
#define FLOTILLA_ACTIVITY_REFUSALS_H

#include "common/activity/activity.h"
#include "common/security/authorizer.h"
#include "common/security/quota_meter.h"

enum { REFUSALS_MAX = 1000, REFUSALS_KEEP_MS = 3600 * 1000 };

enum refusal_kind { REFUSAL_DENIED, REFUSAL_LOGIN_FAILED, REFUSAL_THROTTLED, REFUSAL_REJECTED };

struct refusal {
    struct recent_row row;
    enum refusal_kind kind;
    struct principal principal; /* anonymous after a failed login of an unknown user */
    struct env_ip ip;
    char client_id[QUOTA_NAME_MAX + 1]; /* the latest */
    char name[ACL_NAME_BYTES_MAX + 1];  /* the resource, the mechanism, or the quota's client id */
    bool is_exact; /* the resource, or the quota's client id, can be named in a command */
    uint64_t count;
    /* A series ends at `until_ms`, unless the refusal is repeated. */
    struct refusal_series {
        uint64_t count, first_ms, last_ms, until_ms, longest_pause_ms;
    } series;
    union {
        struct {
            struct authorizer_action action; /* its name points to `name` */
            struct authorizer_origin origin;
            bool is_locked_out;
        } denial;
        char login_reason[160];
        struct {
            enum acl_resource_type resource_type; /* of `name`, unless that is empty */
            const char *advice;                   /* static */
            bool precedes_login, is_handshake, is_of_queue;
            char cause[64];
            char reason[ACTIVITY_MESSAGE_MAX + 1];
        } rejection;
        struct {
            enum quota_kind kind;
            struct quota limit;
        } quota;
    };
};

struct refusals {
    struct recent_table table;
    const struct authorizer *authorizer;
};

void refusals_init(struct refusals *all, const struct authorizer *authorizer);
void refusals_close(struct refusals *all);

void refusals_add_denial(struct refusals *all, const struct authorizer_client *client,
                         const struct authorizer_action *action, uint64_t now_ms);
void refusals_add_login(struct refusals *all, const struct authorizer_client *client,
                        const char *mechanism, const char *reason, uint64_t now_ms);
void refusals_add_throttle(struct refusals *all, const struct authorizer_client *client,
                           const struct quota_usage *usage, uint64_t delay_ms, uint64_t now_ms);
/* Also for any other error that is lasting. */
void refusals_add_rejection(struct refusals *all, const struct authorizer_client *client,
                            const struct client_error *e, uint64_t now_ms);

/* What the ACLs say now about a denial. */
struct authorizer_decision refusal_review(const struct refusals *all, const struct refusal *r);
/* Whether it keeps happening. A single mistake at a terminal, or a short burst, does not. */
bool refusal_is_ongoing(const struct refusals *all, const struct refusal *r, uint64_t now_ms);

#endif
