#include "controller/api/feed_survey.h"

#include <inttypes.h>

#include "common/base/order.h"
#include "common/base/text.h"
#include "common/rpc/call.h"
#include "controller/state/query.h"
#include "proto/gen/api.h"

enum { VERSION = 6, TIMESTAMP_LATEST = -1, CALL_MS = 2000, PAUSE_MS_MAX = 200 };

struct leader_question {
    struct feed_survey *survey;
    struct call call;
};

static void finish(struct feed_survey *s, enum status result)
{
    struct arena arena = s->arena;
    s->cb(s, result);
    arena_close(&arena);
}

static bool find_topic(struct feed_survey *s, struct topic_row *out)
{
    return query_topic_by_id(metadata_group_store(s->controller->metadata), &s->arena, s->topic_id,
                             out) == STATUS_OK &&
           out->state == TOPIC_ACTIVE;
}

static void end_round(struct feed_survey *s)
{
    struct controller *c = s->controller;
    struct topic_row topic;
    if (!controller_leads(c) || c->is_stopping) {
        finish(s, STATUS_NOT_LEADER);
    } else if (!find_topic(s, &topic)) {
        finish(s, STATUS_NOT_FOUND);
    } else if (s->has_enough != NULL ? s->has_enough(s) : feed_survey_is_complete(s)) {
        finish(s, STATUS_OK);
    } else if (env_now_ms(c->env) >= s->until_ms) {
        finish(s, STATUS_TIMED_OUT);
    } else {
        s->pause_ms = min_u64(2 * s->pause_ms + 2, PAUSE_MS_MAX);
        wait_start(c, &s->pause, s->pause_ms);
    }
}

static void on_response(struct call *call, enum status result, struct reader *body)
{
    struct feed_survey *s = CONTAINER_OF(call, struct leader_question, call)->survey;
    struct list_offsets_response a;
    if (result == STATUS_OK) {
        list_offsets_response_decode(body, VERSION, &s->arena, &a);
        result = reader_done(body);
    }
    for (uint32_t i = 0; result == STATUS_OK && a.topics.n == 1 && i < a.topics.at->partitions.n;
         i++) {
        const struct list_offsets_partition_result *p = &a.topics.at->partitions.at[i];
        if (p->error_code == 0 && (size_t)p->index < s->n) s->partitions[p->index] = *p;
    }
    if (--s->calls == 0) end_round(s);
}

/* Asks the leader of partition `first` about all that it leads, and takes those out of `leaders`. */
static void ask_leader(struct feed_survey *s, const char *name, int32_t *leaders, size_t first)
{
    struct mesh *mesh = s->controller->node.mesh;
    struct process_id peer = { leaders[first], PROCESS_BROKER };
    struct list_offsets_topic topic = { .name = slice_of_text(name) };
    ASSERT(
        list_offsets_partition_array_init(&topic.partitions, &s->arena, (uint32_t)(s->n - first)));
    topic.partitions.n = 0;
    for (size_t i = first; i < s->n; i++) {
        if (leaders[i] != peer.node_id) continue;
        leaders[i] = -1;
        topic.partitions.at[topic.partitions.n++] =
            (struct list_offsets_partition){ (int32_t)i, -1, TIMESTAMP_LATEST };
    }
    if (!mesh_is_up(mesh, peer)) return;
    struct list_offsets_request q = { .replica_id = -1,
                                      .topics = { .at = &topic, .n = 1 },
                                      .wants_feeds = true,
                                      .metadata_version = (int64_t)s->metadata_version,
                                      .feed_queue_id = s->queue_id,
                                      .wants_upload = s->wants_upload,
                                      .wants_seal = s->wants_seal };
    struct leader_question *question = arena_alloc(&s->arena, sizeof *question);
    struct writer w;
    question->survey = s;
    s->calls++;
    call_begin(&question->call, mesh_link(mesh, peer), API_LIST_OFFSETS, VERSION, &w);
    list_offsets_request_encode(&w, VERSION, &q);
    call_send(&question->call, &w, CALL_MS, on_response);
}

static void begin_round(struct wait *pause, enum status result)
{
    struct feed_survey *s = CONTAINER_OF(pause, struct feed_survey, pause);
    struct controller *c = s->controller;
    struct topic_row topic;
    struct partition_rows rows = { 0 };
    if (result == STATUS_NOT_LEADER) {
        finish(s, result);
        return;
    }
    arena_close(&s->arena);
    arena_init(&s->arena, SIZE_MAX); /* in proportion to the partitions and their subscribers */
    if (find_topic(s, &topic))
        ASSERT(query_partitions(metadata_group_store(c->metadata), &s->arena, s->topic_id, 0,
                                LIMIT_PARTITIONS_PER_TOPIC, &rows) == STATUS_OK);
    s->n = rows.n;
    s->partitions = arena_array(&s->arena, s->n, sizeof *s->partitions);
    int32_t *leaders = arena_array(&s->arena, s->n, sizeof *leaders);
    for (size_t i = 0; i < s->n; i++) {
        uint32_t term;
        list_offsets_partition_result_init(&s->partitions[i]);
        if (!sessions_leader(c->sessions, rows.at[i].raft_group, &leaders[i], &term))
            leaders[i] = -1;
    }
    for (size_t i = 0; i < s->n; i++)
        if (leaders[i] >= 0) ask_leader(s, topic.name, leaders, i);
    if (s->calls == 0) end_round(s);
}

static bool is_never_over(struct wait *w)
{
    return false;
}

void feed_survey_start(struct controller *c, struct feed_survey *s)
{
    s->controller = c;
    s->partitions = NULL;
    s->n = s->calls = s->pause_ms = 0;
    s->metadata_version = store_facts(metadata_group_store(c->metadata))->version;
    s->until_ms = env_now_ms(c->env) + s->timeout_ms;
    s->pause = (struct wait){ .is_over = is_never_over, .cb = begin_round };
    arena_init(&s->arena, SIZE_MAX);
    wait_start(c, &s->pause, 0);
}

/* ---- results ---- */

bool feed_survey_is_complete(const struct feed_survey *s)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->partitions[i].offset < 0) return false;
    return s->n > 0;
}

const struct list_offsets_feed *feed_survey_find(const struct feed_survey *s, size_t partition,
                                                 struct uuid queue_id)
{
    const struct list_offsets_feed_array *all = &s->partitions[partition].feeds;
    for (uint32_t i = 0; i < all->n; i++)
        if (uuid_equal(all->at[i].queue_id, queue_id)) return &all->at[i];
    return NULL;
}

bool feed_survey_has_passed(const struct feed_survey *s, struct uuid queue_id, struct slice offsets)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct list_offsets_feed *feed = feed_survey_find(s, i, queue_id);
        if (feed != NULL && feed->offset < subscription_offset(offsets, (int32_t)i)) return false;
    }
    return feed_survey_is_complete(s);
}

struct slice feed_survey_ends(const struct feed_survey *s, enum feed_survey_end which,
                              struct arena *a)
{
    struct text t = { 0 };
    ASSERT(feed_survey_is_complete(s));
    for (const struct list_offsets_partition_result *p = s->partitions; p < s->partitions + s->n;
         p++)
        text_add(&t, "%s%" PRId64, p > s->partitions ? "," : "",
                 which == FEED_SURVEY_STABLE_OFFSETS ? p->stable_offset : p->offset);
    struct slice ends = arena_slice(a, slice_of(t.at, t.n));
    text_close(&t);
    return ends;
}
