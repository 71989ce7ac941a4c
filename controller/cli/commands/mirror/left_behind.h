/* Finds what a mirror leaves at its source without being told so by name. The dry run and the
 * verification both report it. */
#ifndef FLOTILLA_CLI_MIRROR_LEFT_BEHIND_H
#define FLOTILLA_CLI_MIRROR_LEFT_BEHIND_H

#include "controller/cli/commands/mirror/findings.h"
#include "controller/cli/commands/mirror/inventory.h"

/* Selected topics that the source's user may not describe. One that the brokers' disks hold gets a
 * finding of that `kind`. One that only an ACL names may not exist, and gets a warning. */
void left_behind_hidden_topics(struct remote *source, const struct mirror_selection *selection,
                               enum finding_kind kind, struct findings *out);

/* Staging topics that may deliver to a selected topic, and are neither selected nor excluded. */
void left_behind_staging_topics(struct remote *source, const struct mirror_selection *selection,
                                enum finding_kind kind, struct findings *out);

/* Groups that are not selected, although they have offsets on selected topics. They get a warning, or
 * `namesake_kind` if they are left out only by an --exclude that may be meant for a topic. */
void left_behind_groups(struct remote *source, const struct mirror_selection *selection,
                        const struct listed_groups *groups, enum finding_kind namesake_kind,
                        struct findings *out);

bool pattern_matches_a_topic(struct slice pattern, const struct remote *source);
bool pattern_matches_a_group(struct slice pattern, const struct listed_groups *groups);

#endif
