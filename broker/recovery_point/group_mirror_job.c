/* A job fetches the offsets of some groups that have the same coordinator at the source:
 *
 * 1. For a takeover, ask whether the group has members. Each type of group has its own request,
 *    and the others call it dead or unknown, so they are tried in turn.
 * 2. Fetch the committed offsets, or the start offsets of share groups.
 * 3. Find out which topics they belong to, and put them behind the barrier (group_mirror_topics.c).
 *
 * Any error ends the job for that group. The next round or the client's next request starts another. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/recovery_point/group_mirror_impl.h"
#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/consumer_group_describe.h"
#include "proto/gen/describe_groups.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/share_group_describe.h"
#include "proto/gen/streams_group_describe.h"

enum {
    PERIODIC_JOBS_RUNNING = 4,
    URGENT_JOBS_RUNNING = 32,
    TAKEOVER_PAUSE_MS = 250, /* between attempts, however many clients retry */
    RESPONSE_ARENA_BYTES = 64 << 20,
    DETAIL_SIZE = 512,
    METADATA_BYTES_MAX = 4096, /* as for OffsetCommit */
    /* Versions of OffsetFetch. */
    ALL_TOPICS_FROM_VERSION = 2,
    STABLE_FROM_VERSION = 7,
    BATCHES_FROM_VERSION = 8,
    TOPIC_NAMES_UNTIL_VERSION = 9,
};

static void describe_next(struct mirror_job *j);
static void job_end(struct mirror_job *j, const char *failure);

struct error_name source_error_name(int16_t error_code)
{
    struct error_name name;
    switch (error_code) {
    case KAFKA_COORDINATOR_LOAD_IN_PROGRESS:
        return (struct error_name){ "COORDINATOR_LOAD_IN_PROGRESS" };
    case KAFKA_COORDINATOR_NOT_AVAILABLE: return (struct error_name){ "COORDINATOR_NOT_AVAILABLE" };
    case KAFKA_NOT_COORDINATOR: return (struct error_name){ "NOT_COORDINATOR" };
    case KAFKA_GROUP_AUTHORIZATION_FAILED:
        return (struct error_name){ "GROUP_AUTHORIZATION_FAILED" };
    case KAFKA_TOPIC_AUTHORIZATION_FAILED:
        return (struct error_name){ "TOPIC_AUTHORIZATION_FAILED" };
    default: snprintf(name.text, sizeof name.text, "error code %d", error_code); return name;
    }
}

void job_item_hold(struct job_item *item, enum mirror_group_state outcome, const char *format, ...)
{
    char text[DETAIL_SIZE];
    va_list args;
    if (item->outcome == MIRROR_GROUP_STATE_FAILED || item->outcome == outcome) return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    item->outcome = outcome;
    item->detail = arena_text(&item->job->arena, slice_of_text(text));
}

static void fail_item(struct job_item *item, const char *request, int16_t error_code)
{
    job_item_hold(item, MIRROR_GROUP_STATE_FAILED, "the source rejected %s: %s", request,
                  source_error_name(error_code).text);
}

static void call_source(struct mirror_job *j, struct kafka_call call)
{
    j->call = call;
    j->call.to = j->source_node != NODE_UNKNOWN ? kafka_broker(j->source_node)
                                                : kafka_coordinator(j->items.at[0].group->id);
    j->call.timeout_ms = SOURCE_CALL_MS;
    j->call.response_arena = &j->response_arena;
    kafka_call_start(j->mirror->client, &j->call);
}

/* ---- offsets ---- */

/* Responses usually keep the request's order, so the search begins at the same index. */
static struct job_item *item_of(struct mirror_job *j, struct slice group_id, size_t index)
{
    for (size_t i = 0; i < j->items.n; i++) {
        struct job_item *item = &j->items.at[(index + i) % j->items.n];
        if (slice_equal(item->group->id, group_id)) return item;
    }
    return NULL;
}

