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
