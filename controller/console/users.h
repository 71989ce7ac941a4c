/* Asks the controller's authenticator about the console's users, and writes the audit records of
 * sign-ins. These functions run on an HTTP thread, and wait for the event loop. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_USERS_H
#define FLOTILLA_CONTROLLER_CONSOLE_USERS_H

#include <jansson.h>

#include "common/bridge/bridge.h"
#include "common/security/authorizer.h"
#include "controller/context/context.h"

struct http_request;

struct users {
    struct controller *controller;
    struct bridge *bridge;
};

enum user_verdict {
    USER_ACCEPTED,
    USER_REJECTED,
    USER_UNKNOWN_NOW, /* the controller is starting or stopping, or too many logins wait */
};

/* As SASL PLAIN does, with the same delays after failures. If the user is accepted, this sets
 * *user, and *stamp to a number that changes with the password. */
enum user_verdict users_check_password(struct users users, const struct http_request *request,
                                       struct slice name, struct slice password,
                                       struct principal *user, uint32_t *stamp);
/* As OAUTHBEARER does. `token` may begin with "Bearer ". If it is accepted, this sets *user, with its
 * groups, the token's lifetime, and *stamp to a number that identifies its signing key. */
enum user_verdict users_check_token(struct users users, const struct http_request *request,
                                    const char *token, struct principal *user, int64_t *lifetime_ms,
                                    uint32_t *stamp);
/* The names of the user's groups, as a new array. */
json_t *users_groups(struct users users, const struct principal *user);
/* Whether a user who signed in earlier is not in deny_principals, and the password or signing key
 * of `stamp` is still valid. */
enum user_verdict users_admit(struct users users, const struct principal *user,
                              enum auth_method method, uint32_t stamp);
bool users_is_super_user(struct users users, const struct principal *user);
/* Asks this controller's ACLs, and reports no denial. True if the controller is stopping. */
bool users_may(struct users users, const struct authorizer_client *client,
               const struct authorizer_action *action);
void users_audit_token(struct users users, const struct env_ip *ip, bool is_success);

#endif
