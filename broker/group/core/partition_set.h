/* partition_set -- partitions of topics, each once, in order of topic id and number: what a member of a
 * consumer group has, shall have, or is to let go of.
 * owner  whoever has the struct; zero is the empty set; partition_set_clear frees it */
#ifndef FLOTILLA_BROKER_GROUP_CORE_PARTITION_SET_H
#define FLOTILLA_BROKER_GROUP_CORE_PARTITION_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/uuid.h"

struct topic_partition {
    struct uuid topic_id;
    int32_t partition;
    int32_t since; /* of a member's: the epoch in which it got it; no part of what is compared */
};
enum { TOPIC_PARTITION_KEY_BYTES = offsetof(struct topic_partition, since) };
static inline struct topic_partition topic_partition_of(struct uuid topic_id, int32_t partition)
{
    return (struct topic_partition){ .topic_id = topic_id, .partition = partition };
}

struct partition_set {
    struct topic_partition *at;
    uint32_t n;
    /* private */
    uint32_t capacity;
};

void partition_set_clear(struct partition_set *s);
/* In any order; to be followed by partition_set_sort before anything is asked. */
void partition_set_add(struct partition_set *s, struct topic_partition p);
void partition_set_sort(struct partition_set *s);
/* As it stands there, or NULL. */
const struct topic_partition *partition_set_find(const struct partition_set *s,
                                                 struct topic_partition p);
/* The same for a series of ascending partitions, each in constant time if they are about as dense as
 * the set. `position` carries the progress from call to call, and may have any value. */
const struct topic_partition *partition_set_find_next(const struct partition_set *s,
                                                      struct topic_partition p, uint32_t *position);
bool partition_set_has(const struct partition_set *s, struct topic_partition p);
/* The position of the topic's first partition, or of where it would be. */
uint32_t partition_set_seek(const struct partition_set *s, struct uuid topic_id);
bool partition_set_equal(const struct partition_set *a, const struct partition_set *b);
/* `to` becomes what `from` was; `from` is empty. */
void partition_set_move(struct partition_set *to, struct partition_set *from);
/* How many from the i-th on are of its topic. */
uint32_t partition_set_same_topic(const struct partition_set *s, uint32_t i);
uint32_t partition_set_topics(const struct partition_set *s);

#endif
