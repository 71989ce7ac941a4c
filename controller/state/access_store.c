/* Reads the tables of users, ACLs, quotas and revoked certificates into a struct access. */
#include "common/base/assert.h"
#include "common/security/access.h"
#include "controller/state/store_private.h"
#include "controller/state/stored_mode.h"
#include "proto/gen/access_tables.h"

static struct slice next_slice(struct sql *q, struct arena *a)
{
    return arena_slice(a, sql_blob(q));
}

static uint32_t count(struct store *s, const char *literal)
{
    struct sql q = sql_begin(s, literal);
    ASSERT(sql_row(&q));
    uint32_t n = (uint32_t)sql_int(&q);
    sql_end(&q);
    return n;
}

static void read_credentials(struct store *s, struct arena *a, struct stored_credential_array *out)
{
    ASSERT(
        stored_credential_array_init(out, a, count(s, "SELECT count(*) FROM scram_credentials")));
    struct sql q =
        s->facts.feature_level >= FEATURE_LEVEL_3
            ? sql_begin(s, "SELECT user, mechanism, iterations, salt, stored_key, server_key,"
                           " is_superseded FROM scram_credentials ORDER BY user, mechanism")
            : sql_begin(s, "SELECT user, mechanism, iterations, salt, stored_key, server_key, 0"
                           " FROM scram_credentials ORDER BY user, mechanism");
    for (uint32_t i = 0; i < out->n && sql_row(&q); i++) {
        struct stored_credential *row = &out->at[i];
        row->user = next_slice(&q, a);
        row->mechanism = (int8_t)sql_int(&q);
        row->iterations = (int32_t)sql_int(&q);
        row->salt = next_slice(&q, a);
        row->stored_key = next_slice(&q, a);
        row->server_key = next_slice(&q, a);
        row->is_superseded = sql_int(&q) != 0;
    }
    sql_end(&q);
}

static void read_keys(struct store *s, struct arena *a, struct stored_access_key_array *out)
{
    ASSERT(stored_access_key_array_init(out, a, count(s, "SELECT count(*) FROM access_keys")));
    struct sql q =
        sql_begin(s,
                  "SELECT key_id, user, secret, created_ms FROM access_keys ORDER BY user, key_id");
    for (uint32_t i = 0; i < out->n && sql_row(&q); i++) {
        struct stored_access_key *row = &out->at[i];
        row->key_id = next_slice(&q, a);
        row->user = next_slice(&q, a);
        row->secret = next_slice(&q, a);
        row->created_ms = sql_int(&q);
    }
    sql_end(&q);
}

static void read_acls(struct store *s, struct arena *a, struct stored_acl_array *out)
{
    ASSERT(stored_acl_array_init(out, a, count(s, "SELECT count(*) FROM acls")));
    struct sql q =
        s->facts.feature_level >= FEATURE_LEVEL_3
            ? sql_begin(s, "SELECT resource_type, resource_name, pattern_type, principal, host,"
                           " operation, permission, mirror FROM acls ORDER BY 1, 2, 3, 4, 5, 6, 7")
            : sql_begin(s, "SELECT resource_type, resource_name, pattern_type, principal, host,"
                           " operation, permission, '' FROM acls ORDER BY 1, 2, 3, 4, 5, 6, 7");
    for (uint32_t i = 0; i < out->n && sql_row(&q); i++) {
        struct stored_acl *row = &out->at[i];
        row->resource_type = (int8_t)sql_int(&q);
        row->resource_name = next_slice(&q, a);
        row->pattern_type = (int8_t)sql_int(&q);
        row->principal = next_slice(&q, a);
        row->host = next_slice(&q, a);
        row->operation = (int8_t)sql_int(&q);
        row->permission = (int8_t)sql_int(&q);
        row->mirror = next_slice(&q, a);
    }
    sql_end(&q);
}

