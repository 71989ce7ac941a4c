/* Where does a partition end? Somebody asks every broker all night, by ListOffsets and by Fetch in turn, and
 * whoever believes that it leads answers; a new leader is asked at once. Who comes new begins to read where it is
 * told (P3): so that is never before what was acknowledged, or told to anybody, when the question left. A Fetch may
 * be an election timeout late. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/gen/list_offsets.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/random/storm.h"

enum {
    LOOK_MS = 2,
    ASK_MS = 100,
    LATE = 10,          /* so many times of it: an election timeout, and its slack */
    FETCH_VERSION = 12, /* the last that names topics, not their ids */
    LATEST = -1,
    OUT_OF_RANGE = 1,
};

struct question {
    struct kafka_request request;
    struct ends *ends;
    int64_t least; /* that it may be answered with */
    bool is_fetch;
};

struct ends {
    struct storm *s;
    struct kafka *k;
    struct env_timer timer;
    struct question questions[FLOTILLA_BROKERS];
    int64_t end;         /* the last that anybody was told */
    int64_t known[LATE]; /* what it was the last few times */
    uint64_t times, next_ms;
    int leader;
};

static void on_time(struct env_timer *t);
static void on_answer(struct kafka_request *r, enum status result, struct reader *body);

/* ---- asking ---- */

static void ask_position(struct question *q, size_t broker)
{
    struct writer w;
    struct list_offsets_request a;
    struct list_offsets_topic t;
    struct list_offsets_partition p;
    list_offsets_request_init(&a);
    list_offsets_topic_init(&t);
    list_offsets_partition_init(&p);
    p.timestamp = LATEST;
    t.name = slice_of_text(STORM_TOPIC);
    t.partitions = (struct list_offsets_partition_array){ .at = &p, .n = 1 };
    a.replica_id = -1;
    a.topics = (struct list_offsets_topic_array){ .at = &t, .n = 1 };
    kafka_begin(q->ends->k, &q->request, broker, API_LIST_OFFSETS, &w);
    list_offsets_request_encode(&w, q->request.version, &a);
    kafka_send(&q->request, &w, KAFKA_ANSWER_MS, on_answer);
}

static void ask_for_more(struct question *q, size_t broker)
{
    struct writer w;
    struct fetch_request a;
    struct fetch_topic t;
    struct fetch_partition p;
    fetch_request_init(&a);
    fetch_topic_init(&t);
    fetch_partition_init(&p);
    p.fetch_offset = q->least;
    p.max_bytes = 1;
    t.name = slice_of_text(STORM_TOPIC);
    t.partitions = (struct fetch_partition_array){ .at = &p, .n = 1 };
    a.max_bytes = 1;
    a.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    kafka_begin_as(q->ends->k, &q->request, broker, API_FETCH, FETCH_VERSION, &w);
    fetch_request_encode(&w, FETCH_VERSION, &a);
    kafka_send(&q->request, &w, KAFKA_ANSWER_MS, on_answer);
}

static void ask(struct ends *e, int broker, bool is_fetch, int64_t least)
{
    struct question *q = &e->questions[broker - 1];
    if (q->request.is_running) return;
    q->ends = e;
    q->is_fetch = is_fetch;
    q->least = least;
    (is_fetch ? ask_for_more : ask_position)(q, (size_t)broker - 1);
}

static void ask_all(struct ends *e)
{
    int64_t *oldest = &e->known[e->times++ % LATE], late = *oldest;
    bool is_fetch = e->times % 2 == 0;
    *oldest = e->end;
    for (int i = 1; i <= flotilla_brokers(e->s->f); i++)
        ask(e, i, is_fetch, is_fetch ? late : e->end);
}

static void on_time(struct env_timer *t)
{
    struct ends *e = CONTAINER_OF(t, struct ends, timer);
    int leader = flotilla_partition_leader(e->s->f, STORM_TOPIC, 0);
    for (int i = 0; i < STORM_WRITERS; i += STORM_PARTITIONS) /* those of the first partition */
        if (kafka_writer_end(e->s->writers[i]) > e->end)
            e->end = kafka_writer_end(e->s->writers[i]);
    if (leader != 0 && leader != e->leader) ask(e, leader, false, e->end);
    e->leader = leader;
    if (sim_now_ms(e->s->sim) >= e->next_ms) {
        ask_all(e);
        e->next_ms = sim_now_ms(e->s->sim) + ASK_MS;
    }
    env_timer_start(e->k->env, &e->timer, LOOK_MS, on_time);
}

/* ---- judging ---- */

static int64_t position_in(struct question *q, struct reader *body, struct arena *arena,
                           int16_t *error)
{
    struct list_offsets_response a;
    list_offsets_response_decode(body, q->request.version, arena, &a);
    if (reader_done(body) != STATUS_OK) kafka_fail(q->ends->k, "ListOffsets: it does not decode");
    *error = a.topics.at->partitions.at->error_code;
    return a.topics.at->partitions.at->offset;
}

/* Whose place is still there, and called out of range, begins anew. */
static int64_t high_watermark_in(struct question *q, struct reader *body, struct arena *arena,
                                 int16_t *error)
{
    struct fetch_response a;
    fetch_response_decode(body, q->request.version, arena, &a);
    if (reader_done(body) != STATUS_OK) kafka_fail(q->ends->k, "Fetch: it does not decode");
    const struct fetch_partition_result *p = a.topics.at->partitions.at;
    *error = p->error_code;
    if (*error == OUT_OF_RANGE && storm_keeps_all(q->ends->s)) *error = 0;
    return p->high_watermark;
}

static void on_answer(struct kafka_request *r, enum status result, struct reader *body)
{
    struct question *q = CONTAINER_OF(r, struct question, request);
    struct ends *e = q->ends;
    struct arena arena;
    int16_t error;
    if (result != STATUS_OK || e->k->is_ending) return;
    arena_init(&arena, KIB(64));
    int64_t end = (q->is_fetch ? high_watermark_in : position_in)(q, body, &arena, &error);
    arena_close(&arena);
    if (error != 0) return;
    if (end < q->least)
        storm_fail(e->s, "broker %zu says by %s that a partition ends at %" PRId64 ", not %" PRId64,
                   r->at + 1, q->is_fetch ? "Fetch" : "ListOffsets", end, q->least);
    if (end > e->end) e->end = end;
}

/* ---- the part ---- */

static void begin(struct storm *s)
{
    int known[FLOTILLA_BROKERS + 1] = { 0 };
    struct ends *e = s->ends = calloc(1, sizeof *e);
    ASSERT(e != NULL);
    for (int i = 0; i < flotilla_brokers(s->f); i++) known[i] = i + 1;
    e->s = s;
    e->k = kafka_new(s->f, "surveyor", known);
    env_timer_start(e->k->env, &e->timer, ASK_MS, on_time);
}

/* Its topic goes. */
static void clear_away(struct storm *s)
{
    env_timer_stop(s->ends->k->env, &s->ends->timer);
}

static void end(struct storm *s)
{
    kafka_free(s->ends->k);
    free(s->ends);
}

const struct storm_part ends_part = {
    .verbs = { .part = "ends" },
    .begin = begin,
    .clear_away = clear_away,
    .end = end,
};
