#include "broker/sqs/sqs_json.h"
#include "tests/lib/c/test.h"

static const char REQUEST[] =
    "{\"QueueUrl\": \"http:\\/\\/a/b\", \"Entries\":[{\"Id\":\"1\",\"Id\":\"\",\"DelaySeconds\":900,"
    "\"MessageBody\":\"{\\\"jöb\\\":\\\\\\b\\f\\n\\r\\t€}\",\"MessageAttributes\":{\"ü\":{}}},[],0,-1.5,true,\"\\u00fc\\u0000\"]}\n";

/* The result must equal jansson's. */
static bool is_accepted(const char *text, size_t n)
{
    struct sqs_error e = { 0 };
    json_t *ours = sqs_json_parse(slice_of(text, n), &e);
    json_t *theirs = json_loadb(text, n, JSON_ALLOW_NUL, NULL);
    assert_true(json_is_object(theirs) ? json_equal(ours, theirs) : ours == NULL);
    json_decref(ours);
    json_decref(theirs);
    return ours != NULL;
}

TEST(a_request_is_accepted_but_no_part_of_it)
{
    for (size_t n = 1; n < sizeof REQUEST; n++)
        assert_int_equal(is_accepted(REQUEST, n), n >= strlen(REQUEST) - 1);
}

TEST(a_request_with_any_one_byte_replaced_never_differs_from_jansson)
{
    char text[sizeof REQUEST];
    for (size_t i = 0; i < 256 * strlen(REQUEST); i++) {
        memcpy(text, REQUEST, sizeof text);
        text[i / 256] = (char)(i % 256);
        (void)is_accepted(text, strlen(REQUEST));
    }
}

TEST(unusual_json_is_judged_as_by_jansson)
{
    static const char *const texts[] = { "{\"a\":[[[[[[[[1]]]]]]]]}", "[]", "{\"\\u0000\":1}",
                                         "{\"a\":99999999999999999999}" };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_int_equal(is_accepted(texts[i], strlen(texts[i])), i == 0);
}

TEST(half_of_a_surrogate_pair_becomes_a_character_that_no_message_may_have)
{
    struct sqs_error e = { 0 };
    json_t *in = sqs_json_parse(slice_of_text("{\"a\":\"\\ud83d\\ude00한\\ud83d\"}"), &e);
    assert_string_equal(json_string_value(json_object_get(in, "a")), "😀한\xef\xbf\xbe");
    json_decref(in);
}
