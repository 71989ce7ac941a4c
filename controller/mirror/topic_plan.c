#include "controller/mirror/topic_plan.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/config/file_option.h"
#include "controller/state/former_topics.h"
#include "proto/kafka_error.h"
#include "proto/mirror_selection.h"

enum topic_interest topic_plan_interest(const struct stored_mirror *m,
                                        const struct kafka_topic *source)
{
    struct slice name = slice_of_text(source->name);
    if (source->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
        mirror_topic_is_internal(name, source->is_internal))
        return TOPIC_IS_IGNORED;
    if (!mirror_selects_topic(&m->selection, name) ||
        mirror_leaves_provider_topic(&m->selection, name))
        return TOPIC_IS_LEFT_OUT;
    if (!mirror_patterns_match(&m->deleted_topics, name)) return TOPIC_IS_WANTED;
    struct uuid deleted_id = former_topics_deleted_id(m, name);
    if (uuid_is_zero(deleted_id) || uuid_is_zero(source->id)) return TOPIC_MAY_BE_LEFT_OUT;
    return uuid_equal(deleted_id, source->id) ? TOPIC_IS_LEFT_OUT : TOPIC_IS_WANTED;
}

bool topic_plan_wants(const struct stored_mirror *m, const struct kafka_topic *source)
{
    return mirror_phase_is_copying(m->phase) && topic_plan_interest(m, source) == TOPIC_IS_WANTED;
}

bool topic_plan_is_late(const struct stored_mirror *m, const struct kafka_topic *source)
{
    return !mirror_phase_is_copying(m->phase) && topic_plan_interest(m, source) == TOPIC_IS_WANTED;
}

enum source_presence topic_plan_presence(const struct mirror_topic_row *copy,
                                         const struct kafka_topic *source)
{
    if (source == NULL) return SOURCE_IS_UNSURE;
    if (source->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) return SOURCE_LACKS_TOPIC;
    if (source->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) return SOURCE_DENIES_TOPIC;
    if (source->error_code != 0) return SOURCE_IS_UNSURE;
    struct uuid copied_id = copy->stored.source_topic_id;
    if (!uuid_is_zero(copied_id) && !uuid_is_zero(source->id))
        return uuid_equal(copied_id, source->id) ? SOURCE_HAS_TOPIC : SOURCE_LACKS_TOPIC;
    /* Without ids, a topic is another one if it has shrunk, or was seen to be deleted. */
    bool is_other =
        copy->stored.is_source_deleted || source->partitions_n < (uint32_t)copy->partitions;
    return is_other ? SOURCE_LACKS_TOPIC : SOURCE_HAS_TOPIC;
}

/* ---- settings ---- */

static struct mirror_setting wanted_of(const struct mirror_settings *wanted,
                                       const struct topic_option *option)
{
    for (size_t i = 0; i < wanted->copied_n; i++)
        if (wanted->copied[i].option == option) return wanted->copied[i];
    return (struct mirror_setting){ .option = option };
}

static const char *stored_value(const struct config_rows *stored, const char *name)
{
    for (size_t i = 0; i < stored->n; i++)
        if (strcmp(stored->at[i].name, name) == 0) return stored->at[i].value;
    return NULL;
}

/* A NULL value removes the row. */
static void plan_row(const struct config_rows *stored, const char *name, const char *value,
                     struct config_entry_array *out)
{
    const char *before = stored_value(stored, name);
    if (before != value && (before == NULL || value == NULL || strcmp(before, value) != 0))
        out->at[out->n++] = (struct config_entry){ slice_of_text(name), slice_of_text(value) };
}

enum status topic_plan_settings(const struct mirror_settings *wanted,
                                const struct config_rows *stored,
                                const struct topic_config *defaults, struct arena *a,
                                struct config_entry_array *out, struct err *err)
{
    struct topic_config result = *defaults;
    if (!config_entry_array_init(out, a, 2 * (uint32_t)topic_options_count()))
        return STATUS_NO_MEMORY;
    out->n = 0;
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *option = topic_option(i);
        if (!mirror_settings_decide(wanted, option)) continue;
        const struct mirror_setting s = wanted_of(wanted, option);
        const char *inherited_name = arena_printf(a, TOPIC_INHERITED_PREFIX "%s", option->name);
        if (inherited_name == NULL) return STATUS_NO_MEMORY;
        plan_row(stored, inherited_name, s.inherited, out);
        plan_row(stored, option->name, s.is_own ? s.value : NULL, out);
        topic_config_apply(&result, slice_of_text(option->name), slice_of_text(s.value));
    }
    return topic_config_check(&result, err);
}

