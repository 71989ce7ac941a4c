/* The controller's rules for staging topics (common/config/staging_topic.h). Each function decides
 * on one admin request and changes nothing. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_STAGING_H
#define FLOTILLA_CONTROLLER_API_TOPIC_STAGING_H

#include "controller/api/topic_settings.h"

/* Finds the target of a new staging topic. The client must be allowed to write to it. */
struct admin_outcome topic_staging_find_target(struct admin_call *c, struct slice name,
                                               struct topic_row *out);
/* Checks a value of flotilla.check.topic likewise. That topic need not exist yet. */
struct admin_outcome topic_staging_check_topic(struct admin_call *c, struct slice name);
/* Checks the staging settings of any topic against its other settings and its stored ones. */
struct admin_outcome topic_staging_check_settings(const struct topic_settings *s);
/* Fine for any other topic. A staging topic may only catch up with its target. */
struct admin_outcome topic_staging_check_growth(struct admin_call *c, const struct topic_row *topic,
                                                int32_t count);

/* Whether these are the settings of a staging topic that is uploaded because its target is tiered. */
bool topic_staging_is_uploaded(const struct topic_settings *s);

#endif
