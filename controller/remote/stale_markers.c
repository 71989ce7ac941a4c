#include "controller/remote/stale_markers.h"

#include <stdio.h>

#include "common/remote/bucket_node.h"
#include "common/remote/remote_key.h"
#include "controller/state/restore_state.h"

enum { RETRY_MS = 5000 };

static void on_timer(struct env_timer *t);

static void end_topic(struct bucket_request *request, const struct bucket_result *result)
{
    struct stale_markers *s = CONTAINER_OF(request, struct stale_markers, request);
    bool is_done = result->outcome == BUCKET_OK;
    if (is_done) s->topics.n--;
    env_timer_start(s->opts->env, &s->timer, is_done ? 0 : RETRY_MS, on_timer);
}

static bool is_still_active(struct stale_markers *s)
{
    struct topic_row row;
    return query_topic_by_id(metadata_group_store(s->opts->metadata), &s->arena,
                             s->topics.at[s->topics.n - 1].topic_id, &row) == STATUS_OK &&
           row.state == TOPIC_ACTIVE;
}

static void on_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct stale_markers *s = CONTAINER_OF(request, struct stale_markers, request);
    if (result->objects_n == 0 || !is_still_active(s)) {
        end_topic(request, result);
        return;
    }
    request->cb = end_topic;
    bucket_delete(s->opts->bucket, request, s->key);
}

static void on_timer(struct env_timer *t)
{
    struct stale_markers *s = CONTAINER_OF(t, struct stale_markers, timer);
    char id[UUID_TEXT_SIZE];
    if (s->topics.n == 0) return;
    if (bucket_owner(s->opts->bucket).ownership != BUCKET_OWNER_SELF) {
        env_timer_start_coarse(s->opts->env, t, RETRY_MS, on_timer);
        return;
    }
    uuid_to_text(s->topics.at[s->topics.n - 1].topic_id, id);
    snprintf(s->key, sizeof s->key, "%s/" REMOTE_DELETION_MARKER, id);
    s->request.cb = on_listed;
    bucket_list(s->opts->bucket, &s->request, &(struct bucket_list){ .prefix = s->key });
}

/* A running restore removes the markers of the topics that it brings back. */
void stale_markers_start(struct stale_markers *s)
{
    struct store *store = metadata_group_store(s->opts->metadata);
    if (restore_state_of(store).restore_id != 0) return;
    if (!s->has_begun) {
        arena_init(&s->arena, SIZE_MAX);
        enum status result = query_topics(store, &s->arena, &s->topics);
        ASSERT(result == STATUS_OK);
        s->has_begun = true;
    }
    env_timer_start(s->opts->env, &s->timer, 0, on_timer);
}

void stale_markers_stop(struct stale_markers *s)
{
    bucket_cancel(&s->request);
    env_timer_stop(s->opts->env, &s->timer);
}

void stale_markers_close(struct stale_markers *s)
{
    if (s->has_begun) arena_close(&s->arena);
}
