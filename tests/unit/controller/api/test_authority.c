#include "controller/api/authority.h"
#include "tests/lib/c/test.h"

static const struct authority_caller stranger = { .is_loopback = false };
static const struct authority_caller beside = { .is_loopback = true };
static const struct authority_caller allowed = { .is_allowed = true };
static const struct authority_caller at_a_controller = { .is_controller_address = true };

static struct authority_caller greeted(struct authority_caller from, enum process_role role)
{
    from.said_hello = true;
    from.role = role;
    return from;
}

static bool may(enum api_class api_class, struct authority_caller c)
{
    return authority_may(api_class, &c);
}

TEST(admin_requests_come_from_loopback_the_list_or_a_controller)
{
    static const enum api_class admin[] = { API_METADATA_READ, API_METADATA_WRITE };
    for (size_t i = 0; i < 2; i++) {
        assert_true(may(admin[i], beside));
        assert_true(may(admin[i], allowed));
        assert_true(may(admin[i], at_a_controller));
        assert_false(may(admin[i], stranger));
        assert_false(may(admin[i], greeted(stranger, PROCESS_CONTROLLER)));
    }
}

TEST(what_controllers_say_to_each_other_needs_a_controllers_hello)
{
    assert_true(may(API_CONTROLLER, greeted(at_a_controller, PROCESS_CONTROLLER)));
    assert_true(may(API_CONTROLLER, greeted(allowed, PROCESS_CONTROLLER)));
    assert_false(may(API_CONTROLLER, at_a_controller));
    assert_false(may(API_CONTROLLER, greeted(at_a_controller, PROCESS_BROKER)));
}

TEST(loopback_alone_makes_no_controller)
{
    assert_false(may(API_CONTROLLER, greeted(beside, PROCESS_CONTROLLER)));
    assert_false(may(API_CONTROLLER, greeted(stranger, PROCESS_CONTROLLER)));
}

TEST(brokers_report_after_a_brokers_hello)
{
    assert_true(may(API_INTER_BROKER, greeted(beside, PROCESS_BROKER)));
    assert_true(may(API_INTER_BROKER, greeted(allowed, PROCESS_BROKER)));
    assert_false(may(API_INTER_BROKER, beside));
    assert_false(may(API_INTER_BROKER, greeted(beside, PROCESS_CONTROLLER)));
    assert_false(may(API_INTER_BROKER, greeted(stranger, PROCESS_BROKER)));
}

TEST(there_are_no_records_here)
{
    assert_false(may(API_DATA, greeted(allowed, PROCESS_BROKER)));
}

TEST(a_hello_of_an_unknown_controller_is_refused)
{
    assert_null(authority_may_greet(PROCESS_CONTROLLER, true, &at_a_controller));
    assert_string_equal(
        authority_may_greet(PROCESS_CONTROLLER, false, &at_a_controller),
        "unknown controller id; if it has joined, add it to `controllers` on the rejecting node");
    assert_string_equal(authority_may_greet(PROCESS_CONTROLLER, true, &beside),
                        "the address is neither a controller's nor in `allow`");
}

TEST(a_hello_of_a_broker_needs_only_its_address)
{
    assert_null(authority_may_greet(PROCESS_BROKER, false, &beside));
    assert_null(authority_may_greet(PROCESS_BROKER, false, &allowed));
    assert_non_null(authority_may_greet(PROCESS_BROKER, false, &stranger));
}

TEST(a_tool_says_no_hello)
{
    enum { CLIENT = 3 };
    assert_non_null(authority_may_greet((enum process_role)CLIENT, true, &allowed));
}
