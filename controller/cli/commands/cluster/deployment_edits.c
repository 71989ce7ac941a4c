#include "controller/cli/commands/cluster/deployment_edits.h"

#include <string.h>

#include "common/base/assert.h"
#include "controller/cli/commands/cluster/deployment_options.h"

struct edit {
    const char *key;
    const struct option_file_entry *entry; /* NULL: the option was removed */
    struct edit *next;
};

/* The file of an earlier node. */
struct edited_file {
    struct deployment_node node;
    const char *host, *path;
    struct option_file options, generated;
    bool has_generated; /* false if a release before 0.8.0 wrote it */
    struct edit *edits; /* those that stay */
    struct edited_file *next;
};

struct deployment_edits {
    struct cli *cli;
    const char *root;
    const struct deployment *d, *earlier;
    const struct option_file *common;
    struct edited_file *files;
};

static bool is_same_kind(const struct deployment_node *a, const struct deployment_node *b)
{
    return a->is_broker == b->is_broker && a->slot == b->slot;
}

static const char *shown(struct cli *cli, const struct option_file_entry *entry)
{
    const char *text = entry != NULL ? "" : "unset";
    for (const struct option_file_value *v = entry != NULL ? entry->values : NULL; v != NULL;
         v = v->next)
        text = arena_printf(&cli->arena, "%s%s%s", text, text[0] != '\0' ? ", " : "", v->text);
    return text[0] != '\0' ? text : "empty";
}

/* ---- finding the edits ---- */

static bool read_file(struct deployment_edits *x, struct deployment_node node, struct err *err)
{
    struct arena *arena = &x->cli->arena;
    const char *host = x->earlier->machines[node.machine].hosts[0];
    const char *path = arena_printf(arena, "%s/%s/%s.yaml", x->root, host, node.name);
    const char *copy =
        arena_printf(arena, "%s/%s/" DEPLOYMENT_GENERATED_FILE, x->root, host, node.name);
    if (env_path_exists(x->cli->opts->env, path) == STATUS_NOT_FOUND) return true;
    struct edited_file *f = arena_alloc(arena, sizeof *f), **end = &x->files;
    ASSERT(f != NULL);
    *f = (struct edited_file){ .node = node, .host = host, .path = path };
    if (!deployment_read_options(x->cli, path, &f->options, err)) return false;
    if (f->options.entries == NULL) return true; /* it was emptied by accident, or to start over */
    while (*end != NULL) end = &(*end)->next;
    *end = f;
    for (const struct option_file_entry *e = f->options.entries; e != NULL; e = e->next) {
        if (deployment_option(&node, e->key) != NULL) continue;
        err_set(err, "%s:%d: %s is not an option of this node", path, e->line, e->key);
        return false;
    }
    f->has_generated = env_path_exists(x->cli->opts->env, copy) == STATUS_OK;
    if (f->has_generated) return deployment_read_options(x->cli, copy, &f->generated, err);
    f->generated = deployment_options(x->earlier, &node, &(struct option_file){ NULL }, arena);
    /* The earlier quorum is unknown, so any other list than today's counts as outdated. */
    deployment_options_set(&f->generated, "controllers", NULL, arena);
    return true;
}

static bool all_files_agree(const struct deployment_edits *x, const struct edited_file *f,
                            const char *key)
{
    for (const struct edited_file *other = x->files; other != NULL; other = other->next)
        if (is_same_kind(&other->node, &f->node) &&
            !deployment_entries_equal(option_file_find(&other->options, key),
                                      option_file_find(&f->options, key)))
            return false;
    return true;
}

static bool is_superseded(const struct deployment_edits *x, const struct edited_file *f,
                          const char *key, const struct option_file_entry *fresh)
{
    bool is_common = option_file_find(x->common, key) != NULL;
    /* Without the flag, these are taken from the edited files themselves. */
    if (!is_common && (strcmp(key, "allow") == 0 || strcmp(key, "rack") == 0))
        return args_has(x->cli->args, key);
    /* Only a value that all files have can be an earlier one of common.yaml. */
    if (is_common && !f->has_generated) return all_files_agree(x, f, key);
    return !deployment_entries_equal(option_file_find(&f->generated, key), fresh);
}

