/* Compares queues and groups. A queue's `config` and `lag-limit` are settings of its group. */
#include "common/base/assert.h"
#include "common/config/group.h"
#include "common/config/quantity.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"
#include "controller/cli/commands/group/group_config.h"

#define DELIVERY_LIMIT "share.delivery.count.limit"

/* ---- the settings of a group ---- */

struct group_reading {
    struct settings_reading settings;
    bool is_valid;
};

/* A setting that the command removes, as for --lag-limit default, gets JSON's null. */
static int read_group(struct cli *cli, void *arg)
{
    struct group_reading *r = arg;
    struct group_change change = { 0 };
    int failed = r->settings.object->kind == DECLARED_GROUP ? group_change_parse(cli, &change)
                                                            : group_change_plan(cli, &change);
    r->is_valid = failed == CLI_DONE;
    for (uint32_t i = 0; failed == CLI_DONE && i < change.configs.n; i++) {
        const struct incremental_alter_configs_config *x = &change.configs.at[i];
        if (x->operation == OPERATION_DELETE)
            json_object_setn_new_nocheck(r->settings.table, (const char *)x->name.at, x->name.n,
                                         json_null());
        else
            r->is_valid &= settings_put(&r->settings, x->name, x->value);
    }
    return failed;
}

/* The settings that one option stands for, or with NULL the whole declaration. `d` may be NULL. */
static struct group_reading read_settings(struct comparer *c, const struct declaration *d,
                                          const struct declared_value *only, bool is_lenient)
{
    struct group_reading r = { .settings = { c, d, is_lenient, json_object() } };
    if (d == NULL) return r;
    struct draft line = comparer_draft(c, declaration_noun(d->kind), "config", d->name);
    if (only != NULL) {
        draft_declared_option(&line, only);
    } else {
        draft_declared_options(&line, d);
        draft_declared_settings(&line, d);
    }
    comparer_read(c, &line, settings_place(&r.settings), read_group, &r);
    return r;
}

static json_t *settings_of(struct comparer *c, const struct declaration *d,
                           const struct declared_value *only)
{
    return read_settings(c, d, only, true).settings.table;
}

/* Adds the option if a setting that it stands for differs, and takes those settings out of `pending`.
 * Returns false if it stands for none. */
static bool edit_by_option(struct edits *e, const struct declared_value *option, json_t *pending,
                           const json_t *has)
{
    json_t *implied = settings_of(e->c, e->object, option), *value;
    const char *name, *from = NULL;
    bool differs = false, has_settings = json_object_size(implied) > 0;
    json_object_foreach(implied, name, value)
    {
        if (declared_find(&e->object->settings, name) != NULL) continue;
        json_t *present = json_object_get(has, name);
        if (!differs) from = json_string_value(present);
        differs |= !json_equal(value, present != NULL ? present : json_null());
        json_object_del(pending, name);
    }
    if (differs) {
        draft_declared_option(&e->change, option);
        ARRAY_APPEND(&e->change.changes,
                     (struct plan_change){
                         option->key,
                         plan_printf(e->c->plan, "%s", from != NULL ? from : "default"),
                         .to = option->text });
        /* The command would override a setting that it is not given. */
        json_object_foreach(implied, name, value)
        {
            const char *written = declared_text(&e->object->settings, name, NULL);
            if (written != NULL &&
                json_equal(json_object_get(pending, name), json_object_get(has, name)))
                draft_setting(&e->change, name, written);
        }
    }
    json_decref(implied);
    return has_settings;
}

static void edit_settings(struct edits *e, const json_t *wanted, json_t *pending, json_t *has)
{
    json_t *previous = settings_of(e->c, comparer_previous(e->c, e->object), NULL), *value;
    const char *name;
    json_object_foreach(pending, name, value)
    {
        if (json_is_string(value))
            edits_set(e, name, json_string_value(value), tree_text(has, name));
    }
    json_object_foreach(has, name, value)
    {
        /* The controllers add that setting to a new dead-letter topic. */
        bool is_implied =
            strcmp(name, DEAD_LETTER_COPY) == 0 && table_has(wanted, DEAD_LETTER_TOPIC);
        if (table_has(wanted, name) || !json_is_string(value)) continue;
        if (!is_implied)
            edits_unset(e, name, json_string_value(value), table_has(previous, name));
        else if (table_has(previous, name))
            edits_set(e, name, "true", json_string_value(value));
    }
    json_decref(previous);
}

static bool changes_key(const struct plan_step *step, const char *key)
{
    for (size_t i = 0; step != NULL && i < step->changes.n; i++)
        if (strcmp(step->changes.at[i].key, key) == 0) return true;
    return false;
}

/* ---- groups ---- */

