/* One topic at a time:
 *
 * 1. Write the marker `<topic id>/deleted`, so that a restore does not bring the topic back.
 *    Then leave the topic for its grace period, in which `flotilla topic restore` can copy it.
 * 2. List a page of the topic's keys and delete them, a few at a time, until the listing ends.
 * 3. Commit the time of the repetition. The repetition skips step 1, deletes the marker too, and
 *    then removes the row.
 *
 * After a failure the purger goes on with the next topic, so that one object that cannot be deleted
 * blocks no other topic. It returns to the failed ones after a pause. A new leader starts each purge
 * from the beginning, so a change of leader or of the clock never shortens `grace_ms`. The much longer
 * `keep_ms` counts from the deletion instead, or daily restarts would keep the objects forever.
 *
 * A row whose topic id exists again is skipped. A return to snapshots can undo a deletion, so a
 * controller process lists each topic when it first leads, and removes stale deletion markers. */
#include "controller/remote/purger.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/hash_table.h"
#include "common/remote/bucket_node.h"
#include "common/remote/remote_key.h"
#include "controller/remote/stale_markers.h"
#include "controller/state/remote_purges.h"
#include "controller/state/restore_state.h"

enum {
    DELETES_MAX = 4,
    REQUEST_RETRY_MS = 10000,
    PAUSE_AFTER_FAILURE_MS = 30000,
    PAUSE_IN_GRACE_MS = 1000, /* and a millisecond more for each topic */
    SLEEP_MAX_MS = 3600000,   /* the wall clock may jump */
};

struct deleter {
    struct bucket_request request;
    struct remote_purger *purger;
};

/* Of a row whose marker this leader has written, until its first purge is committed. */
struct grace {
    struct uuid topic_id;
    uint64_t since_ms;
    int64_t deleted_ms; /* wall clock; 0: unknown */
    UT_hash_handle hh;
};

struct remote_purger {
    struct remote_purger_opts opts;
    bool is_leading, is_purging;
    struct env_timer timer;
    uint64_t paused_until_ms;
    bool has_row, has_failed; /* in this pass over the table */
    struct remote_purge_row row;
    struct err error;
    struct grace *graces;
    struct stale_markers stale_markers;

    /* The running purge. */
    char prefix[UUID_TEXT_SIZE + 1], marker[BUCKET_KEY_SIZE];
    struct bucket_request request;
    struct deleter deleters[DELETES_MAX];
    struct arena page;
    const char **keys;
    size_t keys_n, next_key;
    bool has_more;
    uint64_t deleted_n;
    struct command_op command;
    bool is_committing;
};

static void on_timer(struct env_timer *t);
static void list_page(struct remote_purger *p, const char *start_after);

static struct grace *find_grace(const struct remote_purger *p, struct uuid topic_id)
{
    struct grace *found;
    HASH_FIND(hh, p->graces, &topic_id, sizeof topic_id, found);
    return found;
}

/* A full table rejects the deletion of topics, so a crowded one keeps none for long. */
static bool is_still_kept(const struct remote_purger *p, const struct grace *g)
{
    return g->deleted_ms != 0 && HASH_COUNT(p->graces) < REMOTE_PURGES_MAX / 2 &&
           env_wall_ms(p->opts.env) < g->deleted_ms + (int64_t)p->opts.keep_ms &&
           env_now_ms(p->opts.env) < g->since_ms + p->opts.keep_ms;
}

/* A purge that a restore takes over has no name if the backup lacks the topic's definition. */
static bool is_in_grace(const struct remote_purger *p, const struct remote_purge_row *row)
{
    const struct restore_state restore = restore_state_of(metadata_group_store(p->opts.metadata));
    const struct grace *g = find_grace(p, row->topic_id);
    if (row->due_ms != 0) return false;
    if (row->name[0] == '\0')
        return env_wall_ms(p->opts.env) < restore.ended_ms + (int64_t)p->opts.grace_ms;
    return g == NULL || env_now_ms(p->opts.env) < g->since_ms + p->opts.grace_ms ||
           is_still_kept(p, g);
}

bool remote_purger_has_begun(const struct remote_purger *p, struct uuid topic_id)
{
    struct remote_purge_row row;
    return p != NULL &&
           query_remote_purge(metadata_group_store(p->opts.metadata), topic_id, &row) &&
           !is_in_grace(p, &row);
}

static void end_purge(struct remote_purger *p)
{
    bucket_cancel(&p->request);
    for (size_t i = 0; i < DELETES_MAX; i++) bucket_cancel(&p->deleters[i].request);
    if (p->is_committing) command_forget(&p->command);
    arena_close(&p->page);
    arena_init(&p->page, SIZE_MAX);
    p->is_purging = p->is_committing = false;
}

