#include "controller/cli/commands/cluster_file/plan_view.h"

#include "common/base/text.h"
#include "controller/cli/format/escape.h"
#include "controller/cli/format/show.h"

static const struct {
    char sign;
    const char *key, *singular, *plural; /* the last two only if the summary counts it */
} remark_forms[REMARK_KINDS_N] = {
    [REMARK_ERROR] = { '\0', "errors", "error", "errors" },
    [REMARK_MISMATCH] = { 'x', "mismatches", "mismatch", "mismatches" },
    [REMARK_UNKNOWN] = { 'x', "unknowns", "unknown", "unknown" },
    [REMARK_SKIPPED] = { '=', "skipped", "skipped", "skipped" },
    [REMARK_EXTRA] = { '?', "extras", NULL, NULL },
};

/* ---- text ---- */

/* A name or a value must not begin a line that looks like a step. */
static void put_escaped(struct text *t, const char *words)
{
    char *escaped = escape_line(slice_of_text(words));
    text_put(t, escaped);
    free(escaped);
}

static void put_line(struct text *t, const char *prefix, const char *words)
{
    text_put(t, prefix);
    put_escaped(t, words);
    text_put(t, "\n");
}

/* As an item of a YAML list in brackets. */
static void put_entry(struct text *t, const char *entry)
{
    const char *quote = strpbrk(entry, ",[]{}#:'") != NULL ? "'" : "";
    char *escaped = escape_line(slice_of_text(entry));
    text_put(t, quote);
    for (const char *c = escaped; *c != '\0'; c++) text_add(t, "%c%s", *c, *c == '\'' ? "'" : "");
    text_put(t, quote);
    free(escaped);
}

static void put_accept(struct text *t, const struct plan_step *step)
{
    json_t *missing = plan_step_missing_accepts(step);
    if (step->object != NULL && json_array_size(missing) > 0) {
        text_add(t, "    to allow that, add to the %s: accept: [",
                 declaration_noun(step->object->kind));
        for (size_t i = 0; i < json_array_size(missing); i++) {
            const char *entry = json_string_value(json_array_get(missing, i));
            text_put(t, i > 0 ? ", " : "");
            put_entry(t, entry);
        }
        text_put(t, "]\n");
    }
    json_decref(missing);
}

static void put_step(struct text *t, const struct plan_step *step)
{
    text_add(t, "%c %s", step->is_blocked ? '!' : (char)step->action, step->line.text);
    put_line(t, step->comment != NULL ? "  # " : "", step->comment != NULL ? step->comment : "");
    for (size_t i = 0; i < step->notes.n; i++) put_line(t, "    ", step->notes.at[i]);
    if (step->is_blocked) put_accept(t, step);
}

static void put_summary(struct text *t, const struct plan *plan)
{
    size_t blocked_n = plan_count_blocked(plan);
    if (plan->steps.n == 0)
        text_put(t, "No steps");
    else
        text_add(t, "%zu step%s", plan->steps.n, plan->steps.n == 1 ? "" : "s");
    if (blocked_n > 0) text_add(t, ", %zu blocked", blocked_n);
    for (size_t kind = 0; kind < REMARK_KINDS_N; kind++) {
        size_t n = plan->remarks[kind].n;
        if (n > 0 && remark_forms[kind].singular != NULL)
            text_add(t, ", %zu %s", n,
                     n == 1 ? remark_forms[kind].singular : remark_forms[kind].plural);
    }
    text_put(t, ".");
    if (plan->unchecked_n > 0)
        text_add(t, " You may not run %zu of them, so the cluster has not checked %s.",
                 plan->unchecked_n, plan->unchecked_n == 1 ? "it" : "those");
    text_put(t, plan->leaves_passwords ? " Passwords are not compared.\n" : "\n");
}

char *plan_view_text(const struct plan *plan)
{
    struct text t = { 0 };
    for (size_t i = 0; i < plan->steps.n; i++) put_step(&t, &plan->steps.at[i]);
    for (size_t kind = REMARK_MISMATCH; kind < REMARK_KINDS_N; kind++)
        for (size_t i = 0; i < plan->remarks[kind].n; i++)
            put_line(&t, (char[]){ remark_forms[kind].sign, ' ', '\0' },
                     plan->remarks[kind].at[i].text);
    put_summary(&t, plan);
    return text_take(&t);
}

char *plan_view_remaining(const struct plan *plan)
{
    struct text t = { 0 };
    for (size_t i = 0; i < plan->steps.n; i++)
        if (!plan->steps.at[i].is_done) put_step(&t, &plan->steps.at[i]);
    return text_take(&t);
}

/* ---- JSON ---- */

static json_t *text_value(const char *text)
{
    return show_text(slice_of_text(text));
}

static json_t *with_place(json_t *take_row, struct file_place place)
{
    tree_put(take_row, "file", text_value(place.file));
    tree_put(take_row, "line", show_positive(place.line));
    return take_row;
}

static json_t *step_tree(const struct plan_step *step)
{
    json_t *arguments = json_array(), *notes = json_array();
    for (int i = 1; i < step->line.words.n; i++)
        json_array_append_new(arguments, text_value(step->line.words.at[i]));
    for (size_t i = 0; i < step->notes.n; i++)
        json_array_append_new(notes, text_value(step->notes.at[i]));
    const char *action = step->action == STEP_CREATES   ? "create"
                         : step->action == STEP_CHANGES ? "change"
                                                        : "remove";
    json_t *row =
        json_pack("{s:s, s:o, s:o, s:o, s:o, s:b, s:o, s:b}", "action", action, "command",
                  text_value(step->line.text), "arguments", arguments, "comment",
                  text_value(step->comment), "notes", notes, "is_blocked", step->is_blocked,
                  "accept", step->is_blocked ? plan_step_missing_accepts(step) : json_array(),
                  "is_done", step->is_done);
    return with_place(row, step->object != NULL ? step->object->place : (struct file_place){ 0 });
}

json_t *plan_view_tree(const struct plan *plan)
{
    json_t *steps = json_array(), *tree = json_pack("{s:o}", "steps", steps);
    for (size_t i = 0; i < plan->steps.n; i++)
        json_array_append_new(steps, step_tree(&plan->steps.at[i]));
    for (size_t kind = 0; kind < REMARK_KINDS_N; kind++) {
        json_t *rows = json_array();
        for (size_t i = 0; i < plan->remarks[kind].n; i++) {
            const struct plan_remark *remark = &plan->remarks[kind].at[i];
            json_t *row = json_pack("{s:o}", "text", text_value(remark->text));
            if (kind == REMARK_EXTRA) tree_put(row, "removal", text_value(remark->removal));
            json_array_append_new(rows, with_place(row, remark->place));
        }
        tree_put(tree, remark_forms[kind].key, rows);
    }
    tree_put_number(tree, "unchecked_steps", plan->unchecked_n);
    return tree;
}
