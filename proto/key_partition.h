/* Chooses the partition of a key as the Java producer does. Pure. */
#ifndef FLOTILLA_PROTO_KEY_PARTITION_H
#define FLOTILLA_PROTO_KEY_PARTITION_H

#include "common/base/slice.h"

uint32_t murmur2(struct slice bytes);
/* partitions > 0 */
int32_t partition_of_key(struct slice key, uint32_t partitions);

#endif
