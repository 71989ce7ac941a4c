#include "controller/mirror/user_plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/hex.h"
#include "common/security/access_rows.h"
#include "common/security/user_stamp.h"
#include "controller/state/copied_users.h"
#include "controller/state/query_mirrors.h"
#include "proto/mirror_selection.h"

/* ---- the listing ---- */

/* Also for bsearch with a name as the key. */
static int compare_names(const void *left, const void *right)
{
    static_assert(offsetof(struct describe_user_scram_credentials_result, user) == 0,
                  "a user begins with its name");
    return slice_compare(*(const struct slice *)left, *(const struct slice *)right);
}

/* An invalid row in the tables would stop every controller. Applying a key checks it. */
static bool are_secrets_valid(const struct describe_user_scram_credentials_result *u)
{
    struct scram_credential parsed;
    bool is_valid = principal_name_is_valid(u->user) && !principal_name_is_reserved(u->user) &&
                    u->passwords.n <= 2 && u->keys.n <= LIMIT_ACCESS_KEYS_PER_USER;
    for (uint32_t i = 0; i < u->passwords.n; i++)
        is_valid &= slice_equal(u->passwords.at[i].user, u->user) &&
                    access_credential_from_row(&u->passwords.at[i], &parsed);
    for (uint32_t i = 0; i < u->keys.n; i++) is_valid &= slice_equal(u->keys.at[i].user, u->user);
    return is_valid;
}

struct source_users source_users_of(struct describe_user_scram_credentials_response *a,
                                    bool wants_secrets)
{
    if (a == NULL) return (struct source_users){ .is_listed = false };
    struct source_users s = { .revocations = a->revocations, .options = a->options };
    if (a->error_code != 0) return s;
    s.is_listed = true;
    s.lists_access_keys = a->lists_access_keys;
    s.users = a->results;
    s.has_switched = a->has_switched;
    s.deleted_users = a->deleted_users;
    s.deleted_key_ids = a->deleted_key_ids;
    if (s.users.n > 0) qsort(s.users.at, s.users.n, sizeof *s.users.at, compare_names);
    for (struct describe_user_scram_credentials_result *u = s.users.at; u < s.users.at + s.users.n;
         u++)
        if (!wants_secrets || !are_secrets_valid(u)) u->passwords.n = 0;
    return s;
}

static const struct describe_user_scram_credentials_result *find_user(const struct user_plan *p,
                                                                      struct slice name)
{
    const struct describe_user_scram_credentials_result_array *all = &p->source->users;
    return all->n > 0 ? bsearch(&name, all->at, all->n, sizeof *all->at, compare_names) : NULL;
}

/* ---- the fate of a user ---- */

bool user_plan_skips_users(const struct stored_mirror *m)
{
    return m->skips_acls || mirror_patterns_match(&m->selection.user_excludes, slice_of_text(""));
}

static bool is_excluded(const struct user_plan *p, struct slice name)
{
    return p->mirror->skips_acls ||
           mirror_patterns_match(&p->mirror->selection.user_excludes, name);
}

static bool is_copy(const struct user_plan *p, struct slice name)
{
    return p->mirror->is_standby && copied_users_has(p->store, p->mirror->source_cluster_id, name);
}

enum acl_origin { ACL_ORIGIN_ANY, ACL_ORIGIN_SOURCE };

static bool may_alter_cluster(const struct user_plan *p, struct slice name, enum acl_origin origin)
{
    const struct stored_acl_array *acls = &access_rows(store_access(p->store))->acls;
    for (uint32_t i = 0; i < acls->n; i++) {
        const struct stored_acl *acl = &acls->at[i];
        struct slice user = acl->principal;
        if (acl->resource_type == ACL_RESOURCE_CLUSTER && acl->permission == ACL_PERMISSION_ALLOW &&
            (acl->operation == ACL_OP_ALTER || acl->operation == ACL_OP_ALL) &&
            slice_take_prefix(&user, "User:") && slice_equal(user, name) &&
            (origin == ACL_ORIGIN_ANY || slice_equal(acl->mirror, p->mirror->name)))
            return true;
    }
    return false;
}

static bool is_administrator(const struct user_plan *p, struct slice name)
{
    return may_alter_cluster(p, name, ACL_ORIGIN_ANY) || copy_guard_is_super_user(p->node, name);
}

