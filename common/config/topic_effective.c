#include "common/config/topic_effective.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"

static long long min_insync_replicas(long long wanted, int32_t voters)
{
    int32_t majority = (voters / 2) + 1;
    if (wanted < majority) return majority;
    return wanted < voters ? wanted : voters;
}

static bool ignores_tiering_default(struct uuid topic_id)
{
    return internal_topic_of(topic_id) != INTERNAL_TOPIC_NONE || is_staging_topic(topic_id);
}

bool topic_effective_value(const struct topic_option *option, const char *inherited,
                           struct topic_traits topic, struct topic_value *out)
{
    if (inherited == NULL) return false;
    if (strcmp(option->name, "min.insync.replicas") == 0 && topic.voters > 0)
        snprintf(out->text, sizeof out->text, "%lld",
                 min_insync_replicas(strtoll(inherited, NULL, 10), topic.voters));
    else if (strcmp(option->name, "remote.storage.enable") == 0 &&
             ignores_tiering_default(topic.topic_id))
        snprintf(out->text, sizeof out->text, "%s",
                 topic.is_uploaded_with_target ? "true" : "false");
    else
        return false;
    return strcmp(out->text, inherited) != 0;
}
