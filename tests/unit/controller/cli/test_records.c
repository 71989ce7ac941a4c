#include "tests/lib/c/test.h"
#include "tests/unit/controller/cli/cli_fixture.h"

#include "proto/gen/fetch.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/list_offsets.h"
#include "proto/gen/metadata.h"
#include "proto/gen/produce.h"
#include "proto/kafka_error.h"
#include "proto/record.h"

/* Two brokers, 1 and 2, and a topic whose two partitions lie in this test's memory. */
enum { PARTITIONS = 2, BATCHES_MAX = 16 };

struct log {
    struct buf *batches[BATCHES_MAX];
    size_t n;
    int64_t end;
    int32_t sequence; /* of the next batch of the only producer */
    int32_t leader;   /* node id */
};

struct story {
    struct fake fake;
    struct log logs[PARTITIONS];
    int unknown_topic, leaderless; /* so many Metadata answers say so */
    int refuse_n; /* so many Produce answers are not_leader, and the leader moves */
    int lose_n;   /* so many are appended and not answered */
    int16_t produce_code;
    size_t most_bytes; /* of a batch; 0: any */
    bool damage;       /* Fetch answers one wrong bit */
};

static const struct uuid topic_id = { { 9, 9 } };

static void tell_metadata(struct story *s, int16_t version, struct writer *w)
{
    struct metadata_response m;
    struct arena *a = &s->fake.arena;
    metadata_response_init(&m);
    metadata_broker_array_init(&m.brokers, a, SERVERS);
    for (int i = 0; i < SERVERS; i++) {
        m.brokers.at[i].node_id = i + 1;
        m.brokers.at[i].host = slice_of_text("127.0.0.1");
        m.brokers.at[i].port = fake_port(&s->fake, i);
    }
    metadata_topic_result_array_init(&m.topics, a, 1);
    struct metadata_topic_result *t = &m.topics.at[0];
    t->name = slice_of_text("orders");
    if (s->unknown_topic-- > 0) {
        t->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        metadata_response_encode(w, version, &m);
        return;
    }
    t->topic_id = topic_id;
    metadata_partition_result_array_init(&t->partitions, a, PARTITIONS);
    for (int32_t i = 0; i < PARTITIONS; i++) { /* in another order, as brokers may answer */
        struct metadata_partition_result *p = &t->partitions.at[PARTITIONS - 1 - i];
        p->index = i;
        p->leader_id = s->leaderless > 0 ? -1 : s->logs[i].leader;
        p->leader_epoch = 3;
    }
    s->leaderless--;
    metadata_response_encode(w, version, &m);
}

static int64_t append(struct log *l, struct piece bytes)
{
    struct record_batch b;
    assert_int_equal(record_batch_check(bytes.slice, &b), BATCH_FINE);
    assert_int_equal(b.producer_id, 4711);
    if (b.base_sequence < l->sequence) { /* a repeat: its offset, and nothing is appended */
        assert_int_equal(b.base_sequence + b.count, l->sequence);
        return l->end - b.count;
    }
    assert_int_equal(b.base_sequence, l->sequence);
    struct buf *kept = buf_copy(NULL, bytes.slice);
    record_batch_stamp(kept, buf_slice(kept), l->end, 3);
    assert_true(l->n < BATCHES_MAX);
    l->batches[l->n++] = kept;
    l->sequence += b.count;
    l->end += b.count;
    return l->end - b.count;
}

