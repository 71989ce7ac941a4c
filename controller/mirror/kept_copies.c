/* Renames and expires a standby's copies of deleted topics.
 *
 * One command renames a copy, takes it out of the mirror, turns its retention off, and raises
 * the floor of leader epochs for its successor. The new name begins with a prefix, so that a
 * subscription to `orders.*` does not match it.
 *
 * After a switch, these rules apply:
 *
 * - A promoted copy counts as unwritten while each leader reports the log end of its end entry.
 *   A return excludes such copies from the reverse mirror, and checks them again before the
 *   switch (return_kept.c in the CLI). They stay in the standby's restarted mirror, as promoted
 *   topics, so that the next return and a later renaming still know them.
 * - A mirror remembers the promoted topics that were deleted in its cluster. The reverse mirror
 *   attaches the primary's original of such a topic as the copy of a deleted one, and renames it
 *   in the same command.
 * - On a promoted standby, CreateTopics asks the brokers for new reports before it renames a
 *   copy. A record that arrives between a report and the renaming stays in the renamed copy. */
#include "controller/mirror/kept_copies.h"

#include <time.h>

#include "common/base/assert.h"
#include "common/base/kept_name.h"
#include "controller/mirror/status_plan.h"
#include "controller/reconcile/sessions.h"
#include "proto/mirror_selection.h"

enum { DELETIONS_MAX = 100 /* in one round */ };

/* A source without any of the copied topics may have lost its disks. The copies then keep their names,
 * so that a failover brings the records back, and nothing expires. */
static bool is_routine(const struct mirror_watch *w)
{
    return w->row.stored.is_standby && mirror_phase_is_copying(w->row.stored.phase) &&
           w->has_present_topic && store_feature_level(mirror_watch_store(w)) >= FEATURE_LEVEL_7;
}

static bool has_room_for_head(const char *name)
{
    return strlen(name) + KEPT_NAME_HEAD_BYTES <= LIMIT_TOPIC_NAME;
}

bool kept_copies_will_rename(const struct mirror_watch *w, const struct observed_topic *t)
{
    return t->is_recreated && !t->is_excluded && is_routine(w) &&
           status_plan_kept(t) != DESCRIBE_MIRRORS_KEPT_NO && has_room_for_head(t->row->name);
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

static struct metadata_command_changed_topic renaming_of(struct uuid topic_id, const char *head,
                                                         const char *name, uint32_t highest_term,
                                                         struct arena *a)
{
    return (struct metadata_command_changed_topic){ .topic_id = topic_id,
                                                    .change = COMMAND_MIRROR_CHANGE_RENAME,
                                                    .highest_term = highest_term,
                                                    .new_name = slice_of_text(
                                                        arena_printf(a, "%s%s", head, name)) };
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
        out.at[out.n++] =
            renaming_of(row->topic_id, head_at(now_ms, a), row->name, highest_term_of(&t), a);
    }
    return out;
}

/* ---- topics that the source has deleted after a switch ---- */

bool kept_copies_is_withdrawn(const struct mirror_watch *w,
                              const struct describe_mirrors_response *theirs,
                              const struct topic_row *local)
{
    const struct stored_mirror *m = &w->row.stored;
    struct slice name = slice_of_text(local->name);
    if (theirs == NULL || !m->is_reverse || !m->is_standby || !mirror_phase_is_copying(m->phase) ||
        store_feature_level(mirror_watch_store(w)) < FEATURE_LEVEL_7 ||
        local->state != TOPIC_ACTIVE || !mirror_selects_topic(&m->selection, name) ||
        kept_name_original(name).n > 0 || !has_room_for_head(local->name))
        return false;
    for (uint32_t i = 0; i < theirs->mirrors.n; i++)
        if (mirror_has_deleted_copy(&theirs->mirrors.at[i], local->topic_id)) return true;
    return false;
}

/* Adds two changes, or none. */
static void plan_withdrawal(const struct mirror_watch *w, const struct topic_row *local,
                            const char *head, struct arena *a,
                            struct metadata_command_changed_topic_array *out)
{
    struct stored_mirror_topic *copy;
    ASSERT(query_mirror_topic(mirror_watch_store(w), a, local->topic_id, &copy) == STATUS_OK);
    bool is_attached = copy != NULL && copy->phase != MIRROR_PHASE_ENDED;
    if (is_attached && (!slice_equal(copy->mirror, w->row.stored.name) || copy->is_source_deleted ||
                        !mirror_phase_is_copying(copy->phase)))
        return;
    for (uint32_t i = 0; i < out->n; i++)
        if (uuid_equal(out->at[i].topic_id, local->topic_id)) return;
    out->at[out->n++] = (struct metadata_command_changed_topic){
        .topic_id = local->topic_id,
        .change = is_attached ? COMMAND_MIRROR_CHANGE_SOURCE_DELETED : COMMAND_MIRROR_CHANGE_ATTACH,
        .is_source_deleted = true
    };
    out->at[out->n++] = renaming_of(local->topic_id, head, local->name,
                                    sessions_highest_term(w->all->opts.sessions), a);
}