static void fail(struct remote_purger *p, const char *message)
{
    err_set(&p->error, "cannot remove the objects of the deleted topic %s (%s): %s", p->row.name,
            p->prefix, message);
    p->has_failed = true;
    end_purge(p);
    remote_purger_poke(p);
}

static void on_committed(struct command_op *op, enum status result)
{
    struct remote_purger *p = CONTAINER_OF(op, struct remote_purger, command);
    p->is_committing = false;
    if (result != STATUS_OK || op->applied.status != STATUS_OK) {
        fail(p, result != STATUS_OK ? status_text(result) : op->applied.text);
        return;
    }
    struct grace *g = find_grace(p, p->row.topic_id);
    if (g != NULL) HASH_DEL(p->graces, g);
    free(g);
    if (p->deleted_n > 0)
        TRACE_INFO(p->opts.env->trace,
                   "deleted topic removed from the bucket topic=%s prefix=%s objects=%llu",
                   p->row.name, p->prefix, (unsigned long long)p->deleted_n);
    end_purge(p);
    remote_purger_poke(p);
}

static void commit(struct remote_purger *p)
{
    int64_t repeat_ms = env_wall_ms(p->opts.env) + (int64_t)p->opts.repeat_after_ms;
    struct metadata_command c = {
        .kind = METADATA_COMMAND_SET_REMOTE_PURGE,
        .set_remote_purge = { .topic_id = p->row.topic_id,
                              .due_ms = p->row.due_ms == 0 ? repeat_ms : -1 },
    };
    p->is_committing = true;
    p->command = (struct command_op){ .cb = on_committed };
    command_start(p->opts.metadata, &p->command, &c);
}

static void delete_more(struct remote_purger *p)
{
    bool is_deleting = false;
    for (struct deleter *d = p->deleters; d < p->deleters + DELETES_MAX; d++) {
        while (!bucket_request_is_running(&d->request) && p->next_key < p->keys_n) {
            const char *key = p->keys[p->next_key++];
            bool is_marker = strcmp(key, p->marker) == 0;
            if (!is_marker || p->row.due_ms != 0) bucket_delete(p->opts.bucket, &d->request, key);
            p->deleted_n += !is_marker;
        }
        is_deleting |= bucket_request_is_running(&d->request);
    }
    if (is_deleting) return;
    if (p->has_more)
        list_page(p, p->keys[p->keys_n - 1]);
    else
        commit(p);
}

static void on_deleted(struct bucket_request *request, const struct bucket_result *result)
{
    struct remote_purger *p = CONTAINER_OF(request, struct deleter, request)->purger;
    if (result->outcome == BUCKET_OK)
        delete_more(p);
    else
        fail(p, result->message);
}

static void on_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct remote_purger *p = CONTAINER_OF(request, struct remote_purger, request);
    if (result->outcome != BUCKET_OK) {
        fail(p, result->message);
        return;
    }
    arena_close(&p->page);
    arena_init(&p->page, SIZE_MAX);
    p->keys = (const char **)arena_array(&p->page, result->objects_n, sizeof *p->keys);
    p->keys_n = p->next_key = 0;
    p->has_more = result->has_more;
    for (size_t i = 0; i < result->objects_n; i++)
        p->keys[p->keys_n++] = arena_text(&p->page, slice_of_text(result->objects[i].key));
    delete_more(p);
}

static void list_page(struct remote_purger *p, const char *start_after)
{
    p->request.cb = on_listed;
    bucket_list(p->opts.bucket, &p->request,
                &(struct bucket_list){ .prefix = p->prefix, .start_after = start_after });
}

/* The grace period begins again after a restore of the topic, so that it can be repeated. */
static void purge_after_grace(struct remote_purger *p, struct grace *g)
{
    bool is_source = restore_plan_reads(metadata_group_store(p->opts.metadata), g->topic_id);
    if (is_source) g->since_ms = env_now_ms(p->opts.env);
    if (!is_source && !is_in_grace(p, &p->row)) {
        list_page(p, NULL);
        return;
    }
    end_purge(p);
    remote_purger_poke(p);
}