static bool tell_produced(struct story *s, int server, int16_t version, struct reader *body,
                          struct writer *w)
{
    struct produce_request q;
    struct produce_response a;
    produce_request_decode(body, version, &s->fake.arena, &q);
    assert_int_equal(reader_done(body), STATUS_OK);
    assert_int_equal(q.acks, -1);
    assert_true(uuid_equal(q.topics.at[0].topic_id, topic_id));
    struct produce_partition *p = &q.topics.at[0].partitions.at[0];
    struct log *l = &s->logs[p->index];
    produce_response_init(&a);
    produce_topic_result_array_init(&a.topics, &s->fake.arena, 1);
    a.topics.at[0].topic_id = topic_id;
    produce_partition_result_array_init(&a.topics.at[0].partitions, &s->fake.arena, 1);
    struct produce_partition_result *r = &a.topics.at[0].partitions.at[0];
    r->index = p->index;
    r->error_code = s->produce_code;
    if (s->most_bytes > 0 && records_piece(&p->records).slice.n > s->most_bytes)
        r->error_code = KAFKA_MESSAGE_TOO_LARGE;
    if (s->refuse_n-- > 0) {
        l->leader = 3 - l->leader;
        r->error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    } else if (r->error_code == 0) {
        assert_int_equal(server + 1, l->leader);
        r->base_offset = append(l, records_piece(&p->records));
        if (s->lose_n-- > 0) return false;
    }
    produce_response_encode(w, version, &a);
    return true;
}

static void tell_offset(struct story *s, int16_t version, struct reader *body, struct writer *w)
{
    struct list_offsets_request q;
    struct list_offsets_response a;
    list_offsets_request_decode(body, version, &s->fake.arena, &q);
    assert_int_equal(reader_done(body), STATUS_OK);
    list_offsets_response_init(&a);
    list_offsets_topic_result_array_init(&a.topics, &s->fake.arena, 1);
    list_offsets_partition_result_array_init(&a.topics.at[0].partitions, &s->fake.arena, 1);
    int64_t timestamp = q.topics.at[0].partitions.at[0].timestamp;
    int32_t partition = q.topics.at[0].partitions.at[0].index;
    a.topics.at[0].partitions.at[0].index = partition;
    a.topics.at[0].partitions.at[0].offset = timestamp == -1   ? s->logs[partition].end
                                             : timestamp == -2 ? 0
                                                               : -1;
    list_offsets_response_encode(w, version, &a);
}

static void tell_fetched(struct story *s, int server, int16_t version, struct reader *body,
                         struct writer *w)
{
    struct fetch_request q;
    struct fetch_response a;
    struct arena *arena = &s->fake.arena;
    fetch_request_decode(body, version, arena, &q);
    assert_int_equal(reader_done(body), STATUS_OK);
    fetch_response_init(&a);
    fetch_topic_result_array_init(&a.topics, arena, 1);
    a.topics.at[0].topic_id = topic_id;
    struct fetch_partition_array *asked_for = &q.topics.at[0].partitions;
    fetch_partition_result_array_init(&a.topics.at[0].partitions, arena, asked_for->n);
    for (uint32_t i = 0; i < asked_for->n; i++) {
        struct fetch_partition *p = &asked_for->at[i];
        struct fetch_partition_result *r = &a.topics.at[0].partitions.at[i];
        struct log *l = &s->logs[p->index];
        r->index = p->index;
        if (server + 1 != l->leader) {
            r->error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
            continue;
        }
        for (size_t b = 0; b < l->n; b++) { /* the whole batch that holds the offset */
            struct record_batch view;
            assert_int_equal(record_batch_view(buf_slice(l->batches[b]), &view), STATUS_OK);
            if (record_batch_offset_end(&view) <= p->fetch_offset) continue;
            struct buf *copy = buf_copy(NULL, view.bytes);
            if (s->damage) copy->bytes[view.bytes.n - 1] ^= 1;
            struct piece *piece = arena_alloc(arena, sizeof *piece);
            *piece = (struct piece){ .slice = arena_slice(arena, buf_slice(copy)) };
            r->records = records_of(piece);
            buf_unref(copy);
            break;
        }
    }
    fetch_response_encode(w, version, &a);
}