static void note_edit(const struct deployment_edits *x, struct edited_file *f, const char *key,
                      const struct option_file *fresh_options)
{
    const struct option_file_entry *entry = option_file_find(&f->options, key);
    const struct option_file_entry *fresh = option_file_find(fresh_options, key);
    if (deployment_entries_equal(entry, option_file_find(&f->generated, key)) ||
        deployment_entries_equal(entry, fresh))
        return;
    if (is_superseded(x, f, key, fresh)) {
        cli_warn(x->cli,
                 "%s: %s was %s, and becomes %s by " DEPLOYMENT_COMMON_FILE " or the command line",
                 f->path, key, shown(x->cli, entry), shown(x->cli, fresh));
        return;
    }
    struct edit **end = &f->edits;
    while (*end != NULL) end = &(*end)->next;
    *end = arena_alloc(&x->cli->arena, sizeof **end);
    ASSERT(*end != NULL);
    **end = (struct edit){ .key = key, .entry = entry };
}

static void find_edits(const struct deployment_edits *x, struct edited_file *f)
{
    bool is_replaced = strcmp(f->host, x->d->machines[f->node.machine].hosts[0]) != 0;
    struct option_file fresh =
        deployment_options(is_replaced ? x->earlier : x->d, &f->node, x->common, &x->cli->arena);
    for (const struct option_file_entry *e = f->options.entries; e != NULL; e = e->next)
        note_edit(x, f, e->key, &fresh);
    for (const struct option_file_entry *e = f->generated.entries; e != NULL; e = e->next)
        if (option_file_find(&f->options, e->key) == NULL) note_edit(x, f, e->key, &fresh);
}

int deployment_edits_read(struct cli *cli, const char *root, const struct deployment *d,
                          const struct deployment *earlier, const struct option_file *common,
                          struct deployment_edits **out)
{
    struct deployment_edits *x = *out = arena_alloc(&cli->arena, sizeof *x);
    struct err err;
    bool is_valid = true;
    ASSERT(x != NULL && earlier->machines_n <= d->machines_n);
    *x = (struct deployment_edits){ cli, root, d, earlier, common, NULL };
    for (size_t i = 0; is_valid && i < earlier->machines_n; i++) {
        if (i < d->controllers_n) is_valid = read_file(x, deployment_controller(i), &err);
        for (size_t slot = 0; is_valid && slot < d->slots_n; slot++)
            is_valid = read_file(x, deployment_broker(i, slot), &err);
    }
    if (!is_valid)
        return cli_fail(cli, CLI_FAILED, "%s; correct the file, so that its edits can be kept",
                        err.text);
    for (struct edited_file *f = x->files; f != NULL; f = f->next) find_edits(x, f);
    return CLI_DONE;
}

/* ---- new nodes ---- */

static bool is_one_of(const char *key, const char *const *keys)
{
    while (*keys != NULL && strcmp(*keys, key) != 0) keys++;
    return *keys != NULL;
}

/* Gives the entry that an edit of `f` means for another node. False if it fits only its own. */
static bool translate(const struct deployment_edits *x, const struct edited_file *f,
                      const struct edit *edit, const struct deployment_node *to,
                      const struct option_file_entry **out)
{
    static const char *const of_machine[] = { "node_id", "machine", "rack", NULL };
    static const char *const of_slot[] = { "data", "audit_file", "tls.cert", "tls.key", NULL };
    const struct config_option *o = deployment_option(to, edit->key);
    struct config_address address;
    const char *why;
    char text[LIMIT_ADDRESS];
    *out = edit->entry;
    if (is_one_of(o->key, of_machine)) return false;
    if (edit->entry == NULL) return true;
    if (o->type != CONFIG_ADDRESS) return f->node.slot == to->slot || !is_one_of(o->key, of_slot);
    if (!config_address_parse(slice_of_text(edit->entry->values->text), &address, &why))
        return false;
    if (strcmp(address.host, f->host) == 0)
        slice_to_text(slice_of_text(x->d->machines[to->machine].hosts[0]), address.host,
                      sizeof address.host);
    else if (!config_address_is_wildcard(&address) && !config_address_is_loopback(&address))
        return false;
    address.port = (uint16_t)(address.port + (to->slot - f->node.slot) * DEPLOYMENT_SLOT_STEP);
    const char *value = arena_printf(&x->cli->arena, "%s", config_address_text(&address, text));
    *out = deployment_entry_with(edit->entry, value, &x->cli->arena);
    return true;
}

