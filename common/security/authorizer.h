/* The authorizer of one process. It applies the configured mode and super users to the cluster's
 * ACLs, and reports denials to the metrics, the log and the audit log.
 *
 * Owned by the service and used only on the event loop. Request handlers reach it through
 * common/rpc/authorize.h. */
#ifndef FLOTILLA_SECURITY_AUTHORIZER_H
#define FLOTILLA_SECURITY_AUTHORIZER_H

#include "common/security/group_table.h"

struct audit;
struct metrics;

/* In order of strictness. Forward and enum config_authorization use the same numbers. */
enum authorizer_mode {
    AUTHORIZER_OFF,
    AUTHORIZER_AUDIT, /* reports denials, but allows the request */
    AUTHORIZER_ENFORCE,
};

/* "off", "audit" or "enforce". */
const char *authorizer_mode_name(enum authorizer_mode mode);
/* Returns false if no mode has that name. */
bool authorizer_mode_parse(struct slice name, enum authorizer_mode *out);

/* How the broker that forwarded a request would treat its client. A controller applies the stricter
 * of the two modes, so that a laxer configuration there does not open the admin APIs. */
struct authorizer_origin {
    enum authorizer_mode mode;
    bool is_super_user;
};

/* Everything is borrowed for the call. */
struct authorizer_client {
    const struct principal *principal;
    const struct env_ip *ip;
    struct authorizer_origin origin; /* zero unless the request was forwarded */
    bool is_locked_out; /* by `deny_principals`, which denies everything in every mode */
    /* Only for reports; all may be null. */
    struct slice client_id;
    const char *api, *detail;
    struct acl_restrictions restrictions; /* zero unless it is the owner of a copy path */
};

struct authorizer_action {
    enum acl_operation operation;
    enum acl_resource_type resource_type;
    struct slice resource_name;
    bool is_any_resource;     /* at least one resource of the type; the name is ignored */
    bool is_every_resource;   /* all of them whose names begin with resource_name */
    bool is_name_from_client; /* only for reports: it was not resolved from an id or a setting */
};

enum authorizer_verdict {
    AUTHORIZER_DENIED,
    AUTHORIZER_WOULD_DENY, /* allowed only by the audit mode */
    AUTHORIZER_GRANTED,    /* by an ACL, to a super user, or because authorization is off */
};

struct authorizer_decision {
    enum authorizer_verdict verdict;
    const struct acl_binding *rule; /* NULL if no ACL decided; valid until authorizer_set_acls */
    bool is_presumed, is_own;       /* as in struct acl_decision */
};

/* Starts with mode OFF and no ACLs. `audit` may be NULL. */
struct authorizer *authorizer_new(struct env *env, struct metrics *metrics, struct audit *audit);
void authorizer_free(struct authorizer *a);

typedef void authorizer_denial_cb(void *arg, const struct authorizer_client *client,
                                  const struct authorizer_action *action);
/* Calls back for each reported denial that is enforced. */
void authorizer_watch(struct authorizer *a, authorizer_denial_cb *on_denial, void *arg);

void authorizer_set_mode(struct authorizer *a, enum authorizer_mode mode);
/* Copies a principal such as "User:root". */
void authorizer_add_super_user(struct authorizer *a, const char *principal);
void authorizer_clear_super_users(struct authorizer *a);
/* Borrows the set until the next call. With NULL, only super users are granted anything. */
void authorizer_set_acls(struct authorizer *a, const struct acl_set *acls);

struct group_table *authorizer_groups(const struct authorizer *a);
enum authorizer_mode authorizer_mode(const struct authorizer *a);
/* Changes whenever a decision may have changed. */
uint64_t authorizer_generation(const struct authorizer *a);
/* Administrators, the cluster's own processes, and the configured super users. */
bool authorizer_is_super_user(const struct authorizer *a, const struct principal *principal);
/* Whether an entry of `deny_principals` binds the caller. No Allow can lift it, so it needs a certain match
 * (deny_match.h). A subject and its common name match too, because `tls.principal` decides between them,
 * but not for a super user. */
bool authorizer_locks_out(const struct authorizer *a, const char *entry,
                          const struct principal *caller);

/* Has no side effects. */
struct authorizer_decision authorizer_decide(const struct authorizer *a,
                                             const struct authorizer_client *client,
                                             const struct authorizer_action *action);
/* Whether `client` is granted the action on a resource on which `other` is not, if the ACLs were enforced.
 * With is_any_resource, all resources count. */
bool authorizer_exceeds(const struct authorizer *a, const struct authorizer_client *client,
                        const struct authorizer_client *other,
                        const struct authorizer_action *action);
/* Whether a Deny may bind a user or an entry of group_list.h, in any mode and for any resource and host.
 * User:* does not count. */
bool authorizer_denies_name(const struct authorizer *a, struct slice name);
/* acl_denies_onward for one operation on two topics. */
bool authorizer_denies_onward(const struct authorizer *a, const struct authorizer_client *client,
                              enum acl_operation operation, struct slice first,
                              struct slice second);
/* Decides, reports a denial, and returns whether the action may go ahead. */
bool authorizer_check(struct authorizer *a, const struct authorizer_client *client,
                      const struct authorizer_action *action);

#endif
