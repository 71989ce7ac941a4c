#include <stdio.h>
#include <stdlib.h>

#include "common/oauth/groups_claim.h"
#include "common/security/group_list.h"
#include "tests/lib/c/test.h"

/* The names, each followed by "|", or else the reason. Apostrophes stand for quotation marks. */
static const char *read_separated(const char *path, const char *separator, const char *payload)
{
    static char text[2048];
    struct buf *groups;
    char *json = strdup(payload);
    for (char *c = json; (c = strchr(c, '\'')) != NULL;) *c = '"';
    const char *why = groups_claim_read(slice_of_text(json), path, separator, &groups);
    free(json);
    assert_true(why == NULL || groups == NULL);
    size_t n = 0;
    text[0] = '\0';
    struct slice rest = groups != NULL ? buf_slice(groups) : SLICE_NULL;
    for (struct slice g; n < sizeof text && (g = group_list_next(&rest)).n > 0;)
        n += (size_t)snprintf(text + n, sizeof text - n, "%s|",
                              g.at + (group_is_principal(g) ? strlen(GROUP_PREFIX) : 0));
    buf_unref(groups);
    return why != NULL ? why : text;
}

static const char *read_claim(const char *path, const char *payload)
{
    return read_separated(path, NULL, payload);
}

TEST(a_string_is_split_only_at_a_stated_separator)
{
    assert_string_equal(read_separated("g", ",", "{'g':' b , a,,'}"), "*?: b , a,,|a|b|");
    assert_string_equal(read_separated("g", " ", "{'g':'b a'}"), "*?:b a|a|b|");
    assert_string_equal(read_separated("g", "", "{'g':'b a'}"), "*:b a|b a|");
    assert_string_equal(read_separated("g", " ", "{'g':['b a']}"), "*?:b a|b a|");
    assert_string_equal(read_separated("g", " ", "{'g':['/b a']}"), "/b a|");
}

TEST(groups_come_from_an_array_or_a_string_at_any_depth)
{
    static const char *const rows[][3] = {
        { "groups", "{'groups':['b','a','b']}", "a|b|" },
        { "groups", "{'groups':['/eng/data platform','x, y',' z']}",
          " z|/eng/data platform|x, y|" },
        { "groups", "{'groups':''}", "*|" },
        { "groups", "{'groups':['']}", "*|" },
        { "groups", "{'groups':'CN=x,DC=y'}", "CN=x,DC=y|Parts:CN=x,DC=y|" },
        { "groups", "{'groups':'[eu] staff'}", "*:[eu] staff|[eu] staff|" },
        { "access.kafka.prod.roles", "{'access':{'kafka':{},'kafka.prod':{'roles':['a']}}}", "a|" },
        { "https://x.example/app.roles", "{'https://x.example/app':{'roles':['a']}}", "a|" },
        { "groups", "{'groups':['Eng','eng','\\u00e9']}", "Eng|eng|\xc3\xa9|" },
        { "groups", "{'groups':['','a\\nb','c']}", "a\nb|c|" },
        { "groups", "{'gr\\u006fups':['a'],'other':123456789012345678901234567890}", "a|" },
        { "groups", "{}", "*|" },
        { "groups", "{'groups':null}", "*|" },
        { "groups", "{'groups':[],'hasgroups':false,'_claim_names':{'photo':'s'}}", "" },
        { "roles", "{'roles':['a'],'hasgroups':true,'_claim_names':{'groups':'s'}}", "a|" },
        { "realm.access.roles", "{'realm':{'access':{'roles':['a']}}}", "a|" },
        { "realm.access.roles", "{'realm':{}}", "*|" },
        { "https://x.example/groups", "{'https://x.example/groups':['a'],'https://x':1}", "a|" },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_string_equal(read_claim(rows[i][0], rows[i][1]), rows[i][2]);
}

TEST(a_claim_that_may_hide_a_group_is_rejected)
{
    static const char *const rows[][3] = {
        { "groups", "{'groups':['a',1]}", "neither a string" },
        { "groups", "{'groups':['a',null]}", "neither a string" },
        { "groups", "{'groups':{'a':true}}", "neither a string" },
        { "groups", "{'groups':' [ \\'a\\',\\'b\\']'}", "inside a string" },
        { "groups", "{'groups':'[a, b]'}", "inside a string" },
        { "groups", "{'groups':' [a] '}", "inside a string" },
        { "groups", "{'groups':7}", "neither a string" },
        { "realm.roles", "{'realm':['a']}", "neither a string" },
        { "groups", "{'groups':['a'],'groups':['b']}", "repeated" },
        { "realm.roles", "{'realm':{'roles':['a'],'roles':['b']}}", "repeated" },
        { "groups", "{'groups':['a\\u0000b']}", "not valid JSON" },
        { "groups", "{'_claim_names':{'groups':'src1'}}", "left the groups out" },
        { "groups", "{'groups':['a'],'_claim_names':{'groups':'src1'}}", "left the groups out" },
        { "realm.roles", "{'_claim_names':{'realm':'src1'}}", "left the groups out" },
        { "groups", "{'hasgroups':true}", "left the groups out" },
        { "groups", "{'hasgroups':'true'}", "left the groups out" },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (strstr(read_claim(rows[i][0], rows[i][1]), rows[i][2]) == NULL)
            fail_msg("%s gives: %s", rows[i][1], read_claim(rows[i][0], rows[i][1]));
}

TEST(the_longest_name_of_an_acl_is_kept_and_a_longer_one_only_binds_denies)
{
    char payload[1100];
    snprintf(payload, sizeof payload, "{'g':['%0506d','%0507d']}", 1, 2);
    const char *list = read_claim("g", payload);
    assert_memory_equal(list + 505, "1|Parts:0", 9);
    assert_int_equal(strlen(list), 506 + strlen("|Parts:|") + 507);
}

TEST(one_group_more_than_the_limit_is_rejected)
{
    static char payload[8 * GROUP_LIST_MAX];
    size_t n = (size_t)sprintf(payload, "{'g':[");
    for (int i = 0; i < GROUP_LIST_MAX; i++) n += (size_t)sprintf(payload + n, "'%d',", i);
    sprintf(payload + n, "'0']}");
    assert_null(strstr(read_claim("g", payload), "more than"));
    sprintf(payload + n, "'x']}");
    assert_non_null(strstr(read_claim("g", payload), "more than 2048"));
}
