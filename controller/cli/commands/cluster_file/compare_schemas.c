/* Compares subjects. Only the registry can tell whether two texts are the same schema, so its verdicts
 * are an input of the comparison. */
#include "common/base/text.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"
#include "controller/cli/commands/schema/schema_request.h"

enum { REFERENCE_DEPTH_MAX = 100 };

static struct draft submission_of(struct plan *plan, const struct command_group *groups,
                                  const char *command, const struct declaration *d)
{
    struct draft line =
        draft_new(plan, groups, "schema", command, declared_text(&d->options, "file", NULL));
    draft_option(&line, "subject", d->name);
    draft_declared_options(&line, d);
    return line;
}

struct plan_command compare_schema_check(const struct command_group *groups,
                                         const struct declaration *schema, struct plan *plan)
{
    struct draft line = submission_of(plan, groups, "check", schema);
    draft_option(&line, "allow-new", NULL);
    struct plan_command written = draft_write(&line, &plan->arena, false);
    draft_close(&line);
    return written;
}

/* ---- settings ---- */

static bool is_writable(const char *mode)
{
    return mode == NULL || strcmp(mode, "READWRITE") == 0;
}

static bool is_setting(const struct draft *line, const char *key)
{
    const struct option *o = draft_find_option(line, key);
    return o != NULL && o->kind != OPTION_FLAG;
}

static void set_option(struct draft *line, const struct declared_value *option, const char *has)
{
    draft_declared_option(line, option);
    ARRAY_APPEND(&line->changes, (struct plan_change){ option->key, has != NULL ? has : "default",
                                                       .to = option->text });
}

/* The command can remove settings only all at once. Returns whether the step does that. */
static bool reset_extras(struct edits *e, const declared_values *has)
{
    const struct declaration *previous = comparer_previous(e->c, e->object);
    struct draft *to = &e->change;
    size_t extras_n = 0;
    for (size_t i = 0; i < has->n; i++) {
        const char *key = has->at[i].key;
        if (declared_find(&e->object->options, key) != NULL) continue;
        if (edits_removal(e, previous != NULL && declared_find(&previous->options, key) != NULL) ==
            &e->extra)
            to = &e->extra;
        extras_n++;
    }
    if (extras_n == 0) return false;
    draft_option(to, "reset", NULL);
    for (size_t i = 0; i < has->n; i++) {
        const struct declared_value *kept = declared_find(&e->object->options, has->at[i].key);
        if (kept == NULL && to == &e->extra && previous != NULL &&
            declared_find(&previous->options, has->at[i].key) != NULL)
            comparer_note_dropped(e->c, e->object, has->at[i].key,
                                  "its removal also resets settings that are in no file. Declare "
                                  "those, or use --prune");
        if (kept == NULL)
            ARRAY_APPEND(&to->changes,
                         (struct plan_change){ has->at[i].key, has->at[i].text, .to = "default" });
        else if (to == &e->extra)
            draft_declared_option(to, kept);
    }
    return to == &e->change;
}

struct subject_settings {
    bool are_changed;                  /* by a step before the registration */
    const char *mode;                  /* at the registration; NULL if the subject sets none */
    const struct declared_value *lock; /* the mode to set after it, or NULL */
};

static struct subject_settings configure(struct comparer *c, const struct declaration *d,
                                         const declared_values *has)
{
    struct edits e = edits_begin(c, d, "schema");
    bool resets = reset_extras(&e, has);
    struct subject_settings s = { .mode = resets ? NULL : declared_text(has, "mode", NULL) };
    for (size_t i = 0; i < d->options.n; i++) {
        const struct declared_value *option = &d->options.at[i];
        const char *present = declared_text(has, option->key, NULL);
        bool is_mode = strcmp(option->key, "mode") == 0;
        if (!is_setting(&e.change, option->key) ||
            (!resets && present != NULL && strcmp(present, option->text) == 0))
            continue;
        if (is_mode && !is_writable(option->text)) {
            s.lock = option;
            continue;
        }
        if (is_mode) s.mode = option->text;
        set_option(&e.change, option, present);
    }
    s.are_changed = edits_end(&e, PHASE_SCHEMAS) != NULL;
    if (s.are_changed && slice_has_prefix(slice_of_text(s.mode), "READONLY"))
        plan_remark(c->plan, REMARK_ERROR, d->place,
                    "subject %s is read-only, so its settings change only with mode: READWRITE",
                    d->name);
    return s;
}

static void lock_subject(struct comparer *c, const struct declaration *d,
                         const struct subject_settings *s)
{
    struct draft line = comparer_draft(c, "schema", "config", d->name);
    set_option(&line, s->lock, s->mode);
    if (declared_find(&d->options, "force") != NULL) draft_option(&line, "force", NULL);
    draft_to_step(&line, d, PHASE_SCHEMAS, STEP_CHANGES);
}

/* ---- versions ---- */