struct metadata_command_changed_topic_array
kept_copies_plan_withdrawals(const struct mirror_watch *w,
                             const struct describe_mirrors_response *theirs, struct arena *a)
{
    struct metadata_command_changed_topic_array out = { .n = 0 };
    if (theirs == NULL) return out;
    const char *head = head_at(env_wall_ms(w->env), a);
    size_t deleted_n = 0;
    for (uint32_t i = 0; i < theirs->mirrors.n; i++)
        deleted_n += theirs->mirrors.at[i].deleted_ids.n;
    out.at = arena_array(a, 2 * deleted_n, sizeof *out.at);
    for (uint32_t i = 0; i < theirs->mirrors.n; i++) {
        const struct mirror_deleted_topic_array *deleted = &theirs->mirrors.at[i].deleted_ids;
        for (uint32_t k = 0; k < deleted->n; k++) {
            struct topic_row local;
            if (query_topic_by_id(mirror_watch_store(w), a, deleted->at[k].source_topic_id,
                                  &local) == STATUS_OK &&
                kept_copies_is_withdrawn(w, theirs, &local))
                plan_withdrawal(w, &local, head, a, &out);
        }
    }
    return out;
}

/* ---- names that are created again after a switch ---- */

/* If the source had lost all topics, the applications need the copies under their names. */
static bool has_copy_in_use(const struct mirror_watch *w)
{
    for (size_t i = 0; i < w->topics.n; i++)
        if (!w->topics.at[i].stored.is_source_deleted) return true;
    return false;
}

static const struct mirror_watch *find_promoted_copy(struct mirroring *m, struct slice name)
{
    mirroring_load(m);
    for (size_t i = 0; i < m->watches.n; i++) {
        const struct mirror_watch *w = m->watches.at[i];
        const struct mirror_topic_row *row = mirror_watch_row(w, name);
        if (row != NULL && row->stored.is_source_deleted &&
            row->stored.phase == MIRROR_PHASE_ENDED && w->row.stored.is_standby &&
            has_copy_in_use(w) && store_feature_level(mirror_watch_store(w)) >= FEATURE_LEVEL_7)
            return w;
    }
    return NULL;
}

bool mirroring_may_free_name(struct mirroring *m, struct slice name)
{
    return find_promoted_copy(m, name) != NULL;
}

static bool add_if_unwritten(const struct mirror_watch *w, const struct mirror_topic_row *row,
                             const char *head, struct arena *a,
                             struct metadata_command_changed_topic_array *out)
{
    struct observed_topic t;
    if (row->stored.phase != MIRROR_PHASE_ENDED || !has_room_for_head(row->name) ||
        !mirror_watch_observe(w, row, a, &t) || status_plan_kept(&t) != DESCRIBE_MIRRORS_KEPT_YES)
        return false;
    out->at[out->n] = renaming_of(row->topic_id, head, row->name, highest_term_of(&t), a);
    return !slice_is_null(out->at[out->n++].new_name);
}

bool mirroring_plan_renaming(struct mirroring *m, struct slice name, struct arena *a,
                             struct metadata_command *command)
{
    const struct mirror_watch *w = find_promoted_copy(m, name);
    if (w == NULL) return false;
    const struct mirror_topic_row *copy = mirror_watch_row(w, name);
    const char *head = head_at(env_wall_ms(w->env), a);
    struct metadata_command_changed_topic_array changes = {
        .at = arena_array(a, 1 + w->staging_topics, sizeof *changes.at)
    };
    if (head == NULL || changes.at == NULL || !add_if_unwritten(w, copy, head, a, &changes))
        return false;
    for (const struct mirror_topic_row *row = w->topics.at; row < w->topics.at + w->topics.n;
         row++) {
        struct topic_row target;
        if (row->stored.is_source_deleted &&
            query_staging_target(mirror_watch_store(w), a, row->topic_id, &target) &&
            uuid_equal(target.topic_id, copy->topic_id) &&
            !add_if_unwritten(w, row, head, a, &changes))
            return false;
    }
    *command = (struct metadata_command){
        .kind = METADATA_COMMAND_CHANGE_MIRROR_TOPICS,
        .change_mirror_topics = { .name = w->row.stored.name,
                                  .checked_version = w->row.version,
                                  .topics = changes },
    };
    return true;
}
