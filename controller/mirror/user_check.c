#include "controller/mirror/user_check.h"

#include "common/base/assert.h"
#include "common/security/access.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_user_scram_credentials.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

struct user_check {
    struct mirror_watch *watch;
    bool is_running;
    uint64_t started_ms, due_ms;
    struct describe_user_scram_credentials_request request;
    struct kafka_call call;
    struct arena response_arena;
    /* The last response. */
    uint64_t listed_ms;
    struct arena arena;
    struct describe_user_scram_credentials_result_array users;
    const char *refusal; /* NULL if the source has listed its users */
};

struct user_check *user_check_new(struct mirror_watch *w)
{
    struct user_check *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->watch = w;
    c->request.users.is_null = true;
    return c;
}

void user_check_free(struct user_check *c)
{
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

static void on_listed(struct kafka_call *call, enum status result, void *response)
{
    struct user_check *c = CONTAINER_OF(call, struct user_check, call);
    const struct describe_user_scram_credentials_response *a = response;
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

static void list_each(const struct mirror_watch *w, int64_t age_ms, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_USER;
    const struct stored_mirror *m = &w->row.stored;
    struct mirror_source source;
    ASSERT(query_mirror_source(mirror_watch_store(w), &inv->arena, m->name, &source) == STATUS_OK);
    for (uint32_t i = 0; i < w->user_check->users.n; i++) {
        const struct describe_user_scram_credentials_result *u = &w->user_check->users.at[i];
        if (can_log_in_here(w, u)) {
            mirror_inventory_copied(inv, kind, u->user, age_ms);
        } else if (slice_equal(u->user, source.user) ||
                   mirror_patterns_match(&m->selection.user_excludes, u->user)) {
            mirror_inventory_add(inv, kind, u->user, MIRROR_ITEM_STATE_LEFT_OUT);
        } else {
            mirror_inventory_not_copied(inv, kind, u->user, "users_not_copied",
                                        "it cannot log in here, because passwords are not copied");
            mirror_inventory_advise(inv, REMEDY_KEEPS_DATA, "user", "create",
                                    mirror_inventory_text(inv, u->user), NULL);
        }
    }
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
}
