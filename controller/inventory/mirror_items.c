/* Gives every item in a mirror's description its state. An item counts as copied only with an age, so
 * whatever the controller leader has not observed stays pending. */
#include <inttypes.h>

#include "common/base/assert.h"
#include "controller/inventory/mirror_inventory.h"
#include "proto/mirror_selection.h"

#define ALL SLICE_NULL

enum { BRIEF_OUTAGE_MS = 15000 };

struct taking {
    struct mirror_inventory *inv;
    const struct describe_mirrors_mirror *m;
    const char *mirror;
    bool is_copying;
};

static const char *text_of(const struct taking *x, struct slice text)
{
    return mirror_inventory_text(x->inv, text);
}

static struct mirror_item *last_item(const struct taking *x)
{
    return &x->inv->items.at[x->inv->items.n - 1];
}

static void advise_exclusion(const struct taking *x, const char *option, struct slice name)
{
    mirror_inventory_advise(x->inv, REMEDY_GIVES_UP_DATA, "mirror", "update", x->mirror, option,
                            text_of(x, name), NULL);
}

static void advise_repair(const struct taking *x, struct slice topic, const char *option)
{
    mirror_inventory_advise(x->inv, REMEDY_GIVES_UP_DATA, "mirror", "resume", x->mirror,
                            text_of(x, topic), option, NULL);
}

/* ---- the source ---- */

/* The deletion of some topics is routine. A source that has none left may have lost its disks. */
static bool is_emptied(const struct describe_mirrors_mirror *m)
{
    bool has_lost_topic = false;
    for (uint32_t i = 0; i < m->topics.n; i++) {
        const struct describe_mirrors_topic *t = &m->topics.at[i];
        if (t->at_source < DESCRIBE_MIRRORS_AT_SOURCE_DELETED) return false;
        has_lost_topic |= t->phase < MIRROR_PHASE_ENDING;
    }
    return has_lost_topic;
}

static void take_source(const struct taking *x)
{
    const struct describe_mirrors_mirror *m = x->m;
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_SOURCE;
    if (m->is_paused && m->reason != MIRROR_REASON_SOURCE_DELETED) {
        mirror_inventory_not_copied(x->inv, kind, ALL, "paused", "the mirror is paused");
        mirror_inventory_advise(x->inv, REMEDY_KEEPS_DATA, "mirror", "resume", x->mirror, NULL);
    } else if (m->reason != MIRROR_REASON_NONE) {
        mirror_inventory_not_copied(x->inv, kind, ALL, mirror_reason_text(m->reason), "%s",
                                    text_of(x, m->detail));
    } else if (m->topics_compared_ms_ago < 0) {
        mirror_inventory_pending(x->inv, kind, ALL, "its topics are not listed yet");
    } else if (is_emptied(m)) {
        mirror_inventory_not_copied(x->inv, kind, ALL, "source_deleted",
                                    "it has none of the copied topics left. If it has lost its "
                                    "disks, fail the mirror over; otherwise delete the copies");
    } else {
        mirror_inventory_copied(x->inv, kind, ALL, m->topics_compared_ms_ago);
    }
}

/* ---- topics ---- */

/* The exclusion would also leave the topic out of the return, which is the remedy then. */
static bool awaits_return(const struct taking *x)
{
    return x->m->are_groups_released || (x->m->is_standby && !x->is_copying);
}

static const char *return_advice(const struct taking *x)
{
    return x->m->is_standby && !x->is_copying && x->m->may_have_flotilla_source
               ? "; this standby copies nothing until `flotilla mirror return` has finished"
               : "";
}

static void take_promoted_topic(const struct taking *x, const struct describe_mirrors_topic *t)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_TOPIC;
    if (t->uncopied_offsets == 0) {
        mirror_inventory_copied(x->inv, kind, t->name, 0);
        return;
    }
    mirror_inventory_not_copied(x->inv, kind, t->name, "source_written",
                                "the source has %" PRId64
                                " offsets that were not copied before the promotion%s%s%s",
                                t->uncopied_offsets,
                                t->uncopied_ranges.n > 0 ? ", as partition:offsets " : "",
                                text_of(x, t->uncopied_ranges), return_advice(x));
    if (!awaits_return(x)) advise_exclusion(x, "--exclude-topic", t->name);
}

