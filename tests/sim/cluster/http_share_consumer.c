/* A share consumer that competes with the HTTP workers. It holds one record at a time, and
 * acknowledges it with its next fetch. After any failure it starts a new session. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/gen/api.h"
#include "proto/gen/share_fetch.h"
#include "proto/record.h"
#include "tests/sim/cluster/http_workload_private.h"
#include "tests/sim/cluster/share_admin.h"

enum { VERSION = 2, RECORD_LIMIT_MODE = 1, ACCEPT = 1, RELEASE = 2 };

struct http_share_consumer {
    struct http_workload *workload;
    struct kafka *k;
    const char *group;
    struct uuid topic_id;
    unsigned session;
    size_t broker_at;
    int32_t epoch;
    int64_t requested_ms;
    struct http_delivery held;
    int8_t decision; /* 0: it holds nothing */
    struct kafka_request request;
    struct env_timer timer;
};

static void fetch(struct env_timer *t);

static int64_t message_at(struct slice batches, int64_t offset)
{
    struct record_batch batch;
    struct record_iterator it;
    char text[24];
    while (record_batch_view(batches, &batch) == STATUS_OK) {
        record_iterator_init(&it, &batch, batch.records);
        for (struct record r; record_next(&it, &r);)
            if (r.offset == offset && slice_to_text(r.value, text, sizeof text))
                return strtoll(text, NULL, 10);
        batches = slice_of(batches.at + batch.bytes.n, batches.n - batch.bytes.n);
    }
    return -1;
}

/* Returns whether the session goes on. */
static bool take_response(struct http_share_consumer *m, const struct share_fetch_response *a)
{
    struct http_workload *w = m->workload;
    if (a->error_code != KAFKA_NONE || a->topics.n != 1) return false;
    const struct share_fetch_partition_result *p = a->topics.at->partitions.at;
    if (m->decision == ACCEPT && p->acknowledge_error_code == KAFKA_NONE)
        http_history_deleted(w, &m->held);
    m->decision = 0;
    if (p->acquired.n == 0) return p->error_code == KAFKA_NONE;
    int64_t offset = p->acquired.at->first_offset;
    m->held =
        (struct http_delivery){ .queue = HTTP_JOBS,
                                .offset = offset,
                                .message = message_at(records_piece(&p->records).slice, offset),
                                .count = p->acquired.at->delivery_count,
                                .requested_ms = m->requested_ms };
    http_history_delivered(w, &m->held);
    m->decision = http_is_poison(&m->held) || sim_random(w->sim, 5) == 0 ? RELEASE : ACCEPT;
    w->tally.shared++;
    return true;
}

static void on_fetched(struct kafka_request *r, enum status result, struct reader *body)
{
    struct http_share_consumer *m = CONTAINER_OF(r, struct http_share_consumer, request);
    struct share_fetch_response a = { .error_code = KAFKA_NO_ANSWER };
    struct arena arena;
    arena_init(&arena, MIB(1));
    if (result == STATUS_OK) share_fetch_response_decode(body, VERSION, &arena, &a);
    m->epoch = take_response(m, &a) ? m->epoch + 1 : 0;
    arena_close(&arena);
    if (m->epoch == 0) {
        link_cut(m->k->brokers[m->broker_at].link);
        m->broker_at = ++m->session % m->k->brokers_n;
        m->decision = 0;
    }
    env_timer_start(m->k->env, &m->timer, 20 + sim_random(m->k->sim, 400), fetch);
}

static void fetch(struct env_timer *t)
{
    struct http_share_consumer *m = CONTAINER_OF(t, struct http_share_consumer, timer);
    char member_id[32];
    snprintf(member_id, sizeof member_id, "consumer-%u", m->session);
    struct share_fetch_acknowledgement ack = { m->held.offset,
                                               m->held.offset,
                                               { .at = &m->decision, .n = 1 } };
    struct share_fetch_partition partition = { .acknowledgements = { .at = &ack,
                                                                     .n = m->decision != 0 } };
    struct share_fetch_topic topic = { m->topic_id, { .at = &partition, .n = 1 } };
    struct share_fetch_request q = { .group_id = slice_of_text(m->group),
                                     .member_id = slice_of_text(member_id),
                                     .session_epoch = m->epoch,
                                     .max_wait_ms = 500,
                                     .max_bytes = MIB(1),
                                     .max_records = 1,
                                     .acquire_mode = RECORD_LIMIT_MODE,
                                     .topics = { .at = &topic, .n = 1 } };
    struct writer w;
    if (m->decision == ACCEPT) http_history_deleting(m->workload, &m->held);
    m->requested_ms = http_now_ms(m->workload);
    kafka_begin_as(m->k, &m->request, m->broker_at, API_SHARE_FETCH, VERSION, &w);
    share_fetch_request_encode(&w, VERSION, &q);
    kafka_send(&m->request, &w, KAFKA_ANSWER_MS, on_fetched);
}

struct http_share_consumer *http_share_consumer_new(struct http_workload *w, struct kafka *take_k,
                                                    const char *group)
{
    struct http_share_consumer *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->workload = w;
    m->k = take_k;
    m->group = group;
    m->topic_id = share_admin_topic_id(w->admin, http_queue_name(HTTP_JOBS));
    env_timer_start(m->k->env, &m->timer, 0, fetch);
    return m;
}

void http_share_consumer_free(struct http_share_consumer *m)
{
    while (m->request.is_running) sim_run_for(m->k->sim, 10);
    env_timer_stop(m->k->env, &m->timer);
    kafka_free(m->k);
    free(m);
}