static void refuse(struct comparer *c, const struct declaration *d, const char *verdict,
                   const json_t *problems)
{
    const struct declared_value *file = declared_find(&d->options, "file");
    struct text text = { 0 };
    text_add(&text, "%s %s subject %s", file->text, verdict, d->name);
    for (size_t i = 0; i < json_array_size(problems); i++)
        text_add(&text, "%s %s", i == 0 ? ":" : ";",
                 json_string_value(json_array_get(problems, i)));
    plan_remark(c->plan, REMARK_ERROR, file->place, "%s", text.at);
    text_close(&text);
}

static bool has_verdict(struct comparer *c, const struct declaration *d, const json_t *check)
{
    const char *failure = check != NULL ? tree_text(check, "failure") : "it was not checked";
    if (failure != NULL && json_is_true(json_object_get(check, "is_mistake")))
        plan_remark(c->plan, REMARK_ERROR, declared_find(&d->options, "file")->place, "%s",
                    failure);
    else if (failure != NULL)
        plan_remark(c->plan, REMARK_UNKNOWN, d->place, "schema %s is unknown: %s", d->name,
                    failure);
    return failure == NULL;
}

/* `has_new_reference`: the verdict was given without a version that an earlier step registers.
 * Returns whether there is a step. */
static bool register_schema(struct comparer *c, const struct declaration *d,
                            const struct subject_settings *s, bool has_new_reference)
{
    const json_t *check = json_object_get(c->in->schema_checks, d->name);
    if (!has_verdict(c, d, check)) return false;
    struct slice result = slice_of_text(tree_text(check, "result"));
    json_int_t version = tree_number(check, "version");
    json_int_t latest =
        tree_number(json_object_get(c->in->live->latest_schemas, d->name), "version");
    if (version > 0 && !has_new_reference) {
        if (version < latest)
            plan_remark(c->plan, REMARK_MISMATCH, d->place,
                        "schema %s is version %lld in the files, but the latest is %lld, and "
                        "registering it again changes nothing",
                        d->name, version, latest);
        return false;
    }
    if (slice_equal_text(result, "invalid") && !has_new_reference)
        refuse(c, d, "is no valid schema for", json_object_get(check, "problems"));
    else if (slice_equal_text(result, "incompatible") && !has_new_reference && !s->are_changed)
        refuse(c, d, "is incompatible with", json_object_get(check, "problems"));
    else if (!is_writable(s->mode))
        refuse(c, d, "needs the mode READWRITE of", NULL);
    else {
        struct draft line = submission_of(c->plan, c->in->groups, "register", d);
        struct plan_step *step = draft_to_step(&line, d, PHASE_SCHEMAS, STEP_CREATES);
        if (latest > 0) step->comment = plan_printf(c->plan, "after version %lld", latest);
        return true;
    }
    return false;
}

/* `gains` maps each subject that was visited to whether it gets a new version. A subject follows those
 * that it refers to. */
static bool compare_schema(struct comparer *c, const struct declaration *d, json_t *gains,
                           int depth)
{
    if (table_has(gains, d->name)) return json_is_true(json_object_get(gains, d->name));
    json_object_set_new_nocheck(gains, d->name, json_false());
    if (depth == REFERENCE_DEPTH_MAX) {
        plan_remark(c->plan, REMARK_ERROR, d->place, "schema %s: references nest more than %d deep",
                    d->name, REFERENCE_DEPTH_MAX);
        return false;
    }
    bool has_new_reference = false, is_new = false;
    for (size_t i = 0; i < d->options.n; i++) {
        if (strcmp(d->options.at[i].key, "reference") != 0) continue;
        json_t *reference = schema_parse_reference(d->options.at[i].text);
        const char *subject = tree_text(reference, "subject");
        json_int_t version = tree_number(reference, "version");
        const struct declaration *used =
            subject != NULL ? declarations_find(c->in->files, DECLARED_SCHEMA, subject) : NULL;
        if (used != NULL && compare_schema(c, used, gains, depth + 1))
            has_new_reference |=
                version < 0 ||
                version >
                    tree_number(json_object_get(c->in->live->latest_schemas, subject), "version");
        json_decref(reference);
    }
    const char *alias = declared_text(&d->options, "alias", NULL);
    const struct declaration *live,
        *target = alias != NULL ? declarations_find(c->in->files, DECLARED_SCHEMA, alias) : NULL;
    if (target != NULL) compare_schema(c, target, gains, depth + 1);
    if (!comparer_find_live(c, d, &live)) return false;
    struct subject_settings s =
        configure(c, d, live != NULL ? &live->options : &(declared_values){ 0 });
    if (declared_find(&d->options, "file") != NULL)
        is_new = register_schema(c, d, &s, has_new_reference);
    if (s.lock != NULL) lock_subject(c, d, &s);
    json_object_set_new_nocheck(gains, d->name, json_boolean(is_new));
    return is_new;
}

void compare_schemas(struct comparer *c)
{
    json_t *gains = json_object();
    for (size_t i = 0; i < c->in->files->of[DECLARED_SCHEMA].n; i++)
        compare_schema(c, c->in->files->of[DECLARED_SCHEMA].at[i], gains, 0);
    json_decref(gains);
}
