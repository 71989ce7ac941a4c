/* One command renames a copy, takes it out of the mirror, turns its retention off, and raises the
 * floor of leader epochs for its successor. The new name begins with a prefix, so no client finds the
 * copy where it would look for the topic.
 *
 * A source that has lost all its topics has more likely had a disaster. The mirror then pauses
 * (topic_sync.c), so that a failover brings the topics back with their ACLs.
 *
 * A mirror remembers the promoted topics that were deleted in its cluster. The reverse mirror of a
 * return attaches the primary's original of such a topic as the copy of a deleted one, and renames
 * it in the same command.
 *
 * An upgrade must delete nothing, so these copies never expire:
 *
 * - Those that were renamed before feature level 8 was finalized.
 * - Those that were already kept under their live names, by 0.7.0 or by a mirror that was no standby
 *   yet. They get the year 9999, so 0.7.0 also keeps them after a rollback. */
#include "controller/mirror/kept_copies.h"

#include <time.h>

#include "common/base/assert.h"
#include "common/base/kept_name.h"
#include "common/config/staging_topic.h"
#include "controller/mirror/status_plan.h"
#include "controller/reconcile/sessions.h"
#include "proto/mirror_selection.h"

enum { CHANGES_MAX = 10000 /* in one command, which stays below LIMIT_COMMAND_BYTES */ };

enum expiry { EXPIRES_IN_TIME, EXPIRES_NEVER };

/* Heads sort by their time. */
static const char *head_at(int64_t wall_ms, enum expiry expiry, struct arena *a)
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm utc;
    ASSERT(gmtime_r(&seconds, &utc) != NULL);
    return arena_printf(a, KEPT_NAME_PREFIX "%04d%02d%02d-%02d%02d%02d.",
                        expiry == EXPIRES_NEVER ? 9999 : utc.tm_year + 1900, utc.tm_mon + 1,
                        utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec);
}

/* ---- renaming ---- */

static bool renames(const struct mirror_watch *w)
{
    return w->row.stored.is_standby && mirror_phase_is_copying(w->row.stored.phase);
}

bool kept_copies_follows_deletion(const struct mirror_watch *w, const struct mirror_topic_row *row)
{
    return mirror_phase_is_copying(row->stored.phase) &&
           (!row->stored.is_source_deleted || renames(w));
}

/* A queue and its staging topics count as one. */
bool kept_copies_source_is_emptied(const struct mirror_watch *w)
{
    size_t vanished = 0, deleted = 0;
    for (const struct mirror_topic_row *row = w->topics.at; row < w->topics.at + w->topics.n;
         row++) {
        enum source_presence presence = mirror_watch_presence(w, row);
        if (presence == SOURCE_HAS_TOPIC || presence == SOURCE_DENIES_TOPIC) return false;
        if (!kept_copies_follows_deletion(w, row)) continue;
        vanished += !is_staging_topic(row->topic_id);
        deleted += presence == SOURCE_LACKS_TOPIC;
    }
    return vanished > 1 && deleted > 0;
}

/* Clients ignore a leader epoch below one that they have seen for the same name. */
static struct metadata_command_changed_topic renaming_of(struct mirror_watch *w,
                                                         struct uuid topic_id, const char *head,
                                                         const char *name, struct arena *a)
{
    const char *new_name =
        arena_printf(a, "%s%s", head, arena_text(a, kept_name_tail(slice_of_text(name), a)));
    TRACE_INFO(w->env->trace, "renaming a deleted topic's copy mirror=%s topic=%s to=%s", w->name,
               name, new_name);
    w->cut_short_ms = env_now_ms(w->env);
    return (struct metadata_command_changed_topic){
        .topic_id = topic_id,
        .change = COMMAND_MIRROR_CHANGE_RENAME,
        .highest_term = sessions_highest_term(w->all->opts.sessions),
        .new_name = slice_of_text(new_name),
    };
}

/* 0.7.0 promoted such copies with the others. One that was not written to since gives its name up
 * once it has stayed behind in a return, or has a successor. */
static bool is_left_over(const struct mirror_watch *w, const struct mirror_topic_row *row,
                         struct arena *a)
{
    struct observed_topic t;
    return row->stored.is_source_deleted && row->stored.phase == MIRROR_PHASE_ENDED &&
           mirror_watch_observe(w, row, a, &t) && !t.is_excluded &&
           (t.is_recreated || row->stored.since_version < w->row.stored.since_version) &&
           status_plan_kept(&t) == DESCRIBE_MIRRORS_KEPT_YES;
}

