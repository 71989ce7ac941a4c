/* Finds the topics that a mirror's selection omits although a selected topic needs them: the dead-letter
 * topics of its share groups, its staging topics and their check topics, the other ends of its
 * subscriptions, and the internal topics of the
 * Streams applications that read it. A standby adds them to its selection. A migration only reports
 * them, because a promotion would also take them from the applications that stay at the source.
 * A topic that is excluded by name is left alone.
 *
 * Owned by struct mirror_watch and used only on the event loop. Free it after the client has closed. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_NEEDED_TOPICS_H
#define FLOTILLA_CONTROLLER_MIRROR_NEEDED_TOPICS_H

#include "controller/mirror/mirror_watch.h"

struct needed_topics *needed_topics_new(struct mirror_watch *w);
void needed_topics_free(struct needed_topics *c);
void needed_topics_step(struct needed_topics *c);
/* For a topic that is not selected. Adds an item, and returns true, if it is needed. */
bool needed_topics_list(const struct mirror_watch *w, const struct kafka_topic *source,
                        struct mirror_inventory *inv);

#endif
