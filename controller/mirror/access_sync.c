/* Copies a source's ACLs, group settings and quotas, every 30 s:
 *
 * 1. List the source's ACLs, and commit the difference to the rows that the mirror has marked.
 *    If one is for a group of users, ask which claim the source takes groups from.
 * 2. Do the same for its group settings (group_settings_sync.h), and then for its quotas.
 * 3. If anything was changed, start again, because one command holds only so many changes.
 *
 * Before it changes ACLs or deletes other rules, it asks for the source's topics. If they have all
 * vanished, it changes nothing, because the mirror is about to pause.
 *
 * A listing that fails or is denied changes nothing and leaves a note. If the source did not respond,
 * the round is repeated after five seconds. */
#include "controller/mirror/mirror_watch.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/security/access_rows.h"
#include "common/security/group_list.h"
#include "common/security/mirror_access.h"
#include "controller/mirror/access_plan.h"
#include "controller/mirror/group_settings_sync.h"
#include "controller/mirror/kept_copies.h"
#include "controller/mirror/user_plan.h"
#include "proto/config_resource.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_configs.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

struct access_sync {
    struct mirror_watch *watch;
    bool is_running, is_proposing;
    uint64_t started_ms, due_ms;
    uint32_t local_acls; /* their number when the last round began */
    struct local_grants grants;
    struct arena grants_arena; /* the limit on ACLs bounds it */
    /* Of the running round. */
    bool has_changed, is_incomplete, needs_claim;
    struct stored_acl_array acls; /* of the source */
    struct kafka_refresh refresh;
    struct text_list notes;
    struct arena arena;
    struct arena topics_arena; /* the limits on topics and ACLs bound it */
    char own_cluster_id[UUID_TEXT_SIZE];
    struct describe_acls_request acls_request;
    struct describe_client_quotas_request quotas_request;
    struct describe_configs_request claim_request;
    struct describe_configs_resource claim_resource;
    struct slice claim_key;
    struct kafka_call call;
    struct metadata_command command;
    struct command_op op;
    struct group_settings_sync groups;
};

static void list_quotas(struct access_sync *s);

struct access_sync *access_sync_new(struct mirror_watch *w)
{
    struct access_sync *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->watch = w;
    arena_init(&s->arena, 2 * LIMIT_REQUEST_ARENA_BYTES);
    arena_init(&s->topics_arena, SIZE_MAX);
    return s;
}

void access_sync_free(struct access_sync *s)
{
    if (s->is_proposing) command_forget(&s->op);
    group_settings_close(&s->groups);
    text_list_clear(&s->notes);
    arena_close(&s->arena);
    arena_close(&s->topics_arena);
    arena_close(&s->grants_arena);
    free(s);
}

static bool should_copy(struct mirror_watch *w)
{
    mirroring_load(w->all);
    return !w->is_closing && !w->row.stored.is_paused &&
           mirror_phase_is_copying(w->row.stored.phase);
}

static void finish(struct access_sync *s)
{
    struct mirror_watch *w = s->watch;
    uint64_t now_ms = env_now_ms(w->env);
    s->is_running = false;
    s->due_ms = now_ms + (s->is_incomplete ? TOPICS_EVERY_MS
                          : s->has_changed ? 0
                                           : SETTINGS_EVERY_MS);
    if (!s->is_incomplete) w->access_compared_ms = now_ms;
    if (!s->is_incomplete && !s->has_changed) w->access_settled_ms = s->started_ms;
    if (w->access_settled_ms == s->started_ms && !w->are_acls_outdated && !w->are_quotas_outdated &&
        w->group_settings_failure.text[0] == '\0')
        w->access_current_ms = s->started_ms;
    text_list_clear(&w->access_notes);
    w->access_notes = s->notes;
    s->notes = (struct text_list){ 0 };
    arena_close(&s->arena);
    arena_close(&s->topics_arena);
    mirroring_step_soon(w->all);
}

static const struct access_tables *local_tables(struct access_sync *s)
{
    return access_rows(store_access(mirror_watch_store(s->watch)));
}

static void start_listing(struct access_sync *s, int16_t api_key, const void *request,
                          void (*cb)(struct kafka_call *call, enum status result, void *response))
{
    s->call = (struct kafka_call){
        .api_key = api_key, .request = request, .response_arena = &s->arena, .cb = cb
    };
    kafka_call_start(s->watch->client, &s->call);
}

