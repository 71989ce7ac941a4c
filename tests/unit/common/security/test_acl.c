#include "common/base/rng.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/security/acls.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

static struct acl_query query_of(const char *principal, const char *host,
                                 enum acl_operation operation, const char *topic)
{
    struct acl_query query = { .principal = slice_of_text(principal),
                               .operation = operation,
                               .resource_type = ACL_RESOURCE_TOPIC,
                               .resource_name = slice_of_text(topic) };
    assert_true(acl_host_parse(slice_of_text(host), &query.host));
    return query;
}

static bool alice_may(const struct acl_set *set, enum acl_operation operation, const char *topic)
{
    struct acl_query query = query_of("User:alice", "10.0.0.1", operation, topic);
    return acl_set_decide(set, &query).is_allowed;
}

TEST(empty_set_denies_without_a_rule)
{
    struct acl_query query = query_of("User:alice", "::1", ACL_OP_READ, "orders");
    struct acl_set *empty = acl_set_of(NULL, 0);
    assert_false(acl_set_decide(NULL, &query).is_allowed);
    assert_false(acl_set_decide(empty, &query).is_allowed);
    assert_null(acl_set_decide(empty, &query).rule);
    assert_false(acl_set_decide_any(empty, &query).is_allowed);
    acl_set_free(empty);
}

TEST(deny_of_a_short_prefix_beats_a_literal_allow_and_is_named)
{
    struct acl_set *set =
        ACL_SET(ALLOW("User:alice", READ, "orders"), DENY(ACL_ANY_USER, ALL, "or+"));
    struct acl_query query = query_of("User:alice", "10.0.0.1", ACL_OP_READ, "orders");
    struct acl_decision decision = acl_set_decide(set, &query);
    char text[ACL_BINDING_TEXT_SIZE];
    assert_false(decision.is_allowed);
    acl_binding_text(decision.rule, text);
    assert_string_equal(text, "Deny User:* All on Topic prefixed:or from *");
    acl_set_free(set);
}

TEST(renamed_copy_of_a_deleted_topic_needs_alter_on_the_cluster)
{
    const char *kept = "__deleted.20270104-141804.orders";
    struct acl_set *set = ACL_SET(ALLOW("User:alice", ALL, "orders"),
                                  ALLOW("User:alice", ALL, "__+"), ALLOW("User:alice", ALL, "*"),
                                  ALLOW("User:alice", ALL, "__deleted.20270104-141804.orders"));
    for (enum acl_operation operation = ACL_OP_READ; operation <= ACL_OP_DESCRIBE; operation++)
        assert_false(alice_may(set, operation, kept));
    assert_true(alice_may(set, ACL_OP_READ, "__deleted.2027010x-141804.orders"));
    acl_set_free(set);

    struct acl_binding administers = ALLOW("User:alice", ALTER, ACL_CLUSTER_NAME);
    administers.resource_type = ACL_RESOURCE_CLUSTER;
    set = acl_set_of(&administers, 1);
    assert_true(alice_may(set, ACL_OP_READ, kept));
    assert_false(alice_may(set, ACL_OP_READ, "orders"));
    acl_set_free(set);
}

TEST(allow_implies_describe_and_deny_does_not)
{
    struct acl_set *set =
        ACL_SET(ALLOW("User:alice", WRITE, "a"), DENY("User:alice", READ, "a"),
                ALLOW("User:alice", ALTER_CONFIGS, "b"), ALLOW("User:alice", CREATE, "c"));
    assert_true(alice_may(set, ACL_OP_DESCRIBE, "a"));
    assert_false(alice_may(set, ACL_OP_DESCRIBE_CONFIGS, "a"));
    assert_true(alice_may(set, ACL_OP_DESCRIBE_CONFIGS, "b"));
    assert_false(alice_may(set, ACL_OP_DESCRIBE, "b"));
    assert_false(alice_may(set, ACL_OP_DESCRIBE, "c"));
    acl_set_free(set);
}

TEST(host_matches_in_any_spelling_of_its_address)
{
    struct acl_binding binding = ALLOW("User:alice", READ, "*");
    binding.host = slice_of_text("0:0:0:0:0:0:0:1"); /* as Java prints it */
    struct acl_set *set = ACL_SET(binding);
    struct acl_query query = query_of("User:alice", "::1", ACL_OP_READ, "orders");
    assert_true(acl_set_decide(set, &query).is_allowed);
    assert_false(alice_may(set, ACL_OP_READ, "orders"));
    acl_set_free(set);
}

