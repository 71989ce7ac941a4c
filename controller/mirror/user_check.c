/* A round runs every 30 s, and once more before a promotion:
 *
 * 1. List the source's users. A Flotilla adds its revocations and access options, and for a standby
 *    the users' secrets (broker/handlers/user_export.h).
 * 2. If something is to be deleted here, wait for the next listing of the source's topics. A source that
 *    has lost all of them may have lost its users too, so nothing is deleted then.
 * 3. Commit one command for each revocation and user that differs, so that none can block the others.
 *    Step 4 also comes before them, so that no switch can take a copy for a change of this cluster.
 * 4. On a standby, store the users' stamps and the source's options, so that a restart forgets nothing.
 *
 * A listing that fails changes nothing. If the source did not respond, the round is repeated after five
 * seconds. A command that is rejected fails the check until a later round succeeds. */
#include "controller/mirror/user_check.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/access.h"
#include "common/security/mirror_access.h"
#include "controller/mirror/kept_copies.h"
#include "controller/mirror/source_probe.h"
#include "controller/mirror/user_plan.h"
#include "controller/state/copied_users.h"
#include "controller/state/plaintext_peers.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

enum user_check_state { USERS_IDLE, USERS_LISTING, USERS_AWAITING_TOPICS, USERS_COMMITTING };

struct user_check {
    struct mirror_watch *watch;
    enum user_check_state state;
    uint64_t started_ms, due_ms;
    uint64_t settled_ms; /* when the last round began that has reached its end */
    char own_cluster_id[UUID_TEXT_SIZE];
    struct describe_user_scram_credentials_request request, by_name;
    struct describe_user_scram_credentials_response *listing; /* while `by_name` is asked */
    struct kafka_call call;
    struct arena response_arena;
    /* The last response. */
    uint64_t listed_ms, answered_ms;
    struct arena arena;
    struct source_users source;
    const char *refusal;         /* NULL if the source has listed its users */
    struct arena commands_arena; /* the size of the response bounds it */
    struct user_commands commands;
    size_t next_command;
    struct command_op op;
    struct err failure, new_failure; /* of the last round, and of the running one; may be empty */
};

struct user_check *user_check_new(struct mirror_watch *w)
{
    struct user_check *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->watch = w;
    uuid_to_text(store_facts(mirror_watch_store(w))->cluster_id, c->own_cluster_id);
    c->request.users.is_null = true;
    c->request.wants_access_keys = true;
    return c;
}

void user_check_free(struct user_check *c)
{
    if (c->state == USERS_COMMITTING) command_forget(&c->op);
    ARRAY_FREE(&c->commands);
    arena_close(&c->commands_arena);
    arena_close(&c->response_arena);
    arena_close(&c->arena);
    free(c);
}

static struct user_plan plan_of(const struct user_check *c)
{
    const struct mirror_watch *w = c->watch;
    return (struct user_plan){ .node = w->all->opts.node,
                               .store = mirror_watch_store(w),
                               .mirror = &w->row.stored,
                               .source = &c->source };
}

static bool should_copy(const struct mirror_watch *w)
{
    return !w->is_closing && !w->row.stored.is_paused &&
           mirror_phase_is_copying(w->row.stored.phase);
}

/* ---- 2 to 4 ---- */

static void on_stored(struct command_op *op, enum status result)
{
    CONTAINER_OF(op, struct user_check, op)->state = USERS_IDLE;
}

static void end_round(struct user_check *c)
{
    const struct user_plan plan = plan_of(c);
    struct metadata_command command;
    c->failure = c->new_failure;
    c->settled_ms = c->listed_ms;
    c->state =
        user_plan_record(&plan, &c->commands_arena, &command) ? USERS_COMMITTING : USERS_IDLE;
    c->op = (struct command_op){ .cb = on_stored };
    if (c->state == USERS_COMMITTING) mirror_watch_propose(c->watch, &c->op, &command);
}

static void commit_next(struct user_check *c);