static void take_offset(struct job_item *item, struct source_offset offset, int16_t error_code)
{
    char topic[LIMIT_TOPIC_NAME + 1];
    if (offset.offset == BARRIER_DELETED) offset.offset--;
    if (offset.metadata.n > METADATA_BYTES_MAX) offset.metadata.n = 0;
    if (error_code == KAFKA_NONE && offset.offset >= 0) ARRAY_APPEND(&item->offsets, offset);
    if (error_code == KAFKA_NONE || error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) return;
    kafka_source_text(offset.topic, topic, sizeof topic);
    if (error_code == KAFKA_UNSTABLE_OFFSET_COMMIT)
        job_item_hold(item, MIRROR_GROUP_STATE_WAITING_FOR_MEMBERS,
                      "an open transaction at the source is committing an offset of %s-%d", topic,
                      offset.partition);
    else
        job_item_hold(item, MIRROR_GROUP_STATE_FAILED,
                      "the source withheld the offset of %s-%d: %s", topic, offset.partition,
                      source_error_name(error_code).text);
}

/* False if the response has no offsets for this group. */
static bool begin_offsets(struct job_item *item, const char *request, int16_t error_code)
{
    if (item == NULL || item->has_offsets) return false;
    item->has_offsets = error_code == KAFKA_NONE || error_code == KAFKA_GROUP_ID_NOT_FOUND;
    if (!item->has_offsets) fail_item(item, request, error_code);
    return error_code == KAFKA_NONE;
}

static void take_committed(struct job_item *item, int16_t error_code,
                           const struct offset_fetch_topic_result_array *topics)
{
    if (!begin_offsets(item, "OffsetFetch", error_code)) return;
    for (uint32_t i = 0; i < topics->n; i++) {
        for (uint32_t k = 0; k < topics->at[i].partitions.n; k++) {
            const struct offset_fetch_partition_result *p = &topics->at[i].partitions.at[k];
            take_offset(item,
                        (struct source_offset){ .topic = topics->at[i].name,
                                                .partition = p->partition_index,
                                                .offset = p->committed_offset,
                                                .metadata = p->metadata },
                        p->error_code);
        }
    }
}

static void take_start_offsets(struct job_item *item,
                               const struct describe_share_group_offsets_group_result *g)
{
    if (!begin_offsets(item, "DescribeShareGroupOffsets", g->error_code)) return;
    for (uint32_t i = 0; i < g->topics.n; i++) {
        for (uint32_t k = 0; k < g->topics.at[i].partitions.n; k++) {
            const struct describe_share_group_offsets_partition_result *p =
                &g->topics.at[i].partitions.at[k];
            take_offset(item,
                        (struct source_offset){ .topic = g->topics.at[i].name,
                                                .partition = p->index,
                                                .offset = p->start_offset,
                                                .finished = p->finished },
                        p->error_code);
        }
    }
}

static void take_response(struct mirror_job *j, const void *response)
{
    const struct describe_share_group_offsets_response *shares = response;
    const struct offset_fetch_response *a = response;
    if (j->is_share) {
        for (uint32_t i = 0; i < shares->groups.n; i++)
            take_start_offsets(item_of(j, shares->groups.at[i].group_id, i), &shares->groups.at[i]);
    } else if (j->call.version < BATCHES_FROM_VERSION) {
        take_committed(&j->items.at[0], a->error_code, &a->topics);
    } else {
        for (uint32_t i = 0; i < a->groups.n; i++)
            take_committed(item_of(j, a->groups.at[i].group_id, i), a->groups.at[i].error_code,
                           &a->groups.at[i].topics);
    }
}

/* The other jobs for a broker that has failed would each wait for their own timeout. */
static void fail_jobs_for_node(struct group_mirror *m, int32_t node, const char *why)
{
    LIST_FOR_EACH_SAFE(it, &m->periodic.waiting)
    {
        struct mirror_job *j = LIST_ENTRY(it, struct mirror_job, node);
        if (j->source_node == node) job_end(j, why);
    }
}

static void on_offsets(struct kafka_call *call, enum status result, void *response)
{
    struct mirror_job *j = CONTAINER_OF(call, struct mirror_job, call);
    if (result != STATUS_OK) {
        if (j->kind == JOB_PERIODIC && result != STATUS_TOO_BIG && result != STATUS_DENIED &&
            result != STATUS_UNSUPPORTED_VERSION)
            fail_jobs_for_node(j->mirror, j->source_node, call->err.text);
        mirror_job_finish(j, call->err.text);
        return;
    }
    take_response(j, response);
    for (size_t i = 0; i < j->items.n; i++)
        if (!j->items.at[i].has_offsets)
            job_item_hold(&j->items.at[i], MIRROR_GROUP_STATE_FAILED,
                          "the source's response lacks the group");
    mirror_job_identify_topics(j);
}

