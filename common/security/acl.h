/* Kafka's ACL model: bindings, filters, and an indexed set that decides requests the way Kafka's
 * StandardAuthorizer does, except that a Deny binds more callers (deny_match.h). Super users and the audit mode are in authorizer.h.
 *
 * Everything here is pure. The numbers of the enums are those of Kafka's protocol. */
#ifndef FLOTILLA_SECURITY_ACL_H
#define FLOTILLA_SECURITY_ACL_H

#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/base/status.h"
#include "common/env/env.h"

/* The longest resource name and principal in a binding. A prefixed pattern covers longer names. */
enum { ACL_NAME_BYTES_MAX = 512, ACL_PRINCIPAL_BYTES_MAX = 512 };

#define ACL_WILDCARD "*"
#define ACL_ANY_USER "User:*"
#define ACL_CLUSTER_NAME "kafka-cluster"

/* ANY and MATCH occur only in filters. */
enum acl_resource_type {
    ACL_RESOURCE_ANY = 1,
    ACL_RESOURCE_TOPIC,
    ACL_RESOURCE_GROUP,
    ACL_RESOURCE_CLUSTER,
    ACL_RESOURCE_TRANSACTIONAL_ID,
    ACL_RESOURCE_DELEGATION_TOKEN, /* stored for ACLs imported from Kafka, never consulted */
    ACL_RESOURCE_USER,             /* likewise */
    ACL_RESOURCE_END,
};

enum acl_pattern_type {
    ACL_PATTERN_ANY = 1,
    ACL_PATTERN_MATCH, /* every pattern that applies to the filter's resource name */
    ACL_PATTERN_LITERAL,
    ACL_PATTERN_PREFIXED,
    ACL_PATTERN_END,
};

enum acl_operation {
    ACL_OP_ANY = 1,
    ACL_OP_ALL,
    ACL_OP_READ,
    ACL_OP_WRITE,
    ACL_OP_CREATE,
    ACL_OP_DELETE,
    ACL_OP_ALTER,
    ACL_OP_DESCRIBE,
    ACL_OP_CLUSTER_ACTION,
    ACL_OP_DESCRIBE_CONFIGS,
    ACL_OP_ALTER_CONFIGS,
    ACL_OP_IDEMPOTENT_WRITE,
    ACL_OP_CREATE_TOKENS,
    ACL_OP_DESCRIBE_TOKENS,
    ACL_OP_TWO_PHASE_COMMIT,
    ACL_OP_END,
};

enum acl_permission {
    ACL_PERMISSION_ANY = 1,
    ACL_PERMISSION_DENY,
    ACL_PERMISSION_ALLOW,
    ACL_PERMISSION_END,
};

/* Kafka's spelling: "TransactionalId", "Prefixed", "DescribeConfigs", "Allow". Any other number is
 * "Unknown". */
const char *acl_resource_type_name(enum acl_resource_type type);
const char *acl_pattern_type_name(enum acl_pattern_type type);
const char *acl_operation_name(enum acl_operation operation);
const char *acl_permission_name(enum acl_permission permission);
/* Ignores case, '-' and '_', so "describe-configs" is DescribeConfigs. */
bool acl_operation_parse(const char *text, enum acl_operation *out);
/* The operations that apply to a type of resource, with bit 1 << operation set for each. */
uint32_t acl_operations_of(enum acl_resource_type type);

/* One ACL. The slices are borrowed. */
struct acl_binding {
    enum acl_resource_type resource_type;
    struct slice resource_name; /* with a literal pattern, "*" is every resource of the type */
    enum acl_pattern_type pattern_type;
    struct slice principal; /* "User:alice", or "User:*" for every principal */
    struct slice host;      /* an IPv4 or IPv6 address, or "*" */
    enum acl_operation operation;
    enum acl_permission permission;
};

/* Whether the binding may be stored: OK, or INVALID with the cause. The enums may hold any number
 * from the wire. */
enum status acl_binding_check(const struct acl_binding *binding, struct err *err);
/* The part of that check that concerns the principal. */
bool acl_principal_check(struct slice principal, struct err *err);
bool acl_binding_equal(const struct acl_binding *a, const struct acl_binding *b);
/* The operations that it allows or denies, with bit 1 << operation set for each. */
uint16_t acl_binding_operations(const struct acl_binding *binding);
/* Whether its pattern covers a resource's name. */
bool acl_binding_applies_to(const struct acl_binding *b, struct slice name);
/* Whether both apply to some request, whatever their principals. */
bool acl_binding_overlaps(const struct acl_binding *a, const struct acl_binding *b);
/* "Allow User:alice Read on Topic prefixed:orders- from *". A checked binding always fits. */
enum { ACL_BINDING_TEXT_SIZE = ACL_NAME_BYTES_MAX + ACL_PRINCIPAL_BYTES_MAX + 128 };
void acl_binding_text(const struct acl_binding *binding, char out[ACL_BINDING_TEXT_SIZE]);

/* Selects bindings for DescribeAcls and DeleteAcls. A null slice or ANY matches every value. */
struct acl_filter {
    enum acl_resource_type resource_type;
    struct slice resource_name;
    enum acl_pattern_type pattern_type;
    struct slice principal;
    struct slice host;
    enum acl_operation operation;
    enum acl_permission permission;
};

/* OK, or INVALID with the cause if an enum holds an unknown number. */
enum status acl_filter_check(const struct acl_filter *filter, struct err *err);
bool acl_filter_matches(const struct acl_filter *filter, const struct acl_binding *binding);

/* What is known of the caller for which the owner of a copy path acts (copy_path.h). It binds Denies and
 * allows nothing. */
