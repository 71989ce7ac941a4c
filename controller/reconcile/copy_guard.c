#include "controller/reconcile/copy_guard.h"

#include <stdlib.h>

#include "common/base/feature_level.h"
#include "common/config/shared_options.h"
#include "common/security/access_rows.h"
#include "controller/state/copied_users.h"
#include "controller/state/stored_mode.h"
#include "proto/mirror_selection.h"

/* Kafka enforces all ACLs that it has. A Flotilla that tells no mode may only audit them. */
struct original_access copy_guard_of_source(const struct mirror_access_options *options,
                                            bool has_acls, enum source_kind kind)
{
    struct original_access o = { .mode = AUTHORIZER_OFF, .has_acls = has_acls };
    if (options != NULL) {
        o.mode = options->authorization < AUTHORIZER_ENFORCE
                     ? (enum authorizer_mode)options->authorization
                     : AUTHORIZER_ENFORCE;
        o.report = options->report;
    } else if (has_acls) {
        o.mode = kind == SOURCE_IS_KAFKA ? AUTHORIZER_ENFORCE : AUTHORIZER_AUDIT;
    }
    return o;
}

/* A gap shows that some node has enforced the ACLs, although the cluster's mode was lower. */
struct original_access copy_guard_read_backup(struct store *backup, struct arena *a)
{
    bool has_acls = access_totals(store_access(backup)).acls > 0;
    if (store_feature_level(backup) < FEATURE_LEVEL_8)
        return copy_guard_of_source(NULL, has_acls, SOURCE_IS_FLOTILLA);
    return (struct original_access){
        .mode = stored_mode_gap_since_ms(backup) != 0 ? AUTHORIZER_ENFORCE : stored_mode(backup),
        .has_acls = has_acls,
        .report = stored_mode_options(backup, a),
        .compares_options = true,
    };
}

struct comparison {
    const struct node *node;
    struct store *store;
    const struct original_access *original;
    bool has_broker, is_laxer;
    struct err *why;
};

static bool is_mode_laxer(const struct comparison *c, enum authorizer_mode mode)
{
    const struct original_access *o = c->original;
    if (o->mode != AUTHORIZER_ENFORCE && !o->has_acls) return false;
    if (mode >= o->mode || (mode == AUTHORIZER_AUDIT && !o->is_strict)) return false;
    err_set(c->why,
            "the original restricts access with ACLs, but authorization is %s here. Set "
            "authorization: enforce on all nodes",
            authorizer_mode_name(mode));
    return true;
}

static bool requires_logins(struct slice report)
{
    struct slice value;
    return shared_options_next(&report, SHARED_OPTIONS_LOGINS, &value) ||
           shared_options_have(report, "deny_principals", slice_of_text("User:ANONYMOUS"));
}

static bool has_allow_for_anonymous(struct store *store)
{
    const struct stored_acl_array *acls = &access_rows(store_access(store))->acls;
    for (uint32_t i = 0; i < acls->n; i++)
        if (acls->at[i].permission == ACL_PERMISSION_ALLOW &&
            (slice_equal_text(acls->at[i].principal, ACL_ANY_USER) ||
             slice_equal_text(acls->at[i].principal, "User:ANONYMOUS")))
            return true;
    return false;
}

static bool is_open_to_anonymous(const struct comparison *c, enum authorizer_mode mode,
                                 struct slice report)
{
    if (!requires_logins(c->original->report) || requires_logins(report)) return false;
    err_set(c->why, "the original requires a login, but this cluster serves clients without one. "
                    "Give every Kafka listener `authentication`");
    return mode == AUTHORIZER_OFF ||
           (c->original->is_strict &&
            (mode == AUTHORIZER_AUDIT || has_allow_for_anonymous(c->store)));
}

/* A user whose password was set here is this cluster's own administrator. */
static bool has_further_super_user(const struct comparison *c, struct slice report)
{
    const struct original_access *o = c->original;
    struct slice principal;
    while (o->mode == AUTHORIZER_ENFORCE &&
           shared_options_next(&report, "super_users", &principal)) {
        struct slice user = principal;
        if (shared_options_have(o->report, "super_users", principal) ||
            !slice_take_prefix(&user, "User:") ||
            (o->user_excludes != NULL && mirror_patterns_match(o->user_excludes, user)) ||
            (access_has_user(store_access(c->store), user) &&
             !copied_users_has(c->store, o->cluster_id, user)))
            continue;
        err_set(c->why, "%.*s is a super user only here. Remove it from super_users%s",
                (int)principal.n, (const char *)principal.at,
                o->user_excludes != NULL ? ", or accept it with the mirror's --exclude-user" : "");
        return true;
    }
    return false;
}

/* An operator who excludes all users manages the identities here separately. */
static bool has_laxer_option(const struct comparison *c, struct slice report)
{
    const struct original_access *o = c->original;
    if (!o->compares_options ||
        (o->user_excludes != NULL && mirror_patterns_match(o->user_excludes, slice_of_text(""))))
        return false;
    char *summary = shared_options_summary(report);
    const char *key = shared_options_find_laxer(o->report, slice_of_text(summary));
    free(summary);
    if (key == NULL) return has_further_super_user(c, report);
    err_set(c->why, "the option %s differs from the original's. Give all nodes that value", key);
    return true;
}

static void compare_broker(void *arg, struct process_id process, struct link *k)
{
    struct comparison *c = arg;
    const struct greeting *g = acquaintances_find(c->node->known, process);
    if (process.role != PROCESS_BROKER || g == NULL || c->is_laxer) return;
    struct slice report = acquaintances_options(c->node->known, process);
    enum authorizer_mode mode = access_mode(store_access(c->store));
    if (g->security.authorization > mode) mode = (enum authorizer_mode)g->security.authorization;
    bool has_reports = !slice_is_null(c->original->report) && !slice_is_null(report) &&
                       g->feature_level_max >= FEATURE_LEVEL_8;
    c->has_broker = true;
    c->is_laxer =
        is_mode_laxer(c, mode) ||
        (has_reports && (is_open_to_anonymous(c, mode, report) || has_laxer_option(c, report)));
}

bool copy_guard_finds_laxer(struct node *node, struct store *store,
                            const struct original_access *original, struct err *why)
{
    struct comparison c = { .node = node, .store = store, .original = original, .why = why };
    mesh_each(node->mesh, compare_broker, &c);
    if (c.has_broker || stored_mode_gap_since_ms(store) != 0) return c.is_laxer;
    enum authorizer_mode mode = access_mode(store_access(store)),
                         own = (enum authorizer_mode)node->identity.security.authorization;
    return is_mode_laxer(&c, own > mode ? own : mode);
}

struct super_user_search {
    const struct node *node;
    struct principal user;
    bool is_found;
};

static void search_report(void *arg, struct process_id process, struct link *k)
{
    struct super_user_search *s = arg;
    struct slice report = acquaintances_options(s->node->known, process), item;
    char text[CONFIG_PRINCIPAL_SIZE];
    while (shared_options_next(&report, "super_users", &item))
        s->is_found |= slice_to_text(item, text, sizeof text) && principal_matches(&s->user, text);
}

bool copy_guard_is_super_user(struct node *node, struct slice user)
{
    struct super_user_search s = { .node = node };
    if (!principal_init(&s.user, PRINCIPAL_USER, user)) return false;
    mesh_each(node->mesh, search_report, &s);
    return s.is_found || authorizer_is_super_user(service_authorizer(node->service), &s.user);
}
