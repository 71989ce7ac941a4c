/* Names, validation and filters of ACL bindings. The index is in acl_index.h. */
#include "common/security/acl.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>

static const char *const resource_type_names[ACL_RESOURCE_END] = {
    "Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User",
};
static const char *const pattern_type_names[ACL_PATTERN_END] = {
    "Unknown", "Any", "Match", "Literal", "Prefixed",
};
static const char *const operation_names[ACL_OP_END] = {
    "Unknown",
    "Any",
    "All",
    "Read",
    "Write",
    "Create",
    "Delete",
    "Alter",
    "Describe",
    "ClusterAction",
    "DescribeConfigs",
    "AlterConfigs",
    "IdempotentWrite",
    "CreateTokens",
    "DescribeTokens",
    "TwoPhaseCommit",
};
static const char *const permission_names[ACL_PERMISSION_END] = {
    "Unknown",
    "Any",
    "Deny",
    "Allow",
};

static const char *name_in(const char *const *names, unsigned end, unsigned value)
{
    return names[value < end ? value : 0];
}

const char *acl_resource_type_name(enum acl_resource_type type)
{
    return name_in(resource_type_names, ACL_RESOURCE_END, type);
}

const char *acl_pattern_type_name(enum acl_pattern_type type)
{
    return name_in(pattern_type_names, ACL_PATTERN_END, type);
}

const char *acl_operation_name(enum acl_operation operation)
{
    return name_in(operation_names, ACL_OP_END, operation);
}

const char *acl_permission_name(enum acl_permission permission)
{
    return name_in(permission_names, ACL_PERMISSION_END, permission);
}

static bool is_spelling_of(const char *text, const char *name)
{
    for (; *text != '\0'; text++) {
        if (*text == '-' || *text == '_') continue;
        if (tolower((unsigned char)*text) != tolower((unsigned char)*name)) return false;
        name++;
    }
    return *name == '\0';
}

bool acl_operation_parse(const char *text, enum acl_operation *out)
{
    for (enum acl_operation operation = ACL_OP_ANY; operation < ACL_OP_END; operation++) {
        if (!is_spelling_of(text, operation_names[operation])) continue;
        *out = operation;
        return true;
    }
    return false;
}

uint32_t acl_operations_of(enum acl_resource_type type)
{
#define OP(name) (1U << ACL_OP_##name)
    static const uint32_t operations[ACL_RESOURCE_END] = {
        [ACL_RESOURCE_TOPIC] = OP(READ) | OP(WRITE) | OP(CREATE) | OP(DELETE) | OP(ALTER) |
                               OP(DESCRIBE) | OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS),
        [ACL_RESOURCE_GROUP] =
            OP(READ) | OP(DELETE) | OP(DESCRIBE) | OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS),
        [ACL_RESOURCE_CLUSTER] = OP(CREATE) | OP(ALTER) | OP(DESCRIBE) | OP(CLUSTER_ACTION) |
                                 OP(DESCRIBE_CONFIGS) | OP(ALTER_CONFIGS) | OP(IDEMPOTENT_WRITE),
        [ACL_RESOURCE_TRANSACTIONAL_ID] = OP(WRITE) | OP(DESCRIBE) | OP(TWO_PHASE_COMMIT),
        [ACL_RESOURCE_DELEGATION_TOKEN] = OP(DESCRIBE),
        [ACL_RESOURCE_USER] = OP(CREATE_TOKENS) | OP(DESCRIBE_TOKENS),
    };
#undef OP
    return (unsigned)type < ACL_RESOURCE_END ? operations[type] : 0;
}

static bool has_nul(struct slice text)
{
    return text.n > 0 && memchr(text.at, '\0', text.n) != NULL;
}

bool acl_host_parse(struct slice text, struct env_ip *out)
{
    char address[INET6_ADDRSTRLEN];
    if (has_nul(text) || !slice_to_text(text, address, sizeof address)) return false;
    *out = (struct env_ip){ { [10] = 0xff, 0xff } };
    return inet_pton(AF_INET, address, out->bytes + 12) == 1 ||
           inet_pton(AF_INET6, address, out->bytes) == 1;
}

