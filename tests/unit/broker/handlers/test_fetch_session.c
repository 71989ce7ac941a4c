/* What a reader need not say again, and what it is not told again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/handlers/fetch_session.h"
#include "common/base/limits.h"
#include "common/base/rng.h"
#include "tests/lib/c/test.h"

enum { VERSION = 12, TOPICS = 3, PARTS = 4, ALL = TOPICS * PARTS };

static const char *const names[TOPICS] = { "a", "bb", "a.very.long.name" };

static const struct principal anonymous;

/* The broker's truth about one partition, and what a reader has understood of it. */
struct part {
    int64_t high_watermark, last_stable_offset, log_start_offset;
    int16_t error;
    int64_t offset; /* the reader's */
    bool is_wanted, is_said;
    int64_t said_offset, known_high_watermark, known_log_start_offset;
    int16_t known_error;
    uint32_t starved;
};

struct reader_of_parts {
    struct fetch_sessions *sessions;
    struct principal principal;
    struct part parts[ALL];
    int32_t id, epoch;
    uint64_t now_ms;
    uint32_t answered; /* partitions in the last answer */
};

static struct fetch_request request_of(struct reader_of_parts *r, struct arena *a, bool complete)
{
    struct fetch_request q;
    fetch_request_init(&q);
    q.session_id = r->id;
    q.session_epoch = r->epoch;
    assert_true(fetch_topic_array_init(&q.topics, a, ALL));
    q.topics.n = 0;
    q.forgotten_topics.at = arena_array(a, ALL, sizeof *q.forgotten_topics.at);
    for (int i = 0; i < ALL; i++) {
        struct part *p = &r->parts[i];
        if (p->is_wanted && (complete || !p->is_said || p->said_offset != p->offset)) {
            struct fetch_topic *t = &q.topics.at[q.topics.n++];
            t->name = slice_of_text(names[i / PARTS]);
            assert_true(fetch_partition_array_init(&t->partitions, a, 1));
            t->partitions.at[0].index = i % PARTS;
            t->partitions.at[0].fetch_offset = p->offset;
        } else if (!p->is_wanted && p->is_said && !complete) {
            struct fetch_forgotten_topic *t = &q.forgotten_topics.at[q.forgotten_topics.n++];
            t->name = slice_of_text(names[i / PARTS]);
            t->partitions.at = arena_array(a, 1, sizeof(int32_t));
            t->partitions.at[0] = i % PARTS;
            t->partitions.n = 1;
        }
        p->is_said = p->is_wanted;
        p->said_offset = p->offset;
    }
    return q;
}

static struct part *part_of(struct reader_of_parts *r, struct slice name, int32_t index)
{
    for (int i = 0; i < ALL; i++)
        if (i % PARTS == index && slice_equal(name, slice_of_text(names[i / PARTS])))
            return &r->parts[i];
    fail_msg("an answer about a partition that nobody asked for");
    return NULL;
}

/* As fetch.c does: everything that q names, in its order; one partition's records fill the answer. */
static struct fetch_response answer_to(struct reader_of_parts *r, const struct fetch_request *q,
                                       struct arena *a)
{
    static struct piece record;
    struct fetch_response answer;
    bool is_full = false;
    fetch_response_init(&answer);
    assert_true(fetch_topic_result_array_init(&answer.topics, a, q->topics.n));
    for (uint32_t i = 0; i < q->topics.n; i++) {
        const struct fetch_topic *t = &q->topics.at[i];
        answer.topics.at[i].name = t->name;
        assert_true(
            fetch_partition_result_array_init(&answer.topics.at[i].partitions, a, t->partitions.n));
        for (uint32_t j = 0; j < t->partitions.n; j++) {
            struct part *p = part_of(r, t->name, t->partitions.at[j].index);
            struct fetch_partition_result *x = &answer.topics.at[i].partitions.at[j];
            assert_true(p->is_wanted);
            assert_int_equal(t->partitions.at[j].fetch_offset, p->offset);
            x->index = t->partitions.at[j].index;
            x->error_code = p->error;
            x->high_watermark = p->error != 0 ? -1 : p->high_watermark;
            x->last_stable_offset = p->error != 0 ? -1 : p->last_stable_offset;
            x->log_start_offset = p->error != 0 ? -1 : p->log_start_offset;
            bool has_more = p->error == 0 && p->offset < p->high_watermark;
            x->records = (struct records){ .at = &record, .n = has_more && !is_full };
            is_full = is_full || has_more;
        }
    }
    return answer;
}