/* Notes a failure. `code` and `message` are those of the response, if there is one. */
static bool is_listed(struct access_sync *s, const char *what, enum status result, int16_t code,
                      struct slice message)
{
    char text[256];
    if (!should_copy(s->watch)) {
        s->is_incomplete = true;
        return false;
    }
    if (result == STATUS_OK && code == 0) return true;
    if (code == KAFKA_SECURITY_DISABLED) return false; /* the source has no authorizer */
    if (result != STATUS_OK)
        text_list_add(&s->notes, "%s are not copied: %s", what, s->call.err.text);
    else if (code == KAFKA_CLUSTER_AUTHORIZATION_FAILED)
        text_list_add(&s->notes, "%s are not copied: the source denies listing them", what);
    else
        text_list_add(&s->notes, "%s are not copied: listing them failed with error %d: %s", what,
                      code, kafka_source_text(message, text, sizeof text));
    s->is_incomplete |=
        result != STATUS_OK && result != STATUS_UNSUPPORTED_VERSION && result != STATUS_TOO_BIG;
    return false;
}

static void note_refusals(struct access_sync *s, const char *what, const struct mirror_refusals *r)
{
    for (size_t i = 0; i < r->texts_n; i++) text_list_add(&s->notes, "left out %s", r->texts[i]);
    if (r->count > r->texts_n)
        text_list_add(&s->notes, "left out %zu more %s", r->count - r->texts_n, what);
}

static void propose(struct access_sync *s, void (*cb)(struct command_op *op, enum status result))
{
    s->is_proposing = true;
    s->op = (struct command_op){ .cb = cb };
    mirror_watch_propose(s->watch, &s->op, &s->command);
}

static bool is_applied(struct access_sync *s, const char *what, enum status result)
{
    s->is_proposing = false;
    s->is_incomplete |= result != STATUS_OK;
    if (result == STATUS_OK && s->op.applied.status != STATUS_OK)
        text_list_add(&s->notes, "%s are not copied: %s", what, s->op.applied.text);
    bool is_done = result == STATUS_OK && s->op.applied.status == STATUS_OK;
    s->has_changed |= is_done;
    return is_done;
}

/* ---- lost topics ---- */

/* The last comparison of topics may be from before the disaster that the listing shows. */
static void refresh_topics(struct access_sync *s,
                           void (*cb)(struct kafka_refresh *refresh, enum status result))
{
    const struct mirror_topic_rows *topics = &s->watch->topics;
    struct slice *names = arena_array(&s->topics_arena, topics->n, sizeof *names);
    for (size_t i = 0; i < topics->n; i++)
        names[i] = arena_slice(&s->topics_arena, slice_of_text(topics->at[i].name));
    s->refresh = (struct kafka_refresh){ .topics = names, .topics_n = topics->n, .cb = cb };
    kafka_refresh_start(s->watch->client, &s->refresh);
}

static bool may_change_rules(struct access_sync *s, enum status refreshed)
{
    bool may =
        should_copy(s->watch) && refreshed == STATUS_OK && !kept_copies_source_is_emptied(s->watch);
    s->is_incomplete |= !may;
    return may;
}

/* The copies that are about to give up their names. The result is valid in this loop iteration. */
static struct mirror_topic_rows find_deleted(struct access_sync *s)
{
    const struct mirror_watch *w = s->watch;
    struct mirror_topic_rows deleted = { .at = arena_array(&s->topics_arena, w->topics.n,
                                                           sizeof *deleted.at) };
    for (size_t i = 0; i < w->topics.n; i++)
        if (kept_copies_follows_deletion(w, &w->topics.at[i]) &&
            mirror_watch_presence(w, &w->topics.at[i]) == SOURCE_LACKS_TOPIC)
            deleted.at[deleted.n++] = w->topics.at[i];
    return deleted;
}

/* Group settings and quotas name no topic, so any of them may be in use here by then. */
static bool has_promoted_topic(const struct mirror_watch *w)
{
    for (size_t i = 0; i < w->topics.n; i++)
        if (w->topics.at[i].stored.phase == MIRROR_PHASE_ENDED) return true;
    return false;
}

