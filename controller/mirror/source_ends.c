/* Watches the ends of the source's partitions: before a promotion to see them stand still, and after
 * it to notice a producer that was left behind. The ends of a paused topic show whether group offsets
 * must wait for it.
 *
 * A round sends ListOffsets to each leader of the source. Before a promotion it sends a second request
 * for the last stable offsets. A partition that fails keeps its last observation, which then ages, and
 * makes the next comparison of topics start early, as that refreshes the leaders.
 *
 * After a promotion, and until the mirror is deleted, an end that differs from the end entry is
 * reported as source_written, unless a mirror of the source copies the topic back. For a
 * standby, that mirror must still be copying. */
#include "controller/mirror/mirror_watch.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "controller/mirror/promotion_plan.h"
#include "controller/mirror/topic_plan.h"
#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"
#include "proto/kafka_error.h"

enum {
    PROMOTING_EVERY_MS = 200,
    HOLDING_EVERY_MS = 1000,
    ENDED_EVERY_MS = 5000,
    TIMEOUT_MS = PROMOTION_FRESH_MS,
    LATEST = -1,
    READ_COMMITTED = 1,
};

/* The partitions that one broker of the source leads. Both requests borrow the arrays. */
struct leader_query {
    struct source_ends *all;
    int32_t leader_id;
    ARRAY_OF(struct list_offsets_topic) topics;
    ARRAY_OF(struct list_offsets_partition) partitions;
    struct end_request {
        struct leader_query *query;
        struct list_offsets_request body;
        struct kafka_call call;
    } ends, stable;
};

struct source_ends {
    struct mirror_watch *watch;
    ARRAY_OF(struct leader_query *) queries;
    struct arena names;
    size_t running;
    uint64_t sent_ms;
};

struct source_ends *source_ends_new(struct mirror_watch *w)
{
    struct source_ends *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->watch = w;
    arena_init(&s->names, SIZE_MAX);
    return s;
}

static void end_round(struct source_ends *s)
{
    for (size_t i = 0; i < s->queries.n; i++) {
        ARRAY_FREE(&s->queries.at[i]->topics);
        ARRAY_FREE(&s->queries.at[i]->partitions);
        free(s->queries.at[i]);
    }
    ARRAY_FREE(&s->queries);
    arena_close(&s->names);
}

void source_ends_free(struct source_ends *s)
{
    ASSERT(s->running == 0);
    end_round(s);
    free(s);
}

/* ---- responses ---- */

static void note_failure(struct source_ends *s, struct watched_topic *t, const char *why)
{
    if (t != NULL) text_replace(&t->ends_error, why);
    topic_sync_hurry(s->watch->topic_sync);
}

static void take_topic(struct source_ends *s, const struct list_offsets_topic_result *from,
                       bool is_stable)
{
    struct watched_topic *t = mirror_watch_find(s->watch, from->name);
    for (uint32_t i = 0; t != NULL && i < from->partitions.n; i++) {
        const struct list_offsets_partition_result *p = &from->partitions.at[i];
        if (p->index < 0 || (size_t)p->index >= t->ends.n) continue;
        struct source_end *end = &t->ends.at[p->index];
        if (p->error_code != 0 || p->offset < 0) {
            char why[64];
            snprintf(why, sizeof why, "ListOffsets failed with error %d", p->error_code);
            note_failure(s, t, why);
        } else if (is_stable) {
            end->stable_offset = p->offset;
        } else {
            source_end_observe(end, p->offset, s->sent_ms, env_now_ms(s->watch->env));
        }
    }
}

static void on_offsets(struct kafka_call *call, enum status result, void *response)
{
    struct end_request *r = CONTAINER_OF(call, struct end_request, call);
    struct leader_query *q = r->query;
    struct source_ends *s = q->all;
    const struct list_offsets_response *a = response;
    for (uint32_t i = 0; result == STATUS_OK && i < a->topics.n; i++)
        take_topic(s, &a->topics.at[i], r == &q->stable);
    for (size_t i = 0; result != STATUS_OK && i < q->topics.n; i++)
        note_failure(s, mirror_watch_find(s->watch, q->topics.at[i].name), call->err.text);
    if (--s->running > 0) return;
    end_round(s);
    mirroring_step_soon(s->watch->all);
}

/* ---- requests ---- */

