#include "common/base/time_text.h"
#include "tests/lib/c/test.h"

TEST(times_are_in_utc)
{
    assert_string_equal(time_text_of(1769860800250).text, "2026-01-31T12:00:00Z");
    assert_string_equal(time_text_with_ms(1769860800050).text, "2026-01-31T12:00:00.050Z");
}

TEST(each_style_of_duration_changes_its_unit_at_its_own_limits)
{
    static const struct {
        int64_t seconds;
        const char *text[4]; /* by style */
    } rows[] = {
        { -5, { "0 s", "0 s", "0s", "0s" } },
        { 59, { "59 s", "59 s", "59s", "59s" } },
        { 110, { "110 s", "2 min", "110s", "1m50s" } },
        { 5969, { "99 min", "99 min", "99m", "1h39m" } },
        { 5970, { "100 min", "1 h 40 min", "99m", "1h39m" } },
        { 12000, { "3 h", "3 h 20 min", "3h", "3h20m" } },
        { 525600, { "6 days", "146 h 0 min", "146h", "6d2h" } },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        for (enum duration_style style = DURATION_ROUGH; style <= DURATION_TWO_UNITS; style++)
            assert_string_equal(duration_text(rows[i].seconds * 1000, style).text,
                                rows[i].text[style]);
}
