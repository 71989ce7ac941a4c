/* Notes a group's starts (broker/group/group_starts.h) at its first commit in a topic. A group that
 * assigns its own partitions has no subscription, and shows only by that commit what it reads.
 *
 * 1. With the commit, store which partitions exist already.
 * 2. When the commit is durable, ask the leaders of the topic's other partitions whether they are empty.
 * 3. Store those that are. The request responds only then, or a DeleteGroups behind it would miss them.
 *
 * A partition whose leader does not answer within a second gets no start. The operation lives in its
 * request's arena. */
#ifndef FLOTILLA_BROKER_HANDLERS_FIRST_COMMIT_H
#define FLOTILLA_BROKER_HANDLERS_FIRST_COMMIT_H

#include "broker/handlers/offset_commit.h"

/* Step 1. Returns NULL unless steps 2 and 3 are needed. */
struct first_commit *first_commit_note_topics(struct commit *c, struct desk *desk);
/* `done` may run inside this call. */
void first_commit_note_empty_partitions(struct first_commit *f, void (*done)(struct commit *c));

#endif
