/* Compares ACLs as sets of bindings, because one entry of a file stands for several. An ACL belongs to the
 * files that own its resource.
 *
 * Removing a Deny grants access, so the absence of one never removes it. The files must say so, with
 * `absent` or by having declared it before. */
#include "common/base/queue_names.h"
#include "common/base/text.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"
#include "controller/cli/commands/cluster_file/export_acls.h"
#include "controller/cli/commands/cluster_file/live_reading.h"
#include "controller/cli/commands/security/acl_commands.h"
#include "proto/mirror_selection.h"

enum { NAMES_PER_COMMAND = 100, FOREIGN_SHOWN_MAX = 3 };

typedef ARRAY_OF(struct acl_binding) binding_list;

struct acl_comparer {
    struct comparer *c;
    json_t *wanted, *absent, *previous, *live; /* sets of bindings */
    json_t *found;  /* that the previous files declare, but have not created; not in `previous` */
    json_t *copies; /* from bindings to the mirrors that have copied them */
    json_t *administrators, *inspectors; /* principals; see note_operator */
    live_names topics, groups;           /* that the files declare, in order */
    json_t *principals;                  /* that the files name, or whose owned ACLs they lack */
    binding_list read;                   /* of the latest command line */
    struct text key;
};

static const char *key_of(struct acl_comparer *a, const struct acl_binding *acl)
{
    const struct slice texts[] = { acl->principal, acl->resource_name, acl->host };
    a->key.n = 0;
    text_add(&a->key, "%d %d %d %d", acl->permission, acl->resource_type, acl->pattern_type,
             acl->operation);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        text_add(&a->key, " %zu:%.*s", texts[i].n, (int)texts[i].n, (const char *)texts[i].at);
    return a->key.at;
}

static const char *text_of(struct acl_comparer *a, struct slice bytes)
{
    return arena_text(&a->c->plan->arena, bytes);
}

/* ---- from bindings to commands ---- */

static bool differ_only_in_operation(const struct acl_binding *x, const struct acl_binding *y)
{
    struct acl_binding same = *y;
    same.operation = x->operation;
    return acl_binding_equal(x, &same);
}

/* The command for the first of `n` bindings, and for those after it that it can name too. */
static struct draft draft_of(struct acl_comparer *a, const char *command,
                             const struct acl_binding *acls, size_t n, size_t *taken_n)
{
    struct draft line = comparer_draft(a->c, "acl", command, text_of(a, acls->principal));
    draft_option(&line, acl_options_resource_option(acls->resource_type),
                 acls->resource_type != ACL_RESOURCE_CLUSTER ? text_of(a, acls->resource_name)
                                                             : NULL);
    if (acls->pattern_type == ACL_PATTERN_PREFIXED) draft_option(&line, "prefixed", NULL);
    for (*taken_n = 0; *taken_n < n && differ_only_in_operation(acls, &acls[*taken_n]); ++*taken_n)
        draft_option(&line, "operation",
                     acl_options_operation_word(acls[*taken_n].operation, &a->c->plan->arena));
    if (!slice_equal_text(acls->host, ACL_WILDCARD))
        draft_option(&line, "host", text_of(a, acls->host));
    if (acls->permission == ACL_PERMISSION_DENY) draft_option(&line, "deny", NULL);
    return line;
}

/* ---- the files' side ---- */

static int read_bindings(struct cli *cli, void *arg)
{
    struct acl_comparer *a = arg;
    struct acl_list acls;
    if (acl_commands_parse(cli, &acls) != CLI_DONE) return CLI_USAGE;
    struct slice principal = arena_slice(&a->c->plan->arena, acls.at->principal);
    for (uint32_t i = 0; i < acls.n; i++) { /* the other texts are the declaration's */
        acls.at[i].principal = principal;
        ARRAY_APPEND(&a->read, acls.at[i]);
    }
    return CLI_DONE;
}

