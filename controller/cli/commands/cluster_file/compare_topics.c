/* Compares topics, and the cluster's settings, most of which are the topics' defaults. */
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "common/security/authorizer.h"
#include "controller/cli/commands/cluster_file/compare_impl.h"
#include "controller/cli/commands/group/group_config.h"
#include "controller/cli/commands/topic/topic_config.h"
#include "controller/cli/commands/topic/topic_creation.h"

/* ---- the cluster ---- */

static int read_defaults(struct cli *cli, void *arg)
{
    struct incremental_alter_configs_resource changes = { 0 };
    bool is_valid = topic_config_parse_changes(cli, &changes);
    for (uint32_t i = 0; i < changes.configs.n; i++)
        if (!slice_equal_text(changes.configs.at[i].name, AUTHORIZATION))
            is_valid &= settings_put(arg, changes.configs.at[i].name, changes.configs.at[i].value);
    return is_valid ? CLI_DONE : CLI_USAGE;
}

/* The table is empty for a NULL declaration. */
static json_t *defaults_of(struct comparer *c, const struct declaration *d, bool is_lenient)
{
    struct settings_reading r = { c, d, is_lenient, json_object() };
    if (d == NULL) return r.table;
    struct draft line = comparer_draft(c, "cluster", "config", NULL);
    draft_declared_settings(&line, d);
    comparer_read(c, &line, settings_place(&r), read_defaults, &r);
    return r.table;
}

static struct plan_step *set_authorization(struct comparer *c, const struct declaration *d,
                                           const char *from, enum authorizer_mode to,
                                           enum plan_phase phase)
{
    struct draft line = comparer_draft(c, "cluster", "config", NULL);
    draft_setting(&line, AUTHORIZATION, authorizer_mode_name(to));
    ARRAY_APPEND(&line.changes,
                 (struct plan_change){ AUTHORIZATION, from, .to = authorizer_mode_name(to) });
    return draft_to_step(&line, d, phase, STEP_CHANGES);
}

/* The nodes' own files may have any mode, so no plan falls back to those. */
static void remark_on_lax_mode(struct comparer *c, const struct declaration *d, const char *has)
{
    const struct declaration *previous = comparer_previous(c, d);
    bool was_declared =
        previous != NULL && declared_find(&previous->settings, AUTHORIZATION) != NULL;
    enum authorizer_mode mode = AUTHORIZER_ENFORCE;
    if (!authorizer_mode_parse(slice_of_text(has), &mode) || mode == AUTHORIZER_ENFORCE ||
        (d->is_dropped && !was_declared))
        return;
    plan_remark(c->plan, was_declared || c->in->prunes ? REMARK_MISMATCH : REMARK_EXTRA, d->place,
                AUTHORIZATION
                "=%s is in no file, and stays, so no ACL is enforced. Declare the mode "
                "that you want",
                has);
}

/* The mode changes last, so that the applications have their ACLs by then. A cluster that refuses ACLs
 * gets the mode audit first, which denies nothing. The mode is never pruned. */
static void compare_authorization(struct comparer *c, const struct declaration *d,
                                  const struct declaration *live)
{
    const struct declared_value *written = declared_find(&d->settings, AUTHORIZATION);
    const char *has =
        live != NULL ? declared_text(&live->settings, AUTHORIZATION, "default") : "default";
    enum authorizer_mode wanted = AUTHORIZER_OFF;
    if (written == NULL) {
        remark_on_lax_mode(c, d, has);
        return;
    }
    if (!authorizer_mode_parse(slice_of_text(written->text), &wanted)) {
        plan_remark(c->plan, REMARK_ERROR, written->place,
                    AUTHORIZATION " is off, audit or enforce, and not '%s'", written->text);
        return;
    }
    if (strcmp(has, authorizer_mode_name(wanted)) == 0) return;
    c->admits_acls = !c->in->live->has_authorizer && wanted != AUTHORIZER_OFF;
    if (c->admits_acls) {
        set_authorization(c, d, has, AUTHORIZER_AUDIT, PHASE_ADMIT_ACLS);
        has = authorizer_mode_name(AUTHORIZER_AUDIT);
    }
    if (!c->admits_acls || wanted != AUTHORIZER_AUDIT)
        set_authorization(c, d, has, wanted, PHASE_AUTHORIZATION)->depends = c->admits_acls;
}

