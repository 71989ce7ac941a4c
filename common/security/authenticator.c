#include "common/security/authenticator.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/hash_table.h"
#include "common/security/access.h"
#include "common/security/group_list.h"
#include "common/security/group_table.h"
#include "common/security/password_checker.h"

enum {
    FAILURES_MAX = 10, /* of one address in FAILURE_WINDOW_MS; then its logins are delayed */
    FAILURE_WINDOW_MS = 60000,
    PENALTY_MS = 1000,
    ADDRESSES_MAX = 10000, /* beyond it, the address with the oldest failure is forgotten */
};

struct failures {
    struct failures_key {
        struct env_ip ip;
        uint32_t user; /* the CRC of a name, or 0 for all users */
    } key;
    uint64_t last_password;       /* a keyed hash */
    uint64_t at_ms[FAILURES_MAX]; /* a ring of the latest ones */
    uint64_t count;
    UT_hash_handle hh;
};

struct authenticator {
    struct env *env;
    struct authenticator_settings settings;
    const struct access *access;
    unsigned offered; /* the methods of all listeners */
    struct password_checker *passwords;
    struct failures *failures; /* ordered by their latest failure */
    struct failures *regulars; /* those of each user that has logged in from an address */
    uint8_t own_secret[ACCESS_SECRET_BYTES];
    bool has_own_secret;
    uint64_t *successes_total[AUTH_METHODS], *failures_total[AUTH_METHODS];
};

struct authenticator *authenticator_new(struct env *env, struct metrics *metrics)
{
    static const char *const labels[] = { "mechanism", "outcome" };
    struct authenticator *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->env = env;
    a->passwords = password_checker_new(env);
    struct metric_family *logins =
        metrics_counters(metrics, "authentications_total",
                         "Authentications and re-authentications, by mechanism and outcome.",
                         labels, 2);
    for (enum auth_method m = AUTH_MTLS; m < AUTH_METHODS; m++) {
        const char *name = auth_method_name(m);
        a->successes_total[m] = metric_counter(logins, (const char *const[]){ name, "success" });
        a->failures_total[m] = metric_counter(logins, (const char *const[]){ name, "failure" });
    }
    return a;
}

void authenticator_configure(struct authenticator *a, const struct authenticator_settings *settings)
{
    a->settings = *settings;
}

const char *authenticator_add_groups(struct authenticator *a, struct token_claims *claims)
{
    ASSERT(a->settings.groups != NULL || claims->groups == NULL);
    if (a->settings.groups == NULL) return NULL;
    struct token_groups set = { slice_of(GROUPS_UNKNOWN, sizeof GROUPS_UNKNOWN),
                                (int32_t)claims->lifetime_ms };
    if (!a->settings.ignores_groups)
        set.list = claims->groups != NULL ? buf_slice(claims->groups) : SLICE_NULL;
    return group_table_import(a->settings.groups, set, &claims->principal)
               ? NULL
               : "the unexpired tokens have too many different sets of groups";
}

void authenticator_offer(struct authenticator *a, unsigned methods)
{
    a->offered |= methods;
}

static bool has_user(void *arg, struct slice user)
{
    return authenticator_credential(arg, user, AUTH_PLAIN) != NULL;
}

void authenticator_set_access(struct authenticator *a, const struct access *access)
{
    a->access = access;
    password_checker_prune(a->passwords, has_user, a);
}

static void free_failures(struct failures *table)
{
    struct failures *f = table;
    HASH_CLEAR(hh, table);
    while (f != NULL) {
        struct failures *next = f->hh.next;
        free(f);
        f = next;
    }
}

void authenticator_free(struct authenticator *a)
{
    free_failures(a->failures);
    free_failures(a->regulars);
    password_checker_free(a->passwords);
    free(a);
}

struct env *authenticator_env(const struct authenticator *a)
{
    return a->env;
}

struct password_checker *authenticator_password_checker(const struct authenticator *a)
{
    return a->passwords;
}

struct token_verifier *authenticator_token_verifier(const struct authenticator *a)
{
    return a->settings.token_verifier;
}

/* ---- users ---- */

bool authenticator_knows_users(const struct authenticator *a)
{
    return a->access != NULL && !access_lacks_credentials(a->access);
}

/* For PLAIN it is SHA-256, unless the listeners offer only SHA-512: that is then the credential
 * that the operator keeps up to date. */
static enum scram_mechanism mechanism_of(const struct authenticator *a, enum auth_method method)
{
    unsigned scram = a->offered & (AUTH_BIT(AUTH_SCRAM_SHA_256) | AUTH_BIT(AUTH_SCRAM_SHA_512));
    if (method == AUTH_PLAIN && scram == AUTH_BIT(AUTH_SCRAM_SHA_512)) return SCRAM_SHA_512;
    return method == AUTH_SCRAM_SHA_512 ? SCRAM_SHA_512 : SCRAM_SHA_256;
}

const struct scram_credential *authenticator_credential(const struct authenticator *a,
                                                        struct slice user, enum auth_method method)
{
    if (a->access == NULL) return NULL;
    enum scram_mechanism mechanism = mechanism_of(a, method);
    return method == AUTH_PLAIN ? access_latest_credential(a->access, user, mechanism)
                                : access_credential(a->access, user, mechanism);
}

const struct stored_access_key *authenticator_access_key(const struct authenticator *a,
                                                         struct slice key_id)
{
    return a->access != NULL ? access_find_key(a->access, key_id) : NULL;
}