void topic_plan_inherit(const struct mirror_settings *wanted,
                        const struct mirror_recopied_topic *before, struct config_entry_array *out)
{
    for (uint32_t i = 0; before != NULL && i < before->settings.n; i++) {
        const struct mirror_kept_setting *s = &before->settings.at[i];
        const struct topic_option *option = topic_option_find(s->name);
        bool is_local = option != NULL ? !topic_option_is_staging(option) &&
                                             !mirror_settings_decide(wanted, option)
                                       : slice_equal_text(s->name, COPIED_TIERING_ROW);
        if (!is_local) continue;
        ASSERT(out->n < 2 * topic_options_count());
        out->at[out->n++] = (struct config_entry){ s->name, s->value };
    }
}

enum stated { STATED_NOTHING, STATED_FALSE, STATED_TRUE };

static enum stated stated_by(struct slice value)
{
    if (slice_is_null(value)) return STATED_NOTHING;
    return slice_equal_text(value, "true") ? STATED_TRUE : STATED_FALSE;
}

/* Returns the row's value, and removes from `out` the entry with which a new topic inherits it. */
static enum stated take_row(const struct config_rows *stored, const char *name,
                            struct config_entry_array *out)
{
    for (uint32_t i = 0; i < out->n; i++) {
        if (!slice_equal_text(out->at[i].name, name)) continue;
        enum stated inherited = stated_by(out->at[i].value);
        out->at[i] = out->at[--out->n];
        return inherited;
    }
    return stated_by(slice_of_text(stored_value(stored, name)));
}

bool topic_plan_tiering(struct tiering_copy copy, const struct config_rows *stored,
                        struct config_entry_array *out)
{
    static const char *const texts[] = { [STATED_FALSE] = "false", [STATED_TRUE] = "true" };
    static const char consent[] = "remote.log.delete.on.disable";
    static const char inherited[] = TOPIC_INHERITED_PREFIX TOPIC_TIERING;
    enum stated source = stated_by(slice_of_text(copy.stated));
    enum stated own = take_row(stored, TOPIC_TIERING, out);
    enum stated copied = take_row(stored, COPIED_TIERING_ROW, out);
    bool is_finalized = copy.feature_level >= FEATURE_LEVEL_8;
    bool follows = own == copied || own == STATED_NOTHING || own == source ||
                   source == STATED_FALSE || (source == STATED_TRUE && copy.is_reverse);
    /* The source of a reverse mirror may have left true out for lack of a bucket. */
    if (copy.is_reverse && source == STATED_NOTHING && own == STATED_TRUE) follows = false;
    /* Without a bucket, true would only raise alarms. */
    if (source == STATED_TRUE && own != STATED_TRUE && !(copy.has_bucket && is_finalized))
        source = STATED_NOTHING;
    /* The operator's earlier consent must not let the source delete records in this bucket. */
    if ((follows && own != source && source != STATED_TRUE) ||
        (copy.is_untiered_by_cluster && stored_value(stored, inherited) == NULL)) {
        take_row(stored, consent, out);
        plan_row(stored, consent, NULL, out);
    }
    plan_row(stored, inherited, copy.is_untiered_by_cluster ? "false" : NULL, out);
    plan_row(stored, TOPIC_TIERING, texts[follows ? source : own], out);
    plan_row(stored, COPIED_TIERING_ROW, follows && is_finalized ? texts[source] : NULL, out);
    return follows || copy.stated == NULL;
}

/* ---- the way back ---- */

static int compare_name(const void *name, const void *topic)
{
    return slice_compare(*(const struct slice *)name,
                         ((const struct describe_mirrors_topic *)topic)->name);
}

static const struct describe_mirrors_topic *find_copy(const struct describe_mirrors_mirror *m,
                                                      const char *topic, struct uuid local_id)
{
    struct slice name = slice_of_text(topic);
    if (m->topics.n == 0) return NULL;
    const struct describe_mirrors_topic *t =
        bsearch(&name, m->topics.at, m->topics.n, sizeof *t, compare_name);
    return t != NULL && uuid_equal(t->source_topic_id, local_id) ? t : NULL;
}