static bool is_own_administrator(const struct user_plan *p, struct slice name)
{
    return !is_copy(p, name) && access_has_user(store_access(p->store), name) &&
           is_administrator(p, name);
}

static bool is_way_back(const struct user_plan *p)
{
    return p->mirror->is_standby && p->mirror->is_reverse && p->source->has_switched;
}

static bool is_in_sorted(const struct string_array *all, struct slice name)
{
    return all->n > 0 && bsearch(&name, all->at, all->n, sizeof name, compare_names) != NULL;
}

static bool is_among(const struct string_array *all, struct slice id)
{
    for (uint32_t i = 0; i < all->n; i++)
        if (slice_equal(all->at[i], id)) return true;
    return false;
}

/* For a user that the source does not list. */
static bool follows_deletion(const struct user_plan *p, struct slice name)
{
    return is_copy(p, name) || (is_way_back(p) && is_in_sorted(&p->source->deleted_users, name));
}

static bool has_same_password(const struct user_plan *p,
                              const struct describe_user_scram_credentials_result *u)
{
    struct stored_credential_array rows = user_credentials_of(store_access(p->store), u->user);
    bool is_same = rows.n > 0 && rows.n == u->passwords.n;
    for (uint32_t i = 0; is_same && i < rows.n; i++)
        is_same = slice_equal(rows.at[i].stored_key, u->passwords.at[i].stored_key) &&
                  rows.at[i].is_superseded == u->passwords.at[i].is_superseded;
    return is_same;
}

/* Whether the password here is the one that the source had accepted when it switched, or neither exists. */
static bool is_as_at_switch(const struct user_plan *p,
                            const struct describe_user_scram_credentials_result *u)
{
    return p->source->has_switched &&
           user_stamps_of(store_access(p->store), u->user).local == u->base_stamp;
}

static bool is_as_copied(const struct user_plan *p, struct slice name)
{
    const struct mirror_user_stamps stored = user_stamps_stored(p->mirror, name);
    return stored.is_copy && stored.local == user_stamps_of(store_access(p->store), name).local;
}

/* These three are for a user that follows the source. */
static bool takes_password(const struct user_plan *p,
                           const struct describe_user_scram_credentials_result *u)
{
    return !is_way_back(p) || has_same_password(p, u) || is_as_copied(p, u->user) ||
           (is_as_at_switch(p, u) && (u->has_new_password || is_copy(p, u->user)));
}

static bool takes_key(const struct user_plan *p,
                      const struct describe_user_scram_credentials_result *u, struct slice id)
{
    const struct access *access = store_access(p->store);
    const struct stored_access_key *held = access_find_key(access, id);
    if (held != NULL && slice_equal(held->user, u->user)) return false;
    return !is_way_back(p) || (is_among(&u->new_key_ids, id) &&
                               (access_has_user(access, u->user) || takes_password(p, u)));
}

/* Equal ids imply equal secrets. The mirror's own record covers a key that the source has created
 * and deleted since its switch. */
static bool drops_key(const struct user_plan *p,
                      const struct describe_user_scram_credentials_result *u, struct slice id)
{
    if (is_among(&u->access_key_ids, id)) return false;
    return !is_way_back(p) || is_in_sorted(&p->source->deleted_key_ids, id) ||
           (user_stamps_have_key(p->mirror, id) && !is_own_administrator(p, u->user));
}

static bool changes_keys(const struct user_plan *p,
                         const struct describe_user_scram_credentials_result *u)
{
    struct stored_access_key_array held = access_keys_of(store_access(p->store), u->user);
    for (uint32_t i = 0; i < held.n; i++)
        if (drops_key(p, u, held.at[i].key_id)) return true;
    for (uint32_t i = 0; i < u->keys.n; i++)
        if (takes_key(p, u, u->keys.at[i].key_id)) return true;
    return false;
}

/* An administrator of the source must not be able to make itself a super user here. */
static bool would_gain_rights(const struct user_plan *p,
                              const struct describe_user_scram_credentials_result *u)
{
    return !u->is_super_user && copy_guard_is_super_user(p->node, u->user);
}

enum user_fate { USER_LEFT_OUT, USER_IS_CURRENT, USER_NEEDS_COPY, USER_IS_COMPARED };

