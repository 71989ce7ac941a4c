#include "broker/sqs/sqs_json.h"
#include "broker/sqs/sqs_record.h"
#include "broker/sqs/sqs_text.h"
#include "broker/staging/staging_headers.h"
#include "tests/lib/c/test.h"

static struct arena arena = { .limit_bytes = SIZE_MAX };
static json_t *request;
static struct sqs_error error;
static const struct sqs_record_place place = { "jobs", 2, 7, .is_fifo = false };

#define assert_text(slice, text) assert_string_equal(arena_text(&arena, slice), text)
#define WITH(attributes) "{'MessageBody':'msg','MessageAttributes':{" attributes "}}"

/* Single quotes stand for double ones. The message is valid until the next call. */
static struct sqs_message parse(const char *text)
{
    char *json = arena_text(&arena, slice_of_text(text));
    for (char *quote; (quote = strchr(json, '\'')) != NULL;) *quote = '"';
    struct sqs_message m = { .id = slice_of_text("id-1"), .sent_ms = 1234 };
    error.code = SQS_OK;
    json_decref(request);
    request = sqs_json_parse(slice_of_text(json), &error);
    if (request != NULL) sqs_message_parse(request, &arena, &m, &error);
    return m;
}

static const char *attributes_of(const struct sqs_message *m)
{
    const char *text = "";
    for (const struct sqs_attribute *x = m->attributes; x < m->attributes + m->attributes_n; x++)
        text = arena_printf(&arena, "%s%.*s:%.*s=%.*s ", text, SQS_QUOTE(x->name),
                            SQS_QUOTE(x->type), SQS_QUOTE(x->value));
    return text;
}

static struct sqs_message with_headers(struct record r, const char *const *pairs, size_t n)
{
    struct writer w;
    writer_init(&w, NULL);
    for (size_t i = 0; i < n; i += 2)
        record_header_encode(&w, slice_of_text(pairs[i]), slice_of_text(pairs[i + 1]));
    struct buf *encoded = writer_finish_buf(&w);
    r.headers = arena_slice(&arena, buf_slice(encoded));
    buf_unref(encoded);
    return sqs_record_to_message(&r, place, &arena);
}

TEST(md5_sums_equal_amazons_in_any_order_of_attributes)
{
    struct sqs_message m = parse(WITH("'Hello':{'DataType':'String','StringValue':'There'},"
                                      "'General':{'DataType':'String','StringValue':'Kenobi'}"));
    json_t *out = json_object();
    sqs_message_print_sent(&m, &arena, out);
    assert_string_equal(json_string_value(json_object_get(out, "MD5OfMessageBody")),
                        "6e2baaf3b97dbeef01c0043275f9a0e7");
    assert_string_equal(json_string_value(json_object_get(out, "MD5OfMessageAttributes")),
                        "fca026605781cb4126a1e9044df24232");
    json_decref(out);
}

TEST(each_invalid_message_gets_its_error_code)
{
    static const struct {
        enum sqs_code code;
        const char *json;
    } cases[] = {
        { SQS_OK,
          "{'MessageBody':'\\t\\r\\n\\u007f\\u0085\\ufffd\\ud83d\\ude00','DelaySeconds':null}" },
        { SQS_OK, WITH("'a.b':{'DataType':'Number.float','StringValue':'-.5E+3'}") },
        { SQS_MALFORMED, "[]" },
        { SQS_MALFORMED, "{'MessageBody':1}" },
        { SQS_MISSING_PARAMETER, "{'MessageBody':''}" },
        { SQS_INVALID_CONTENTS, "{'MessageBody':'a\\u0000'}" },
        { SQS_INVALID_CONTENTS, "{'MessageBody':'\\ufffe'}" },
        { SQS_INVALID_PARAMETER, "{'MessageBody':'a','DelaySeconds':901}" },
        { SQS_INVALID_PARAMETER, "{'MessageBody':'a','MessageDeduplicationId':'x y'}" },
        { SQS_INVALID_PARAMETER, "{'MessageBody':'a','MessageSystemAttributes':{'x':{}}}" },
        { SQS_INVALID_PARAMETER, WITH("'a':1") },
        { SQS_INVALID_PARAMETER, WITH("'sqs:id':{'DataType':'String','StringValue':'x'}") },
        { SQS_INVALID_PARAMETER, WITH("'a..b':{'DataType':'String','StringValue':'x'}") },
        { SQS_INVALID_PARAMETER, WITH("'a':{'DataType':'Stringy','StringValue':'x'}") },
        { SQS_INVALID_PARAMETER, WITH("'a':{'DataType':'Number','StringValue':'1e'}") },
        { SQS_INVALID_PARAMETER, WITH("'a':{'DataType':'Binary','StringValue':'x'}") },
        { SQS_INVALID_PARAMETER, WITH("'a':{'DataType':'Binary','BinaryValue':'QQ='}") },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        parse(cases[i].json);
        if (error.code != cases[i].code) fail_msg("%s: code %d", cases[i].json, error.code);
    }
}

