/* Which lines win the vote. */
#include <stdlib.h>

#include "common/config/options_in_force.h"
#include "tests/lib/c/test.h"

#define ROOT "super_users=User:root\n"
#define CLIENT_CA SHARED_OPTIONS_CLIENT_CA "=a1\n"
#define TOKENS "oauth.issuer=idp\n"
#define FROM_FILE TOKENS "oauth.jwks=file\n"
#define KEY SHARED_OPTIONS_TOKEN_KEY "=b2\n"
#define PLAIN "tls.principal=\n" /* the result for empty reports */

static const char DOWN[] = "down";
enum scope { NOWHERE, ON_CONTROLLERS, EVERYWHERE };

struct vote {
    const char *stored, *controllers[3], *brokers[3];
};

static bool applies_to(const char *result, enum process_role role, const char *wanted)
{
    char *lines = options_in_force_for(slice_of_text(result), role);
    bool is_found = false;
    for (struct slice rest = slice_of_text(lines), line; shared_options_next_line(&rest, &line);)
        is_found |= slice_equal(line, slice_of(wanted, strlen(wanted) - 1));
    free(lines);
    return is_found;
}

/* Also checks that the result is stable. */
static enum scope scope_of(const char *line, struct vote v)
{
    struct shared_report nodes[6];
    size_t n = 0;
    for (int i = 0; i < 6; i++) {
        const char *text = i < 3 ? v.controllers[i] : v.brokers[i - 3];
        if (text != NULL)
            nodes[n++] = (struct shared_report){ { i, i < 3 ? PROCESS_CONTROLLER : PROCESS_BROKER },
                                                 text == DOWN ? SLICE_NULL : slice_of_text(text) };
    }
    char *result = options_in_force_vote(nodes, n, slice_of_text(v.stored));
    char *again = options_in_force_vote(nodes, n, slice_of_text(result));
    assert_string_equal(result, again);
    enum scope scope = applies_to(result, PROCESS_BROKER, line)       ? EVERYWHERE
                       : applies_to(result, PROCESS_CONTROLLER, line) ? ON_CONTROLLERS
                                                                      : NOWHERE;
    free(result);
    free(again);
    return scope;
}

#define EXPECT(scope, line, ...)                                                                   \
    assert_int_equal(scope_of(line, (struct vote){ __VA_ARGS__ }), scope)

TEST(most_brokers_decide_and_one_file_neither_adds_nor_keeps_a_line)
{
    EXPECT(EVERYWHERE, ROOT, PLAIN, { "" }, { ROOT, ROOT, "" });
    EXPECT(NOWHERE, ROOT, PLAIN, { "" }, { ROOT ROOT, "", "" });
    EXPECT(NOWHERE, ROOT, PLAIN, { ROOT }, { "", "", "" });
    EXPECT(NOWHERE, ROOT, PLAIN ROOT, { ROOT }, { ROOT, "", "" });
    EXPECT(EVERYWHERE, ROOT, PLAIN, { "" }, { ROOT });
}

TEST(an_absent_node_votes_for_what_is_in_force)
{
    EXPECT(NOWHERE, ROOT, PLAIN, { "" }, { ROOT, DOWN, DOWN });
    EXPECT(EVERYWHERE, ROOT, PLAIN ROOT, { "" }, { "", DOWN, DOWN });
    EXPECT(EVERYWHERE, ROOT, PLAIN, { "" }, { ROOT, ROOT, DOWN });
    EXPECT(NOWHERE, ROOT, PLAIN ROOT, { "" }, { "", "", DOWN });
}

TEST(the_controllers_break_a_tie_if_they_have_a_say)
{
    EXPECT(EVERYWHERE, ROOT, PLAIN, { ROOT }, { ROOT, DOWN });
    EXPECT(NOWHERE, ROOT, PLAIN ROOT, { "" }, { ROOT, "" });
    EXPECT(EVERYWHERE, CLIENT_CA, PLAIN CLIENT_CA, { "" }, { CLIENT_CA, "" });
    EXPECT(NOWHERE, CLIENT_CA, PLAIN, { "" }, { CLIENT_CA, "" });
}

TEST(several_controllers_can_have_an_item_of_their_own_but_no_value)
{
    static const char dn[] = "tls.principal=dn\n";
    EXPECT(ON_CONTROLLERS, ROOT, PLAIN, { ROOT, ROOT, "" }, { "", "", "" });
    EXPECT(NOWHERE, ROOT, PLAIN "controllers=" ROOT, { ROOT, "", "" }, { "", "", "" });
    EXPECT(NOWHERE, dn, PLAIN, { dn, dn, dn }, { "", "", "" });
}

TEST(the_only_controller_keeps_what_it_had_at_the_first_vote)
{
    EXPECT(ON_CONTROLLERS, ROOT, "", { ROOT }, { "", "", "" });
    EXPECT(ON_CONTROLLERS, "tls.principal=dn\n", "", { "tls.principal=dn\n" }, { "", "", "" });
    EXPECT(NOWHERE, ROOT, "", { "" }, { ROOT, "", "" });
    EXPECT(NOWHERE, ROOT, PLAIN "controllers=" ROOT, { "" }, { "", "", "" });
}

TEST(the_only_controller_decides_where_the_brokers_have_no_say)
{
    static const char audience[] = "oauth.console_audience=proxy\n";
    EXPECT(ON_CONTROLLERS, TOKENS, PLAIN, { TOKENS }, { "", "", "" });
    EXPECT(NOWHERE, TOKENS, PLAIN, { "" }, { TOKENS, "", "" });
    EXPECT(ON_CONTROLLERS, audience, PLAIN, { TOKENS "oauth.console_audience=proxy\n" },
           { TOKENS, TOKENS, TOKENS });
    EXPECT(ON_CONTROLLERS, KEY, PLAIN, { FROM_FILE KEY }, { TOKENS, TOKENS, TOKENS });
    EXPECT(NOWHERE, KEY, PLAIN, { FROM_FILE KEY }, { FROM_FILE, FROM_FILE, FROM_FILE });
    EXPECT(NOWHERE, KEY, PLAIN, { TOKENS KEY }, { TOKENS, TOKENS, TOKENS });
}

TEST(a_value_stays_until_another_wins_which_may_be_the_empty_one)
{
    static const char a[] = TOKENS "oauth.groups_claim=a\n", b[] = TOKENS "oauth.groups_claim=b\n";
    EXPECT(EVERYWHERE, "oauth.groups_claim=a\n", a, { "" }, { a, b, TOKENS });
    EXPECT(NOWHERE, "oauth.groups_claim=a\n", a, { "" }, { a, b, b });
    EXPECT(EVERYWHERE, "oauth.groups_claim=\n", a, { "" }, { a, TOKENS, TOKENS });
}
