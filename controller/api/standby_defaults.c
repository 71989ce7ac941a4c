#include "controller/api/standby_defaults.h"

#include <stdlib.h>

#include "controller/state/query_mirrors.h"
#include "controller/state/topic_defaults.h"
#include "proto/mirror_selection.h"

static const char *const inherited[] = { "cleanup.policy",        "delete.retention.ms",
                                         "min.compaction.lag.ms", TOPIC_TIERING,
                                         "retention.bytes",       "retention.ms" };

enum { INHERITED_N = sizeof inherited / sizeof *inherited };

/* A compacted topic rejects records without a key, so that policy waits for the switch. Of the default of
 * tiering, copies inherit only false. */
static bool is_safer(const struct stored_mirror *m, const struct topic_option *option,
                     const char *theirs, const char *ours)
{
    if (option->type == TOPIC_OPTION_BOOLEAN) return true;
    if (option->type == TOPIC_OPTION_LIST)
        return !mirror_phase_is_copying(m->phase) && strstr(theirs, "delete") == NULL &&
               strstr(ours, "delete") != NULL;
    return file_option_is_safer(FILE_RETENTION_MS, strtoll(theirs, NULL, 10),
                                strtoll(ours, NULL, 10));
}

struct admin_outcome standby_defaults_inherit(struct topic_settings *s, struct slice name,
                                              struct config_entry_array *out)
{
    struct arena *arena = s->call->arena;
    struct store *store = metadata_group_store(s->call->controller->metadata);
    struct mirror_rows mirrors;
    const struct stored_mirror *m = NULL;
    *out = (struct config_entry_array){ 0 };
    if (query_mirrors(store, arena, &mirrors) != STATUS_OK) return admin_out_of_memory();
    for (size_t i = 0; m == NULL && i < mirrors.n; i++)
        if (mirrors.at[i].stored.is_standby &&
            mirror_selects_topic(&mirrors.at[i].stored.selection, name))
            m = &mirrors.at[i].stored;
    if (m == NULL) return admin_fine();
    out->at = arena_array(arena, INHERITED_N, sizeof *out->at);
    if (out->at == NULL) return admin_out_of_memory();
    for (size_t i = 0; i < INHERITED_N; i++) {
        const struct topic_option *option = topic_option_find(slice_of_text(inherited[i]));
        enum setting_source source;
        const char *theirs = query_source_default(store, arena, m->name, option);
        const char *ours = topic_settings_effective(s, option, (struct topic_traits){ 0 }, &source);
        if (theirs == NULL || !is_safer(m, option, theirs, ours)) continue;
        const char *row = arena_printf(arena, TOPIC_INHERITED_PREFIX "%s", option->name);
        if (row == NULL) return admin_out_of_memory();
        struct config_entry *entry = &out->at[out->n++];
        entry->name = slice_of_text(row);
        struct admin_outcome o = topic_settings_set(s, SETTING_SOURCE_CLUSTER, option,
                                                    slice_of_text(theirs), &entry->value);
        if (o.code != 0) return o;
    }
    return admin_fine();
}
