#include "controller/mirror/user_check.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/access.h"
#include "common/security/mirror_access.h"
#include "common/security/principal.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_user_scram_credentials.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

struct user_check {
    struct mirror_watch *watch;
    bool is_running;
    uint64_t started_ms, due_ms;
    struct describe_user_scram_credentials_request request, by_name;
    struct describe_user_scram_credentials_response *listing; /* while `by_name` is asked */
    struct kafka_call call;
    struct arena response_arena;
    /* The last response. */
    uint64_t listed_ms;
    struct arena arena;
    struct describe_user_scram_credentials_result_array users;
    bool lists_access_keys;
    const char *refusal;  /* NULL if the source has listed its users */
    struct command_op op; /* stores their names */
    bool is_proposing;
};

struct user_check *user_check_new(struct mirror_watch *w)
{
    struct user_check *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->watch = w;
    c->request.users.is_null = true;
    c->request.wants_access_keys = true;
    return c;
}

void user_check_free(struct user_check *c)
{
    if (c->is_proposing) command_forget(&c->op);
    arena_close(&c->response_arena);
    arena_close(&c->arena);
    free(c);
}

/* An operator who leaves the ACLs out manages the access to this cluster separately. */
static bool skips_users(const struct stored_mirror *m)
{
    return m->skips_acls || mirror_patterns_match(&m->selection.user_excludes, slice_of_text(""));
}

