#include "controller/plan/attempts.h"
#include "tests/lib/c/test.h"

static const struct attempt_key key = { 1001, 7, 0 };

TEST(what_was_never_tried_is_due)
{
    struct attempts a;
    attempts_init(&a);
    uint64_t next;
    assert_true(attempts_due(&a, key, 0, 5, &next));
    assert_null(attempts_find(&a, key));
    attempts_close(&a);
}

TEST(what_runs_is_not_started_again)
{
    struct attempts a;
    attempts_init(&a);
    attempts_started(&a, key, 0, 100);
    uint64_t next;
    assert_false(attempts_due(&a, key, 0, 20000, &next));
    assert_int_equal(next, 0);
    attempts_close(&a);
}

TEST(failures_back_off_doubling_to_thirty_seconds)
{
    static const uint64_t waits[] = {
        250, 500, 1000, 2000, 4000, 8000, 16000, 30000, 30000, 30000
    };
    struct attempts a;
    attempts_init(&a);
    uint64_t now = 1000, next;
    for (size_t i = 0; i < sizeof waits / sizeof waits[0]; i++) {
        attempts_started(&a, key, 0, now);
        attempts_ended(&a, key, "refused", now);
        assert_false(attempts_due(&a, key, 0, now + waits[i] - 1, &next));
        assert_int_equal(next, now + waits[i]);
        now += waits[i];
        assert_true(attempts_due(&a, key, 0, now, &next));
    }
    assert_int_equal(attempts_find(&a, key)->failures, 10);
    assert_string_equal(attempts_find(&a, key)->error, "refused");
    attempts_close(&a);
}

TEST(a_success_ends_the_row_of_failures)
{
    struct attempts a;
    attempts_init(&a);
    attempts_started(&a, key, 0, 0);
    attempts_ended(&a, key, "refused", 1);
    attempts_started(&a, key, 0, 300);
    attempts_ended(&a, key, NULL, 310);
    assert_int_equal(attempts_find(&a, key)->failures, 0);
    assert_int_equal(attempts_find(&a, key)->state, ATTEMPT_DONE);
    attempts_close(&a);
}

TEST(a_success_is_believed_for_a_while_or_until_its_basis_changes)
{
    struct attempts a;
    attempts_init(&a);
    attempts_started(&a, key, 11, 0);
    attempts_ended(&a, key, NULL, 10);
    uint64_t next;
    assert_false(attempts_due(&a, key, 11, 10 + ATTEMPT_BELIEVED_MS - 1, &next));
    assert_true(attempts_due(&a, key, 12, 20, &next));
    assert_true(attempts_due(&a, key, 11, 10 + ATTEMPT_BELIEVED_MS, &next));
    attempts_close(&a);
}

TEST(no_answer_within_the_deadline_is_a_failure_and_its_late_answer_is_ignored)
{
    struct attempts a;
    attempts_init(&a);
    attempts_started(&a, key, 0, 1000);
    uint64_t next;
    attempts_expire(&a, 1000 + ATTEMPT_DEADLINE_MS - 1, &next);
    assert_int_equal(attempts_find(&a, key)->state, ATTEMPT_RUNNING);
    assert_int_equal(next, 1000 + ATTEMPT_DEADLINE_MS);
    attempts_expire(&a, next, &next);
    assert_int_equal(attempts_find(&a, key)->state, ATTEMPT_FAILED);
    assert_int_equal(next, 1000 + ATTEMPT_DEADLINE_MS + ATTEMPT_BACKOFF_FIRST_MS);
    attempts_ended(&a, key, NULL, next);
    assert_int_equal(attempts_find(&a, key)->state, ATTEMPT_FAILED);
    attempts_close(&a);
}

TEST(what_is_old_is_forgotten)
{
    struct attempts a;
    attempts_init(&a);
    attempts_started(&a, key, 0, 0);
    attempts_ended(&a, key, NULL, 5);
    uint64_t next;
    attempts_expire(&a, 5 + ATTEMPT_KEPT_MS - 1, &next);
    assert_non_null(attempts_find(&a, key));
    attempts_expire(&a, 5 + ATTEMPT_KEPT_MS, &next);
    assert_null(attempts_find(&a, key));
    assert_int_equal(next, 0);
    attempts_close(&a);
}

TEST(a_start_or_an_end_brings_the_next_expiry_forward)
{
    struct attempts a;
    uint64_t next;
    attempts_init(&a);
    attempts_started(&a, key, 0, 0);
    attempts_ended(&a, key, NULL, 0);
    attempts_expire(&a, 1, &next);
    assert_int_equal(next, ATTEMPT_KEPT_MS);
    attempts_started(&a, key, 1, 2);
    attempts_expire(&a, 2, &next);
    assert_int_equal(next, 2 + ATTEMPT_DEADLINE_MS);
    attempts_ended(&a, key, "refused", 3);
    attempts_expire(&a, 3, &next);
    assert_int_equal(next, 3 + ATTEMPT_BACKOFF_FIRST_MS);
    attempts_close(&a);
}

TEST(many_keys_are_kept_apart)
{
    struct attempts a;
    attempts_init(&a);
    for (uint64_t i = 0; i < 500; i++)
        attempts_started(&a, (struct attempt_key){ (i * 7919) % 500, i % 3, (uint32_t)i % 5 }, i,
                         i);
    for (uint64_t i = 0; i < 500; i++) {
        struct attempt_key k = { (i * 7919) % 500, i % 3, (uint32_t)i % 5 };
        assert_int_equal(attempts_find(&a, k)->started_ms, i);
    }
    attempts_close(&a);
}
