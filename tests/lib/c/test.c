#include "tests/lib/c/test.h"

#include <errno.h>
#include <fnmatch.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { TESTS_MAX = 256, NAME_BYTES = 256 };

static struct CMUnitTest tests[TESTS_MAX];
static size_t tests_n;
static CMFixtureFunction file_setup, file_teardown;
static pid_t running_pid; /* while tests run; a child that a test forks may exit */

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

void test_skip(const char *test, const char *reason)
{
    if (getenv("TESTS_MAY_SKIP") != NULL) fail_msg("TESTS_MAY_SKIP is set, but %s", reason);
    const char *path = getenv("TESTS_SKIPPED");
    FILE *list = path != NULL ? fopen(path, "ae") : NULL;
    if (list != NULL) {
        fprintf(list, "  %s %s: %s\n", program_invocation_short_name, test, reason);
        fclose(list);
    }
    _skip(__FILE__, __LINE__);
}

bool test_machine_has_ipv6(void)
{
    struct sockaddr_in6 at = { .sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT };
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    bool is_bound = bind(fd, (struct sockaddr *)&at, sizeof at) == 0;
    close(fd);
    return is_bound;
}

/* The name of a test also selects its variants, which are called "name (variant)". */
static bool matches(const char *pattern, const char *name)
{
    char stem[NAME_BYTES];
    snprintf(stem, sizeof stem, "%.*s", (int)strcspn(name, " "), name);
    return fnmatch(pattern, name, 0) == 0 || fnmatch(pattern, stem, 0) == 0;
}

static bool matches_any_test(const char *pattern)
{
    for (size_t i = 0; i < tests_n; i++)
        if (matches(pattern, tests[i].name)) return true;
    return false;
}

/* An exit with status 0 would hide the failures so far, and leave out the remaining tests. */
static void fail_early_exit(int status, void *arg)
{
    (void)arg;
    if (status != EXIT_SUCCESS || getpid() != running_pid) return;
    fflush(NULL);
    fprintf(stderr, "%s: a test called exit(0)\n", program_invocation_short_name);
    _exit(EXIT_FAILURE);
}

static bool is_selected(const char *name, int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        if (matches(argv[i], name)) return true;
    const char *pattern = getenv("SIM_TEST");
    return argc == 1 && (pattern == NULL || matches(pattern, name));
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
    for (int i = 1; i < argc; i++) {
        if (matches_any_test(argv[i])) continue;
        fprintf(stderr, "%s: no test matches '%s'; --list prints their names\n", program, argv[i]);
        return EXIT_FAILURE;
    }
    if (selected_n == 0) {
        fprintf(stderr, "%s: no test matches; --list prints their names\n", program);
        return EXIT_FAILURE;
    }
    running_pid = getpid();
    on_exit(fail_early_exit, NULL);
    int failed = _cmocka_run_group_tests(program, selected, selected_n, NULL, NULL);
    running_pid = 0;
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

__attribute__((weak)) int main(int argc, char **argv)
{
    return test_main(argc, argv);
}
