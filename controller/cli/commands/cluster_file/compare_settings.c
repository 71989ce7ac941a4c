/* The meaning of a setting's value, and the steps that follow from differing settings. */
#include <inttypes.h>

#include "common/base/edit_distance.h"
#include "common/base/order.h"
#include "common/base/text.h"
#include "common/config/group.h"
#include "common/config/list.h"
#include "common/config/quantity.h"
#include "common/config/rate_setting.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"
#include "controller/cli/commands/topic/topic_config.h"

/* ---- meanings ---- */

static const struct topic_option *topic_option_of(enum declaration_kind kind, struct slice name)
{
    if (kind == DECLARED_CLUSTER) return topic_option_of_broker(name);
    return kind == DECLARED_TOPIC ? topic_option_find(name) : NULL;
}

static const char *sorted_list(struct plan *plan, const char *stored)
{
    ARRAY_OF(struct slice) items = { 0 };
    struct text text = { 0 };
    for (struct slice list = slice_of_text(stored), item; config_list_next(&list, &item);)
        ARRAY_APPEND(&items, item);
    if (items.n == 0) return "";
    qsort(items.at, items.n, sizeof *items.at, order_slices);
    for (size_t i = 0; i < items.n; i++)
        text_add(&text, "%s%.*s", i > 0 ? "," : "", (int)items.at[i].n,
                 (const char *)items.at[i].at);
    const char *sorted = plan_printf(plan, "%s", text.at);
    text_close(&text);
    ARRAY_FREE(&items);
    return sorted;
}

/* The store keeps a ratio and the order of a list as they were written. */
static const char *meaning_of(struct plan *plan, struct slice name, enum topic_option_type type,
                              const char *stored)
{
    if (type == TOPIC_OPTION_DOUBLE) return plan_printf(plan, "%.15g", strtod(stored, NULL));
    if (type == TOPIC_OPTION_LIST) return sorted_list(plan, stored);
    bool is_duration = slice_has_suffix(name, ".ms");
    bool has_unit = (type == TOPIC_OPTION_INT || type == TOPIC_OPTION_LONG) &&
                    (is_duration || slice_has_suffix(name, ".bytes"));
    int64_t number = has_unit ? strtoll(stored, NULL, 10) : 0;
    if (number <= 0) return plan_printf(plan, "%s", stored);
    char text[32];
    quantity_format(is_duration ? QUANTITY_DURATION : QUANTITY_BYTES, number, text, sizeof text);
    return plan_printf(plan, "%s", text);
}

static const char *nearest_setting(enum declaration_kind kind, const char *name)
{
    enum { NEAR = 3 };
    bool is_of_group = kind == DECLARED_GROUP || kind == DECLARED_QUEUE;
    size_t n = is_of_group ? group_options_count() : topic_options_count_with_staging();
    size_t best_distance = NEAR + 1;
    const char *best = NULL;
    for (size_t i = 0; i < n; i++) {
        const char *candidate = is_of_group                ? group_option(i)->name
                                : kind == DECLARED_CLUSTER ? topic_option(i)->broker_option
                                                           : topic_option(i)->name;
        if (candidate == NULL) continue;
        bool is_part = strstr(candidate, name) != NULL || strstr(name, candidate) != NULL;
        size_t distance = min_u64(edit_distance(name, candidate), is_part ? NEAR : SIZE_MAX);
        if (distance < best_distance || (is_part && distance == best_distance && best != NULL &&
                                         strlen(candidate) < strlen(best))) {
            best = candidate;
            best_distance = distance;
        }
    }
    return best;
}

static void explain_unknown(enum declaration_kind kind, const char *name, struct err *why)
{
    const struct topic_option *of_topic = topic_option_find(slice_of_text(name));
    const char *near = kind == DECLARED_CLUSTER && of_topic != NULL ? of_topic->broker_option
                                                                    : nearest_setting(kind, name);
    if (of_topic != NULL && kind != DECLARED_CLUSTER)
        err_set(why, "%s is a setting of a topic, and not of a %s", name, declaration_noun(kind));
    else if (near != NULL)
        err_set(why, "unknown setting '%s'; did you mean '%s'?", name, near);
    else
        err_set(why, "unknown setting '%s'; flotilla %s config lists those that can be set", name,
                kind == DECLARED_QUEUE ? "group" : declaration_noun(kind));
}

/* NULL with the reason. */
static const char *parse_setting(struct plan *plan, enum declaration_kind kind, const char *key,
                                 struct slice value, struct err *why)
{
    struct slice name = slice_of_text(key);
    const struct topic_option *of_topic = topic_option_of(kind, name);
    const struct group_option *of_group =
        kind == DECLARED_GROUP || kind == DECLARED_QUEUE ? group_option_find(name) : NULL;
    struct topic_value stored;
    enum rate_setting rate;
    int64_t bytes = 0;
    if (of_topic != NULL)
        return topic_value_parse(of_topic, value, &stored, why) == STATUS_OK
                   ? meaning_of(plan, name, of_topic->type, stored.text)
                   : NULL;
    if (of_group != NULL)
        return group_value_parse(of_group, value, &stored, why) == STATUS_OK
                   ? meaning_of(plan, name, of_group->type, stored.text)
                   : NULL;
    if (kind == DECLARED_CLUSTER && rate_setting_find(name, &rate))
        return rate_setting_parse(rate, value, &bytes, why) ? plan_printf(plan, "%" PRId64, bytes)
                                                            : NULL;
    explain_unknown(kind, key, why);
    return NULL;
}

