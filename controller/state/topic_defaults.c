#include "controller/state/topic_defaults.h"

#include "controller/state/applying.h"
#include "controller/state/restore_state.h"

enum tiering_default tiering_default_of(struct store *s)
{
    struct sql q = sql_begin(s, "SELECT value FROM cluster_configs"
                                " WHERE name = '" FILE_TIERING_ROW "'");
    enum tiering_default result = TIERING_DEFAULT_UNDECIDED;
    if (sql_row(&q))
        result = slice_equal_text(sql_text(&q), "true") ? TIERING_DEFAULT_ON : TIERING_DEFAULT_OFF;
    sql_end(&q);
    return result;
}

bool tiering_is_inherited(struct store *s)
{
    return SQL_NUMBER(s,
                      "SELECT lower(trim(value)) = 'true' FROM cluster_configs WHERE name IN"
                      " ('remote.storage.enable', 'log.remote.storage.enable', '" FILE_TIERING_ROW
                      "')"
                      " ORDER BY name = '" FILE_TIERING_ROW "' LIMIT 1") != 0;
}

void tiering_default_keep(struct applying *a)
{
    if (restore_topics_in_the_way(a->s) == 0) return;
    SQL_RUN(a->s, "REPLACE INTO cluster_configs (name, value) VALUES (?, 'false')",
            slice_of_text(FILE_TIERING_ROW));
}

const char *query_source_default(struct store *s, struct arena *arena, struct slice mirror,
                                 const struct topic_option *option)
{
    struct sql q = SQL_QUERY(s,
                             "SELECT c.value FROM mirror_topics m JOIN topics t USING (topic_id)"
                             " JOIN topic_configs c USING (topic_id)"
                             " WHERE m.mirror = ? AND c.name = '" TOPIC_INHERITED_PREFIX "' || ?"
                             " ORDER BY t.version DESC LIMIT 1",
                             mirror, slice_of_text(option->name));
    const char *value = sql_row(&q) ? arena_text(arena, sql_text(&q)) : NULL;
    sql_end(&q);
    return value;
}
