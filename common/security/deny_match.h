/* Decides which callers a Deny binds besides the one that it names exactly. A match has one of two strengths.
 *
 * CERTAIN: a specification says that the name is the caller's. The Deny overrides every Allow.
 * - The names differ only in case or in Unicode's normal form.
 * - The caller's subject has all attributes of the Deny's, in any spelling and order. CN=a also names `a`.
 * - The caller is in /x/y, and the Deny names /x.
 * - The Deny names a part of a claim that is one string, for which no separator is stated.
 *
 * POSSIBLE: the caller's identity cannot rule it out. An Allow that names that very user lifts the Deny.
 * - One name is the other without its qualifier: `a` and a@x, x\a or CN=a,O=x; for groups also /a or /x/a.
 *   Two qualified names that differ belong to two callers.
 * - The caller is in x/y, which may be one name, and the Deny names x.
 * - The Deny names a part of a text that may be a list of groups (group_list.h).
 *
 * Nothing else is guessed. A Deny that looks like a list or a pattern is refused instead (dead_rule.h). What a
 * claim leaves unknown is in acl.h.
 *
 * A Deny has a few keys, and a caller probes for a few. They match if they are equal, so an index finds the
 * Denies of a caller without visiting others. A collision of these 64 bits could only deny more.
 *
 * Everything here is pure. */
#ifndef FLOTILLA_SECURITY_DENY_MATCH_H
#define FLOTILLA_SECURITY_DENY_MATCH_H

#include "common/security/principal.h"

enum deny_strength { DENY_UNRELATED, DENY_POSSIBLE, DENY_CERTAIN };

/* A subject has a key for its first attribute, one for its first two, and so on. Only the last one binds. The
 * others are steps, which keep a caller from probing for every subset of its attributes. */
typedef void deny_key_cb(void *arg, uint64_t key, bool is_step);
void deny_keys_of_rule(struct slice principal, deny_key_cb *on_key, void *arg);

/* Returns whether some Deny has the key, even as a step. */
typedef bool deny_probe_cb(void *arg, uint64_t key, enum deny_strength strength);
/* `name` is a user's principal or an entry of group_list.h. `longest_bytes` is the length of the longest
 * principal of a Deny, which bounds the work for a long string of groups. */
void deny_probe(struct slice name, size_t longest_bytes, deny_probe_cb *probe, void *arg);

/* The same for one Deny, without an index. */
enum deny_strength deny_match(struct slice denied, struct slice name);

#endif
