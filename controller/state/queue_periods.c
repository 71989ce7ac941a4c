#include "controller/state/queue_periods.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "common/config/topic_role.h"
#include "controller/plan/mirror_steps.h"
#include "controller/state/query_mirrors.h"

/* The period that the topic's own retention.ms gives it, or 0. A period that follows the cluster's
 * default is left alone, because that default can be in the brokers' files. */
static int64_t older_period_ms(struct applying *a, struct arena *arena, struct uuid topic_id)
{
    struct config_rows rows;
    struct topic_config c = topic_config_default();
    ASSERT(query_topic_configs(a->s, arena, topic_id, &rows) == STATUS_OK);
    c.retention_ms = -1;
    for (size_t i = 0; i < rows.n; i++)
        topic_config_apply(&c, slice_of_text(rows.at[i].name), slice_of_text(rows.at[i].value));
    topic_role_resolve(&c, topic_id, SLICE_NULL, false);
    return c.queue_period_ms == 0 ? c.role.period_ms : 0;
}

/* retention.ms stays, because it also says how long consumer groups keep their unread records. */
static void convert(struct applying *a, struct arena *arena, struct uuid topic_id)
{
    struct stored_mirror_topic *copy;
    int64_t period_ms = older_period_ms(a, arena, topic_id);
    if (period_ms == 0) return;
    ASSERT(query_mirror_topic(a->s, arena, topic_id, &copy) == STATUS_OK);
    if (copy != NULL && mirror_phase_is_copying(copy->phase)) return; /* it follows its source */
    SQL_RUN(a->s,
            "REPLACE INTO topic_configs (topic_id, name, value) VALUES"
            " (?, '" TOPIC_QUEUE_RETENTION "', 'true'), (?, '" TOPIC_QUEUE_PERIOD "', ?)",
            topic_id, topic_id, slice_of_text(arena_printf(arena, "%" PRId64, period_ms)));
    touch_topic(a, topic_id);
}

void queue_periods_convert(struct applying *a)
{
    struct topic_rows topics;
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to the number of topics */
    ASSERT(query_topics(a->s, &arena, &topics) == STATUS_OK);
    for (size_t i = 0; i < topics.n && !a->s->is_full; i++)
        convert(a, &arena, topics.at[i].topic_id);
    arena_close(&arena);
}