static const void *build_offset_fetch(struct kafka_call *call, int16_t version, struct arena *a)
{
    struct mirror_job *j = CONTAINER_OF(call, struct mirror_job, call);
    struct offset_fetch_request *q = arena_alloc(a, sizeof *q);
    offset_fetch_request_init(q);
    /* A busy transactional group is hardly ever stable, so a round takes its last committed offsets. */
    q->require_stable = version >= STABLE_FROM_VERSION && j->kind != JOB_PERIODIC;
    q->wants_starts = true;
    if (version < BATCHES_FROM_VERSION) {
        q->group_id = j->items.at[0].group->id;
        q->topics.is_null = true;
        return q;
    }
    offset_fetch_group_array_init(&q->groups, a, (uint32_t)j->items.n);
    for (size_t i = 0; i < j->items.n; i++) {
        q->groups.at[i].group_id = j->items.at[i].group->id;
        q->groups.at[i].member_id = SLICE_NULL;
        q->groups.at[i].topics.is_null = true;
    }
    return q;
}

static const void *build_share_offsets(struct kafka_call *call, int16_t version, struct arena *a)
{
    struct mirror_job *j = CONTAINER_OF(call, struct mirror_job, call);
    struct describe_share_group_offsets_request *q = arena_alloc(a, sizeof *q);
    q->wants_finished = true;
    describe_share_group_offsets_group_array_init(&q->groups, a, (uint32_t)j->items.n);
    for (size_t i = 0; i < j->items.n; i++) {
        q->groups.at[i].group_id = j->items.at[i].group->id;
        q->groups.at[i].topics.is_null = true;
    }
    return q;
}

static void fetch_offsets(struct mirror_job *j)
{
    j->ticket = ++j->mirror->all->tickets;
    j->asked_ms = mirror_now_ms(j->mirror);
    if (j->is_share)
        call_source(j, (struct kafka_call){ .api_key = API_DESCRIBE_SHARE_GROUP_OFFSETS,
                                            .build = build_share_offsets,
                                            .cb = on_offsets });
    else
        call_source(j, (struct kafka_call){ .api_key = API_OFFSET_FETCH,
                                            .version_min = ALL_TOPICS_FROM_VERSION,
                                            .version_max = TOPIC_NAMES_UNTIL_VERSION,
                                            .build = build_offset_fetch,
                                            .cb = on_offsets });
}

/* ---- members ---- */

struct description {
    bool is_about_group; /* the response has one row, for the group that was asked for */
    int16_t error_code;
    struct slice state;
    uint32_t members;
};

static const struct {
    int16_t api_key;
    const char *name;
} describers[] = {
    { API_DESCRIBE_GROUPS, "DescribeGroups" },
    { API_CONSUMER_GROUP_DESCRIBE, "ConsumerGroupDescribe" },
    { API_SHARE_GROUP_DESCRIBE, "ShareGroupDescribe" },
    { API_STREAMS_GROUP_DESCRIBE, "StreamsGroupDescribe" },
};

static const void *build_describe(struct kafka_call *call, int16_t version, struct arena *a)
{
    struct mirror_job *j = CONTAINER_OF(call, struct mirror_job, call);
    struct string_array ids = { .at = &j->items.at[0].group->id, .n = 1 };
    union {
        struct describe_groups_request classic;
        struct consumer_group_describe_request consumer;
        struct share_group_describe_request share;
        struct streams_group_describe_request streams;
    } *q = arena_alloc(a, sizeof *q);
    switch (call->api_key) {
    case API_DESCRIBE_GROUPS: q->classic.groups = ids; break;
    case API_CONSUMER_GROUP_DESCRIBE: q->consumer.group_ids = ids; break;
    case API_STREAMS_GROUP_DESCRIBE: q->streams.group_ids = ids; break;
    default: q->share.group_ids = ids;
    }
    return q;
}