void compare_cluster_settings(struct comparer *c)
{
    const struct declaration *d = declarations_find(c->in->files, DECLARED_CLUSTER, ""), *live;
    if (d == NULL) return;
    json_t *wanted = defaults_of(c, d, false), *value;
    if (comparer_find_live(c, d, &live)) {
        json_t *has = defaults_of(c, live, true);
        json_t *previous = defaults_of(c, comparer_previous(c, d), true);
        struct edits e = edits_begin(c, d, "cluster");
        const char *name;
        json_object_foreach(wanted, name, value)
            edits_set(&e, name, json_string_value(value), tree_text(has, name));
        json_object_foreach(has, name, value)
        {
            /* A recovery has paused retention, and a person must decide that it is safe again. */
            if (!table_has(wanted, name) && strcmp(name, RETENTION_PAUSED_ROW) != 0)
                edits_unset(&e, name, json_string_value(value), table_has(previous, name));
        }
        c->changes_defaults = edits_end(&e, PHASE_CLUSTER) != NULL;
        compare_authorization(c, d, live);
        json_decref(has);
        json_decref(previous);
    }
    json_decref(wanted);
}

/* ---- topics ---- */

/* What `topic create` makes of a declaration. */
struct topic_meaning {
    struct settings_reading settings;
    int partitions, replication; /* negative if they are left to the cluster */
    bool is_valid;
};

static int read_topic(struct cli *cli, void *arg)
{
    struct topic_meaning *m = arg;
    struct create_topics_topic t;
    if (topic_creation_parse(cli, &t) != CLI_DONE) return CLI_USAGE;
    bool is_placed = t.assignments.n > 0;
    m->partitions = is_placed ? (int)t.assignments.n : t.num_partitions;
    m->replication = is_placed ? (int)t.assignments.at->broker_ids.n : t.replication_factor;
    m->is_valid = true;
    for (uint32_t i = 0; i < t.configs.n; i++)
        m->is_valid &= settings_put(&m->settings, t.configs.at[i].name, t.configs.at[i].value);
    return CLI_DONE;
}

static struct draft creation_of(struct comparer *c, const struct declaration *d)
{
    struct draft line = comparer_draft(c, "topic", "create", d->name);
    draft_declared_options(&line, d);
    draft_declared_settings(&line, d);
    return line;
}

/* `d` may be NULL. The caller releases the table of settings. */
static struct topic_meaning meaning_of(struct comparer *c, const struct declaration *d,
                                       bool is_lenient)
{
    struct topic_meaning m = { .settings = { c, d, is_lenient, json_object() } };
    if (d == NULL) return m;
    struct draft line = creation_of(c, d);
    comparer_read(c, &line, settings_place(&m.settings), read_topic, &m);
    return m;
}

/* A staging topic grows with its target. */
static bool may_grow(const struct comparer *c, const char *name)
{
    const struct declaration *d = declarations_find(c->in->files, DECLARED_TOPIC, name);
    const struct declaration *live = declarations_find(&c->in->live->set, DECLARED_TOPIC, name);
    const char *wanted = d != NULL ? declared_text(&d->options, "partitions", NULL) : NULL;
    return wanted != NULL && live != NULL &&
           strcmp(wanted, declared_text(&live->options, "partitions", "")) != 0;
}

static void create(struct comparer *c, const struct declaration *d, const json_t *settings)
{
    const char *target = tree_text(settings, STAGING_DELIVER_TO);
    const char *checks = tree_text(settings, STAGING_CHECK_TOPIC);
    comparer_await_target(c, d, DECLARED_TOPIC, target);
    bool needs_queue =
        comparer_creates(c, DECLARED_QUEUE, target) || comparer_creates(c, DECLARED_QUEUE, checks);
    struct draft line = creation_of(c, d);
    struct plan_step *step = draft_to_step(&line, d,
                                           target == NULL ? PHASE_CREATE_TOPICS
                                           : needs_queue  ? PHASE_CREATE_STAGING_OF_QUEUES
                                                          : PHASE_CREATE_STAGING_TOPICS,
                                           STEP_CREATES);
    if (target == NULL) return;
    step->depends = comparer_creates_topic(c, target) || comparer_creates_topic(c, checks) ||
                    may_grow(c, target);
    comparer_note_owner(c, step, d->name, target);
    if (!step->depends) return;
    comparer_require_topic(c, d, target);
    comparer_require_topic(c, d, checks);
}

