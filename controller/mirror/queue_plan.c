#include "controller/mirror/queue_plan.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/trace.h"
#include "common/config/group.h"
#include "common/config/staging_topic.h"
#include "common/security/copy_path.h"

/* A hidden entry among a group's settings: "MIRROR SINCE_VERSION CHECKSUM" of the last copy. */
#define COPIED_ENTRY "flotilla.mirror.copied"

enum { CONFIG_SOURCE_TOPIC = 1, CONFIG_SOURCE_GROUP = 8 };

struct string_array queue_plan_keys(enum acl_resource_type type, struct arena *a)
{
    bool is_group = type == ACL_RESOURCE_GROUP;
    size_t options_n = is_group ? group_options_count() : topic_options_count_with_staging();
    struct string_array keys = { .at = arena_array(a, options_n + COPY_PATH_KINDS + 1,
                                                   sizeof *keys.at) };
    ASSERT(keys.at != NULL);
    for (size_t i = 0; i < options_n; i++)
        keys.at[keys.n++] = slice_of_text(is_group ? group_option(i)->name : topic_option(i)->name);
    for (enum copy_path_kind kind = 0; kind < COPY_PATH_KINDS; kind++)
        if (copy_path_type(kind)->resource_type == type)
            keys.at[keys.n++] = slice_of_text(copy_path_type(kind)->owner_entry);
    if (!is_group) keys.at[keys.n++] = slice_of_text(STAGING_HAS_RECEIPTS);
    return keys;
}

static const struct describe_configs_config *
find(const struct describe_configs_config_array *source, const char *name)
{
    for (uint32_t i = 0; i < source->n; i++)
        if (slice_equal_text(source->at[i].name, name) && !slice_is_null(source->at[i].value))
            return &source->at[i];
    return NULL;
}

/* Brokers refuse every copy for an owner that they cannot parse, so such an owner stays unparsable. */
static struct slice owner_of(const struct describe_configs_config_array *source, const char *entry,
                             struct arena *a)
{
    const struct describe_configs_config *c = find(source, entry);
    struct copy_owner owner;
    if (c == NULL) return SLICE_NULL;
    return copy_owner_parse(c->value, &owner) ? slice_of_text(arena_text(a, c->value))
                                              : slice_of_text("unknown");
}

static struct config_entry_array entries_new(struct arena *a, size_t capacity)
{
    struct config_entry_array entries = { .at = arena_array(a, capacity, sizeof *entries.at) };
    ASSERT(entries.at != NULL);
    return entries;
}

/* ---- staging topics ---- */

static enum status check_staging(const struct describe_configs_config_array *source,
                                 struct err *err)
{
    const struct describe_configs_config *target = find(source, STAGING_DELIVER_TO);
    if (find(source, STAGING_HAS_RECEIPTS) == NULL)
        err_set(
            err,
            "a staging topic and its pending messages are copied only from feature level 5; upgrade the source, or exclude the topic");
    else if (target == NULL || target->source != CONFIG_SOURCE_TOPIC)
        err_set(err, "the source does not name the target of this staging topic");
    else
        return STATUS_OK;
    return STATUS_INVALID;
}

static void change_row(struct config_entry_array *changes, const struct config_rows *stored,
                       const char *name, struct slice wanted)
{
    struct slice before = SLICE_NULL;
    for (size_t i = 0; i < stored->n; i++)
        if (strcmp(stored->at[i].name, name) == 0) before = slice_of_text(stored->at[i].value);
    config_entries_add_change(changes, name, before, wanted);
}