/* An own user that has the source's secrets is a copy already, and is written only for the mark. */
static enum user_fate fate_of(const struct user_plan *p,
                              const struct describe_user_scram_credentials_result *u)
{
    const struct access *access = store_access(p->store);
    bool is_ours = u->precedence == DESCRIBE_USER_SCRAM_CREDENTIALS_PRECEDENCE_CALLER;
    if (is_excluded(p, u->user)) return USER_LEFT_OUT;
    if (u->passwords.n == 0) return is_ours ? USER_LEFT_OUT : USER_IS_COMPARED;
    bool is_same = has_same_password(p, u) && !changes_keys(p, u), follows = is_copy(p, u->user);
    if (follows && is_same) return USER_IS_CURRENT;
    if (is_way_back(p) ? !takes_password(p, u) && !changes_keys(p, u)
                       : is_ours && !follows && !p->source->has_switched)
        return USER_LEFT_OUT;
    follows |= is_same || is_way_back(p) || !access_has_user(access, u->user) ||
               (u->has_new_password && is_as_at_switch(p, u));
    return follows && !would_gain_rights(p, u) ? USER_NEEDS_COPY : USER_IS_COMPARED;
}

/* The stamps to store. `source` stays behind the source's while the password here is outdated. `u` is
 * NULL if the source lacks the user. */
static struct mirror_user_stamps next_stamps(const struct user_plan *p, struct slice name,
                                             const struct describe_user_scram_credentials_result *u)
{
    const struct mirror_user_stamps stored = user_stamps_stored(p->mirror, name);
    struct mirror_user_stamps next = user_stamps_of(store_access(p->store), name);
    next.is_copy = is_as_copied(p, name);
    next.source = stored.source;
    if (u == NULL) return next;
    enum user_fate fate = fate_of(p, u);
    bool is_known = stored.source > USER_STAMP_UNKNOWN, is_same = has_same_password(p, u);
    next.is_copy |= is_same && (fate == USER_IS_CURRENT || fate == USER_NEEDS_COPY);
    if (next.local == USER_STAMP_ABSENT || is_same ||
        (is_way_back(p) && u->passwords.n > 0 && fate != USER_IS_COMPARED))
        next.source = u->password_stamp;
    else if (!is_known && fate == USER_IS_COMPARED && u->has_new_password)
        next.source = USER_STAMP_OUTDATED;
    else if (fate != USER_NEEDS_COPY && (!is_known || stored.local != next.local))
        next.source = u->password_stamp;
    if (next.source == USER_STAMP_ABSENT) next.source = USER_STAMP_UNKNOWN;
    return next;
}

/* The users here that the source has not listed. */
static struct string_array local_names(const struct user_plan *p, struct arena *a)
{
    const struct stored_credential_array *rows = &access_rows(store_access(p->store))->credentials;
    struct string_array names = { .at = arena_array(a, rows->n + (size_t)1, sizeof *names.at) };
    ASSERT(names.at != NULL);
    for (uint32_t i = 0; p->source->is_listed && i < rows->n; i++)
        if ((i == 0 || !slice_equal(rows->at[i - 1].user, rows->at[i].user)) &&
            find_user(p, rows->at[i].user) == NULL)
            names.at[names.n++] = arena_slice(a, rows->at[i].user);
    return names;
}

/* ---- commands ---- */

static void add_revocation(struct slice fingerprint, bool is_restored, int64_t now_ms,
                           struct arena *a, struct user_commands *out)
{
    char hex[2 * ACCESS_FINGERPRINT_BYTES + 1];
    hex_encode(slice_of(fingerprint.at, ACCESS_FINGERPRINT_BYTES), hex);
    ARRAY_APPEND(out,
                 (struct user_command){
                     .command = { .kind = METADATA_COMMAND_REVOKE_CERTIFICATE,
                                  .revoke_certificate = { arena_slice(a, fingerprint),
                                                          slice_of_text("revoked at the source"),
                                                          now_ms, is_restored } },
                     .name = slice_of_text(ACL_CLUSTER_NAME),
                     .action = arena_printf(a, "%s sha256=%s", is_restored ? "restore" : "revoke",
                                            hex) });
}

