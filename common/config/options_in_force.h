/* Decides which lines of the nodes' reports (shared_options.h) are in force, so that no single file
 * decides access. The controller leader stores the result with the ACLs, and
 * common/node/node_security.h applies it.
 *
 * 1. A line is in force on all nodes if most brokers state it. The controllers break a tie.
 * 2. Otherwise it can be in force on the controllers alone, if most of them state it:
 *    - if most brokers have no say in it, as in the options for tokens while they accept none;
 *    - if it is an item of a list, and several controllers state it;
 *    - if the controllers had it at the first vote, so that an upgrade locks out no administrator.
 * 3. A node that is not connected votes for what is in force, so an outage changes nothing.
 * 4. An option with a single value keeps it until another one wins.
 *
 * Everything here is pure. */
#ifndef FLOTILLA_CONFIG_OPTIONS_IN_FORCE_H
#define FLOTILLA_CONFIG_OPTIONS_IN_FORCE_H

#include "common/config/shared_options.h"

/* `nodes` are all nodes, the leader first; an absent one has a null text. `stored` is the previous
 * result, or empty. The caller frees the result, which is empty only if not even `tls.principal` has
 * a majority. */
char *options_in_force_vote(const struct shared_report *nodes, size_t n, struct slice stored);
/* The lines of a result that apply to a role, as a report. The first value of an option counts. The
 * caller frees it. */
char *options_in_force_for(struct slice stored, enum process_role role);
/* Whether the controllers have a value of their own for the key. */
bool options_in_force_set_apart(struct slice stored, const char *key);

#endif
