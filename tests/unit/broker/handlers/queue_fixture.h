/* Makes "t" of share_fixture.h a queue of the group "g", and sends Queue requests to its partition 0.
 * The summary "0x1 7x2" means offset 0 on its first delivery, and offset 7 on its second. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_QUEUE_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_QUEUE_FIXTURE_H

#include "proto/gen/queue.h"
#include "tests/unit/broker/handlers/share_fixture.h"

enum { LEASES_KEPT = 10, HALF_HOUR_MS = 1800000 };

struct queue_answer {
    struct queue_response response; /* without its arrays */
    struct queue_lease leases[LEASES_KEPT];
    int64_t first_received_ms;
    enum queue_outcome outcome; /* of the last item */
    char summary[SUMMARY_SIZE];
};

static inline void queue_send(struct question *x, struct scene *s, struct kafka *k, int broker,
                              struct queue_request q)
{
    q.topic_id = s->topic_id;
    question_begin(x, k, (size_t)broker - 1, API_QUEUE, 0);
    queue_request_encode(&x->w, 0, &q);
    question_send(x, 120000);
}

static inline struct queue_answer queue_wait(struct question *x)
{
    struct queue_answer a = { 0 };
    question_wait(x);
    assert_int_equal(x->result, STATUS_OK);
    queue_response_decode(&x->body, 0, &x->arena, &a.response);
    for (uint32_t i = 0; i < a.response.messages.n && i < LEASES_KEPT; i++) {
        size_t used = strlen(a.summary);
        a.leases[i] = a.response.messages.at[i].lease;
        a.first_received_ms = a.response.messages.at[i].first_received_ms;
        snprintf(a.summary + used, SUMMARY_SIZE - used, "%s%" PRId64 "x%d", i > 0 ? " " : "",
                 a.leases[i].offset, a.leases[i].delivery_count);
    }
    if (a.response.results.n > 0)
        a.outcome = a.response.results.at[a.response.results.n - 1].outcome;
    question_end(x);
    return a;
}

static inline struct queue_answer queue_try(struct scene *s, struct queue_request q)
{
    struct question x;
    queue_send(&x, s, s->k, leader_of(s, "t", q.partition), q);
    return queue_wait(&x);
}

static inline struct queue_answer queue_ask(struct scene *s, struct queue_request q)
{
    struct queue_answer a = queue_try(s, q);
    assert_int_equal(a.response.error_code, KAFKA_NONE);
    return a;
}

static inline struct queue_request receive_of(int32_t n, int32_t visibility_ms)
{
    return (struct queue_request){ .max_records = n, .visibility_ms = visibility_ms };
}

/* Returns the first lease. */
static inline struct queue_lease expect_receive(struct scene *s, int32_t n, int32_t visibility_ms,
                                                const char *summary)
{
    struct queue_answer a = queue_ask(s, receive_of(n, visibility_ms));
    assert_string_equal(a.summary, summary);
    return a.leases[0];
}

static inline enum queue_outcome delete_lease(struct scene *s, struct queue_lease lease)
{
    struct queue_item item = { .lease = lease };
    struct queue_request q = { .action = QUEUE_ACTION_DELETE, .items = { .at = &item, .n = 1 } };
    return queue_ask(s, q).outcome;
}

static inline enum queue_outcome hide_for(struct scene *s, struct queue_lease lease, int32_t ms)
{
    struct queue_item item = { lease, ms };
    struct queue_request q = { .action = QUEUE_ACTION_CHANGE_VISIBILITY,
                               .items = { .at = &item, .n = 1 } };
    return queue_ask(s, q).outcome;
}

static inline void expect_counts(struct scene *s, int64_t available, int64_t in_flight)
{
    struct queue_answer a = queue_ask(s, (struct queue_request){ .action = QUEUE_ACTION_COUNT });
    assert_int_equal(a.response.available, available);
    assert_int_equal(a.response.in_flight, in_flight);
}

static inline uint64_t applied_index(struct scene *s)
{
    const struct broker *b = flotilla_broker(s->f, leader_of(s, "t", 0));
    struct replica_facts facts;
    replica_facts(partition_replica(
                      catalog_find(b->catalog, s->topic_id, 0, CATALOG_ANY_RAFT_GROUP)),
                  &facts);
    return facts.applied_index;
}

/* A clean stop writes the state file, from which the brokers then load the holds. */
static inline void restart_all(struct scene *s)
{
    for (int n = 1; n <= BROKERS; n++) flotilla_stop(s->f, BROKER(n));
    for (int n = 1; n <= BROKERS; n++) flotilla_start(s->f, BROKER(n));
    flotilla_settle(s->f, SETTLE_MS);
}

static inline int queue_setup(void **state)
{
    share_setup(state);
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t", SETTINGS(TOPIC_QUEUE_GROUP, "g"));
    expect_receive(s, 1, 0, "");
    return 0;
}

#endif