static bool check_range(const char *field, int value, int first, int end, struct err *err)
{
    if (value >= first && value < end) return true;
    err_set(err, "%d is not a valid %s here", value, field);
    return false;
}

static bool check_text(const char *field, struct slice text, size_t max_bytes, struct err *err)
{
    if (text.n == 0)
        err_set(err, "the %s is empty", field);
    else if (text.n > max_bytes)
        err_set(err, "the %s has %zu bytes; the limit is %zu", field, text.n, max_bytes);
    else if (has_nul(text))
        err_set(err, "the %s contains a NUL byte", field);
    else
        return true;
    return false;
}

static bool check_resource(const struct acl_binding *b, struct err *err)
{
    if (!check_range("resource type", (int)b->resource_type, ACL_RESOURCE_TOPIC, ACL_RESOURCE_END,
                     err) ||
        !check_range("pattern type", (int)b->pattern_type, ACL_PATTERN_LITERAL, ACL_PATTERN_END,
                     err) ||
        !check_text("resource name", b->resource_name, ACL_NAME_BYTES_MAX, err))
        return false;
    if (b->resource_type != ACL_RESOURCE_CLUSTER ||
        slice_equal_text(b->resource_name, ACL_CLUSTER_NAME))
        return true;
    err_set(err, "the name of the Cluster resource must be " ACL_CLUSTER_NAME);
    return false;
}

bool acl_principal_check(struct slice principal, struct err *err)
{
    if (!check_text("principal", principal, ACL_PRINCIPAL_BYTES_MAX, err)) return false;
    const uint8_t *colon = memchr(principal.at, ':', principal.n);
    if (colon != NULL && colon != principal.at && colon != principal.at + principal.n - 1)
        return true;
    err_set(err, "the principal must be a type and a name, such as User:alice");
    return false;
}

/* Kafka stores any text here. A Deny for a host name would then never match, without a warning. */
static bool check_host(struct slice host, struct err *err)
{
    struct env_ip ip;
    if (slice_equal_text(host, ACL_WILDCARD) || acl_host_parse(host, &ip)) return true;
    err_set(err, "the host must be an IP address or *; names and networks are not supported");
    return false;
}

enum status acl_binding_check(const struct acl_binding *binding, struct err *err)
{
    bool is_valid =
        check_resource(binding, err) && acl_principal_check(binding->principal, err) &&
        check_host(binding->host, err) &&
        check_range("operation", (int)binding->operation, ACL_OP_ALL, ACL_OP_END, err) &&
        check_range("permission type", (int)binding->permission, ACL_PERMISSION_DENY,
                    ACL_PERMISSION_END, err);
    return is_valid ? STATUS_OK : STATUS_INVALID;
}

bool acl_binding_equal(const struct acl_binding *a, const struct acl_binding *b)
{
    return a->resource_type == b->resource_type && a->pattern_type == b->pattern_type &&
           a->operation == b->operation && a->permission == b->permission &&
           slice_equal(a->resource_name, b->resource_name) &&
           slice_equal(a->principal, b->principal) && slice_equal(a->host, b->host);
}

void acl_binding_text(const struct acl_binding *binding, char out[ACL_BINDING_TEXT_SIZE])
{
    char principal[ACL_PRINCIPAL_BYTES_MAX + 1], name[ACL_NAME_BYTES_MAX + 1];
    char host[INET6_ADDRSTRLEN];
    slice_to_text(binding->principal, principal, sizeof principal);
    slice_to_text(binding->resource_name, name, sizeof name);
    slice_to_text(binding->host, host, sizeof host);
    snprintf(out, ACL_BINDING_TEXT_SIZE, "%s %s %s on %s %s:%s from %s",
             acl_permission_name(binding->permission), principal,
             acl_operation_name(binding->operation), acl_resource_type_name(binding->resource_type),
             binding->pattern_type == ACL_PATTERN_PREFIXED ? "prefixed" : "literal", name, host);
}