struct metadata_command_changed_topic_array
kept_copies_plan(struct mirror_watch *w, uint32_t missing_rounds, struct arena *a)
{
    struct metadata_command_changed_topic_array out = { .n = 0 };
    int64_t now_ms = env_wall_ms(w->env);
    ASSERT(missing_rounds > 0 && w->loss != SOURCE_LOSS_SUSPECTED);
    for (size_t i = 0; i < w->topics.n && out.n < CHANGES_MAX; i++) {
        const struct mirror_topic_row *row = &w->topics.at[i];
        bool was_kept = row->stored.is_source_deleted;
        bool is_due = kept_copies_follows_deletion(w, row) &&
                      mirror_watch_topic(w, row->name)->missing_rounds >= missing_rounds;
        if (!is_due && !(renames(w) && is_left_over(w, row, a))) continue;
        if (out.at == NULL) out.at = arena_array(a, 2 * w->topics.n, sizeof *out.at);
        if (!was_kept) {
            TRACE_WARN(w->env->trace, "the source has deleted a topic mirror=%s topic=%s", w->name,
                       row->name);
            out.at[out.n++] = (struct metadata_command_changed_topic){
                .topic_id = row->topic_id, .change = COMMAND_MIRROR_CHANGE_SOURCE_DELETED
            };
        }
        if (renames(w))
            out.at[out.n++] =
                renaming_of(w, row->topic_id,
                            head_at(now_ms, was_kept ? EXPIRES_NEVER : EXPIRES_IN_TIME, a),
                            row->name, a);
    }
    return out;
}

static void on_renamed(struct command_op *op, enum status result)
{
    struct mirror_watch *w = CONTAINER_OF(op, struct mirror_watch, renaming_op);
    if (result == STATUS_OK && op->applied.status != STATUS_OK)
        TRACE_WARN(w->env->trace, "cannot rename deleted topics' copies mirror=%s error=\"%s\"",
                   w->name, op->applied.text);
}

void mirroring_rename_missing(struct mirroring *m, struct slice name)
{
    mirroring_load(m);
    struct mirror_watch *w = mirroring_find(m, name);
    if (w == NULL || w->loss != SOURCE_LOSS_NONE || !renames(w)) return;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct metadata_command command = {
        .kind = METADATA_COMMAND_CHANGE_MIRROR_TOPICS,
        .change_mirror_topics = { .name = name,
                                  .checked_version = w->row.version,
                                  .topics = kept_copies_plan(w, 1, &arena) },
    };
    command_forget(&w->renaming_op);
    w->renaming_op = (struct command_op){ .cb = on_renamed };
    if (command.change_mirror_topics.topics.n > 0)
        mirror_watch_propose(w, &w->renaming_op, &command);
    arena_close(&arena);
}

/* ---- topics that the source has deleted after a switch ---- */

bool kept_copies_is_withdrawn(const struct mirror_watch *w,
                              const struct describe_mirrors_response *theirs,
                              const struct topic_row *local)
{
    const struct stored_mirror *m = &w->row.stored;
    struct slice name = slice_of_text(local->name);
    if (theirs == NULL || !m->is_reverse || !renames(w) || local->state != TOPIC_ACTIVE ||
        !mirror_selects_topic(&m->selection, name) || kept_name_matches(local->name))
        return false;
    for (uint32_t i = 0; i < theirs->mirrors.n; i++)
        if (mirror_has_deleted_copy(&theirs->mirrors.at[i], local->topic_id)) return true;
    return false;
}

/* Adds two changes, or none. */
static void plan_withdrawal(struct mirror_watch *w, const struct topic_row *local, const char *head,
                            struct arena *a, struct metadata_command_changed_topic_array *out)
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
    out->at[out->n++] = renaming_of(w, local->topic_id, head, local->name, a);
}

