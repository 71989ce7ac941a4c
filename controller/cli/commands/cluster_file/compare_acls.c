/* Compares ACLs as sets of bindings, because one entry of a file stands for several. An ACL belongs to the
 * files that own its resource. */
#include "common/base/queue_names.h"
#include "common/base/text.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"
#include "controller/cli/commands/security/acl_commands.h"
#include "proto/mirror_selection.h"

enum { NAMES_PER_COMMAND = 100, FOREIGN_SHOWN_MAX = 3 };

typedef ARRAY_OF(struct acl_binding) binding_list;

struct acl_comparer {
    struct comparer *c;
    json_t *wanted, *previous, *live; /* sets of bindings */
    json_t *principals;               /* that the files name, or whose owned ACLs they lack */
    json_t *skipped;   /* from each mirror to the number of wanted ACLs that it decides */
    binding_list read; /* of the latest command line */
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

static bool is_missing(struct acl_comparer *a, const struct acl_binding *acl)
{
    const char *mirror = live_cluster_mirror_of_acl(a->c->in->live, acl), *key = key_of(a, acl);
    if (table_has(a->wanted, key)) return false;
    json_object_set_new_nocheck(a->wanted, key, json_null());
    if (mirror != NULL)
        json_object_set_new_nocheck(a->skipped, mirror,
                                    json_integer(tree_number(a->skipped, mirror) + 1));
    return mirror == NULL && a->c->in->live->unlisted[DECLARED_ACL] == NULL &&
           !table_has(a->live, key);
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
        if (is_missing(a, &a->read.at[i])) a->read.at[missing_n++] = a->read.at[i];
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

static void add_previous(struct acl_comparer *a, const struct declaration *d)
{
    a->read.n = 0;
    for (size_t part = 0, parts_n = count_commands(d); part < parts_n; part++) {
        struct draft line = command_of(a, d, part, parts_n);
        comparer_read(a->c, &line, NO_PLACE, read_bindings, a);
    }
    for (size_t i = 0; i < a->read.n; i++)
        json_object_set_new_nocheck(a->previous, key_of(a, &a->read.at[i]), json_null());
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
    if (is_prefix || acl->resource_type == ACL_RESOURCE_TRANSACTIONAL_ID) return false;
    const char *name = text_of(a, acl->resource_name);
    return is_part ||
           declarations_find(files, is_group ? DECLARED_GROUP : DECLARED_TOPIC, name) != NULL ||
           (!is_group && declarations_find(files, DECLARED_QUEUE, name) != NULL);
}

/* Why this caller must not remove the ACL, or NULL. */
static const char *protection_of(struct acl_comparer *a, const struct acl_binding *acl,
                                 bool was_declared)
{
    const char *caller = a->c->in->live->caller;
    if (caller != NULL) return slice_equal_text(acl->principal, caller) ? "it names you" : NULL;
    bool is_vital = acl->resource_type == ACL_RESOURCE_CLUSTER &&
                    acl->permission == ACL_PERMISSION_ALLOW &&
                    (acl->operation == ACL_OP_ALL || acl->operation == ACL_OP_ALTER);
    return is_vital && !was_declared ? "it may name you, and only the server can tell" : NULL;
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
            draft_to_extra(&line, NO_PLACE, NULL);
            continue;
        }
        bool denies = acls->at[i].permission == ACL_PERMISSION_DENY;
        struct plan_step *step =
            draft_to_step(&line, NULL, denies ? PHASE_REMOVE_DENIES : PHASE_REMOVE_ALLOWS,
                          STEP_REMOVES);
        step->items_n = taken_n;
        step->is_accepted = true;
    }
}

/* The files may have dropped an Allow on a resource that they do not own, so the plan names those of
 * their principals. Such an ACL may be another team's, so no option removes it. */