/* A standby must stay ready for its other topics, and so keeps following its primary. */
static bool is_partly_migrated(const struct mirror_watch *w)
{
    return !w->row.stored.is_standby && has_promoted_topic(w);
}

/* ---- quotas ---- */

static void audit_quotas(const struct access_sync *s, const char *verb,
                         const struct stored_quota_array *rows)
{
    for (size_t i = 0; i < rows->n; i++) {
        const struct stored_quota *q = &rows->at[i];
        char key[64], user[QUOTA_NAME_MAX + 1], client_id[QUOTA_NAME_MAX + 1], ip[64], detail[768];
        slice_to_text(q->key, key, sizeof key);
        slice_to_text(q->user, user, sizeof user);
        slice_to_text(q->client_id, client_id, sizeof client_id);
        slice_to_text(q->ip, ip, sizeof ip);
        snprintf(detail, sizeof detail, "%s %s=%g for user=%s client-id=%s ip=%s", verb, key,
                 q->value, q->user_match == STORED_MATCH_DEFAULT ? "<default>" : user,
                 q->client_id_match == STORED_MATCH_DEFAULT ? "<default>" : client_id,
                 q->ip_match == STORED_MATCH_DEFAULT ? "<default>" : ip);
        mirror_watch_audit(s->watch, "AlterClientQuotas", ACL_RESOURCE_CLUSTER,
                           slice_of_text(ACL_CLUSTER_NAME), detail);
    }
}

static void on_quotas_changed(struct command_op *op, enum status result)
{
    struct access_sync *s = CONTAINER_OF(op, struct access_sync, op);
    s->watch->are_quotas_outdated = result == STATUS_OK && op->applied.status != STATUS_OK;
    if (is_applied(s, "quotas", result)) {
        audit_quotas(s, "delete", &s->command.alter_quotas.deletions);
        audit_quotas(s, "set", &s->command.alter_quotas.upsertions);
    }
    finish(s);
}

static bool plan_quotas(struct access_sync *s, const struct describe_client_quotas_response *a)
{
    struct metadata_command_alter_quotas *x = &s->command.alter_quotas;
    struct stored_quota_array rows;
    struct mirror_refusals refusals;
    size_t overridden;
    s->command.kind = METADATA_COMMAND_ALTER_QUOTAS;
    if (!mirror_quotas_plan(a, &s->arena, &rows, &refusals) ||
        !access_plan_quotas(&s->watch->row.stored, &rows, &local_tables(s)->quotas, &s->arena, x,
                            &overridden)) {
        text_list_add(&s->notes, "quotas are not copied: the source has too many");
        s->watch->are_quotas_outdated = true;
        return false;
    }
    note_refusals(s, "quotas", &refusals);
    if (overridden > 0)
        text_list_add(&s->notes, "left out %zu quotas that have another value here", overridden);
    uint32_t changes = x->deletions.n + x->upsertions.n;
    if (changes == 0 || !is_partly_migrated(s->watch)) return changes > 0;
    text_list_add(
        &s->notes,
        "left out %u changes of quotas, because topics are already promoted; make them here if they apply",
        changes);
    return false;
}

static void on_topics_for_quotas(struct kafka_refresh *refresh, enum status result)
{
    struct access_sync *s = CONTAINER_OF(refresh, struct access_sync, refresh);
    if (may_change_rules(s, result))
        propose(s, on_quotas_changed);
    else
        finish(s);
}

static void on_quotas(struct kafka_call *call, enum status result, void *response)
{
    struct access_sync *s = CONTAINER_OF(call, struct access_sync, call);
    const struct describe_client_quotas_response *a = response;
    if (result == STATUS_OK || result == STATUS_TOO_BIG)
        s->watch->are_quotas_outdated = a == NULL || a->error_code != 0;
    if (!is_listed(s, "quotas", result, a != NULL ? a->error_code : 0,
                   a != NULL ? a->error_message : SLICE_NULL) ||
        !plan_quotas(s, a))
        finish(s);
    else if (s->command.alter_quotas.deletions.n > 0)
        refresh_topics(s, on_topics_for_quotas);
    else
        propose(s, on_quotas_changed);
}

