/* Puts the versions of the subjects TOPIC-key and TOPIC-value into the metadata of a topic that
 * validates schemas. Private to controller/state. */
#ifndef FLOTILLA_CONTROLLER_STATE_VALIDATED_TOPICS_H
#define FLOTILLA_CONTROLLER_STATE_VALIDATED_TOPICS_H

#include "controller/state/applying.h"
#include "proto/gen/cluster_image.h"

/* The topic has its name and its settings. NO_MEMORY: the arena is full. */
enum status validated_topic_add_schemas(struct store *s, struct arena *a,
                                        struct cluster_image_topic *topic);
/* The subject's versions have changed, so brokers must receive its topic again. */
void validated_topic_touch(struct applying *a, struct slice subject);

#endif