static void list_foreign(struct acl_comparer *a, binding_list *allows)
{
    sort_bindings(allows);
    for (size_t first = 0, end = 0; first < allows->n; first = end) {
        const char *principal = text_of(a, allows->at[first].principal);
        while (end < allows->n && slice_equal_text(allows->at[end].principal, principal)) end++;
        if (!table_has(a->principals, principal)) continue;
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

static void remove_extras(struct acl_comparer *a)
{
    const struct live_cluster *live = a->c->in->live;
    binding_list removed = { 0 }, listed = { 0 }, foreign = { 0 };
    for (size_t i = 0; i < live->acls.n; i++) {
        const struct acl_binding *acl = &live->acls.at[i];
        const char *key = key_of(a, acl);
        if (table_has(a->wanted, key) || live_cluster_mirror_of_acl(live, acl) != NULL) continue;
        bool was_declared = table_has(a->previous, key);
        if (!was_declared && !owns_resource(a, acl)) {
            if (acl->permission == ACL_PERMISSION_ALLOW) ARRAY_APPEND(&foreign, *acl);
            continue;
        }
        const char *protection = protection_of(a, acl, was_declared);
        if (protection != NULL) {
            char rule[ACL_BINDING_TEXT_SIZE];
            acl_binding_text(acl, rule);
            plan_remark(a->c->plan, REMARK_EXTRA, NO_PLACE,
                        "'%s' is in no file, and stays because %s", rule, protection);
            continue;
        }
        table_put(a->principals, text_of(a, acl->principal), "");
        binding_list *to = was_declared || a->c->in->prunes ? &removed : &listed;
        ARRAY_APPEND(to, *acl);
    }
    add_deletions(a, &removed, true);
    add_deletions(a, &listed, false);
    list_foreign(a, &foreign);
    ARRAY_FREE(&removed);
    ARRAY_FREE(&listed);
    ARRAY_FREE(&foreign);
}

static void remark_on_all(struct acl_comparer *a)
{
    const struct compare_input *in = a->c->in;
    const char *mirror, *unlisted = in->live->unlisted[DECLARED_ACL];
    json_t *count;
    json_object_foreach(a->skipped, mirror, count)
        plan_remark(a->c->plan, REMARK_SKIPPED, NO_PLACE, "%lld ACL%s left to mirror %s",
                    json_integer_value(count), json_integer_value(count) == 1 ? " is" : "s are",
                    mirror);
    if (unlisted != NULL &&
        (json_object_size(a->wanted) + json_object_size(a->previous) > 0 || in->prunes))
        plan_remark(a->c->plan, REMARK_UNKNOWN, NO_PLACE, "the ACLs are unknown: %s", unlisted);
}

void compare_acls(struct comparer *c)
{
    const struct declarations *files = c->in->files;
    struct acl_comparer a = { .c = c,
                              .wanted = json_object(),
                              .previous = json_object(),
                              .live = json_object(),
                              .principals = json_object(),
                              .skipped = json_object() };
    for (size_t i = 0; i < c->in->live->acls.n; i++)
        json_object_set_new_nocheck(a.live, key_of(&a, &c->in->live->acls.at[i]), json_null());
    for (size_t i = 0; i < c->in->previous->of[DECLARED_ACL].n; i++)
        add_previous(&a, c->in->previous->of[DECLARED_ACL].at[i]);
    for (size_t i = 0; i < files->of[DECLARED_USER].n; i++)
        table_put(a.principals,
                  plan_printf(c->plan, "User:%s", files->of[DECLARED_USER].at[i]->name), "");
    for (size_t i = 0; i < files->of[DECLARED_ACL].n; i++) {
        const struct declaration *d = files->of[DECLARED_ACL].at[i];
        for (size_t part = 0, parts_n = count_commands(d); part < parts_n; part++)
            if (!add_missing(&a, d, part, parts_n)) break;
    }
    remove_extras(&a);
    remark_on_all(&a);
    json_decref(a.wanted);
    json_decref(a.previous);
    json_decref(a.live);
    json_decref(a.principals);
    json_decref(a.skipped);
    ARRAY_FREE(&a.read);
    text_close(&a.key);
}
