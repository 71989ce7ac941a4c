/* The amounts of free space that follow from the option low_disk. These functions are pure. */
#ifndef FLOTILLA_BROKER_PARTITION_LOW_DISK_H
#define FLOTILLA_BROKER_PARTITION_LOW_DISK_H

#include <stdint.h>

/* The free space at which a low disk accepts writes again. The margin above low_disk keeps the state
 * from flickering. It is a quarter of low_disk, but at most a quarter of the space that the broker may
 * fill, so that deleting records can always provide it. */
static inline uint64_t low_disk_resume_bytes(uint64_t low_bytes, uint64_t total_bytes)
{
    uint64_t usable_bytes = total_bytes > low_bytes ? total_bytes - low_bytes : 0;
    return low_bytes + (usable_bytes < low_bytes ? usable_bytes : low_bytes) / 4;
}

#endif
