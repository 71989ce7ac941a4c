/* The rules for the settings of tiered topics. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_TIERING_H
#define FLOTILLA_CONTROLLER_API_TOPIC_TIERING_H

#include "controller/api/topic_settings.h"

/* Checks a new topic, a change of a topic, or a change of the cluster's defaults. `before` is what
 * was in force, and NULL for a new topic. `name` is null for the defaults. */
struct admin_outcome topic_tiering_check(const struct topic_settings *s,
                                         const struct topic_config *before, struct slice name);

#endif
