/* Sets of tasks, and their offsets. A task is a struct topic_partition whose topic id holds the index
 * of its subtopology, so the sets and the ownership table of the consumer protocol apply to it. */
#ifndef FLOTILLA_BROKER_GROUP_STREAMS_TASK_SET_H
#define FLOTILLA_BROKER_GROUP_STREAMS_TASK_SET_H

#include "broker/group/core/partition_set.h"
#include "broker/group/streams/topology.h"
#include "proto/bytes.h"

static inline struct topic_partition task_of(uint32_t subtopology, int32_t partition)
{
    struct topic_partition task = { .partition = partition };
    bytes_put_u32(task.topic_id.bytes, subtopology);
    return task;
}

static inline uint32_t task_subtopology(struct topic_partition task)
{
    return bytes_get_u32(task.topic_id.bytes);
}

/* Replaces the set. Returns false if it left out an unknown subtopology or an impossible partition. */
bool task_set_read(struct partition_set *set, const struct topology *t,
                   const struct streams_task_ids_array *ids);
/* The result lives entirely in the arena. Returns false if that is full. */
bool task_set_write(const struct partition_set *set, const struct topology *t, struct arena *a,
                    struct streams_task_ids_array *out);

struct task_offset {
    uint32_t subtopology;
    int32_t partition;
    int64_t offset;
};
/* Ordered by task. All zeros is an empty list. */
struct task_offsets {
    struct task_offset *at;
    size_t n, capacity;
};
#define TASK_OFFSET_UNKNOWN INT64_MAX

/* Replaces the list. It leaves out unknown subtopologies, which an old state directory may have. */
void task_offsets_read(struct task_offsets *list, const struct topology *t,
                       const struct streams_task_offset_array *reported);
bool task_offsets_write(const struct task_offsets *list, const struct topology *t, struct arena *a,
                        struct streams_task_offset_array *out);
int64_t task_offsets_get(const struct task_offsets *list, struct topic_partition task);
bool task_offsets_has(const struct task_offsets *list, struct topic_partition task);
void task_offsets_set(struct task_offsets *list, struct topic_partition task, int64_t offset);
void task_offsets_clear(struct task_offsets *list);

#endif
