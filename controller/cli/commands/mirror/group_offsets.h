/* Reads the offsets of many groups in a few round trips. */
#ifndef FLOTILLA_CLI_MIRROR_GROUP_OFFSETS_H
#define FLOTILLA_CLI_MIRROR_GROUP_OFFSETS_H

#include "controller/cli/commands/mirror/inventory.h"

/* Returns an array with one element for each group. That is an object that maps "TOPIC/PARTITION" to
 * the committed offset, or a string that says why they cannot be read. A group whose coordinator is
 * negative does not exist, and has no offsets. */
json_t *group_offsets_read(struct remote *r, const struct listed_group *groups, size_t n);

/* Ignores a negative offset and an invalid name. */
void group_offsets_set(json_t *offsets, struct slice topic, int32_t partition, int64_t offset);

static inline struct slice group_offsets_topic(const char *key)
{
    return slice_of(key, strcspn(key, "/"));
}

#endif
