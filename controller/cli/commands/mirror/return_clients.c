/* Finds what a return would change for clients: offsets that would vanish, and access that would
 * vanish or come back. */
#include "common/base/queue_names.h"
#include "common/config/subscriptions.h"
#include "common/security/access_rows.h"
#include "common/security/mirror_access.h"
#include "common/security/user_stamp.h"
#include "controller/cli/commands/mirror/access_keys.h"
#include "controller/cli/commands/mirror/group_offsets.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "controller/cli/commands/mirror/verify.h"
#include "controller/cli/format/escape.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_user_scram_credentials.h"
#include "proto/mirror_selection.h"

enum finding_kind return_blocker_unless_forced(const struct mirror_return *r)
{
    return args_has(r->cli->args, "force") ? FINDING_WARNING : FINDING_BLOCKER;
}

/* ---- groups ---- */

static bool has_offset_in(json_t *offsets, struct slice topic)
{
    for (void *i = json_object_iter(offsets); i != NULL; i = json_object_iter_next(offsets, i))
        if (slice_equal(group_offsets_topic(json_object_iter_key(i)), topic)) return true;
    return false;
}

static const char *subscribe_command(struct arena *a, const char *queue,
                                     const struct subscription *s)
{
    char *filter = escape_shell_word(s->filter);
    const char *command =
        arena_printf(a, "flotilla queue subscribe %s %s%s%s%s%s", queue, arena_text(a, s->topic),
                     s->filter.n > 0 ? " --filter " : "", s->filter.n > 0 ? filter : "",
                     s->filters_body ? " --filter-on body" : "",
                     s->has_envelope ? " --delivery envelope" : "");
    free(filter);
    return command;
}

/* A new copy of the topic ends the subscription itself, so no reset of its feed group would help. */
static void plan_subscription(struct mirror_return *r, struct remote *primary, struct slice queue,
                              struct slice topic)
{
    struct topic_settings settings = { .topic = queue };
    struct subscriptions all = { 0 };
    if (remote_topic(primary, queue) == NULL) return;
    inventory_settings(primary, &settings, 1, &r->arena);
    const char *name = arena_text(&r->arena, queue);
    if (settings.failure != NULL) {
        findings_add(&r->plan, return_blocker_unless_forced(r), "topics", name,
                     "its subscriptions cannot be read: %s", settings.failure);
        return;
    }
    (void)subscriptions_parse(inventory_setting(&settings, TOPIC_QUEUE_SUBSCRIPTIONS), &r->arena,
                              &all, NULL);
    const struct subscription *s = subscriptions_find(&all, topic);
    if (s != NULL)
        findings_add(&r->plan, return_blocker_unless_forced(r), "topics", name,
                     "it would lose its subscription to topic %s, which the standby lacks. Use "
                     "--force, and before the producers start again, run %s",
                     arena_text(&r->arena, topic), subscribe_command(&r->arena, name, s));
}

/* In `replaced_topics`, the group keeps only the offsets that the standby has. A copied share group
 * starts at 0 in the other partitions of its topics, and skips nothing there. */
static void plan_group(struct mirror_return *r, struct remote *primary,
                       const struct listed_group *g, json_t *ours, json_t *theirs,
                       const struct string_array *replaced_topics)
{
    bool is_share = slice_equal_text(g->type, "share");
    /* Losing these offsets is the purpose of the new copy (return_queues.c). */
    if (is_share && queue_name_before(g->id, REDRIVE_GROUP_SUFFIX).n > 0) return;
    const char *group = arena_text(&r->arena, g->id);
    const char *failure = json_string_value(json_is_string(ours) ? ours : theirs);
    const char *remedy =
        mirror_selects_group(&r->forward.selection, g->id)
            ? "Give it offsets on the standby with flotilla group reset, or delete it on the primary"
            : "The mirror leaves it out, so use --force, and set its offsets afterwards with flotilla group reset";
    struct slice reported = SLICE_NULL;
    if (failure != NULL) {
        findings_add(&r->plan, return_blocker_unless_forced(r), "groups", group,
                     "its offsets cannot be read: %s", failure);
        return;
    }
    for (void *i = json_object_iter(ours); i != NULL; i = json_object_iter_next(ours, i)) {
        const char *key = json_object_iter_key(i);
        struct slice topic = group_offsets_topic(key);
        if (json_object_get(theirs, key) != NULL || slice_equal(topic, reported) ||
            !mirror_patterns_match(replaced_topics, topic) ||
            (is_share && has_offset_in(theirs, topic)))
            continue;
        reported = topic;
        struct slice queue = queue_name_before(g->id, FEED_GROUP_SUFFIX);
        if (is_share && queue.n > 0) {
            plan_subscription(r, primary, queue, topic);
            continue;
        }
        findings_add(&r->plan, return_blocker_unless_forced(r), "groups", group,
                     "it would lose its offsets in topic %s, and may then skip records. %s",
                     arena_text(&r->arena, topic), remedy);
    }
    if (reported.n == 0 && return_concerns_offsets(r, ours) && json_object_size(theirs) == 0 &&
        mirror_selects_group(&r->forward.selection, g->id))
        findings_add(
            &r->plan, FINDING_WARNING, "groups", group,
            "only the primary has it, and keeps it. If it was deleted on the standby, delete it on the primary with flotilla group delete");
}

