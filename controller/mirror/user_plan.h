/* Decides what a mirror does with its source's users and revoked certificates. It changes nothing.
 *
 * Every mirror copies revocations. A standby also copies a user that it lacks, and follows its changes
 * and its deletion (controller/state/copied_users.h). It changes no user of its own.
 *
 * If the source sends its secrets, a namesake with others fails the check, which needs no history.
 * Otherwise the check fails once the source's password has changed and the one here has not
 * (common/security/user_stamp.h).
 *
 * On the way back, the source tells what it has changed since its switch from this cluster. Each password
 * and each key is merged on its own. A deletion by either cluster stands, and so does this cluster's
 * password if both have changed it. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_USER_PLAN_H
#define FLOTILLA_CONTROLLER_MIRROR_USER_PLAN_H

#include "controller/inventory/mirror_inventory.h"
#include "controller/reconcile/copy_guard.h"
#include "proto/gen/describe_user_scram_credentials.h"
#include "proto/gen/metadata_commands.h"

/* One listing of a source. */
struct source_users {
    enum source_kind kind;
    bool is_listed, lists_access_keys, has_switched;
    struct describe_user_scram_credentials_result_array users; /* ordered by name */
    struct string_array deleted_users;     /* since a switch from this cluster; ordered */
    struct string_array deleted_key_ids;   /* likewise */
    struct slice revocations;              /* null if the source tells none */
    struct mirror_access_options *options; /* likewise NULL */
};

/* Borrows the response, which may be NULL. It drops secrets that are invalid or were not asked for. */
struct source_users source_users_of(struct describe_user_scram_credentials_response *a,
                                    bool wants_secrets);

struct user_plan {
    struct node *node;
    struct store *store;
    const struct stored_mirror *mirror;
    const struct source_users *source;
};

struct user_command {
    struct metadata_command command;
    struct slice name;  /* of the user or the cluster, for the audit log */
    const char *action; /* likewise; NULL if the command is not audited */
};

struct user_commands {
    struct user_command *at;
    size_t n, capacity;
};

/* An operator who leaves the ACLs out manages the users of this cluster separately. */
bool user_plan_skips_users(const struct stored_mirror *m);

/* The results borrow from the listing and the arena, which must have no limit. */
void user_plan_deletions(const struct user_plan *p, struct arena *a, struct user_commands *out);
void user_plan_copies(const struct user_plan *p, struct arena *a, struct user_commands *out);
/* The command that stores the names, stamps and options. False if the mirror has them already. */
bool user_plan_record(const struct user_plan *p, struct arena *a, struct metadata_command *out);

/* The command that turns this cluster's own users into copies, if it is committed with the mark of
 * copied_users.h. It takes the matching users whose secrets the source sends, and an administrator only
 * by its exact name. `out` borrows from the store. False if the arena is full. */
bool user_plan_adoption(const struct user_plan *p, const struct string_array *patterns,
                        struct arena *a, struct metadata_command *out, struct string_array *names);

struct user_listing {
    int64_t age_ms;
    const char *why_secrets_stay; /* completes "passwords are"; NULL if the mirror asks for them */
    bool is_changing;             /* the mirror is working off its commands */
};

void user_plan_list(const struct user_plan *p, const struct user_listing *l,
                    struct mirror_inventory *inv);
/* A principal with an Allow that only this cluster has. */
struct local_grant {
    struct slice principal;
    const char *acl; /* the text of one such ACL */
    bool has_source_acls;
};

struct local_grants {
    struct local_grant *at; /* ordered by principal */
    size_t n;
};

/* Fails the check for each of them that is a principal of the source. */
void user_plan_list_grants(const struct user_plan *p, const struct local_grants *grants,
                           struct mirror_inventory *inv);

#endif
