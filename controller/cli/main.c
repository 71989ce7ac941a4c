#include <fcntl.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/cloud/cloud.h"
#include "common/env/env_uv.h"
#include "controller/cli/cli_main.h"

static void run(void *arg)
{
    env_uv_run(arg);
}

static void stop(void *arg)
{
    env_uv_stop(arg);
}

static size_t width_of(int fd)
{
    struct winsize size;
    return isatty(fd) && ioctl(fd, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : 0;
}

int main(int argc, char **argv)
{
    /* The next descriptor that is opened would take its place, and the records. */
    if (fcntl(STDOUT_FILENO, F_GETFD) < 0) {
        fputs("flotilla: standard output is closed; to discard it, redirect it to /dev/null\n",
              stderr);
        return CLI_USAGE;
    }
    struct env_uv *uv = env_uv_new(&(struct env_uv_opts){ .trace_level_min = TRACE_ERROR });
    struct cloud cloud = { .http = http_client_of_curl(env_uv_env(uv)) };
    env_uv_env(uv)->cloud = &cloud;
    int result = cli_main(&(struct cli_opts){ .env = env_uv_env(uv),
                                              .run = run,
                                              .stop = stop,
                                              .arg = uv,
                                              .out = stdout,
                                              .err = stderr,
                                              .in = STDIN_FILENO,
                                              .environment = environ,
                                              .out_width = width_of(STDOUT_FILENO),
                                              .err_width = width_of(STDERR_FILENO) },
                          argc, argv);
    credential_cache_free(cloud.msk);
    return env_uv_end(uv, result);
}