static void take_failing_topic(const struct taking *x, const struct describe_mirrors_topic *t)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_TOPIC;
    /* To a partition's leader, a deletion or an election at the source begins like an outage. */
    bool is_brief = t->reason == MIRROR_REASON_SOURCE_UNREACHABLE && t->lag_ms >= 0 &&
                    t->lag_ms < BRIEF_OUTAGE_MS;
    /* A source that cannot be read is one problem, and not one for each topic. */
    bool is_repeated = x->m->reason != MIRROR_REASON_NONE && !mirror_reason_blocks(t->reason);
    if (is_brief || is_repeated) {
        mirror_inventory_pending(x->inv, kind, t->name,
                                 is_repeated ? "it waits for the source" : text_of(x, t->detail));
        return;
    }
    mirror_inventory_not_copied(x->inv, kind, t->name, mirror_reason_text(t->reason), "%s",
                                text_of(x, t->detail));
    if (t->reason == MIRROR_REASON_DIVERGED || t->reason == MIRROR_REASON_TOMBSTONES_MISSED)
        advise_repair(x, t->name, "--recopy");
    else if (t->reason == MIRROR_REASON_TOPIC_EXISTS && x->m->is_standby && !x->m->is_reverse)
        /* The primary's pipeline may have created it here too, and an exclusion would leave it uncopied. */
        mirror_inventory_advise(x->inv, REMEDY_KEEPS_DATA, "topic", "delete", text_of(x, t->name),
                                "--if-empty", NULL);
    else if (t->reason == MIRROR_REASON_TOPIC_EXISTS)
        advise_exclusion(x, "--exclude-topic", t->name);
}

/* Without such a setting, the copy would be another kind of queue. NULL if none was skipped.
 * A copy without the retention period only keeps its jobs for longer. */
static const struct slice *skipped_queue_setting(const struct describe_mirrors_topic *t)
{
    const struct slice prefix = slice_of_text("flotilla.queue.");
    const struct slice period = slice_of_text("flotilla.queue.period.ms=");
    for (uint32_t i = 0; i < t->skipped_settings.n; i++) {
        const struct slice *s = &t->skipped_settings.at[i];
        if (s->n >= period.n && slice_equal(slice_of(s->at, period.n), period)) continue;
        if (s->n >= prefix.n && slice_equal(slice_of(s->at, prefix.n), prefix)) return s;
    }
    return NULL;
}

static void take_mirrored_topic(const struct taking *x, const struct describe_mirrors_topic *t)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_TOPIC;
    if (t->at_source == DESCRIBE_MIRRORS_AT_SOURCE_MISSING) {
        mirror_inventory_pending(x->inv, kind, t->name, "the source seems to have deleted it");
    } else if (t->reason != MIRROR_REASON_NONE) {
        take_failing_topic(x, t);
    } else if (x->m->is_paused) {
        mirror_inventory_pending(x->inv, kind, t->name, "the mirror is paused");
    } else if (t->state == DESCRIBE_MIRRORS_STATE_PAUSED) {
        mirror_inventory_not_copied(x->inv, kind, t->name, "paused", "it is paused");
        mirror_inventory_advise(x->inv, REMEDY_KEEPS_DATA, "mirror", "resume", x->mirror,
                                text_of(x, t->name), NULL);
    } else if (t->is_disk_low) {
        mirror_inventory_not_copied(
            x->inv, kind, t->name, "low_disk",
            "its brokers are low on disk space. Grow their volumes, or delete "
            "renamed copies (__deleted.*); see `flotilla cluster disk`");
    } else if (t->has_unaccepted_loss) {
        mirror_inventory_not_copied(x->inv, kind, t->name, "records_lost",
                                    "the source's retention removed %" PRId64
                                    " offsets before they were copied",
                                    t->lost_offsets);
        advise_repair(x, t->name, "--keep");
    } else if (skipped_queue_setting(t) != NULL) {
        mirror_inventory_not_copied(
            x->inv, kind, t->name, "setting_not_copied",
            "its copy lacks %s. Upgrade this cluster to the source's release, and finalize the upgrade",
            text_of(x, *skipped_queue_setting(t)));
    } else if (t->obstacle != DESCRIBE_MIRRORS_OBSTACLE_NONE) {
        mirror_inventory_pending(x->inv, kind, t->name, text_of(x, t->detail));
    } else if (t->state == DESCRIBE_MIRRORS_STATE_UNKNOWN || t->lag_offsets < 0) {
        mirror_inventory_pending(x->inv, kind, t->name,
                                 "its lag is unknown, because some partitions have not reported");
    } else {
        if (t->lag_ms < 0)
            mirror_inventory_pending(x->inv, kind, t->name, "it has not caught up yet");
        else
            mirror_inventory_copied(x->inv, kind, t->name, t->lag_ms);
        if (t->has_open_transaction)
            last_item(x)->detail = slice_of_text("an open transaction at the source holds back its "
                                                 "records and the offsets of all groups");
    }
}