/* The cluster has no secret until it has a user, and until then there is nothing to hide. */
static struct slice secret_of(struct authenticator *a)
{
    struct slice secret = a->access != NULL ? access_secret(a->access) : SLICE_NULL;
    if (secret.n > 0) return secret;
    if (!a->has_own_secret) env_random(a->env, a->own_secret, sizeof a->own_secret);
    a->has_own_secret = true;
    return slice_of(a->own_secret, sizeof a->own_secret);
}

/* The stored key is zero, and no known input has that hash. */
void authenticator_fake_credential(struct authenticator *a, struct slice user,
                                   enum auth_method method, struct scram_credential *out)
{
    *out = (struct scram_credential){ .mechanism = mechanism_of(a, method),
                                      .iterations = SCRAM_ITERATIONS_DEFAULT,
                                      .salt_bytes = SCRAM_SALT_BYTES_DEFAULT };
    scram_hmac(out->mechanism, secret_of(a), user, out->salt);
}

bool authenticator_denies(const struct authenticator *a, const struct principal *principal)
{
    return a->settings.is_denied != NULL && a->settings.is_denied(a->settings.owner, principal);
}

bool authenticator_admits(const struct authenticator *a, const struct principal *principal,
                          enum auth_method method)
{
    bool uses_password =
        method == AUTH_PLAIN || method == AUTH_SCRAM_SHA_256 || method == AUTH_SCRAM_SHA_512;
    if (authenticator_denies(a, principal)) return false;
    return !uses_password || authenticator_credential(a, principal_name(principal), method) != NULL;
}

bool authenticator_has_signing_key(const struct authenticator *a, uint32_t key_stamp)
{
    const struct token_verifier *v = a->settings.token_verifier;
    return v != NULL && v->has_key(v, key_stamp);
}

uint32_t authenticator_password_stamp(const struct authenticator *a, struct slice user)
{
    const struct scram_credential *c = authenticator_credential(a, user, AUTH_PLAIN);
    return c != NULL ? crc32c(0, c->stored_key, sizeof c->stored_key) : 0;
}

void authenticator_count(struct authenticator *a, enum auth_method method, bool is_success)
{
    ASSERT(method != AUTH_NONE);
    ++*(is_success ? a->successes_total : a->failures_total)[method];
}

/* ---- failures ---- */

static struct failures_key key_of(const struct env_ip *ip, struct slice user)
{
    return (struct failures_key){ *ip, user.n > 0 ? crc32c(0, user.at, user.n) : 0 };
}

static struct failures *find(struct failures *table, struct failures_key key)
{
    struct failures *f;
    HASH_FIND(hh, table, &key, sizeof key, f);
    return f;
}

/* Finds or adds the entry, and makes it the last one to be forgotten. */
static struct failures *touch(struct failures **table, struct failures_key key)
{
    struct failures *f = find(*table, key);
    bool is_new = f == NULL;
    if (is_new && HASH_COUNT(*table) >= ADDRESSES_MAX) f = *table;
    if (f != NULL)
        HASH_DELETE(hh, *table, f);
    else
        f = malloc(sizeof *f);
    ASSERT(f != NULL);
    if (is_new) *f = (struct failures){ .key = key };
    HASH_ADD(hh, *table, key, sizeof key, f);
    return f;
}

static bool are_too_many(const struct authenticator *a, const struct failures *f)
{
    return f->count >= FAILURES_MAX &&
           env_now_ms(a->env) - f->at_ms[f->count % FAILURES_MAX] < FAILURE_WINDOW_MS;
}

void authenticator_note_success(struct authenticator *a, const struct env_ip *ip, struct slice user)
{
    struct failures_key key = key_of(ip, user);
    if (find(a->regulars, key) == NULL) (void)touch(&a->regulars, key);
}

static uint64_t hash_of(struct authenticator *a, struct slice password)
{
    uint8_t hash[SCRAM_KEY_BYTES_MAX];
    uint64_t prefix;
    scram_hmac(SCRAM_SHA_256, secret_of(a), password, hash);
    memcpy(&prefix, hash, sizeof prefix);
    return prefix;
}

bool authenticator_repeats_failure(struct authenticator *a, const struct env_ip *ip,
                                   struct slice user, struct slice password)
{
    const struct failures *f = find(a->regulars, key_of(ip, user));
    return f != NULL && password.n > 0 && f->last_password == hash_of(a, password);
}

/* A client that repeats an outdated password guesses nothing, so it does not count against the
 * clients of the same user that have the new one. */
void authenticator_note_failure(struct authenticator *a, const struct env_ip *ip, struct slice user,
                                struct slice password)
{
    struct failures *f = touch(&a->failures, key_of(ip, SLICE_NULL));
    f->at_ms[f->count++ % FAILURES_MAX] = env_now_ms(a->env);
    f = find(a->regulars, key_of(ip, user));
    if (f == NULL || authenticator_repeats_failure(a, ip, user, password)) return;
    f->last_password = hash_of(a, password);
    f->at_ms[f->count++ % FAILURES_MAX] = env_now_ms(a->env);
}

uint64_t authenticator_penalty_ms(struct authenticator *a, const struct env_ip *ip)
{
    const struct failures *f = find(a->failures, key_of(ip, SLICE_NULL));
    return f != NULL && are_too_many(a, f) ? PENALTY_MS : 0;
}

bool authenticator_trusts(struct authenticator *a, const struct env_ip *ip, struct slice user)
{
    const struct failures *f = find(a->regulars, key_of(ip, user));
    return f != NULL && !are_too_many(a, f);
}