static struct string_array copied_topics(struct mirror_return *r, const struct remote *primary,
                                         const struct remote *standby)
{
    const struct metadata_topic_result_array *all = &standby->metadata.topics;
    struct string_array names = { .at = arena_array(&r->arena, all->n, sizeof *names.at) };
    for (uint32_t i = 0; i < all->n; i++)
        if (inventory_is_copied(&r->forward.selection, &all->at[i]) &&
            !return_renames(r, primary, all->at[i].name))
            names.at[names.n++] = arena_slice(&r->arena, all->at[i].name);
    return names;
}

/* A new copy of a topic deletes every group's offsets in it. In the other topics, the reverse mirror
 * deletes those that a group of the standby lacks. */
void return_plan_groups(struct mirror_return *r, struct remote *primary, struct remote *standby,
                        const struct string_array *recopied_topics)
{
    struct listed_groups ours, theirs;
    struct err err;
    struct string_array all_topics = copied_topics(r, primary, standby);
    if (!inventory_groups(primary, &r->arena, &ours, &err) ||
        !inventory_groups(standby, &r->arena, &theirs, &err)) {
        findings_add(&r->plan, return_blocker_unless_forced(r), "groups", NULL, "%s", err.text);
        return;
    }
    struct listed_group *copied = arena_array(&r->arena, ours.n, sizeof *copied);
    for (size_t i = 0; i < ours.n; i++) {
        const struct listed_group *g = inventory_group(&theirs, ours.at[i].id);
        bool is_copied = g != NULL && mirror_selects_group(&r->forward.selection, g->id);
        copied[i] =
            is_copied ? *g : (struct listed_group){ .id = ours.at[i].id, .coordinator = -1 };
    }
    json_t *our_offsets = group_offsets_read(primary, ours.at, ours.n);
    json_t *their_offsets = group_offsets_read(standby, copied, ours.n);
    for (size_t i = 0; i < ours.n; i++) {
        plan_group(r, primary, &ours.at[i], json_array_get(our_offsets, i),
                   json_array_get(their_offsets, i),
                   copied[i].coordinator >= 0 ? &all_topics : recopied_topics);
    }
    json_decref(our_offsets);
    json_decref(their_offsets);
}

/* ---- ACLs ---- */

static bool read_acls(struct mirror_return *r, struct remote *cluster, struct stored_acl_array *out)
{
    struct describe_acls_response response;
    struct mirror_refusals refusals;
    struct err err;
    if (inventory_marked_acls(cluster, r->forward.source_cluster_id, &r->arena, &response, &err))
        return mirror_acls_plan(&r->forward.selection, &response, &r->arena, out, &refusals);
    findings_add(&r->plan, FINDING_BLOCKER, "acls", NULL, "%s", err.text);
    return false;
}

/* A permission that was revoked on the standby would otherwise come back, on both clusters. */
static void plan_acls(struct mirror_return *r, struct remote *primary, struct remote *standby)
{
    struct stored_acl_array ours, theirs;
    if (!read_acls(r, primary, &ours) || !read_acls(r, standby, &theirs)) return;
    for (uint32_t i = 0; i < ours.n; i++) {
        if (theirs.n > 0 && bsearch(&ours.at[i], theirs.at, theirs.n, sizeof *theirs.at,
                                    stored_acl_compare) != NULL)
            continue;
        char text[ACL_BINDING_TEXT_SIZE];
        struct acl_binding acl = access_acl_from_row(&ours.at[i]);
        acl_binding_text(&acl, text);
        bool allows = acl.permission == ACL_PERMISSION_ALLOW;
        findings_add(
            &r->plan, allows ? return_blocker_unless_forced(r) : FINDING_WARNING, "acls", text,
            "%s",
            allows
                ? "only the primary has it. If it was revoked, delete it there with flotilla acl delete; otherwise add it on the standby, or use --force"
                : "only the primary has it, and keeps it. If it was lifted on the standby, delete it on the primary with flotilla acl delete");
    }
    for (uint32_t i = 0; i < theirs.n && !r->forward.skips_acls; i++) {
        struct acl_binding acl = access_acl_from_row(&theirs.at[i]);
        char text[ACL_BINDING_TEXT_SIZE];
        if (acl.permission != ACL_PERMISSION_ALLOW ||
            (ours.n > 0 &&
             bsearch(&theirs.at[i], ours.at, ours.n, sizeof *ours.at, stored_acl_compare) != NULL))
            continue;
        acl_binding_text(&acl, text);
        findings_add(
            &r->plan, FINDING_WARNING, "acls", text, "%s",
            theirs.at[i].mirror.n > 0
                ? "the primary has revoked it, so it does not return"
                : "the primary gets it. If the primary had revoked it, first delete it on the standby");
    }
}

