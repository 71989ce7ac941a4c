/* Names a partition in a hash table of offsets. It has no padding. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_OFFSET_KEY_H
#define FLOTILLA_BROKER_GROUP_CORE_OFFSET_KEY_H

#include "common/base/uuid.h"

struct offset_key {
    struct uuid topic_id;
    int32_t partition;
};

#endif
