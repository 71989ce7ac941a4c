/* Lets a command that is ended by SIGINT, SIGTERM or SIGHUP say what it leaves behind. The process
 * still dies of that signal, so a shell script stops as it would without the notice.
 *
 * There is one notice for the process, and only the command's thread changes it. */
#ifndef FLOTILLA_CLI_MIRROR_INTERRUPT_NOTICE_H
#define FLOTILLA_CLI_MIRROR_INTERRUPT_NOTICE_H

#include "controller/cli/client/cli.h"

/* Replaces the notice. It does nothing in the console, whose signals are the controller's. */
void interrupt_notice_set(struct cli *cli, const char *text);
/* Call it before the command returns, since the notice lives in cli->arena. */
void interrupt_notice_clear(void);

#endif