static void compare_group(struct comparer *c, const struct declaration *d, json_t *wanted)
{
    const struct declaration *live;
    const char *target = tree_text(wanted, DEAD_LETTER_TOPIC);
    if (!comparer_find_live(c, d, &live)) return;
    comparer_await_target(c, d, DECLARED_TOPIC, target);
    json_t *has = settings_of(c, live, NULL), *pending = json_copy(wanted);
    struct edits e = edits_begin(c, d, "group");
    /* With only --lag-limit, the command would take that name for the queue's group. */
    bool names_queue = declarations_find(c->in->files, DECLARED_QUEUE, d->name) != NULL ||
                       declarations_find(&c->in->live->set, DECLARED_QUEUE, d->name) != NULL;
    for (size_t i = 0; i < d->options.n; i++)
        if (!names_queue || strcmp(d->options.at[i].key, "lag-limit") != 0)
            edit_by_option(&e, &d->options.at[i], pending, has);
    edit_settings(&e, wanted, pending, has);
    struct plan_step *step = edits_end(&e, PHASE_GROUPS);
    if (target != NULL &&
        (changes_key(step, "dead-letters") || changes_key(step, DEAD_LETTER_TOPIC)))
        comparer_note_owner(c, step, "the group and its topics", target);
    json_decref(has);
    json_decref(pending);
}

void compare_groups(struct comparer *c)
{
    for (size_t i = 0; i < c->in->files->of[DECLARED_GROUP].n; i++) {
        const struct declaration *d = c->in->files->of[DECLARED_GROUP].at[i];
        struct group_reading wanted = read_settings(c, d, NULL, false);
        if (wanted.is_valid) compare_group(c, d, wanted.settings.table);
        json_decref(wanted.settings.table);
    }
}

/* ---- queues ---- */

/* The same text for each spelling of an option's value. NULL stays NULL. */
static const char *option_meaning(struct plan *plan, const struct option *o, const char *text)
{
    int64_t number = 0;
    struct err ignored;
    char formatted[32];
    if (text == NULL || (o->kind != OPTION_DURATION && o->kind != OPTION_NUMBER) ||
        !args_check_value(o, text, &number, &ignored) || number == INT64_MAX)
        return text;
    quantity_format(o->kind == OPTION_DURATION ? QUANTITY_DURATION : QUANTITY_COUNT, number,
                    formatted, sizeof formatted);
    return plan_printf(plan, "%s", formatted);
}

static void change_attribute(const struct edits *e, struct draft *to, const char *key,
                             const char *has, const char *wanted)
{
    const struct option *o = draft_find_option(to, key);
    struct plan_change change = { key, has != NULL ? option_meaning(to->plan, o, has) : "none",
                                  .to = option_meaning(to->plan, o, wanted) };
    if (has != NULL && strcmp(change.from, change.to) == 0) return;
    draft_declared_option(to, &(struct declared_value){ .key = key, .text = wanted });
    comparer_judge_option(to, change, SETTING_OF_QUEUE, e->conditions);
}

static void reset_attributes(struct edits *e, const struct declaration *live)
{
    const declared_values *wanted = &e->object->options;
    const struct declaration *previous = comparer_previous(e->c, e->object);
    for (size_t i = 0; i < live->options.n; i++) {
        const struct declared_value *has = &live->options.at[i];
        const char *preset = live_queue_default(has->key);
        const struct option *option = draft_find_option(&e->change, has->key);
        bool was_declared = previous != NULL && declared_find(&previous->options, has->key) != NULL;
        /* No file can declare a value that the command refuses, so an export leaves it out. */
        bool is_expressible = option == NULL || args_check_value(option, has->text, &(int64_t){ 0 },
                                                                 &(struct err){ 0 });
        if (declared_find(wanted, has->key) != NULL || (!is_expressible && !was_declared)) continue;
        struct draft *to = edits_removal(e, was_declared);
        if (strcmp(has->key, "dead-letters") == 0) {
            draft_option(to, "no-dead-letters", NULL);
            ARRAY_APPEND(&to->changes,
                         (struct plan_change){ has->key, has->text, .to = "default" });
        } else if (preset == NULL) {
            /* edit_settings removes the lag limit. */
            if (was_declared && strcmp(has->key, "lag-limit") != 0)
                comparer_note_dropped(e->c, e->object, has->key, "no command removes it");
        } else if (strcmp(has->key, "max-attempts") != 0 ||
                   declared_find(wanted, "dead-letters") != NULL) {
            change_attribute(e, to, has->key, has->text, preset);
        }
    }
}

/* `has` holds the options in force, which for a new queue are those of its creation. */
static struct plan_step *configure_queue(struct comparer *c, const struct declaration *d,
                                         const json_t *wanted, const struct declaration *has)
{
    json_t *settings = settings_of(c, has, NULL), *pending = json_deep_copy(wanted);
    struct edits e = edits_begin(c, d, "queue");
    const char *limit =
        tree_text(table_has(wanted, DELIVERY_LIMIT) ? wanted : settings, DELIVERY_LIMIT);
    if (limit != NULL && limit[0] != '-') e.conditions = WHILE_DISCARDING;
    for (size_t i = 0; i < d->options.n; i++) {
        const struct declared_value *option = &d->options.at[i];
        if (draft_find_option(&e.change, option->key) != NULL &&
            !edit_by_option(&e, option, pending, settings))
            change_attribute(&e, &e.change, option->key,
                             declared_text(&has->options, option->key, NULL), option->text);
    }
    reset_attributes(&e, has);
    edit_settings(&e, wanted, pending, settings);
    struct plan_step *step = edits_end(&e, PHASE_CONFIGURE_QUEUES);
    const char *target = declared_text(&d->options, "dead-letters", NULL);
    if (target != NULL && changes_key(step, "dead-letters"))
        comparer_note_owner(c, step, d->name, target);
    json_decref(settings);
    json_decref(pending);
    return step;
}