static void list_quotas(struct access_sync *s)
{
    if (s->watch->is_closing || s->watch->row.stored.skips_quotas) {
        finish(s);
        return;
    }
    describe_client_quotas_request_init(&s->quotas_request);
    start_listing(s, API_DESCRIBE_CLIENT_QUOTAS, &s->quotas_request, on_quotas);
}

/* ---- group settings ---- */

static void on_groups_done(struct group_settings_sync *groups)
{
    struct access_sync *s = CONTAINER_OF(groups, struct access_sync, groups);
    s->is_incomplete |= groups->is_incomplete;
    s->has_changed |= groups->has_changed;
    if (!groups->is_incomplete) s->watch->group_settings_failure = groups->failure;
    group_settings_close(groups);
    list_quotas(s);
}

static void commit_groups(struct group_settings_sync *groups)
{
    groups->cb = on_groups_done;
    if (!groups->is_incomplete && groups->updates.n + groups->removals.n > 0)
        group_settings_commit(groups);
    else
        on_groups_done(groups);
}

static void on_topics_for_groups(struct kafka_refresh *refresh, enum status result)
{
    struct access_sync *s = CONTAINER_OF(refresh, struct access_sync, refresh);
    s->groups.is_incomplete = !may_change_rules(s, result);
    if (has_promoted_topic(s->watch)) s->groups.removals.n = 0;
    commit_groups(&s->groups);
}

static void on_groups_compared(struct group_settings_sync *groups)
{
    if (!groups->is_incomplete && groups->removals.n > 0)
        refresh_topics(CONTAINER_OF(groups, struct access_sync, groups), on_topics_for_groups);
    else
        commit_groups(groups);
}

static void list_groups(struct access_sync *s);

/* Only Flotilla has the key. A source that denies the request leaves the claim as it was last seen. */
static void on_claim(struct kafka_call *call, enum status result, void *response)
{
    struct access_sync *s = CONTAINER_OF(call, struct access_sync, call);
    const struct describe_configs_response *a = response;
    char *claim = s->watch->source_groups_claim;
    s->is_incomplete |= result != STATUS_OK && result != STATUS_UNSUPPORTED_VERSION;
    if (result == STATUS_OK)
        s->watch->is_claim_denied = a->results.n != 1 || a->results.at->error_code != 0;
    if (result == STATUS_OK && !s->watch->is_claim_denied) {
        const struct describe_configs_config_array *all = &a->results.at->configs;
        claim[0] = '\0';
        for (uint32_t i = 0; i < all->n; i++)
            if (slice_equal(all->at[i].name, s->claim_key))
                slice_to_text(all->at[i].value, claim, sizeof s->watch->source_groups_claim);
    }
    list_groups(s);
}

static void ask_for_claim(struct access_sync *s)
{
    s->needs_claim = false;
    s->claim_key = slice_of_text("oauth.groups_claim");
    s->claim_resource =
        (struct describe_configs_resource){ CONFIG_RESOURCE_BROKER, slice_of_text(""),
                                            .keys = { .at = &s->claim_key, .n = 1 } };
    s->claim_request =
        (struct describe_configs_request){ .resources = { .at = &s->claim_resource, .n = 1 } };
    start_listing(s, API_DESCRIBE_CONFIGS, &s->claim_request, on_claim);
}

static void list_groups(struct access_sync *s)
{
    if (s->needs_claim && should_copy(s->watch)) {
        ask_for_claim(s);
        return;
    }
    const struct mirror_selection *selection = &s->watch->row.stored.selection;
    s->groups = (struct group_settings_sync){ .watch = s->watch,
                                              .notes = &s->notes,
                                              .keeps_existing = is_partly_migrated(s->watch),
                                              .cb = on_groups_compared };
    if (!s->watch->is_closing &&
        mirror_selects_prefix(selection, &selection->groups, slice_of_text("")))
        group_settings_compare(&s->groups);
    else
        on_groups_done(&s->groups);
}

/* ---- ACLs ---- */

static void audit_acls(const struct access_sync *s, const char *api,
                       const struct stored_acl_array *rows)
{
    for (uint32_t i = 0; i < rows->n; i++) {
        char text[ACL_BINDING_TEXT_SIZE];
        struct acl_binding acl = access_acl_from_row(&rows->at[i]);
        acl_binding_text(&acl, text);
        mirror_watch_audit(s->watch, api, ACL_RESOURCE_CLUSTER, slice_of_text(ACL_CLUSTER_NAME),
                           text);
    }
}