TEST(an_error_that_quotes_broken_text_is_valid_json)
{
    sqs_fail(&error, SQS_MALFORMED, "a\xff\xc3\xa4\xc3");
    json_t *text = sqs_error_message(&error);
    assert_string_equal(json_string_value(text), "a?\xc3\xa4?");
    json_decref(text);
}

TEST(attributes_survive_as_headers_and_never_instruct_the_broker)
{
    struct sqs_message sent =
        parse(WITH("'flotilla-cancel':{'DataType':'String','StringValue':'0-1'},"
                   "'X_FLOTILLA_HALF':{'DataType':'Number.n','StringValue':'01'},"
                   "'__dlq.errors.topic':{'DataType':'Binary','BinaryValue':'QQ=='}"));
    sent.delay_ms = 5000;
    struct record r = sqs_record_of_message(&sent, &arena);
    struct directive directive;
    assert_null(directive_parse(&r, 0, &directive));
    assert_null(directive_find_mistake(&r));
    assert_int_equal(directive.kind, DIRECTIVE_DELAY);
    assert_int_equal(directive.due_ms, 5000);

    sent.delay_ms = 0;
    r = sqs_record_of_message(&sent, &arena);
    r.timestamp_ms = 9999;
    struct sqs_message m = sqs_record_to_message(&r, place, &arena);
    assert_string_equal(
        attributes_of(&m),
        "X_FLOTILLA_HALF:Number.n=01 __dlq.errors.topic:Binary=A flotilla-cancel:String=0-1 ");
    assert_text(m.id, "id-1");
    assert_int_equal(m.sent_ms, 1234);
    assert_null(m.source_queue.at);
}

TEST(headers_that_sqs_cannot_express_are_left_out)
{
    static const char *const headers[] = { "b",
                                           "old",
                                           "b",
                                           "new",
                                           "sqs:type",
                                           "Number",
                                           "a",
                                           "\xff",
                                           "sqs:type",
                                           "String",
                                           "a b",
                                           "x",
                                           "null",
                                           NULL,
                                           "sqs:id",
                                           "\xff",
                                           "flotilla.encoding",
                                           "forged" };
    struct sqs_message m = with_headers((struct record){ .value = slice_of_text("\x01") }, headers,
                                        sizeof headers / sizeof *headers);
    assert_string_equal(attributes_of(&m),
                        "a:Binary=\xff b:String=new flotilla.encoding:String=base64 ");
    assert_text(m.body, "AQ==");
    assert_int_equal(m.id.n, 36);
}

TEST(many_headers_do_not_displace_the_key_and_the_encoding)
{
    const char *headers[400];
    for (size_t i = 0; i < 400; i++) headers[i] = arena_printf(&arena, "h%zu", i);
    struct sqs_message m = with_headers((struct record){ .key = slice_of_text("k") }, headers, 400);
    assert_int_equal(m.attributes_n, SQS_DELIVERED_ATTRIBUTES_MAX);
    assert_non_null(
        strstr(attributes_of(&m), "flotilla.encoding:String=null flotilla.key:String=k "));
}

TEST(the_id_of_a_kafka_record_is_stable_and_differs_in_a_recreated_topic)
{
    struct record r = { .timestamp_ms = 5 };
    struct slice id = sqs_record_to_message(&r, place, &arena).id;
    assert_true(slice_equal(id, sqs_record_to_message(&r, place, &arena).id));
    r.timestamp_ms++;
    assert_false(slice_equal(id, sqs_record_to_message(&r, place, &arena).id));
}
