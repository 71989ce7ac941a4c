/* The sets of groups that the principals of this process refer to, and the ACL decisions for them.
 *
 * A principal holds a handle of its set, so that no copy of it can lose the groups. Equal sets share
 * one entry, which lasts until GROUP_TABLE_GRACE_MS after the latest expiry of its tokens. Handles are
 * never reused, and the ACLs allow nothing to an unknown one.
 *
 * Owned by the authorizer and used only on the event loop. */
#ifndef FLOTILLA_SECURITY_GROUP_TABLE_H
#define FLOTILLA_SECURITY_GROUP_TABLE_H

#include "common/security/acl.h"
#include "common/security/principal.h"

enum { GROUP_TABLE_BYTES_MAX = 64 << 20, GROUP_TABLE_GRACE_MS = 60000 };

struct group_table;

struct group_table *group_table_new(struct env *env);
void group_table_free(struct group_table *t);

/* A set of groups outside the table: from a token, or on its way to another node. */
struct token_groups {
    struct slice list;   /* see group_list.h; empty if there are no groups */
    int32_t lifetime_ms; /* of the token, from now on; negative during the grace period */
};

/* Gives the principal these groups. After a malformed list, its handle is an unknown one. So it is if
 * the table is full, and then the result is false. */
bool group_table_import(struct group_table *t, struct token_groups set,
                        struct principal *principal);
/* The list is valid until the caller returns to the loop. It is malformed if the handle is unknown, so
 * another node allows nothing either. `t` may be NULL for a principal without groups. */
struct token_groups group_table_export(const struct group_table *t,
                                       const struct principal *principal);

/* Call it when the ACLs are replaced by another set. */
void group_table_forget_acls(struct group_table *t);
/* Adds to the query those of the groups that an ACL names. Returns false if the handle is unknown. */
bool group_table_complete(struct group_table *t, const struct acl_set *acls, uint64_t handle,
                          struct acl_query *query);
/* acl_set_decide for a completed query. It remembers recent decisions, because a client repeats its
 * requests, and the cost of a decision grows with the number of groups. */
struct acl_decision group_table_decide(struct group_table *t, const struct acl_set *acls,
                                       uint64_t handle, const struct acl_query *query);

#endif