static const char *refusal_of(enum status result,
                              const struct describe_user_scram_credentials_response *a)
{
    if (result == STATUS_TOO_BIG) return "the source has too many users to compare";
    if (result != STATUS_OK) return "the source cannot list its users";
    if (a->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return "the source denies listing its users, which needs Describe on the cluster";
    return a->error_code != 0 ? "the source refuses to list its users" : NULL;
}

static int compare_names(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static bool has_name(const struct string_array *sorted, struct slice name)
{
    return sorted->n > 0 &&
           bsearch(&name, sorted->at, sorted->n, sizeof name, compare_names) != NULL;
}

/* The users of the last listing, sorted. */
static struct string_array listed_names(const struct user_check *c, struct arena *a)
{
    struct string_array names = { .at = arena_array(a, c->users.n + (size_t)1, sizeof *names.at) };
    ASSERT(names.at != NULL);
    for (uint32_t i = 0; i < c->users.n; i++) names.at[names.n++] = c->users.at[i].user;
    qsort(names.at, names.n, sizeof *names.at, compare_names);
    return names;
}

/* For a user that the source has had. */
static bool is_left_over(const struct mirror_watch *w, const struct string_array *listed,
                         struct slice user)
{
    return !has_name(listed, user) && access_has_user(store_access(mirror_watch_store(w)), user);
}

static void on_stored(struct command_op *op, enum status result)
{
    CONTAINER_OF(op, struct user_check, op)->is_proposing = false;
}

/* Only the stored names tell a user that the source has deleted from one of the standby's own. After a
 * failure, the next listing tries again.
 *
 * Names are stored from feature level 7, and a name is dropped once neither cluster has the
 * user. */
static void store_names(struct user_check *c)
{
    struct mirror_watch *w = c->watch;
    const struct stored_mirror *m = &w->row.stored;
    struct arena arena;
    if (c->is_proposing || w->is_closing || !m->is_standby ||
        store_feature_level(mirror_watch_store(w)) < FEATURE_LEVEL_7)
        return;
    arena_init(&arena, SIZE_MAX); /* the size of the response bounds it */
    const struct string_array listed = listed_names(c, &arena);
    struct string_array names = { .at = arena_array(&arena, LIMIT_USERS, sizeof *names.at) };
    for (uint32_t i = 0; i < m->source_users.n; i++)
        if (is_left_over(w, &listed, m->source_users.at[i]))
            names.at[names.n++] = m->source_users.at[i];
    for (uint32_t i = 0; i < listed.n && names.n < LIMIT_USERS; i++)
        if (listed.at[i].n <= PRINCIPAL_NAME_MAX) names.at[names.n++] = listed.at[i];
    qsort(names.at, names.n, sizeof *names.at, compare_names);
    bool is_stored = names.n == m->source_users.n;
    for (uint32_t i = 0; is_stored && i < names.n; i++)
        is_stored = slice_equal(names.at[i], m->source_users.at[i]);
    if (!is_stored) {
        struct metadata_command command = { .kind = METADATA_COMMAND_UPDATE_MIRROR };
        metadata_command_update_mirror_init(&command.update_mirror);
        command.update_mirror.name = m->name;
        command.update_mirror.since_version = m->since_version;
        command.update_mirror.sets_source_users = true;
        command.update_mirror.source_users = names;
        c->is_proposing = true;
        c->op.cb = on_stored;
        mirror_watch_propose(w, &c->op, &command);
    }
    arena_close(&arena);
}

static void finish(struct user_check *c, enum status result,
                   const struct describe_user_scram_credentials_response *a)
{
    bool is_final =
        result == STATUS_OK || result == STATUS_UNSUPPORTED_VERSION || result == STATUS_TOO_BIG;
    c->is_running = false;
    c->due_ms = c->started_ms + (is_final ? SETTINGS_EVERY_MS : TOPICS_EVERY_MS);
    arena_close(is_final ? &c->arena : &c->response_arena);
    if (!is_final) return;
    c->arena = c->response_arena;
    c->response_arena = (struct arena){ 0 };
    c->listed_ms = c->started_ms;
    c->refusal = refusal_of(result, a);
    c->users.n = 0;
    if (c->refusal == NULL) c->users = a->results;
    c->lists_access_keys = c->refusal == NULL && a->lists_access_keys;
    if (c->refusal == NULL) store_names(c);
}

static void on_named(struct kafka_call *call, enum status result, void *response)
{
    struct user_check *c = CONTAINER_OF(call, struct user_check, call);
    mirror_users_rename(&c->listing->results, response, &c->response_arena);
    finish(c, result, c->listing);
}

static void on_listed(struct kafka_call *call, enum status result, void *response)
{
    struct user_check *c = CONTAINER_OF(call, struct user_check, call);
    c->listing = response;
    if (result != STATUS_OK || c->watch->is_closing ||
        !mirror_users_doubt(&c->listing->results, &c->response_arena, &c->by_name)) {
        finish(c, result, response);
        return;
    }
    c->call = (struct kafka_call){ .api_key = API_DESCRIBE_USER_SCRAM_CREDENTIALS,
                                   .request = &c->by_name,
                                   .response_arena = &c->response_arena,
                                   .cb = on_named };
    kafka_call_start(c->watch->client, &c->call);
}

void user_check_step(struct user_check *c)
{
    struct mirror_watch *w = c->watch;
    const struct stored_mirror *m = &w->row.stored;
    uint64_t now_ms = env_now_ms(w->env);
    if (c->is_running || now_ms < c->due_ms || m->is_paused || skips_users(m) ||
        !mirror_phase_is_copying(m->phase) || w->topics_compared_ms == 0 ||
        w->reason != MIRROR_REASON_NONE)
        return;
    c->is_running = true;
    c->started_ms = now_ms;
    arena_init(&c->response_arena, LIMIT_REQUEST_ARENA_BYTES);
    c->call = (struct kafka_call){ .api_key = API_DESCRIBE_USER_SCRAM_CREDENTIALS,
                                   .request = &c->request,
                                   .response_arena = &c->response_arena,
                                   .cb = on_listed };
    kafka_call_start(w->client, &c->call);
}

static bool can_log_in_here(const struct mirror_watch *w,
                            const struct describe_user_scram_credentials_result *user)
{
    const struct access *access = store_access(mirror_watch_store(w));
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

/* Returns false, and adds no item, if the user has the same access keys on both sides. */
static bool list_differing_key(const struct mirror_watch *w,
                               const struct describe_user_scram_credentials_result *u,
                               struct mirror_inventory *inv)
{
    const struct access *access = store_access(mirror_watch_store(w));
    const char *missing =
        mirror_inventory_text(inv, missing_key(access, u->user, &u->access_key_ids));
    const char *extra = mirror_inventory_text(inv, extra_key(access, u->user, &u->access_key_ids));
    if (extra[0] != '\0') {
        mirror_inventory_not_copied(
            inv, MIRROR_ITEM_KIND_USER, u->user, "users_not_copied",
            "its access key %s works only here, so the source may have revoked it", extra);
        mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "user", "key", "delete", extra, NULL);
    } else if (missing[0] != '\0') {
        mirror_inventory_not_copied(
            inv, MIRROR_ITEM_KIND_USER, u->user, "users_not_copied",
            "its access key %s does not work here, because secrets are not copied", missing);
        mirror_inventory_advise(inv, REMEDY_KEEPS_DATA, "user", "key", "create",
                                mirror_inventory_text(inv, u->user), "--id", missing, NULL);
    }
    return extra[0] != '\0' || missing[0] != '\0';
}

static void list_each(const struct mirror_watch *w, int64_t age_ms, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_USER;
    const struct stored_mirror *m = &w->row.stored;
    struct mirror_source source;
    ASSERT(query_mirror_source(mirror_watch_store(w), &inv->arena, m->name, &source) == STATUS_OK);
    for (uint32_t i = 0; i < w->user_check->users.n; i++) {
        const struct describe_user_scram_credentials_result *u = &w->user_check->users.at[i];
        bool is_excluded = mirror_patterns_match(&m->selection.user_excludes, u->user);
        bool compares_keys =
            w->user_check->lists_access_keys && !is_excluded && mirror_phase_is_copying(m->phase);
        if (can_log_in_here(w, u)) {
            if (!compares_keys || !list_differing_key(w, u, inv))
                mirror_inventory_copied(inv, kind, u->user, age_ms);
        } else if (slice_equal(u->user, source.user) || is_excluded) {
            mirror_inventory_add(inv, kind, u->user, MIRROR_ITEM_STATE_LEFT_OUT);
        } else {
            mirror_inventory_not_copied(inv, kind, u->user, "users_not_copied",
                                        "it cannot log in here, because passwords are not copied");
            mirror_inventory_advise(inv, REMEDY_KEEPS_DATA, "user", "create",
                                    mirror_inventory_text(inv, u->user), NULL);
        }
    }
}

/* A deletion is not copied, so a switch would let these users in again. */
static void list_left_over(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const struct stored_mirror *m = &w->row.stored;
    struct arena arena;
    if (w->user_check->listed_ms == 0 || !mirror_phase_is_copying(m->phase)) return;
    arena_init(&arena, SIZE_MAX); /* the size of the response bounds it */
    const struct string_array listed = listed_names(w->user_check, &arena);
    for (uint32_t i = 0; i < m->source_users.n; i++) {
        struct slice user = m->source_users.at[i];
        if (!is_left_over(w, &listed, user) ||
            mirror_patterns_match(&m->selection.user_excludes, user))
            continue;
        mirror_inventory_not_copied(inv, MIRROR_ITEM_KIND_USER, user, "users_not_copied",
                                    "the source has deleted it, but it can still log in here");
        mirror_inventory_advise(inv, REMEDY_GIVES_UP_DATA, "user", "delete",
                                mirror_inventory_text(inv, user), NULL);
    }
    arena_close(&arena);
}

void user_check_list(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_USER;
    const struct user_check *c = w->user_check;
    if (skips_users(&w->row.stored)) {
        mirror_inventory_add(inv, kind, SLICE_NULL, MIRROR_ITEM_STATE_LEFT_OUT);
    } else if (c->refusal != NULL) {
        mirror_inventory_not_copied(inv, kind, SLICE_NULL, "users_not_copied", "%s", c->refusal);
        mirror_inventory_advise(inv, REMEDY_KEEPS_DATA, "mirror", "update", w->name,
                                "--exclude-user", "*", NULL);
    } else if (c->users.n == 0) {
        mirror_inventory_copied(inv, kind, SLICE_NULL, mirror_watch_age_ms(w, c->listed_ms));
    } else {
        list_each(w, mirror_watch_age_ms(w, c->listed_ms), inv);
    }
    if (!skips_users(&w->row.stored) && c->refusal == NULL) list_left_over(w, inv);
}