/* ---- quotas ---- */

static bool read_quotas(struct mirror_return *r, struct remote *cluster,
                        struct stored_quota_array *out)
{
    struct describe_client_quotas_response response;
    struct mirror_refusals refusals;
    struct err err;
    if (inventory_quotas(cluster, &r->arena, &response, &err))
        return mirror_quotas_plan(&response, &r->arena, out, &refusals);
    findings_add(&r->plan, return_blocker_unless_forced(r), "quotas", NULL, "%s", err.text);
    return false;
}

/* Only the operator knows whether a quota was deleted on the standby, or had not reached it. */
static void plan_quotas(struct mirror_return *r, struct remote *primary, struct remote *standby)
{
    struct stored_quota_array ours, theirs;
    if (!read_quotas(r, primary, &ours) || !read_quotas(r, standby, &theirs)) return;
    for (uint32_t i = 0; i < ours.n; i++) {
        const struct stored_quota *q = &ours.at[i];
        const struct stored_quota *other =
            theirs.n > 0 ? bsearch(q, theirs.at, theirs.n, sizeof *q, stored_quota_compare) : NULL;
        if (other == NULL)
            findings_add(
                &r->plan, return_blocker_unless_forced(r), "quotas",
                verify_quota_name(&r->arena, q),
                "only the primary has it. If it was lifted, delete it there with flotilla quota delete; otherwise set it on the standby, or use --force");
        else if (other->value != q->value)
            findings_add(&r->plan, FINDING_WARNING, "quotas", verify_quota_name(&r->arena, q),
                         "%.15g on the primary, but %.15g on the standby", q->value, other->value);
    }
}

/* ---- users ---- */

/* Each mirror's own user is needed only at its source. */
static void report_missing_users(struct mirror_return *r, json_t *users, const json_t *others,
                                 enum finding_kind kind, const char *advice)
{
    for (void *i = json_object_iter(users); i != NULL; i = json_object_iter_next(users, i)) {
        const char *user = json_object_iter_key(i);
        if (json_object_get(others, user) == NULL && !slice_equal_text(r->forward.user, user) &&
            !slice_equal_text(r->source->user, user) &&
            !mirror_patterns_match(&r->forward.selection.user_excludes, slice_of_text(user)))
            findings_add(&r->plan, kind, "users", user, "%s", advice);
    }
}

/* What the reverse mirror will learn (broker/handlers/user_export.h). It is empty if the request fails. */
static struct describe_user_scram_credentials_response read_export(struct mirror_return *r,
                                                                   struct remote *cluster)
{
    struct describe_user_scram_credentials_request request = {
        .users.is_null = true,
        .wants_export = true,
        .mirror_cluster_id = r->forward.source_cluster_id,
    };
    struct broker_request q = { API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, BROKERS_ANY,
                                .request = &request };
    if (remote_ask(cluster, &q, &r->arena) != STATUS_OK)
        return (struct describe_user_scram_credentials_response){ 0 };
    return *(const struct describe_user_scram_credentials_response *)q.response;
}

static void set_each(struct mirror_return *r, json_t *object, const struct string_array *keys,
                     json_t *value)
{
    for (uint32_t i = 0; i < keys->n; i++)
        json_object_set_nocheck(object, arena_text(&r->arena, keys->at[i]), value);
}

static json_t *changed_keys_of(struct mirror_return *r,
                               const struct describe_user_scram_credentials_response *standby)
{
    if (!standby->has_switched) return NULL;
    json_t *keys = json_object();
    set_each(r, keys, &standby->deleted_key_ids, json_false());
    for (uint32_t i = 0; i < standby->results.n; i++)
        set_each(r, keys, &standby->results.at[i].new_key_ids, json_true());
    return keys;
}

