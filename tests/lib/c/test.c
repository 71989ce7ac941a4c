#include "tests/lib/c/test.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TESTS_MAX = 256 };

static struct CMUnitTest tests[TESTS_MAX];
static size_t tests_n;
static CMFixtureFunction file_setup, file_teardown;

void test_register(struct CMUnitTest test)
{
    if (tests_n == TESTS_MAX) {
        fprintf(stderr, "a file has at most %d tests: split this one\n", TESTS_MAX);
        abort();
    }
    tests[tests_n++] = test;
}

void test_set_file_fixture(CMFixtureFunction setup, CMFixtureFunction teardown)
{
    file_setup = setup;
    file_teardown = teardown;
}

int test_file_setup(void **state)
{
    return file_setup != NULL ? file_setup(state) : 0;
}

int test_file_teardown(void **state)
{
    return file_teardown != NULL ? file_teardown(state) : 0;
}

static bool is_selected(const char *name, int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (fnmatch(argv[i], name, 0) == 0) return true;
    const char *pattern = getenv("SIM_TEST");
    return argc == 1 && (pattern == NULL || fnmatch(pattern, name, 0) == 0);
}

int test_main(int argc, char **argv)
{
    if (argc == 2 && strcmp(argv[1], "--list") == 0) {
        for (size_t i = 0; i < tests_n; i++) puts(tests[i].name);
        return EXIT_SUCCESS;
    }

    struct CMUnitTest selected[TESTS_MAX];
    size_t selected_n = 0;
    for (size_t i = 0; i < tests_n; i++)
        if (is_selected(tests[i].name, argc, argv)) selected[selected_n++] = tests[i];
    const char *program = program_invocation_short_name;
    if (selected_n == 0) {
        fprintf(stderr, "%s: no test matches; --list prints their names\n", program);
        return EXIT_FAILURE;
    }
    int failed = _cmocka_run_group_tests(program, selected, selected_n, NULL, NULL);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

__attribute__((weak)) int main(int argc, char **argv)
{
    return test_main(argc, argv);
}