static void resize(struct comparer *c, const struct declaration *d, const char *command,
                   const char *key, int from, int to)
{
    struct draft line = comparer_draft(c, "topic", command, d->name);
    struct plan_change change = { key, plan_printf(c->plan, "%d", from),
                                  plan_printf(c->plan, "%d", to), .may_lose = true };
    draft_argument(&line, change.to);
    ARRAY_APPEND(&line.changes, change);
    draft_to_step(&line, d, PHASE_RESIZE_TOPICS, STEP_CHANGES);
}

static void compare_size(struct comparer *c, const struct declaration *d,
                         const struct topic_meaning *wanted, const struct topic_meaning *has)
{
    const char *target = tree_text(has->settings.table, STAGING_DELIVER_TO);
    if (wanted->partitions > 0 && wanted->partitions < has->partitions)
        plan_remark(c->plan, REMARK_MISMATCH, d->place,
                    "topic %s has %d partitions, and cannot shrink to %d", d->name, has->partitions,
                    wanted->partitions);
    if (wanted->partitions > has->partitions && (target == NULL || !may_grow(c, target)))
        resize(c, d, "grow", "partitions", has->partitions, wanted->partitions);
    if (wanted->replication > 0 && wanted->replication != has->replication)
        resize(c, d, "replication", "replication", has->replication, wanted->replication);
}

/* The value under this name, or under the setting's other name. */
static const char *value_of(const json_t *settings, const char *name)
{
    const struct topic_option *option = topic_option_find(slice_of_text(name));
    const struct topic_option *synonym = option != NULL ? topic_option_synonym(option) : NULL;
    const char *value = tree_text(settings, name);
    return value == NULL && synonym != NULL ? tree_text(settings, synonym->name) : value;
}

/* Settings that other commands maintain. Pruning them would undo those commands, or the next run. */
static bool is_maintained(const struct comparer *c, const struct declaration *d,
                          const json_t *wanted, const json_t *has, const char *name)
{
    struct slice key = slice_of_text(name);
    bool is_queue = declarations_find(&c->in->live->set, DECLARED_QUEUE, d->name) != NULL;
    bool is_made_queue_here = table_has(wanted, TOPIC_QUEUE_GROUP) &&
                              declarations_find(c->in->files, DECLARED_QUEUE, d->name) == NULL;
    if (strcmp(name, TOPIC_FENCED_BY) == 0 ||
        (is_queue && slice_has_prefix(key, SQS_SETTING_PREFIX)) ||
        (is_queue && !is_made_queue_here &&
         (slice_has_prefix(key, "flotilla.queue.") || strcmp(name, "segment.ms") == 0)))
        return true;
    return slice_equal_text(slice_of_text(tree_text(has, DEAD_LETTER_TOPIC_ENABLE)), "true") &&
           group_config_gives_dead_letter_topic(name, tree_text(has, name));
}

/* Whether an option of another object in the files stands for the topic's setting. */
static bool is_declared_elsewhere(const struct comparer *c, const struct declaration *d,
                                  const json_t *has, const char *name)
{
    const struct declarations *files = c->in->files;
    const struct declaration *queue = declarations_find(files, DECLARED_QUEUE, d->name);
    const char *option = live_queue_option_of(name);
    if (queue != NULL && option != NULL) return declared_find(&queue->options, option) != NULL;
    if (!group_config_gives_dead_letter_topic(name, tree_text(has, name))) return false;
    for (size_t i = 0; i < files->of[DECLARED_GROUP].n; i++)
        if (strcmp(declared_text(&files->of[DECLARED_GROUP].at[i]->options, "dead-letters", ""),
                   d->name) == 0)
            return true;
    return false;
}

