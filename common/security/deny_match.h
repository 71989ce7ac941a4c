/* Decides which callers a Deny binds besides the one that it names exactly.
 *
 * An Allow needs an exact match. A Deny binds whenever the caller may be the one that it names:
 *
 *   Deny for              also binds
 *   User:CN=a,O=b         that subject in any spelling and order, and User:a
 *   User:a                every subject whose common name is a
 *   Group:/x              /x/y, and either in another ASCII case or without the outer slashes and spaces
 *   Group:x               a string of groups in which x is a part, and a group named CN=x,...
 *   Group:CN=x,O=b        that name in any spelling and order, and Group:x
 *
 * Only names are compared, so every node and `acl explain` come to the same result, whatever their options.
 * A Deny and a name each have a few keys, and the Deny binds if they share one. A key is a 64-bit hash, so
 * an index finds such Denies without visiting the others. A collision could only deny more.
 *
 * Everything here is pure. */
#ifndef FLOTILLA_SECURITY_DENY_MATCH_H
#define FLOTILLA_SECURITY_DENY_MATCH_H

#include "common/security/principal.h"

typedef void deny_key_cb(void *arg, uint64_t key);

void deny_keys_of_rule(struct slice principal, deny_key_cb *on_key, void *arg);
/* `name` is a user's principal or an entry of group_list.h. `longest_bytes` is the length of the longest
 * principal of a Deny, which bounds the work for a long string of groups. */
void deny_keys_of_caller(struct slice name, size_t longest_bytes, deny_key_cb *on_key, void *arg);
/* Whether an entry of `deny_principals` binds the caller. */
bool deny_binds(const char *denied, const struct principal *caller);

#endif