static struct description description_of(int16_t api_key, const void *response, struct slice id)
{
    if (api_key == API_DESCRIBE_GROUPS) {
        const struct describe_groups_response *a = response;
        const struct describe_groups_group *g = a->groups.at;
        if (a->groups.n == 1 && slice_equal(g->group_id, id))
            return (struct description){ true, g->error_code, g->group_state, g->members.n };
    } else if (api_key == API_CONSUMER_GROUP_DESCRIBE) {
        const struct consumer_group_describe_response *a = response;
        const struct consumer_group_describe_group *g = a->groups.at;
        if (a->groups.n == 1 && slice_equal(g->group_id, id))
            return (struct description){ true, g->error_code, g->state, g->members.n };
    } else if (api_key == API_STREAMS_GROUP_DESCRIBE) {
        const struct streams_group_describe_response *a = response;
        const struct streams_group_describe_group *g = a->groups.at;
        if (a->groups.n == 1 && slice_equal(g->group_id, id))
            return (struct description){ true, g->error_code, g->state, g->members.n };
    } else {
        const struct share_group_describe_response *a = response;
        const struct share_group_describe_group *g = a->groups.at;
        if (a->groups.n == 1 && slice_equal(g->group_id, id))
            return (struct description){ true, g->error_code, g->state, g->members.n };
    }
    return (struct description){ .is_about_group = false };
}

/* Kafka advertises the requests of group types that are disabled, and then rejects them. */
static bool is_of_another_type(const struct description *d)
{
    return d->error_code == KAFKA_GROUP_ID_NOT_FOUND ||
           d->error_code == KAFKA_UNSUPPORTED_VERSION ||
           (d->error_code == KAFKA_NONE && d->members == 0 && slice_equal_text(d->state, "Dead"));
}

static void on_described(struct kafka_call *call, enum status result, void *response)
{
    struct mirror_job *j = CONTAINER_OF(call, struct mirror_job, call);
    struct job_item *item = &j->items.at[0];
    if (result == STATUS_UNSUPPORTED_VERSION && call->api_key != API_DESCRIBE_GROUPS) {
        describe_next(j);
        return;
    }
    if (result != STATUS_OK) {
        mirror_job_finish(j, call->err.text);
        return;
    }
    struct description d = description_of(call->api_key, response, item->group->id);
    if (!d.is_about_group) {
        mirror_job_finish(j, "the source's response lacks the group");
    } else if (is_of_another_type(&d)) {
        describe_next(j);
    } else if (d.error_code != KAFKA_NONE) {
        fail_item(item, describers[j->next_describer - 1].name, d.error_code);
        mirror_job_finish(j, NULL);
    } else if (d.members > 0 || !slice_equal_text(d.state, "Empty")) {
        item->group->source_members = (int32_t)d.members;
        job_item_hold(item, MIRROR_GROUP_STATE_WAITING_FOR_MEMBERS,
                      "the group still has members at the source");
        mirror_job_finish(j, NULL);
    } else {
        item->group->source_members = 0;
        item->group->presence = SOURCE_IDLE;
        j->is_found = true;
        j->is_share = call->api_key == API_SHARE_GROUP_DESCRIBE;
        fetch_offsets(j);
    }
}

static void describe_next(struct mirror_job *j)
{
    struct job_item *item = &j->items.at[0];
    if (j->mirror->is_closed) {
        mirror_job_finish(j, NULL);
    } else if (j->next_describer < sizeof describers / sizeof *describers) {
        call_source(j, (struct kafka_call){ .api_key = describers[j->next_describer++].api_key,
                                            .build = build_describe,
                                            .cb = on_described });
    } else if (item->group->presence == SOURCE_ACTIVE) { /* as a group of an unknown type */
        job_item_hold(item, MIRROR_GROUP_STATE_WAITING_FOR_MEMBERS,
                      "the source lists the group as active");
        mirror_job_finish(j, NULL);
    } else {
        j->is_share = false;
        fetch_offsets(j);
    }
}

/* ---- queues ---- */

static struct job_queue *queue_of(struct group_mirror *m, enum job_kind kind)
{
    return kind == JOB_PERIODIC ? &m->periodic : &m->urgent;
}