static size_t count_key(const struct declaration *d, const char *key)
{
    size_t n = 0;
    for (size_t i = 0; i < d->options.n; i++) n += strcmp(d->options.at[i].key, key) == 0;
    return n;
}

/* A command takes a limited number of options, so a long list of names gives several. */
static size_t count_commands(const struct declaration *d)
{
    size_t most = 1;
    for (enum acl_resource_type type = ACL_RESOURCE_TOPIC; type < ACL_RESOURCE_END; type++) {
        const char *key = acl_options_resource_option(type);
        size_t n = key != NULL
                       ? (count_key(d, key) + NAMES_PER_COMMAND / 2 - 1) / (NAMES_PER_COMMAND / 2)
                       : 0;
        if (n > most) most = n;
    }
    return d->options.n <= NAMES_PER_COMMAND ? 1 : most;
}

/* Each part has its share of every list. A list that has run out repeats its first name, which roles
 * such as `consumer` need. */
static struct draft command_of(struct acl_comparer *a, const struct declaration *d, size_t part,
                               size_t parts_n)
{
    enum { SHARE = NAMES_PER_COMMAND / 2 };
    struct draft line = comparer_draft(a->c, "acl", "add", d->name);
    size_t seen[ACL_RESOURCE_END] = { 0 };
    for (size_t i = 0; i < d->options.n; i++) {
        const struct declared_value *option = &d->options.at[i];
        enum acl_resource_type type = ACL_RESOURCE_TOPIC;
        while (type < ACL_RESOURCE_END &&
               !slice_equal_text(slice_of_text(acl_options_resource_option(type)), option->key))
            type++;
        size_t at = type < ACL_RESOURCE_END ? seen[type]++ : 0;
        if (parts_n == 1 || type == ACL_RESOURCE_END || at / SHARE == part ||
            (at == 0 && count_key(d, option->key) <= part * SHARE))
            draft_declared_option(&line, option);
    }
    return line;
}

static void add_step(struct acl_comparer *a, struct draft *take_line, const struct declaration *d,
                     size_t acls_n)
{
    bool denies = declared_find(&d->options, "deny") != NULL;
    struct plan_step *step =
        draft_to_step(take_line, d, denies ? PHASE_ADD_DENIES : PHASE_ADD_ALLOWS, STEP_CREATES);
    step->items_n = acls_n;
    step->depends = a->c->admits_acls;
}

static bool is_deny(const struct acl_binding *acl)
{
    return acl->permission == ACL_PERMISSION_DENY;
}

static const char *rule_of(struct acl_comparer *a, const struct acl_binding *acl)
{
    char rule[ACL_BINDING_TEXT_SIZE];
    acl_binding_text(acl, rule);
    return plan_printf(a->c->plan, "%s", rule);
}

