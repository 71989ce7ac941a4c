#include "broker/group/group_topics.h"

static void collect(struct group_topics *topics)
{
    const struct modern_group *modern = consumer_group_modern(topics->group);
    topics->is_collected = topics->is_complete = true;
    if (modern != NULL)
        modern_group_add_topics(modern, &topics->names);
    else
        topics->is_complete =
            classic_group_add_topics(consumer_group_classic(topics->group), &topics->names);
}

bool group_topics_may_include(struct group_topics *topics, struct slice topic)
{
    const struct modern_group *modern = consumer_group_modern(topics->group);
    const struct streams_group *streams = consumer_group_streams(topics->group);
    if (streams != NULL) return streams_group_reads(streams, topic);
    if (!topics->is_collected) collect(topics);
    return !topics->is_complete || name_counts_get(&topics->names, topic) > 0 ||
           (modern != NULL && modern_group_patterns_may_match(modern, topic));
}

const struct name_counts *group_topics_named(struct group_topics *topics)
{
    if (consumer_group_streams(topics->group) != NULL) return &topics->names;
    if (!topics->is_collected) collect(topics);
    return topics->is_complete ? &topics->names : NULL;
}

void group_topics_close(struct group_topics *topics)
{
    name_counts_close(&topics->names);
}