static void take_answer(struct reader_of_parts *r, const struct fetch_response *answer)
{
    r->answered = 0;
    for (int i = 0; i < ALL; i++) r->parts[i].starved++;
    for (uint32_t i = 0; i < answer->topics.n; i++) {
        const struct fetch_topic_result *t = &answer->topics.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++, r->answered++) {
            const struct fetch_partition_result *x = &t->partitions.at[j];
            struct part *p = part_of(r, t->name, x->index);
            p->known_error = x->error_code;
            p->known_high_watermark = x->high_watermark;
            p->known_log_start_offset = x->log_start_offset;
            p->offset += x->records.n;
            if (x->records.n > 0) p->starved = 0;
        }
    }
}

/* One request and its answer; the error. */
static enum kafka_error fetch(struct reader_of_parts *r)
{
    struct arena a;
    arena_init(&a, MIB(1));
    struct fetch_request q = request_of(r, &a, r->epoch <= 0);
    enum kafka_error error =
        fetch_session_begin(r->sessions, &r->principal, &q, VERSION, &a, r->now_ms);
    if (error == KAFKA_NONE) {
        struct fetch_response answer = answer_to(r, &q, &a);
        fetch_session_answer(r->sessions, &r->principal, &q, VERSION, &answer, r->now_ms);
        error = answer.error_code;
        take_answer(r, &answer);
        r->id = answer.session_id;
        r->epoch = r->id == 0 ? 0 : r->epoch + 1;
    }
    arena_close(&a);
    return error;
}

static void want(struct reader_of_parts *r, int part)
{
    r->parts[part].is_wanted = true;
}

TEST(once_all_is_told_nothing_is_said)
{
    struct reader_of_parts r = { .sessions = fetch_sessions_new(1, MIB(1)) };
    for (int i = 0; i < ALL; i++) want(&r, i);
    assert_int_equal(fetch(&r), KAFKA_NONE);
    assert_int_equal(r.answered, ALL);
    assert_int_not_equal(r.id, 0);
    assert_int_equal(fetch(&r), KAFKA_NONE);
    assert_int_equal(r.answered, 0);
    r.parts[5].high_watermark = 1;
    assert_int_equal(fetch(&r), KAFKA_NONE);
    assert_int_equal(r.answered, 1);
    assert_int_equal(r.parts[5].offset, 1);
    r.parts[5].last_stable_offset = 1;
    assert_int_equal(fetch(&r), KAFKA_NONE);
    assert_int_equal(r.answered, 1);
    fetch_sessions_free(r.sessions);
}

/* Whatever happens, a reader that believes the last news of each partition knows how it is; and where
 * only one partition fits into an answer, each gets its turn. */
TEST(who_hears_only_news_knows_all)
{
    struct rng rng = { 7 };
    struct reader_of_parts r = { .sessions = fetch_sessions_new(1, MIB(1)) };
    for (int step = 0; step < 20000; step++) {
        struct part *p = &r.parts[rng_below(&rng, ALL)];
        switch (rng_below(&rng, 6)) {
        case 0: p->is_wanted = !p->is_wanted; break;
        case 1: p->high_watermark += (int64_t)rng_below(&rng, 3); break;
        case 2: p->log_start_offset = p->offset; break;
        case 3: p->error = p->error == 0 ? 6 : 0; break;
        case 4: p->offset = p->log_start_offset; break; /* the reader seeks */
        case 5: break;
        }
        enum kafka_error error = fetch(&r);
        assert_int_equal(error, KAFKA_NONE);
        for (int i = 0; i < ALL; i++) {
            p = &r.parts[i];
            if (!p->is_wanted || p->error != 0 || p->offset >= p->high_watermark) p->starved = 0;
            assert_true(p->starved <= 2 * ALL);
            if (!p->is_wanted) continue;
            assert_int_equal(p->known_error, p->error);
            if (p->error != 0) continue;
            assert_int_equal(p->known_high_watermark, p->high_watermark);
            assert_int_equal(p->known_log_start_offset, p->log_start_offset);
        }
    }
    fetch_sessions_free(r.sessions);
}

