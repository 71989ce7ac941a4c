#include "controller/state/topic_fences.h"

#include "common/config/topic.h"
#include "controller/state/applying.h"
#include "proto/mirror_fence.h"

bool topic_fences_read(struct store *s, struct arena *a, const struct fenced_selection **out)
{
    struct sql q =
        sql_begin(s,
                  "SELECT DISTINCT value FROM topic_configs c CROSS JOIN topics t USING (topic_id)"
                  " WHERE c.name = '" TOPIC_FENCED_BY "' AND value GLOB '* *' AND t.state = 0");
    bool has_room = true;
    *out = NULL;
    while (has_room && sql_row(&q)) {
        struct fenced_selection *f = arena_alloc(a, sizeof *f);
        struct slice value = arena_slice(a, sql_text(&q));
        has_room = f != NULL && !slice_is_null(value) &&
                   mirror_fence_selection(value, a, &f->selection) &&
                   (f->owner_id = arena_text(a, mirror_fence_owner(value))) != NULL;
        if (!has_room) continue;
        f->next = *out;
        *out = f;
    }
    sql_end(&q);
    return has_room;
}

const struct fenced_selection *topic_fences_find(const struct fenced_selection *all,
                                                 struct slice topic)
{
    while (all != NULL && !mirror_fence_covers(&all->selection, topic)) all = all->next;
    return all;
}

struct slice topic_fences_value(struct store *s, struct arena *a, struct slice topic)
{
    struct sql q =
        SQL_QUERY(s,
                  "SELECT value FROM topics t CROSS JOIN topic_configs c USING (topic_id)"
                  " WHERE t.name = ? AND t.state = 0 AND value != ''"
                  " AND c.name = '" TOPIC_FENCED_BY "'",
                  topic);
    struct slice value = sql_row(&q) ? arena_slice(a, sql_text(&q)) : SLICE_NULL;
    sql_end(&q);
    return value;
}

void topic_fences_allow_new_topics(struct applying *a, struct slice owner_id)
{
    struct sql q = SQL_QUERY(a->s,
                             "UPDATE topic_configs SET value = ?1 WHERE name = '" TOPIC_FENCED_BY
                             "' AND instr(value, ?1 || ' ') = 1 RETURNING topic_id",
                             owner_id);
    while (sql_row(&q)) touch_topic(a, sql_uuid(&q));
    sql_end(&q);
}