struct mirror_job *mirror_job_queue(struct group_mirror *m, enum job_kind kind,
                                    struct mirrored_group *first)
{
    struct mirror_job *j = calloc(1, sizeof *j);
    ASSERT(j != NULL);
    *j = (struct mirror_job){
        .mirror = m, .kind = kind, .source_node = NODE_UNKNOWN, .is_share = first->is_share
    };
    arena_init(&j->response_arena, RESPONSE_ARENA_BYTES);
    arena_init(&j->arena, SIZE_MAX); /* in proportion to the response */
    list_init(&j->node);
    list_push_back(&queue_of(m, kind)->waiting, &j->node);
    m->round_tasks += kind == JOB_PERIODIC;
    mirror_job_add(j, first);
    return j;
}

void mirror_job_add(struct mirror_job *j, struct mirrored_group *g)
{
    ARRAY_APPEND(&j->items, (struct job_item){ .job = j, .group = g });
    g->jobs++;
}

static void log_takeover_failure(const struct mirror_job *j, const struct job_item *item)
{
    const struct stored_mirror *goal = group_mirror_goal(j->mirror);
    char name[TRACE_ESCAPED_SIZE];
    if (goal == NULL || item->outcome != MIRROR_GROUP_STATE_FAILED ||
        item->group->state == item->outcome)
        return;
    TRACE_WARN(mirror_opts(j->mirror)->env->trace,
               "clients wait to take a group over: if the source is gone, run `flotilla mirror "
               "promote --group` or delete the mirror mirror=%.*s group=%s error=\"%s\"",
               (int)goal->name.n, (const char *)goal->name.at, trace_escape(item->group->id, name),
               item->detail);
}

static void publish_outcome(const struct mirror_job *j, const struct job_item *item)
{
    struct mirrored_group *g = item->group;
    uint64_t now_ms = env_now_ms(mirror_opts(j->mirror)->env);
    if (j->kind == JOB_TAKEOVER) {
        g->next_takeover_ms = now_ms + TAKEOVER_PAUSE_MS;
        log_takeover_failure(j, item);
    } else if (now_ms < g->client_waits_until_ms) {
        return; /* the operator needs to see what the client waits for */
    }
    mirrored_group_set_state(g, item->outcome, item->detail);
}

/* Ends a waiting or running job, and leaves it to the caller to start the next one. */
static void job_end(struct mirror_job *j, const char *failure)
{
    struct group_mirror *m = j->mirror;
    struct mirrored_group *first = j->items.at[0].group;
    for (struct job_item *item = j->items.at; item < j->items.at + j->items.n; item++) {
        if (failure != NULL) job_item_hold(item, MIRROR_GROUP_STATE_FAILED, "%s", failure);
        publish_outcome(j, item);
        if (j->kind == JOB_TAKEOVER) mirror_job_take_over(j);
        item->group->jobs--;
        ARRAY_FREE(&item->offsets);
    }
    if (j->kind == JOB_PERIODIC) {
        if (failure != NULL) mirror_round_fail(m, failure);
        mirror_round_end_task(m);
    } else if (j->kind == JOB_REFRESH && !m->is_closed) {
        first->finished_ticket = j->ticket;
        if (first->wanted_ticket > j->ticket) mirror_job_queue(m, JOB_REFRESH, first);
    }
    list_remove(&j->node);
    ARRAY_FREE(&j->items);
    arena_close(&j->arena);
    arena_close(&j->response_arena);
    free(j);
}

void mirror_job_finish(struct mirror_job *j, const char *failure)
{
    struct group_mirror *m = j->mirror;
    queue_of(m, j->kind)->running--;
    job_end(j, failure);
    mirror_jobs_run(m);
}

static void run_queue(struct group_mirror *m, struct job_queue *q, uint32_t running_max)
{
    while (!list_is_empty(&q->waiting) && (m->is_closed || q->running < running_max)) {
        struct mirror_job *j = LIST_ENTRY(list_pop_front(&q->waiting), struct mirror_job, node);
        if (m->is_closed || m->client == NULL) { /* only a takeover is queued without a client */
            job_end(j, m->last_error.text);
            continue;
        }
        q->running++;
        if (j->kind == JOB_TAKEOVER)
            describe_next(j);
        else
            fetch_offsets(j);
    }
}

void mirror_jobs_run(struct group_mirror *m)
{
    run_queue(m, &m->urgent, URGENT_JOBS_RUNNING);
    run_queue(m, &m->periodic, PERIODIC_JOBS_RUNNING);
}