static void on_committed(struct command_op *op, enum status result)
{
    struct user_check *c = CONTAINER_OF(op, struct user_check, op);
    const struct user_command *done = &c->commands.at[c->next_command++];
    bool is_user = done->command.kind == METADATA_COMMAND_ALTER_CREDENTIALS;
    if (result != STATUS_OK) {
        c->state = USERS_IDLE;
        c->due_ms = c->started_ms + TOPICS_EVERY_MS;
        return;
    }
    if (done->action != NULL && op->applied.status == STATUS_OK)
        mirror_watch_audit(c->watch, is_user ? "AlterUserScramCredentials" : "RevokeCertificate",
                           is_user ? ACL_RESOURCE_USER : ACL_RESOURCE_CLUSTER, done->name,
                           done->action);
    else if (done->action != NULL)
        err_set(&c->new_failure, "%.*s: %s: %s", (int)done->name.n, (const char *)done->name.at,
                done->action, op->applied.text);
    mirroring_load(c->watch->all);
    commit_next(c);
}

static void commit_next(struct user_check *c)
{
    struct mirror_watch *w = c->watch;
    char mark[COPIED_USERS_MARK_SIZE];
    if (!should_copy(w)) {
        c->state = USERS_IDLE;
        c->due_ms = 0;
    } else if (c->next_command == c->commands.n) {
        end_round(c);
    } else {
        c->state = USERS_COMMITTING;
        c->op = (struct command_op){ .cb = on_committed };
        command_start_as(w->all->opts.metadata, &c->op, &c->commands.at[c->next_command].command,
                         copied_users_mark(w->row.stored.source_cluster_id, mark));
    }
}

static void begin_commits(struct user_check *c)
{
    struct mirror_watch *w = c->watch;
    const struct user_plan plan = plan_of(c);
    arena_close(&c->commands_arena);
    arena_init(&c->commands_arena, SIZE_MAX);
    c->commands.n = c->next_command = 0;
    c->new_failure.text[0] = '\0';
    user_plan_deletions(&plan, &c->commands_arena, &c->commands);
    if (c->commands.n > 0 && w->topics_listed_ms <= c->answered_ms && should_copy(w)) {
        c->state = USERS_AWAITING_TOPICS;
        topic_sync_hurry(w->topic_sync);
        return;
    }
    if (c->commands.n > 0 && kept_copies_source_is_emptied(w)) c->commands.n = 0;
    user_plan_copies(&plan, &c->commands_arena, &c->commands);
    commit_next(c);
}

/* ---- 1 ---- */

