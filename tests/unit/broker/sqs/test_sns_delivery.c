#include "broker/sqs/sns_delivery.h"
#include "broker/sqs/sqs_record.h"
#include "tests/lib/c/test.h"

static struct arena delivery_arena;

static struct record published_record(const char *body, bool is_fifo)
{
    static const uint8_t bytes[] = { 0, 255 };
    struct sqs_attribute attributes[] = {
        { slice_of_text("blob"), slice_of_text("Binary"), slice_of(bytes, sizeof bytes) },
        { slice_of_text("flotilla-n"), slice_of_text("Number.int"), slice_of_text("5") },
        { slice_of_text("text"), slice_of_text("String"), slice_of_text("5") },
    };
    arena_init(&delivery_arena, SIZE_MAX);
    struct sqs_message m = { .id = slice_of_text("id"),
                             .body = slice_of_text(body),
                             .subject = slice_of_text("Hi"),
                             .attributes = attributes,
                             .attributes_n = 3,
                             .sent_ms = 1500,
                             .is_fifo = is_fifo,
                             .group_id = is_fifo ? slice_of_text("group") : SLICE_NULL,
                             .deduplication_id = is_fifo ? slice_of_text("once") : SLICE_NULL };
    return sqs_record_of_message(&m, &delivery_arena);
}

static struct sqs_message delivered_message(const struct record *original, struct sns_delivery d)
{
    d.topic = "orders.sns";
    d.offset = 7;
    d.topic_arn = slice_of_text("arn");
    struct record copy = sns_delivery_compose(original, &d, &delivery_arena);
    return sqs_record_to_message(&copy,
                                 (struct sqs_record_place){ "q", .is_fifo = d.is_fifo_queue },
                                 &delivery_arena);
}

static bool record_matches(const char *policy, const struct record *r)
{
    return message_filter_matches(message_filter_compile(slice_of_text(policy),
                                                         FILTER_ON_ATTRIBUTES, &delivery_arena,
                                                         NULL),
                                  sns_delivery_filter_input(r, &delivery_arena));
}

TEST(the_envelope_escapes_the_message_and_holds_its_attributes)
{
    struct record r = published_record("\"\x1b\xef\xbf\xbf", false);
    struct sqs_message m = delivered_message(&r, (struct sns_delivery){ 0 });
    assert_string_equal(
        arena_text(&delivery_arena, m.body),
        "{\"Type\":\"Notification\",\"MessageId\":\"id\",\"TopicArn\":\"arn\",\"Subject\":\"Hi\","
        "\"Message\":\"\\\"\\u001b\\uffff\",\"Timestamp\":\"1970-01-01T00:00:01.500Z\",\"MessageAttributes\":{"
        "\"blob\":{\"Type\":\"Binary\",\"Value\":\"AP8=\"},"
        "\"flotilla-n\":{\"Type\":\"Number.int\",\"Value\":\"5\"},"
        "\"text\":{\"Type\":\"String\",\"Value\":\"5\"}}}");
    assert_int_equal(m.attributes_n, 0);
    arena_close(&delivery_arena);
}

TEST(only_a_fifo_queue_gets_the_group_and_the_deduplication_id)
{
    struct record r = published_record("job", true);
    for (int i = 0; i < 4; i++) {
        struct sns_delivery d = { .is_fifo_topic = true, .is_raw = i & 1, .is_fifo_queue = i & 2 };
        struct sqs_message m = delivered_message(&r, d);
        assert_true(slice_equal_text(m.group_id, d.is_fifo_queue ? "group" : ""));
        assert_true(slice_equal_text(m.deduplication_id, d.is_fifo_queue ? "once" : ""));
        assert_int_equal(m.attributes_n, d.is_raw ? 3 : 0);
    }
    arena_close(&delivery_arena);
}

TEST(each_queue_gets_its_own_id_and_a_repeated_delivery_the_same)
{
    struct record r = published_record("job", false);
    struct sns_delivery one = { .queue = slice_of_text("one"), .is_raw = true }, other = one;
    other.queue = slice_of_text("other");
    assert_true(slice_equal(delivered_message(&r, one).id, delivered_message(&r, one).id));
    assert_false(slice_equal(delivered_message(&r, one).id, delivered_message(&r, other).id));
    arena_close(&delivery_arena);
}

TEST(a_record_that_the_queue_cannot_hold_becomes_a_notice_in_its_group)
{
    struct record r = published_record("job", true);
    struct sns_delivery d = { .is_fifo_topic = true, .is_fifo_queue = true, .is_raw = true };
    char *large =
        memset(arena_alloc(&delivery_arena, SNS_DELIVERY_BYTES_MAX), 'x', SNS_DELIVERY_BYTES_MAX);
    r.value = slice_of(large, 1500000);
    assert_int_equal(delivered_message(&r, d).body.n, r.value.n);
    r.value.n = SNS_DELIVERY_BYTES_MAX;
    struct sqs_message m = delivered_message(&r, d);
    assert_true(slice_has_suffix(m.body, "for the queue: topic=orders.sns partition=0 offset=7"));
    assert_true(slice_equal_text(m.group_id, "group"));
    assert_true(slice_equal_text(m.attributes[0].value, "omitted"));
    assert_true(slice_has_prefix(delivered_message(NULL, d).body, "The record cannot be read"));
    arena_close(&delivery_arena);
}

TEST(a_producer_cannot_pass_a_record_off_as_a_dead_letter)
{
    static const char header[] = "\x24__dlq.errors.topic\x0c"
                                 "victim";
    struct record r = { .value = slice_of_text("job"),
                        .headers = slice_of_text(header),
                        .headers_n = 1 };
    arena_init(&delivery_arena, SIZE_MAX);
    assert_true(record_matches("{\"__dlq.errors.topic\":[\"victim\"]}", &r));
    assert_int_equal(delivered_message(&r, (struct sns_delivery){ .is_raw = true }).source_queue.n,
                     0);
    arena_close(&delivery_arena);
}

TEST(filters_see_the_names_and_types_that_were_published)
{
    struct record r = published_record("job", false);
    assert_true(record_matches("{\"flotilla-n\":[5],\"text\":[\"5\"]}", &r));
    assert_false(record_matches("{\"text\":[5]}", &r));
    assert_false(record_matches("{\"blob\":[{\"exists\":true}]}", &r));
    assert_false(record_matches("{\"sqs:id\":[{\"exists\":true}]}", &r));
    arena_close(&delivery_arena);
}

TEST(a_body_filter_reads_json_behind_a_schema_id_and_knows_what_it_cannot_read)
{
    static const char json[] = "\0\0\0\0\1{\"kind\":\"paid\"}", avro[] = "\0\0\0\0\1\bpaid";
    const struct {
        struct slice value;
        bool matches, is_readable;
    } cases[] = {
        { slice_of(json, sizeof json - 1), true, true },
        { slice_of(avro, sizeof avro - 1), false, false },
        { slice_of(json, 3), false, false },
        { slice_of_text("{}"), false, true },
        { SLICE_NULL, false, true },
    };
    arena_init(&delivery_arena, SIZE_MAX);
    const struct message_filter *f = message_filter_compile(slice_of_text("{\"kind\":[\"paid\"]}"),
                                                            FILTER_ON_BODY, &delivery_arena, NULL);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct filter_input *input =
            sns_delivery_filter_input(&(struct record){ .value = cases[i].value }, &delivery_arena);
        assert_int_equal(message_filter_matches(f, input), cases[i].matches);
        assert_int_equal(message_filter_can_read(f, input), cases[i].is_readable);
    }
    arena_close(&delivery_arena);
}