static bool alice_may_write_any(struct acl_set *take_set)
{
    struct acl_query query = query_of("User:alice", "10.0.0.1", ACL_OP_WRITE, "");
    bool is_allowed = acl_set_decide_any(take_set, &query).is_allowed;
    acl_set_free(take_set);
    return is_allowed;
}

TEST(any_resource_needs_an_allow_that_no_deny_covers)
{
    const char *alice = "User:alice";
    assert_true(alice_may_write_any(ACL_SET(ALLOW(alice, WRITE, "a"))));
    assert_true(alice_may_write_any(ACL_SET(ALLOW(alice, ALL, "*"), DENY(alice, WRITE, "a+"))));
    assert_true(alice_may_write_any(ACL_SET(ALLOW(alice, WRITE, "a+"), DENY(alice, WRITE, "a"))));
    assert_true(alice_may_write_any(ACL_SET(ALLOW(alice, WRITE, "a+"), DENY(alice, ALL, "ab+"))));
    assert_false(alice_may_write_any(ACL_SET(ALLOW(alice, READ, "*"))));
    assert_false(alice_may_write_any(ACL_SET(ALLOW("User:bob", WRITE, "*"))));
    assert_false(alice_may_write_any(ACL_SET(ALLOW(alice, WRITE, "a"), DENY(alice, WRITE, "*"))));
    assert_false(
        alice_may_write_any(ACL_SET(ALLOW(alice, WRITE, "ab+"), DENY(ACL_ANY_USER, WRITE, "a+"))));
}

/* ---- the index against a linear search ---- */

static const char *const names[] = { "*",   "a",    "aa", "aab", "ab", "aba",
                                     "abb", "abba", "b",  "ba",  "*a" };
static const char *const principals[] = { "User:alice", "User:bob", ACL_ANY_USER };
static const char *const hosts[] = { "10.0.0.1", "10.0.0.2", ACL_WILDCARD };
static const enum acl_operation operations[] = { ACL_OP_READ, ACL_OP_CREATE, ACL_OP_ALL };

static struct acl_binding random_binding(struct rng *rng)
{
    struct acl_binding b;
    b.resource_type = rng_below(rng, 4) == 0 ? ACL_RESOURCE_GROUP : ACL_RESOURCE_TOPIC;
    b.resource_name = slice_of_text(names[rng_below(rng, COUNT(names))]);
    b.pattern_type = rng_below(rng, 2) == 0 ? ACL_PATTERN_LITERAL : ACL_PATTERN_PREFIXED;
    b.principal = slice_of_text(principals[rng_below(rng, COUNT(principals))]);
    b.host = slice_of_text(hosts[rng_below(rng, COUNT(hosts))]);
    b.operation = operations[rng_below(rng, COUNT(operations))];
    b.permission = rng_below(rng, 5) == 0 ? ACL_PERMISSION_DENY : ACL_PERMISSION_ALLOW;
    return b;
}

static bool concerns_alice_reading(const struct acl_binding *b, const char *topic)
{
    struct acl_filter filter = { .resource_type = ACL_RESOURCE_TOPIC,
                                 .resource_name = slice_of_text(topic),
                                 .pattern_type = ACL_PATTERN_MATCH,
                                 .operation = ACL_OP_ANY,
                                 .permission = ACL_PERMISSION_ANY };
    return acl_filter_matches(&filter, b) && !slice_equal_text(b->principal, "User:bob") &&
           !slice_equal_text(b->host, "10.0.0.2") && b->operation != ACL_OP_CREATE;
}

static void compare_with_search(const struct acl_set *set, const struct acl_binding *bindings,
                                size_t count, const char *topic)
{
    bool has[ACL_PERMISSION_END] = { false };
    for (size_t i = 0; i < count; i++)
        has[bindings[i].permission] |= concerns_alice_reading(&bindings[i], topic);
    struct acl_query query = query_of("User:alice", "10.0.0.1", ACL_OP_READ, topic);
    struct acl_decision decision = acl_set_decide(set, &query);
    assert_int_equal(decision.is_allowed, has[ACL_PERMISSION_ALLOW] && !has[ACL_PERMISSION_DENY]);
    assert_int_equal(decision.rule != NULL, has[ACL_PERMISSION_ALLOW] || has[ACL_PERMISSION_DENY]);
    if (decision.rule != NULL) assert_true(concerns_alice_reading(decision.rule, topic));
}