bool topic_plan_is_returned(const struct stored_mirror *m,
                            const struct describe_mirrors_mirror_array *theirs, const char *name,
                            struct uuid local_id)
{
    for (uint32_t i = 0; i < theirs->n; i++) {
        const struct describe_mirrors_topic *copy = find_copy(&theirs->at[i], name, local_id);
        if (copy == NULL) continue;
        /* The mirror that `m` reverses has ended earlier, and explains no later records. */
        bool is_predecessor = m->is_reverse && copy->phase == MIRROR_PHASE_ENDED &&
                              theirs->at[i].created_ms < m->created_ms;
        /* A standby must follow the source again once that is writable. */
        bool is_overdue = m->is_standby && copy->phase == MIRROR_PHASE_ENDED;
        if (!is_predecessor && !is_overdue) return true;
    }
    return false;
}

static int compare_origin(const void *name, const void *origin)
{
    return slice_compare(*(const struct slice *)name,
                         ((const struct describe_mirrors_origin *)origin)->name);
}

/* Returns NULL, or why the source has no promoted copy of `local`. */
static const char *find_ends(const struct describe_mirrors_response *theirs,
                             const struct topic_row *local, const struct kafka_topic *source,
                             struct int64_array *ends)
{
    for (uint32_t k = 0; k < theirs->mirrors.n; k++) {
        const struct describe_mirrors_topic *copy =
            find_copy(&theirs->mirrors.at[k], local->name, local->topic_id);
        if (copy == NULL || !uuid_equal(copy->topic_id, source->id)) continue;
        if (copy->phase != MIRROR_PHASE_ENDED)
            return "the source has not promoted its copy of this topic";
        for (uint32_t i = 0; i < ends->n && i < copy->partitions.n; i++)
            ends->at[i] = copy->partitions.at[i].end_offset;
        return NULL;
    }
    struct slice name = slice_of_text(local->name);
    const struct describe_mirrors_origin *origin =
        theirs->origins.n > 0
            ? bsearch(&name, theirs->origins.at, theirs->origins.n, sizeof *origin, compare_origin)
            : NULL;
    if (origin == NULL || !uuid_equal(origin->topic_id, source->id) ||
        !uuid_equal(origin->copy.source_topic_id, local->topic_id))
        return "no mirror of the source has copied this topic";
    for (uint32_t i = 0; i < ends->n && i < origin->copy.partitions.n; i++)
        ends->at[i] = origin->copy.partitions.at[i].end_offset;
    return NULL;
}

/* After a return, each cluster has promoted a copy of the other's topic. If the local copy continued
 * where the source's ended, it is the one in use, and must not become read-only. */
static bool is_promoted_later(const struct stored_mirror_topic *promoted,
                              const struct kafka_topic *source, const struct int64_array *ends)
{
    if (promoted == NULL || !uuid_equal(promoted->source_topic_id, source->id)) return false;
    bool continues = true, has_records = false;
    for (uint32_t i = 0; i < ends->n && i < promoted->partitions.n; i++) {
        continues &= promoted->partitions.at[i].start_offset == ends->at[i];
        has_records |= promoted->partitions.at[i].end_offset > ends->at[i];
    }
    return continues && has_records;
}

/* A reverse mirror asks its source, with DescribeMirrors, where that cluster's copy of the local
 * topic has ended. It continues the local topic only if the topic ids match in both directions,
 * and if this cluster has not promoted it later. From feature level 4, a promoted topic keeps
 * its row when its mirror is deleted. Below that level, the first mirror must still exist. */
enum status topic_plan_reverse(const struct describe_mirrors_response *theirs,
                               const struct stored_mirror_topic *promoted,
                               const struct topic_row *local, const struct kafka_topic *source,
                               struct arena *a, struct int64_array *ends, struct err *err)
{
    *ends = (struct int64_array){ .at = arena_array(a, (size_t)local->partitions, sizeof *ends->at),
                                  .n = (uint32_t)local->partitions };
    if (ends->at == NULL) return STATUS_NO_MEMORY;
    const char *obstacle = find_ends(theirs, local, source, ends);
    /* A partition that was added after the promotion has no end entry, and starts at 0. */
    for (uint32_t i = 0; i < ends->n; i++)
        if (ends->at[i] < 0) ends->at[i] = 0;
    if (obstacle == NULL && source->partitions_n < (uint32_t)local->partitions)
        obstacle = "the topic has more partitions here than at the source";
    if (obstacle == NULL)
        return is_promoted_later(promoted, source, ends) ? STATUS_CONFLICT : STATUS_OK;
    err_set(err, "%s", obstacle);
    return STATUS_NOT_FOUND;
}
