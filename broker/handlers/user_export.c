#include "broker/handlers/user_export.h"

#include <stdlib.h>

#include "broker/context/context.h"
#include "broker/metadata/cluster_mirrors.h"
#include "common/config/shared_options.h"
#include "common/rpc/authorize.h"
#include "common/security/access_responses.h"
#include "common/security/access_rows.h"
#include "common/security/mirror_access.h"
#include "common/security/user_stamp.h"

/* Loopback does not count, because it may be the end of a tunnel. The audit mode grants nothing. */
static bool may_have_secrets(const struct request *r)
{
    return REQUEST_DECODED(r, describe_user_scram_credentials)->wants_secrets &&
           r->caller != NULL && secure_peer_is_encrypted(&r->caller->secure) &&
           r->principal.kind != PRINCIPAL_ANONYMOUS &&
           request_is_granted_on_cluster(r, ACL_OP_CLUSTER_ACTION);
}

/* The mirror by which this cluster is, or was, a standby of the caller's. NULL if there is none. */
static const struct stored_mirror *find_mirror_of_caller(const struct request *r)
{
    struct slice id = REQUEST_DECODED(r, describe_user_scram_credentials)->mirror_cluster_id;
    const struct stored_mirror_array *all = cluster_mirrors(broker_of(r)->cluster);
    const struct stored_mirror *newest = NULL;
    for (const struct stored_mirror *m = all->at; m < all->at + all->n; m++)
        if (m->user_stamps.n > 0 && slice_equal(m->source_cluster_id, id) &&
            (newest == NULL || m->since_version > newest->since_version))
            newest = m;
    return newest;
}

/* A mirror's stamps stay as they were at its switch. */
static enum describe_user_scram_credentials_precedence
precedence_of(const struct stored_mirror *m, struct slice user, struct mirror_user_stamps now)
{
    if (m == NULL) return DESCRIBE_USER_SCRAM_CREDENTIALS_PRECEDENCE_UNKNOWN;
    struct mirror_user_stamps stored = user_stamps_stored(m, user);
    if (m->phase < MIRROR_PHASE_ENDING)
        return stored.is_copy ? DESCRIBE_USER_SCRAM_CREDENTIALS_PRECEDENCE_CALLER
                              : DESCRIBE_USER_SCRAM_CREDENTIALS_PRECEDENCE_UNKNOWN;
    return stored.local == now.local && stored.local_keys == now.local_keys
               ? DESCRIBE_USER_SCRAM_CREDENTIALS_PRECEDENCE_CALLER
               : DESCRIBE_USER_SCRAM_CREDENTIALS_PRECEDENCE_RESPONDER;
}

/* A user that only this cluster had at the switch is not the caller's, whatever has changed since. */
static bool describe_changes(const struct stored_mirror *m, const struct access *access,
                             struct arena *a, struct describe_user_scram_credentials_result *u)
{
    struct mirror_user_stamps stored = user_stamps_stored(m, u->user);
    struct stored_access_key_array keys = access_keys_of(access, u->user);
    bool is_own = stored.source == USER_STAMP_ABSENT && stored.local != USER_STAMP_ABSENT;
    u->base_stamp = is_own ? USER_STAMP_UNKNOWN : stored.source;
    u->has_new_password = stored.local != u->password_stamp;
    u->new_key_ids.at = arena_array(a, keys.n + (size_t)1, sizeof *u->new_key_ids.at);
    for (uint32_t i = 0; u->new_key_ids.at != NULL && i < keys.n; i++)
        if (!user_stamps_have_key(m, keys.at[i].key_id))
            u->new_key_ids.at[u->new_key_ids.n++] = keys.at[i].key_id;
    return u->new_key_ids.at != NULL;
}

