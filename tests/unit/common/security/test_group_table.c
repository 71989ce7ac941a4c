#include <stdio.h>
#include <stdlib.h>

#include "common/base/feature_level.h"
#include "common/base/metrics.h"
#include "common/security/copy_path.h"
#include "common/security/group_list.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"
#include "tests/unit/common/security/acls.h"

enum { TOKEN_MS = 10000 };
#define LIST(text) slice_of(text, sizeof(text))

static struct sim_single world;
static struct metrics *metrics;
static struct authorizer *authorizer;
static struct acl_set *acls;
static const struct env_ip ip;
static int32_t level;

static void use_acls(struct acl_set *take_acls)
{
    authorizer_set_acls(authorizer, take_acls);
    acl_set_free(acls);
    acls = take_acls;
}

static int setup(void **state)
{
    world = sim_single_new(1, NULL, NULL);
    level = FEATURE_LEVEL_8;
    metrics = metrics_new();
    authorizer = authorizer_new(world.env, metrics, NULL);
    authorizer_set_mode(authorizer, AUTHORIZER_ENFORCE);
    return 0;
}

static int teardown(void **state)
{
    use_acls(NULL);
    authorizer_free(authorizer);
    metrics_free(metrics);
    sim_free(world.sim);
    return 0;
}

static struct principal member(const char *name, struct slice list)
{
    struct principal p;
    assert_true(principal_init(&p, PRINCIPAL_USER, slice_of_text(name)));
    assert_true(group_table_import(authorizer_groups(authorizer),
                                   (struct token_groups){ list, TOKEN_MS }, &p));
    return p;
}

static bool may(struct principal p, struct authorizer_action action)
{
    action.resource_type = ACL_RESOURCE_TOPIC;
    return authorizer_decide(authorizer, &(struct authorizer_client){ &p, .ip = &ip }, &action)
               .verdict == AUTHORIZER_GRANTED;
}

static bool may_read(struct principal p, const char *topic)
{
    return may(p, (struct authorizer_action){ ACL_OP_READ, .resource_name = slice_of_text(topic) });
}

TEST(a_listing_leaves_nothing_for_another_user_or_later_acls)
{
    char list[512] = "", topic[16];
    size_t n = 0;
    use_acls(ACL_SET(ALLOW("User:ann", READ, "*")));
    for (int g = 10; g < 40; g++) {
        struct acl_binding acl = ALLOW(list + n, READ, "shared");
        n += (size_t)snprintf(list + n, sizeof list - n, "Group:%d", g) + 1;
        acl.principal = slice_of_text(list + n - sizeof "Group:10");
        acl_set_add(acls, &acl, 1);
    }
    struct principal ann = member("ann", slice_of(list, n)), bob = member("bob", slice_of(list, n));
    for (int i = 0; i < 30; i++) {
        if (i == 20) acl_set_add(acls, (struct acl_binding[]){ DENY("Group:39", READ, "t+") }, 1);
        snprintf(topic, sizeof topic, "t%d", i);
        assert_int_equal(may_read(i == 10 ? bob : ann, topic), i != 10 && i < 20);
    }
}

TEST(a_deny_for_the_user_or_any_group_wins)
{
    use_acls(ACL_SET(ALLOW("Group:a", READ, "*"), DENY("Group:b", READ, "secret"),
                     DENY("User:bob", READ, "t"), ALLOW("User:ann", READ, "secret")));
    struct principal ann = member("ann", LIST("Group:a\0Group:b")),
                     bob = member("bob", LIST("Group:a\0Group:b"));
    assert_int_equal(ann.groups, bob.groups);
    assert_true(may_read(ann, "t") && !may_read(bob, "t") && !may_read(ann, "secret"));
    assert_false(
        may(ann, (struct authorizer_action){ ACL_OP_WRITE, .resource_name = slice_of_text("t") }));
    assert_false(may_read(member("ann", LIST("Group:A")), "t"));
    assert_true(may(ann, (struct authorizer_action){ ACL_OP_READ, .is_any_resource = true }));
    assert_false(may(ann, (struct authorizer_action){ ACL_OP_READ, .is_every_resource = true }));
    assert_true(may(member("ann", LIST("Group:a")),
                    (struct authorizer_action){ ACL_OP_READ, .is_every_resource = true }));
}

TEST(a_remembered_decision_follows_every_change_of_the_acls)
{
    const struct acl_binding deny = DENY("Group:b", READ, "t");
    struct principal ann = member("ann", LIST("Group:a\0Group:b"));
    use_acls(ACL_SET(ALLOW("Group:a", READ, "other")));
    assert_false(may_read(ann, "t"));
    use_acls(ACL_SET(ALLOW("Group:a", READ, "t")));
    assert_true(may_read(ann, "t"));
    acl_set_add(acls, &deny, 1);
    assert_false(may_read(ann, "t"));
    acl_set_remove(acls, &deny);
    assert_true(may_read(ann, "t"));
}

