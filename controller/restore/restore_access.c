#include "controller/restore/restore_access.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/access_rows.h"

enum { CHANGES_SHOWN_MAX = 20 };

struct narrowing {
    const struct access *older, *newest;
    struct arena *arena;
    struct restore_cluster_preview *preview;
    struct access_tables out;
};

static void note(struct narrowing *n, const char *kind, struct slice name, const char *change)
{
    struct string_array *texts = &n->preview->access_change_texts;
    if (n->preview->access_changes++ >= CHANGES_SHOWN_MAX) return;
    if (texts->n == 0) texts->at = arena_array(n->arena, CHANGES_SHOWN_MAX, sizeof *texts->at);
    texts->at[texts->n++] = slice_of_text(
        arena_printf(n->arena, "%s %s was %s", kind, arena_text(n->arena, name), change));
}

static void narrow_users(struct narrowing *n)
{
    const struct access_tables *older = access_rows(n->older), *newest = access_rows(n->newest);
    struct slice noted = SLICE_NULL;
    for (uint32_t i = 0; i < older->credentials.n; i++) {
        const struct stored_credential *row = &older->credentials.at[i];
        const struct scram_credential *now =
            access_credential(n->newest, row->user, (enum scram_mechanism)row->mechanism);
        bool is_kept =
            now != NULL &&
            slice_equal(access_credential_to_row(row->user, now).stored_key, row->stored_key);
        if (is_kept || slice_equal(noted, row->user)) continue;
        noted = row->user;
        note(n, "user", noted,
             access_has_user(n->newest, noted) ? "given another password" : "deleted");
    }
    for (uint32_t i = 0; i < older->keys.n; i++)
        if (access_find_key(n->newest, older->keys.at[i].key_id) == NULL &&
            access_has_user(n->newest, older->keys.at[i].user))
            note(n, "access key", older->keys.at[i].key_id, "deleted");

    struct stored_credential_array *credentials = &n->out.credentials;
    struct stored_access_key_array *keys = &n->out.keys;
    credentials->at = arena_array(n->arena, newest->credentials.n, sizeof *credentials->at);
    keys->at = arena_array(n->arena, newest->keys.n, sizeof *keys->at);
    for (uint32_t i = 0; i < newest->credentials.n; i++)
        if (access_has_user(n->older, newest->credentials.at[i].user))
            credentials->at[credentials->n++] = newest->credentials.at[i];
    for (uint32_t i = 0; i < newest->keys.n; i++)
        if (access_has_user(n->older, newest->keys.at[i].user))
            keys->at[keys->n++] = newest->keys.at[i];
}

static bool has_acl(const struct access *a, const struct stored_acl *row)
{
    const struct acl_binding b = access_acl_from_row(row);
    const struct acl_filter exact = { b.resource_type, b.resource_name, b.pattern_type, b.principal,
                                      b.host,          b.operation,     b.permission };
    return acl_set_count_matches(access_acls(a), &exact) > 0;
}

static void note_acl(struct narrowing *n, const struct stored_acl *row, const char *change)
{
    const struct acl_binding binding = access_acl_from_row(row);
    char text[ACL_BINDING_TEXT_SIZE];
    acl_binding_text(&binding, text);
    note(n, "ACL", slice_of_text(text), change);
}

static void narrow_acls(struct narrowing *n)
{
    const struct stored_acl_array older = access_rows(n->older)->acls,
                                  newest = access_rows(n->newest)->acls;
    struct stored_acl_array *out = &n->out.acls;
    out->at = arena_array(n->arena, (size_t)older.n + newest.n, sizeof *out->at);
    for (uint32_t i = 0; i < older.n; i++) {
        if (older.at[i].permission == ACL_PERMISSION_DENY || has_acl(n->newest, &older.at[i]))
            out->at[out->n++] = older.at[i];
        else
            note_acl(n, &older.at[i], "deleted");
    }
    for (uint32_t i = 0; i < newest.n; i++) {
        if (newest.at[i].permission != ACL_PERMISSION_DENY || has_acl(n->older, &newest.at[i]))
            continue;
        out->at[out->n++] = newest.at[i];
        note_acl(n, &newest.at[i], "added");
    }
}

static int by_fingerprint(const void *left, const void *right)
{
    const struct stored_revocation *a = left, *b = right;
    return slice_compare(a->fingerprint, b->fingerprint);
}

static void unite_revocations(struct narrowing *n)
{
    const struct stored_revocation_array older = access_rows(n->older)->revocations,
                                         newest = access_rows(n->newest)->revocations;
    struct stored_revocation_array *out = &n->out.revocations;
    out->at = arena_array(n->arena, (size_t)older.n + newest.n, sizeof *out->at);
    for (uint32_t i = 0; i < older.n; i++) out->at[out->n++] = older.at[i];
    for (uint32_t i = 0; i < newest.n; i++) {
        if (access_is_revoked(n->older, newest.at[i].fingerprint.at)) continue;
        out->at[out->n++] = newest.at[i];
        note(n, "certificate", newest.at[i].note.n > 0 ? newest.at[i].note : slice_of_text("-"),
             "revoked");
    }
    if (out->n > 0) qsort(out->at, out->n, sizeof *out->at, by_fingerprint);
}

struct access *restore_access_narrow(const struct access *older, const struct access *newest,
                                     struct arena *arena, struct restore_cluster_preview *preview)
{
    struct narrowing n = { older, newest, arena, preview,
                           .out = { .secret = access_rows(older)->secret,
                                    .quotas = access_rows(older)->quotas } };
    struct access *result = NULL;
    struct err err;
    narrow_users(&n);
    narrow_acls(&n);
    unite_revocations(&n);
    enum status s = access_new(&n.out, &result, &err);
    ASSERT(s == STATUS_OK); /* every row has passed the same check */
    return result;
}
