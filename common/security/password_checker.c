#include "common/security/password_checker.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

enum { DIGEST_BYTES = 32 };

/* There is at most one for each user, which bounds the table. */
struct remembered {
    uint8_t digest[DIGEST_BYTES];
    UT_hash_handle hh;
    char user[];
};

struct password_checker {
    struct env *env;
    struct remembered *remembered;
    uint8_t key[DIGEST_BYTES];
    struct list waiting;
    struct password_check *current; /* NULL if no job runs, or its check was canceled */
    bool has_key, is_running, is_stopped;
    void (*on_stopped)(void *arg);
    void *on_stopped_arg;
    /* While is_running, these belong to the job. */
    struct env_job job;
    struct password_check copy;
    bool is_remembered, matches;
};

struct password_checker *password_checker_new(struct env *env)
{
    struct password_checker *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->env = env;
    list_init(&p->waiting);
    return p;
}

static void digest_of(struct password_checker *p, const struct password_check *check,
                      uint8_t out[SCRAM_KEY_BYTES_MAX])
{
    uint8_t key[SCRAM_KEY_BYTES_MAX];
    if (!p->has_key) env_random(p->env, p->key, sizeof p->key);
    p->has_key = true;
    scram_hmac(SCRAM_SHA_256, slice_of(p->key, sizeof p->key),
               slice_of(check->credential.stored_key, sizeof check->credential.stored_key), key);
    scram_hmac(SCRAM_SHA_256, slice_of(key, DIGEST_BYTES),
               slice_of(check->password, check->password_bytes), out);
}

static struct remembered *find(const struct password_checker *p, struct slice user)
{
    struct remembered *found;
    HASH_FIND(hh, p->remembered, user.at, user.n, found);
    return found;
}

bool password_checker_remembers(struct password_checker *p, const struct password_check *check)
{
    uint8_t digest[SCRAM_KEY_BYTES_MAX];
    digest_of(p, check, digest);
    const struct remembered *found = find(p, principal_name(&check->user));
    return found != NULL && secret_equal(found->digest, digest, DIGEST_BYTES);
}

static void remember(struct password_checker *p, const struct password_check *check)
{
    struct slice user = principal_name(&check->user);
    struct remembered *entry = find(p, user);
    uint8_t digest[SCRAM_KEY_BYTES_MAX];
    if (entry == NULL) {
        entry = calloc(1, sizeof *entry + user.n + 1);
        ASSERT(entry != NULL);
        memcpy(entry->user, user.at, user.n);
        HASH_ADD_KEYPTR(hh, p->remembered, entry->user, user.n, entry);
    }
    digest_of(p, check, digest);
    memcpy(entry->digest, digest, DIGEST_BYTES);
}

static void check_password(struct env_job *job)
{
    struct password_checker *p = CONTAINER_OF(job, struct password_checker, job);
    struct slice password = slice_of(p->copy.password, p->copy.password_bytes);
    p->matches = p->is_remembered || scram_password_matches(&p->copy.credential, password);
}

static void on_checked(struct env_job *job);

/* After a restart many clients of one user wait here, and only the first needs PBKDF2. */
static void start_next(struct password_checker *p)
{
    if (p->is_running || p->is_stopped || list_is_empty(&p->waiting)) return;
    p->current = LIST_ENTRY(list_pop_front(&p->waiting), struct password_check, node);
    p->copy = *p->current;
    p->is_remembered = password_checker_remembers(p, &p->copy);
    p->is_running = true;
    env_spawn(p->env, &p->job, ENV_JOB_CRYPTO, check_password, on_checked);
}

static void on_checked(struct env_job *job)
{
    struct password_checker *p = CONTAINER_OF(job, struct password_checker, job);
    struct password_check *check = p->current;
    bool matches = p->matches;
    if (matches) remember(p, &p->copy);
    explicit_bzero(&p->copy, sizeof p->copy);
    p->current = NULL;
    p->is_running = false;
    if (p->is_stopped) {
        p->on_stopped(p->on_stopped_arg);
        return;
    }
    start_next(p);
    if (check != NULL) check->cb(check, matches);
}

void password_checker_start(struct password_checker *p, struct password_check *check)
{
    list_init(&check->node);
    list_push_back(&p->waiting, &check->node);
    start_next(p);
}

void password_checker_cancel(struct password_checker *p, struct password_check *check)
{
    list_remove(&check->node);
    if (p->current == check) p->current = NULL;
}

/* Empties the table and returns its entries, which are still linked through hh.next. */
static struct remembered *take_all(struct password_checker *p)
{
    struct remembered *first = p->remembered;
    HASH_CLEAR(hh, p->remembered);
    return first;
}

void password_checker_prune(struct password_checker *p, bool (*keeps)(void *arg, struct slice user),
                            void *arg)
{
    for (struct remembered *entry = take_all(p), *next; entry != NULL; entry = next) {
        struct slice user = slice_of_text(entry->user);
        next = entry->hh.next;
        if (keeps(arg, user))
            HASH_ADD_KEYPTR(hh, p->remembered, entry->user, user.n, entry);
        else
            free(entry);
    }
}

bool password_checker_stop(struct password_checker *p, void (*on_stopped)(void *arg), void *arg)
{
    p->is_stopped = true;
    p->on_stopped = on_stopped;
    p->on_stopped_arg = arg;
    return p->is_running;
}

void password_checker_free(struct password_checker *p)
{
    ASSERT(!p->is_running && list_is_empty(&p->waiting));
    for (struct remembered *entry = take_all(p), *next; entry != NULL; entry = next) {
        next = entry->hh.next;
        free(entry);
    }
    explicit_bzero(p->key, sizeof p->key);
    free(p);
}
