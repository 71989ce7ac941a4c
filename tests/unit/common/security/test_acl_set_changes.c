/* A set of ACLs that has been changed many times behaves like one that was built at once. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/rng.h"
#include "common/security/acl.h"
#include "tests/lib/c/test.h"

enum { NAMES = 150, BINDINGS = NAMES * 8 };

static char names[NAMES][8];
static const char *const principals[] = { "User:a", ACL_ANY_USER };

/* Decimal names make many prefixes of one another. */
static struct acl_binding binding_of(size_t number)
{
    return (struct acl_binding){
        .resource_type = ACL_RESOURCE_TOPIC,
        .resource_name = slice_of_text(names[number / 8]),
        .pattern_type = number & 1 ? ACL_PATTERN_LITERAL : ACL_PATTERN_PREFIXED,
        .principal = slice_of_text(principals[number >> 1 & 1]),
        .host = slice_of_text(ACL_WILDCARD),
        .operation = number & 4 ? ACL_OP_READ : ACL_OP_WRITE,
        .permission = number % 11 == 0 ? ACL_PERMISSION_DENY : ACL_PERMISSION_ALLOW,
    };
}

static void expect_same_matches(const struct acl_set *set, const struct acl_set *fresh,
                                struct acl_filter filter)
{
    struct acl_filter any = { ACL_RESOURCE_ANY, SLICE_NULL, ACL_PATTERN_ANY,   SLICE_NULL,
                              SLICE_NULL,       ACL_OP_ANY, ACL_PERMISSION_ANY };
    struct acl_cursor cursor = acl_set_select(set, &filter), all = acl_set_select(fresh, &any);
    for (const struct acl_binding *expected; (expected = acl_cursor_next(&all)) != NULL;) {
        if (!acl_filter_matches(&filter, expected)) continue;
        const struct acl_binding *found = acl_cursor_next(&cursor);
        assert_true(found != NULL && acl_binding_equal(found, expected));
    }
    assert_null(acl_cursor_next(&cursor));
}

static void expect_same(const struct acl_set *set, const bool is_in[BINDINGS], size_t name)
{
    static struct acl_binding bindings[BINDINGS];
    struct acl_set *fresh;
    size_t n = 0;
    for (size_t i = 0; i < BINDINGS; i++)
        if (is_in[i]) bindings[n++] = binding_of(i);
    assert_int_equal(acl_set_new(bindings, n, &fresh, NULL), STATUS_OK);
    assert_int_equal(acl_set_count(set), n);
    struct acl_query q = { .principal = slice_of_text("User:a"),
                           .operation = ACL_OP_READ,
                           .resource_type = ACL_RESOURCE_TOPIC };
    assert_int_equal(acl_set_decide_any(set, &q).is_allowed,
                     acl_set_decide_any(fresh, &q).is_allowed);
    for (size_t i = 0; i < NAMES; i++) {
        q.resource_name = slice_of_text(names[i]);
        assert_int_equal(acl_set_decide(set, &q).is_allowed, acl_set_decide(fresh, &q).is_allowed);
    }
    struct acl_filter filter = { ACL_RESOURCE_TOPIC, SLICE_NULL, ACL_PATTERN_ANY,   SLICE_NULL,
                                 SLICE_NULL,         ACL_OP_ANY, ACL_PERMISSION_ANY };
    expect_same_matches(set, fresh, filter);
    filter.resource_name = slice_of_text(names[name]);
    for (; filter.pattern_type < ACL_PATTERN_END; filter.pattern_type++)
        expect_same_matches(set, fresh, filter);
    acl_set_free(fresh);
}

TEST(adding_and_removing_keep_decisions_and_order)
{
    bool is_in[BINDINGS] = { false };
    struct acl_set *set;
    struct rng rng = { 1 };
    for (size_t i = 0; i < NAMES; i++) snprintf(names[i], sizeof names[i], "%zu", i);
    assert_int_equal(acl_set_new(NULL, 0, &set, NULL), STATUS_OK);
    for (size_t step = 0; step < 16000; step++) {
        size_t number = rng_below(&rng, BINDINGS);
        bool grows = step / 4000 % 2 == 0, adds = rng_below(&rng, 20) == 0 ? !grows : grows;
        struct acl_binding binding = binding_of(number);
        if (adds && !is_in[number]) acl_set_add(set, &binding, 1);
        if (!adds && is_in[number]) acl_set_remove(set, &binding);
        is_in[number] = adds;
        if (step % 97 == 0) expect_same(set, is_in, number / 8);
    }
    acl_set_free(set);
}

static size_t sorted_total;

static int compare_with(const void *a, const void *b, void *arg)
{
    int (**compare)(const void *, const void *) = arg;
    return (*compare)(a, b);
}

/* Replaces the C library's, to count what is sorted. */
void qsort(void *base, size_t nmemb, size_t size, int (*compar)(const void *, const void *))
{
    sorted_total += nmemb;
    qsort_r(base, nmemb, size, compare_with, &compar);
}

TEST(each_binding_and_its_rule_are_sorted_once)
{
    struct acl_set *set;
    for (size_t i = 0; i < NAMES; i++) snprintf(names[i], sizeof names[i], "%zu", i);
    assert_int_equal(acl_set_new(NULL, 0, &set, NULL), STATUS_OK);
    sorted_total = 0;
    for (size_t i = 0; i < BINDINGS; i += 2)
        acl_set_add(set, (struct acl_binding[]){ binding_of(i), binding_of(i + 1) }, 2);
    assert_int_equal(sorted_total, 2 * BINDINGS);
    acl_set_free(set);
}
