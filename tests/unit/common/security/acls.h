/* ACL bindings for tests, written briefly. */
#ifndef FLOTILLA_TESTS_UNIT_COMMON_SECURITY_ACLS_H
#define FLOTILLA_TESTS_UNIT_COMMON_SECURITY_ACLS_H

#include "common/base/assert.h"
#include "common/security/acl.h"

/* A binding on topics from any host. A name that ends in '+' is a prefix. */
static inline struct acl_binding topic_acl(enum acl_permission permission, const char *principal,
                                           enum acl_operation operation, const char *name)
{
    size_t n = strlen(name);
    bool is_prefixed = n > 0 && name[n - 1] == '+';
    return (struct acl_binding){
        .resource_type = ACL_RESOURCE_TOPIC,
        .resource_name = slice_of(name, n - is_prefixed),
        .pattern_type = is_prefixed ? ACL_PATTERN_PREFIXED : ACL_PATTERN_LITERAL,
        .principal = slice_of_text(principal),
        .host = slice_of_text(ACL_WILDCARD),
        .operation = operation,
        .permission = permission,
    };
}

#define ALLOW(principal, operation, name)                                                          \
    topic_acl(ACL_PERMISSION_ALLOW, principal, ACL_OP_##operation, name)
#define DENY(principal, operation, name)                                                           \
    topic_acl(ACL_PERMISSION_DENY, principal, ACL_OP_##operation, name)

static inline struct acl_set *acl_set_of(const struct acl_binding *bindings, size_t count)
{
    struct acl_set *set = NULL;
    enum status status = acl_set_new(bindings, count, &set, NULL);
    ASSERT(status == STATUS_OK);
    return set;
}

#define ACL_SET(...)                                                                               \
    acl_set_of((struct acl_binding[]){ __VA_ARGS__ },                                              \
               sizeof(struct acl_binding[]){ __VA_ARGS__ } / sizeof(struct acl_binding))

#endif
