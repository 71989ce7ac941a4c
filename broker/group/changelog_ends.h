/* Asks the leaders of a warm-up task's changelogs where these end, for a member that does not know.
 *
 * If a call fails, the measurement is dropped, and a later heartbeat starts another. */
#ifndef FLOTILLA_BROKER_GROUP_CHANGELOG_ENDS_H
#define FLOTILLA_BROKER_GROUP_CHANGELOG_ENDS_H

#include "broker/group/consumer_group.h"

/* Starts the measurements that are due for this member of `g`. */
void changelog_ends_measure(struct coordinator *c, struct streams_group *g, struct slice group_id,
                            struct slice member_id);

#endif
