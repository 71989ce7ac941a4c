/* Compares the lists of topics, their partition counts and their settings. */
#include "common/base/assert.h"
#include "controller/cli/commands/mirror/broker_settings.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/inventory_view.h"
#include "controller/cli/commands/mirror/left_behind.h"
#include "controller/cli/commands/mirror/verify.h"
#include "proto/mirror_selection.h"

static void differs(struct verification *v, struct slice topic, const char *how)
{
    findings_add(v->findings, FINDING_DIFFERENCE, "topics", arena_text(&v->arena, topic), "%s",
                 how);
}

static void check_mirror_topic(struct verification *v, const struct describe_mirrors_topic *t)
{
    const struct metadata_topic_result *source = remote_topic(v->remotes[SIDE_SOURCE], t->name);
    const struct metadata_topic_result *local = remote_topic(v->remotes[SIDE_LOCAL], t->name);
    struct err line;
    v->compared[VERIFY_TOPICS]++;
    v->comparable_topics += verification_is_comparable(v, t);
    if (t->at_source == DESCRIBE_MIRRORS_AT_SOURCE_MISSING ||
        (mirror_topic_is_deleted(t) && source != NULL)) {
        differs(v, t->name, "the source has just deleted it, or created it again");
        v->may_yet_agree = true;
    } else if (t->state == DESCRIBE_MIRRORS_STATE_BLOCKED || mirror_topic_is_deleted(t)) {
        return; /* report_inventory names it */
    } else if (source == NULL) {
        differs(v, t->name, "not at the source, or its user may not describe it");
        v->may_yet_agree |= verification_is_copying(t);
    } else if (local == NULL || uuid_is_zero(t->topic_id)) {
        differs(v, t->name, "not here, or this user may not describe it");
        v->may_yet_agree = true;
    } else if (source->error_code != 0 && source->partitions.n == 0) {
        remote_explain(v->remotes[SIDE_SOURCE], source->error_code, SLICE_NULL, &line);
        findings_add(v->findings, FINDING_UNCHECKED, "topics", arena_text(&v->arena, t->name), "%s",
                     line.text);
        v->may_yet_agree = true;
    } else if (source->partitions.n != local->partitions.n) {
        differs(v, t->name,
                arena_printf(&v->arena, "%u partitions at the source, but %u here",
                             source->partitions.n, local->partitions.n));
        v->may_yet_agree |= verification_is_copying(t);
    }
    if (t->lost_offsets > 0)
        findings_add(v->findings, FINDING_WARNING, "topics", arena_text(&v->arena, t->name),
                     "the source deleted %lld offsets before they were copied",
                     (long long)t->lost_offsets);
}

static bool is_compared_setting(const struct verification *v, const struct mirror_item *item)
{
    return (item->kind == MIRROR_ITEM_KIND_GROUP_SETTING && !v->opts.skips[VERIFY_GROUPS]) ||
           item->kind == MIRROR_ITEM_KIND_DEFAULT_SETTING ||
           (item->kind == MIRROR_ITEM_KIND_SCHEMA && v->mirror.registry_url.n == 0 &&
            !v->opts.skips[VERIFY_SCHEMAS]);
}

/* Adds what the controllers know, and this command does not compare itself. */
static void report_inventory(struct verification *v, enum verify_area area)
{
    struct mirror_inventory inv;
    mirror_inventory_take(&inv, &v->mirror);
    for (size_t i = 0; i < inv.items.n; i++) {
        const struct mirror_item *item = &inv.items.at[i];
        if (area == VERIFY_TOPICS && item->state == MIRROR_ITEM_STATE_DELETED) {
            findings_add(v->findings, FINDING_NOTE, "topics", arena_text(&v->arena, item->name),
                         "deleted at the source; the copy is kept");
        } else if (area == VERIFY_TOPICS && mirror_item_needs_repair(item)) {
            findings_add(v->findings, FINDING_DIFFERENCE, "topics", NULL, "%s",
                         inventory_view_advice(&inv, item));
        } else if (area == VERIFY_SETTINGS && is_compared_setting(v, item) &&
                   mirror_item_fails_check(item, MIRROR_MAX_AGE_MS)) {
            findings_add(v->findings, FINDING_DIFFERENCE,
                         item->kind == MIRROR_ITEM_KIND_SCHEMA ? "schemas" : "settings", NULL, "%s",
                         inventory_view_advice(&inv, item));
            v->may_yet_agree = true;
        }
    }
    mirror_inventory_close(&inv);
}

static bool has_renamed_copy(const struct describe_mirrors_mirror *m, struct slice topic)
{
    for (uint32_t i = 0; i < m->items.n; i++)
        if (m->items.at[i].state == MIRROR_ITEM_STATE_DELETED &&
            slice_equal(m->items.at[i].name, topic))
            return true;
    return false;
}