struct metadata_command_changed_topic_array
kept_copies_plan_withdrawals(struct mirror_watch *w, const struct describe_mirrors_response *theirs,
                             struct arena *a)
{
    struct metadata_command_changed_topic_array out = { .n = 0 };
    if (theirs == NULL) return out;
    const char *head = head_at(env_wall_ms(w->env), EXPIRES_IN_TIME, a);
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

/* ---- renamed copies ---- */

void kept_copies_list(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    if (!w->row.stored.is_standby) return;
    struct kept_copy_rows copies = query_kept_copies(mirror_watch_store(w), &inv->arena);
    for (const struct kept_copy_row *copy = copies.at; copy < copies.at + copies.n; copy++) {
        struct slice name = kept_name_original(slice_of_text(copy->name));
        const struct kafka_topic *source =
            kafka_metadata_topic(kafka_client_metadata(w->client), name);
        if (copy->newer_copies > 0 || !mirror_selects_topic(&w->row.stored.selection, name) ||
            mirror_watch_row(w, name) != NULL || (source != NULL && source->error_code == 0))
            continue;
        struct mirror_item *item =
            mirror_inventory_add(inv, MIRROR_ITEM_KIND_TOPIC, name, MIRROR_ITEM_STATE_DELETED);
        item->kept_as = arena_slice(&inv->arena, slice_of_text(copy->name));
        item->detail = slice_of_text(arena_printf(&inv->arena, "kept as %s", copy->name));
    }
}

static bool has_expired(const struct kept_copy_row *copy, int64_t upgraded_ms, int64_t now_ms,
                        struct arena *a)
{
    int64_t kept_ms = KEPT_COPY_DAYS * INT64_C(86400000);
    if (strcmp(copy->name, head_at(upgraded_ms, EXPIRES_IN_TIME, a)) < 0 ||
        strcmp(copy->name, head_at(0, EXPIRES_NEVER, a)) > 0)
        return false;
    return copy->newer_copies >= KEPT_COPIES_PER_NAME ||
           (now_ms > kept_ms &&
            strcmp(copy->name, head_at(now_ms - kept_ms, EXPIRES_IN_TIME, a)) < 0);
}

/* The time of the upgrade to feature level 8. False while nothing may expire: before that, and
 * while a source has lost its topics, because the first of them may have been renamed. */
static bool may_expire(const struct mirroring *m, int64_t *upgraded_ms)
{
    struct feature_level_history levels;
    for (size_t i = 0; i < m->watches.n; i++)
        if (m->watches.at[i]->row.stored.is_emptied) return false;
    query_feature_level_history(metadata_group_store(m->opts.metadata), &levels);
    for (size_t i = 0; i < levels.n; i++) {
        *upgraded_ms = levels.at[i].since_ms;
        if (levels.at[i].level >= FEATURE_LEVEL_8) return true;
    }
    return false;
}

static void on_expired(struct command_op *op, enum status result)
{
    struct mirroring *m = CONTAINER_OF(op, struct mirroring, expiry_op);
    bool is_deleted = result == STATUS_OK && op->applied.status == STATUS_OK;
    m->expiry_due_ms = is_deleted ? 0 : env_now_ms(m->opts.env) + TOPICS_EVERY_MS;
    mirroring_step_soon(m);
}

bool kept_copies_expire(struct mirroring *m)
{
    struct env *env = m->opts.env;
    struct arena arena;
    int64_t upgraded_ms;
    if (env_now_ms(env) < m->expiry_due_ms) return true;
    m->expiry_due_ms = env_now_ms(env) + TOPICS_EVERY_MS;
    if (!may_expire(m, &upgraded_ms)) return false;
    arena_init(&arena, SIZE_MAX);
    struct kept_copy_rows copies =
        query_kept_copies(metadata_group_store(m->opts.metadata), &arena);
    for (const struct kept_copy_row *copy = copies.at; copy < copies.at + copies.n; copy++) {
        if (!has_expired(copy, upgraded_ms, env_wall_ms(env), &arena)) continue;
        TRACE_INFO(env->trace, "deleting an expired copy topic=%s", copy->name);
        m->expiry_due_ms = UINT64_MAX;
        m->expiry_op = (struct command_op){ .cb = on_expired };
        command_start(m->opts.metadata, &m->expiry_op,
                      &(struct metadata_command){ .kind = METADATA_COMMAND_DELETE_TOPIC,
                                                  .delete_topic.topic_id = copy->topic_id });
        break;
    }
    arena_close(&arena);
    return copies.n > 0;
}
