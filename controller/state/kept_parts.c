#include "controller/state/kept_parts.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/kept_name.h"
#include "common/config/topic.h"
#include "controller/state/applying.h"
#include "controller/state/group_configs.h"
#include "controller/state/query.h"
#include "proto/config_entries.h"

#define GROUP_PREFIX KEPT_SETTING_PREFIX "group."     /* before the name of the group's setting */
#define STAGING_PREFIX KEPT_SETTING_PREFIX "staging." /* before a number; the value is a topic id */
#define UNUPLOADED KEPT_SETTING_PREFIX "unuploaded"

int64_t kept_parts_unuploaded_offsets(const struct config_entry_array *settings)
{
    char digits[24];
    slice_to_text(config_entries_value(settings, UNUPLOADED), digits, sizeof digits);
    return strtoll(digits, NULL, 10);
}

struct config_entry kept_parts_staging_note(struct arena *arena, uint32_t number,
                                            struct uuid staging_id)
{
    char id[UUID_TEXT_SIZE];
    uuid_to_text(staging_id, id);
    return (struct config_entry){ slice_of_text(arena_printf(arena, STAGING_PREFIX "%u", number)),
                                  arena_slice(arena, slice_of_text(id)) };
}

bool kept_parts_staging_id(const struct config_entry *setting, struct uuid *out)
{
    char id[UUID_TEXT_SIZE];
    if (!slice_has_prefix(setting->name, STAGING_PREFIX)) return false;
    slice_to_text(setting->value, id, sizeof id);
    return uuid_from_text(id, out);
}

static struct config_entry_array settings_of(struct applying *a, struct arena *arena,
                                             struct slice group)
{
    struct config_entry_array settings;
    enum status s = group_configs_of(a->s, arena, group, &settings);
    ASSERT(s == STATUS_OK);
    return settings;
}

static void set_group(struct applying *a, struct slice group, struct config_entry_array changes)
{
    if (changes.n > 0)
        apply_set_group_configs(a, &(struct metadata_command_set_group_configs){
                                       .group_id = group, .configs = changes });
}

void kept_parts_note(struct applying *a, const struct metadata_command_delete_topic *x)
{
    struct arena arena;
    if (store_feature_level(a->s) < FEATURE_LEVEL_8) return;
    for (uint32_t i = 0; i < x->staging_ids.n; i++) {
        arena_init(&arena, SIZE_MAX);
        struct config_entry note = kept_parts_staging_note(&arena, i, x->staging_ids.at[i]);
        SQL_RUN(a->s, "REPLACE INTO topic_configs (topic_id, name, value) VALUES (?, ?, ?)",
                x->topic_id, note.name, note.value);
        arena_close(&arena);
    }
    if (x->unuploaded_offsets != 0)
        SQL_RUN(a->s,
                "REPLACE INTO topic_configs (topic_id, name, value) VALUES (?, '" UNUPLOADED
                "', ?)",
                x->topic_id, x->unuploaded_offsets);
    SQL_RUN(a->s,
            "REPLACE INTO topic_configs (topic_id, name, value)"
            " SELECT ?1, '" GROUP_PREFIX "' || name, value FROM group_configs WHERE group_id ="
            " (SELECT CAST(value AS BLOB) FROM topic_configs"
            " WHERE topic_id = ?1 AND name = '" TOPIC_QUEUE_GROUP "')",
            x->topic_id);
    if (x->queue_group.n == 0) return;
    arena_init(&arena, SIZE_MAX);
    struct config_entry_array removals = settings_of(a, &arena, x->queue_group);
    for (uint32_t i = 0; i < removals.n; i++) removals.at[i].value = SLICE_NULL;
    set_group(a, x->queue_group, removals);
    arena_close(&arena);
}

static struct config_entry_array noted_settings(struct applying *a, struct arena *arena,
                                                struct uuid topic_id)
{
    struct config_rows rows;
    enum status s = query_topic_configs(a->s, arena, topic_id, &rows);
    ASSERT(s == STATUS_OK);
    struct config_entry_array noted = { .at = arena_array(arena, rows.n, sizeof *noted.at) };
    for (const struct config_row *r = rows.at; r < rows.at + rows.n; r++)
        if (slice_has_prefix(slice_of_text(r->name), GROUP_PREFIX))
            noted.at[noted.n++] =
                (struct config_entry){ slice_of_text(r->name + strlen(GROUP_PREFIX)),
                                       slice_of_text(r->value) };
    return noted;
}

void kept_parts_restore(struct applying *a, struct uuid topic_id, struct slice group)
{
    struct arena arena;
    if (store_feature_level(a->s) < FEATURE_LEVEL_8) return;
    arena_init(&arena, SIZE_MAX);
    if (group.n > 0 && settings_of(a, &arena, group).n == 0)
        set_group(a, group, noted_settings(a, &arena, topic_id));
    arena_close(&arena);
    SQL_RUN(a->s,
            "DELETE FROM topic_configs WHERE topic_id = ?"
            " AND (name = '" UNUPLOADED "' OR name GLOB '" GROUP_PREFIX
            "*' OR name GLOB '" STAGING_PREFIX "*')",
            topic_id);
}
