#include "controller/cli/commands/mirror/interrupt_notice.h"

#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "common/base/assert.h"

enum { SIGNALS = 3 };

static const int signals[SIGNALS] = { SIGINT, SIGTERM, SIGHUP };
static struct sigaction previous[SIGNALS];
static _Atomic(const char *) notice;
static atomic_int notice_fd;

/* SA_RESETHAND has restored the default action, so the signal that is raised ends the process. */
static void on_signal(int number)
{
    const char *text = notice;
    ssize_t ignored = text != NULL ? write(notice_fd, text, strlen(text)) : 0;
    (void)ignored;
    raise(number);
}

void interrupt_notice_set(struct cli *cli, const char *text)
{
    if (cli->opts->relay != NULL) return;
    const char *whole = arena_printf(&cli->arena, "\nInterrupted. %s\n", text);
    ASSERT(whole != NULL);
    notice_fd = fileno(cli->opts->err);
    if (atomic_exchange(&notice, whole) != NULL) return;
    struct sigaction action = { .sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND };
    for (size_t i = 0; i < SIGNALS; i++) {
        sigaction(signals[i], NULL, &previous[i]);
        if (previous[i].sa_handler != SIG_IGN) sigaction(signals[i], &action, NULL); /* nohup */
    }
}

void interrupt_notice_clear(void)
{
    if (atomic_exchange(&notice, NULL) == NULL) return;
    for (size_t i = 0; i < SIGNALS; i++) sigaction(signals[i], &previous[i], NULL);
}
