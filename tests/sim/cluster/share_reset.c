/* An operator who resets a queue once, through AlterShareGroupOffsets, to an offset shortly before or
 * after the group's start offset. The workers send no heartbeats, so the coordinator takes the group
 * for empty, and the reset meets their locks and acknowledgements in flight. */
#include "proto/gen/alter_share_group_offsets.h"
#include "proto/gen/api.h"
#include "proto/gen/find_coordinator.h"
#include "tests/sim/cluster/share_workload_private.h"

enum { FIND_VERSION = 3, BACK_MAX = 16, AHEAD_MAX = 6, RETRY_MS = 100, ANSWER_MS = 4000 };

static void on_step(struct env_timer *t);

void share_reset_observe(struct share_queue *q, const struct share_view *view)
{
    struct share_reset *r = &q->reset;
    struct partition_facts facts;
    if (r->offset < 0 || view->state == NULL) return;
    bool is_new = view->state->generation > r->generation;
    if (is_new) r->generation = view->state->generation;
    if (!is_new && !r->request.is_running) return;
    partition_facts(view->partition, &facts);
    for (int64_t offset = r->first_affected_offset; offset < (int64_t)facts.offset_end; offset++) {
        struct share_fate *fate = share_fate_of(q, offset);
        fate->may_be_reset = fate->may_be_replayed = true;
    }
}

static void choose_offset(struct share_queue *q)
{
    struct share_reset *r = &q->reset;
    struct share_workload *w = q->workload;
    int64_t end_offset = kafka_writer_end(w->writers[q->is_compacted]);
    r->offset = q->finished_offset - BACK_MAX + (int64_t)sim_random(w->sim, BACK_MAX + AHEAD_MAX);
    if (r->offset > end_offset) r->offset = end_offset;
    if (r->offset < 0) r->offset = 0;
    r->first_affected_offset = r->offset < q->finished_offset ? r->offset : q->finished_offset;
    for (int64_t offset = r->first_affected_offset; offset < end_offset; offset++) {
        struct share_fate *fate = share_fate_of(q, offset);
        fate->awaits_redelivery = offset >= r->offset && fate->is_accepted;
        fate->may_be_reset = fate->may_be_replayed = true;
    }
}

static int16_t error_of(struct reader *body)
{
    struct alter_share_group_offsets_response a;
    struct arena arena;
    arena_init(&arena, KIB(64));
    alter_share_group_offsets_response_decode(body, 0, &arena, &a);
    ASSERT(reader_done(body) == STATUS_OK);
    int16_t error = a.error_code;
    if (error == KAFKA_NONE) error = a.topics.at->partitions.at->error_code;
    arena_close(&arena);
    return error;
}

static void on_response(struct kafka_request *request, enum status result, struct reader *body)
{
    struct share_queue *q = CONTAINER_OF(request, struct share_queue, reset.request);
    struct share_reset *r = &q->reset;
    int16_t error = KAFKA_REQUEST_TIMED_OUT;
    if (result == STATUS_OK) error = error_of(body);
    if (error == KAFKA_NONE) {
        r->is_acknowledged = true;
        q->workload->tally.resets++;
        return;
    }
    if (!kafka_may_repeat_at_coordinator(error))
        SHARE_FAIL(q->workload, "a reset fails with error %d", error);
    r->coordinator = (r->coordinator + 1) % r->k->brokers_n;
    env_timer_start(r->k->env, &r->timer, RETRY_MS, on_step);
}

static void on_step(struct env_timer *t)
{
    struct share_queue *q = CONTAINER_OF(t, struct share_queue, reset.timer);
    struct share_reset *r = &q->reset;
    if (q->workload->is_ending) return;
    if (r->offset < 0) choose_offset(q);
    struct alter_share_group_offsets_partition partition = { .start_offset = r->offset };
    struct alter_share_group_offsets_topic topic = { slice_of_text(q->topic),
                                                     { .at = &partition, .n = 1 } };
    struct alter_share_group_offsets_request request = { slice_of_text(q->group),
                                                         { .at = &topic, .n = 1 } };
    struct writer w;
    kafka_begin_as(r->k, &r->request, r->coordinator, API_ALTER_SHARE_GROUP_OFFSETS, 0, &w);
    alter_share_group_offsets_request_encode(&w, 0, &request);
    kafka_send(&r->request, &w, ANSWER_MS, on_response);
}

static void on_found(struct kafka_request *request, enum status result, struct reader *body)
{
}

void share_reset_start(struct share_queue *q, const char *host, uint64_t delay_ms)
{
    struct share_reset *r = &q->reset;
    struct find_coordinator_request find = { .key = slice_of_text(q->group) };
    struct writer w;
    r->k = share_client_new(q->workload, host);
    /* It only creates the coordinator's topic. */
    kafka_begin_as(r->k, &r->request, 0, API_FIND_COORDINATOR, FIND_VERSION, &w);
    find_coordinator_request_encode(&w, FIND_VERSION, &find);
    kafka_send(&r->request, &w, ANSWER_MS, on_found);
    while (r->request.is_running) flotilla_run(q->workload->f, 10);
    env_timer_start(r->k->env, &r->timer, delay_ms, on_step);
}

void share_reset_stop(struct share_queue *q)
{
    struct share_reset *r = &q->reset;
    while (r->request.is_running) flotilla_run(q->workload->f, 10);
    env_timer_stop(r->k->env, &r->timer);
    kafka_free(r->k);
}
