#include "tests/sim/cluster/running_consumer.h"

#include "common/base/assert.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/list_offsets.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "proto/kafka_error.h"

enum { PAUSE_MS = 30, LATEST = -1 };

enum step { STEP_FIND, STEP_HEARTBEAT, STEP_RESUME, STEP_RESET, STEP_FETCH, STEP_COMMIT, STEPS };

struct running_consumer {
    struct kafka *k;
    struct slice group, topic;
    struct kafka_request request;
    enum step step;
    size_t broker; /* the next one is tried after each error */
    int32_t epoch; /* 0: it must join */
    bool is_stopped, is_paused;
    struct consumed_log log;
};

/* ---- requests ---- */

static void encode_find(struct running_consumer *c, struct writer *w, int16_t version)
{
    find_coordinator_request_encode(w, version,
                                    &(struct find_coordinator_request){ .key = c->group });
}

static void encode_heartbeat(struct running_consumer *c, struct writer *w, int16_t version)
{
    struct consumer_group_heartbeat_request q;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = q.member_id = c->group;
    q.member_epoch = c->epoch;
    q.rebalance_timeout_ms = KAFKA_ANSWER_MS;
    q.subscribed_topic_names = (struct string_array){ .at = &c->topic, .n = 1 };
    q.topic_partitions.is_null = c->epoch != 0;
    consumer_group_heartbeat_request_encode(w, version, &q);
}

static void encode_resume(struct running_consumer *c, struct writer *w, int16_t version)
{
    struct offset_fetch_topic t = { .name = c->topic,
                                    .partition_indexes = { .at = &(int32_t){ 0 }, .n = 1 } };
    struct offset_fetch_request q = { .group_id = c->group, .topics = { .at = &t, .n = 1 } };
    offset_fetch_request_encode(w, version, &q);
}

static void encode_reset(struct running_consumer *c, struct writer *w, int16_t version)
{
    struct list_offsets_partition p;
    list_offsets_partition_init(&p);
    p.timestamp = LATEST;
    struct list_offsets_topic t = { .name = c->topic, .partitions = { .at = &p, .n = 1 } };
    struct list_offsets_request q = { .replica_id = -1, .topics = { .at = &t, .n = 1 } };
    list_offsets_request_encode(w, version, &q);
}

static void encode_fetch(struct running_consumer *c, struct writer *w, int16_t version)
{
    struct fetch_request q;
    struct fetch_partition p;
    fetch_request_init(&q);
    fetch_partition_init(&p);
    p.fetch_offset = c->log.position;
    p.max_bytes = INT32_MAX;
    struct fetch_topic t = { .name = c->topic, .partitions = { .at = &p, .n = 1 } };
    q.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    fetch_request_encode(w, version, &q);
}

static void encode_commit(struct running_consumer *c, struct writer *w, int16_t version)
{
    struct offset_commit_request q;
    struct offset_commit_partition p = { .committed_offset = c->log.position,
                                         .committed_leader_epoch = -1 };
    struct offset_commit_topic t = { .name = c->topic, .partitions = { .at = &p, .n = 1 } };
    offset_commit_request_init(&q);
    q.group_id = q.member_id = c->group;
    q.generation_id_or_member_epoch = c->epoch;
    q.topics = (struct offset_commit_topic_array){ .at = &t, .n = 1 };
    offset_commit_request_encode(w, version, &q);
}

/* ---- responses; each function returns the next step ---- */

struct response {
    struct reader *body;
    int16_t version;
    struct arena arena;
};

static enum step after_group_error(struct running_consumer *c, int16_t error)
{
    if (error != KAFKA_UNKNOWN_MEMBER_ID && error != KAFKA_FENCED_MEMBER_EPOCH &&
        error != KAFKA_GROUP_ID_NOT_FOUND)
        return error == KAFKA_STALE_MEMBER_EPOCH ? STEP_HEARTBEAT : c->step;
    c->epoch = 0;
    return STEP_FIND;
}

static enum step take_find(struct running_consumer *c, struct response *r)
{
    struct find_coordinator_response a;
    find_coordinator_response_decode(r->body, r->version, &r->arena, &a);
    return a.error_code == KAFKA_NONE ? STEP_HEARTBEAT : STEP_FIND;
}

static enum step take_heartbeat(struct running_consumer *c, struct response *r)
{
    struct consumer_group_heartbeat_response a;
    consumer_group_heartbeat_response_decode(r->body, r->version, &r->arena, &a);
    if (a.error_code != KAFKA_NONE) return after_group_error(c, a.error_code);
    bool has_rejoined = c->epoch == 0 && c->log.position > 0;
    c->epoch = a.member_epoch;
    return has_rejoined ? STEP_RESUME : STEP_FETCH;
}

