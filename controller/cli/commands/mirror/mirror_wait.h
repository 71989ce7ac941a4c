/* Waits for a mirror, and shows its progress on standard error. */
#ifndef FLOTILLA_CLI_MIRROR_WAIT_H
#define FLOTILLA_CLI_MIRROR_WAIT_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/mirror/progress.h"

/* Keeps a log from filling with progress lines. Start with all zeros. */
struct ticker {
    uint64_t shown_ms;
    bool has_shown;
};

/* On a terminal the line replaces the one before. Elsewhere one is printed every few seconds. */
void ticker_show(struct cli *cli, struct ticker *t, const char *line);
/* Shows the line and sleeps briefly. Returns CLI_DONE, or reports that a --timeout has passed. */
int ticker_pause(struct cli *cli, struct ticker *t, uint64_t begun_ms, const char *line);

enum mirror_goal {
    MIRROR_CAUGHT_UP,
    MIRROR_COMPLETE, /* caught up, and the source's rules and groups have been listed too */
    MIRROR_PROMOTED,
};

/* Returns CLI_DONE, or reports why the goal was not reached. It outlasts failures of the source and of
 * the controllers, and gives up only after a --timeout that the user has given. */
int mirror_wait(struct cli *cli, const char *name, enum mirror_goal goal,
                struct progress *progress);

#endif
