#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The walk is seen through config_load, whose keys it walks. */

TEST(what_is_no_yaml_is_refused_where_it_breaks)
{
    static const char *const cases[][2] = {
        { "rack: a: b\n",
          "c.yaml:1:8: not valid YAML: mapping values are not allowed in this context; write 'key: value', with a space" },
        { "allow: [127.0.0.1\n", "c.yaml:2:1: not valid YAML: did not find expected ',' or ']'" },
        { "\track: a\n",
          "c.yaml:1:1: not valid YAML: found character that cannot start any token; write 'key: value', with a space; line 1 contains a tab" },
        { "rack: \"a\n",
          "c.yaml:2:1: not valid YAML: found unexpected end of stream; write 'key: value', with a space" },
        { "# \xc3\xa4\nrack: \xc3\xa4\x01\n",
          "c.yaml:2:8: not valid YAML: control characters are not allowed; save the file as "
          "plain UTF-8 text" },
        { "rack: \xff\n", "c.yaml:1:7: not valid YAML: invalid leading UTF-8 octet; save the "
                          "file as plain UTF-8 text" },
        { "%YAML 9.1\n---\nrack: a\n",
          "c.yaml:1:1: not valid YAML: found incompatible YAML document" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_broker_file_refused(cases[i][0], cases[i][1]);
}

TEST(what_yaml_has_beyond_plain_data_is_refused_by_name)
{
    static const char *const cases[][2] = {
        { "rack: &a x\n",
          "c.yaml:1:7: rack: YAML tags (!name) and anchors (&name) are not supported" },
        { "rack: !!str x\n",
          "c.yaml:1:7: rack: YAML tags (!name) and anchors (&name) are not supported" },
        { "allow: &a [::1]\n",
          "c.yaml:1:8: allow: YAML tags (!name) and anchors (&name) are not supported" },
        { "rack: *a\n", "c.yaml:1:7: rack: YAML aliases (*name) are not supported" },
        { "rack: a\n---\nrack: b\n",
          "c.yaml:2:1: a second YAML document begins here; the file must contain only one" },
        { "[a, b]\n", "c.yaml:1:1: expected a section of key: value lines" },
        { "hello\n", "c.yaml:1:1: expected a section of key: value lines" },
        { "? [a, b]\n: c\n", "c.yaml:1:3: a key must be non-empty text" },
        { "'': a\n", "c.yaml:1:1: a key must be non-empty text" },
        { "<<: {rack: a}\n", "c.yaml:1:1: <<: unknown key; --help lists all keys" },
        { "\"rack\\0\": a\n", "c.yaml:1:1: rack: unknown key" },
        { "log: {\"\": 1}\n", "c.yaml:1:7: log: a key must be non-empty text" },
        { "log.: {roll.ms: 1}\n", "c.yaml:1:1: log.: unknown key; --help lists all keys" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_broker_file_refused(cases[i][0], cases[i][1]);
}

TEST(a_key_longer_than_any_is_refused)
{
    char text[600];
    struct config *c;
    struct err err;
    memset(text, 'k', 500);
    snprintf(text + 500, sizeof text - 500, ": 1\n");
    assert_int_equal(load(CONFIG_BROKER, text, NO_ENVIRONMENT, NO_SETS, &c, &err), STATUS_INVALID);
    assert_non_null(strstr(err.text, "c.yaml:1:1: kkkk"));
    assert_non_null(strstr(err.text, "...: unknown key"));
}

TEST(columns_count_characters_not_bytes)
{
    assert_broker_file_refused("{rack: \xc3\xa4\xc3\xb6, node_id: x}\n",
                               "c.yaml:1:21: node_id: 'x' is not a whole number; allowed: 0 to "
                               "2147483647");
}

TEST(nesting_without_end_is_refused_at_once)
{
    size_t n = 500000;
    char *text = malloc(n + 8);
    memcpy(text, "allow: ", 7);
    memset(text + 7, '[', n);
    text[n + 7] = '\0';
    assert_broker_file_refused(
        text, "c.yaml:1:9: allow: expected a single value; an IPv6 address needs quotes");
    free(text);
}
