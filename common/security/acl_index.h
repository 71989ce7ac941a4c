/* The index of a set of ACLs, which acl_set.c builds and acl_decide.c searches. It is private to them.
 *
 * Bindings are grouped into scopes, one for each principal and host that they name. A query visits
 * those of its principal, that principal's former spelling, User:* and its groups, each with its address
 * or *. It also visits the Denies that share a key with one of its names (deny_match.h). Hash tables
 * find them.
 *
 * Within a scope, the patterns of each resource type are sorted by name, and each points to the
 * longest prefixed pattern that its own name begins with. Every name that sorts between a prefix
 * and a resource's name begins with that prefix. So one binary search, followed by those pointers,
 * finds all patterns that apply to the resource. */
#ifndef FLOTILLA_SECURITY_ACL_INDEX_H
#define FLOTILLA_SECURITY_ACL_INDEX_H

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/security/acl.h"

/* What a decision needs of a binding, so that it does not have to load the binding itself. */
struct rule {
    struct acl_binding *binding;
    uint16_t operations; /* bit 1 << operation for each one that it allows or denies */
    bool allows;
    bool is_any_host;
    struct env_ip host; /* zero if is_any_host */
};

/* The rules of one scope that share a resource pattern. */
struct pattern {
    struct slice name;
    bool is_prefixed;
    const struct pattern *prefix; /* NULL if no prefixed pattern begins this name */
    const struct rule *rules;
    size_t rules_n;
};

struct pattern_list {
    const struct pattern *at; /* by name; a prefixed pattern precedes the literal one of its name */
    size_t n;
    const struct pattern *wildcard; /* the literal "*" among them, or NULL */
};

enum { RESOURCE_TYPES = ACL_RESOURCE_END - ACL_RESOURCE_TOPIC };

struct scope {
    struct env_ip host;
    struct pattern_list by_type[RESOURCE_TYPES];
    UT_hash_handle hh;
};

struct subject {
    struct scope *any_host; /* may be NULL */
    struct scope *by_host;
    UT_hash_handle hh; /* keyed by the principal */
    bool has_deny;
    const struct subject *next_denied_group;
    const struct rule *rules;
    size_t rules_n;
};

/* A key of a subject that has a Deny. */
struct indexed_key {
    uint64_t key;
    const struct subject *subject; /* NULL for a step */
    struct indexed_key *same;      /* the next one with this key; only the first is in the table */
    struct indexed_key *older;     /* links all of a level */
    UT_hash_handle hh;
};

struct level {
    struct acl_binding *bindings;
    uint32_t *rule_of; /* by binding: its position in `rules` */
    size_t count, removed_n;
    uint8_t *texts; /* the bytes of every slice in bindings */
    struct rule *rules;
    struct pattern *patterns;
    struct scope *scopes;
    struct subject *subjects;
    size_t patterns_n, scopes_n, subjects_n;
    struct subject *by_principal;
    const struct subject *any_user, *denied_groups;
    struct indexed_key *by_key, *newest_key;
    size_t longest_denied_bytes[2]; /* among the users and among the groups that have keys */
};

struct acl_set {
    struct level *levels[ACL_SET_LEVELS_MAX]; /* the oldest and largest first */
    size_t levels_n;
    uint64_t indexed_total, changes;
    acl_has_password_cb *has_password; /* may be NULL */
    void *has_password_arg;
};

int acl_compare_patterns(const struct acl_binding *a, const struct acl_binding *b);
/* For qsort. */
int acl_compare_bindings(const void *left, const void *right);
/* The patterns of a scope must be added in their order. */
struct pattern *acl_level_add_pattern(struct level *level, struct scope *scope,
                                      const struct rule *rule);
void acl_level_free(struct level *level);

static inline void *zeroed(size_t count, size_t size)
{
    void *memory = calloc(count + 1, size);
    ASSERT(memory != NULL);
    return memory;
}

/* The longest prefixed pattern that begins `name`, given the last pattern that sorts before it. */
static inline const struct pattern *longest_prefix(const struct pattern *before, struct slice name)
{
    while (before != NULL && !(before->is_prefixed && slice_starts_with(name, before->name)))
        before = before->prefix;
    return before;
}

static inline size_t levels_of(const struct acl_set *set)
{
    return set != NULL ? set->levels_n : 0;
}

static inline const struct subject *find_subject(const struct level *level, struct slice principal)
{
    const struct subject *subject;
    HASH_FIND(hh, level->by_principal, principal.at, principal.n, subject);
    return subject;
}

static inline struct indexed_key *find_key(const struct level *level, uint64_t hash)
{
    struct indexed_key *found;
    HASH_FIND_BYHASHVALUE(hh, level->by_key, &hash, sizeof hash, (unsigned)(hash >> 32), found);
    return found;
}

#endif
