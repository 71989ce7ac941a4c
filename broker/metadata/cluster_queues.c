#include "broker/metadata/cluster_queues.h"

#include "common/base/queue_names.h"

const struct cluster_topic *cluster_queue_of_staging(const struct cluster *cluster,
                                                     const struct cluster_topic *staging)
{
    const char *target = staging != NULL ? staging->staging_target : NULL;
    if (target == NULL || !queue_name_is(slice_of_text(staging->name), target, SQS_STAGING_SUFFIX))
        return NULL;
    const struct cluster_topic *queue = cluster_topic_by_name(cluster, slice_of_text(target));
    return queue != NULL && queue->config.queue_group[0] != '\0' ? queue : NULL;
}

bool cluster_gets_dead_letters(const struct cluster *cluster, struct slice topic)
{
    const struct cluster_topic *t = cluster_topic_by_name(cluster, topic);
    if (t != NULL && t->config.is_dead_letter_topic) return true;
    for (const struct cluster_group *g = NULL; (g = cluster_next_group(cluster, g)) != NULL;)
        if (slice_equal_text(topic, g->config.dead_letter_topic)) return true;
    return false;
}