struct file_place settings_place(const struct settings_reading *r)
{
    return r->is_lenient ? NO_PLACE : r->object->place;
}

bool settings_put(const struct settings_reading *r, struct slice name, struct slice value)
{
    struct plan *plan = r->c->plan;
    const char *key = arena_text(&plan->arena, name);
    struct err why = { { 0 } };
    const char *meaning = parse_setting(plan, r->object->kind, key, value, &why);
    const struct declared_value *written = declared_find(&r->object->settings, key);
    if (!r->is_lenient &&
        (meaning == NULL ||
         (written != NULL && !topic_config_check_unit(name, slice_of_text(written->text), &why)))) {
        plan_remark(plan, REMARK_ERROR, written != NULL ? written->place : r->object->place,
                    "%s: %s", comparer_title(r->c, r->object), why.text);
        return false;
    }
    table_put(r->table, key, meaning != NULL ? meaning : arena_text(&plan->arena, value));
    return true;
}

/* ---- edits ---- */

struct edits edits_begin(struct comparer *c, const struct declaration *object, const char *group)
{
    const char *name = object->kind != DECLARED_CLUSTER ? object->name : NULL;
    return (struct edits){ c, object, .change = comparer_draft(c, group, "config", name),
                           .removal = comparer_draft(c, group, "config", name),
                           .extra = comparer_draft(c, group, "config", name) };
}

static const char *shown(struct plan *plan, const char *meaning)
{
    return meaning == NULL      ? "default"
           : meaning[0] == '\0' ? "empty"
                                : plan_printf(plan, "%s", meaning);
}

static const char *add_change(struct edits *e, struct draft *to, const char *name, const char *has,
                              const char *wanted)
{
    const char *key = plan_printf(to->plan, "%s", name);
    const struct topic_option *of_topic = topic_option_of(e->object->kind, slice_of_text(name));
    bool may_lose = of_topic != NULL ? setting_can_lose(SETTING_OF_TOPIC, of_topic->name)
                                     : e->object->kind != DECLARED_CLUSTER &&
                                           setting_can_lose(SETTING_OF_GROUP, name);
    ARRAY_APPEND(&to->changes,
                 (struct plan_change){ key, shown(to->plan, has), shown(to->plan, wanted),
                                       .may_lose = may_lose });
    return key;
}

void edits_set(struct edits *e, const char *name, const char *wanted, const char *has)
{
    if (has != NULL && strcmp(wanted, has) == 0) return;
    add_change(e, &e->change, name, has, wanted);
    draft_setting(&e->change, name, declared_text(&e->object->settings, name, wanted));
}

struct draft *edits_removal(struct edits *e, bool was_declared)
{
    if (!was_declared && (!e->c->in->prunes || e->object->is_dropped)) return &e->extra;
    return e->removes_later ? &e->removal : &e->change;
}

void edits_unset(struct edits *e, const char *name, const char *has, bool was_declared)
{
    /* A mirror also gives its copy the source's defaults, which no file declares. */
    if (!was_declared && e->object->kind == DECLARED_TOPIC && !comparer_is_local_setting(name) &&
        live_cluster_mirror_of(e->c->in->live, DECLARED_TOPIC, e->object->name) != NULL)
        return;
    struct draft *to = edits_removal(e, was_declared);
    draft_option(to, "unset", add_change(e, to, name, has, NULL));
}

void comparer_judge_option(struct draft *to, struct plan_change change, enum setting_owner owner,
                           unsigned conditions)
{
    change.may_lose = setting_can_lose(owner, change.key);
    change.loss = setting_loss(
        (struct setting_change){ owner, change.key, change.from, change.to, conditions });
    ARRAY_APPEND(&to->changes, change);
}

static struct plan_step *add_step(struct edits *e, struct draft *take_d, enum plan_phase phase)
{
    bool only_removes = true, may_lose = false;
    for (size_t i = 0; i < take_d->changes.n; i++) {
        only_removes &= strcmp(take_d->changes.at[i].to, "default") == 0;
        may_lose |= take_d->changes.at[i].may_lose;
    }
    if (take_d->changes.n == 0) {
        draft_close(take_d);
        return NULL;
    }
    struct plan_step *step =
        draft_to_step(take_d, e->object, phase, only_removes ? STEP_REMOVES : STEP_CHANGES);
    /* setting_can_lose is the command's own test, and such steps can share requests. */
    step->is_accepted |= e->object->kind == DECLARED_TOPIC && !may_lose;
    return step;
}

struct plan_step *edits_end(struct edits *e, enum plan_phase phase)
{
    if (e->extra.changes.n > 0 && !e->object->is_dropped)
        draft_to_extra(&e->extra, e->object->place, NULL);
    draft_close(&e->extra);
    add_step(e, &e->removal, PHASE_REMOVE_SETTINGS);
    return add_step(e, &e->change, phase);
}