static bool answer(struct fake *f, int server, int16_t api_key, int16_t version,
                   struct reader *body, struct writer *w)
{
    struct story *s = f->user;
    switch (api_key) {
    case API_METADATA: tell_metadata(s, version, w); return true;
    case API_PRODUCE: return tell_produced(s, server, version, body, w);
    case API_LIST_OFFSETS: tell_offset(s, version, body, w); return true;
    case API_FETCH: tell_fetched(s, server, version, body, w); return true;
    case API_INIT_PRODUCER_ID: {
        struct init_producer_id_response r;
        init_producer_id_response_init(&r);
        r.producer_id = 4711;
        init_producer_id_response_encode(w, version, &r);
        return true;
    }
    }
    fail_msg("API %d is not in this story", api_key);
    return false;
}

static int setup(void **state)
{
    struct story *s = calloc(1, sizeof *s);
    fake_open(&s->fake, answer);
    s->fake.user = s;
    for (int i = 0; i < PARTITIONS; i++) s->logs[i].leader = i + 1;
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct story *s = *state;
    for (int i = 0; i < PARTITIONS; i++)
        for (size_t b = 0; b < s->logs[i].n; b++) buf_unref(s->logs[i].batches[b]);
    fake_close(&s->fake);
    free(s);
    return 0;
}

/* `words` with the brokers behind them. */
static int run(struct story *s, const char *words, const char *in)
{
    char line[512];
    for (int i = 0; i < PARTITIONS; i++) s->logs[i].sequence = 0; /* each run is a new producer */
    snprintf(line, sizeof line, "%s -b 127.0.0.1:%u,127.0.0.1:%u", words, fake_port(&s->fake, 0),
             fake_port(&s->fake, 1));
    return flotilla_with(&s->fake, line, in);
}

/* ---- produce ---- */

TEST(lines_become_records_and_offsets_are_told)
{
    struct story *s = *state;
    assert_int_equal(run(s, "produce orders -p 1", "one\ntwo\n\nlast"), CLI_DONE);
    assert_string_equal(s->fake.out, "4 records written to orders: partition 1 offsets 0-3\n");
    assert_int_equal(run(s, "produce orders -p 1 -o json", "five\n"), CLI_DONE);
    json_t *tree = json_loads(s->fake.out, 0, NULL);
    json_t *row = json_array_get(json_object_get(tree, "partitions"), 0);
    assert_int_equal(json_integer_value(json_object_get(row, "offset_last")), 4);
    json_decref(tree);
    assert_int_equal(run(s, "consume orders -p 1", ""), CLI_DONE);
    assert_string_equal(s->fake.out, "one\ntwo\n\nlast\nfive\n");
}

TEST(another_leader_is_followed_with_the_same_batch)
{
    struct story *s = *state;
    s->refuse_n = 3;
    assert_int_equal(run(s, "produce orders -p 0", "x\ny\n"), CLI_DONE);
    assert_int_equal(asked(&s->fake, -1, API_PRODUCE), 4);
    assert_int_equal(s->logs[0].end, 2);
}

TEST(a_lost_answer_is_asked_for_again_and_nothing_is_written_twice)
{
    struct story *s = *state;
    s->lose_n = 2;
    assert_int_equal(run(s, "produce orders -p 0", "x\ny\n"), CLI_DONE);
    assert_int_equal(asked(&s->fake, -1, API_PRODUCE), 3);
    assert_string_equal(s->fake.out, "2 records written to orders: partition 0 offsets 0-1\n");
    assert_int_equal(s->logs[0].end, 2);
}

TEST(what_the_broker_refuses_for_good_ends_it)
{
    struct story *s = *state;
    s->produce_code = KAFKA_MESSAGE_TOO_LARGE;
    assert_int_equal(run(s, "produce orders -p 0", "x\n"), CLI_FAILED);
    assert_says(s->fake.err, "orders-0: the record is larger than the topic's max.message.bytes "
                             "(MESSAGE_TOO_LARGE); 0 records");
    assert_int_equal(asked(&s->fake, -1, API_PRODUCE), 1);
    assert_string_equal(s->fake.out, "");
}