/* `u` is NULL for a deletion, which takes the user's keys with it. */
static void add_user(const struct user_plan *p, struct slice name,
                     const struct describe_user_scram_credentials_result *u, struct arena *a,
                     struct user_commands *out)
{
    struct user_command c = { .command.kind = METADATA_COMMAND_ALTER_CREDENTIALS,
                              .name = name,
                              .action = u != NULL ? "copy" : "delete" };
    struct metadata_command_alter_credentials *x = &c.command.alter_credentials;
    struct stored_access_key_array keys = access_keys_of(store_access(p->store), name);
    uint8_t *secret = arena_alloc(a, ACCESS_SECRET_BYTES);
    metadata_command_alter_credentials_init(x);
    env_random(p->node->env, secret, ACCESS_SECRET_BYTES);
    x->secret = slice_of(secret, ACCESS_SECRET_BYTES);
    ASSERT(stored_credential_array_init(&x->deletions, a, 2));
    x->deletions.at[0].user = x->deletions.at[1].user = name;
    x->deletions.at[0].mechanism = SCRAM_SHA_256;
    x->deletions.at[1].mechanism = SCRAM_SHA_512;
    if (u != NULL) {
        if (takes_password(p, u))
            x->upsertions = u->passwords;
        else
            x->deletions.n = 0;
        x->key_deletions.at = arena_array(a, keys.n + (size_t)1, sizeof *x->key_deletions.at);
        x->key_creations.at = arena_array(a, u->keys.n + (size_t)1, sizeof *x->key_creations.at);
        for (uint32_t i = 0; i < keys.n; i++)
            if (drops_key(p, u, keys.at[i].key_id))
                x->key_deletions.at[x->key_deletions.n++] = arena_slice(a, keys.at[i].key_id);
        for (uint32_t i = 0; i < u->keys.n; i++)
            if (takes_key(p, u, u->keys.at[i].key_id))
                x->key_creations.at[x->key_creations.n++] = u->keys.at[i];
    }
    ARRAY_APPEND(out, c);
}

static int compare_fingerprints(const void *left, const void *right)
{
    return memcmp(left, right, ACCESS_FINGERPRINT_BYTES);
}

void user_plan_deletions(const struct user_plan *p, struct arena *a, struct user_commands *out)
{
    const struct string_array names = local_names(p, a);
    for (uint32_t i = 0; i < names.n; i++)
        if (!is_excluded(p, names.at[i]) && follows_deletion(p, names.at[i]))
            add_user(p, names.at[i], NULL, a, out);
    char text[COPIED_USERS_MARK_SIZE];
    struct slice mark = copied_users_mark(p->mirror->source_cluster_id, text);
    struct slice listed = p->source->revocations;
    const struct stored_revocation_array *rows = &access_rows(store_access(p->store))->revocations;
    for (uint32_t i = 0; !slice_is_null(listed) && i < rows->n; i++)
        if (slice_equal(rows->at[i].revoked_by, mark) &&
            bsearch(rows->at[i].fingerprint.at, listed.at, listed.n / ACCESS_FINGERPRINT_BYTES,
                    ACCESS_FINGERPRINT_BYTES, compare_fingerprints) == NULL)
            add_revocation(rows->at[i].fingerprint, true, 0, a, out);
}

void user_plan_copies(const struct user_plan *p, struct arena *a, struct user_commands *out)
{
    struct slice listed = p->source->revocations;
    for (size_t at = 0; at + ACCESS_FINGERPRINT_BYTES <= listed.n; at += ACCESS_FINGERPRINT_BYTES)
        if (!access_is_revoked(store_access(p->store), listed.at + at))
            add_revocation(slice_of(listed.at + at, ACCESS_FINGERPRINT_BYTES), false,
                           env_wall_ms(p->node->env), a, out);
    for (uint32_t i = 0; i < p->source->users.n; i++) {
        const struct describe_user_scram_credentials_result *u = &p->source->users.at[i];
        if (fate_of(p, u) == USER_NEEDS_COPY) add_user(p, u->user, u, a, out);
    }
    struct user_command record = { .action = NULL };
    if (out->n == 0 || !user_plan_record(p, a, &record.command)) return;
    ARRAY_APPEND(out, record);
    memmove(out->at + 1, out->at, (out->n - 1) * sizeof record);
    out->at[0] = record;
}

static bool is_adoptable(const struct user_plan *p,
                         const struct describe_user_scram_credentials_result *u)
{
    return u->passwords.n > 0 && !would_gain_rights(p, u) && fate_of(p, u) == USER_IS_COMPARED;
}

