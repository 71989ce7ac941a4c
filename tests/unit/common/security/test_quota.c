#include "common/security/principal.h"
#include "common/security/quota_meter.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

#define NAMED(text) { QUOTA_NAMED, slice_of_text(text) }
#define DEFAULT { .match = QUOTA_DEFAULT }

TEST(each_more_specific_row_takes_precedence)
{
    const struct quota_entity rising[] = {
        { .client_id = DEFAULT },
        { .client_id = NAMED("c") },
        { .user = DEFAULT },
        { .user = DEFAULT, .client_id = DEFAULT },
        { .user = DEFAULT, .client_id = NAMED("c") },
        { .user = NAMED("u") },
        { .user = NAMED("u"), .client_id = DEFAULT },
        { .user = NAMED("u"), .client_id = NAMED("c") },
    };
    struct quota_table *t = quota_table_new();
    struct slice user = slice_of_text("u"), client_id = slice_of_text("c");
    struct quota q;
    for (size_t i = 0; i < sizeof rising / sizeof *rising; i++) {
        quota_table_set(t, &rising[i], QUOTA_PRODUCER_BYTE_RATE, (double)i + 1);
        assert_true(quota_table_find(t, QUOTA_PRODUCER_BYTE_RATE, user, client_id, &q));
        assert_true(q.value == (double)i + 1);
        assert_int_equal(q.is_per_user, i >= 2);
        assert_int_equal(q.is_per_client_id, i != 2 && i != 5);
    }
    assert_false(quota_table_find(t, QUOTA_CONSUMER_BYTE_RATE, user, client_id, &q));
    static const char long_id[1000];
    assert_true(
        quota_table_find(t, QUOTA_PRODUCER_BYTE_RATE, user, slice_of(long_id, sizeof long_id), &q));
    assert_true(q.value == 7);
    quota_table_free(t);
}

TEST(address_matches_in_any_spelling_before_the_default)
{
    struct quota_table *t = quota_table_new();
    struct env_ip ip;
    double rate = 0;
    quota_table_set(t, &(struct quota_entity){ .ip = NAMED("0:0::1") },
                    QUOTA_CONNECTION_CREATION_RATE, 5);
    quota_table_set(t, &(struct quota_entity){ .ip = DEFAULT }, QUOTA_CONNECTION_CREATION_RATE, 9);
    assert_true(ip_parse(slice_of_text("::1"), &ip) && quota_table_find_ip(t, &ip, &rate));
    assert_true(rate == 5);
    assert_true(ip_parse(slice_of_text("10.0.0.1"), &ip) && quota_table_find_ip(t, &ip, &rate));
    assert_true(rate == 9);
    quota_table_free(t);
}

TEST(removing_a_quota_keeps_the_other_kinds_and_uncovers_the_default)
{
    struct quota_table *t = quota_table_new();
    struct quota_entity alice = { .user = NAMED("alice") }, bob = { .user = NAMED("bob") };
    struct slice app = slice_of_text("app");
    struct quota q;
    quota_table_set(t, &(struct quota_entity){ .user = DEFAULT }, QUOTA_PRODUCER_BYTE_RATE, 9);
    quota_table_set(t, &alice, QUOTA_PRODUCER_BYTE_RATE, 1);
    quota_table_set(t, &alice, QUOTA_CONSUMER_BYTE_RATE, 2);
    quota_table_set(t, &bob, QUOTA_PRODUCER_BYTE_RATE, 3);
    for (int i = 0; i < 2; i++) quota_table_set(t, &alice, QUOTA_PRODUCER_BYTE_RATE, 0);
    assert_true(quota_table_find(t, QUOTA_PRODUCER_BYTE_RATE, alice.user.name, app, &q));
    assert_true(q.value == 9);
    assert_true(quota_table_find(t, QUOTA_CONSUMER_BYTE_RATE, alice.user.name, app, &q));
    assert_true(q.value == 2);
    assert_true(quota_table_find(t, QUOTA_PRODUCER_BYTE_RATE, bob.user.name, app, &q));
    assert_true(q.value == 3);
    quota_table_free(t);
}

static uint64_t charge(struct quota_meter *m, const char *user, uint32_t client, double amount)
{
    struct quota_usage usage = { .user = slice_of_text(user),
                                 .client_id = slice_of(&client, sizeof client),
                                 .rate = 1 };
    return quota_meter_charge_us(m, &usage, amount) / 1000000;
}

TEST(bucket_holds_ten_seconds_however_long_it_was_idle)
{
    struct sim_single s = sim_single_new(1, NULL, NULL);
    struct quota_meter *m = quota_meter_new(s.env);
    assert_int_equal(charge(m, "u", 1, 10), 0);
    assert_int_equal(charge(m, "u", 1, 3), 3);
    assert_int_equal(charge(m, "v", 1, 10), 0);
    sim_run_for(s.sim, 100000);
    assert_int_equal(charge(m, "u", 1, 15), 5);
    assert_int_equal(charge(m, "u", 1, 1e9), QUOTA_DELAY_MAX_S);
    quota_meter_free(m);
    sim_single_free(&s);
}

TEST(beyond_the_bucket_limit_client_ids_share_their_users_bucket)
{
    struct sim_single s = sim_single_new(1, NULL, NULL);
    struct quota_meter *m = quota_meter_new(s.env);
    uint32_t client = 0;
    while (client < QUOTA_BUCKETS_MAX) charge(m, "u", client++, 1);
    assert_int_equal(charge(m, "u", client++, 10), 0);
    assert_int_equal(charge(m, "u", client++, 10), 10);
    assert_int_equal(charge(m, "v", client++, 10), 0);
    assert_int_equal(quota_meter_buckets(m), QUOTA_BUCKETS_MAX + 2);
    sim_run_for(s.sim, 2000);
    for (int i = 0; i < 100; i++) charge(m, "u", client++, 1);
    assert_true(quota_meter_buckets(m) < QUOTA_BUCKETS_MAX - 200);
    quota_meter_free(m);
    sim_single_free(&s);
}