static struct leader_query *query_of(struct source_ends *s, int32_t leader_id)
{
    for (size_t i = 0; i < s->queries.n; i++)
        if (s->queries.at[i]->leader_id == leader_id) return s->queries.at[i];
    struct leader_query *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->all = s;
    q->leader_id = leader_id;
    ARRAY_APPEND(&s->queries, q);
    return q;
}

static void add_partition(struct leader_query *q, struct slice name, int32_t index)
{
    if (q->topics.n == 0 || q->topics.at[q->topics.n - 1].name.at != name.at)
        ARRAY_APPEND(&q->topics, (struct list_offsets_topic){ .name = name });
    q->topics.at[q->topics.n - 1].partitions.n++;
    ARRAY_APPEND(&q->partitions, (struct list_offsets_partition){ .index = index,
                                                                  .current_leader_epoch = -1,
                                                                  .timestamp = LATEST });
}

static void add_topic(struct source_ends *s, const struct mirror_topic_row *row)
{
    const struct kafka_metadata *metadata = kafka_client_metadata(s->watch->client);
    const struct kafka_topic *source = kafka_metadata_topic(metadata, slice_of_text(row->name));
    struct watched_topic *t = mirror_watch_topic(s->watch, row->name);
    if (topic_plan_presence(row, source) != SOURCE_HAS_TOPIC) return;
    struct slice name = arena_slice(&s->names, slice_of_text(row->name));
    while (t->ends.n < source->partitions_n)
        ARRAY_APPEND(&t->ends, (struct source_end){ .offset = -1, .stable_offset = -1 });
    for (uint32_t i = 0; i < source->partitions_n; i++) {
        int32_t leader_id = source->partitions[i].leader_id;
        if (kafka_metadata_broker(metadata, leader_id) != NULL)
            add_partition(query_of(s, leader_id), name, (int32_t)i);
        else
            note_failure(s, t, "a partition has no leader");
    }
}

static void send(struct leader_query *q, struct end_request *r, int8_t isolation_level)
{
    r->query = q;
    list_offsets_request_init(&r->body);
    r->body.replica_id = -1;
    r->body.isolation_level = isolation_level;
    r->body.timeout_ms = TIMEOUT_MS;
    r->body.topics.at = q->topics.at;
    r->body.topics.n = (uint32_t)q->topics.n;
    r->call = (struct kafka_call){ .api_key = API_LIST_OFFSETS,
                                   .version_min = 2,
                                   .to = kafka_broker(q->leader_id),
                                   .timeout_ms = TIMEOUT_MS,
                                   .request = &r->body,
                                   .cb = on_offsets };
    q->all->running++;
    kafka_call_start(q->all->watch->client, &r->call);
}

static void send_query(struct leader_query *q, bool wants_stable)
{
    struct list_offsets_partition *next = q->partitions.at;
    for (size_t i = 0; i < q->topics.n; i++) {
        q->topics.at[i].partitions.at = next;
        next += q->topics.at[i].partitions.n;
    }
    if (wants_stable) send(q, &q->stable, READ_COMMITTED);
    send(q, &q->ends, 0);
}

void source_ends_step(struct source_ends *s)
{
    struct mirror_watch *w = s->watch;
    uint64_t now_ms = env_now_ms(w->env);
    uint64_t every_ms = w->topics_in[MIRROR_PHASE_PROMOTING] > 0 ? PROMOTING_EVERY_MS
                        : w->topics_in[MIRROR_PHASE_HOLDING] > 0 ? HOLDING_EVERY_MS
                                                                 : ENDED_EVERY_MS;
    bool is_needed = w->topics_in[MIRROR_PHASE_MIRRORING] < w->topics.n || w->paused_topics > 0;
    if (s->running > 0 || !is_needed || w->topics_compared_ms == 0 ||
        w->reason != MIRROR_REASON_NONE || (s->sent_ms != 0 && now_ms - s->sent_ms < every_ms))
        return;
    s->sent_ms = now_ms;
    for (size_t i = 0; i < w->topics.n; i++)
        if (w->topics.at[i].stored.phase != MIRROR_PHASE_MIRRORING ||
            w->topics.at[i].stored.is_paused)
            add_topic(s, &w->topics.at[i]);
    for (size_t i = 0; i < s->queries.n; i++)
        send_query(s->queries.at[i], every_ms != ENDED_EVERY_MS);
    if (s->running == 0) end_round(s);
}