TEST(a_malformed_list_is_allowed_nothing)
{
    use_acls(ACL_SET(ALLOW(ACL_ANY_USER, READ, "t")));
    assert_true(may_read(member("ann", slice_of_text("")), "t"));
    assert_false(may_read(member("ann", slice_of_text("Group:unterminated")), "t"));
    assert_false(may_read(member("ann", LIST("Group:b\0Group:a")), "t"));
    assert_false(may_read(member("ann", LIST("User:root")), "t"));
}

static bool import_large_set(unsigned number, struct principal *p)
{
    static char list[GROUP_LIST_MAX * 500];
    size_t n = 0;
    for (unsigned i = 0; i < 2000; i++)
        n += (size_t)sprintf(list + n, "Group:%05u%0480u", i, number) + 1;
    return group_table_import(authorizer_groups(authorizer),
                              (struct token_groups){ slice_of(list, n), TOKEN_MS }, p);
}

TEST(a_full_table_takes_only_known_sets_until_tokens_expire)
{
    struct principal first = member("ann", LIST("Group:a")), p = first;
    unsigned count = 0;
    use_acls(ACL_SET(ALLOW(ACL_ANY_USER, READ, "t")));
    while (import_large_set(count, &p)) assert_true(++count < 70);
    assert_true(count > 60 && !may_read(p, "t"));
    assert_true(import_large_set(0, &p) && may_read(p, "t"));
    sim_run_for(world.sim, TOKEN_MS + GROUP_TABLE_GRACE_MS - 1);
    assert_true(may_read(first, "t"));
    sim_run_for(world.sim, 1);
    assert_true(import_large_set(count, &p));
    assert_int_not_equal(member("ann", LIST("Group:a")).groups, first.groups);
    assert_false(may_read(first, "t"));
}

/* The owner must read "in" and write "out", and should read "extra". */
static const char *owner_for(struct principal caller)
{
    static struct copy_owner owner;
    const struct copy_needs needs = {
        .at = { { ACL_OP_READ, ACL_RESOURCE_TOPIC, .resource_name = slice_of_text("in") },
                { ACL_OP_WRITE, ACL_RESOURCE_TOPIC, .resource_name = slice_of_text("out") },
                { ACL_OP_READ, ACL_RESOURCE_TOPIC, .resource_name = slice_of_text("extra") } },
        .n = 3,
        .required_n = 2
    };
    char text[COPY_OWNER_TEXT_SIZE];
    if (!copy_owner_choose(authorizer, &(struct authorizer_client){ &caller, .ip = &ip }, &needs,
                           level, text, &(struct copy_refusal){ { 0 } }))
        return "none";
    assert_true(copy_owner_parse(slice_of_text(text), &owner));
    return principal_text(&owner.principal);
}

TEST(the_owner_is_the_user_or_else_the_first_group_whose_rules_suffice)
{
    use_acls(ACL_SET(ALLOW("Group:a", READ, "in"), ALLOW("Group:b", WRITE, "out"),
                     ALLOW("Group:c", READ, "in"), ALLOW("Group:c", WRITE, "out"),
                     ALLOW("Group:d", READ, "in"), ALLOW("Group:d", WRITE, "out"),
                     ALLOW("Group:e", ALL, "*"), ALLOW("User:root", ALL, "*")));
    assert_string_equal(owner_for(member("root", LIST("Group:e"))), "User:root");
    assert_string_equal(owner_for(member("ann", LIST("Group:a\0Group:c\0Group:d"))), "Group:c");
    assert_string_equal(owner_for(member("ann", LIST("Group:c\0Group:e"))), "Group:e");
    assert_string_equal(owner_for(member("ann", LIST("Group:a\0Group:b"))), "none");
    authorizer_set_mode(authorizer, AUTHORIZER_AUDIT);
    assert_string_equal(owner_for(member("ann", LIST("Group:a\0Group:c"))), "Group:c");
    assert_string_equal(owner_for(member("ann", LIST("Group:a\0Group:b"))), "User:ann");
}

/* The owner of the dead letters of "workers", or else the refusal. */
static const char *dead_letter_owner(struct principal principal, bool is_destination_missing)
{
    static struct copy_refusal why;
    static char text[COPY_OWNER_TEXT_SIZE];
    struct authorizer_client caller = { &principal, .ip = &ip };
    struct copy_dead_letters path = { slice_of_text("workers"), slice_of_text("pay-dead"),
                                      is_destination_missing };
    struct copy_needs needs = copy_needs_of_dead_letters(authorizer, &caller, &path);
    return copy_owner_choose(authorizer, &caller, &needs, level, text, &why) ? strchr(text, ' ') + 1
                                                                             : why.text;
}