/* The rows stay as they are, and only get the mark. The next round copies the source's. */
bool user_plan_adoption(const struct user_plan *p, const struct string_array *patterns,
                        struct arena *a, struct metadata_command *out, struct string_array *names)
{
    const struct describe_user_scram_credentials_result_array *all = &p->source->users;
    struct stored_credential_array *rows = &out->alter_credentials.upsertions;
    out->kind = METADATA_COMMAND_ALTER_CREDENTIALS;
    metadata_command_alter_credentials_init(&out->alter_credentials);
    rows->at = arena_array(a, 2 * (size_t)all->n + 1, sizeof *rows->at);
    *names = (struct string_array){ .at = arena_array(a, all->n + (size_t)1, sizeof *names->at) };
    if (rows->at == NULL || names->at == NULL) return false;
    for (uint32_t i = 0; i < all->n; i++) {
        struct slice name = all->at[i].user;
        bool is_named = false;
        for (uint32_t k = 0; k < patterns->n; k++) is_named |= slice_equal(patterns->at[k], name);
        if (!mirror_patterns_match(patterns, name) || !is_adoptable(p, &all->at[i]) ||
            (!is_named && is_administrator(p, name)))
            continue;
        struct stored_credential_array own = user_credentials_of(store_access(p->store), name);
        for (uint32_t k = 0; k < own.n; k++) rows->at[rows->n++] = own.at[k];
        names->at[names->n] = arena_slice(a, name);
        if (slice_is_null(names->at[names->n++])) return false;
    }
    return true;
}

enum { STORED_KEYS_MAX = 2 * LIMIT_ACCESS_KEYS };

static struct buf *encode(const struct metadata_command_update_mirror *x)
{
    struct writer w;
    writer_init(&w, NULL);
    metadata_command_update_mirror_encode(&w, 1, x);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    return encoded;
}

static void add_key_id(struct slice id, struct arena *a, struct string_array *ids)
{
    if (ids->n < STORED_KEYS_MAX && id.n < PRINCIPAL_NAME_MAX)
        ids->at[ids->n++] = arena_slice(a, id);
}

/* The keys that are here or about to arrive. On the way back, one that the source never had is left out,
 * so that the source takes it for a new one after the switch. */
static struct string_array collect_keys(const struct user_plan *p, const struct string_array *names,
                                        struct arena *a)
{
    struct string_array ids = { .at = arena_array(a, STORED_KEYS_MAX, sizeof *ids.at) };
    const struct access *access = store_access(p->store);
    for (uint32_t i = 0; i < names->n; i++) {
        const struct describe_user_scram_credentials_result *u = find_user(p, names->at[i]);
        struct stored_access_key_array held = access_keys_of(access, names->at[i]);
        for (const struct stored_access_key *k = held.at; k < held.at + held.n; k++)
            if (!is_way_back(p) || user_stamps_have_key(p->mirror, k->key_id) ||
                (u != NULL && is_among(&u->access_key_ids, k->key_id)))
                add_key_id(k->key_id, a, &ids);
        if (u == NULL || fate_of(p, u) != USER_NEEDS_COPY) continue;
        for (uint32_t k = 0; k < u->keys.n; k++)
            if (takes_key(p, u, u->keys.at[k].key_id)) add_key_id(u->keys.at[k].key_id, a, &ids);
    }
    qsort(ids.at, ids.n, sizeof *ids.at, compare_names);
    return ids;
}

/* A name is dropped once neither cluster has the user. Before feature level 8, only the names of the
 * source's users are stored. */
static void collect_stamps(const struct user_plan *p, struct arena *a,
                           struct metadata_command_update_mirror *x)
{
    bool has_stamps = store_feature_level(p->store) >= FEATURE_LEVEL_8;
    const struct string_array local = local_names(p, a);
    struct string_array *names = &x->source_users;
    *names = (struct string_array){ .at = arena_array(a, LIMIT_USERS, sizeof *names->at) };
    for (uint32_t i = 0; i < local.n && names->n < LIMIT_USERS; i++)
        if (has_stamps || user_stamps_stored(p->mirror, local.at[i]).source != USER_STAMP_ABSENT)
            names->at[names->n++] = local.at[i];
    for (uint32_t i = 0; i < p->source->users.n && names->n < LIMIT_USERS; i++)
        if (p->source->users.at[i].user.n <= PRINCIPAL_NAME_MAX)
            names->at[names->n++] = p->source->users.at[i].user;
    if (has_stamps) x->user_key_ids = collect_keys(p, names, a);
    qsort(names->at, names->n, sizeof *names->at, compare_names);
    ASSERT(mirror_user_stamps_array_init(&x->user_stamps, a, has_stamps ? names->n : 0));
    for (uint32_t i = 0; i < x->user_stamps.n; i++)
        x->user_stamps.at[i] = next_stamps(p, names->at[i], find_user(p, names->at[i]));
}