struct acl_restrictions {
    struct slice names; /* its user and entries of group_list.h, each after a tab */
    bool are_groups_unknown;
};
/* Takes the first name off `rest`. Returns a null slice at the end. */
struct slice acl_restrictions_next(struct slice *rest);

/* May this principal, connecting from this address, perform the operation on the resource? */
struct acl_query {
    struct slice principal;
    struct env_ip host;
    enum acl_operation operation; /* neither ANY nor ALL */
    enum acl_resource_type resource_type;
    struct slice resource_name;
    const struct slice *groups; /* entries of group_list.h, such as "Group:eng" */
    size_t groups_n;
    struct acl_restrictions restrictions;
};

struct acl_decision {
    bool is_allowed;
    /* The binding that decided, valid until the set changes. NULL if none matched, which denies. */
    const struct acl_binding *rule;
    bool is_presumed; /* the rule is a Deny that only possibly names the caller */
    bool is_own;      /* it is allowed, and an Allow names this very user */
};

/* Wherever a set is read, NULL is the empty set. */
struct acl_set;

/* Copies the bindings. Returns INVALID with the cause if one fails acl_binding_check. */
enum status acl_set_new(const struct acl_binding *bindings, size_t count, struct acl_set **out,
                        struct err *err);
void acl_set_free(struct acl_set *set);
size_t acl_set_count(const struct acl_set *set);
/* Copies bindings that pass acl_binding_check and are not in the set. */
void acl_set_add(struct acl_set *set, const struct acl_binding *bindings, size_t count);
/* The binding must be in the set. */
void acl_set_remove(struct acl_set *set, const struct acl_binding *binding);
/* How often a binding has been put into an index, which is what changes cost. */
uint64_t acl_set_indexed_total(const struct acl_set *set);
/* Rises with every addition and removal. */
uint64_t acl_set_changes(const struct acl_set *set);
/* For a user or an entry of group_list.h. False only if no binding applies because of it. With
 * `is_deny_only`, Allows do not count. */
bool acl_set_may_name(const struct acl_set *set, struct slice name, bool is_deny_only);
/* A user with a stored password is known by exactly its name, so a Deny in another spelling is only possibly
 * meant for it. Without this call, no user has one. `user` lacks the "User:". */
typedef bool acl_has_password_cb(void *arg, struct slice user);
void acl_set_know_passwords(struct acl_set *set, acl_has_password_cb *has_password, void *arg);
bool acl_set_has_password(const struct acl_set *set, struct slice principal);
/* Whether a binding has exactly this principal. Unless `deny` is NULL, only an Allow that overlaps it counts. */
bool acl_set_names(const struct acl_set *set, struct slice principal,
                   const struct acl_binding *deny);

enum { ACL_SET_LEVELS_MAX = 8 };

/* Visits the bindings that match a filter, ordered by resource type, name and pattern type, so those
 * of one pattern are adjacent, as a DescribeAcls response needs them. The set must not change. */
struct acl_cursor {
    const struct acl_set *set;
    const struct acl_filter *filter;
    size_t at[ACL_SET_LEVELS_MAX], end[ACL_SET_LEVELS_MAX];
};
struct acl_cursor acl_set_select(const struct acl_set *set, const struct acl_filter *filter);
/* NULL at the end. */
const struct acl_binding *acl_cursor_next(struct acl_cursor *cursor);
size_t acl_set_count_matches(const struct acl_set *set, const struct acl_filter *filter);

/* A matching Deny wins over any Allow. An Allow of Read, Write, Delete or Alter also allows
 * Describe, and an Allow of AlterConfigs also allows DescribeConfigs. A Deny implies nothing.
 *
 * A Deny that only possibly names the caller (deny_match.h) binds it unless an Allow for this request names that
 * very user. Every group's Deny is such a one if the caller's groups are unknown. So is the Deny for a path such
 * as /x, if the caller has groups and none begins with a slash: their parents are unknown.
 *
 * A Deny for a topic also binds the staging topic that is named after it, and changes of the groups that are
 * (queue_names.h). */
struct acl_decision acl_set_decide(const struct acl_set *set, const struct acl_query *query);
/* Speeds up a run of decisions for one caller to which many principals' rules apply, as in a listing. It is
 * valid for one state of one set, and for queries that differ only in operation and resource. */
struct acl_memo;
struct acl_memo *acl_memo_new(void);
void acl_memo_clear(struct acl_memo *memo);
void acl_memo_free(struct acl_memo *memo);
/* As acl_set_decide, except that another of the matching rules may be named. */
struct acl_decision acl_memo_decide(struct acl_memo *memo, const struct acl_set *set,
                                    const struct acl_query *query);
/* For a request to a topic that leads to a second one, on which it needs no Allow: whether a Deny for the
 * second stops it. The user's own Allow on the first lifts a presumed Deny. */
bool acl_denies_onward(struct acl_decision first, struct acl_decision second);
/* Whether the operation is allowed on at least one resource of the type, whether or not that
 * resource exists. Ignores query->resource_name. */
struct acl_decision acl_set_decide_any(const struct acl_set *set, const struct acl_query *query);
/* Likewise for every resource of the type whose name begins with that of the query. */
struct acl_decision acl_set_decide_every(const struct acl_set *set, const struct acl_query *query);
/* Looks for a resource of the type on which `query` is allowed and `other` is not, and returns the
 * decision for `other` there. If there is none, the result is_allowed. Ignores the resource names. */
struct acl_decision acl_set_decide_wherever(const struct acl_set *set,
                                            const struct acl_query *query,
                                            const struct acl_query *other);

/* Parses an IPv4 or IPv6 address without brackets or port. */
bool acl_host_parse(struct slice text, struct env_ip *out);

#endif
