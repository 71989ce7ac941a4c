/* The value that is in force for a setting which a topic inherits. It can differ from the default,
 * and tools act on it: they stop a broker if the ISR is larger than min.insync.replicas. Pure.
 *
 * A topic's own settings are reported as they were set, because tools such as Terraform compare them
 * with their definitions. */
#ifndef FLOTILLA_CONFIG_TOPIC_EFFECTIVE_H
#define FLOTILLA_CONFIG_TOPIC_EFFECTIVE_H

#include "common/base/uuid.h"
#include "common/config/topic.h"

struct topic_traits {
    struct uuid topic_id;         /* zero for any ordinary topic */
    int32_t voters;               /* of its partition with the most; 0 if unknown */
    bool is_uploaded_with_target; /* a staging topic whose target is tiered */
};

/* Returns false if `inherited` is in force as it is. */
bool topic_effective_value(const struct topic_option *option, const char *inherited,
                           struct topic_traits topic, struct topic_value *out);

#endif
