#include "common/raft/saturation.h"
#include "tests/lib/c/test.h"

enum { ELECTION_MS = 750, FULL = 8 << 20 };
enum condition { WELL, LATE, PEER_IS_LATE };

static void run(struct saturation *s, int seconds, uint64_t rate, enum condition condition)
{
    for (int i = 0; i < seconds; i++) {
        struct saturation_sample sample = { .sent_bytes = s->sent_bytes + rate,
                                            .delay_ms = condition == LATE ? 500 : 1,
                                            .is_accused = condition == LATE,
                                            .suspects_peer = condition == PEER_IS_LATE };
        saturation_add(s, sample, s->sampled_ms + 1000, ELECTION_MS);
        if (sample.is_accused) saturation_on_accusation(s, s->sampled_ms, ELECTION_MS);
    }
}

static struct saturation after_handover(uint64_t rate, int accused_s, enum condition then)
{
    struct saturation s = { 0 };
    run(&s, 10, rate, LATE);
    saturation_on_own_handover(&s, s.sampled_ms);
    run(&s, accused_s, 0, LATE);
    run(&s, 2, 0, then);
    return s;
}

static bool is_excused(struct saturation s, uint64_t rate)
{
    run(&s, 8, rate, LATE);
    return saturation_explains_delays(&s);
}

TEST(only_delays_that_moved_with_a_real_load_are_excused)
{
    assert_true(is_excused(after_handover(FULL, 15, PEER_IS_LATE), FULL));
    assert_false(is_excused(after_handover(FULL, 15, PEER_IS_LATE), FULL / 3));
    assert_false(is_excused(after_handover(FULL, 15, WELL), FULL));
    assert_false(is_excused(after_handover(FULL, 30, PEER_IS_LATE), FULL));
    assert_false(is_excused(after_handover(1000, 15, PEER_IS_LATE), 1000));
}

TEST(a_successor_is_excused_only_for_delays_that_came_with_the_load)
{
    struct saturation s = { 0 };
    run(&s, 10, FULL / 2, WELL);
    saturation_on_peer_handover(&s, s.sampled_ms);
    assert_true(is_excused(s, FULL));
    assert_false(is_excused(s, FULL / 2));
    run(&s, 20, FULL, WELL);
    assert_false(is_excused(s, FULL));
}

TEST(a_rate_that_was_carried_without_delays_excuses_none)
{
    struct saturation s = after_handover(FULL, 15, PEER_IS_LATE);
    run(&s, 70, FULL * 3 / 4, WELL);
    assert_false(is_excused(s, FULL * 3 / 4));
    assert_true(is_excused(s, FULL));
}

TEST(a_load_is_remembered_for_two_days)
{
    struct saturation s = after_handover(FULL, 15, PEER_IS_LATE);
    run(&s, 25 * 3600, 0, WELL);
    assert_true(is_excused(s, FULL));
    run(&s, 25 * 3600, 0, WELL);
    assert_false(is_excused(s, FULL));
}