bool user_plan_record(const struct user_plan *p, struct arena *a, struct metadata_command *out)
{
    const struct stored_mirror *m = p->mirror;
    struct metadata_command_update_mirror *x = &out->update_mirror;
    int32_t level = store_feature_level(p->store);
    if (!m->is_standby) return false;
    out->kind = METADATA_COMMAND_UPDATE_MIRROR;
    metadata_command_update_mirror_init(x);
    x->name = m->name;
    x->since_version = m->since_version;
    x->sets_source_users = true;
    x->source_users = m->source_users;
    x->user_stamps = m->user_stamps;
    x->user_key_ids = m->user_key_ids;
    x->source_options = m->source_options;
    struct buf *before = encode(x);
    if (p->source->is_listed && !user_plan_skips_users(m)) collect_stamps(p, a, x);
    if (p->source->options != NULL && level >= FEATURE_LEVEL_8 && !m->skips_acls)
        x->source_options = p->source->options;
    struct buf *after = encode(x);
    bool differs = !slice_equal(buf_slice(before), buf_slice(after));
    buf_unref(before);
    buf_unref(after);
    return differs;
}

/* ---- the inventory ---- */

static bool can_log_in_here(const struct access *access,
                            const struct describe_user_scram_credentials_result *user)
{
    for (uint32_t i = 0; i < user->credentials.n; i++) {
        int8_t mechanism = user->credentials.at[i].mechanism;
        if ((mechanism == SCRAM_SHA_256 || mechanism == SCRAM_SHA_512) &&
            access_credential(access, user->user, (enum scram_mechanism)mechanism) == NULL)
            return false;
    }
    return true;
}

/* The first id in `ids` that the user lacks here, or a null slice. */
static struct slice missing_key(const struct access *access, struct slice user,
                                const struct string_array *ids)
{
    for (uint32_t i = 0; i < ids->n; i++) {
        const struct stored_access_key *key = access_find_key(access, ids->at[i]);
        if (key == NULL || !slice_equal(key->user, user)) return ids->at[i];
    }
    return SLICE_NULL;
}

/* The first id that the user has here and not in `ids`, or a null slice. */
static struct slice extra_key(const struct access *access, struct slice user,
                              const struct string_array *ids)
{
    struct stored_access_key_array keys = access_keys_of(access, user);
    for (uint32_t k = 0; k < keys.n; k++) {
        uint32_t i = 0;
        while (i < ids->n && !slice_equal(ids->at[i], keys.at[k].key_id)) i++;
        if (i == ids->n) return keys.at[k].key_id;
    }
    return SLICE_NULL;
}

static bool lacks_permission(const struct user_listing *l,
                             const struct describe_user_scram_credentials_result *u)
{
    return l->why_secrets_stay == NULL && u->password_stamp != USER_STAMP_ABSENT &&
           u->passwords.n == 0 && !u->is_super_user;
}

static const char *why_not_copied(const struct user_plan *p, const struct user_listing *l,
                                  const struct describe_user_scram_credentials_result *u,
                                  struct slice login, struct arena *a)
{
    if (l->why_secrets_stay != NULL)
        return arena_printf(a, "passwords are %s", l->why_secrets_stay);
    if (u->password_stamp == USER_STAMP_ABSENT) return "passwords are not copied";
    if (lacks_permission(l, u))
        return arena_printf(
            a,
            "the mirror's login lacks the permission ClusterAction. At the source, run "
            "flotilla acl add %s --operation cluster-action --cluster",
            login.n > 0 ? arena_text(a, login) : "LOGIN");
    if (would_gain_rights(p, u)) return "it is a super user only here";
    return u->passwords.n > 0 ? "this cluster has its own user of that name"
                              : "it is a super user at the source, and the mirror's login is none";
}

static bool has_outdated_password(const struct user_plan *p,
                                  const struct describe_user_scram_credentials_result *u)
{
    if (!p->mirror->is_standby || u->password_stamp == USER_STAMP_ABSENT) return false;
    const struct mirror_user_stamps next = next_stamps(p, u->user, u);
    return next.source != u->password_stamp;
}

