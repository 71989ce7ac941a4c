/* Keeps the store's struct access up to date without reading the tables again, and remembers the
 * newest changes, so that brokers receive only those. It does both from feature level 3.
 *
 * Any other change to the tables, such as a snapshot or a restore, shows in their version. The store
 * then reads them whole, and so do the brokers. Owned by the store; used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_STATE_ACCESS_DELTAS_H
#define FLOTILLA_CONTROLLER_STATE_ACCESS_DELTAS_H

#include "common/security/access.h"
#include "proto/gen/metadata_commands.h"

struct sql;
struct store;

/* The store's struct access if it equals the tables, otherwise NULL. It reads no table. */
struct access *store_access_if_current(struct store *s);

/* Before a command is applied: whether access_deltas_record should follow its commit. */
bool access_deltas_follow(struct store *s, const struct metadata_command *command);
void access_deltas_record(struct store *s, const struct metadata_command *command);
void access_deltas_forget(struct store *s);

/* Who asks for the changes. */
struct access_receiver {
    uint64_t version;
    bool lacks_credentials, may_have_credentials;
};

/* The input of access_apply_deltas that brings the receiver to the current version, in the arena. A
 * null slice means that it needs the whole tables. */
struct slice access_deltas_for(struct store *s, struct access_receiver receiver, struct arena *a);

/* These bind the primary key of a row. */
void access_bind_acl(struct sql *q, const struct stored_acl *row);
void access_bind_quota(struct sql *q, const struct stored_quota *row);

#endif
