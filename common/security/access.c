#include "common/security/access.h"

#include <openssl/crypto.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/security/access_key.h"
#include "common/security/access_rows.h"
#include "common/security/row_set.h"
#include "proto/gen/access_delta.h"

/* Built when a caller first needs all rows, and dropped at the next change. */
struct listing {
    bool has_rows;
    struct access_tables rows;
    struct buf *encoded;
};

struct access {
    size_t refs;
    uint64_t version;
    enum authorizer_mode mode;
    struct buf *options_in_force; /* NULL if none are stored */
    bool are_credentials_withheld, has_secret;
    uint8_t secret[ACCESS_SECRET_BYTES];
    struct row_set credential_rows, key_rows, acl_rows, quota_rows, revocation_rows;
    struct access_totals totals;
    struct acl_set *acls;
    struct quota_table *quotas;
    struct listing *listing;
};

/* ---- the types of rows ---- */

struct credential {
    struct stored_credential row;
    struct scram_credential parsed;
};

static int compare_credentials(const void *left, const void *right)
{
    const struct stored_credential *a = left, *b = right;
    int order = slice_compare(a->user, b->user);
    return order != 0 ? order : a->mechanism - b->mechanism;
}

static int compare_keys(const void *left, const void *right)
{
    const struct stored_access_key *a = left, *b = right;
    return slice_compare(a->key_id, b->key_id);
}

static int compare_keys_by_user(const void *left, const void *right)
{
    const struct stored_access_key *a = left, *b = right;
    int order = slice_compare(a->user, b->user);
    return order != 0 ? order : compare_keys(a, b);
}

static int compare_acls(const void *left, const void *right)
{
    const struct stored_acl *a = left, *b = right;
    int order = a->resource_type - b->resource_type;
    if (order == 0) order = slice_compare(a->resource_name, b->resource_name);
    if (order == 0) order = a->pattern_type - b->pattern_type;
    if (order == 0) order = slice_compare(a->principal, b->principal);
    if (order == 0) order = slice_compare(a->host, b->host);
    if (order == 0) order = a->operation - b->operation;
    return order != 0 ? order : a->permission - b->permission;
}

static int compare_quotas(const void *left, const void *right)
{
    const struct stored_quota *a = left, *b = right;
    struct quota_entity x = access_quota_entity(a), y = access_quota_entity(b);
    int order = access_quota_entity_compare(&x, &y);
    return order != 0 ? order : slice_compare(a->key, b->key);
}

static int compare_revocations(const void *left, const void *right)
{
    const struct stored_revocation *a = left, *b = right;
    return slice_compare(a->fingerprint, b->fingerprint);
}

#define AT(type, field) offsetof(struct stored_##type, field)
static const struct row_type credential_type = {
    sizeof(struct credential),
    compare_credentials,
    4,
    { AT(credential, user), AT(credential, salt), AT(credential, stored_key),
      AT(credential, server_key) },
};
static const struct row_type key_type = {
    sizeof(struct stored_access_key),
    compare_keys,
    3,
    { AT(access_key, key_id), AT(access_key, user), AT(access_key, secret) },
};
static const struct row_type acl_type = {
    sizeof(struct stored_acl),
    compare_acls,
    4,
    { AT(acl, resource_name), AT(acl, principal), AT(acl, host), AT(acl, mirror) },
};
static const struct row_type quota_type = {
    sizeof(struct stored_quota),
    compare_quotas,
    5,
    { AT(quota, user), AT(quota, client_id), AT(quota, ip), AT(quota, key), AT(quota, mirror) },
};
static const struct row_type revocation_type = {
    sizeof(struct stored_revocation),
    compare_revocations,
    3,
    { AT(revocation, fingerprint), AT(revocation, note), AT(revocation, revoked_by) },
};

/* ---- checking rows ---- */

static enum status invalid(struct err *err, const char *what)
{
    err_set(err, "invalid %s", what);
    return STATUS_INVALID;
}

static enum status check_rows(const struct access_tables *t, struct err *err)
{
    if (t->secret.n != ACCESS_SECRET_BYTES && (t->secret.n > 0 || t->credentials.n > 0))
        return invalid(err, "cluster secret");
    if (t->authorization > AUTHORIZER_ENFORCE) return invalid(err, "authorization mode");
    for (uint32_t i = 0; i < t->credentials.n; i++) {
        struct scram_credential parsed;
        bool is_valid = access_credential_from_row(&t->credentials.at[i], &parsed);
        OPENSSL_cleanse(&parsed, sizeof parsed);
        if (!is_valid) return invalid(err, "SCRAM credential");
    }
    for (uint32_t i = 0; i < t->keys.n; i++)
        if (!access_key_id_is_valid(t->keys.at[i].key_id) ||
            t->keys.at[i].secret.n != ACCESS_KEY_SECRET_LENGTH)
            return invalid(err, "access key");
    for (uint32_t i = 0; i < t->acls.n; i++) {
        struct acl_binding binding = access_acl_from_row(&t->acls.at[i]);
        if (acl_binding_check(&binding, err) == STATUS_OK) continue;
        err_wrap(err, "ACL %u", i + 1);
        return STATUS_INVALID;
    }
    for (uint32_t i = 0; i < t->revocations.n; i++)
        if (t->revocations.at[i].fingerprint.n != ACCESS_FINGERPRINT_BYTES)
            return invalid(err, "certificate fingerprint");
    return STATUS_OK;
}