static const struct edit *edit_of(const struct edited_file *f, const char *key)
{
    const struct edit *edit = f->edits;
    while (edit != NULL && strcmp(edit->key, key) != 0) edit = edit->next;
    return edit;
}

/* Whether all files of the kind of `first` have an edit of the option that means the same for `to`. */
static bool find_shared(const struct deployment_edits *x, const struct edited_file *first,
                        const char *key, const struct deployment_node *to,
                        const struct option_file_entry **out)
{
    if (!translate(x, first, edit_of(first, key), to, out)) return false;
    for (const struct edited_file *f = x->files; f != NULL; f = f->next) {
        const struct edit *edit = edit_of(f, key);
        const struct option_file_entry *entry;
        if (is_same_kind(&f->node, &first->node) &&
            (edit == NULL || !translate(x, f, edit, to, &entry) ||
             !deployment_entries_equal(entry, *out)))
            return false;
    }
    return true;
}

static bool is_first_with_edit(const struct deployment_edits *x, const struct edited_file *with,
                               const char *key)
{
    for (const struct edited_file *f = x->files; f != with; f = f->next)
        if (is_same_kind(&f->node, &with->node) && edit_of(f, key) != NULL) return false;
    return true;
}

static void inherit_edits(const struct deployment_edits *x, const struct deployment_node *node,
                          const char *path, struct option_file *options)
{
    struct deployment_node kind = { .is_broker = node->is_broker }; /* for a new slot, the first */
    for (const struct edited_file *f = x->files; f != NULL; f = f->next)
        if (is_same_kind(&f->node, node)) kind = *node;
    for (const struct edited_file *f = x->files; f != NULL; f = f->next) {
        if (!is_same_kind(&f->node, &kind)) continue;
        for (const struct edit *e = f->edits; e != NULL; e = e->next) {
            const struct option_file_entry *entry;
            if (!is_first_with_edit(x, f, e->key)) continue;
            if (find_shared(x, f, e->key, node, &entry))
                deployment_options_set(options, e->key, entry, &x->cli->arena);
            else
                cli_warn(x->cli,
                         "%s does not get the edit of %s in %s; edit it too, or move the option "
                         "to " DEPLOYMENT_COMMON_FILE,
                         path, e->key, f->path);
        }
    }
}

/* ---- the result ---- */

static bool has_all(const struct option_file *a, const struct option_file *b)
{
    for (const struct option_file_entry *e = b->entries; e != NULL; e = e->next)
        if (!deployment_entries_equal(option_file_find(a, e->key), e)) return false;
    return true;
}

struct deployment_node_files deployment_edits_apply(const struct deployment_edits *x,
                                                    const struct deployment_node *node)
{
    struct arena *arena = &x->cli->arena;
    const char *host = x->d->machines[node->machine].hosts[0];
    const char *path = arena_printf(arena, "%s/%s/%s.yaml", x->root, host, node->name);
    struct option_file options = deployment_options(x->d, node, x->common, arena);
    struct deployment_node_files files = { .generated = deployment_options_text(x->d, node,
                                                                                &options, arena) };
    const struct edited_file *own = x->files;
    while (own != NULL && strcmp(own->path, path) != 0) own = own->next;
    if (own == NULL) inherit_edits(x, node, path, &options);
    for (const struct edit *e = own != NULL ? own->edits : NULL; e != NULL; e = e->next)
        deployment_options_set(&options, e->key, e->entry, arena);

    struct err err;
    files.text = deployment_options_text(x->d, node, &options, arena);
    struct config *config = deployment_options_load(node, files.text, &err);
    if (config == NULL) cli_warn(x->cli, "%s needs a further edit: %s", path, err.text);
    config_free(config);
    if (own != NULL && has_all(&options, &own->options) && has_all(&own->options, &options))
        files.text = NULL; /* so that its comments stay */
    return files;
}
