#include "broker/sqs/sqs_form.h"
#include "tests/lib/c/test.h"

static void assert_reads_as(const char *query, const char *body, const char *json)
{
    struct arena a;
    struct sqs_error e = { .code = SQS_OK };
    arena_init(&a, SIZE_MAX);
    json_t *in = sqs_form_parse(slice_of_text(query), slice_of_text(body), &a, &e);
    json_t *expected = json_loads(json, 0, NULL);
    if (!json_equal(in, expected)) fail_msg("%s %s", e.message.text, json_dumps(in, 0));
    json_decref(in);
    json_decref(expected);
    arena_close(&a);
}

TEST(only_the_parameters_that_are_numbers_in_json_become_numbers)
{
    assert_reads_as(
        "MaxNumberOfMessagesPerSecond=10&MaxResults=-1", "TaskHandle=12&MaxResults=-1",
        "{\"MaxNumberOfMessagesPerSecond\":10,\"MaxResults\":-1,\"TaskHandle\":\"12\"}");
    assert_reads_as("", "Attribute.1.Name=DelaySeconds&Attribute.1.Value=5",
                    "{\"Attributes\":{\"DelaySeconds\":\"5\"}}");
}

TEST(items_are_ordered_by_numbers_that_may_have_gaps)
{
    assert_reads_as("", "AttributeName.10=c&AttributeNames.member.2=b&&AttributeName.0=a&TagKeys=",
                    "{\"AttributeNames\":[\"a\",\"b\",\"c\"]}");
}