TEST(all_principals_of_the_caller_are_stored_in_every_mode)
{
    use_acls(ACL_SET(ALLOW("Group:a", ALL, "pay-+"), ALLOW("User:bob", ALL, "pay-+"),
                     ALLOW("Group:c", READ, "x"), DENY(ACL_ANY_USER, READ, "pay-x+"),
                     DENY("Group:a", READ, "hr"), DENY("Group:b", READ, "hr"),
                     DENY("User:ann", CREATE, "*")));
    struct principal ann = member("ann", LIST("Group:a\0Group:b\0Group:c"));
    assert_string_equal(dead_letter_owner(ann, true),
                        "Group:a\tUser:ann\tGroup:a\tGroup:b\tGroup:c");
    assert_string_equal(dead_letter_owner(member("bob", LIST("Group:b")), false),
                        "User:bob\tGroup:b");
    authorizer_set_mode(authorizer, AUTHORIZER_AUDIT);
    assert_string_equal(dead_letter_owner(ann, false),
                        "Group:a\tUser:ann\tGroup:a\tGroup:b\tGroup:c");
    authorizer_add_super_user(authorizer, "User:ann");
    assert_string_equal(dead_letter_owner(ann, false), "User:ann");
}

TEST(restrictions_that_do_not_fit_leave_the_groups_unknown_unless_a_deny_binds_them)
{
    char list[200 * 16];
    size_t n = 0;
    for (int g = 0; g < 200; g++) n += (size_t)sprintf(list + n, "Group:/t%03d/eu", g) + 1;
    use_acls(ACL_SET(ALLOW("User:ann", ALL, "pay-+"), DENY("Group:/t150", READ, "hr")));
    struct principal ann = member("ann", slice_of(list, n));
    assert_int_equal(strlen(dead_letter_owner(ann, false)), strlen("User:ann") + n);
    level = FEATURE_LEVEL_7;
    assert_string_equal(dead_letter_owner(ann, false), "User:ann\tGroup:*\tGroup:/t150/eu");
}

TEST(denied_groups_beyond_the_limits_of_level_7_are_refused)
{
    static const struct {
        int count, name_bytes;
        bool is_refused;
    } rows[] = { { 16, 36, false }, { 17, 36, true }, { 3, 250, true }, { 1, 256, true } };
    level = FEATURE_LEVEL_7;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char list[2048];
        size_t n = 0;
        use_acls(ACL_SET(ALLOW("User:ann", ALL, "pay-+")));
        for (int g = 0; g < rows[i].count; g++) {
            char *group = list + n;
            n += (size_t)snprintf(group, sizeof list - n, "Group:%0*d", rows[i].name_bytes, g) + 1;
            struct acl_binding deny = { ACL_RESOURCE_TOPIC,
                                        slice_of_text("hr"),
                                        .pattern_type = ACL_PATTERN_LITERAL,
                                        .principal = slice_of_text(group),
                                        .host = slice_of_text("*"),
                                        .operation = ACL_OP_READ,
                                        .permission = ACL_PERMISSION_DENY };
            acl_set_add(acls, &deny, 1);
        }
        const char *result = dead_letter_owner(member("ann", slice_of(list, n)), false);
        assert_non_null(
            strstr(result, rows[i].is_refused ? "too many or too long" : "User:ann\tGroup:"));
    }
}

TEST(an_owner_with_an_unreadable_or_missing_restriction_cannot_be_parsed)
{
    struct copy_owner owner;
    assert_false(copy_owner_parse(slice_of_text("::1 Group:a\t"), &owner));
    assert_false(copy_owner_parse(slice_of_text("::1 Group:a\tGroup:b\tRole:c"), &owner));
    assert_true(copy_owner_parse(slice_of_text("::1 Group:a\tGroup:b c"), &owner));
    assert_false(copy_owner_parse(slice_of_text("unknown"), &owner));
}

TEST(the_groups_behind_a_group_that_release_7_made_an_owner_are_unknown)
{
    struct copy_owner owner;
    assert_true(copy_owner_parse(slice_of_text("::1 Group:a\tGroup:b"), &owner));
    assert_true(owner.restrictions.are_groups_unknown);
    assert_true(copy_owner_parse(slice_of_text("::1 Group:a\tUser:ann\tGroup:a"), &owner));
    assert_false(owner.restrictions.are_groups_unknown);
    assert_string_equal(principal_text(&owner.user), "User:ann");
}

TEST(the_owner_of_dead_letters_reads_some_topic_and_if_possible_all_of_the_caller)
{
    use_acls(ACL_SET(ALLOW("Group:a", ALL, "pay-+"), ALLOW("Group:b", ALL, "pay-+"),
                     ALLOW("Group:b", READ, "orders"), ALLOW("Group:r", READ, "orders"),
                     ALLOW("Group:w", WRITE, "pay-dead")));
    assert_string_equal(dead_letter_owner(member("ann", LIST("Group:a\0Group:b")), false),
                        "Group:b\tUser:ann\tGroup:a\tGroup:b");
    assert_non_null(strstr(dead_letter_owner(member("ann", LIST("Group:r\0Group:w")), false),
                           "any single one"));
}

TEST_FIXTURE(setup, teardown)