static enum status check_order(const struct access_tables *t, struct err *err)
{
    for (uint32_t i = 1; i < t->credentials.n; i++)
        if (compare_credentials(&t->credentials.at[i - 1], &t->credentials.at[i]) >= 0)
            return invalid(err, "SCRAM credential");
    for (uint32_t i = 1; i < t->revocations.n; i++)
        if (compare_revocations(&t->revocations.at[i - 1], &t->revocations.at[i]) >= 0)
            return invalid(err, "certificate fingerprint");
    return STATUS_OK;
}

/* ---- changing rows ---- */

static const struct credential *find_credential(const struct access *a, struct slice user,
                                                enum scram_mechanism mechanism)
{
    return row_set_find(&a->credential_rows, &(struct stored_credential){
                                                 .user = user, .mechanism = (int8_t)mechanism });
}

bool access_has_user(const struct access *a, struct slice user)
{
    return find_credential(a, user, SCRAM_SHA_256) != NULL ||
           find_credential(a, user, SCRAM_SHA_512) != NULL;
}

static void index_quota(struct access *a, const struct stored_quota *row, double value)
{
    struct quota_entity entity = access_quota_entity(row);
    quota_table_set(a->quotas, &entity, quota_kind_of(row->key), value);
}

static void delete_rows(struct access *a, const struct access_tables *t)
{
    for (uint32_t i = 0; i < t->credentials.n; i++)
        if (row_set_remove(&a->credential_rows, &t->credentials.at[i]))
            a->totals.users -= !access_has_user(a, t->credentials.at[i].user);
    for (uint32_t i = 0; i < t->keys.n; i++) row_set_remove(&a->key_rows, &t->keys.at[i]);
    for (uint32_t i = 0; i < t->acls.n; i++) {
        if (!row_set_remove(&a->acl_rows, &t->acls.at[i])) continue;
        struct acl_binding binding = access_acl_from_row(&t->acls.at[i]);
        acl_set_remove(a->acls, &binding);
        a->totals.acl_names_bytes -= binding.resource_name.n + binding.principal.n;
    }
    for (uint32_t i = 0; i < t->quotas.n; i++)
        if (row_set_remove(&a->quota_rows, &t->quotas.at[i])) index_quota(a, &t->quotas.at[i], 0);
    for (uint32_t i = 0; i < t->revocations.n; i++)
        row_set_remove(&a->revocation_rows, &t->revocations.at[i]);
}

static void delete_keys_without_user(struct access *a)
{
    struct stored_access_key *rows = row_set_list(&a->key_rows, sizeof *rows);
    for (uint32_t i = 0, n = a->key_rows.n; i < n; i++)
        if (!access_has_user(a, rows[i].user)) row_set_remove(&a->key_rows, &rows[i]);
    free(rows);
}

static bool has_password(void *arg, struct slice user)
{
    return access_has_user(arg, user);
}

static void put_credential(struct access *a, const struct stored_credential *row)
{
    struct credential credential = { .row = *row };
    ASSERT(access_credential_from_row(row, &credential.parsed));
    a->totals.users += !access_has_user(a, row->user);
    row_set_put(&a->credential_rows, &credential);
    OPENSSL_cleanse(&credential, sizeof credential);
}

static void put_acls(struct access *a, const struct stored_acl_array *rows)
{
    ARRAY_OF(struct acl_binding) added = { 0 };
    for (uint32_t i = 0; i < rows->n; i++) {
        if (!row_set_put(&a->acl_rows, &rows->at[i])) continue;
        ARRAY_APPEND(&added, access_acl_from_row(&rows->at[i]));
        a->totals.acl_names_bytes += rows->at[i].resource_name.n + rows->at[i].principal.n;
    }
    acl_set_add(a->acls, added.at, added.n);
    ARRAY_FREE(&added);
}