/* The old copy may be the last one of a topic that was deleted by mistake, so only an operator can
 * give up its name. */
static void take_successor(const struct taking *x, const struct describe_mirrors_topic *t)
{
    mirror_inventory_not_copied(x->inv, MIRROR_ITEM_KIND_TOPIC, t->name,
                                x->is_copying ? "topic_exists" : "source_written",
                                "the source's topic was created again, and the copy of the "
                                "deleted one still has its name here");
    last_item(x)->source_id = t->successor_id;
    if (t->phase < MIRROR_PHASE_ENDING)
        advise_repair(x, t->name, "--recopy");
    else if (x->is_copying)
        mirror_inventory_advise(x->inv, REMEDY_GIVES_UP_DATA, "topic", "delete",
                                text_of(x, t->name), NULL);
    else if (!x->m->is_standby)
        advise_exclusion(x, "--exclude-topic", t->name);
}

static void take_topic(const struct taking *x, const struct describe_mirrors_topic *t)
{
    bool is_selected = mirror_selects_topic(&x->m->selection, t->name);
    if (!is_selected)
        mirror_inventory_add(x->inv, MIRROR_ITEM_KIND_TOPIC, t->name, MIRROR_ITEM_STATE_LEFT_OUT);
    else if (t->at_source >= DESCRIBE_MIRRORS_AT_SOURCE_DELETED)
        mirror_inventory_add(x->inv, MIRROR_ITEM_KIND_TOPIC, t->name, MIRROR_ITEM_STATE_DELETED);
    else if (t->phase >= MIRROR_PHASE_ENDING)
        take_promoted_topic(x, t);
    else
        take_mirrored_topic(x, t);
    last_item(x)->source_id = t->source_topic_id;
    if (is_selected && t->at_source == DESCRIBE_MIRRORS_AT_SOURCE_RECREATED) take_successor(x, t);
}

static void take_topics(const struct taking *x)
{
    const struct describe_mirrors_mirror *m = x->m;
    for (uint32_t i = 0; i < m->topics.n; i++) take_topic(x, &m->topics.at[i]);
    for (uint32_t i = 0; i < m->late_topics.n; i++) {
        mirror_inventory_not_copied(
            x->inv, MIRROR_ITEM_KIND_TOPIC, m->late_topics.at[i], "source_written",
            "the source has this topic, but it was not copied before the promotion%s",
            return_advice(x));
        if (!awaits_return(x)) advise_exclusion(x, "--exclude-topic", m->late_topics.at[i]);
    }
}

/* ---- groups ---- */

static void take_group(const struct taking *x, const struct mirror_group_report *g)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_GROUP;
    bool has_failed = g->state == MIRROR_GROUP_STATE_FAILED && x->is_copying;
    bool runs_here =
        g->state == MIRROR_GROUP_STATE_TAKEN_OVER || g->state == MIRROR_GROUP_STATE_LOCAL;
    if (g->conflict != MIRROR_GROUP_CONFLICT_NONE) {
        mirror_inventory_not_copied(x->inv, kind, g->group_id,
                                    mirror_group_conflict_text(g->conflict), "%s",
                                    text_of(x, g->detail));
        if (g->conflict == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED && x->is_copying)
            mirror_inventory_advise(x->inv, REMEDY_KEEPS_DATA, "mirror", "resume", x->mirror,
                                    "--group", text_of(x, g->group_id), NULL);
    } else if (has_failed && x->m->reason != MIRROR_REASON_NONE) {
        mirror_inventory_pending(x->inv, kind, g->group_id, "it waits for the source");
    } else if (has_failed) {
        mirror_inventory_not_copied(x->inv, kind, g->group_id, "group_not_copied", "%s",
                                    text_of(x, g->detail));
    } else {
        mirror_inventory_copied(x->inv, kind, g->group_id,
                                x->is_copying && !runs_here ? x->m->offsets_age_ms : 0);
    }
}

