/* The table for interactive queries: which endpoint has the state of which input partitions. */
#include <stdlib.h>

#include "broker/group/streams/streams_group_impl.h"

/* Members only echo this number. Unlike a counter, a hash means the same to the next coordinator. */
int32_t streams_endpoints_epoch(const struct streams_group *g)
{
    uint64_t hash = g->endpoints_hash == 0 ? 0 : g->endpoints_hash + g->layout.hash;
    return (int32_t)(1 + hash % INT32_MAX);
}

/* An input can have fewer partitions than its subtopology has tasks. */
static bool add_topic(const struct topology_topic *topic, struct int32_array tasks, struct arena *a,
                      struct streams_group_heartbeat_topic_partitions_array *out)
{
    uint32_t n = 0;
    while (n < tasks.n && tasks.at[n] < topic->partitions) n++;
    if (n == 0) return true;
    struct streams_group_heartbeat_topic_partitions *row = &out->at[out->n++];
    row->topic = arena_slice(a, topic->name);
    /* The copy makes the request's memory limit bound the size of the response. */
    row->partitions = (struct int32_array){ .at = arena_array(a, n, sizeof(int32_t)), .n = n };
    if (row->partitions.at == NULL || slice_is_null(row->topic)) return false;
    memcpy(row->partitions.at, tasks.at, n * sizeof(int32_t));
    return true;
}

static const struct topology_edges *inputs_of(const struct topology *t,
                                              const struct streams_task_ids *ids)
{
    return &t->subtopologies[topology_find_subtopology(t, ids->subtopology_id)].inputs;
}

static bool write_partitions(const struct topology *t, struct partition_set *tasks, struct arena *a,
                             struct streams_group_heartbeat_topic_partitions_array *out)
{
    struct streams_task_ids_array ids;
    uint32_t topics = 0;
    partition_set_sort(tasks);
    if (!task_set_write(tasks, t, a, &ids)) return false;
    for (uint32_t i = 0; i < ids.n; i++) topics += inputs_of(t, &ids.at[i])->n;
    if (!streams_group_heartbeat_topic_partitions_array_init(out, a, topics)) return false;
    out->n = 0;
    for (uint32_t i = 0; i < ids.n; i++) {
        const struct topology_edges *inputs = inputs_of(t, &ids.at[i]);
        for (uint32_t k = 0; k < inputs->n; k++)
            if (!add_topic(inputs->at[k].topic, ids.at[i].partitions, a, out)) return false;
    }
    return true;
}

static bool write_endpoint(const struct topology *t, struct streams_member **members, uint32_t n,
                           struct arena *a, struct streams_group_heartbeat_endpoint *out)
{
    struct partition_set active = { 0 }, passive = { 0 };
    for (uint32_t i = 0; i < n; i++)
        for (enum task_role role = 0; role < ROLES; role++) {
            const struct partition_set *set = streams_tasks(members[i], STAGE_ASSIGNED, role);
            for (uint32_t k = 0; k < set->n; k++)
                partition_set_add(role == ROLE_ACTIVE ? &active : &passive, set->at[k]);
        }
    out->user_endpoint = (struct streams_endpoint){ arena_slice(a, members[0]->endpoint.host),
                                                    members[0]->endpoint.port };
    bool fits = !slice_is_null(out->user_endpoint.host) &&
                write_partitions(t, &active, a, &out->active_partitions) &&
                write_partitions(t, &passive, a, &out->standby_partitions);
    partition_set_clear(&active);
    partition_set_clear(&passive);
    return fits;
}

static int by_endpoint(const void *x, const void *y)
{
    const struct streams_member *a = *(struct streams_member *const *)x,
                                *b = *(struct streams_member *const *)y;
    int order = slice_compare(a->endpoint.host, b->endpoint.host);
    return order != 0 ? order : a->endpoint.port - b->endpoint.port;
}

/* The threads of a process share an endpoint, and so one row. */
bool streams_endpoints_write(struct streams_group *g, struct arena *a,
                             struct streams_group_heartbeat_endpoint_array *out)
{
    *out = (struct streams_group_heartbeat_endpoint_array){ .is_null = false };
    if (g->endpoints_hash == 0) return true;
    struct streams_member **members = arena_array(a, HASH_COUNT(g->base.by_id), sizeof *members);
    uint32_t n = 0;
    if (members == NULL) return false;
    LIST_FOR_EACH(node, &g->base.members)
    {
        if (streams_member_at(node)->metadata.user_endpoint != NULL)
            members[n++] = streams_member_at(node);
    }
    qsort((void *)members, n, sizeof *members, by_endpoint);
    if (!streams_group_heartbeat_endpoint_array_init(out, a, n)) return false;
    out->n = 0;
    for (uint32_t first = 0, end = 0; first < n; first = end) {
        while (end < n && by_endpoint((void *)&members[first], (void *)&members[end]) == 0) end++;
        if (!write_endpoint(g->topology, &members[first], end - first, a, &out->at[out->n++]))
            return false;
    }
    return true;
}