/* As a topic with a small max.message.bytes has it; and 256 KiB of lines of a byte are a batch of over a MiB. */
TEST(lines_that_are_too_much_for_one_batch_go_in_several)
{
    struct story *s = *state;
    s->most_bytes = 80;
    assert_int_equal(run(s, "produce orders -p 0", "1\n2\n3\n4\n5\n6\n7\n8\n9\n"), CLI_DONE);
    assert_string_equal(s->fake.out, "9 records written to orders: partition 0 offsets 0-8\n");
    assert_int_equal(run(s, "consume orders -p 0 --from 6", ""), CLI_DONE);
    assert_string_equal(s->fake.out, "7\n8\n9\n");
}

TEST(what_passes_is_tried_until_the_time_is_over)
{
    struct story *s = *state;
    s->refuse_n = 1000;
    assert_int_equal(run(s, "produce orders -p 0 -t 500ms", "x\n"), CLI_TIMED_OUT);
    assert_says(s->fake.err, "the broker does not lead the partition");
    assert_true(asked(&s->fake, -1, API_PRODUCE) >= 2);
}

TEST(keys_decide_on_the_partition)
{
    struct story *s = *state;
    assert_int_equal(run(s, "produce orders --key :", "a:1\nb:2\nc:3\na:4\n"), CLI_DONE);
    assert_int_equal(s->logs[0].end + s->logs[1].end, 4);
    assert_int_equal(run(s, "consume orders --key =", ""), CLI_DONE);
    const char *first = strstr(s->fake.out, "a=1"), *second = strstr(s->fake.out, "a=4");
    assert_non_null(first);
    assert_non_null(second);
    assert_true(first < second); /* one key, one partition, one order */
}

TEST(a_topic_may_become_known_a_moment_later)
{
    struct story *s = *state;
    s->unknown_topic = 3;
    s->leaderless = 3;
    assert_int_equal(run(s, "produce orders", "x\n"), CLI_DONE);
    s->unknown_topic = 1000;
    assert_int_equal(run(s, "produce orders", "x\n"), CLI_NOT_FOUND);
    assert_says(s->fake.err, "topic orders does not exist; create it with flotilla topic create "
                             "orders");
}

TEST(a_partition_that_does_not_exist_is_said_so)
{
    struct story *s = *state;
    assert_int_equal(run(s, "produce orders -p 2", "x\n"), CLI_NOT_FOUND);
    assert_says(s->fake.err, "orders has 2 partitions, numbered 0 to 1");
    assert_int_equal(run(s, "consume orders -p 2", ""), CLI_NOT_FOUND);
}

/* ---- consume ---- */

static void fill(struct story *s)
{
    assert_int_equal(run(s, "produce orders -p 0", "a\nb\nc\n"), CLI_DONE);
    assert_int_equal(run(s, "produce orders -p 0", "d\ne\n"), CLI_DONE);
}

TEST(reading_begins_and_ends_where_it_is_told)
{
    static const char *const rows[][2] = {
        { "consume orders -p 0", "a\nb\nc\nd\ne\n" },
        { "consume orders -p 0 --from beginning", "a\nb\nc\nd\ne\n" },
        { "consume orders -p 0 --from 1", "b\nc\nd\ne\n" }, /* in the middle of a batch */
        { "consume orders -p 0 --from -2", "d\ne\n" },
        { "consume orders -p 0 --from end", "" },
        { "consume orders -p 0 --count 4", "a\nb\nc\nd\n" },
        { "consume orders -p 0 --from 2 -n 1", "c\n" },
        { "consume orders --from @9999999999999", "" },
        { "consume orders -p 0 --follow --count 5", "a\nb\nc\nd\ne\n" },
        { "consume orders", "a\nb\nc\nd\ne\n" },
    };
    struct story *s = *state;
    fill(s);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(run(s, rows[i][0], ""), CLI_DONE);
        assert_string_equal(s->fake.out, rows[i][1]);
    }
    assert_int_equal(run(s, "consume orders -p 0 --from 6", ""), CLI_FAILED);
    assert_says(s->fake.err,
                "offset 6 is out of range; the start offset is 0 and the end offset is 5");
    assert_int_equal(run(s, "consume orders -p 0 --from x", ""), CLI_USAGE);
}