/* Whether the ACL's pattern covers a topic, queue or group that the files declare. */
static bool covers_declared(const struct acl_comparer *a, const struct acl_binding *acl)
{
    if (acl->resource_type != ACL_RESOURCE_TOPIC && acl->resource_type != ACL_RESOURCE_GROUP)
        return false;
    const live_names *names = acl->resource_type == ACL_RESOURCE_TOPIC ? &a->topics : &a->groups;
    size_t low = 0, high = names->n;
    while (low < high) { /* the names that begin with a prefix follow it directly */
        size_t middle = low + (high - low) / 2;
        if (slice_compare(names->at[middle], acl->resource_name) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return names->n > 0 && acl_binding_applies_to(acl, names->at[low < names->n ? low : 0]);
}

static bool names_caller(const struct live_cluster *live, struct slice principal)
{
    return (live->caller != NULL && slice_equal_text(principal, live->caller)) ||
           (live->caller_subject != NULL && slice_equal_text(principal, live->caller_subject));
}

static bool has_operation(const struct acl_binding *acl, enum acl_operation operation)
{
    return (acl_binding_operations(acl) & 1U << operation) != 0;
}

/* Denies are added first. After this one, the caller could not finish the run, or make another plan. */
static bool locks_caller_out(const struct acl_comparer *a, const struct acl_binding *acl)
{
    const struct live_cluster *live = a->c->in->live;
    if (!is_deny(acl) || live->is_caller_exempt || !slice_equal_text(acl->host, ACL_WILDCARD) ||
        !(slice_equal_text(acl->principal, ACL_ANY_USER) || names_caller(live, acl->principal)))
        return false;
    if (acl->resource_type == ACL_RESOURCE_CLUSTER)
        return has_operation(acl, ACL_OP_ALTER) || has_operation(acl, ACL_OP_DESCRIBE);
    return covers_declared(a, acl) &&
           (has_operation(acl, ACL_OP_DESCRIBE) || has_operation(acl, ACL_OP_DESCRIBE_CONFIGS));
}

/* A mirror tolerates a local ACL, and a standby's mirror adopts it once the source has it too. */
static bool is_missing(struct acl_comparer *a, const struct declaration *d,
                       const struct acl_binding *acl)
{
    const char *key = key_of(a, acl);
    if (table_has(a->wanted, key)) return false;
    json_object_set_new_nocheck(a->wanted, key, json_null());
    if (table_has(a->absent, key))
        plan_remark(a->c->plan, REMARK_ERROR, d->place, "'%s' is also declared as absent",
                    rule_of(a, acl));
    if (a->c->in->live->unlisted[DECLARED_ACL] != NULL || table_has(a->live, key)) return false;
    if (a->c->in->lists_created) comparer_claim(a->c, "acl", rule_of(a, acl), true, false);
    if (declared_find(&d->options, "force") == NULL && locks_caller_out(a, acl))
        plan_remark(
            a->c->plan, REMARK_ERROR, d->place,
            "'%s' would lock you out, so that you could not apply these files. Apply them as "
            "a super user, or add force: true",
            rule_of(a, acl));
    return true;
}

static bool add_missing(struct acl_comparer *a, const struct declaration *d, size_t part,
                        size_t parts_n)
{
    struct draft line = command_of(a, d, part, parts_n);
    a->read.n = 0;
    if (!comparer_read(a->c, &line, d->place, read_bindings, a)) return false;
    table_put(a->principals, text_of(a, a->read.at->principal), "");
    size_t missing_n = 0, taken_n = 0;
    for (size_t i = 0; i < a->read.n; i++)
        if (is_missing(a, d, &a->read.at[i])) a->read.at[missing_n++] = a->read.at[i];
    if (missing_n == a->read.n) {
        line = command_of(a, d, part, parts_n);
        add_step(a, &line, d, missing_n);
        return true;
    }
    for (size_t i = 0; i < missing_n; i += taken_n) {
        line = draft_of(a, "add", a->read.at + i, missing_n - i, &taken_n);
        if (declared_find(&d->options, "force") != NULL) draft_option(&line, "force", NULL);
        add_step(a, &line, d, taken_n);
    }
    return true;
}

static bool is_absent(const struct declaration *d)
{
    return declared_find(&d->options, "absent") != NULL;
}

static void add_to_set(struct acl_comparer *a, json_t *set, const struct declaration *d,
                       struct file_place place)
{
    a->read.n = 0;
    for (size_t part = 0, parts_n = count_commands(d); part < parts_n; part++) {
        struct draft line = command_of(a, d, part, parts_n);
        if (!comparer_read(a->c, &line, place, read_bindings, a)) break;
    }
    for (size_t i = 0; i < a->read.n; i++)
        json_object_set_new_nocheck(set, key_of(a, &a->read.at[i]), json_null());
}

static void list_declared_names(struct acl_comparer *a)
{
    const struct declarations *files = a->c->in->files;
    for (size_t kind = DECLARED_TOPIC; kind <= DECLARED_GROUP; kind++)
        for (size_t i = 0; kind != DECLARED_SUBSCRIPTION && i < files->of[kind].n; i++) {
            const struct declaration *d = files->of[kind].at[i];
            live_names *names = kind == DECLARED_GROUP ? &a->groups : &a->topics;
            if (!d->is_dropped) ARRAY_APPEND(names, slice_of_text(d->name));
            if (kind == DECLARED_QUEUE)
                ARRAY_APPEND(&a->groups,
                             slice_of_text(
                                 plan_printf(a->c->plan, "%s" SQS_GROUP_SUFFIX, d->name)));
        }
    live_names_sort(&a->topics);
    live_names_sort(&a->groups);
}

/* ---- the cluster's side ---- */

static bool lies_within(const declared_values *owns, struct slice name, bool is_prefix)
{
    for (size_t i = 0; i < owns->n; i++) {
        struct slice pattern = slice_of_text(owns->at[i].text);
        if ((!is_prefix || slice_has_suffix(pattern, "*")) && mirror_pattern_matches(pattern, name))
            return true;
    }
    return false;
}

static bool owns_resource(struct acl_comparer *a, const struct acl_binding *acl)
{
    const struct declarations *files = a->c->in->files;
    bool is_prefix = acl->pattern_type == ACL_PATTERN_PREFIXED;
    bool is_group = acl->resource_type == ACL_RESOURCE_GROUP;
    if (acl_options_resource_option(acl->resource_type) == NULL) return false;
    if (acl->resource_type == ACL_RESOURCE_CLUSTER ||
        (!is_prefix && slice_equal_text(acl->resource_name, ACL_WILDCARD)))
        return lies_within(&files->owns, slice_of_text(""), true);
    struct slice queue =
        queue_name_before(acl->resource_name, is_group ? SQS_GROUP_SUFFIX : SQS_STAGING_SUFFIX);
    bool is_part = !is_prefix && queue.n > 0 &&
                   declarations_find(files, DECLARED_QUEUE, text_of(a, queue)) != NULL;
    if (files->has_owns)
        return lies_within(&files->owns, acl->resource_name, is_prefix) ||
               (is_part && lies_within(&files->owns, queue, false));
    return !is_prefix && (is_part || covers_declared(a, acl));
}

/* Whether the ACL applies to something of the files, although they do not own its whole resource.
 * A right on the cluster always does. The caller's own are not worth a line in every plan. */
static bool reaches_owned(const struct acl_comparer *a, const struct acl_binding *acl)
{
    const declared_values *owns = &a->c->in->files->owns;
    if (acl->resource_type == ACL_RESOURCE_CLUSTER)
        return !names_caller(a->c->in->live, acl->principal);
    if (acl_options_resource_option(acl->resource_type) == NULL) return false;
    for (size_t i = 0; i < owns->n; i++)
        if (acl_binding_applies_to(acl, slice_of_text(owns->at[i].text))) return true;
    return covers_declared(a, acl);
}

/* The users of pipelines have their rights on the cluster from another team, and on the files' resources too.
 * An administrator may alter the cluster, so that it could also grant itself any ACL again. An inspector may
 * describe it, as the check of a pull request must. Only the server can tell whom a token names. */
static void note_operator(struct acl_comparer *a, const struct acl_binding *acl)
{
    if (acl->resource_type != ACL_RESOURCE_CLUSTER || is_deny(acl) ||
        slice_equal_text(acl->principal, ACL_ANY_USER))
        return;
    const char *key = key_of(a, acl), *principal = text_of(a, acl->principal);
    bool is_wanted = table_has(a->wanted, key);
    if (table_has(a->absent, key) || (table_has(a->previous, key) && !is_wanted)) return;
    bool is_foreign = !is_wanted && !owns_resource(a, acl);
    if (has_operation(acl, ACL_OP_ALTER) && (is_foreign || a->c->in->live->caller == NULL))
        table_put(a->administrators, principal,
                  is_foreign ? "its principal administers the cluster"
                             : "it may name you, and only the server can tell");
    if (has_operation(acl, ACL_OP_DESCRIBE) && is_foreign) table_put(a->inspectors, principal, "");
}

/* Why --prune must not remove the Allow, or NULL. */
static const char *protection_of(struct acl_comparer *a, const struct acl_binding *acl)
{
    const char *principal = text_of(a, acl->principal);
    if (names_caller(a->c->in->live, acl->principal)) return "it names you";
    if (table_has(a->administrators, principal)) return tree_text(a->administrators, principal);
    if (table_has(a->inspectors, principal) &&
        (acl->operation == ACL_OP_DESCRIBE || acl->operation == ACL_OP_DESCRIBE_CONFIGS))
        return "its principal may check the files with flotilla diff";
    return export_can_declare_acl(acl, &(struct err){ 0 }) ? NULL : "no file can declare it";
}

static int order_bindings(const void *left, const void *right)
{
    const struct acl_binding *x = left, *y = right;
    int order = slice_compare(x->principal, y->principal);
    if (order == 0) order = (int)x->resource_type - (int)y->resource_type;
    if (order == 0) order = slice_compare(x->resource_name, y->resource_name);
    if (order == 0) order = (int)x->pattern_type - (int)y->pattern_type;
    if (order == 0) order = (int)x->permission - (int)y->permission;
    if (order == 0) order = slice_compare(x->host, y->host);
    return order != 0 ? order : (int)x->operation - (int)y->operation;
}

static void sort_bindings(binding_list *acls)
{
    if (acls->n > 0) qsort(acls->at, acls->n, sizeof *acls->at, order_bindings);
}

static void add_deletions(struct acl_comparer *a, binding_list *acls, bool are_steps)
{
    sort_bindings(acls);
    for (size_t i = 0, taken_n = 0; i < acls->n; i += taken_n) {
        struct draft line = draft_of(a, "delete", acls->at + i, acls->n - i, &taken_n);
        if (!are_steps) {
            draft_to_extra(&line, NO_PLACE,
                           is_deny(&acls->at[i]) ? "an entry in acls with absent: true" : NULL);
            continue;
        }
        bool denies = is_deny(&acls->at[i]);
        struct plan_step *step =
            draft_to_step(&line, NULL, denies ? PHASE_REMOVE_DENIES : PHASE_REMOVE_ALLOWS,
                          STEP_REMOVES);
        step->items_n = taken_n;
        step->is_accepted = true;
    }
}

/* The files may have dropped an Allow on a resource that they do not own, so the plan names those of
 * their principals, and any that reaches their resources. It may be another team's, so --prune keeps it. */
static void list_foreign(struct acl_comparer *a, binding_list *allows)
{
    size_t n = 0;
    for (size_t i = 0; i < allows->n; i++)
        if (table_has(a->principals, text_of(a, allows->at[i].principal)) ||
            reaches_owned(a, &allows->at[i]))
            allows->at[n++] = allows->at[i];
    allows->n = n;
    sort_bindings(allows);
    for (size_t first = 0, end = 0; first < allows->n; first = end) {
        const char *principal = text_of(a, allows->at[first].principal);
        while (end < allows->n && slice_equal_text(allows->at[end].principal, principal)) end++;
        struct text text = { 0 };
        char rule[ACL_BINDING_TEXT_SIZE];
        for (size_t i = first; i < end && i < first + FOREIGN_SHOWN_MAX; i++) {
            acl_binding_text(&allows->at[i], rule);
            text_add(&text, "%s%s", i > first ? "; " : "", rule);
        }
        if (end - first > FOREIGN_SHOWN_MAX)
            text_add(&text, "; flotilla acl list has %zu more", end - first - FOREIGN_SHOWN_MAX);
        plan_remark(
            a->c->plan, REMARK_EXTRA, NO_PLACE,
            "%s keeps Allows that are in no file, on resources that the files do not own: %s",
            principal, text.at);
        text_close(&text);
    }
}

/* The ACLs of the cluster that the files lack. */
struct acl_extras {
    binding_list removed, listed, foreign;
    binding_list dropped_denies; /* that only the previous files declare */
    binding_list kept_allows;    /* one of each principal that keeps any */
};

/* Returns whether the ACL leaves. */
static bool try_removal(struct acl_comparer *a, const struct acl_binding *acl, struct acl_extras *x)
{
    const char *mirror = tree_text(a->copies, key_of(a, acl));
    if (mirror == NULL && a->c->in->lists_created) comparer_unclaim(a->c, "acl", rule_of(a, acl));
    if (mirror == NULL)
        ARRAY_APPEND(&x->removed, *acl);
    else
        plan_remark(a->c->plan, REMARK_MISMATCH, NO_PLACE,
                    "'%s' is left to mirror %s, which keeps it until its source has removed it",
                    rule_of(a, acl), mirror);
    return mirror == NULL;
}

/* Returns whether the ACL leaves. For a dropped Deny, that is decided later. */
static bool sort_extra(struct acl_comparer *a, const struct acl_binding *acl, struct acl_extras *x)
{
    const char *key = key_of(a, acl);
    bool was_declared = table_has(a->previous, key);
    if (table_has(a->absent, key)) return try_removal(a, acl, x);
    if (table_has(a->found, key) && (is_deny(acl) || !a->c->in->prunes || !owns_resource(a, acl))) {
        plan_remark(a->c->plan, REMARK_EXTRA, NO_PLACE,
                    "the files have dropped '%s', which stays because they did not create it. To "
                    "remove it, declare it with absent: true",
                    rule_of(a, acl));
        return false;
    }
    if (!was_declared && !owns_resource(a, acl)) {
        if (!is_deny(acl)) ARRAY_APPEND(&x->foreign, *acl);
        return false;
    }
    if (is_deny(acl)) {
        binding_list *to = was_declared ? &x->dropped_denies : &x->listed;
        ARRAY_APPEND(to, *acl);
        return false;
    }
    const char *protection = !was_declared || names_caller(a->c->in->live, acl->principal)
                                 ? protection_of(a, acl)
                                 : NULL;
    if (protection != NULL) {
        plan_remark(a->c->plan, was_declared ? REMARK_MISMATCH : REMARK_EXTRA, NO_PLACE,
                    "'%s' is in no file, and stays because %s", rule_of(a, acl), protection);
        return false;
    }
    table_put(a->principals, text_of(a, acl->principal), "");
    if (was_declared || a->c->in->prunes) return try_removal(a, acl, x);
    ARRAY_APPEND(&x->listed, *acl);
    return false;
}

/* Its removal must grant only what the files allow themselves. The resources do not count, because a Deny
 * also binds requests for other ones, such as a staging topic that delivers to its topic. */
static void drop_deny(struct acl_comparer *a, const struct acl_binding *deny, struct acl_extras *x)
{
    for (size_t i = 0; i < x->kept_allows.n; i++) {
        if (!export_deny_may_bind(deny->principal, x->kept_allows.at[i].principal)) continue;
        plan_remark(
            a->c->plan, REMARK_MISMATCH, NO_PLACE,
            "the files have dropped '%s', which stays because it may limit '%s', and that is in "
            "no file. Declare the Deny again, or with absent: true",
            rule_of(a, deny), rule_of(a, &x->kept_allows.at[i]));
        return;
    }
    try_removal(a, deny, x);
}

/* A copy comes from the same files on the primary, or from its operator. A standby cannot tell which, and
 * must be able to revoke access after a failover. So a declared copy counts as created, unless it is a Deny. */
static void sort_by_creator(struct acl_comparer *a, const struct acl_binding *acl)
{
    const char *key = key_of(a, acl);
    bool was_declared = table_has(a->previous, key);
    bool is_copy = !is_deny(acl) && table_has(a->copies, key) && table_has(a->wanted, key);
    if (comparer_claim(a->c, "acl", rule_of(a, acl), is_copy, was_declared) || !was_declared)
        return;
    json_object_del(a->previous, key);
    table_put(a->found, key, "");
}

static void remove_extras(struct acl_comparer *a)
{
    const struct live_cluster *live = a->c->in->live;
    struct acl_extras x = { 0 };
    json_t *keepers = json_object();
    for (size_t i = 0; a->c->in->lists_created && i < live->acls.n; i++)
        sort_by_creator(a, &live->acls.at[i]);
    for (size_t i = 0; i < live->acls.n; i++) note_operator(a, &live->acls.at[i]);
    for (size_t i = 0; i < live->acls.n; i++) {
        const struct acl_binding *acl = &live->acls.at[i];
        if (table_has(a->wanted, key_of(a, acl)) || sort_extra(a, acl, &x) || is_deny(acl))
            continue;
        const char *principal = text_of(a, acl->principal);
        if (!table_has(keepers, principal)) ARRAY_APPEND(&x.kept_allows, *acl);
        table_put(keepers, principal, "");
    }
    json_decref(keepers);
    for (size_t i = 0; i < x.dropped_denies.n; i++) drop_deny(a, &x.dropped_denies.at[i], &x);
    add_deletions(a, &x.removed, true);
    add_deletions(a, &x.listed, false);
    list_foreign(a, &x.foreign);
    ARRAY_FREE(&x.removed);
    ARRAY_FREE(&x.listed);
    ARRAY_FREE(&x.foreign);
    ARRAY_FREE(&x.dropped_denies);
    ARRAY_FREE(&x.kept_allows);
}

static void read_sides(struct acl_comparer *a)
{
    const struct compare_input *in = a->c->in;
    for (size_t i = 0; i < in->live->acls.n; i++)
        json_object_set_new_nocheck(a->live, key_of(a, &in->live->acls.at[i]), json_null());
    for (size_t i = 0; i < in->live->copied_acls_n; i++)
        table_put(a->copies, key_of(a, &in->live->copied_acls[i].acl),
                  in->live->copied_acls[i].mirror);
    for (size_t i = 0; i < in->previous->of[DECLARED_ACL].n; i++) {
        const struct declaration *d = in->previous->of[DECLARED_ACL].at[i];
        if (!is_absent(d)) add_to_set(a, a->previous, d, NO_PLACE);
    }
    for (size_t i = 0; i < in->files->of[DECLARED_ACL].n; i++) {
        const struct declaration *d = in->files->of[DECLARED_ACL].at[i];
        if (is_absent(d)) add_to_set(a, a->absent, d, d->place);
    }
    for (size_t i = 0; i < in->files->of[DECLARED_USER].n; i++)
        table_put(a->principals,
                  plan_printf(a->c->plan, "User:%s", in->files->of[DECLARED_USER].at[i]->name), "");
    list_declared_names(a);
}

void compare_acls(struct comparer *c)
{
    const struct declarations *files = c->in->files;
    const char *unlisted = c->in->live->unlisted[DECLARED_ACL];
    struct acl_comparer a = { .c = c };
    json_t **tables[] = { &a.wanted,     &a.absent,         &a.previous,   &a.live, &a.copies,
                          &a.principals, &a.administrators, &a.inspectors, &a.found };
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) *tables[i] = json_object();
    read_sides(&a);
    for (size_t i = 0; i < files->of[DECLARED_ACL].n; i++) {
        const struct declaration *d = files->of[DECLARED_ACL].at[i];
        for (size_t part = 0, parts_n = count_commands(d); !is_absent(d) && part < parts_n; part++)
            if (!add_missing(&a, d, part, parts_n)) break;
    }
    remove_extras(&a);
    if (unlisted != NULL &&
        (files->of[DECLARED_ACL].n + json_object_size(a.previous) > 0 || c->in->prunes))
        plan_remark(c->plan, REMARK_UNKNOWN, NO_PLACE, "the ACLs are unknown: %s", unlisted);
    for (size_t i = 0; i < sizeof tables / sizeof *tables; i++) json_decref(*tables[i]);
    ARRAY_FREE(&a.read);
    ARRAY_FREE(&a.topics);
    ARRAY_FREE(&a.groups);
    text_close(&a.key);
}