static const char *refusal_of(enum status result,
                              const struct describe_user_scram_credentials_response *a)
{
    if (result == STATUS_TOO_BIG) return "the source has too many users to compare";
    if (result != STATUS_OK) return "the source cannot list its users";
    if (a->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        return "the source denies listing its users, which needs Describe on the cluster";
    return a->error_code != 0 ? "the source refuses to list its users" : NULL;
}

static void finish_listing(struct user_check *c, enum status result,
                           struct describe_user_scram_credentials_response *a)
{
    bool is_final =
        result == STATUS_OK || result == STATUS_UNSUPPORTED_VERSION || result == STATUS_TOO_BIG;
    c->state = USERS_IDLE;
    c->due_ms = c->started_ms + (is_final ? SETTINGS_EVERY_MS : TOPICS_EVERY_MS);
    arena_close(is_final ? &c->arena : &c->response_arena);
    if (!is_final) return;
    c->arena = c->response_arena;
    c->response_arena = (struct arena){ 0 };
    c->listed_ms = c->started_ms;
    c->answered_ms = env_now_ms(c->watch->env);
    c->refusal = refusal_of(result, a);
    c->source = source_users_of(result == STATUS_OK ? a : NULL, c->request.wants_secrets);
    c->source.kind = c->request.wants_export ? SOURCE_IS_FLOTILLA : SOURCE_IS_KAFKA;
    mirroring_load(c->watch->all);
    if (should_copy(c->watch)) begin_commits(c);
}

static void on_named(struct kafka_call *call, enum status result, void *response)
{
    struct user_check *c = CONTAINER_OF(call, struct user_check, call);
    mirror_users_rename(&c->listing->results, response, &c->response_arena);
    finish_listing(c, result, c->listing);
}

static void on_listed(struct kafka_call *call, enum status result, void *response)
{
    struct user_check *c = CONTAINER_OF(call, struct user_check, call);
    c->listing = response;
    if (result != STATUS_OK || c->watch->is_closing || c->request.wants_secrets ||
        !mirror_users_doubt(&c->listing->results, &c->response_arena, &c->by_name)) {
        finish_listing(c, result, response);
        return;
    }
    c->call = (struct kafka_call){ .api_key = API_DESCRIBE_USER_SCRAM_CREDENTIALS,
                                   .request = &c->by_name,
                                   .response_arena = &c->response_arena,
                                   .cb = on_named };
    kafka_call_start(c->watch->client, &c->call);
}

/* NULL if this cluster can take the source's secrets. Otherwise it completes "passwords are". */
static const char *why_secrets_stay(const struct mirror_watch *w, struct arena *a)
{
    struct store *store = mirror_watch_store(w);
    struct mirror_source source;
    ASSERT(query_mirror_source(store, a, w->row.stored.name, &source) == STATUS_OK);
    if (!w->row.stored.is_standby || source_kind_of(w->client) != SOURCE_IS_FLOTILLA)
        return "not copied";
    if (!source.uses_tls) return "copied only over TLS";
    if (store_feature_level(store) < FEATURE_LEVEL_8)
        return "copied only once this cluster's upgrade is finalized";
    if (plaintext_peers_exist(w->env, store, w->all->opts.node->identity.process.node_id, a))
        return "copied only with TLS between this cluster's controllers";
    return NULL;
}

static void list_users(struct user_check *c)
{
    struct mirror_watch *w = c->watch;
    bool skips_users = user_plan_skips_users(&w->row.stored);
    c->state = USERS_LISTING;
    c->started_ms = env_now_ms(w->env);
    arena_init(&c->response_arena, LIMIT_REQUEST_ARENA_BYTES);
    c->request.wants_export = source_kind_of(w->client) == SOURCE_IS_FLOTILLA;
    c->request.wants_secrets = !skips_users && why_secrets_stay(w, &c->response_arena) == NULL;
    c->request.mirror_cluster_id = slice_of_text(c->request.wants_export ? c->own_cluster_id : "");
    c->call = (struct kafka_call){ .api_key = API_DESCRIBE_USER_SCRAM_CREDENTIALS,
                                   .request = &c->request,
                                   .response_arena = &c->response_arena,
                                   .cb = on_listed };
    if (skips_users && !c->request.wants_export) {
        finish_listing(c, STATUS_UNSUPPORTED_VERSION, NULL);
        c->due_ms = c->started_ms + TOPICS_EVERY_MS; /* the selection may change */
    } else {
        kafka_call_start(w->client, &c->call);
    }
}

bool user_check_holds_back(const struct mirror_watch *w)
{
    const struct user_check *c = w->user_check;
    return c->settled_ms < w->confirmed_ms && source_kind_of(w->client) == SOURCE_IS_FLOTILLA;
}

void user_check_step(struct user_check *c)
{
    struct mirror_watch *w = c->watch;
    bool is_due = env_now_ms(w->env) >= c->due_ms || c->started_ms < w->confirmed_ms;
    if (!should_copy(w) || w->topics_compared_ms == 0 || w->reason != MIRROR_REASON_NONE) return;
    if (is_due && (c->state == USERS_IDLE || c->state == USERS_AWAITING_TOPICS))
        list_users(c);
    else if (c->state == USERS_AWAITING_TOPICS && w->topics_listed_ms > c->answered_ms)
        begin_commits(c);
}

/* ---- mirror resume --adopt-user ---- */

enum status mirroring_plan_adoption(struct mirroring *m, const struct alter_mirror_request *q,
                                    struct arena *a, struct metadata_command *command,
                                    struct string_array *names, struct err *err)
{
    mirroring_load(m);
    const struct mirror_watch *w = mirroring_find(m, q->name);
    if (w == NULL || !should_copy(w) || w->reason != MIRROR_REASON_NONE ||
        w->user_check->listed_ms == 0) {
        err_set(err, "The mirror is not reading its source's users. See its status.");
        return STATUS_CONFLICT;
    }
    const struct user_plan plan = plan_of(w->user_check);
    err_set(err, "The source has too many users for one request.");
    if (!user_plan_adoption(&plan, &q->users, a, command, names)) return STATUS_NO_MEMORY;
    err_set(err, "No matching user is this cluster's own and can be copied from the source. An "
                 "administrator matches only its exact name. A standby copies users over TLS, with "
                 "the permission ClusterAction at the source.");
    return names->n > 0 ? STATUS_OK : STATUS_NOT_FOUND;
}

void mirroring_hurry_users(struct mirroring *m, struct slice name)
{
    struct mirror_watch *w = mirroring_find(m, name);
    if (w != NULL) w->user_check->due_ms = 0;
}

/* ---- the inventory ---- */

static const struct mirror_access_options *options_of(const struct mirror_watch *w)
{
    const struct mirror_access_options *listed = w->user_check->source.options;
    return listed != NULL ? listed : w->row.stored.source_options;
}

bool user_check_lacks_options(const struct mirror_watch *w)
{
    return source_kind_of(w->client) == SOURCE_IS_FLOTILLA &&
           (options_of(w) == NULL || !w->row.stored.is_standby);
}

static bool has_copied_acl(const struct mirror_watch *w)
{
    const struct stored_acl_array *acls = &access_rows(store_access(mirror_watch_store(w)))->acls;
    for (uint32_t i = 0; i < acls->n; i++)
        if (slice_equal_text(acls->at[i].mirror, w->name)) return true;
    return false;
}

/* A migration may try its ACLs in the audit mode, and change its options on purpose. */
static void list_options(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const struct stored_mirror *m = &w->row.stored;
    struct err why;
    if (m->skips_acls || (options_of(w) == NULL && w->user_check->listed_ms == 0)) return;
    struct original_access source =
        copy_guard_of_source(options_of(w), has_copied_acl(w), w->user_check->source.kind);
    source.is_strict = source.compares_options = m->is_standby;
    source.user_excludes = &m->selection.user_excludes;
    source.cluster_id = m->source_cluster_id;
    if (copy_guard_finds_laxer(w->all->opts.node, mirror_watch_store(w), &source, &why))
        mirror_inventory_not_copied(inv, MIRROR_ITEM_KIND_ACL, SLICE_NULL, "laxer_than_source",
                                    "%s", why.text);
}

void user_check_list(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_USER;
    const struct user_check *c = w->user_check;
    const struct user_plan plan = plan_of(c);
    bool is_changing = c->state == USERS_AWAITING_TOPICS || c->next_command < c->commands.n;
    list_options(w, inv);
    user_plan_list_grants(&plan, access_sync_local_grants(w->access_sync), inv);
    if (c->failure.text[0] != '\0')
        mirror_inventory_not_copied(inv, kind, SLICE_NULL, "laxer_than_source",
                                    "a change of the source is rejected here: %s", c->failure.text);
    else if (is_changing)
        mirror_inventory_pending(inv, kind, SLICE_NULL, "changes of the source are being copied");
    if (user_plan_skips_users(&w->row.stored)) {
        mirror_inventory_add(inv, kind, SLICE_NULL, MIRROR_ITEM_STATE_LEFT_OUT);
    } else if (c->refusal != NULL) {
        mirror_inventory_not_copied(inv, kind, SLICE_NULL, "users_not_copied", "%s", c->refusal);
        mirror_inventory_advise(inv, REMEDY_KEEPS_DATA, "mirror", "update", w->name,
                                "--exclude-user", "*", NULL);
    } else {
        user_plan_list(&plan,
                       &(struct user_listing){ .age_ms = mirror_watch_age_ms(w, c->listed_ms),
                                               .why_secrets_stay = why_secrets_stay(w, &inv->arena),
                                               .is_changing = is_changing },
                       inv);
    }
}
