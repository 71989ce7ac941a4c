#include "controller/notify/outbox.h"

#include <stdlib.h>

#include "common/health/problems.h"
#include "common/health/wait.h"
#include "controller/notify/hold_down.h"
#include "tests/lib/c/test.h"

#define PAGE PROBLEM_PARTITION_UNAVAILABLE
#define TICKET PROBLEM_BROKER_SLOW

static struct alerts alerts;
static struct receiver receiver;
static struct outbox outbox;
static int64_t now_ms;

static void begin(const char *format)
{
    alerts_reset(&alerts);
    receiver = (struct receiver){ .format = notify_formats, .urgency = PROBLEM_URGENCY_TICKET };
    while (strcmp(receiver.format->name, format) != 0) receiver.format++;
    outbox = (struct outbox){ .receiver = &receiver };
    now_ms = 0;
}

static void note(enum problem_code code, int64_t due_ms)
{
    alerts_note_due(&alerts, code, &(struct problem){ .message = slice_of_text("x") }, due_ms);
}

static struct notice sweep_after(int64_t ms)
{
    alerts_finish_sweep(&alerts, now_ms += ms);
    return outbox_next(&outbox, &alerts, now_ms);
}

/* Sweeps once a minute until a notice is delivered. A negative `due_ms` means no problem. */
static int minutes_until(enum notice_kind kind, int64_t due_ms)
{
    for (int minutes = 1; minutes < 2000; minutes++) {
        if (due_ms >= 0) note(PAGE, due_ms);
        struct notice n = sweep_after(MINUTE_MS);
        if (n.kind == NOTICE_NONE) continue;
        assert_int_equal(n.kind, kind);
        outbox_note_delivery(&outbox, n);
        return minutes;
    }
    return -1;
}

TEST(an_open_alert_is_repeated_after_twelve_hours_or_for_a_further_problem_after_15_minutes)
{
    begin("slack");
    assert_int_equal(minutes_until(NOTICE_OPEN, 0), 1);
    assert_int_equal(minutes_until(NOTICE_OPEN, 0), 12 * 60);
    assert_int_equal(minutes_until(NOTICE_OPEN, now_ms + 1), 15);
    assert_int_equal(minutes_until(NOTICE_CLOSE, -1), 5);
    assert_int_equal(minutes_until(NOTICE_NONE, -1), -1);
}

TEST(a_flapping_problem_keeps_its_alert_open)
{
    begin("slack");
    minutes_until(NOTICE_OPEN, 0);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(sweep_after(4 * MINUTE_MS).kind, NOTICE_NONE);
        alerts_keep(&alerts, PAGE);
        assert_int_equal(sweep_after(5000).kind, NOTICE_NONE);
    }
}

TEST(alertmanager_is_refreshed_each_minute_even_by_a_leader_without_evidence)
{
    begin("alertmanager");
    minutes_until(NOTICE_OPEN, 0);
    assert_int_equal(minutes_until(NOTICE_REFRESH, 0), 1);
    alerts_reset(&alerts);
    assert_int_equal(minutes_until(NOTICE_REFRESH, -1), 1);
}

TEST(a_receiver_gets_neither_lower_urgencies_nor_its_exceptions)
{
    begin("slack");
    receiver.urgency = PROBLEM_URGENCY_PAGE;
    receiver.skips[PAGE] = true;
    note(TICKET, 0);
    note(PAGE, 0);
    assert_int_equal(sweep_after(1).kind, NOTICE_NONE);
}

TEST(a_page_goes_first_but_blocks_no_ticket_if_it_is_rejected)
{
    begin("slack");
    note(TICKET, 0);
    note(PAGE, 0);
    struct notice n = sweep_after(1);
    assert_int_equal(n.code, PAGE);
    outbox_note_failure(&outbox, n, now_ms);
    assert_int_equal(sweep_after(OUTBOX_PAUSE_MS_MIN - 1).kind, NOTICE_NONE);
    assert_int_equal((n = sweep_after(1)).code, TICKET);
    outbox_note_delivery(&outbox, n);
    assert_int_equal(sweep_after(1).code, PAGE);
    assert_true(outbox.is_failing && outbox.failing_since_ms == 1);
}

TEST(pauses_grow_to_five_minutes_but_not_for_a_new_alert)
{
    begin("slack");
    note(TICKET, 0);
    struct notice n = sweep_after(1);
    for (int i = 0; i < 7; i++) outbox_note_failure(&outbox, n, now_ms);
    note(TICKET, 0);
    assert_int_equal(sweep_after(OUTBOX_PAUSE_MS_MAX - 1).kind, NOTICE_NONE);
    assert_int_equal(sweep_after(1).kind, NOTICE_OPEN);
    outbox_note_failure(&outbox, n, now_ms);
    note(PAGE, 0);
    n = sweep_after(OUTBOX_PAUSE_MS_MIN);
    assert_true(n.kind == NOTICE_OPEN && n.code == PAGE);
}

TEST(a_receiver_that_has_missed_an_alert_is_failing_until_it_gets_the_end)
{
    begin("slack");
    note(PAGE, 0);
    outbox_note_failure(&outbox, sweep_after(1), now_ms);
    struct notice n = sweep_after(ALERT_QUIET_MS);
    assert_true(n.kind == NOTICE_CLOSE && outbox.is_failing);
    outbox_note_delivery(&outbox, n);
    assert_int_equal(sweep_after(1).kind, NOTICE_NONE);
    assert_false(outbox.is_failing);
}

