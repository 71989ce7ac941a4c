/* The groups of one login, in the form in which they are kept and sent to other nodes: principals
 * such as "Group:eng", each followed by a NUL, in ascending order and without repeats.
 *
 * Three kinds of entry name no group. They allow nothing, and only bind Denies (deny_match.h):
 *
 *   Group:*        The groups are unknown: the token lacks the claim, the claim has only empty text, or the
 *                  node reads none.
 *   Group:*?:TEXT  TEXT has been read as names, but may be a list with another separator. It is a string that was
 *                  split, or the only name of an array unless that is a full path.
 *   Group:*:TEXT   Any part of TEXT may be a group. It is a claim that is one string, or a name that is
 *   Parts:TEXT     too long for an ACL but may have a parent.
 *
 * A node of 0.7.0 ignores the first three forms, and allows nothing to a list with the last. That form is
 * for a text with a comma, whose parts such a node would have denied, and for one that it cannot hold.
 *
 * These are groups of users at an identity provider, not consumer groups. Everything here is pure. */
#ifndef FLOTILLA_SECURITY_GROUP_LIST_H
#define FLOTILLA_SECURITY_GROUP_LIST_H

#include "common/base/buf.h"

#define GROUP_PREFIX "Group:"
#define GROUPS_UNKNOWN "Group:*"

enum { GROUP_LIST_MAX = 2048 };

bool group_is_principal(struct slice principal);
/* Whether an entry is a group of the user. */
bool group_is_membership(struct slice entry);
/* The TEXT of an entry, or else a null slice. */
struct slice group_parts_of(struct slice entry);
bool group_parts_are_doubtful(struct slice entry);
/* In such a TEXT, any ASCII character can separate groups, except those that are usual inside a name. */
bool group_may_end_at(uint8_t c);

/* How much an entry shows of the hierarchy of groups. Only a leading slash proves a full path. */
enum group_detail { GROUP_DETAIL_NONE, GROUP_DETAIL_NAME, GROUP_DETAIL_PATH };
enum group_detail group_detail_of(struct slice entry);

/* `text` is the claim if that is one string, and otherwise empty. `is_split` says that `names` are its parts.
 * *out is NULL if there is no entry. Returns false if there are more than GROUP_LIST_MAX. */
bool group_list_build(const struct slice *names, size_t count, struct slice text, bool is_split,
                      struct buf **out);
/* The number of groups, or 0 if the bytes are not a list. */
size_t group_list_count(struct slice list);
/* Takes the first principal off a list. Returns a null slice at its end. */
struct slice group_list_next(struct slice *rest);

#endif