TEST(a_partition_is_written_and_read_though_another_has_no_leader)
{
    struct story *s = *state;
    s->logs[1].leader = -1;
    fill(s);
    assert_int_equal(run(s, "consume orders -p 0", ""), CLI_DONE);
    assert_string_equal(s->fake.out, "a\nb\nc\nd\ne\n");
    assert_int_equal(run(s, "consume orders --timeout 300ms", ""), CLI_TIMED_OUT);
    assert_says(s->fake.err, "partition 1 has no leader");
}

TEST(every_record_is_a_line_of_json)
{
    struct story *s = *state;
    assert_int_equal(run(s, "produce orders -p 0 --key :", "k:v\n\xff\n"), CLI_DONE);
    assert_int_equal(run(s, "consume orders -p 0 -o json", ""), CLI_DONE);
    char *rest = NULL;
    json_t *first = json_loads(strtok_r(s->fake.out, "\n", &rest), 0, NULL);
    json_t *second = json_loads(strtok_r(NULL, "\n", &rest), 0, NULL);
    assert_string_equal(json_string_value(json_object_get(first, "key")), "k");
    assert_string_equal(json_string_value(json_object_get(first, "value")), "v");
    assert_int_equal(json_integer_value(json_object_get(second, "offset")), 1);
    assert_string_equal(json_string_value(json_object_get(second, "value_base64")), "/w==");
    assert_null(strtok_r(NULL, "\n", &rest));
    json_decref(first);
    json_decref(second);
}

TEST(damaged_records_are_not_shown)
{
    struct story *s = *state;
    fill(s);
    s->damage = true;
    assert_int_equal(run(s, "consume orders -p 0", ""), CLI_FAILED);
    assert_says(s->fake.err, "orders-0, at offset 0: the data is corrupt");
    assert_string_equal(s->fake.out, "");
}

TEST(offset_that_looks_like_a_time_causes_a_warning)
{
    struct story *s = *state;
    fill(s);
    assert_int_equal(run(s, "consume orders -p 0 --until 1798448400000", ""), CLI_DONE);
    assert_says(s->fake.err, "did you mean @1798448400000?");
    assert_int_equal(run(s, "consume orders -p 0 --from 1798448400000", ""), CLI_FAILED);
    assert_says(s->fake.err, "did you mean @1798448400000?");
    assert_int_equal(run(s, "consume orders -p 0 --until 2000000000", ""), CLI_DONE);
    assert_string_equal(s->fake.err, "");
}

#define LINE_FROM(topic, partition)                                                                \
    "{\"topic\":\"" topic "\",\"partition\":" #partition ",\"key\":\"k\",\"value\":\"v\"}\n"

TEST(json_line_that_changes_its_partition_causes_one_warning)
{
    struct story *s = *state;
    const char *own = LINE_FROM("orders", 0) LINE_FROM("orders", 1) LINE_FROM("orders", 7);
    assert_int_equal(run(s, "produce orders --input json", own), CLI_DONE);
    assert_says(s->fake.out, "offsets 0-2");
    assert_says(s->fake.err, "use --keep-partitions");
    assert_null(strstr(s->fake.err, "line 3"));
    assert_int_equal(run(s, "produce orders --input json -p 1", own), CLI_DONE);
    assert_string_equal(s->fake.err, "");
    assert_int_equal(run(s, "produce orders --input json", LINE_FROM("other", 7)), CLI_DONE);
    assert_string_equal(s->fake.err, "");
}

TEST(decoded_json_line_is_rejected_with_advice)
{
    struct story *s = *state;
    assert_int_equal(run(s, "produce orders --input json", "{\"key_format\":\"text\"}\n"),
                     CLI_FAILED);
    assert_says(s->fake.err, "omit --decode");
}

TEST_FIXTURE(setup, teardown)
