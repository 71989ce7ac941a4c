/* A subscription pattern matches only the topics that its member's principal may describe. */
#include "common/base/metrics.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/consumer/modern_crowd.h"
#include "tests/unit/common/security/acls.h"

enum { ORDERS_PARTITIONS = 4, PAYROLL_ID = 2, PAYROLL_PARTITIONS = 6 };

static struct metrics *metrics;
static struct authorizer *authorizer;
static struct acl_set *acls;

static void use_acls(struct acl_set *take_acls)
{
    authorizer_set_acls(authorizer, take_acls);
    acl_set_free(acls);
    acls = take_acls;
}

static uint64_t zero_time(struct env *env)
{
    return 0;
}

static struct env clock_env = { .ops = &(const struct env_ops){ .now_us = zero_time } };

static int setup(void **state)
{
    crowd_setup(state);
    struct crowd *f = *state;
    metrics = metrics_new();
    f->all.authorizer = authorizer = authorizer_new(&clock_env, metrics, NULL);
    authorizer_set_mode(authorizer, AUTHORIZER_ENFORCE);
    use_acls(ACL_SET(ALLOW(ACL_ANY_USER, READ, "orders"), ALLOW("User:alice", READ, "payroll")));
    crowd_topic(f, "payroll", PAYROLL_ID, PAYROLL_PARTITIONS);
    return 0;
}

static int teardown(void **state)
{
    use_acls(NULL);
    authorizer_free(authorizer);
    metrics_free(metrics);
    return crowd_teardown(state);
}

static struct consumer *join_with_pattern(struct crowd *f, const char *user)
{
    struct consumer *c = consumer(f, user);
    c->topics[0] = NULL;
    c->regex = ".*";
    assert_true(principal_init(&c->identity.principal, PRINCIPAL_USER, slice_of_text(user)));
    assert_int_equal(join(f, c), KAFKA_NONE);
    calm(f, 4);
    return c;
}

static uint32_t payroll_partitions(const struct crowd *f, const struct consumer *c)
{
    const struct cluster_topic *payroll =
        cluster_topic_by_name(f->cluster, slice_of_text("payroll"));
    uint32_t n = 0;
    for (uint32_t i = 0; i < c->uses_n; i++)
        n += uuid_equal(c->uses[i].topic_id, payroll->topic_id);
    return n;
}

TEST(members_with_one_pattern_get_only_their_own_topics)
{
    struct crowd *f = *state;
    struct consumer *bob = join_with_pattern(f, "bob");
    assert_int_equal(bob->uses_n, ORDERS_PARTITIONS);
    struct consumer *alice = join_with_pattern(f, "alice");
    assert_int_equal(payroll_partitions(f, alice), PAYROLL_PARTITIONS);
    assert_int_equal(payroll_partitions(f, bob), 0);
}

TEST(acl_changes_move_partitions_without_a_new_subscription)
{
    struct crowd *f = *state;
    struct consumer *bob = join_with_pattern(f, "bob");
    use_acls(ACL_SET(ALLOW(ACL_ANY_USER, READ, "payroll")));
    calm(f, 4);
    assert_int_equal(payroll_partitions(f, bob), PAYROLL_PARTITIONS);
    assert_int_equal(bob->uses_n, PAYROLL_PARTITIONS);
    struct consumer *alice = join_with_pattern(f, "alice");
    assert_int_equal(bob->uses_n, PAYROLL_PARTITIONS / 2);
    use_acls(ACL_SET(ALLOW("User:alice", READ, "payroll")));
    calm(f, 4);
    assert_int_equal(bob->uses_n, 0);
    assert_int_equal(alice->uses_n, PAYROLL_PARTITIONS);
    use_acls(ACL_SET(ALLOW(ACL_ANY_USER, READ, "payroll")));
    calm(f, 4);
    assert_int_equal(bob->uses_n, PAYROLL_PARTITIONS / 2);
}

TEST(a_login_with_other_groups_changes_the_matches)
{
    struct crowd *f = *state;
    use_acls(ACL_SET(ALLOW(ACL_ANY_USER, READ, "orders"), ALLOW("Group:hr", READ, "payroll")));
    struct consumer *bob = join_with_pattern(f, "bob");
    struct token_groups groups = { slice_of("Group:hr", sizeof "Group:hr"), 60000 };
    assert_true(
        group_table_import(authorizer_groups(authorizer), groups, &bob->identity.principal));
    calm(f, 4);
    assert_int_equal(payroll_partitions(f, bob), PAYROLL_PARTITIONS);
    bob->identity.principal.groups = 0;
    calm(f, 4);
    assert_int_equal(payroll_partitions(f, bob), 0);
}

TEST(pattern_is_filtered_when_audit_mode_ends)
{
    struct crowd *f = *state;
    authorizer_set_mode(authorizer, AUTHORIZER_AUDIT);
    struct consumer *bob = join_with_pattern(f, "bob");
    assert_int_equal(payroll_partitions(f, bob), PAYROLL_PARTITIONS);
    authorizer_set_mode(authorizer, AUTHORIZER_ENFORCE);
    calm(f, 4);
    assert_int_equal(payroll_partitions(f, bob), 0);
}

TEST(new_coordinator_keeps_assignments_before_it_knows_the_principals)
{
    struct crowd *f = *state;
    struct consumer *bob = join_with_pattern(f, "bob"), *alice = join_with_pattern(f, "alice");
    int32_t epoch = facts(f).epoch;
    take_over(f);
    assert_int_equal(beat(f, bob), KAFKA_NONE);
    calm(f, 4);
    assert_int_equal(facts(f).epoch, epoch);
    assert_int_equal(payroll_partitions(f, alice), PAYROLL_PARTITIONS);
    assert_int_equal(payroll_partitions(f, bob), 0);
}

TEST_FIXTURE(setup, teardown)