/* With the source's secrets at hand, the user differs, or it would have become a copy. */
static void list_namesake(const struct user_plan *p,
                          const struct describe_user_scram_credentials_result *u,
                          struct slice own_login, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_USER;
    if (slice_equal(u->user, own_login) || is_own_administrator(p, u->user)) {
        mirror_inventory_add(inv, kind, u->user, MIRROR_ITEM_STATE_LEFT_OUT);
        return;
    }
    mirror_inventory_not_copied(
        inv, kind, u->user, "laxer_than_source",
        "this cluster has its own user of that name, whose password or keys "
        "are not the source's. Adopt it, or accept it with --exclude-user");
    mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "mirror", "resume",
                            mirror_inventory_text(inv, p->mirror->name), "--adopt-user",
                            mirror_inventory_text(inv, u->user), NULL);
}

static void list_compared(const struct user_plan *p, const struct user_listing *l,
                          const struct describe_user_scram_credentials_result *u,
                          struct slice own_login, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_USER;
    const struct access *access = store_access(p->store);
    const char *name = mirror_inventory_text(inv, u->user), *extra = "", *missing = "";
    const char *why = why_not_copied(p, l, u, own_login, &inv->arena);
    bool exists = access_has_user(access, u->user);
    /* A user that is made here instead would never become a copy. */
    bool advises = !lacks_permission(l, u);
    if (p->source->lists_access_keys) {
        const struct string_array *wanted = is_way_back(p) ? &u->new_key_ids : &u->access_key_ids;
        extra = mirror_inventory_text(inv, extra_key(access, u->user, &u->access_key_ids));
        missing = mirror_inventory_text(inv, missing_key(access, u->user, wanted));
    }
    if (is_copy(p, u->user)) {
        mirror_inventory_not_copied(inv, kind, u->user, "laxer_than_source",
                                    "its copy no longer follows the source, because %s", why);
    } else if (exists && u->passwords.n > 0 && !is_way_back(p)) {
        list_namesake(p, u, own_login, inv);
    } else if (has_outdated_password(p, u)) {
        mirror_inventory_not_copied(
            inv, kind, u->user, "laxer_than_source",
            "the source has changed its password, but the old one works here, because %s", why);
        if (advises)
            mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "user", "password", name, NULL);
    } else if (extra[0] != '\0') {
        mirror_inventory_not_copied(
            inv, kind, u->user, "laxer_than_source",
            "its access key %s works only here, so the source may have revoked it", extra);
        mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "user", "key", "delete", extra, NULL);
    } else if ((!can_log_in_here(access, u) && slice_equal(u->user, own_login)) ||
               (!exists && is_way_back(p) && !is_as_at_switch(p, u))) {
        mirror_inventory_add(inv, kind, u->user, MIRROR_ITEM_STATE_LEFT_OUT);
    } else if (!can_log_in_here(access, u)) {
        mirror_inventory_not_copied(inv, kind, u->user, "users_not_copied",
                                    "it cannot log in here, because %s", why);
        if (advises) mirror_inventory_advise(inv, REMEDY_KEEPS_DATA, "user", "create", name, NULL);
    } else if (missing[0] != '\0') {
        mirror_inventory_not_copied(inv, kind, u->user, "users_not_copied",
                                    "its access key %s does not work here, because %s", missing,
                                    why);
        if (advises)
            mirror_inventory_advise(inv, REMEDY_KEEPS_DATA, "user", "key", "create", name, "--id",
                                    missing, NULL);
    } else {
        mirror_inventory_copied(inv, kind, u->user, l->age_ms);
    }
}

static bool has_copied_allow(const struct user_plan *p, struct slice name)
{
    const struct stored_acl_array *acls = &access_rows(store_access(p->store))->acls;
    for (const struct stored_acl *acl = acls->at; acl < acls->at + acls->n; acl++) {
        struct slice user = acl->principal;
        if (acl->permission == ACL_PERMISSION_ALLOW && slice_equal(acl->mirror, p->mirror->name) &&
            slice_take_prefix(&user, "User:") &&
            (slice_equal(user, name) || slice_equal_text(user, ACL_WILDCARD)))
            return true;
    }
    return false;
}

/* A switch would let these users in again. A mirror that is newer than the deletion has no record of it,
 * so the source's Allows must not serve a user that the source lacks either. */