/* The rows have been checked. */
static void put_rows(struct access *a, const struct access_tables *t)
{
    a->version = t->version;
    a->has_secret |= t->secret.n > 0;
    if (t->secret.n > 0) memcpy(a->secret, t->secret.at, sizeof a->secret);
    for (uint32_t i = 0; i < t->credentials.n; i++) put_credential(a, &t->credentials.at[i]);
    for (uint32_t i = 0; i < t->keys.n; i++) row_set_put(&a->key_rows, &t->keys.at[i]);
    put_acls(a, &t->acls);
    for (uint32_t i = 0; i < t->quotas.n; i++) {
        row_set_put(&a->quota_rows, &t->quotas.at[i]);
        index_quota(a, &t->quotas.at[i], t->quotas.at[i].value);
    }
    for (uint32_t i = 0; i < t->revocations.n; i++)
        row_set_put(&a->revocation_rows, &t->revocations.at[i]);
    a->totals.acls = a->acl_rows.n;
}

static void drop_listing(struct listing *l)
{
    if (l->encoded != NULL) OPENSSL_cleanse(l->encoded->bytes, l->encoded->size_bytes);
    buf_unref(l->encoded);
    free(l->rows.credentials.at);
    free(l->rows.keys.at);
    free(l->rows.acls.at);
    free(l->rows.quotas.at);
    free(l->rows.revocations.at);
    *l = (struct listing){ .has_rows = false };
}

typedef ARRAY_OF(struct access_delta) delta_list;

static enum status decode_deltas(const struct access *a, struct slice encoded, struct arena *arena,
                                 delta_list *out, struct err *err)
{
    uint64_t version = a->version;
    for (struct reader r = reader_of(encoded); reader_left(&r) > 0;) {
        struct access_delta delta;
        access_delta_decode(&r, 0, arena, &delta);
        if (!reader_ok(&r)) return invalid(err, "encoding");
        if (delta.base_version != version || delta.upsertions.version <= version)
            return invalid(err, "sequence of versions");
        if (check_rows(&delta.upsertions, err) != STATUS_OK) return STATUS_INVALID;
        version = delta.upsertions.version;
        ARRAY_APPEND(out, delta);
    }
    return STATUS_OK;
}

enum status access_apply_deltas(struct access *a, struct slice encoded, struct err *err)
{
    struct arena arena;
    delta_list deltas = { 0 };
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    enum status status = decode_deltas(a, encoded, &arena, &deltas, err);
    if (status != STATUS_OK) err_wrap(err, "changes to the access tables");
    for (size_t i = 0; i < deltas.n && status == STATUS_OK; i++) {
        drop_listing(a->listing);
        uint64_t users = a->totals.users;
        delete_rows(a, &deltas.at[i].deletions);
        bool has_lost_user = a->totals.users < users;
        put_rows(a, &deltas.at[i].upsertions);
        if (has_lost_user) delete_keys_without_user(a);
    }
    ARRAY_FREE(&deltas);
    arena_close(&arena);
    return status;
}

/* ---- lifetime ---- */

struct access *access_new_empty(void)
{
    struct access *a = malloc(sizeof *a);
    ASSERT(a != NULL);
    *a = (struct access){ .refs = 1,
                          .credential_rows.type = &credential_type,
                          .key_rows.type = &key_type,
                          .acl_rows.type = &acl_type,
                          .quota_rows.type = &quota_type,
                          .revocation_rows.type = &revocation_type,
                          .quotas = quota_table_new(),
                          .listing = calloc(1, sizeof *a->listing) };
    ASSERT(a->listing != NULL && acl_set_new(NULL, 0, &a->acls, NULL) == STATUS_OK);
    acl_set_know_passwords(a->acls, has_password, a);
    return a;
}

enum status access_new(const struct access_tables *tables, struct access **out, struct err *err)
{
    if (check_rows(tables, err) != STATUS_OK || check_order(tables, err) != STATUS_OK) {
        err_wrap(err, "access tables");
        return STATUS_INVALID;
    }
    struct access *a = *out = access_new_empty();
    a->are_credentials_withheld = tables->are_credentials_withheld;
    a->mode = (enum authorizer_mode)tables->authorization;
    if (tables->options_in_force.n > 0)
        a->options_in_force = buf_copy(NULL, tables->options_in_force);
    put_rows(a, tables);
    return STATUS_OK;
}

enum status access_decode(struct slice encoded, struct access **out, struct err *err)
{
    struct arena arena;
    struct access_tables tables;
    struct reader r = reader_of(encoded);
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    access_tables_decode(&r, 0, &arena, &tables);
    enum status status = reader_done(&r) == STATUS_OK
                             ? access_new(&tables, out, err)
                             : invalid(err, "encoding of the access tables");
    arena_close(&arena);
    return status;
}

struct access *access_ref(struct access *a)
{
    a->refs++;
    return a;
}

