/* A Fetch returns no records once the broker knows that its permission was revoked. */
#include "broker/context/context.h"
#include "common/security/authorizer.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/fetch_fixture.h"
#include "tests/unit/common/security/acls.h"

static struct acl_set *may_read, *may_describe;

static void use_acls(struct scene *s, const struct acl_set *acls)
{
    struct authorizer *authorizer = service_authorizer(flotilla_broker(s->f, 1)->node.service);
    authorizer_set_mode(authorizer, AUTHORIZER_ENFORCE);
    authorizer_set_acls(authorizer, acls);
}

static int setup(void **state)
{
    *state = scene_new(1);
    return 0;
}

static void assert_denied(struct seen seen)
{
    assert_int_equal(seen.errors[0], KAFKA_TOPIC_AUTHORIZATION_FAILED);
    assert_int_equal(seen.batches, 0);
    assert_int_equal(seen.high_watermark, -1);
}

TEST(parked_fetch_is_denied_after_a_revocation)
{
    struct scene *s = *state;
    struct question x;
    use_acls(s, may_read);
    want(s, s->full, 0);
    s->q.min_bytes = 4000; /* one batch more than there is */
    assert_int_equal(fetch(s).batches, 3);
    fetch_send(s, &x);
    flotilla_run(s->f, WAIT_MS / 2);
    use_acls(s, may_describe);
    assert_denied(fetch_see(s, &x));
}

TEST(incremental_fetch_is_denied_for_a_topic_that_it_does_not_name)
{
    struct scene *s = *state;
    use_acls(s, may_read);
    want(s, s->full, 0);
    s->q.session_epoch = 0;
    s->q.session_id = fetch(s).session;
    s->q.topics.n = 0;
    s->q.session_epoch = 1;
    assert_int_equal(fetch(s).batches, 3);
    use_acls(s, may_describe);
    s->q.session_epoch = 2;
    assert_denied(fetch(s));
}

TEST(idle_partition_of_a_session_is_denied_after_a_revocation)
{
    struct scene *s = *state;
    use_acls(s, may_read);
    want(s, s->full, 3);
    s->q.max_wait_ms = 0;
    s->q.session_epoch = 0;
    s->q.session_id = fetch(s).session;
    s->q.topics.n = 0;
    s->q.session_epoch = 1;
    assert_int_equal(fetch(s).errors[0], KAFKA_NONE);
    use_acls(s, may_describe);
    s->q.session_epoch = 2;
    assert_denied(fetch(s));
}

TEST(records_read_from_disk_during_a_revocation_are_withheld)
{
    struct scene *s = *state;
    struct question x;
    flotilla_stop(s->f, BROKER(1)); /* empties the cache */
    flotilla_start(s->f, BROKER(1));
    flotilla_settle(s->f, 20000);
    use_acls(s, may_read);
    want(s, s->full, 0);
    assert_int_equal(fetch(s).batches, 3);
    sim_options(s->k->sim)->job_us[ENV_JOB_READ] = (struct sim_range){ 200000, 200000 };
    fetch_send(s, &x);
    flotilla_run(s->f, 50);
    use_acls(s, may_describe);
    assert_denied(fetch_see(s, &x));
}

TEST_FIXTURE(setup, teardown)

int main(int argc, char **argv)
{
    may_read = ACL_SET(ALLOW("User:ANONYMOUS", READ, "full"));
    may_describe = ACL_SET(ALLOW("User:ANONYMOUS", DESCRIBE, "full"));
    int failed = test_main(argc, argv);
    acl_set_free(may_read);
    acl_set_free(may_describe);
    return failed;
}
