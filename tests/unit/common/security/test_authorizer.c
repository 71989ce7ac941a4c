#include "common/base/metrics.h"
#include "common/security/authorizer.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/security/acls.h"

struct fixture {
    struct metrics *metrics;
    struct authorizer *authorizer;
    struct acl_set *acls;
};

static int setup(void **state)
{
    static struct fixture f;
    f.metrics = metrics_new();
    f.authorizer = authorizer_new(NULL, f.metrics, NULL);
    f.acls = ACL_SET(ALLOW("User:alice", READ, "orders"), DENY("User:root", ALL, "*"));
    authorizer_set_acls(f.authorizer, f.acls);
    authorizer_add_super_user(f.authorizer, "User:root");
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    authorizer_free(f->authorizer);
    acl_set_free(f->acls);
    metrics_free(f->metrics);
    return 0;
}

static enum authorizer_verdict forwarded_read(const struct fixture *f, const char *text,
                                              struct authorizer_origin origin)
{
    static const struct env_ip ip;
    struct principal principal;
    assert_true(principal_parse(&principal, slice_of_text(text)));
    struct authorizer_client client = { .principal = &principal, .ip = &ip, .origin = origin };
    struct authorizer_action action = { .operation = ACL_OP_READ,
                                        .resource_type = ACL_RESOURCE_TOPIC,
                                        .resource_name = slice_of_text("orders") };
    return authorizer_decide(f->authorizer, &client, &action).verdict;
}

static enum authorizer_verdict read_as(const struct fixture *f, const char *principal)
{
    return forwarded_read(f, principal, (struct authorizer_origin){ .mode = AUTHORIZER_OFF });
}

TEST(mode_decides_what_a_missing_acl_means)
{
    struct fixture *f = *state;
    assert_int_equal(read_as(f, "User:bob"), AUTHORIZER_GRANTED);
    authorizer_set_mode(f->authorizer, AUTHORIZER_AUDIT);
    assert_int_equal(read_as(f, "User:bob"), AUTHORIZER_WOULD_DENY);
    assert_int_equal(read_as(f, "User:alice"), AUTHORIZER_GRANTED);
    authorizer_set_mode(f->authorizer, AUTHORIZER_ENFORCE);
    assert_int_equal(read_as(f, "User:bob"), AUTHORIZER_DENIED);
    assert_int_equal(read_as(f, "User:ANONYMOUS"), AUTHORIZER_DENIED);
    assert_int_equal(read_as(f, "User:alice"), AUTHORIZER_GRANTED);
}

TEST(super_users_pass_a_deny_and_cannot_be_imitated)
{
    struct fixture *f = *state;
    authorizer_set_mode(f->authorizer, AUTHORIZER_ENFORCE);
    assert_int_equal(read_as(f, "User:root"), AUTHORIZER_GRANTED);
    assert_int_equal(read_as(f, "Admin:anyone"), AUTHORIZER_GRANTED);
    assert_int_equal(read_as(f, "Node:broker/1"), AUTHORIZER_GRANTED);
    assert_int_equal(read_as(f, "User:Admin:anyone"), AUTHORIZER_DENIED);
    assert_int_equal(read_as(f, "User:root2"), AUTHORIZER_DENIED);
    assert_int_equal(read_as(f, "User:*"), AUTHORIZER_DENIED);
}

TEST(without_loaded_acls_only_super_users_pass)
{
    struct fixture *f = *state;
    authorizer_set_mode(f->authorizer, AUTHORIZER_ENFORCE);
    authorizer_set_acls(f->authorizer, NULL);
    assert_int_equal(read_as(f, "User:alice"), AUTHORIZER_DENIED);
    assert_int_equal(read_as(f, "User:root"), AUTHORIZER_GRANTED);
}

TEST(forwarded_request_gets_the_stricter_mode)
{
    struct fixture *f = *state;
    struct authorizer_origin broker = { .mode = AUTHORIZER_ENFORCE };
    assert_int_equal(forwarded_read(f, "User:bob", broker), AUTHORIZER_DENIED);
    broker.mode = AUTHORIZER_AUDIT;
    authorizer_set_mode(f->authorizer, AUTHORIZER_ENFORCE);
    assert_int_equal(forwarded_read(f, "User:bob", broker), AUTHORIZER_DENIED);
    broker.is_super_user = true;
    assert_int_equal(forwarded_read(f, "User:bob", broker), AUTHORIZER_GRANTED);
}

TEST_FIXTURE(setup, teardown)
