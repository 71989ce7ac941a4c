/* The groups of one login, in the form in which they are kept and sent to other nodes: principals
 * such as "Group:eng", each followed by a NUL, in ascending order and without repeats.
 *
 * These are groups of users at an identity provider, not consumer groups. Everything here is pure. */
#ifndef FLOTILLA_SECURITY_GROUP_LIST_H
#define FLOTILLA_SECURITY_GROUP_LIST_H

#include "common/base/buf.h"

#define GROUP_PREFIX "Group:"

enum { GROUP_LIST_MAX = 2048 };

bool group_is_principal(struct slice principal);

/* Sorts `names`, and skips those that no ACL could have. *out is NULL if no name is left. Returns false
 * if more than GROUP_LIST_MAX are left. */
bool group_list_build(struct slice *names, size_t count, struct buf **out);
/* The number of groups, or 0 if the bytes are not a list. */
size_t group_list_count(struct slice list);
/* Takes the first principal off a list. Returns a null slice at its end. */
struct slice group_list_next(struct slice *rest);

#endif