static void on_acls_changed(struct command_op *op, enum status result)
{
    struct access_sync *s = CONTAINER_OF(op, struct access_sync, op);
    s->watch->are_acls_outdated = result == STATUS_OK && op->applied.status != STATUS_OK;
    if (is_applied(s, "ACLs", result)) {
        audit_acls(s, "DeleteAcls", &s->command.alter_acls.deletions);
        audit_acls(s, "CreateAcls", &s->command.alter_acls.creations);
    }
    list_groups(s);
}

static bool fail_for_size(struct access_sync *s)
{
    text_list_add(&s->notes, "ACLs are not copied: the source has too many");
    s->watch->are_acls_outdated = true;
    return false;
}

/* On the way back, these include what was revoked while the other cluster was in use. */
static void note_local_grants(struct access_sync *s)
{
    enum { SHOWN_MAX = 8 };
    const struct stored_acl_array *local = &local_tables(s)->acls;
    size_t found = 0;
    for (uint32_t i = 0; i < local->n; i++) {
        if (!access_plan_allows_more(&s->watch->topics, &s->acls, &local->at[i]) ||
            ++found > SHOWN_MAX)
            continue;
        char text[ACL_BINDING_TEXT_SIZE];
        struct acl_binding acl = access_acl_from_row(&local->at[i]);
        acl_binding_text(&acl, text);
        text_list_add(&s->notes, "only this cluster has the ACL %s", text);
    }
    if (found > SHOWN_MAX)
        text_list_add(&s->notes, "only this cluster has %zu more ACLs on the topics",
                      found - SHOWN_MAX);
}

static int compare_grants(const void *left, const void *right)
{
    return slice_compare(((const struct local_grant *)left)->principal,
                         ((const struct local_grant *)right)->principal);
}

static void collect_local_grants(struct access_sync *s, const struct describe_acls_response *a)
{
    const struct mirror_watch *w = s->watch;
    const struct stored_acl_array *local = &local_tables(s)->acls;
    struct local_grants *all = &s->grants;
    struct arena *arena = &s->grants_arena;
    arena_close(arena);
    arena_init(arena, SIZE_MAX);
    *all = (struct local_grants){ .at = arena_array(arena, local->n + (size_t)1, sizeof *all->at) };
    for (uint32_t i = 0; w->row.stored.is_standby && i < local->n; i++) {
        const struct stored_acl *row = &local->at[i];
        if (!access_plan_is_local_grant(&w->row.stored, &w->topics, &s->acls, row)) continue;
        char text[ACL_BINDING_TEXT_SIZE];
        struct acl_binding acl = access_acl_from_row(row);
        acl_binding_text(&acl, text);
        all->at[all->n++] = (struct local_grant){ arena_slice(arena, row->principal),
                                                  .acl = arena_text(arena, slice_of_text(text)) };
    }
    size_t found_n = all->n;
    qsort(all->at, found_n, sizeof *all->at, compare_grants);
    all->n = 0;
    for (size_t i = 0; i < found_n; i++)
        if (all->n == 0 || compare_grants(&all->at[all->n - 1], &all->at[i]) != 0)
            all->at[all->n++] = all->at[i];
    for (uint32_t i = 0; all->n > 0 && i < a->resources.n; i++)
        for (uint32_t k = 0; k < a->resources.at[i].acls.n; k++) {
            const struct local_grant key = { .principal = a->resources.at[i].acls.at[k].principal };
            struct local_grant *found = bsearch(&key, all->at, all->n, sizeof key, compare_grants);
            if (found != NULL) found->has_source_acls = true;
        }
}

const struct local_grants *access_sync_local_grants(const struct access_sync *s)
{
    return &s->grants;
}

