/* Which ACLs and quotas of a source a mirror copies. The controllers and the command line decide with
 * these pure functions. Each row passes the checks of CreateAcls or AlterClientQuotas. */
#ifndef FLOTILLA_SECURITY_MIRROR_ACCESS_H
#define FLOTILLA_SECURITY_MIRROR_ACCESS_H

#include "proto/gen/access_tables.h"
#include "proto/gen/describe_acls.h"
#include "proto/gen/describe_client_quotas.h"
#include "proto/gen/describe_user_scram_credentials.h"
#include "proto/gen/mirror_tables.h"

enum { MIRROR_REFUSALS_SHOWN = 20 };

/* The rows that fail a check. The texts name the row and the cause, in printable ASCII. */
struct mirror_refusals {
    const char *texts[MIRROR_REFUSALS_SHOWN];
    size_t texts_n;
    size_t count;
    size_t denials; /* refused ACLs that deny: without them, this cluster allows more */
};

/* An ACL on topics or groups is copied if it can apply to a selected name. All others are copied. */
bool mirror_selects_acl(const struct mirror_selection *s, int8_t resource_type, int8_t pattern_type,
                        struct slice name);

/* For both functions, the rows are ordered, without repeats, and borrow from the response. They
 * return false if the arena is full. An ACL's `mirror` is empty unless the source has copied it from the caller. */
bool mirror_acls_plan(const struct mirror_selection *selection,
                      const struct describe_acls_response *source, struct arena *a,
                      struct stored_acl_array *rows, struct mirror_refusals *refusals);
bool mirror_quotas_plan(const struct describe_client_quotas_response *source, struct arena *a,
                        struct stored_quota_array *rows, struct mirror_refusals *refusals);

/* A Deny for a group is copied even while it cannot match, so that a node that starts to read groups never
 * has the Allows without it. A check must then fail; see controller/reconcile/group_rules.h. */
uint32_t stored_acls_count_group_denials(const struct stored_acl_array *rows);

/* The order of the tables, for qsort and bsearch. A quota's value does not count, nor does `mirror`. */
int stored_acl_compare(const void *left, const void *right);
int stored_quota_compare(const void *left, const void *right);

/* Kafka with ZooKeeper lists `app@corp` as `app%40corp`, but knows it by its real name. The first function
 * makes a request for the decoded names, and returns false if there are none. The second renames the
 * users that the response has confirmed. `by_name` may be NULL. */
bool mirror_users_doubt(const struct describe_user_scram_credentials_result_array *listed,
                        struct arena *a, struct describe_user_scram_credentials_request *out);
void mirror_users_rename(struct describe_user_scram_credentials_result_array *listed,
                         const struct describe_user_scram_credentials_response *by_name,
                         struct arena *a);

#endif
