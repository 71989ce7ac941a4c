/* internal_topic -- the topics that brokers keep for themselves: how they are called, what they are
 * made with, and how a replica knows that it is of one.
 *
 * A replica starts from its folder alone, often before anybody has named its topic, and from its first
 * entry on the broker must read along. So the id says it: the first six bytes are the topic's, the rest
 * is chance, as in any other id. */
#ifndef FLOTILLA_CONFIG_INTERNAL_TOPIC_H
#define FLOTILLA_CONFIG_INTERNAL_TOPIC_H

#include "common/base/slice.h"
#include "common/base/uuid.h"

enum internal_topic {
    INTERNAL_TOPIC_NONE,
    INTERNAL_TOPIC_CONSUMER_OFFSETS,  /* what consumer groups have committed, and who is in them */
    INTERNAL_TOPIC_TRANSACTION_STATE, /* the state of each transactional id; feature level 2 */
};

#define CONSUMER_OFFSETS_TOPIC "__consumer_offsets"
#define TRANSACTION_STATE_TOPIC "__transaction_state"

const char *internal_topic_name(enum internal_topic topic);
enum internal_topic internal_topic_named(struct slice name);
enum internal_topic internal_topic_of(struct uuid topic_id);
/* An id for a new topic of that name: the given one, marked if the name is an internal topic's. */
struct uuid internal_topic_id(struct slice name, struct uuid id);

/* The i-th setting that it is made with, as Kafka makes it; false behind the last. */
bool internal_topic_setting(enum internal_topic topic, size_t i, const char **name,
                            const char **value);

#endif
