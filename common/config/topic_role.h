/* Decides what a topic is: an ordinary topic, a queue, or an SNS, staging or internal topic. A broker
 * calls it whenever the topic's metadata changes, and other code reads only the result.
 *
 * Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_TOPIC_ROLE_H
#define FLOTILLA_CONFIG_TOPIC_ROLE_H

#include "common/base/uuid.h"
#include "common/config/topic.h"

/* Call it once, after all stored values are applied. It sets c->role, and corrects the settings that
 * the role overrules. From then on, has_queue_retention and queue_group say what is in force. */
void topic_role_resolve(struct topic_config *c, struct uuid topic_id, struct slice name,
                        bool is_internal);

#endif