void verify_topics(struct verification *v)
{
    const struct mirror_selection *selection = &v->mirror.selection;
    struct remote *source = v->remotes[SIDE_SOURCE];
    v->comparable_topics = 0;
    report_inventory(v, VERIFY_TOPICS);
    for (uint32_t i = 0; i < v->mirror.topics.n; i++)
        check_mirror_topic(v, &v->mirror.topics.at[i]);
    for (uint32_t i = 0; i < source->metadata.topics.n; i++) {
        const struct metadata_topic_result *t = &source->metadata.topics.at[i];
        if (!inventory_is_copied(selection, t) || verification_topic(v, t->name) != NULL) continue;
        differs(v, t->name, "selected at the source, but not in the mirror");
        v->may_yet_agree = true;
    }
    for (uint32_t i = 0; i < selection->topics.n; i++) {
        struct slice name = selection->topics.at[i];
        if (topic_name_is_valid(name) && mirror_selects_topic(selection, name) &&
            remote_topic(source, name) == NULL && verification_topic(v, name) == NULL &&
            !has_renamed_copy(&v->mirror, name))
            findings_add(
                v->findings, FINDING_UNCHECKED, "topics", arena_text(&v->arena, name),
                "selected by name, but not at the source, or its user may not describe it");
        else if (!topic_name_is_valid(name) && !pattern_matches_a_topic(name, source))
            findings_add(v->findings, FINDING_WARNING, "topics", arena_text(&v->arena, name),
                         "matches no topic that the source's user may describe");
    }
    if (v->mirror.topics.n == 0)
        findings_add(v->findings, FINDING_UNCHECKED, "topics", NULL,
                     "the mirror has no topics, so there is nothing to compare");
    left_behind_hidden_topics(source, selection, FINDING_UNCHECKED, v->findings);
    left_behind_staging_topics(source, selection, FINDING_DIFFERENCE, v->findings);
}

/* The mirror's reason for leaving out the queue's retention period, or NULL if it copies that. */
static const struct slice *skipped_period(const struct describe_mirrors_topic *t)
{
    const struct slice prefix = slice_of_text(TOPIC_QUEUE_PERIOD "=");
    for (uint32_t i = 0; i < t->skipped_settings.n; i++) {
        const struct slice *s = &t->skipped_settings.at[i];
        if (s->n >= prefix.n && slice_equal(slice_of(s->at, prefix.n), prefix)) return s;
    }
    return NULL;
}

/* The mirror gives a copy without the period queue retention, so that it keeps its jobs. */
static bool follows_from_skipped_period(const struct topic_option *option, struct slice local_value)
{
    return strcmp(option->name, TOPIC_QUEUE_PERIOD) == 0 ||
           (strcmp(option->name, TOPIC_QUEUE_RETENTION) == 0 &&
            slice_equal_text(local_value, "true"));
}

static void compare_settings(struct verification *v, const struct topic_settings *source,
                             const struct topic_settings *local)
{
    const char *topic = arena_text(&v->arena, source->topic);
    const char *failure = source->failure != NULL ? source->failure : local->failure;
    struct topic_config config = inventory_config(local);
    struct mirror_settings plan;
    if (failure != NULL) {
        findings_add(v->findings, FINDING_UNCHECKED, "settings", topic, "%s", failure);
        return;
    }
    /* With the copy's own settings as the defaults, the plan holds every value that may differ. */
    struct settings_source from = { v->mirror.may_have_flotilla_source,
                                    v->mirror.registry_url.n > 0 };
    bool fits = mirror_settings_plan(source->at, source->n, &config, from, &v->arena, &plan);
    ASSERT(fits);
    v->compared[VERIFY_SETTINGS] += (int64_t)source->n;
    const struct slice *period = skipped_period(verification_topic(v, source->topic));
    if (period != NULL)
        findings_add(v->findings, FINDING_NOTE, "settings", topic, "%s",
                     arena_text(&v->arena, *period));
    for (const struct mirror_setting *s = plan.copied; s < plan.copied + plan.copied_n; s++) {
        struct slice value = inventory_setting(local, s->option->name);
        if (slice_equal_text(value, s->value)) continue;
        if (period != NULL && follows_from_skipped_period(s->option, value)) continue;
        findings_add(v->findings, FINDING_DIFFERENCE, "settings", topic,
                     "%s is %s at the source, but %s here", s->option->name, s->value,
                     slice_is_null(value) ? "not set" : arena_text(&v->arena, value));
        v->may_yet_agree |= verification_is_copying(verification_topic(v, source->topic));
    }
    if (plan.tiering != NULL && config.is_tiered && strcmp(plan.tiering, "false") == 0) {
        findings_add(v->findings, FINDING_DIFFERENCE, "settings", topic,
                     "remote.storage.enable is false at the source, but true here");
        v->may_yet_agree |= verification_is_copying(verification_topic(v, source->topic));
    }
    for (size_t i = 0; i < plan.skipped_n; i++)
        findings_add(v->findings, FINDING_NOTE, "settings", topic, "%s", plan.skipped[i]);
}

size_t verification_settings(struct verification *v, struct topic_settings *out[SIDES])
{
    size_t n = 0;
    for (enum side side = 0; side < SIDES; side++) {
        out[side] = arena_array(&v->arena, v->mirror.topics.n, sizeof *out[side]);
        n = 0;
        for (uint32_t i = 0; i < v->mirror.topics.n; i++)
            if (verification_is_comparable(v, &v->mirror.topics.at[i]))
                out[side][n++].topic = v->mirror.topics.at[i].name;
        inventory_settings(v->remotes[side], out[side], n, &v->arena);
    }
    return n;
}

/* Only topics that are created after a switch get the standby's own defaults. */
static void compare_defaults(struct verification *v)
{
    const struct topic_settings source = broker_settings_read(v->remotes[SIDE_SOURCE], &v->arena);
    const struct topic_settings local = broker_settings_read(v->remotes[SIDE_LOCAL], &v->arena);
    const struct defaults_comparison c = {
        &source, &local, "at the source", "here", FINDING_WARNING, "see flotilla cluster config"
    };
    broker_settings_compare_defaults(&c, v->findings);
}

void verify_settings(struct verification *v)
{
    struct topic_settings *settings[SIDES];
    size_t n = verification_settings(v, settings);
    report_inventory(v, VERIFY_SETTINGS);
    for (size_t i = 0; i < n; i++)
        compare_settings(v, &settings[SIDE_SOURCE][i], &settings[SIDE_LOCAL][i]);
    if (v->mirror.is_standby) compare_defaults(v);
}
