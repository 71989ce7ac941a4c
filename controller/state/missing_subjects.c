#include "controller/state/missing_subjects.h"

#include "common/base/feature_level.h"
#include "common/config/topic.h"
#include "controller/state/sql.h"

static bool prepend_all(struct store *s, struct arena *a, const char *setting, const char *suffix,
                        struct missing_subject **list)
{
    struct sql q = sql_begin(
        s, "SELECT topic_id, (SELECT count(*) FROM partitions p WHERE p.topic_id = t.topic_id),"
           " EXISTS (SELECT 1 FROM schema_versions WHERE subject = t.name || ?2), t.name"
           " FROM topic_configs c JOIN topics t USING (topic_id)"
           " WHERE c.name = ?1 AND c.value = 'true' AND NOT EXISTS"
           " (SELECT 1 FROM schema_versions WHERE subject = t.name || ?2 AND NOT is_deleted)");
    sql_bind_text(&q, slice_of_text(setting));
    sql_bind_text(&q, slice_of_text(suffix));
    bool fits = true;
    while (fits && sql_row(&q)) {
        struct missing_subject m = { .setting = setting, .next = *list };
        m.topic_id = sql_uuid(&q);
        m.partitions = (int32_t)sql_int(&q);
        m.has_deleted_versions = sql_int(&q) != 0;
        m.topic = arena_text(a, sql_text(&q));
        m.subject = m.topic != NULL ? arena_printf(a, "%s%s", m.topic, suffix) : NULL;
        *list = arena_alloc(a, sizeof m);
        fits = m.subject != NULL && *list != NULL;
        if (fits) **list = m;
    }
    sql_end(&q);
    return fits;
}

bool missing_subjects_find(struct store *s, struct arena *a, struct missing_subject **out)
{
    *out = NULL;
    if (store_feature_level(s) < FEATURE_LEVEL_4) return true;
    return prepend_all(s, a, TOPIC_KEY_VALIDATION, "-key", out) &&
           prepend_all(s, a, TOPIC_VALUE_VALIDATION, "-value", out);
}
