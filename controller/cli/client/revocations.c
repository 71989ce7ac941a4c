#include "controller/cli/client/revocations.h"

#include "common/base/array.h"
#include "controller/cli/client/profiles.h"
#include "controller/cli/files/output_file.h"

enum { FILE_BYTES_MAX = 16 << 20 };

/* The file is an array of these. */
struct revocation {
    struct uuid cluster_id;
    uint8_t fingerprint[SECURE_FINGERPRINT_BYTES];
};

struct revocations {
    struct env *env;
    char *path; /* NULL without a home directory */
    ARRAY_OF(struct revocation) all;
    struct uuid cluster_id; /* of the nodes that this command talks to */
    uint8_t lifted[SECURE_FINGERPRINT_BYTES];
    bool has_changed;
};

static bool is_same(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, b, SECURE_FINGERPRINT_BYTES) == 0;
}

static bool is_revoked(void *owner, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES])
{
    const struct revocations *r = owner;
    for (size_t i = 0; i < r->all.n; i++)
        if (is_same(r->all.at[i].fingerprint, fingerprint)) return true;
    return false;
}

/* The console runs commands in a controller, whose env->secure has another owner. */
static struct revocations *revocations_of(const struct env *env)
{
    return env->secure != NULL && env->secure->is_revoked == is_revoked ? env->secure->owner : NULL;
}

bool revocations_are_checked(const struct env *env)
{
    return revocations_of(env) != NULL;
}

void revocations_open(struct cli *cli)
{
    struct revocations *r = arena_alloc(&cli->arena, sizeof *r);
    struct buf *file = NULL;
    *r = (struct revocations){ .env = cli->opts->env,
                               .path = profiles_file_path(cli, "revoked-certificates") };
    if (r->path != NULL && durable_read(r->env, r->path, FILE_BYTES_MAX, &file) == STATUS_OK) {
        const struct revocation *rows = (const struct revocation *)file->bytes;
        for (size_t i = 0; i < file->size_bytes / sizeof *rows; i++) ARRAY_APPEND(&r->all, rows[i]);
        buf_unref(file);
    }
    r->env->secure->is_revoked = is_revoked;
    r->env->secure->owner = r;
}

/* A failure is not reported, because the list works without the file. */
static void save(struct revocations *r)
{
    struct err err;
    if (r->has_changed && r->path != NULL && profiles_make_directories(r->path, &err))
        (void)output_file_replace(r->env, r->path,
                                  slice_of(r->all.at, r->all.n * sizeof *r->all.at), &err);
    r->has_changed = false;
}

void revocations_close(struct env *env)
{
    struct revocations *r = revocations_of(env);
    if (r != NULL) ARRAY_FREE(&r->all);
}

static void add(struct revocations *r, const uint8_t *fingerprint)
{
    struct revocation row = { .cluster_id = r->cluster_id };
    if (is_revoked(r, fingerprint) || is_same(fingerprint, r->lifted)) return;
    memcpy(row.fingerprint, fingerprint, sizeof row.fingerprint);
    ARRAY_APPEND(&r->all, row);
    r->has_changed = true;
}

static void drop(struct revocations *r, size_t at)
{
    r->all.at[at] = r->all.at[--r->all.n];
    r->has_changed = true;
}

static bool lists(struct slice fingerprints, const uint8_t *fingerprint)
{
    for (size_t i = 0; i + SECURE_FINGERPRINT_BYTES <= fingerprints.n;
         i += SECURE_FINGERPRINT_BYTES)
        if (is_same(fingerprints.at + i, fingerprint)) return true;
    return false;
}

void revocations_learn(struct env *env, struct revocation_list from)
{
    struct revocations *r = revocations_of(env);
    struct slice listed = from.fingerprints;
    if (r == NULL) return;
    r->cluster_id = from.cluster_id;
    for (size_t i = r->all.n; from.is_current && !slice_is_null(listed) && i-- > 0;)
        if (uuid_equal(r->all.at[i].cluster_id, r->cluster_id) &&
            !lists(listed, r->all.at[i].fingerprint))
            drop(r, i);
    for (size_t i = 0; i + SECURE_FINGERPRINT_BYTES <= listed.n; i += SECURE_FINGERPRINT_BYTES)
        add(r, listed.at + i);
    save(r);
}

void revocations_add(struct env *env, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES])
{
    struct revocations *r = revocations_of(env);
    if (r == NULL) return;
    add(r, fingerprint);
    save(r);
}

void revocations_lift(struct env *env, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES])
{
    struct revocations *r = revocations_of(env);
    if (r == NULL) return;
    memcpy(r->lifted, fingerprint, sizeof r->lifted);
    for (size_t i = r->all.n; i-- > 0;)
        if (is_same(r->all.at[i].fingerprint, fingerprint)) drop(r, i);
}
