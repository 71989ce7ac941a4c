/* flotilla mirror resume --group: copies groups again that local clients have taken over. */
#ifndef FLOTILLA_CLI_MIRROR_RESUME_GROUPS_H
#define FLOTILLA_CLI_MIRROR_RESUME_GROUPS_H

struct cli;

/* Waits until the coordinators copy the groups, and returns the exit status. */
int resume_groups_run(struct cli *cli, const char *mirror);

#endif
