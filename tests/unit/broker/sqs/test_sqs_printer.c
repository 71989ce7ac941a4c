#include <string.h>

#include "broker/sqs/sqs_printer.h"
#include "tests/lib/c/test.h"

TEST(every_type_and_ascii_character_prints_as_with_jansson)
{
    char ascii[4096];
    size_t size_bytes;
    for (size_t i = 0; i < sizeof ascii; i++) ascii[i] = (char)(i % 128);
    json_t *value = json_pack("{s:[{s:s%,s:s},{},[]],s:b,s:i,s:n}", "Messages", "Body", ascii,
                              sizeof ascii, "a\"b", "jöb €", "", 1, "number", -7, "null");
    char *expected = json_dumps(value, JSON_COMPACT), *text = sqs_print(value, &size_bytes);
    assert_string_equal(text, expected);
    assert_int_equal(size_bytes, strlen(expected));
    free(text);
    free(expected);
    json_decref(value);
}

TEST(xml_has_an_element_for_each_item_and_no_markup_from_text)
{
    size_t size_bytes;
    json_t *value = json_pack("{s:[{s:i}],s:{s:s%}}", "Results", "MaxNumberOfMessagesPerSecond", 7,
                              "Tags", "<&>", "\r\n\0\x1b\"", (size_t)5);
    char *text = sqs_print_xml("R", "ListMessageMoveTasks", value, &size_bytes);
    assert_string_equal(
        text, "<?xml version=\"1.0\"?><R xmlns=\"http://queue.amazonaws.com/doc/2012-11-05/\">"
              "<ListMessageMoveTasksResultEntry>"
              "<MaxNumberOfMessagesPerSecond>7</MaxNumberOfMessagesPerSecond>"
              "</ListMessageMoveTasksResultEntry>"
              "<Tag><Key>&lt;&amp;&gt;</Key><Value>&#xD;\n\uFFFD\uFFFD\"</Value></Tag></R>");
    assert_int_equal(size_bytes, strlen(text));
    free(text);
    json_decref(value);
}