static void on_marked(struct bucket_request *request, const struct bucket_result *result)
{
    struct remote_purger *p = CONTAINER_OF(request, struct remote_purger, request);
    if (result->outcome != BUCKET_OK) {
        fail(p, result->message);
        return;
    }
    struct grace *g = malloc(sizeof *g);
    ASSERT(g != NULL);
    *g =
        (struct grace){ .topic_id = p->row.topic_id,
                        .since_ms = env_now_ms(p->opts.env),
                        .deleted_ms = query_topic_deleted_ms(metadata_group_store(p->opts.metadata),
                                                             p->row.topic_id) };
    HASH_ADD(hh, p->graces, topic_id, sizeof g->topic_id, g);
    purge_after_grace(p, g);
}

static void start_purge(struct remote_purger *p)
{
    char id[UUID_TEXT_SIZE];
    uuid_to_text(p->row.topic_id, id);
    snprintf(p->prefix, sizeof p->prefix, "%s/", id);
    snprintf(p->marker, sizeof p->marker, "%s/" REMOTE_DELETION_MARKER, id);
    p->is_purging = true;
    p->deleted_n = 0;
    if (p->row.due_ms != 0) {
        list_page(p, NULL);
        return;
    }
    struct grace *g = find_grace(p, p->row.topic_id);
    if (g != NULL) {
        purge_after_grace(p, g);
        return;
    }
    p->request.cb = on_marked;
    bucket_put(p->opts.bucket, &p->request,
               &(struct bucket_put){ .key = p->marker, .is_marker = true });
}

static void on_timer(struct env_timer *t)
{
    struct remote_purger *p = CONTAINER_OF(t, struct remote_purger, timer);
    struct env *env = p->opts.env;
    struct remote_purge_row next;
    if (bucket_is_rehearsal(p->opts.bucket) ||
        restore_state_of(metadata_group_store(p->opts.metadata)).restore_id != 0)
        return;
    bool has_next = query_next_remote_purge(metadata_group_store(p->opts.metadata),
                                            p->has_row ? &p->row : NULL, &next);
    int64_t wait_ms = has_next ? next.due_ms - env_wall_ms(env) : 0;
    bool ends_pass = p->has_row;
    p->has_row = has_next && wait_ms <= 0;
    if (p->has_row) {
        p->row = next;
        start_purge(p);
    } else if (ends_pass) {
        if (p->graces != NULL)
            p->paused_until_ms = env_now_ms(env) + PAUSE_IN_GRACE_MS + HASH_COUNT(p->graces);
        if (p->has_failed)
            p->paused_until_ms = env_now_ms(env) + PAUSE_AFTER_FAILURE_MS;
        else
            p->error.text[0] = '\0';
        p->has_failed = false;
        remote_purger_poke(p);
    } else if (has_next) {
        env_timer_start(env, t, wait_ms < SLEEP_MAX_MS ? (uint64_t)wait_ms : SLEEP_MAX_MS,
                        on_timer);
    }
}

void remote_purger_poke(struct remote_purger *p)
{
    if (p == NULL || !p->is_leading || p->is_purging) return;
    uint64_t now_ms = env_now_ms(p->opts.env);
    env_timer_start(p->opts.env, &p->timer,
                    p->paused_until_ms > now_ms ? p->paused_until_ms - now_ms : 0, on_timer);
}

void remote_purger_lead(struct remote_purger *p)
{
    if (p == NULL) return;
    p->is_leading = true;
    stale_markers_start(&p->stale_markers);
    remote_purger_poke(p);
}

void remote_purger_follow(struct remote_purger *p)
{
    if (p == NULL) return;
    end_purge(p);
    stale_markers_stop(&p->stale_markers);
    env_timer_stop(p->opts.env, &p->timer);
    p->is_leading = p->has_row = p->has_failed = false;
    struct grace *next = p->graces;
    HASH_CLEAR(hh, p->graces);
    for (struct grace *g; (g = next) != NULL; free(g)) next = g->hh.next;
    p->paused_until_ms = 0;
    p->error.text[0] = '\0';
}

const char *remote_purger_error(const struct remote_purger *p)
{
    return p != NULL ? p->error.text : "";
}

struct remote_purger *remote_purger_new(const struct remote_purger_opts *opts)
{
    if (opts->bucket == NULL) return NULL;
    struct remote_purger *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->opts = *opts;
    p->stale_markers.opts = &p->opts;
    p->request.retry_ms = REQUEST_RETRY_MS;
    for (size_t i = 0; i < DELETES_MAX; i++)
        p->deleters[i] = (struct deleter){ { .cb = on_deleted, .retry_ms = REQUEST_RETRY_MS }, p };
    arena_init(&p->page, SIZE_MAX);
    return p;
}

void remote_purger_free(struct remote_purger *p)
{
    if (p == NULL) return;
    ASSERT(!p->is_leading);
    stale_markers_close(&p->stale_markers);
    arena_close(&p->page);
    free(p);
}
