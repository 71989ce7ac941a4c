/* Checks requests that set the tags of an SQS queue (common/config/queue_tags.h), or another long
 * setting (common/config/long_setting.h). */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_TAGS_H
#define FLOTILLA_CONTROLLER_API_TOPIC_TAGS_H

#include "common/config/queue_tags.h"
#include "controller/api/admin.h"

/* SET. *tags is the topic's value or NULL, and becomes the new one. *proposed is for the command. */
struct admin_outcome topic_tags_set(struct admin_call *c, const struct topic_option *option,
                                    const char **tags, struct slice value, struct slice *proposed);
/* APPEND, which also replaces values, and SUBTRACT, which takes keys. */
struct admin_outcome topic_tags_change(struct admin_call *c, const char *tags,
                                       enum topic_list_change change, struct slice items,
                                       struct slice *proposed);

#endif
