#include "common/health/problems.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"

enum { REMEDIES_MAX = 6, ARGUMENTS_MAX = 16 };

static void *allocate(struct problems *ps, size_t count, size_t element_bytes)
{
    void *memory = arena_array(ps->arena, count, element_bytes);
    ps->is_incomplete |= memory == NULL;
    return memory;
}

__attribute__((format(printf, 2, 0))) static const char *
format_text(struct problems *ps, const char *format, va_list args)
{
    va_list again;
    va_copy(again, args);
    size_t size = (size_t)vsnprintf(NULL, 0, format, again) + 1;
    va_end(again);
    char *text = allocate(ps, size, 1);
    if (text == NULL) return "";
    vsnprintf(text, size, format, args);
    return text;
}

const char *problems_text(struct problems *ps, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const char *text = format_text(ps, format, args);
    va_end(args);
    return text;
}

const char *problems_copy(struct problems *ps, struct slice text)
{
    return text.n > 0 ? problems_text(ps, "%.*s", (int)text.n, (const char *)text.at) : "";
}

static bool reserve(struct problems *ps)
{
    if (ps->list->n < ps->capacity) return true;
    uint32_t capacity = 2 * ps->list->n + 8;
    struct problem *grown = allocate(ps, capacity, sizeof *grown);
    if (grown == NULL) return false;
    if (ps->list->n > 0) memcpy(grown, ps->list->at, ps->list->n * sizeof *grown);
    ps->list->at = grown;
    ps->capacity = capacity;
    return true;
}

bool problems_add(struct problems *ps, enum problem_code code, const char *object,
                  const char *format, ...)
{
    const struct problem_row *row = problem_row(code);
    if (ps->listed[code] == PROBLEMS_LISTED_PER_CODE) {
        ps->list->at[ps->last[code]].omitted++;
        return false;
    }
    struct remedy *remedies = allocate(ps, REMEDIES_MAX, sizeof *remedies);
    if (remedies == NULL || !reserve(ps)) return false;
    va_list args;
    va_start(args, format);
    ps->list->at[ps->list->n] = (struct problem){
        .code = slice_of_text(row->code),
        .severity = problem_severity_at(code, ps->feature_level),
        .object_kind = slice_of_text(row->object_kind),
        .object = slice_of_text(object),
        .forbids_stop = row->forbids_stop,
        .message = slice_of_text(format_text(ps, format, args)),
        .remedies = { .at = remedies },
    };
    va_end(args);
    ps->listed[code]++;
    ps->last[code] = ps->list->n++;
    return true;
}

static struct remedy *add_remedy(struct problems *ps, const char *action, const char *description)
{
    ASSERT(ps->list->n > 0);
    struct remedy_array *remedies = &ps->list->at[ps->list->n - 1].remedies;
    ASSERT(remedies->n < REMEDIES_MAX);
    struct remedy *r = &remedies->at[remedies->n++];
    remedy_init(r);
    r->action = slice_of_text(action);
    r->description = slice_of_text(description);
    return r;
}

static void add_arguments(struct string_array *to, const char *const *arguments, size_t max)
{
    for (size_t i = 0; i < max && arguments[i] != NULL; i++) {
        ASSERT(to->n < ARGUMENTS_MAX);
        to->at[to->n++] = slice_of_text(arguments[i]);
    }
}

void remedy_run(struct problems *ps, const struct remedy_command *command)
{
    enum {
        OPERANDS = sizeof command->operands / sizeof *command->operands,
        OPTIONS = sizeof command->options / sizeof *command->options,
    };
    struct remedy *r = add_remedy(ps, "run", command->description);
    struct string_array *to = &r->command;
    r->is_lossy = command->is_lossy;
    to->at = allocate(ps, ARGUMENTS_MAX, sizeof *to->at);
    if (to->at == NULL) return;
    size_t group_n = strcspn(command->name, " ");
    to->at[to->n++] = slice_of_text("flotilla");
    to->at[to->n++] = slice_of(command->name, group_n);
    if (command->name[group_n] == ' ') to->at[to->n++] = slice_of_text(command->name + group_n + 1);

    /* A topic may be named like an option. */
    bool needs_separator = false;
    for (size_t i = 0; i < OPERANDS && command->operands[i] != NULL; i++)
        needs_separator |= command->operands[i][0] == '-';
    if (needs_separator) {
        add_arguments(to, command->options, OPTIONS);
        to->at[to->n++] = slice_of_text("--");
    }
    add_arguments(to, command->operands, OPERANDS);
    if (!needs_separator) add_arguments(to, command->options, OPTIONS);
}

void remedy_wait(struct problems *ps)
{
    remedy_run(ps, &(struct remedy_command){ "wait", "cluster status",
                                             .options = { "--wait", "--check" } });
}

const char *remedy_action_name(enum remedy_action action)
{
    static const char *const names[REMEDY_ACTIONS] = {
        [REMEDY_START] = "start",           [REMEDY_STOP] = "stop",
        [REMEDY_FREE_SPACE] = "free_space", [REMEDY_RECONFIGURE] = "reconfigure",
        [REMEDY_REPAIR] = "repair",
    };
    ASSERT(action < REMEDY_ACTIONS);
    return names[action];
}

void remedy_act(struct problems *ps, enum remedy_action action, struct remedy_node node,
                const char *format, ...)
{
    va_list args;
    va_start(args, format);
    struct remedy *r = add_remedy(ps, remedy_action_name(action), format_text(ps, format, args));
    va_end(args);
    r->node_role = slice_of_text(node.role);
    r->node_id = node.id;
}

const struct problem *problems_worst(const struct problem_array *list)
{
    const struct problem *worst = NULL;
    for (uint32_t i = 0; i < list->n; i++)
        if (list->at[i].severity > (worst != NULL ? worst->severity : PROBLEM_SEVERITY_WARNING))
            worst = &list->at[i];
    return worst;
}

bool problems_forbid_stop(const struct problem_array *list)
{
    for (uint32_t i = 0; i < list->n; i++)
        if (list->at[i].forbids_stop) return true;
    return false;
}

size_t problems_count(const struct problem_array *list, struct slice code)
{
    size_t n = 0;
    for (uint32_t i = 0; i < list->n; i++)
        if (slice_equal(list->at[i].code, code)) n += 1 + (size_t)list->at[i].omitted;
    return n;
}