static enum step take_resume(struct running_consumer *c, struct response *r)
{
    struct offset_fetch_response a;
    offset_fetch_response_decode(r->body, r->version, &r->arena, &a);
    if (a.error_code != KAFKA_NONE || a.topics.at->partitions.at->error_code != KAFKA_NONE)
        return STEP_RESUME;
    c->log.position = a.topics.at->partitions.at->committed_offset;
    return c->log.position < 0 ? STEP_RESET : STEP_FETCH;
}

static enum step take_reset(struct running_consumer *c, struct response *r)
{
    struct list_offsets_response a;
    list_offsets_response_decode(r->body, r->version, &r->arena, &a);
    if (a.topics.at->partitions.at->error_code != KAFKA_NONE) return STEP_RESET;
    c->log.position = a.topics.at->partitions.at->offset;
    return STEP_FETCH;
}

static enum step take_fetch(struct running_consumer *c, struct response *r)
{
    struct fetch_response a;
    fetch_response_decode(r->body, r->version, &r->arena, &a);
    if (a.error_code != KAFKA_NONE) return STEP_FETCH;
    const struct fetch_partition_result *p = a.topics.at->partitions.at;
    if (p->error_code != KAFKA_NONE)
        return p->error_code == KAFKA_OFFSET_OUT_OF_RANGE ? STEP_RESET : STEP_FETCH;
    consumed_log_take(&c->log, c->k, p);
    return STEP_COMMIT;
}

static enum step take_commit(struct running_consumer *c, struct response *r)
{
    struct offset_commit_response a;
    offset_commit_response_decode(r->body, r->version, &r->arena, &a);
    int16_t error = a.topics.at->partitions.at->error_code;
    return error == KAFKA_NONE ? STEP_HEARTBEAT : after_group_error(c, error);
}

/* ---- the loop ---- */

static const struct {
    int16_t api_key, version;
    void (*encode)(struct running_consumer *c, struct writer *w, int16_t version);
    enum step (*take)(struct running_consumer *c, struct response *r);
} steps[STEPS] = {
    [STEP_FIND] = { API_FIND_COORDINATOR, 3, encode_find, take_find },
    [STEP_HEARTBEAT] = { API_CONSUMER_GROUP_HEARTBEAT, 1, encode_heartbeat, take_heartbeat },
    [STEP_RESUME] = { API_OFFSET_FETCH, 7, encode_resume, take_resume },
    [STEP_RESET] = { API_LIST_OFFSETS, 6, encode_reset, take_reset },
    [STEP_FETCH] = { API_FETCH, 12, encode_fetch, take_fetch },
    [STEP_COMMIT] = { API_OFFSET_COMMIT, 9, encode_commit, take_commit },
};

static void send_step(void *consumer);

static void on_response(struct kafka_request *request, enum status result, struct reader *body)
{
    struct running_consumer *c = CONTAINER_OF(request, struct running_consumer, request);
    struct response r = { .body = body, .version = steps[c->step].version };
    if (c->is_stopped) return;
    arena_init(&r.arena, MIB(16));
    enum step next = result == STATUS_OK ? steps[c->step].take(c, &r) : c->step;
    arena_close(&r.arena);
    c->broker += next == c->step;
    c->step = next;
    sim_at(c->k->sim, PAUSE_MS, send_step, c);
}

static void send_step(void *consumer)
{
    struct running_consumer *c = consumer;
    struct writer w;
    if (c->is_stopped) return;
    if (c->is_paused) {
        sim_at(c->k->sim, PAUSE_MS, send_step, c);
        return;
    }
    kafka_begin_as(c->k, &c->request, c->broker % c->k->brokers_n, steps[c->step].api_key,
                   steps[c->step].version, &w);
    steps[c->step].encode(c, &w, steps[c->step].version);
    kafka_send(&c->request, &w, KAFKA_ANSWER_MS, on_response);
}

struct running_consumer *running_consumer_new(struct flotilla *f, const char *group,
                                              const char *topic)
{
    int brokers[FLOTILLA_BROKERS + 1] = { 0 };
    for (int n = 1; n <= flotilla_brokers(f); n++) brokers[n - 1] = n;
    struct running_consumer *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct running_consumer){ .k = kafka_new(f, group, brokers),
                                    .group = slice_of_text(group),
                                    .topic = slice_of_text(topic) };
    sim_at(c->k->sim, PAUSE_MS, send_step, c);
    return c;
}

void running_consumer_free(struct running_consumer *c)
{
    c->is_stopped = true;
    sim_run_for(c->k->sim, PAUSE_MS + 1); /* its pause cannot be canceled */
    kafka_free(c->k);
    consumed_log_close(&c->log);
    free(c);
}

void running_consumer_set_paused(struct running_consumer *c, bool is_paused)
{
    c->is_paused = is_paused;
}

const struct consumed_log *running_consumer_log(const struct running_consumer *c)
{
    return &c->log;
}