static void read_quotas(struct store *s, struct arena *a, struct stored_quota_array *out)
{
    ASSERT(stored_quota_array_init(out, a, count(s, "SELECT count(*) FROM quotas")));
    struct sql q =
        s->facts.feature_level >= FEATURE_LEVEL_3
            ? sql_begin(s, "SELECT user_match, user, client_id_match, client_id, ip_match, ip,"
                           " key, value, mirror FROM quotas ORDER BY 1, 2, 3, 4, 5, 6, 7")
            : sql_begin(s, "SELECT user_match, user, client_id_match, client_id, ip_match, ip,"
                           " key, value, '' FROM quotas ORDER BY 1, 2, 3, 4, 5, 6, 7");
    for (uint32_t i = 0; i < out->n && sql_row(&q); i++) {
        struct stored_quota *row = &out->at[i];
        row->user_match = (enum stored_match)sql_int(&q);
        row->user = next_slice(&q, a);
        row->client_id_match = (enum stored_match)sql_int(&q);
        row->client_id = next_slice(&q, a);
        row->ip_match = (enum stored_match)sql_int(&q);
        row->ip = next_slice(&q, a);
        row->key = next_slice(&q, a);
        row->value = sql_real(&q);
        row->mirror = next_slice(&q, a);
    }
    sql_end(&q);
}

static void read_revocations(struct store *s, struct arena *a, struct stored_revocation_array *out)
{
    ASSERT(stored_revocation_array_init(out, a,
                                        count(s, "SELECT count(*) FROM revoked_certificates")));
    struct sql q = sql_begin(s, "SELECT fingerprint, note, changed_by, revoked_ms"
                                " FROM revoked_certificates ORDER BY fingerprint");
    for (uint32_t i = 0; i < out->n && sql_row(&q); i++) {
        struct stored_revocation *row = &out->at[i];
        row->fingerprint = next_slice(&q, a);
        row->note = next_slice(&q, a);
        row->revoked_by = next_slice(&q, a);
        row->revoked_ms = sql_int(&q);
    }
    sql_end(&q);
}

static struct access *read_access(struct store *s)
{
    struct arena arena;
    struct access_tables tables;
    arena_init(&arena, SIZE_MAX); /* the commands bound the tables */
    access_tables_init(&tables);
    struct sql q = sql_begin(s, "SELECT version, secret FROM access_state");
    ASSERT(sql_row(&q));
    tables.version = sql_u64(&q);
    tables.secret = next_slice(&q, &arena);
    sql_end(&q);
    tables.authorization = (uint8_t)stored_mode(s);
    tables.options_in_force = stored_mode_in_force(s, &arena);
    read_credentials(s, &arena, &tables.credentials);
    if (s->facts.feature_level >= FEATURE_LEVEL_5) read_keys(s, &arena, &tables.keys);
    read_acls(s, &arena, &tables.acls);
    read_quotas(s, &arena, &tables.quotas);
    read_revocations(s, &arena, &tables.revocations);

    struct access *access;
    struct err err = { { 0 } };
    if (access_new(&tables, &access, &err) != STATUS_OK)
        env_fatal(s->env, "%s is corrupt: %s; " STORE_DAMAGE_ADVICE, s->path, err.text);
    arena_close(&arena);
    return access;
}

static uint64_t stored_version(struct store *s)
{
    if (s->facts.feature_level < FEATURE_LEVEL_2) return 0;
    struct sql q = sql_begin(s, "SELECT version FROM access_state");
    ASSERT(sql_row(&q));
    uint64_t version = sql_u64(&q);
    sql_end(&q);
    return version;
}

struct access *store_access(struct store *s)
{
    if (s->access != NULL && s->access_checked_version == s->facts.version) return s->access;
    s->access_checked_version = s->facts.version;
    uint64_t version = stored_version(s);
    if (s->access == NULL || access_version(s->access) != version) {
        access_unref(s->access);
        s->access = version == 0 ? access_new_empty() : read_access(s);
    }
    return s->access;
}