static void take_exclusions(const struct taking *x, enum mirror_item_kind kind,
                            const struct string_array *patterns)
{
    for (uint32_t i = 0; i < patterns->n; i++)
        mirror_inventory_add(x->inv, kind, patterns->at[i], MIRROR_ITEM_STATE_LEFT_OUT);
}

static void take_groups(const struct taking *x)
{
    const struct describe_mirrors_mirror *m = x->m;
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_GROUP;
    if (m->groups.n == 0 && m->group_problem.n > 0)
        mirror_inventory_not_copied(x->inv, kind, ALL, "group_not_copied", "%s",
                                    text_of(x, m->group_problem));
    else if (x->is_copying && m->groups_detail.n > 0)
        mirror_inventory_pending(x->inv, kind, ALL, text_of(x, m->groups_detail));
    else if (x->is_copying)
        mirror_inventory_copied(x->inv, kind, ALL, m->offsets_age_ms);
    for (uint32_t i = 0; i < m->groups.n; i++) take_group(x, &m->groups.at[i]);
    take_exclusions(x, kind, &m->selection.excludes);
    take_exclusions(x, kind, &m->selection.group_excludes);
}

/* ---- metadata ---- */

static void take_schemas(const struct taking *x)
{
    const enum mirror_item_kind kind = MIRROR_ITEM_KIND_SCHEMA;
    const struct schema_comparison *c = x->m->schemas;
    enum schema_finding_kind serious =
        x->is_copying ? SCHEMA_FINDING_KIND_BLOCKER : SCHEMA_FINDING_KIND_SOURCE_WRITTEN;
    const char *reason = x->is_copying ? "schemas_not_copied" : "source_written";
    struct slice failure = c != NULL && x->is_copying ? c->error : SLICE_NULL;
    for (uint32_t i = 0; c != NULL && failure.n == 0 && i < c->findings.n; i++)
        if (c->findings.at[i].kind == serious) failure = c->findings.at[i].detail;
    for (uint32_t i = 0; i < x->m->items.n; i++)
        if (x->m->items.at[i].kind == kind) return; /* they are neither copied nor excluded */
    if (x->m->registry_url.n == 0)
        mirror_inventory_add(x->inv, kind, ALL, MIRROR_ITEM_STATE_LEFT_OUT);
    else if (failure.n > 0)
        mirror_inventory_not_copied(x->inv, kind, ALL, reason, "%s", text_of(x, failure));
    else if (x->is_copying)
        mirror_inventory_copied(x->inv, kind, ALL, x->m->metadata_age_ms);
}

void mirror_inventory_take(struct mirror_inventory *inv, const struct describe_mirrors_mirror *m)
{
    mirror_inventory_init(inv);
    const struct taking x = { inv, m, mirror_inventory_text(inv, m->name),
                              .is_copying = m->phase < MIRROR_PHASE_ENDING };
    /* After the promotion, the source is expected to go away. */
    if (x.is_copying) take_source(&x);
    take_topics(&x);
    if (x.is_copying) mirror_inventory_copied(inv, MIRROR_ITEM_KIND_TOPIC, ALL, m->records_age_ms);
    for (uint32_t i = 0; i < m->items.n; i++) {
        struct mirror_item item;
        bool fits = mirror_item_copy(&m->items.at[i], &inv->arena, &item);
        ASSERT(fits);
        ARRAY_APPEND(&inv->items, item);
    }
    take_schemas(&x);
    take_groups(&x);
    if (x.is_copying)
        mirror_inventory_copied(inv, MIRROR_ITEM_KIND_SETTING, ALL, m->metadata_age_ms);
}