/* `is_in_cycle`: its dead-letter queue is created later, so a second step names that. */
static void create_queue(struct comparer *c, const struct declaration *d, const json_t *wanted,
                         bool is_in_cycle)
{
    struct declaration created = { .kind = DECLARED_QUEUE, .name = d->name };
    /* A topic that its settings make a queue is not created again. */
    if (declarations_find(c->in->files, DECLARED_TOPIC, d->name) == NULL) {
        struct draft line = comparer_draft(c, "queue", "create", d->name);
        for (size_t i = 0; i < d->options.n; i++) {
            const struct declared_value *option = &d->options.at[i];
            bool waits = is_in_cycle && (strcmp(option->key, "dead-letters") == 0 ||
                                         strcmp(option->key, "max-attempts") == 0);
            if (!waits && draft_declared_option(&line, option))
                ARRAY_APPEND(&created.options, *option);
        }
        struct plan_step *step = draft_to_step(&line, d, PHASE_CREATE_QUEUES, STEP_CREATES);
        const char *target = declared_text(&created.options, "dead-letters", NULL);
        if (target != NULL) comparer_note_owner(c, step, d->name, target);
    }
    struct plan_step *rest = configure_queue(c, d, wanted, &created);
    if (rest != NULL) {
        rest->depends = true;
        rest->comment = NULL;
    }
    ARRAY_FREE(&created.options);
}

static bool check_queue(struct comparer *c, const struct declaration *d)
{
    const struct declaration *topic = declarations_find(c->in->files, DECLARED_TOPIC, d->name);
    const char *target = declared_text(&d->options, "dead-letters", NULL), *mistake = NULL;
    if (topic != NULL && declared_find(&topic->settings, TOPIC_QUEUE_GROUP) == NULL)
        mistake = "the files also declare a topic of that name";
    else if (target != NULL && strcmp(target, d->name) == 0)
        mistake = "a queue cannot be its own dead-letter queue";
    else if (target == NULL && declared_find(&d->options, "max-attempts") != NULL)
        mistake = "max-attempts needs dead-letters";
    else if (declared_find(&d->settings, DEAD_LETTER_TOPIC) != NULL)
        mistake = "write dead-letters instead of the setting " DEAD_LETTER_TOPIC;
    else if (target != NULL && declared_find(&d->settings, DELIVERY_LIMIT) != NULL)
        mistake = "write max-attempts instead of the setting share.delivery.count.limit";
    if (mistake != NULL)
        plan_remark(c->plan, REMARK_ERROR, d->place, "queue %s: %s", d->name, mistake);
    return mistake == NULL;
}

static void compare_queue(struct comparer *c, const struct declaration *d, bool is_in_cycle)
{
    struct group_reading wanted = read_settings(c, d, NULL, false);
    const char *target = declared_text(&d->options, "dead-letters", NULL);
    const struct declaration *live;
    if (wanted.is_valid && check_queue(c, d) && comparer_find_live(c, d, &live)) {
        comparer_await_target(c, d, DECLARED_QUEUE, target);
        if (live != NULL)
            configure_queue(c, d, wanted.settings.table, live);
        else
            create_queue(c, d, wanted.settings.table, is_in_cycle);
    }
    json_decref(wanted.settings.table);
}

static const struct declaration *dead_letter_queue_of(const struct comparer *c,
                                                      const struct declaration *d)
{
    const char *target = declared_text(&d->options, "dead-letters", NULL);
    return target != NULL ? declarations_find(c->in->files, DECLARED_QUEUE, target) : NULL;
}

/* A dead-letter queue precedes its source, which would otherwise create it with the defaults. */
void compare_queues(struct comparer *c)
{
    json_t *seen = json_object(), *compared = json_object();
    ARRAY_OF(const struct declaration *) chain = { 0 };
    for (size_t i = 0; i < c->in->files->of[DECLARED_QUEUE].n; i++) {
        const struct declaration *d = c->in->files->of[DECLARED_QUEUE].at[i];
        for (; d != NULL && !table_has(seen, d->name); d = dead_letter_queue_of(c, d)) {
            table_put(seen, d->name, "");
            ARRAY_APPEND(&chain, d);
        }
        while (chain.n > 0) {
            d = chain.at[--chain.n];
            const struct declaration *target = dead_letter_queue_of(c, d);
            compare_queue(c, d, target != NULL && !table_has(compared, target->name));
            table_put(compared, d->name, "");
        }
    }
    ASSERT(json_object_size(compared) == c->in->files->of[DECLARED_QUEUE].n);
    ARRAY_FREE(&chain);
    json_decref(seen);
    json_decref(compared);
}
