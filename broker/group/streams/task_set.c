#include "broker/group/streams/task_set.h"

#include <stdlib.h>

#include "common/base/array.h"

bool task_set_read(struct partition_set *set, const struct topology *t,
                   const struct streams_task_ids_array *ids)
{
    bool is_complete = true;
    partition_set_clear(set);
    for (uint32_t i = 0; i < ids->n; i++) {
        int32_t subtopology = topology_find_subtopology(t, ids->at[i].subtopology_id);
        for (uint32_t k = 0; k < ids->at[i].partitions.n; k++) {
            int32_t partition = ids->at[i].partitions.at[k];
            if (subtopology < 0 || partition < 0)
                is_complete = false;
            else
                partition_set_add(set, task_of((uint32_t)subtopology, partition));
        }
    }
    partition_set_sort(set);
    return is_complete;
}

bool task_set_write(const struct partition_set *set, const struct topology *t, struct arena *a,
                    struct streams_task_ids_array *out)
{
    if (!streams_task_ids_array_init(out, a, partition_set_topics(set))) return false;
    out->is_null = false;
    for (uint32_t i = 0, row = 0, n; i < set->n; i += n, row++) {
        struct streams_task_ids *ids = &out->at[row];
        n = partition_set_same_topic(set, i);
        ids->subtopology_id =
            arena_slice(a, t->subtopologies[task_subtopology(set->at[i])].declared->subtopology_id);
        ids->partitions = (struct int32_array){ .at = arena_array(a, n, sizeof(int32_t)), .n = n };
        if (ids->partitions.at == NULL || slice_is_null(ids->subtopology_id)) return false;
        for (uint32_t k = 0; k < n; k++) ids->partitions.at[k] = set->at[i + k].partition;
    }
    return true;
}

static int by_task(const void *x, const void *y)
{
    const struct task_offset *a = x, *b = y;
    if (a->subtopology != b->subtopology) return a->subtopology < b->subtopology ? -1 : 1;
    return (a->partition > b->partition) - (a->partition < b->partition);
}

void task_offsets_read(struct task_offsets *list, const struct topology *t,
                       const struct streams_task_offset_array *reported)
{
    task_offsets_clear(list);
    for (uint32_t i = 0; i < reported->n; i++) {
        const struct streams_task_offset *o = &reported->at[i];
        int32_t subtopology = topology_find_subtopology(t, o->subtopology_id);
        if (subtopology >= 0 && o->partition >= 0)
            ARRAY_APPEND(list,
                         (struct task_offset){ (uint32_t)subtopology, o->partition, o->offset });
    }
    if (list->n == 0) return;
    qsort(list->at, list->n, sizeof *list->at, by_task);
    size_t last = 0;
    for (size_t i = 1; i < list->n; i++)
        if (by_task(&list->at[last], &list->at[i]) != 0) list->at[++last] = list->at[i];
    list->n = last + 1;
}

bool task_offsets_write(const struct task_offsets *list, const struct topology *t, struct arena *a,
                        struct streams_task_offset_array *out)
{
    if (!streams_task_offset_array_init(out, a, (uint32_t)list->n)) return false;
    for (uint32_t i = 0; i < list->n; i++) {
        const struct task_offset *o = &list->at[i];
        out->at[i] =
            (struct streams_task_offset){ t->subtopologies[o->subtopology].declared->subtopology_id,
                                          o->partition, o->offset };
    }
    return true;
}

static struct task_offset *find(const struct task_offsets *list, struct topic_partition task)
{
    const struct task_offset key = { task_subtopology(task), task.partition, 0 };
    return list->n > 0 ? bsearch(&key, list->at, list->n, sizeof key, by_task) : NULL;
}

int64_t task_offsets_get(const struct task_offsets *list, struct topic_partition task)
{
    const struct task_offset *found = find(list, task);
    return found != NULL ? found->offset : TASK_OFFSET_UNKNOWN;
}

bool task_offsets_has(const struct task_offsets *list, struct topic_partition task)
{
    return find(list, task) != NULL;
}

void task_offsets_set(struct task_offsets *list, struct topic_partition task, int64_t offset)
{
    struct task_offset *found = find(list, task);
    if (found != NULL) {
        found->offset = offset;
        return;
    }
    ARRAY_APPEND(list, (struct task_offset){ task_subtopology(task), task.partition, offset });
    qsort(list->at, list->n, sizeof *list->at, by_task);
}

void task_offsets_clear(struct task_offsets *list)
{
    ARRAY_FREE(list);
}
