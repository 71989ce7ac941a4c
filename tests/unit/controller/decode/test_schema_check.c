#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include "controller/decode/schema_check.h"
#include "tests/lib/c/test.h"

/* Asks a process that stands in for the helper, and that gets the signal during the request. */
static enum helper_result describe_until(int signal_number)
{
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    struct helper_process helper = { .pid = fork(), .fd = fds[0] };
    assert_true(helper.pid >= 0);
    if (helper.pid == 0) {
        char first;
        close(fds[0]);
        signal(signal_number, SIG_DFL);
        if (read(fds[1], &first, 1) == 1) raise(signal_number);
        _exit(1);
    }
    close(fds[1]);
    struct schema_bundle schema = { .text = slice_of_text("\"int\"") };
    struct schema_description description;
    struct err err;
    enum helper_result result = schema_check_describe(&helper, &schema, &description, &err);
    helper_process_close(&helper);
    return result;
}

TEST(schema_is_blamed_for_the_cpu_limit_but_not_for_a_killed_helper)
{
    assert_int_equal(describe_until(SIGPROF), HELPER_CALL_DIED);
    assert_int_equal(describe_until(SIGKILL), HELPER_CALL_UNAVAILABLE);
    assert_int_equal(describe_until(SIGTERM), HELPER_CALL_UNAVAILABLE);
}
