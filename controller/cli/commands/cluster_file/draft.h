/* A command line while the comparison puts it together. Unlike a struct command_line, it is small, so
 * several can grow side by side. Its texts are borrowed, or belong to the plan. Pure. */
#ifndef FLOTILLA_CLI_DRAFT_H
#define FLOTILLA_CLI_DRAFT_H

#include "controller/cli/commands/cluster_file/plan.h"

struct draft {
    struct plan *plan;
    const struct command *command;
    ARRAY_OF(struct line_part) parts;
    ARRAY_OF(struct plan_change) changes;
};

/* `argument` is the first, or NULL. */
struct draft draft_new(struct plan *plan, const struct command_group *groups, const char *group,
                       const char *name, const char *argument);
void draft_close(struct draft *d);

void draft_argument(struct draft *d, const char *text);
/* `value` is NULL for a flag. */
void draft_option(struct draft *d, const char *name, const char *value);
/* --config or --set NAME=VALUE, whichever the command has, or else an argument. */
void draft_setting(struct draft *d, const char *name, const char *value);
/* NULL unless the command has this option itself. Those of all commands are no keys of a file. */
const struct option *draft_find_option(const struct draft *d, const char *name);
/* Adds a declaration's option. Returns false, and adds nothing, if the command lacks it. */
bool draft_declared_option(struct draft *d, const struct declared_value *option);
/* Adds every option of the declaration that the command has. */
void draft_declared_options(struct draft *d, const struct declaration *object);
void draft_declared_settings(struct draft *d, const struct declaration *object);

/* The words are in `arena`, and only with `is_shown` there is a text. */
struct plan_command draft_write(const struct draft *d, struct arena *arena, bool is_shown);
/* These two close the draft. The result is valid until the next step is added. */
struct plan_step *draft_to_step(struct draft *take_d, const struct declaration *object,
                                enum plan_phase phase, enum step_action action);
/* For a removal that is only listed. `needs` is what would make it a step, or NULL for --prune. */
void draft_to_extra(struct draft *take_d, struct file_place place, const char *needs);

#endif