TEST(index_decides_like_a_linear_search)
{
    static const char *const others[] = { "", "!", "aac", "abab", "abc", "ac", "c" };
    struct rng rng = { 1 };
    for (int round = 0; round < 2000; round++) {
        struct acl_binding bindings[60];
        size_t count = rng_below(&rng, COUNT(bindings));
        for (size_t i = 0; i < count; i++) bindings[i] = random_binding(&rng);
        struct acl_set *set = acl_set_of(bindings, count);
        assert_int_equal(acl_set_count(set), count);
        for (size_t i = 0; i < COUNT(names); i++)
            compare_with_search(set, bindings, count, names[i]);
        for (size_t i = 0; i < COUNT(others); i++)
            compare_with_search(set, bindings, count, others[i]);
        acl_set_free(set);
    }
}

/* ---- filters and validation ---- */

TEST(filter_matches_patterns_exactly_unless_it_says_match)
{
    struct acl_binding prefix = ALLOW("User:alice", READ, "or+"), all = DENY("User:bob", ALL, "*");
    struct acl_filter filter = { .resource_type = ACL_RESOURCE_ANY,
                                 .pattern_type = ACL_PATTERN_ANY,
                                 .operation = ACL_OP_ANY,
                                 .permission = ACL_PERMISSION_ANY };
    assert_true(acl_filter_matches(&filter, &prefix) && acl_filter_matches(&filter, &all));
    filter.resource_name = slice_of_text("orders");
    assert_false(acl_filter_matches(&filter, &prefix) || acl_filter_matches(&filter, &all));
    filter.pattern_type = ACL_PATTERN_MATCH;
    assert_true(acl_filter_matches(&filter, &prefix) && acl_filter_matches(&filter, &all));
    filter.operation = ACL_OP_READ;
    assert_false(acl_filter_matches(&filter, &all));
    filter.principal = slice_of_text(ACL_ANY_USER);
    assert_false(acl_filter_matches(&filter, &prefix));
    filter.pattern_type = 0;
    assert_int_equal(acl_filter_check(&filter, NULL), STATUS_INVALID);
}

static void assert_invalid(struct acl_binding binding, const char *cause)
{
    struct err err;
    struct acl_set *set = NULL;
    assert_int_equal(acl_set_new(&binding, 1, &set, &err), STATUS_INVALID);
    assert_non_null(strstr(err.text, cause));
}

TEST(invalid_bindings_are_rejected_with_the_cause)
{
    static const uint8_t long_name[ACL_NAME_BYTES_MAX + 1];
    assert_invalid(ALLOW("alice", READ, "a"), "such as User:alice");
    assert_invalid(ALLOW("User:", READ, "a"), "such as User:alice");
    assert_invalid(ALLOW("User:alice", READ, ""), "resource name is empty");
    assert_invalid(ALLOW("User:alice", ANY, "a"), "operation");
    const struct acl_binding valid = ALLOW("User:alice", READ, "a");
    struct acl_binding b = valid;
    b.host = slice_of_text("client.example");
    assert_invalid(b, "IP address");
    b.host = slice_of("10.0.0.1\0", 9);
    assert_invalid(b, "IP address");
    b = valid;
    b.resource_name = slice_of(long_name, sizeof long_name);
    assert_invalid(b, "the limit is 512");
    b.resource_name.n = 1;
    assert_invalid(b, "NUL");
    b = valid;
    b.resource_type = ACL_RESOURCE_CLUSTER;
    assert_invalid(b, ACL_CLUSTER_NAME);
    b = valid;
    b.pattern_type = ACL_PATTERN_MATCH;
    assert_invalid(b, "pattern type");
}

TEST(operation_names_parse_in_every_usual_spelling)
{
    enum acl_operation operation = ACL_OP_ANY;
    assert_true(acl_operation_parse("describe-configs", &operation));
    assert_int_equal(operation, ACL_OP_DESCRIBE_CONFIGS);
    assert_true(acl_operation_parse("DESCRIBE", &operation));
    assert_int_equal(operation, ACL_OP_DESCRIBE);
    assert_false(acl_operation_parse("reads", &operation));
    assert_false(acl_operation_parse("", &operation));
    assert_string_equal(acl_operation_name(ACL_OP_END), "Unknown");
}
