#include "controller/cli/commands/cluster_file/draft.h"

#include "common/base/assert.h"
#include "common/base/text.h"

struct draft draft_new(struct plan *plan, const struct command_group *groups, const char *group,
                       const char *name, const char *argument)
{
    struct draft d = { plan, .command = command_find(command_group_find(groups, group), name) };
    ASSERT(d.command != NULL);
    if (argument != NULL) draft_argument(&d, argument);
    return d;
}

void draft_close(struct draft *d)
{
    ARRAY_FREE(&d->parts);
    ARRAY_FREE(&d->changes);
}

void draft_argument(struct draft *d, const char *text)
{
    ARRAY_APPEND(&d->parts, (struct line_part){ LINE_ARGUMENT, .value = text });
}

void draft_option(struct draft *d, const char *name, const char *value)
{
    ARRAY_APPEND(&d->parts, (struct line_part){ LINE_OPTION, name, value });
}

const struct option *draft_find_option(const struct draft *d, const char *name)
{
    for (const struct option *o = d->command->options; o != NULL && o->name != NULL; o++)
        if (strcmp(o->name, name) == 0) return o;
    return NULL;
}

void draft_setting(struct draft *d, const char *name, const char *value)
{
    const char *text = plan_printf(d->plan, "%s=%s", name, value);
    const struct option *option = draft_find_option(d, "config");
    if (option == NULL) option = draft_find_option(d, "set");
    if (option != NULL)
        draft_option(d, option->name, text);
    else
        draft_argument(d, text);
}

bool draft_declared_option(struct draft *d, const struct declared_value *option)
{
    const struct option *o = draft_find_option(d, option->key);
    if (o == NULL) return false;
    if (o->kind != OPTION_FLAG)
        draft_option(d, o->name, option->text);
    else if (strcmp(option->text, "true") == 0)
        draft_option(d, o->name, NULL);
    return true;
}

void draft_declared_options(struct draft *d, const struct declaration *object)
{
    for (size_t i = 0; i < object->options.n; i++) draft_declared_option(d, &object->options.at[i]);
}

void draft_declared_settings(struct draft *d, const struct declaration *object)
{
    for (size_t i = 0; i < object->settings.n; i++)
        draft_setting(d, object->settings.at[i].key, object->settings.at[i].text);
}

/* A line with too many parts has lost some, and still has more than args_parse accepts. */
struct plan_command draft_write(const struct draft *d, struct arena *arena, bool is_shown)
{
    struct command_line *line = malloc(sizeof *line); /* not zeroed, because it is large */
    ASSERT(line != NULL);
    line->arena = arena;
    line->command = d->command;
    line->n = 0;
    line->is_too_long = false;
    for (size_t i = 0; i < d->parts.n; i++) command_line_add(line, d->parts.at[i]);
    struct plan_command written = { d->command, .words = command_line_words(line) };
    if (is_shown) written.text = command_line_text(line) + strlen("flotilla ");
    free(line);
    return written;
}

/* "was 5", or with several changes "retention.ms was 7d, segment.ms was default". */
static const char *former_values(const struct draft *d)
{
    if (d->changes.n == 0) return NULL;
    if (d->changes.n == 1) return plan_printf(d->plan, "was %s", d->changes.at->from);
    struct text text = { 0 };
    for (size_t i = 0; i < d->changes.n; i++)
        text_add(&text, "%s%s was %s", i > 0 ? ", " : "", d->changes.at[i].key,
                 d->changes.at[i].from);
    const char *comment = plan_printf(d->plan, "%s", text.at);
    text_close(&text);
    return comment;
}

struct plan_step *draft_to_step(struct draft *take_d, const struct declaration *object,
                                enum plan_phase phase, enum step_action action)
{
    struct plan *plan = take_d->plan;
    struct plan_step *step =
        plan_add_step(plan, (struct plan_step){ .line = draft_write(take_d, &plan->arena, true),
                                                .action = action,
                                                .phase = phase,
                                                .object = object,
                                                .comment = former_values(take_d),
                                                .items_n = 1 });
    for (size_t i = 0; i < take_d->changes.n; i++)
        ARRAY_APPEND(&step->changes, take_d->changes.at[i]);
    json_t *missing = plan_step_missing_accepts(step);
    step->is_accepted = step->changes.n > 0 && json_array_size(missing) == 0;
    json_decref(missing);
    step->is_blocked = plan_step_has_known_loss(step) && !step->is_accepted;
    for (size_t i = 0; i < step->changes.n; i++)
        if (step->changes.at[i].loss != NULL)
            ARRAY_APPEND(&step->notes,
                         plan_printf(plan, "the queue can lose %s", step->changes.at[i].loss));
    draft_close(take_d);
    return step;
}

void draft_to_extra(struct draft *take_d, struct file_place place, const char *needs)
{
    struct plan *plan = take_d->plan;
    const char *removal = draft_write(take_d, &plan->arena, true).text;
    ARRAY_APPEND(&plan->remarks[REMARK_EXTRA],
                 (struct plan_remark){ plan_printf(plan, "%s  # needs %s", removal,
                                                   needs != NULL ? needs : "--prune"),
                                       place, removal });
    draft_close(take_d);
}