enum status queue_plan_staging(enum mirror_phase phase,
                               const struct describe_configs_config_array *source,
                               const struct config_rows *stored, struct arena *a,
                               struct config_entry_array *changes, struct err *err)
{
    if (check_staging(source, err) != STATUS_OK) return STATUS_INVALID;
    struct config_entry_array all =
        entries_new(a, changes->n + topic_options_count_with_staging() + COPY_PATH_KINDS);
    for (uint32_t i = 0; i < changes->n; i++) all.at[all.n++] = changes->at[i];
    /* A source without a fence is paused so that the promoted copy can take over its deliveries. */
    const struct describe_configs_config *fence = find(source, TOPIC_FENCED_BY);
    bool copies_pause = phase < MIRROR_PHASE_PROMOTING || (fence != NULL && fence->value.n > 0);
    for (size_t i = topic_options_count(); i < topic_options_count_with_staging(); i++) {
        const struct topic_option *option = topic_option(i);
        const struct describe_configs_config *c = find(source, option->name);
        struct topic_value value;
        bool is_set = c != NULL && c->source == CONFIG_SOURCE_TOPIC &&
                      (copies_pause || strcmp(option->name, STAGING_DELIVER_PAUSED) != 0);
        if (is_set && topic_value_parse(option, c->value, &value, err) != STATUS_OK)
            return STATUS_INVALID;
        change_row(&all, stored, option->name,
                   is_set ? arena_slice(a, slice_of_text(value.text)) : SLICE_NULL);
    }
    for (enum copy_path_kind kind = 0; kind < COPY_PATH_KINDS; kind++) {
        const struct copy_path_type *path = copy_path_type(kind);
        if (path->resource_type == ACL_RESOURCE_TOPIC)
            change_row(&all, stored, path->owner_entry, owner_of(source, path->owner_entry, a));
    }
    *changes = all;
    return STATUS_OK;
}

/* ---- groups ---- */

struct slice queue_plan_group_mirror(const struct config_entry_array *stored)
{
    struct slice mark = config_entries_value(stored, COPIED_ENTRY);
    const uint8_t *space = mark.n > 0 ? memchr(mark.at, ' ', mark.n) : NULL;
    return space != NULL ? slice_of(mark.at, (size_t)(space - mark.at)) : SLICE_NULL;
}

static struct slice group_value(const struct describe_configs_config_array *source,
                                const struct group_option *option, struct arena *a,
                                struct err *left_out)
{
    const struct describe_configs_config *c = find(source, option->name);
    struct topic_value value;
    if (c == NULL || c->source != CONFIG_SOURCE_GROUP) return SLICE_NULL;
    if (group_value_parse(option, c->value, &value, NULL) == STATUS_OK)
        return slice_of_text(arena_text(a, slice_of_text(value.text)));
    if (left_out->text[0] == '\0')
        err_set(left_out, "Flotilla does not accept the value of %s", option->name);
    return SLICE_NULL;
}

static void note_unknown_setting(const struct describe_configs_config_array *source,
                                 struct err *left_out)
{
    char name[TRACE_ESCAPED_SIZE];
    for (uint32_t i = 0; i < source->n && left_out->text[0] == '\0'; i++)
        if (source->at[i].source == CONFIG_SOURCE_GROUP &&
            group_option_find(source->at[i].name) == NULL)
            err_set(left_out, "Flotilla has no setting %s", trace_escape(source->at[i].name, name));
}

struct group_settings_plan queue_plan_group(const struct group_settings_view *v, struct arena *a)
{
    struct group_settings_plan plan = { .changes = entries_new(a, group_options_count() + 2),
                                        .is_removal = true };
    uint32_t checksum = 0;
    for (size_t i = 0; i <= group_options_count(); i++) {
        bool is_owner = i == group_options_count();
        const char *name =
            is_owner ? copy_path_type(COPY_PATH_DEAD_LETTERS)->owner_entry : group_option(i)->name;
        struct slice value = is_owner ? owner_of(&v->source, name, a)
                                      : group_value(&v->source, group_option(i), a, &plan.left_out);
        config_entries_add_change(&plan.changes, name, config_entries_value(&v->stored, name),
                                  value);
        if (slice_is_null(value)) continue;
        plan.is_removal = false;
        checksum = crc32c(crc32c(checksum, name, strlen(name)), value.at, value.n);
    }
    note_unknown_setting(&v->source, &plan.left_out);

    struct slice stored_mark = config_entries_value(&v->stored, COPIED_ENTRY);
    struct slice mark = slice_of_text(
        arena_printf(a, "%s %" PRIu64 " %08" PRIx32, v->mirror, v->since_version, checksum));
    bool is_copy = slice_equal_text(queue_plan_group_mirror(&v->stored), v->mirror);
    bool may_replace =
        is_copy ? !slice_equal(stored_mark, mark) : v->stored.n == 0 || v->is_reverse;
    plan.keeps_local = plan.changes.n > 0 && !may_replace && !v->is_standby;
    if (plan.keeps_local)
        plan.changes.n = 0;
    else
        config_entries_add_change(&plan.changes, COPIED_ENTRY, stored_mark,
                                  plan.is_removal ? SLICE_NULL : mark);
    return plan;
}
