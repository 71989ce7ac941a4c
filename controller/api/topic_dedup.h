/* The controllers' rules for topics that deduplicate, and for FIFO queues. The functions only check
 * an admin request. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_DEDUP_H
#define FLOTILLA_CONTROLLER_API_TOPIC_DEDUP_H

#include "controller/api/topic_settings.h"

/* `before` is NULL for a new topic. */
struct admin_outcome topic_dedup_check_settings(const struct topic_settings *s,
                                                const struct topic_config *before);
/* Whether a topic with these settings and this name is limited to one partition. */
bool topic_dedup_is_fifo(const struct topic_settings *s, struct slice name);
struct admin_outcome topic_dedup_refuse_partitions(struct admin_call *c);
struct admin_outcome topic_dedup_check_growth(struct admin_call *c, const struct topic_row *topic);

#endif
