/* Refuses a promotion that would let retention delete records which the source still keeps. */
#include "controller/mirror/mirror_watch.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "controller/mirror/promotion_plan.h"
#include "proto/mirror_selection.h"

bool mirroring_check_expiry(struct mirroring *m, const struct alter_mirror_request *q,
                            struct err *err)
{
    mirroring_load(m);
    const struct mirror_watch *w = mirroring_find(m, q->name);
    char names[LIMIT_TOPIC_NAME + 3] = "";
    size_t n = 0;
    bool has_more = false;
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to the mirror's partitions */
    for (size_t i = 0; w != NULL && !q->allows_expiry && i < w->topics.n; i++) {
        const struct mirror_topic_row *row = &w->topics.at[i];
        struct observed_topic t;
        if (q->topics.n > 0 && !mirror_patterns_match(&q->topics, slice_of_text(row->name)))
            continue;
        ASSERT(mirror_watch_observe(w, row, &arena, &t));
        if (!mirror_phase_is_copying(row->stored.phase) || !promotion_plan_needs_consent(&t))
            continue;
        has_more |= n + 2 + strlen(row->name) >= sizeof names;
        if (!has_more)
            n +=
                (size_t)snprintf(names + n, sizeof names - n, "%s%s", n > 0 ? ", " : "", row->name);
    }
    arena_close(&arena);
    err_set(
        err,
        "After a promotion, retention would delete records that the source still keeps, in %s%s. Raise retention.ms or retention.bytes at the source, or accept that with --allow-expiry.",
        names, has_more ? " and others that the status lists" : "");
    return n == 0;
}