static void list_left_over(const struct user_plan *p, const struct user_listing *l,
                           struct slice own_login, struct mirror_inventory *inv)
{
    const struct string_array names = local_names(p, &inv->arena);
    for (const struct slice *name = names.at; name < names.at + names.n; name++) {
        bool follows = follows_deletion(p, *name);
        if (is_excluded(p, *name) || (follows && l->is_changing)) continue;
        if (follows || user_stamps_stored(p->mirror, *name).source != USER_STAMP_ABSENT)
            mirror_inventory_not_copied(inv, MIRROR_ITEM_KIND_USER, *name, "laxer_than_source",
                                        "the source has deleted it, but it can still log in here");
        else if (l->why_secrets_stay == NULL && !is_way_back(p) && !slice_equal(*name, own_login) &&
                 has_copied_allow(p, *name) && !is_administrator(p, *name))
            mirror_inventory_not_copied(inv, MIRROR_ITEM_KIND_USER, *name, "laxer_than_source",
                                        "the source has no such user, but its ACLs let it in here. "
                                        "Delete it, or accept it with --exclude-user");
        else
            continue;
        mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "user", "delete",
                                mirror_inventory_text(inv, *name), NULL);
    }
}

void user_plan_list(const struct user_plan *p, const struct user_listing *l,
                    struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_USER;
    struct mirror_source source;
    ASSERT(query_mirror_source(p->store, &inv->arena, p->mirror->name, &source) == STATUS_OK);
    if (p->mirror->is_standby && source.uses_tls && p->source->kind == SOURCE_IS_FLOTILLA &&
        slice_is_null(p->source->revocations))
        mirror_inventory_not_copied(inv, kind, SLICE_NULL, "users_not_copied",
                                    "the source tells neither changed passwords nor revoked "
                                    "certificates until it runs version 0.8.0; upgrade it");
    else if (p->source->users.n == 0)
        mirror_inventory_copied(inv, kind, SLICE_NULL, l->age_ms);
    for (uint32_t i = 0; i < p->source->users.n; i++) {
        const struct describe_user_scram_credentials_result *u = &p->source->users.at[i];
        switch (fate_of(p, u)) {
        case USER_LEFT_OUT:
            mirror_inventory_add(inv, kind, u->user, MIRROR_ITEM_STATE_LEFT_OUT);
            break;
        case USER_IS_CURRENT: mirror_inventory_copied(inv, kind, u->user, l->age_ms); break;
        case USER_NEEDS_COPY:
            mirror_inventory_pending(inv, kind, u->user, "it is being copied");
            break;
        case USER_IS_COMPARED: list_compared(p, l, u, source.user, inv); break;
        }
    }
    list_left_over(p, l, source.user, inv);
}

/* An administrator of this cluster has a password of its own here, or administers the source too. */
static bool may_have_local_grants(const struct user_plan *p, struct slice name, struct slice login)
{
    const struct describe_user_scram_credentials_result *u = find_user(p, name);
    bool is_own = access_has_user(store_access(p->store), name) && !is_copy(p, name);
    return slice_equal(name, login) || (u != NULL && u->is_super_user) ||
           (is_excluded(p, name) && !user_plan_skips_users(p->mirror)) ||
           copy_guard_is_super_user(p->node, name) ||
           may_alter_cluster(p, name, is_own ? ACL_ORIGIN_ANY : ACL_ORIGIN_SOURCE);
}

void user_plan_list_grants(const struct user_plan *p, const struct local_grants *grants,
                           struct mirror_inventory *inv)
{
    enum { SHOWN_MAX = 20 };
    struct mirror_source source;
    ASSERT(query_mirror_source(p->store, &inv->arena, p->mirror->name, &source) == STATUS_OK);
    for (size_t i = 0, shown = 0; i < grants->n && shown < SHOWN_MAX; i++) {
        struct slice name = grants->at[i].principal;
        bool is_user = slice_take_prefix(&name, "User:");
        bool is_of_source = grants->at[i].has_source_acls || slice_equal_text(name, ACL_WILDCARD) ||
                            (is_user && find_user(p, name) != NULL);
        if (!is_of_source || (is_user && may_have_local_grants(p, name, source.user))) continue;
        mirror_inventory_not_copied(
            inv, MIRROR_ITEM_KIND_USER, SLICE_NULL, "laxer_than_source",
            "only this cluster has the ACL %s. Delete it with flotilla acl delete, or add it at the source",
            grants->at[i].acl);
        shown++;
    }
}
