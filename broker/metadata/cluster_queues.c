#include "broker/metadata/cluster_queues.h"

#include "common/base/queue_names.h"
#include "common/config/staging_topic.h"

const struct cluster_topic *cluster_queue_of_staging(const struct cluster *cluster,
                                                     const struct cluster_topic *staging)
{
    for (size_t i = 0; staging != NULL && i < staging->configs_n; i++) {
        if (strcmp(staging->configs[i].name, STAGING_DELIVER_TO) != 0) continue;
        const char *target = staging->configs[i].value;
        const struct cluster_topic *queue = cluster_topic_by_name(cluster, slice_of_text(target));
        if (queue != NULL && queue->config.queue_group[0] != '\0' &&
            strncmp(staging->name, target, strlen(target)) == 0 &&
            strcmp(staging->name + strlen(target), SQS_STAGING_SUFFIX) == 0)
            return queue;
    }
    return NULL;
}

bool cluster_gets_dead_letters(const struct cluster *cluster, struct slice topic)
{
    const struct cluster_topic *t = cluster_topic_by_name(cluster, topic);
    if (t != NULL && t->config.is_dead_letter_topic) return true;
    for (const struct cluster_group *g = NULL; (g = cluster_next_group(cluster, g)) != NULL;)
        if (slice_equal_text(topic, g->config.dead_letter_topic)) return true;
    return false;
}
