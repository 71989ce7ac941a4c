/* quorum -- keeps the metadata group's own members as the table of controllers says: one change at a
 * time, decided by plan/membership as for any raft group, carried out by this leader itself.
 *
 *   controller add      row -> its folder runs -> stand-by -> caught up -> voter -> recorded
 *   its place is taken  the old one is removed once the new one votes, a dead one just before -> row gone
 *
 *   a member was moved  it is reached where its neighbours' files say -> the table says so, too
 *   nobody leads        says for how long, and who cannot be reached
 *
 * owner   struct controller; loop thread */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_QUORUM_H
#define FLOTILLA_CONTROLLER_RECONCILE_QUORUM_H

#include "common/config/address.h"
#include "controller/state/metadata_group.h"
#include "controller/state/query.h"

struct quorum;

/* `advertised`: where others reach this controller; borrowed. */
struct quorum *quorum_new(struct env *env, struct node *node, struct metadata_group *metadata,
                          const struct config_address *advertised);
void quorum_free(struct quorum *q);
void quorum_lead(struct quorum *q);
void quorum_follow(struct quorum *q);
/* The table, a link or a greeting has changed. */
void quorum_poke(struct quorum *q);
/* Whether the process behind this row is there now, with the folder of the row. */
bool quorum_is_present(struct node *node, const struct controller_row *row);

#endif