static bool has_same_destinations(struct comparer *c, const struct declaration *d,
                                  const json_t *wanted, const json_t *has)
{
    const char *target = tree_text(has, STAGING_DELIVER_TO);
    if (!slice_equal(slice_of_text(target), slice_of_text(tree_text(wanted, STAGING_DELIVER_TO))))
        plan_remark(c->plan, REMARK_MISMATCH, d->place,
                    "topic %s %s%s, and deliver-to cannot be changed", d->name,
                    target != NULL ? "delivers to " : "is no staging topic",
                    target != NULL ? target : "");
    else if (table_has(has, STAGING_CHECK_TOPIC) && !table_has(wanted, STAGING_CHECK_TOPIC))
        plan_remark(c->plan, REMARK_MISMATCH, d->place,
                    "topic %s has the check-topic %s, which cannot be removed", d->name,
                    tree_text(has, STAGING_CHECK_TOPIC));
    else
        return true;
    return false;
}

static void compare_settings(struct comparer *c, const struct declaration *d, json_t *wanted,
                             json_t *has)
{
    json_t *previous = meaning_of(c, comparer_previous(c, d), true).settings.table, *value;
    struct edits e = edits_begin(c, d, "topic");
    const char *name, *checks = tree_text(wanted, STAGING_CHECK_TOPIC);
    e.removes_later = c->changes_defaults; /* the old default must not apply in between */
    json_object_foreach(wanted, name, value)
        edits_set(&e, name, json_string_value(value), value_of(has, name));
    json_object_foreach(has, name, value)
    {
        bool was_declared = value_of(previous, name) != NULL;
        if (value_of(wanted, name) != NULL) continue;
        if (strcmp(name, SNS_SETTING_CREATED) == 0) {
            if (was_declared) comparer_note_dropped(c, d, name, "it is fixed");
        } else if (was_declared ? !is_declared_elsewhere(c, d, has, name)
                                : !is_maintained(c, d, wanted, has, name)) {
            edits_unset(&e, name, json_string_value(value), was_declared);
        }
    }
    struct plan_step *step = edits_end(&e, PHASE_CONFIGURE_TOPICS);
    if (step != NULL && checks != NULL &&
        !slice_equal_text(slice_of_text(tree_text(has, STAGING_CHECK_TOPIC)), checks)) {
        step->depends = comparer_creates_topic(c, checks);
        comparer_note_owner(c, step, d->name, checks);
    }
    json_decref(previous);
}

/* Moves them to a new table. */
static json_t *take_local_settings(json_t *settings)
{
    json_t *local = json_object(), *value;
    const char *name;
    void *next;
    json_object_foreach_safe(settings, next, name, value)
    {
        if (!comparer_is_local_setting(name)) continue;
        json_object_set_nocheck(local, name, value);
        json_object_del(settings, name);
    }
    return local;
}

/* A step with one setting of the mirror is withheld as a whole, so the others get a step of their own. */
static void compare_local_settings(struct comparer *c, const struct declaration *d, json_t *wanted,
                                   json_t *has)
{
    json_t *wanted_here = take_local_settings(wanted), *has_here = take_local_settings(has);
    compare_settings(c, d, wanted_here, has_here);
    json_decref(wanted_here);
    json_decref(has_here);
}

static void compare_topic(struct comparer *c, const struct declaration *d,
                          const struct topic_meaning *wanted)
{
    const struct declaration *live;
    if (!comparer_find_live(c, d, &live)) return;
    if (live == NULL) {
        create(c, d, wanted->settings.table);
        return;
    }
    struct topic_meaning has = meaning_of(c, live, true);
    if (!has.is_valid) {
        plan_remark(c->plan, REMARK_UNKNOWN, d->place,
                    "topic %s is unknown: flotilla topic create cannot express it", d->name);
    } else if (has_same_destinations(c, d, wanted->settings.table, has.settings.table)) {
        if (live_cluster_mirror_of(c->in->live, DECLARED_TOPIC, d->name) != NULL)
            compare_local_settings(c, d, wanted->settings.table, has.settings.table);
        compare_settings(c, d, wanted->settings.table, has.settings.table);
        compare_size(c, d, wanted, &has);
    }
    json_decref(has.settings.table);
}

void compare_topics(struct comparer *c)
{
    for (size_t i = 0; i < c->in->files->of[DECLARED_TOPIC].n; i++) {
        const struct declaration *d = c->in->files->of[DECLARED_TOPIC].at[i];
        struct topic_meaning wanted = meaning_of(c, d, false);
        if (wanted.is_valid) compare_topic(c, d, &wanted);
        json_decref(wanted.settings.table);
    }
}
