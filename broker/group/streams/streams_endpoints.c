/* The table for interactive queries: which endpoint has the state of which input partitions. */
#include <stdlib.h>

#include "broker/group/streams/streams_group_impl.h"

/* During a rebalance every member needs a new table with all tasks, in each of its heartbeats. Each task in
 * a table costs the group a microsecond, and the group may run up this much debt. */
enum { DEBT_MAX_MS = 1000 };

bool streams_endpoints_are_due(const struct streams_group *g, uint64_t now_ms)
{
    return g->endpoints_paid_us / 1000 <= now_ms + DEBT_MAX_MS;
}

static void charge(struct streams_group *g, struct streams_member *m, uint64_t now_ms)
{
    if (g->endpoints_paid_us < now_ms * 1000) g->endpoints_paid_us = now_ms * 1000;
    g->endpoints_paid_us++;
    for (enum task_role role = 0; role < ROLES; role++)
        g->endpoints_paid_us += streams_tasks(m, STAGE_ASSIGNED, role)->n;
}

/* Members only echo this number. Unlike a counter, a hash means the same to the next coordinator. */
int32_t streams_endpoints_epoch(const struct streams_group *g)
{
    uint64_t hash = g->endpoints_hash == 0 ? 0 : g->endpoints_hash + g->layout.hash;
    return (int32_t)(1 + hash % INT32_MAX);
}

/* An input can have fewer partitions than its subtopology has tasks. */
static bool add_topic(const struct topology_topic *topic, const struct topic_partition *tasks,
                      uint32_t tasks_n, struct arena *a,
                      struct streams_group_heartbeat_topic_partitions_array *out)
{
    uint32_t n = 0;
    while (n < tasks_n && tasks[n].partition < topic->partitions) n++;
    if (n == 0) return true;
    struct streams_group_heartbeat_topic_partitions *row = &out->at[out->n++];
    /* The copy makes the request's memory limit bound the size of the response. */
    row->topic = arena_slice(a, topic->name);
    row->partitions = (struct int32_array){ .at = arena_array(a, n, sizeof(int32_t)), .n = n };
    if (row->partitions.at == NULL || slice_is_null(row->topic)) return false;
    for (uint32_t i = 0; i < n; i++) row->partitions.at[i] = tasks[i].partition;
    return true;
}

static const struct topology_edges *inputs_of(const struct topology *t, struct topic_partition task)
{
    return &t->subtopologies[task_subtopology(task)].inputs;
}

static bool write_partitions(const struct topology *t, struct partition_set *tasks, struct arena *a,
                             struct streams_group_heartbeat_topic_partitions_array *out)
{
    uint32_t topics = 0;
    partition_set_sort(tasks);
    for (uint32_t i = 0; i < tasks->n; i += partition_set_same_topic(tasks, i))
        topics += inputs_of(t, tasks->at[i])->n;
    if (!streams_group_heartbeat_topic_partitions_array_init(out, a, topics)) return false;
    out->n = 0;
    for (uint32_t i = 0, n; i < tasks->n; i += n) {
        const struct topology_edges *inputs = inputs_of(t, tasks->at[i]);
        n = partition_set_same_topic(tasks, i);
        for (uint32_t k = 0; k < inputs->n; k++)
            if (!add_topic(inputs->at[k].topic, &tasks->at[i], n, a, out)) return false;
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
bool streams_endpoints_write(struct streams_group *g, uint64_t now_ms, struct arena *a,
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
    for (uint32_t i = 0; i < n; i++) charge(g, members[i], now_ms);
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