TEST(who_is_not_where_its_session_is_begins_anew)
{
    struct reader_of_parts r = { .sessions = fetch_sessions_new(1, MIB(1)) };
    want(&r, 0);
    assert_int_equal(fetch(&r), KAFKA_NONE);
    int32_t id = r.id;
    r.epoch = 2;
    assert_int_equal(fetch(&r), KAFKA_INVALID_FETCH_SESSION_EPOCH);
    r.epoch = 0;
    assert_int_equal(fetch(&r), KAFKA_NONE);
    assert_int_not_equal(r.id, id);
    assert_int_equal(fetch_sessions_facts(r.sessions).n, 1); /* the old one is gone */
    r.id = id;
    assert_int_equal(fetch(&r), KAFKA_FETCH_SESSION_ID_NOT_FOUND);
    fetch_sessions_free(r.sessions);
}

TEST(silent_readers_make_room_and_busy_ones_do_not)
{
    enum { READERS = 40 };
    struct fetch_sessions *s = fetch_sessions_new(1, KIB(64));
    struct reader_of_parts readers[READERS] = { 0 };
    size_t with = 0;
    for (int i = 0; i < READERS; i++) {
        readers[i].sessions = s;
        for (int p = 0; p < ALL; p++) want(&readers[i], p);
        assert_int_equal(fetch(&readers[i]), KAFKA_NONE); /* answered in full either way */
        assert_int_equal(readers[i].answered, ALL);
        with += readers[i].id != 0;
        assert_true(fetch_sessions_facts(s).bytes <= KIB(64));
    }
    assert_true(with > 5 && with < READERS);
    readers[0].now_ms = 20000; /* the first goes on, the others are silent */
    assert_int_equal(fetch(&readers[0]), KAFKA_NONE);
    readers[READERS - 1].now_ms = 20000;
    assert_int_equal(fetch(&readers[READERS - 1]), KAFKA_NONE);
    assert_int_not_equal(readers[READERS - 1].id, 0);
    assert_int_equal(fetch_sessions_facts(s).driven_out, 1);
    assert_int_equal(fetch(&readers[0]), KAFKA_NONE);
    readers[1].now_ms = 20000;
    assert_int_equal(fetch(&readers[1]), KAFKA_FETCH_SESSION_ID_NOT_FOUND);
    fetch_sessions_free(s);
}

TEST(a_name_that_is_none_is_not_remembered)
{
    char name[300];
    struct arena a;
    struct fetch_request q;
    struct fetch_response answer;
    struct fetch_sessions *s = fetch_sessions_new(1, MIB(1));
    arena_init(&a, MIB(1));
    memset(name, 'x', sizeof name);
    fetch_request_init(&q);
    q.session_epoch = 0;
    assert_true(fetch_topic_array_init(&q.topics, &a, 1));
    q.topics.at[0].name = slice_of(name, sizeof name);
    assert_true(fetch_partition_array_init(&q.topics.at[0].partitions, &a, 1));
    assert_int_equal(fetch_session_begin(s, &anonymous, &q, VERSION, &a, 0), KAFKA_NONE);
    fetch_response_init(&answer);
    fetch_session_answer(s, &anonymous, &q, VERSION, &answer, 0);
    assert_int_equal(answer.session_id, 0);
    arena_close(&a);
    fetch_sessions_free(s);
}

TEST(another_principal_can_neither_use_nor_end_a_session)
{
    struct reader_of_parts owner = { .sessions = fetch_sessions_new(1, MIB(1)) };
    assert_true(principal_init(&owner.principal, PRINCIPAL_USER, slice_of_text("alice")));
    want(&owner, 0);
    assert_int_equal(fetch(&owner), KAFKA_NONE);
    struct reader_of_parts other = owner;
    other.principal = anonymous;
    assert_int_equal(fetch(&other), KAFKA_FETCH_SESSION_ID_NOT_FOUND);
    other.epoch = -1;
    assert_int_equal(fetch(&other), KAFKA_NONE);
    assert_int_equal(fetch(&owner), KAFKA_NONE);
    assert_int_equal(owner.answered, 0);
    fetch_sessions_free(owner.sessions);
}
