/* question -- one request to one broker of a simulated flotilla, in a version of the test's choice, and its
 * answer: virtual time passes until it is there.
 *
 *   question_begin -> the request's own encode -> question_ask -> decode from x.body -> question_end */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_QUESTION_H
#define FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_QUESTION_H

#include "tests/sim/cluster/flotilla_kafka_private.h"

struct question {
    struct kafka_request request;
    struct writer w;
    int16_t version;
    bool is_done;
    enum status result;
    struct buf *bytes;
    struct reader body; /* of the answer */
    struct arena arena; /* for whatever belongs to the question */
};

/* `at`: which of the client's bootstrap brokers, from 0. */
static inline void question_begin(struct question *x, struct kafka *k, size_t at, int16_t key,
                                  int16_t version)
{
    *x = (struct question){ .version = version };
    arena_init(&x->arena, MIB(8));
    x->request.kafka = k;
    link_redial_now(k->brokers[at].link);
    call_begin(&x->request.call, k->brokers[at].link, key, version, &x->w);
}

static inline void question_on_answer(struct kafka_request *r, enum status result,
                                      struct reader *body)
{
    struct question *x = CONTAINER_OF(r, struct question, request);
    x->result = result;
    if (result == STATUS_OK) x->bytes = buf_copy(NULL, read_rest(body));
    x->is_done = true;
}

static inline void question_send(struct question *x, uint64_t timeout_ms)
{
    kafka_send(&x->request, &x->w, timeout_ms, question_on_answer);
}

static inline void question_wait(struct question *x)
{
    while (!x->is_done) sim_run_for(x->request.kafka->sim, 1);
    if (x->result == STATUS_OK) x->body = reader_of(buf_slice(x->bytes));
}

static inline void question_ask(struct question *x)
{
    question_send(x, 20000);
    question_wait(x);
    assert_int_equal(x->result, STATUS_OK);
}

/* The answer was decoded, to its last byte. */
static inline void question_end(struct question *x)
{
    if (x->result == STATUS_OK) assert_int_equal(reader_done(&x->body), STATUS_OK);
    arena_close(&x->arena);
    buf_unref(x->bytes);
}

#endif
