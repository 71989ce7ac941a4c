#include "common/health/problems.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"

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
    /* One longer string would keep the whole status from being encoded. */
    text[utf8_shorten(slice_of(text, size - 1), INT16_MAX).n] = '\0';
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

static bool is_full(const struct problems *ps, enum problem_code code)
{
    return ps->listed[code] ==
           (problem_row(code)->is_finding ? FINDINGS_LISTED_PER_CODE : PROBLEMS_LISTED_PER_CODE);
}

bool problems_omit(struct problems *ps, enum problem_code code)
{
    if (!is_full(ps, code)) return false;
    ps->list->at[ps->last[code]].omitted++;
    return true;
}

bool problems_is_more_urgent(const struct wait_facts *a, const struct wait_facts *b)
{
    if (a == NULL || b == NULL) return false;
    return a->waited_ms != b->waited_ms ? a->waited_ms > b->waited_ms
                                        : a->missed_records > b->missed_records;
}

static int64_t began_ms(const struct wait_facts *w)
{
    if (w == NULL) return -1;
    return w->since_ms + (w->limit_ms > 0 && w->waited_ms > w->limit_ms ? w->limit_ms : 0);
}

bool problems_is_among_newest(const struct wait_facts *const *waits, size_t n, size_t index,
                              size_t count)
{
    int64_t own_ms = began_ms(waits[index]);
    size_t newer = 0;
    for (size_t i = 0; i < n; i++)
        newer += began_ms(waits[i]) > own_ms || (began_ms(waits[i]) == own_ms && i < index);
    return own_ms > 0 && newer < count;
}

bool problems_omit_least_urgent(struct problems *ps, enum problem_code code,
                                const struct wait_facts *wait)
{
    struct problem *at = ps->list->at;
    if (!is_full(ps, code)) return false;
    const struct wait_facts *waits[FINDINGS_LISTED_PER_CODE + 1] = { wait };
    uint32_t places[FINDINGS_LISTED_PER_CODE + 1] = { ps->list->n }, n = 1;
    for (uint32_t i = 0; i < ps->list->n && n <= FINDINGS_LISTED_PER_CODE; i++) {
        if (!slice_equal_text(at[i].code, problem_row(code)->code)) continue;
        places[n] = i;
        waits[n++] = at[i].wait;
    }
    uint32_t chosen = n;
    for (uint32_t i = 0; i < n; i++)
        if ((chosen == n || problems_is_more_urgent(waits[chosen], waits[i])) &&
            !problems_is_among_newest(waits, n, i, FINDINGS_LISTED_PER_CODE / 2))
            chosen = i;
    ASSERT(chosen < n);
    if (chosen == 0) return problems_omit(ps, code);

    uint32_t least = places[chosen];
    uint32_t omitted = at[least].omitted + 1;
    memmove(at + least, at + least + 1, (--ps->list->n - least) * sizeof *at);
    ps->listed[code]--;
    for (uint32_t i = 0; i < ps->list->n; i++) ps->last[problem_code_of(at[i].code)] = i;
    at[ps->last[code]].omitted += omitted;
    return false;
}

bool problems_add(struct problems *ps, enum problem_code code, const char *object,
                  const char *format, ...)
{
    const struct problem_row *row = problem_row(code);
    if (problems_omit(ps, code)) return false;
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
    if (row->is_finding && strcmp(row->object_kind, "group") == 0) problems_set_group(ps, object);
    return true;
}

void problems_set_topic(struct problems *ps, const char *topic)
{
    ASSERT(ps->list->n > 0);
    ps->list->at[ps->list->n - 1].topic = slice_of_text(topic);
}

void problems_set_group(struct problems *ps, const char *group)
{
    ASSERT(ps->list->n > 0);
    ps->list->at[ps->list->n - 1].group = slice_of_text(group);
}

static bool is_listed(const struct problem_array *list, const struct problem *p)
{
    for (uint32_t i = 0; i < list->n; i++)
        if (slice_equal(list->at[i].code, p->code) && slice_equal(list->at[i].object, p->object) &&
            slice_equal(list->at[i].topic, p->topic) && slice_equal(list->at[i].group, p->group))
            return true;
    return false;
}

static void *duplicate(struct problems *ps, const void *from, size_t count, size_t element_bytes)
{
    void *to = allocate(ps, count + 1, element_bytes);
    if (to != NULL && count > 0) memcpy(to, from, count * element_bytes);
    return to;
}

static void own_text(struct problems *ps, struct slice *text)
{
    if (text->at != NULL) text->at = duplicate(ps, text->at, text->n, 1);
}

static void own_remedy(struct problems *ps, struct remedy *r)
{
    own_text(ps, &r->action);
    own_text(ps, &r->description);
    own_text(ps, &r->node_role);
    r->command.at = duplicate(ps, r->command.at, r->command.n, sizeof *r->command.at);
    for (uint32_t i = 0; r->command.at != NULL && i < r->command.n; i++)
        own_text(ps, &r->command.at[i]);
}

void problems_merge(struct problems *ps, const struct problem *finding)
{
    enum problem_code code = problem_code_of(finding->code);
    if (code == PROBLEM_CODES || !problem_row(code)->is_finding) return;
    if (is_listed(ps->list, finding) || problems_omit_least_urgent(ps, code, finding->wait)) {
        ps->list->at[ps->last[code]].omitted += finding->omitted;
        return;
    }
    struct problem p = *finding;
    struct slice *texts[] = { &p.code, &p.object_kind, &p.object, &p.message, &p.topic, &p.group };
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) own_text(ps, texts[i]);
    if (p.brief != NULL) p.brief = duplicate(ps, p.brief, 1, sizeof *p.brief);
    if (p.brief != NULL) {
        struct slice *parts[] = { &p.brief->impact, &p.brief->cause, &p.brief->principal,
                                  &p.brief->address, &p.brief->client_id };
        for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) own_text(ps, parts[i]);
    }
    if (p.wait != NULL) p.wait = duplicate(ps, p.wait, 1, sizeof *p.wait);
    if (p.wait != NULL) own_text(ps, &p.wait->transactional_id);
    p.remedies.at = duplicate(ps, p.remedies.at, p.remedies.n, sizeof *p.remedies.at);
    for (uint32_t i = 0; p.remedies.at != NULL && i < p.remedies.n; i++)
        own_remedy(ps, &p.remedies.at[i]);
    if (ps->is_incomplete || !reserve(ps)) return;
    ps->list->at[ps->list->n] = p;
    ps->listed[code]++;
    ps->last[code] = ps->list->n++;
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
