#include "broker/staging/message_states.h"
#include "tests/lib/c/test.h"

TEST(counting_pending_messages_agrees_with_visiting_them)
{
    enum { END = 3 * STATE_PAGE_OFFSETS };
    static const uint64_t bounds[] = { 0,        1,   31,        64, 1000, STATE_PAGE_OFFSETS,
                                       END - 77, END, UINT64_MAX };
    struct message_states m = { 0 };
    for (uint64_t offset = 0; offset < END; offset++)
        message_states_set(&m, offset,
                           offset < 200
                               ? MESSAGE_COMMITTED
                               : (enum message_state)(offset * offset / 7 % MESSAGE_STATES));
    for (size_t i = 0; i < sizeof bounds / sizeof *bounds; i++) {
        for (size_t k = 0; k < sizeof bounds / sizeof *bounds; k++) {
            uint64_t expected = 0;
            for (uint64_t offset = bounds[i]; offset < bounds[k] && offset < END; offset++)
                expected += message_states_get(&m, offset) != MESSAGE_FINISHED;
            assert_int_equal(message_states_count_pending(&m, bounds[i], bounds[k]), expected);
        }
    }
    message_states_close(&m);
}

TEST(the_first_half_message_is_found_behind_others_and_leaves_with_its_page)
{
    struct message_states m = { 0 };
    message_states_set(&m, 3, MESSAGE_COMMITTED);
    message_states_set(&m, 64, MESSAGE_DELAYED);
    assert_int_equal(message_states_first_half(&m), UINT64_MAX);
    message_states_set(&m, 95, MESSAGE_HALF);
    message_states_set(&m, 5 * (uint64_t)STATE_PAGE_OFFSETS, MESSAGE_HALF);
    assert_int_equal(message_states_first_half(&m), 95);
    message_states_drop_first_page(&m);
    assert_int_equal(m.pages_n, 1);
    assert_int_equal(message_states_first_half(&m), 5 * (uint64_t)STATE_PAGE_OFFSETS);
    message_states_close(&m);
}
