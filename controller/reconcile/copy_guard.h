/* Decides whether this cluster's brokers would allow what the brokers of an original refuse, because of
 * their authorization mode or their options. The original is a mirror's source, or a lost cluster.
 *
 * It runs on the controller leader, which has the latest Hello of every broker that it has reached. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_COPY_GUARD_H
#define FLOTILLA_CONTROLLER_RECONCILE_COPY_GUARD_H

#include "common/node/node.h"
#include "common/security/authorizer.h"
#include "controller/state/store.h"
#include "proto/gen/mirror_tables.h"

struct original_access {
    enum authorizer_mode mode;
    bool has_acls;
    struct slice report; /* see common/config/shared_options.h; null if it is unknown */
    /* What the caller demands. */
    bool is_strict;        /* `audit` does not do for an original that enforces its ACLs */
    bool compares_options; /* beside the mode and the need for a login */
    const struct string_array *user_excludes; /* these may be super users only here; may be NULL */
    struct slice cluster_id;                  /* of the source whose users are copied */
};

enum source_kind { SOURCE_IS_KAFKA, SOURCE_IS_FLOTILLA };

/* `options` is NULL if the source has not told them. The result borrows from it. */
struct original_access copy_guard_of_source(const struct mirror_access_options *options,
                                            bool has_acls, enum source_kind kind);
struct original_access copy_guard_read_backup(struct store *backup, struct arena *a);

/* If it returns true, `why` has the cause and the remedy. */
bool copy_guard_finds_laxer(struct node *node, struct store *store,
                            const struct original_access *original, struct err *why);
/* Whether this controller or any broker lists the user in super_users. */
bool copy_guard_is_super_user(struct node *node, struct slice user);

#endif