void access_unref(struct access *a)
{
    if (a == NULL || --a->refs > 0) return;
    drop_listing(a->listing);
    free(a->listing);
    buf_unref(a->options_in_force);
    row_set_close(&a->credential_rows);
    row_set_close(&a->key_rows);
    row_set_close(&a->acl_rows);
    row_set_close(&a->quota_rows);
    row_set_close(&a->revocation_rows);
    quota_table_free(a->quotas);
    acl_set_free(a->acls);
    OPENSSL_cleanse(a->secret, sizeof a->secret);
    free(a);
}

/* ---- lookups ---- */

uint64_t access_version(const struct access *a)
{
    return a->version;
}

bool access_lacks_credentials(const struct access *a)
{
    return a->are_credentials_withheld;
}

enum authorizer_mode access_mode(const struct access *a)
{
    return a->mode;
}

struct slice access_options_in_force(const struct access *a)
{
    return a->options_in_force != NULL ? buf_slice(a->options_in_force) : slice_of_text("");
}

struct access_totals access_totals(const struct access *a)
{
    return a->totals;
}

const struct scram_credential *access_credential(const struct access *a, struct slice user,
                                                 enum scram_mechanism mechanism)
{
    const struct credential *c = find_credential(a, user, mechanism);
    return c != NULL ? &c->parsed : NULL;
}

const struct scram_credential *access_latest_credential(const struct access *a, struct slice user,
                                                        enum scram_mechanism preferred)
{
    const struct credential *c = find_credential(a, user, preferred);
    if (c == NULL || c->row.is_superseded)
        c = find_credential(a, user, preferred == SCRAM_SHA_256 ? SCRAM_SHA_512 : SCRAM_SHA_256);
    return c == NULL || c->row.is_superseded ? NULL : &c->parsed;
}

const struct stored_access_key *access_find_key(const struct access *a, struct slice key_id)
{
    return row_set_find(&a->key_rows, &(struct stored_access_key){ .key_id = key_id });
}

struct slice access_secret(const struct access *a)
{
    return a->has_secret ? slice_of(a->secret, sizeof a->secret) : SLICE_NULL;
}

const struct acl_set *access_acls(const struct access *a)
{
    return a->acls;
}

const struct quota_table *access_quotas(const struct access *a)
{
    return a->quotas;
}

bool access_is_revoked(const struct access *a, const uint8_t fingerprint[ACCESS_FINGERPRINT_BYTES])
{
    struct stored_revocation key = { .fingerprint = { fingerprint, ACCESS_FINGERPRINT_BYTES } };
    return row_set_find(&a->revocation_rows, &key) != NULL;
}

/* ---- all rows ---- */

#define LIST_ROWS(array, set)                                                                      \
    ((array).at = row_set_list(set, sizeof *(array).at), (array).n = (set)->n)

const struct access_tables *access_rows(const struct access *a)
{
    struct access_tables *t = &a->listing->rows;
    if (a->listing->has_rows) return t;
    a->listing->has_rows = true;
    t->version = a->version;
    t->authorization = (uint8_t)a->mode;
    t->options_in_force = access_options_in_force(a);
    t->are_credentials_withheld = a->are_credentials_withheld;
    t->secret = slice_of(a->secret, a->has_secret ? sizeof a->secret : 0);
    LIST_ROWS(t->credentials, &a->credential_rows);
    LIST_ROWS(t->keys, &a->key_rows);
    if (t->keys.n > 0) qsort(t->keys.at, t->keys.n, sizeof *t->keys.at, compare_keys_by_user);
    LIST_ROWS(t->acls, &a->acl_rows);
    LIST_ROWS(t->quotas, &a->quota_rows);
    LIST_ROWS(t->revocations, &a->revocation_rows);
    return t;
}

struct stored_access_key_array access_keys_of(const struct access *a, struct slice user)
{
    const struct stored_access_key_array *all = &access_rows(a)->keys;
    uint32_t first = 0, end = all->n;
    while (first < end) {
        uint32_t middle = first + (end - first) / 2;
        if (slice_compare(all->at[middle].user, user) < 0)
            first = middle + 1;
        else
            end = middle;
    }
    while (end < all->n && slice_equal(all->at[end].user, user)) end++;
    return (struct stored_access_key_array){ .at = end > first ? &all->at[first] : NULL,
                                             .n = end - first };
}

static struct buf *encode(const struct access_tables *tables)
{
    struct writer w;
    writer_init(&w, NULL);
    access_tables_encode(&w, 0, tables);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    return encoded;
}

struct slice access_encoded(const struct access *a)
{
    if (a->listing->encoded == NULL) a->listing->encoded = encode(access_rows(a));
    return buf_slice(a->listing->encoded);
}

struct buf *access_encode_without_credentials(const struct access *a)
{
    struct access_tables tables = *access_rows(a);
    tables.are_credentials_withheld = tables.credentials.n > 0;
    tables.secret.n = 0;
    tables.credentials.n = 0;
    tables.keys.n = 0;
    return encode(&tables);
}
