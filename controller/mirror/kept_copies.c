#include "controller/mirror/kept_copies.h"

#include <time.h>

#include "common/base/assert.h"
#include "common/base/kept_name.h"
#include "controller/mirror/status_plan.h"

enum { DELETIONS_MAX = 100 /* in one round */ };

/* A source without any of the copied topics may have lost its disks. The copies then keep their names,
 * so that a failover brings the records back, and nothing expires. */
static bool is_routine(const struct mirror_watch *w)
{
    return w->row.stored.is_standby && mirror_phase_is_copying(w->row.stored.phase) &&
           w->has_present_topic && store_feature_level(mirror_watch_store(w)) >= FEATURE_LEVEL_7;
}

bool kept_copies_will_rename(const struct mirror_watch *w, const struct observed_topic *t)
{
    return t->is_recreated && !t->is_excluded && is_routine(w) &&
           status_plan_kept(t) != DESCRIBE_MIRRORS_KEPT_NO &&
           strlen(t->row->name) + KEPT_NAME_HEAD_BYTES <= LIMIT_TOPIC_NAME;
}

/* Heads sort by their time. */
static const char *head_at(int64_t wall_ms, struct arena *a)
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm utc;
    ASSERT(gmtime_r(&seconds, &utc) != NULL);
    return arena_printf(a, KEPT_NAME_PREFIX "%04d%02d%02d-%02d%02d%02d.", utc.tm_year + 1900,
                        utc.tm_mon + 1, utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec);
}

/* Clients ignore a leader epoch below one that they have seen for the same name. Returns 0 until
 * all leaders have reported. */
static uint32_t highest_term_of(const struct observed_topic *t)
{
    uint32_t term = 0;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        if (t->partitions[i].report == NULL) return 0;
        if (t->partitions[i].report->term > term) term = t->partitions[i].report->term;
    }
    return term;
}

struct metadata_command_changed_topic_array kept_copies_plan(const struct mirror_watch *w,
                                                             struct arena *a)
{
    struct metadata_command_changed_topic_array out = { .n = 0 };
    if (!is_routine(w)) return out;
    int64_t now_ms = env_wall_ms(w->env), kept_ms = KEPT_COPY_DAYS * INT64_C(86400000);
    struct uuid expired[DELETIONS_MAX];
    size_t expired_n = query_expired_copies(mirror_watch_store(w),
                                            head_at(now_ms > kept_ms ? now_ms - kept_ms : 0, a),
                                            KEPT_COPIES_PER_NAME, expired, DELETIONS_MAX);
    out.at = arena_array(a, expired_n + w->topics.n, sizeof *out.at);
    ASSERT(out.at != NULL);
    for (size_t i = 0; i < expired_n; i++)
        out.at[out.n++] =
            (struct metadata_command_changed_topic){ .topic_id = expired[i],
                                                     .change = COMMAND_MIRROR_CHANGE_EXPIRE };
    for (const struct mirror_topic_row *row = w->topics.at; row < w->topics.at + w->topics.n;
         row++) {
        struct observed_topic t;
        if (!row->stored.is_source_deleted || !mirror_watch_observe(w, row, a, &t) ||
            !t.awaits_renaming || !t.is_listed ||
            status_plan_kept(&t) != DESCRIBE_MIRRORS_KEPT_YES || highest_term_of(&t) == 0)
            continue;
        out.at[out.n++] = (struct metadata_command_changed_topic){
            .topic_id = row->topic_id,
            .change = COMMAND_MIRROR_CHANGE_RENAME,
            .highest_term = highest_term_of(&t),
            .new_name = slice_of_text(arena_printf(a, "%s%s", head_at(now_ms, a), row->name))
        };
    }
    return out;
}
