/* Defines the tests of a C test program, on top of cmocka.
 *
 *     TEST(append_after_a_restart_continues_at_the_log_end)
 *     {
 *         struct fixture *f = *state;
 *         ...
 *     }
 *
 *     TEST_FIXTURE(set_up, tear_down)
 *
 * A definition registers its test, so a file has neither a list of tests nor a main function. The
 * tests run in the order of the file. */
#ifndef FLOTILLA_TESTS_TEST_H
#define FLOTILLA_TESTS_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* Defines a test that uses the file's fixture, if the file has one. */
#define TEST(name) TEST_WITH(name, test_file_setup, test_file_teardown)

/* Defines a test with a fixture of its own. Either function may be NULL. */
#define TEST_WITH(name, setup, teardown)                                                           \
    static void name(void **state);                                                                \
    __attribute__((constructor(1000 + __LINE__))) static void register_##name(void)                \
    {                                                                                              \
        test_register((struct CMUnitTest)cmocka_unit_test_setup_teardown(name, setup, teardown));  \
    }                                                                                              \
    static void name(void **state)

/* Names the functions that run before and after every TEST of the file. Either may be NULL. */
#define TEST_FIXTURE(setup, teardown)                                                              \
    __attribute__((constructor)) static void register_file_fixture(void)                           \
    {                                                                                              \
        test_set_file_fixture(setup, teardown);                                                    \
    }

/* Runs the registered tests and returns the exit status. A program that must prepare something
 * first defines main and calls this.
 *
 * The arguments are shell patterns that select tests by name; without any, SIM_TEST is the pattern.
 * Selecting no test is a failure. The argument --list prints the names instead. */
int test_main(int argc, char **argv);

/* Skips the running test, and adds it to the file TESTS_SKIPPED. With TESTS_MAY_SKIP set, the test
 * fails instead. It replaces cmocka's skip(), which leaves no trace in the exit status. */
#undef skip
#define SKIP(reason) test_skip(__func__, reason)
void test_skip(const char *test, const char *reason);
/* Asks the kernel, so that a fault of the product cannot pass for a machine without IPv6. */
bool test_machine_has_ipv6(void);

void test_register(struct CMUnitTest test);
void test_set_file_fixture(CMFixtureFunction setup, CMFixtureFunction teardown);
int test_file_setup(void **state);
int test_file_teardown(void **state);

#endif