/* Takes the users that either cluster has deleted out of the other's. */
static void report_deleted_users(struct mirror_return *r,
                                 const struct describe_user_scram_credentials_response *standby,
                                 json_t *ours, json_t *theirs)
{
    const struct string_array *excludes = &r->forward.selection.user_excludes;
    for (uint32_t i = 0; i < standby->results.n; i++) {
        const struct describe_user_scram_credentials_result *u = &standby->results.at[i];
        const char *user = arena_text(&r->arena, u->user);
        if (u->base_stamp > USER_STAMP_UNKNOWN && json_object_get(ours, user) == NULL &&
            !mirror_patterns_match(excludes, u->user) && json_object_del(theirs, user) == 0)
            findings_add(&r->plan, FINDING_WARNING, "users", user,
                         "the primary has deleted it, so it does not return");
    }
    for (uint32_t i = 0; i < standby->deleted_users.n; i++) {
        const char *user = arena_text(&r->arena, standby->deleted_users.at[i]);
        if (!mirror_patterns_match(excludes, slice_of_text(user)) &&
            json_object_del(ours, user) == 0)
            findings_add(&r->plan, FINDING_NOTE, "users", user,
                         "it was deleted on the standby, and will be deleted on the primary");
    }
}

/* Once the return has begun, the primary's new passwords may be the standby's. */
static void report_conflicts(struct mirror_return *r, struct remote *primary,
                             const struct describe_user_scram_credentials_response *standby)
{
    if (r->stage != RETURN_NOT_BEGUN) return;
    const struct describe_user_scram_credentials_result_array ours =
        read_export(r, primary).results;
    json_t *stamps = json_object();
    for (uint32_t i = 0; i < ours.n; i++)
        json_object_set_new_nocheck(stamps, arena_text(&r->arena, ours.at[i].user),
                                    json_integer((json_int_t)ours.at[i].password_stamp));
    for (uint32_t i = 0; i < standby->results.n; i++) {
        const struct describe_user_scram_credentials_result *u = &standby->results.at[i];
        const char *user = arena_text(&r->arena, u->user);
        const json_t *stamp = json_object_get(stamps, user);
        if (u->has_new_password && stamp != NULL &&
            (uint64_t)json_integer_value(stamp) != u->base_stamp &&
            !mirror_patterns_match(&r->forward.selection.user_excludes, u->user))
            findings_add(&r->plan, FINDING_WARNING, "users", user,
                         "both clusters have set its password, and the primary keeps its own");
    }
    json_decref(stamps);
}

static void plan_users(struct mirror_return *r, struct remote *primary, struct remote *standby)
{
    struct err err;
    json_t *ours = inventory_users(primary, &err);
    json_t *theirs = ours != NULL ? inventory_users(standby, &err) : NULL;
    const struct describe_user_scram_credentials_response changes = read_export(r, standby);
    json_t *changed_keys = changed_keys_of(r, &changes);
    const struct access_keys_comparison keys = {
        .from = standby,
        .to = primary,
        .user_excludes = &r->forward.selection.user_excludes,
        .changed_keys = changed_keys,
        .are_keys_copied = changes.has_switched && r->source->uses_tls,
        .missing_kind = r->source->uses_tls ? FINDING_NOTE : FINDING_WARNING,
        .extra_kind = return_blocker_unless_forced(r)
    };
    if (theirs == NULL || !access_keys_compare(&keys, &r->plan, &err)) {
        findings_add(&r->plan, return_blocker_unless_forced(r), "users", NULL, "%s", err.text);
    } else {
        report_deleted_users(r, &changes, ours, theirs);
        report_conflicts(r, primary, &changes);
        report_missing_users(
            r, ours, theirs, return_blocker_unless_forced(r),
            "only the primary has it. If it was revoked, delete it there with flotilla user delete; otherwise create it on the standby, or use --force");
        if (!r->source->uses_tls)
            report_missing_users(r, theirs, ours, FINDING_WARNING,
                                 "it cannot log in to the primary, because users are copied only "
                                 "over TLS; create it there with flotilla user create");
    }
    json_decref(changed_keys);
    json_decref(ours);
    json_decref(theirs);
}

void return_plan_access(struct mirror_return *r, struct remote *primary, struct remote *standby)
{
    if (!r->forward.skips_quotas) plan_quotas(r, primary, standby);
    if (r->forward.skips_acls) return;
    plan_acls(r, primary, standby);
    plan_users(r, primary, standby);
}
