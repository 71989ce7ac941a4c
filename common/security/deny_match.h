/* Decides which callers a Deny binds besides the one that it names exactly.
 *
 * An Allow needs an exact match. A Deny binds whenever the caller may be the one that it names:
 *
 * - Case does not count, nor do spaces, quotes and stars around a name.
 * - A name may be qualified: /x/a (only a group), a@x, x\a, or CN=a,O=x. Two names with the same `a` may be
 *   the same, unless they are qualified in the same way and differ there. Two subjects differ only if each
 *   has an attribute that the other lacks.
 * - A member of /x/y is also a member of /x.
 * - Each part of a string of groups may be a group, and so may each item of a list inside one group's name.
 * - A Deny's principal may have its type in any case, a second type, or a list of names.
 *
 * Only names are compared, so every node and `acl explain` come to the same result, whatever their options.
 * A Deny and a name each have a few keys, and the Deny binds if one of its keys binds one of the name's. That
 * needs equal hashes, so an index finds such Denies without visiting the others. A collision of these 64 bits
 * could only deny more.
 *
 * Everything here is pure. */
#ifndef FLOTILLA_SECURITY_DENY_MATCH_H
#define FLOTILLA_SECURITY_DENY_MATCH_H

#include "common/security/principal.h"

enum deny_qualifier {
    DENY_IN_PATH = 1,
    DENY_FROM_ROOT = 2, /* the path begins with a slash */
    DENY_BEFORE_DOMAIN = 4,
    DENY_AFTER_DOMAIN = 8,
};

struct deny_key {
    uint64_t hash;
    struct slice subject; /* the distinguished name that it is taken from, if any; borrowed */
    uint8_t qualifiers;   /* of the name */
    bool is_whole;        /* the hash covers them */
    bool is_group;
};

typedef void deny_key_cb(void *arg, const struct deny_key *key);

void deny_keys_of_rule(struct slice principal, deny_key_cb *on_key, void *arg);
/* `name` is a user's principal or an entry of group_list.h. `longest_bytes` is the length of the longest
 * principal of a Deny, which bounds the work for a long string of groups. */
void deny_keys_of_caller(struct slice name, size_t longest_bytes, deny_key_cb *on_key, void *arg);
bool deny_key_binds(const struct deny_key *of_rule, const struct deny_key *of_caller);

/* Takes "User:" or "Group:" off a Deny's principal, in any case. Returns false if it has neither. */
bool deny_take_type(struct slice *principal, bool *is_group);
/* What the principal of a Deny names. User:* names neither. */
struct deny_targets {
    bool has_user, has_group;
};
struct deny_targets deny_targets_of(struct slice principal);

/* Whether an entry of `deny_principals` binds the caller. */
bool deny_binds(const char *denied, const struct principal *caller);

#endif
