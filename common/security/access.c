#include "common/security/access.h"

#include <openssl/crypto.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/security/access_rows.h"

struct access {
    size_t refs;
    struct buf *encoded;
    struct arena arena;
    struct access_tables rows;            /* its slices point into `encoded` */
    struct scram_credential *credentials; /* parallel to rows.credentials */
    struct acl_set *acls;
    struct quota_table *quotas;
};

static struct buf *encode(const struct access_tables *tables)
{
    struct writer w;
    writer_init(&w, NULL);
    access_tables_encode(&w, 0, tables);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    return encoded;
}

static int compare_credentials(const void *left, const void *right)
{
    const struct stored_credential *a = left, *b = right;
    int order = slice_compare(a->user, b->user);
    return order != 0 ? order : a->mechanism - b->mechanism;
}

static int compare_revocations(const void *left, const void *right)
{
    const struct stored_revocation *a = left, *b = right;
    return slice_compare(a->fingerprint, b->fingerprint);
}

static enum status invalid(struct err *err, const char *what)
{
    err_set(err, "invalid %s", what);
    return STATUS_INVALID;
}

static enum status index_credentials(struct access *a, struct err *err)
{
    const struct stored_credential_array *rows = &a->rows.credentials;
    bool has_secret = a->rows.secret.n == ACCESS_SECRET_BYTES;
    if (!has_secret && (a->rows.secret.n > 0 || rows->n > 0)) return invalid(err, "cluster secret");
    a->credentials = arena_array(&a->arena, rows->n, sizeof *a->credentials);
    if (a->credentials == NULL) return invalid(err, "number of credentials");
    for (uint32_t i = 0; i < rows->n; i++)
        if (!access_credential_from_row(&rows->at[i], &a->credentials[i]) ||
            (i > 0 && compare_credentials(&rows->at[i - 1], &rows->at[i]) >= 0))
            return invalid(err, "SCRAM credential");
    return STATUS_OK;
}

static enum status index_acls(struct access *a, struct err *err)
{
    const struct stored_acl_array *rows = &a->rows.acls;
    struct acl_binding *bindings = calloc((size_t)rows->n + 1, sizeof *bindings);
    ASSERT(bindings != NULL);
    for (uint32_t i = 0; i < rows->n; i++) bindings[i] = access_acl_from_row(&rows->at[i]);
    enum status status = acl_set_new(bindings, rows->n, &a->acls, err);
    free(bindings);
    return status;
}

static void index_quotas(struct access *a)
{
    for (uint32_t i = 0; i < a->rows.quotas.n; i++) {
        const struct stored_quota *row = &a->rows.quotas.at[i];
        struct quota_entity entity = access_quota_entity(row);
        enum quota_kind kind = quota_kind_of(row->key);
        if (kind != QUOTA_KINDS) quota_table_set(a->quotas, &entity, kind, row->value);
    }
}

static enum status check_revocations(const struct access *a, struct err *err)
{
    const struct stored_revocation_array *rows = &a->rows.revocations;
    for (uint32_t i = 0; i < rows->n; i++)
        if (rows->at[i].fingerprint.n != ACCESS_FINGERPRINT_BYTES ||
            (i > 0 && compare_revocations(&rows->at[i - 1], &rows->at[i]) >= 0))
            return invalid(err, "certificate fingerprint");
    return STATUS_OK;
}

static enum status access_open(struct buf *take_encoded, struct access **out, struct err *err)
{
    struct access *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->refs = 1;
    a->encoded = take_encoded;
    a->quotas = quota_table_new();
    arena_init(&a->arena, LIMIT_REQUEST_ARENA_BYTES);
    struct reader r = reader_of(buf_slice(a->encoded));
    access_tables_decode(&r, 0, &a->arena, &a->rows);
    enum status status = reader_done(&r) == STATUS_OK ? STATUS_OK : invalid(err, "encoding");
    if (status == STATUS_OK) status = index_credentials(a, err);
    if (status == STATUS_OK) status = index_acls(a, err);
    if (status == STATUS_OK) status = check_revocations(a, err);
    if (status != STATUS_OK) {
        err_wrap(err, "access tables");
        access_unref(a);
        return status;
    }
    index_quotas(a);
    *out = a;
    return STATUS_OK;
}

enum status access_new(const struct access_tables *tables, struct access **out, struct err *err)
{
    return access_open(encode(tables), out, err);
}

enum status access_decode(struct slice encoded, struct access **out, struct err *err)
{
    return access_open(buf_copy(NULL, encoded), out, err);
}

struct access *access_new_empty(void)
{
    struct access_tables tables;
    struct access *a = NULL;
    struct err err;
    access_tables_init(&tables);
    ASSERT(access_new(&tables, &a, &err) == STATUS_OK);
    return a;
}

struct access *access_ref(struct access *a)
{
    a->refs++;
    return a;
}

void access_unref(struct access *a)
{
    if (a == NULL || --a->refs > 0) return;
    if (a->credentials != NULL)
        OPENSSL_cleanse(a->credentials, a->rows.credentials.n * sizeof *a->credentials);
    OPENSSL_cleanse(a->encoded->bytes, a->encoded->size_bytes);
    quota_table_free(a->quotas);
    acl_set_free(a->acls);
    arena_close(&a->arena);
    buf_unref(a->encoded);
    free(a);
}

uint64_t access_version(const struct access *a)
{
    return a->rows.version;
}

bool access_lacks_credentials(const struct access *a)
{
    return a->rows.are_credentials_withheld;
}

static const struct stored_credential *credential_row(const struct access *a, struct slice user,
                                                      enum scram_mechanism mechanism)
{
    const struct stored_credential_array *rows = &a->rows.credentials;
    if (rows->n == 0) return NULL;
    struct stored_credential key = { .user = user, .mechanism = (int8_t)mechanism };
    return bsearch(&key, rows->at, rows->n, sizeof key, compare_credentials);
}

const struct scram_credential *access_credential(const struct access *a, struct slice user,
                                                 enum scram_mechanism mechanism)
{
    const struct stored_credential *row = credential_row(a, user, mechanism);
    return row != NULL ? &a->credentials[row - a->rows.credentials.at] : NULL;
}

const struct scram_credential *access_latest_credential(const struct access *a, struct slice user,
                                                        enum scram_mechanism preferred)
{
    const struct stored_credential *row = credential_row(a, user, preferred);
    if (row == NULL || row->is_superseded)
        row = credential_row(a, user, preferred == SCRAM_SHA_256 ? SCRAM_SHA_512 : SCRAM_SHA_256);
    if (row == NULL || row->is_superseded) return NULL;
    return &a->credentials[row - a->rows.credentials.at];
}

struct slice access_secret(const struct access *a)
{
    return a->rows.secret.n > 0 ? a->rows.secret : SLICE_NULL;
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
    const struct stored_revocation_array *rows = &a->rows.revocations;
    struct stored_revocation key = { .fingerprint = { fingerprint, ACCESS_FINGERPRINT_BYTES } };
    return rows->n > 0 && bsearch(&key, rows->at, rows->n, sizeof key, compare_revocations) != NULL;
}

const struct access_tables *access_rows(const struct access *a)
{
    return &a->rows;
}

struct slice access_encoded(const struct access *a)
{
    return buf_slice(a->encoded);
}

struct buf *access_encode_without_credentials(const struct access *a)
{
    struct access_tables tables = a->rows;
    tables.are_credentials_withheld = tables.credentials.n > 0;
    tables.secret.n = 0;
    tables.credentials.n = 0;
    return encode(&tables);
}
