/* Checks requests that change a queue's subscriptions (common/config/subscriptions.h), and those that
 * would turn either end of one, or an SNS topic, into something else. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_SUBSCRIPTIONS_H
#define FLOTILLA_CONTROLLER_API_TOPIC_SUBSCRIPTIONS_H

#include "controller/api/topic_settings.h"

/* Both change the settings of `queue`. *proposed is for the command, and null if nothing changes. */
struct admin_outcome topic_subscriptions_set(struct topic_settings *s,
                                             const struct topic_row *queue, struct slice list,
                                             struct slice *proposed);
struct admin_outcome topic_subscriptions_change(struct topic_settings *s,
                                                const struct topic_row *queue,
                                                enum topic_list_change change, struct slice items,
                                                struct slice *proposed);

/* Call them once all of the request's settings are in `s`. */
struct admin_outcome topic_subscriptions_check_new(const struct topic_settings *s,
                                                   struct slice name, int32_t partitions);
struct admin_outcome topic_subscriptions_check_altered(const struct topic_settings *s,
                                                       const struct topic_row *topic,
                                                       const struct topic_config *before);
struct admin_outcome topic_subscriptions_check_growth(struct admin_call *c,
                                                      const struct topic_row *topic);

#endif
