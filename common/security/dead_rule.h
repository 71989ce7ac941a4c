/* Recognizes ACLs and quotas that match no request as they were meant to. The commands refuse to add
 * them, and mark the stored ones. The controllers refuse such a Deny from any client (dead_denies.h). The functions are pure.
 *
 * When they return true, `why` gives the cause and what was probably meant. */
#ifndef FLOTILLA_SECURITY_DEAD_RULE_H
#define FLOTILLA_SECURITY_DEAD_RULE_H

#include "common/security/acl.h"

/* Whether groups can match at all depends on the cluster, and is not judged here. */
bool dead_rule_acl(const struct acl_binding *acl, struct err *why);
/* The part of that check that makes a Deny unsafe. One for an operation that does not exist is not. */
bool dead_rule_doubts_deny(const struct acl_binding *acl, struct err *why);
/* The part of that part that no real name can refute. */
bool dead_rule_deny(const struct acl_binding *acl, struct err *why);
/* The same ACL for every name. A schema's subject has the ACLs of a topic, whose name need not be a valid
 * one. So if a topic's ACL names an existing subject, this is the one to judge. */
struct acl_binding dead_rule_unnamed(const struct acl_binding *acl);
/* One component of a quota's entity, with its type as in Kafka's protocol. A null name is the default. */
bool dead_rule_quota(struct slice type, struct slice name, struct err *why);

/* Whether the text begins with User:, Admin: or Node:, as every client's principal does. */
bool principal_has_known_type(struct slice principal);

#endif
