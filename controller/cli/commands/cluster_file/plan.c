#include "controller/cli/commands/cluster_file/plan.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/config/quantity.h"

void plan_init(struct plan *plan)
{
    *plan = (struct plan){ .created = json_object(), .uncreated = json_object() };
    arena_init(&plan->arena, SIZE_MAX / 2);
}

void plan_close(struct plan *plan)
{
    for (size_t i = 0; i < plan->steps.n; i++) {
        ARRAY_FREE(&plan->steps.at[i].changes);
        ARRAY_FREE(&plan->steps.at[i].notes);
    }
    ARRAY_FREE(&plan->steps);
    for (size_t kind = 0; kind < REMARK_KINDS_N; kind++) ARRAY_FREE(&plan->remarks[kind]);
    json_decref(plan->created);
    json_decref(plan->uncreated);
    arena_close(&plan->arena);
}

__attribute__((format(printf, 2, 0))) static const char *
format_text(struct plan *plan, const char *format, va_list list)
{
    char *text = NULL;
    int n = vasprintf(&text, format, list);
    ASSERT(n >= 0);
    const char *copy = arena_text(&plan->arena, slice_of(text, (size_t)n));
    ASSERT(copy != NULL);
    free(text);
    return copy;
}

const char *plan_printf(struct plan *plan, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    const char *text = format_text(plan, format, list);
    va_end(list);
    return text;
}

void plan_remark(struct plan *plan, enum remark_kind kind, struct file_place place,
                 const char *format, ...)
{
    va_list list;
    va_start(list, format);
    const char *text = format_text(plan, format, list);
    va_end(list);
    ARRAY_APPEND(&plan->remarks[kind], (struct plan_remark){ .text = text, .place = place });
}

struct plan_step *plan_add_step(struct plan *plan, struct plan_step step)
{
    step.sequence = plan->steps.n;
    ARRAY_APPEND(&plan->steps, step);
    return &plan->steps.at[step.sequence];
}

static int order_steps(const void *left, const void *right)
{
    const struct plan_step *a = left, *b = right;
    if (a->phase != b->phase) return a->phase < b->phase ? -1 : 1;
    return (a->sequence > b->sequence) - (a->sequence < b->sequence);
}

void plan_sort(struct plan *plan)
{
    if (plan->steps.n > 0)
        qsort(plan->steps.at, plan->steps.n, sizeof *plan->steps.at, order_steps);
}

bool plan_step_has_known_loss(const struct plan_step *step)
{
    for (size_t i = 0; i < step->changes.n; i++)
        if (step->changes.at[i].loss != NULL) return true;
    return false;
}

size_t plan_count_blocked(const struct plan *plan)
{
    size_t n = 0;
    for (size_t i = 0; i < plan->steps.n; i++) n += plan->steps.at[i].is_blocked;
    return n;
}

/* ---- accept ---- */

static bool is_same_value(const char *key, struct slice written, const char *value)
{
    enum quantity_kind kind =
        slice_has_suffix(slice_of_text(key), ".bytes") ? QUANTITY_BYTES : QUANTITY_DURATION_MS;
    int64_t a = 0, b = 0;
    const char *why = NULL;
    written = slice_trim(written);
    return slice_equal_text(written, value) ||
           (quantity_parse(kind, written, &a, &why) &&
            quantity_parse(kind, slice_of_text(value), &b, &why) && a == b);
}

/* An entry has the form "KEY FROM to TO". */
static bool names_change(const char *entry, const struct plan_change *change)
{
    size_t key_bytes = strlen(change->key);
    if (strncmp(entry, change->key, key_bytes) != 0 || entry[key_bytes] != ' ') return false;
    const char *from = entry + key_bytes;
    /* A filter can contain that word too. */
    for (const char *to = from; (to = strstr(to, " to ")) != NULL; to++)
        if (is_same_value(change->key, slice_of(from, (size_t)(to - from)), change->from) &&
            is_same_value(change->key, slice_of_text(to + strlen(" to ")), change->to))
            return true;
    return false;
}

bool plan_change_is_accepted(const struct declaration *object, const struct plan_change *change)
{
    for (size_t i = 0; object != NULL && i < object->accepted.n; i++)
        if (names_change(object->accepted.at[i].text, change)) return true;
    return false;
}

/* If a command asks although no change is known to lose anything, each of them needs an entry. */
json_t *plan_step_missing_accepts(const struct plan_step *step)
{
    json_t *missing = json_array();
    bool knows_losses = false;
    for (size_t i = 0; i < step->changes.n; i++) knows_losses |= step->changes.at[i].may_lose;
    for (size_t i = 0; i < step->changes.n; i++) {
        const struct plan_change *change = &step->changes.at[i];
        if ((knows_losses && !change->may_lose) || plan_change_is_accepted(step->object, change))
            continue;
        json_t *entry = json_sprintf("%s %s to %s", change->key, change->from, change->to);
        json_array_append_new(missing, entry != NULL ? entry : json_string("(not UTF-8)"));
    }
    return missing;
}

static const char *entry_key(struct plan *plan, const struct declared_value *entry)
{
    return plan_printf(plan, "%p", (const void *)entry);
}

static const char *place_key(struct plan *plan, struct file_place place)
{
    return plan_printf(plan, "%s:%u", place.file, place.line);
}

/* Has a key for each entry that a step uses, and for each place with a remark. The object in such a
 * place may still need its entries, because it is skipped, unknown or waits for --prune. */
static json_t *pending_accepts(struct plan *plan)
{
    json_t *keys = json_object();
    for (size_t s = 0; s < plan->steps.n; s++) {
        const struct plan_step *step = &plan->steps.at[s];
        for (size_t i = 0; step->object != NULL && i < step->object->accepted.n; i++)
            for (size_t j = 0; j < step->changes.n; j++) {
                const struct declared_value *entry = &step->object->accepted.at[i];
                if (names_change(entry->text, &step->changes.at[j]))
                    json_object_set_new_nocheck(keys, entry_key(plan, entry), json_null());
            }
    }
    for (size_t kind = 0; kind < REMARK_KINDS_N; kind++)
        for (size_t i = 0; i < plan->remarks[kind].n; i++) {
            struct file_place place = plan->remarks[kind].at[i].place;
            if (place.file != NULL)
                json_object_set_new_nocheck(keys, place_key(plan, place), json_null());
        }
    return keys;
}

void plan_list_spent_accepts(struct plan *plan, const struct declarations *files)
{
    json_t *pending = pending_accepts(plan);
    for (size_t kind = 0; kind < DECLARED_KINDS_N; kind++)
        for (size_t i = 0; i < files->of[kind].n; i++) {
            const struct declaration *d = files->of[kind].at[i];
            for (size_t j = 0; j < d->accepted.n; j++) {
                const struct declared_value *entry = &d->accepted.at[j];
                if (json_object_get(pending, entry_key(plan, entry)) != NULL ||
                    json_object_get(pending, place_key(plan, d->place)) != NULL)
                    continue;
                plan_remark(plan, REMARK_EXTRA, entry->place,
                            "%s: no step needs accept: [%s]. Remove it once every cluster has "
                            "the change, or it approves that loss again.",
                            place_key(plan, entry->place), entry->text);
            }
        }
    json_decref(pending);
}