/* The mirror's own login is needed only at its source, so its deletion here means nothing there. */
static bool list_deletions(const struct stored_mirror *m, const struct access *access,
                           struct arena *a, struct describe_user_scram_credentials_response *out)
{
    struct string_array *users = &out->deleted_users, *keys = &out->deleted_key_ids;
    users->at = arena_array(a, m->source_users.n, sizeof *users->at);
    keys->at = arena_array(a, m->user_key_ids.n + (size_t)1, sizeof *keys->at);
    if (users->at == NULL || keys->at == NULL) return false;
    for (uint32_t i = 0; i < m->source_users.n; i++) {
        struct slice name = m->source_users.at[i];
        if (user_stamps_stored(m, name).is_copy && !access_has_user(access, name) &&
            !slice_equal(name, m->source.user))
            users->at[users->n++] = name;
    }
    for (uint32_t i = 0; i < m->user_key_ids.n; i++)
        if (access_find_key(access, m->user_key_ids.at[i]) == NULL)
            keys->at[keys->n++] = m->user_key_ids.at[i];
    return true;
}

bool user_export_add(struct request *r, const struct access *access,
                     struct describe_user_scram_credentials_response *a)
{
    const struct authorizer *authorizer = service_authorizer(r->service);
    if (!access_list_revocations(access, &r->arena, &a->revocations)) return false;
    if (a->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) return true;
    a->options = arena_alloc(&r->arena, sizeof *a->options);
    if (a->options == NULL) return false;
    char *summary =
        shared_options_summary(slice_of_text(broker_of(r)->node.identity.shared_options));
    a->options->authorization = (uint8_t)authorizer_mode(authorizer);
    a->options->report = arena_slice(&r->arena, slice_of_text(summary));
    free(summary);
    if (slice_is_null(a->options->report)) return false;
    const struct stored_mirror *mirror = find_mirror_of_caller(r);
    a->has_switched = mirror != NULL && mirror->phase >= MIRROR_PHASE_ENDING;
    bool has_secrets = may_have_secrets(r);
    for (uint32_t i = 0; i < a->results.n; i++) {
        struct describe_user_scram_credentials_result *u = &a->results.at[i];
        struct principal user;
        if (u->error_code != 0 || !principal_init(&user, PRINCIPAL_USER, u->user)) continue;
        struct mirror_user_stamps stamps = user_stamps_of(access, u->user);
        u->password_stamp = stamps.local;
        u->precedence = precedence_of(mirror, u->user, stamps);
        if (a->has_switched && !describe_changes(mirror, access, &r->arena, u)) return false;
        u->is_super_user = authorizer_is_super_user(authorizer, &user);
        /* Alter on the cluster can grant any ACL, and must not lead to a super user's keys. */
        if (!has_secrets ||
            (u->is_super_user && !authorizer_is_super_user(authorizer, &r->principal)))
            continue;
        u->passwords = user_credentials_of(access, u->user);
        u->keys = access_keys_of(access, u->user);
    }
    return !a->has_switched || list_deletions(mirror, access, &r->arena, a);
}

static bool is_copied_from(const struct request *r, const struct stored_acl *row, struct slice id)
{
    const struct stored_mirror_array *all = cluster_mirrors(broker_of(r)->cluster);
    for (const struct stored_mirror *m = all->at; m < all->at + all->n; m++)
        if (slice_equal(m->name, row->mirror)) return slice_equal(m->source_cluster_id, id);
    return false;
}

void user_export_mark_acls(const struct request *r, const struct access *access,
                           struct describe_acls_response *a)
{
    struct slice id = REQUEST_DECODED(r, describe_acls)->mirror_cluster_id;
    const struct stored_acl_array *rows = &access_rows(access)->acls;
    for (uint32_t i = 0; id.n > 0 && i < a->resources.n; i++) {
        const struct describe_acls_resource *resource = &a->resources.at[i];
        for (uint32_t k = 0; k < resource->acls.n; k++) {
            struct describe_acls_entry *e = &resource->acls.at[k];
            const struct stored_acl key = { .resource_type = resource->type,
                                            .resource_name = resource->name,
                                            .pattern_type = resource->pattern_type,
                                            .principal = e->principal,
                                            .host = e->host,
                                            .operation = e->operation,
                                            .permission = e->permission };
            const struct stored_acl *row =
                bsearch(&key, rows->at, rows->n, sizeof key, stored_acl_compare);
            e->is_copy = row != NULL && is_copied_from(r, row, id);
        }
    }
}
