#include <stdio.h>
#include <stdlib.h>

#include "common/filter/message_filter.h"
#include "tests/lib/c/test.h"

/* The examples write ' for ". */
static struct slice with_quotes(const char *text, struct arena *a)
{
    char *copy = arena_text(a, slice_of_text(text));
    for (char *c = copy; (c = strchr(c, '\'')) != NULL;) *c = '"';
    return slice_of_text(copy);
}

static bool verdict_of(const char *policy, const char *body, const struct filter_attribute *all,
                       size_t n)
{
    struct arena a;
    struct err why;
    arena_init(&a, SIZE_MAX);
    const struct message_filter *f =
        message_filter_compile(with_quotes(policy, &a),
                               body != NULL ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES, &a, &why);
    if (f == NULL) fail_msg("%s: %s", policy, why.text);
    bool matches = message_filter_matches(
        f, filter_input_new(all, n, body != NULL ? with_quotes(body, &a) : SLICE_NULL, &a));
    arena_close(&a);
    return matches;
}

static bool body_matches(const char *policy, const char *body)
{
    return verdict_of(policy, body, NULL, 0);
}

static bool attribute_matches(const char *policy, const char *value,
                              enum filter_attribute_type type)
{
    struct filter_attribute x = { slice_of_text("k"), slice_of_text(value), type };
    return verdict_of(policy, NULL, &x, 1);
}

TEST(each_operator_separates_its_values)
{
    static const char *const cases[][3] = {
        /* the test, a value that passes, and one that fails */
        { "'a'", "'\\u0061'", "'A'" },
        { "''", "''", "null" },
        { "100", "1e2", "'100'" },
        { "0.3", "0.30000000000000004", "0.30001" },
        { "9007199254740993", "9007199254740993", "9007199254740992" },
        { "0", "-0e999999999999", "1e999999999999" },
        { "true", "true", "'true'" },
        { "null", "null", "false" },
        { "{'prefix':'ab'}", "'ab'", "'a'" },
        { "{'prefix':'1'}", "'12'", "12" },
        { "{'suffix':'ab'}", "'cab'", "'abc'" },
        { "{'equals-ignore-case':'Ärger'}", "'äRGER'", "'ärge'" },
        { "{'wildcard':'a*b*c'}", "'abc'", "'acb'" },
        { "{'wildcard':'a*a'}", "'aa'", "'a'" },
        { "{'wildcard':'ab*bc'}", "'abbc'", "'abc'" },
        { "{'wildcard':'a\\\\*'}", "'a*'", "'ab'" },
        { "{'cidr':'10.128.0.0/9'}", "'10.255.0.1'", "'10.127.0.1'" },
        { "{'cidr':'2001:db8::/32'}", "'2001:db8:1::1'", "'32.1.13.184'" },
        { "{'numeric':['>',0,'<=',5]}", "5", "0" },
        { "{'numeric':['<',-1.5]}", "-1e40", "-1.5" },
        { "{'numeric':['=',3]}", "3.0", "'3'" },
        { "{'anything-but':['a','b']}", "['a','c']", "['a','b']" },
        { "{'anything-but':5}", "'5'", "5" },
        { "{'anything-but':{'prefix':'a'}}", "'ba'", "'ab'" },
        { "{'anything-but':{'suffix':'a'}}", "'ab'", "'ba'" },
        { "{'anything-but':{'wildcard':'*a*'}}", "'b'", "[]" },
        { "{'exists':true}", "[[0]]", "{'inner':1}" },
        { "{'exists':false}", "[]", "null" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char policy[200], body[200];
        snprintf(policy, sizeof policy, "{'k':[%s]}", cases[i][0]);
        for (int column = 1; column <= 2; column++) {
            snprintf(body, sizeof body, "{'k':%s}", cases[i][column]);
            if (body_matches(policy, body) != (column == 1)) fail_msg("%s on %s", policy, body);
        }
    }
}

TEST(periods_in_names_are_nesting_in_a_body_but_not_in_attributes)
{
    assert_true(body_matches("{'a.b':{'c':[1]}}", "{'a':{'b.c':1}}"));
    assert_true(body_matches("{'a':{'b':[1],'c':[2]}}", "{'a':[{'b':1},{'c':2}]}"));
    assert_false(body_matches("{'a.b':[1]}", "{'a':{'bb':1},'ab':1}"));
    struct filter_attribute x = { slice_of_text("a.b"), slice_of_text("1"),
                                  FILTER_ATTRIBUTE_NUMBER };
    assert_true(verdict_of("{'a.b':[1]}", NULL, &x, 1));
    assert_false(verdict_of("{'a':[{'exists':true}]}", NULL, &x, 1));
}

TEST(a_body_that_is_no_object_matches_only_the_empty_filter)
{
    static const char *const bodies[] = { "", "text", "[{}]", "{'k':", "{} x" };
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
        assert_false(body_matches("{'k':[{'exists':false}]}", bodies[i]));
        assert_true(body_matches(" { } ", bodies[i]));
    }
    assert_true(body_matches("{'k':[1]}", "\xef\xbb\xbf {'k':1}\r\n"));
}