static bool select_acls(struct access_sync *s, const struct describe_acls_response *a)
{
    struct mirror_refusals refusals;
    if (!mirror_acls_plan(&s->watch->row.stored.selection, a, &s->arena, &s->acls, &refusals))
        return fail_for_size(s);
    note_refusals(s, "ACLs", &refusals);
    note_local_grants(s);
    collect_local_grants(s, a);
    s->watch->refused_denials = refusals.denials;
    s->watch->group_denials = stored_acls_count_group_denials(&s->acls);
    s->needs_claim |= s->watch->group_denials > 0;
    for (uint32_t i = 0; i < s->acls.n; i++)
        s->needs_claim |= group_is_principal(s->acls.at[i].principal);
    if (!s->needs_claim) s->watch->source_groups_claim[0] = '\0';
    s->watch->is_claim_denied &= s->needs_claim;
    return true;
}

/* Returns whether anything is to be changed. */
static bool plan_acls(struct access_sync *s)
{
    struct mirror_watch *w = s->watch;
    struct metadata_command_alter_acls *x = &s->command.alter_acls;
    s->command.kind = METADATA_COMMAND_ALTER_ACLS;
    if (!access_plan_acls(&w->row.stored, &w->topics, &s->acls, &local_tables(s)->acls, &s->arena,
                          x))
        return fail_for_size(s);
    return x->deletions.n + x->creations.n > 0;
}

static void on_topics_for_acls(struct kafka_refresh *refresh, enum status result)
{
    struct access_sync *s = CONTAINER_OF(refresh, struct access_sync, refresh);
    struct metadata_command_alter_acls *x = &s->command.alter_acls;
    if (!may_change_rules(s, result) || !plan_acls(s)) {
        list_groups(s);
        return;
    }
    struct mirror_topic_rows deleted = find_deleted(s);
    s->is_incomplete |= access_plan_withhold(&deleted, x);
    if (x->deletions.n + x->creations.n > 0)
        propose(s, on_acls_changed);
    else
        list_groups(s);
}

static void on_acls(struct kafka_call *call, enum status result, void *response)
{
    struct access_sync *s = CONTAINER_OF(call, struct access_sync, call);
    const struct describe_acls_response *a = response;
    if (result == STATUS_OK || result == STATUS_TOO_BIG)
        s->watch->are_acls_outdated =
            a == NULL || (a->error_code != 0 && a->error_code != KAFKA_SECURITY_DISABLED);
    if (!is_listed(s, "ACLs", result, a != NULL ? a->error_code : 0,
                   a != NULL ? a->error_message : SLICE_NULL) ||
        !select_acls(s, a) || !plan_acls(s))
        list_groups(s);
    else
        refresh_topics(s, on_topics_for_acls);
}

/* A standby's check notices soon that an operator has added or deleted an ACL here. */
static uint64_t next_round_ms(struct access_sync *s)
{
    uint64_t soon_ms = s->started_ms + TOPICS_EVERY_MS;
    bool is_edited = s->watch->row.stored.is_standby && local_tables(s)->acls.n != s->local_acls;
    return is_edited && soon_ms < s->due_ms ? soon_ms : s->due_ms;
}

void access_sync_step(struct access_sync *s)
{
    struct mirror_watch *w = s->watch;
    const struct stored_mirror *m = &w->row.stored;
    uint64_t now_ms = env_now_ms(w->env);
    if (s->is_running || m->is_paused || !mirror_phase_is_copying(m->phase) ||
        w->topics_compared_ms == 0 || w->reason != MIRROR_REASON_NONE ||
        (now_ms < next_round_ms(s) && s->started_ms >= w->confirmed_ms &&
         s->started_ms >= w->cut_short_ms))
        return;
    s->is_running = true;
    s->has_changed = s->is_incomplete = s->needs_claim = false;
    s->started_ms = now_ms;
    s->local_acls = local_tables(s)->acls.n;
    if (m->skips_acls) {
        list_groups(s);
        return;
    }
    s->acls_request = (struct describe_acls_request){ .resource_type = ACL_RESOURCE_ANY,
                                                      .pattern_type = ACL_PATTERN_ANY,
                                                      .operation = ACL_OP_ANY,
                                                      .permission = ACL_PERMISSION_ANY };
    uuid_to_text(store_facts(mirror_watch_store(w))->cluster_id, s->own_cluster_id);
    s->acls_request.mirror_cluster_id = slice_of_text(m->is_reverse ? s->own_cluster_id : "");
    start_listing(s, API_DESCRIBE_ACLS, &s->acls_request, on_acls);
}
