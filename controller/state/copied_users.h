/* Tells the users that a standby has copied from those of its own.
 *
 * A mirror writes credentials and revocations as the principal Source:CLUSTER_ID, which the tables keep
 * in `changed_by`. The mark therefore outlives the mirror, and a later mirror of the same source goes on
 * following those rows. A user keeps the mark until it is deleted, so that mirror also replaces a
 * password that was set in a drill.
 *
 * ACLs and quotas carry the name of their mirror, and get this mark when the mirror is deleted. */
#ifndef FLOTILLA_CONTROLLER_STATE_COPIED_USERS_H
#define FLOTILLA_CONTROLLER_STATE_COPIED_USERS_H

#include "controller/state/store.h"

struct applying;
struct arena;
struct stored_mirror;

enum { COPIED_USERS_MARK_SIZE = 128 };

/* The principal, in `out`. */
struct slice copied_users_mark(struct slice cluster_id, char out[COPIED_USERS_MARK_SIZE]);
bool copied_users_has(struct store *s, struct slice cluster_id, struct slice user);
/* Deletes the copies of an abandoned standby, because nothing would end them when the source does. The
 * user who requests that stays, so that the command locks no operator out. */
void copied_users_delete(struct applying *a, struct slice cluster_id);

/* The stamps of a standby (common/security/user_stamp.h) outlive its mirror. Without the source's secrets,
 * only they show that a password here is one that the source has replaced or deleted. `keep` stores
 * those of the mirror's row, and `recall` gives them to a standby that has none, with memory from `arena`. */
void copied_users_keep_stamps(struct applying *a, const struct stored_mirror *m);
void copied_users_recall_stamps(struct applying *a, struct arena *arena, struct stored_mirror *m);

/* Before the mirror is deleted, and after one is created. */
void copied_rules_release(struct applying *a, const struct stored_mirror *m);
void copied_rules_inherit(struct applying *a, const struct stored_mirror *m);

#endif