static char *text_of(enum problem_code code, const char *message, int problems)
{
    alerts_reset(&alerts);
    for (int i = 0; i < problems; i++)
        alerts_note_due(&alerts, code, &(struct problem){ .message = slice_of_text(message) }, 0);
    alerts_finish_sweep(&alerts, 0);
    return alerts_text(&alerts, code);
}

TEST(a_text_has_five_problems_and_the_remedy_without_markup)
{
    char *text = text_of(PROBLEM_BROKER_OFFLINE, "größe @all <!x> [a](b) `*\n\xff\u202e", 300);
    assert_non_null(strstr(text, "größe ?all ??x? ?a?(b) '????\ngröße"));
    assert_non_null(strstr(text, "\nand 295 more\nRemedy: Start it."));
    free(text);
}

static void expect_remedy(struct remedy_command second, int problems, const char *expected)
{
    struct arena arena;
    struct problem_array list = { 0 };
    struct problems ps = { .arena = &arena, .list = &list };
    arena_init(&arena, SIZE_MAX);
    assert_true(problems_add(&ps, TICKET, "1", "x"));
    remedy_act(&ps, REMEDY_REPAIR, REMEDY_NO_NODE, "fix <it>");
    remedy_run(&ps, &second);
    alerts_reset(&alerts);
    for (int i = 0; i < problems; i++) alerts_note_due(&alerts, TICKET, list.at, 0);
    alerts_finish_sweep(&alerts, 0);
    char *text = alerts_text(&alerts, TICKET);
    assert_string_equal(strstr(text, "Remedy"), expected);
    free(text);
    alerts_reset(&alerts);
    arena_close(&arena);
}

TEST(a_text_has_the_problems_own_remedies_but_no_lossy_or_altered_command)
{
    struct remedy_command c = { "look", "queue peek", .operands = { "jobs" } };
    expect_remedy(c, 1, "Remedy: fix ?it?\nOr: look: flotilla queue peek jobs");
    c.is_lossy = true;
    expect_remedy(c, 2, "Remedy for the first: fix ?it?");
    c = (struct remedy_command){ "look", "queue peek", .operands = { "jobs*" } };
    expect_remedy(c, 1, "Remedy: fix ?it?");
}

TEST(the_alert_of_a_filling_disk_stays_open_while_a_disk_is_full)
{
    begin("slack");
    note(PROBLEM_BROKER_DISK_FILLING, 0);
    sweep_after(MINUTE_MS);
    alerts_keep(&alerts, PROBLEM_BROKER_DISK_FULL);
    sweep_after(ALERT_QUIET_MS);
    assert_int_equal(alerts.of[PROBLEM_BROKER_DISK_FILLING].state, ALERT_OPEN);
    sweep_after(ALERT_QUIET_MS);
    assert_int_equal(alerts.of[PROBLEM_BROKER_DISK_FILLING].state, ALERT_CLOSED);
}

TEST(every_text_is_within_its_limit_and_has_its_whole_remedy)
{
    char message[2001] = "";
    for (int i = 0; i < 2000; i += 2) memcpy(message + i, "ö", 2);
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        if (problem_alerting_of(code).urgency == PROBLEM_URGENCY_NONE) continue;
        char *text = text_of(code, message + 2000 - 2 * (code % 2 ? 70 : 1000), 9);
        assert_true(strlen(text) <= ALERT_TEXT_BYTES_MAX);
        assert_int_equal(strlen(strstr(text, "Remedy: ")), 8 + strlen(problem_row(code)->remedy));
        free(text);
    }
    alerts_reset(&alerts);
}

static int64_t hold_down_s(enum wait_cause cause, int limit_minutes, int loss_minutes)
{
    struct wait_facts wait = { .waited_ms = (int64_t)limit_minutes * MINUTE_MS + 1,
                               .limit_ms = (int64_t)limit_minutes * MINUTE_MS,
                               .cause = (uint8_t)cause,
                               .loses_records_in_ms = (int64_t)loss_minutes * MINUTE_MS };
    return hold_down_time_ms(FINDING_GROUP_FALLING_BEHIND, &wait) / 1000;
}

TEST(a_lagging_group_is_due_sooner_without_a_member_with_a_low_limit_or_before_a_loss)
{
    assert_int_equal(hold_down_s(WAIT_READING, 15, -1), 30 * 60);
    assert_int_equal(hold_down_s(WAIT_NO_MEMBER, 60, 600), 5 * 60);
    assert_int_equal(hold_down_s(WAIT_NO_MEMBER, 1, -1), 20);
    assert_int_equal(hold_down_s(WAIT_NO_MEMBER, 15, 5), 0);
}

TEST(a_group_that_was_reset_to_records_that_expire_has_time_to_start)
{
    struct wait_facts wait = { .waited_ms = 15 * MINUTE_MS,
                               .limit_ms = 15 * MINUTE_MS / 2,
                               .cause = WAIT_NO_MEMBER,
                               .loses_records_in_ms = 0 };
    assert_int_equal(hold_down_time_ms(FINDING_GROUP_FALLING_BEHIND, &wait), 150000);
}

TEST(episodes_add_up_from_the_fourth_until_five_quiet_minutes)
{
    struct hold_down h = { 0 };
    for (int64_t i = 1, at_ms = 0; i <= HOLD_DOWN_FLAPS + 1; i++, at_ms += ALERT_QUIET_MS) {
        if (i > HOLD_DOWN_FLAPS) at_ms += MINUTE_MS;
        hold_down_begin(&h, at_ms, at_ms);
        assert_int_equal(hold_down_check(&h, MINUTE_MS + 1, at_ms + MINUTE_MS),
                         i == HOLD_DOWN_FLAPS);
        hold_down_end(&h, at_ms + MINUTE_MS);
    }
}