TEST(a_header_has_every_type_that_it_spells_and_an_attribute_only_its_own)
{
    assert_true(attribute_matches("{'k':[5]}", "5", FILTER_ATTRIBUTE_UNTYPED));
    assert_true(attribute_matches("{'k':['5']}", "5", FILTER_ATTRIBUTE_UNTYPED));
    assert_true(attribute_matches("{'k':[true]}", "true", FILTER_ATTRIBUTE_UNTYPED));
    assert_true(attribute_matches("{'k':[null]}", NULL, FILTER_ATTRIBUTE_UNTYPED));
    assert_false(attribute_matches("{'k':[{'anything-but':5}]}", "5", FILTER_ATTRIBUTE_UNTYPED));
    assert_false(attribute_matches("{'k':[5]}", "5", FILTER_ATTRIBUTE_STRING));
    assert_false(attribute_matches("{'k':['5']}", "5", FILTER_ATTRIBUTE_NUMBER));
    assert_true(attribute_matches("{'k':[5]}", "[\"a\", 5]", FILTER_ATTRIBUTE_ARRAY));
}

TEST(a_policy_that_amazon_refuses_gets_its_reason)
{
    static const char *const cases[][2] = {
        { "{'k':", "failed to parse JSON" },
        { "[]", "is not an object" },
        { "{'k':'v'}", "\"k\" must be an object or an array" },
        { "{'k':[]}", "Empty arrays" },
        { "{'k':{}}", "Empty objects" },
        { "{'k':[[1]]}", "Match value must be" },
        { "{'k':[{'prefix':'a','suffix':'b'}]}", "Only one key" },
        { "{'k':[{'like':'a'}]}", "Unrecognized match type like" },
        { "{'k':[{'anything-but':{'exists':true}}]}", "Unsupported anything-but pattern: exists" },
        { "{'k':[{'anything-but':{'cidr':'::/0'}}]}", "Unsupported anything-but pattern: cidr" },
        { "{'k':[{'anything-but':[1,'a']}]}", "mixed type" },
        { "{'k':[{'numeric':['>',2,'<',2]}]}", "Bottom must be less than top" },
        { "{'k':[{'cidr':'10.0.0.0/33'}]}", "mask bits" },
        { "{'k':[{'wildcard':'a**'}]}", "Consecutive wildcard" },
        { "{'k':[{'wildcard':'a\\\\'}]}", "Invalid escape" },
        { "{'k':[{'wildcard':'*a*b*c*'}]}", "more than 3 wildcards" },
        { "{'$or':[{'k':[1]}]}", "Unrecognized match type k" },
        { "{'a':[1],'b':[1],'c':[1],'d':[1],'e':[1],'f':[1]}", "more than 5 keys" },
        { "{'a':[1,2,3,4,5,6],'b':[1,2,3,4,5,6],'c':[1,2,3,4,5]}", "too complex" },
        { "{'a':{'b':[1]}}", "does not support nested filter policy" },
    };
    struct arena a;
    arena_init(&a, SIZE_MAX);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct err why = { "" };
        if (message_filter_compile(with_quotes(cases[i][0], &a), FILTER_ON_ATTRIBUTES, &a, &why) !=
                NULL ||
            strstr(why.text, cases[i][1]) == NULL)
            fail_msg("%s: %s", cases[i][0], why.text);
    }
    assert_false(body_matches("{'a':[1,2,3,4,5,6],'b':[1,2,3,4,5],'c':[1,2,3,4,5]}", "{}"));
    arena_close(&a);
}

/* Backtracking would need about 10^18 steps, so the test would never end. */
TEST(a_wildcard_reads_a_long_value_once)
{
    enum { BYTES = 1 << 20 };
    char *value = calloc(BYTES + 1, 1);
    memset(value, 'a', BYTES);
    assert_false(
        attribute_matches("{'k':[{'wildcard':'*a*a*b'}]}", value, FILTER_ATTRIBUTE_STRING));
    assert_false(
        attribute_matches("{'k':[{'wildcard':'*a*ab*'}]}", value, FILTER_ATTRIBUTE_STRING));
    free(value);
}