enum status acl_filter_check(const struct acl_filter *filter, struct err *err)
{
    bool is_valid = check_range("resource type", (int)filter->resource_type, ACL_RESOURCE_ANY,
                                ACL_RESOURCE_END, err) &&
                    check_range("pattern type", (int)filter->pattern_type, ACL_PATTERN_ANY,
                                ACL_PATTERN_END, err) &&
                    check_range("operation", (int)filter->operation, ACL_OP_ANY, ACL_OP_END, err) &&
                    check_range("permission type", (int)filter->permission, ACL_PERMISSION_ANY,
                                ACL_PERMISSION_END, err);
    return is_valid ? STATUS_OK : STATUS_INVALID;
}

static bool text_matches(struct slice wanted, struct slice text)
{
    return slice_is_null(wanted) || slice_equal(wanted, text);
}

bool acl_binding_applies_to(const struct acl_binding *b, struct slice name)
{
    if (b->pattern_type == ACL_PATTERN_LITERAL)
        return slice_equal(b->resource_name, name) ||
               slice_equal_text(b->resource_name, ACL_WILDCARD);
    return name.n >= b->resource_name.n &&
           slice_equal(slice_of(name.at, b->resource_name.n), b->resource_name);
}

static bool pattern_matches(const struct acl_filter *f, const struct acl_binding *b)
{
    if (f->pattern_type == ACL_PATTERN_MATCH)
        return slice_is_null(f->resource_name) || acl_binding_applies_to(b, f->resource_name);
    return (f->pattern_type == ACL_PATTERN_ANY || f->pattern_type == b->pattern_type) &&
           text_matches(f->resource_name, b->resource_name);
}

bool acl_filter_matches(const struct acl_filter *filter, const struct acl_binding *binding)
{
    return (filter->resource_type == ACL_RESOURCE_ANY ||
            filter->resource_type == binding->resource_type) &&
           (filter->operation == ACL_OP_ANY || filter->operation == binding->operation) &&
           (filter->permission == ACL_PERMISSION_ANY ||
            filter->permission == binding->permission) &&
           text_matches(filter->principal, binding->principal) &&
           text_matches(filter->host, binding->host) && pattern_matches(filter, binding);
}

uint16_t acl_binding_operations(const struct acl_binding *binding)
{
    static_assert(ACL_OP_END <= 16, "every operation has a bit");
    enum acl_operation named = binding->operation;
    if (named == ACL_OP_ALL) return UINT16_MAX;
    unsigned operations = 1U << named;
    if (binding->permission == ACL_PERMISSION_DENY) return (uint16_t)operations;
    if (named == ACL_OP_READ || named == ACL_OP_WRITE || named == ACL_OP_DELETE ||
        named == ACL_OP_ALTER)
        operations |= 1U << ACL_OP_DESCRIBE;
    if (named == ACL_OP_ALTER_CONFIGS) operations |= 1U << ACL_OP_DESCRIBE_CONFIGS;
    return (uint16_t)operations;
}

bool acl_binding_overlaps(const struct acl_binding *a, const struct acl_binding *b)
{
    struct env_ip of_a, of_b;
    return a->resource_type == b->resource_type &&
           (acl_binding_operations(a) & acl_binding_operations(b)) != 0 &&
           (acl_binding_applies_to(a, b->resource_name) ||
            acl_binding_applies_to(b, a->resource_name)) &&
           (!acl_host_parse(a->host, &of_a) || !acl_host_parse(b->host, &of_b) ||
            memcmp(&of_a, &of_b, sizeof of_a) == 0);
}

struct slice acl_restrictions_next(struct slice *rest)
{
    if (rest->n == 0) return SLICE_NULL;
    const uint8_t *tab = memchr(rest->at + 1, '\t', rest->n - 1);
    struct slice name =
        slice_of(rest->at + 1, (tab != NULL ? (size_t)(tab - rest->at) : rest->n) - 1);
    *rest = slice_of(name.at + name.n, rest->n - name.n - 1);
    return name;
}

bool acl_denies_onward(struct acl_decision first, struct acl_decision second)
{
    return !second.is_allowed && second.rule != NULL && !(second.is_presumed && first.is_own);
}
