/* 1. Ping the leaders of all partitions at once. The client may have noticed a death first.
 * 2. Go through the partitions, and wait at each until its leader has been heard since the request
 *    arrived, or, if it has just lost its leader, until it has a new one.
 * 3. Resume the request.
 *
 * When a limit ends a wait, the response says what this broker knows. Step 2 never goes back, so
 * waiting requests take little CPU time from the elections. */
#include "broker/handlers/failover_hold.h"

#include "broker/handlers/topic_view.h"
#include "common/base/assert.h"
#include "common/rpc/mesh_probe.h"
#include "common/rpc/throttle.h"

enum { POLL_MS = 5 };

struct partition_range {
    struct uuid topic_id;
    size_t next, end;
};

struct failover_hold {
    struct request *request;
    const struct broker *broker;
    void (*resume)(void *arg);
    void *arg;
    struct mesh_probe probe;
    struct env_timer poll;
    size_t ranges_n, ranges_max;
    struct partition_range ranges[]; /* that are still to be checked */
};

/* A voter was lost a moment ago, and the others are a majority. */
static bool expects_election(const struct broker *b, const struct cluster_partition *p)
{
    size_t voters = 0, reachable = 0;
    bool has_recent_loss = false;
    for (size_t i = 0; i < p->replicas_n; i++) {
        const struct cluster_replica *r = &p->replicas[i];
        struct process_id peer = { r->broker, PROCESS_BROKER };
        if (!r->is_voter) continue;
        voters++;
        if (r->broker == b->config->node_id || mesh_is_up(b->node.mesh, peer))
            reachable += !r->is_lost;
        else if (mesh_was_up_within(b->node.mesh, peer, FAILOVER_HOLD_MS))
            has_recent_loss = true;
    }
    return has_recent_loss && reachable > voters / 2;
}

static bool awaits_partition(struct failover_hold *h, const struct cluster_topic *t, size_t index)
{
    const struct cluster_partition *p = &t->partitions[index];
    struct process_id leader = { partition_view_leader(h->broker, t, p), PROCESS_BROKER };
    if (leader.node_id < 0) return expects_election(h->broker, p);
    return mesh_probe_waits(h->broker->node.mesh, leader, &h->probe);
}

/* A leader is awaited for at most 100 ms from the ping, which concurrent requests share. A
 * partition without a leader is awaited only if a majority of its voters is connected, and for
 * at most 300 ms from the end of a voter's link. */
static bool must_wait(struct failover_hold *h)
{
    uint64_t held_ms = (env_now_us(h->broker->env) - h->probe.since_us) / 1000;
    if (held_ms >= FAILOVER_HOLD_MS) return false;
    for (; h->ranges_n > 0; h->ranges_n--) {
        struct partition_range *range = &h->ranges[h->ranges_n - 1];
        const struct cluster_topic *t = cluster_topic_by_id(h->broker->cluster, range->topic_id);
        for (; t != NULL && range->next < range->end && range->next < t->partitions_n;
             range->next++)
            if (awaits_partition(h, t, range->next)) return true;
    }
    return false;
}

static void stop_waiting(struct failover_hold *h)
{
    env_timer_stop(h->broker->env, &h->poll);
    list_remove(&h->probe.node);
    h->request->on_gone = NULL;
}

static void on_poll(struct env_timer *t)
{
    struct failover_hold *h = CONTAINER_OF(t, struct failover_hold, poll);
    if (must_wait(h)) {
        env_timer_start(h->broker->env, &h->poll, POLL_MS, on_poll);
        return;
    }
    stop_waiting(h);
    request_resume(h->request, h->resume, h->arg);
}

static void on_heard(struct mesh_probe *probe)
{
    on_poll(&CONTAINER_OF(probe, struct failover_hold, probe)->poll);
}

static void on_gone(struct request *r)
{
    stop_waiting(r->user);
    request_drop(r);
}

struct failover_hold *failover_hold_new(struct request *r, size_t ranges_max)
{
    struct failover_hold *h = arena_alloc(&r->arena, sizeof *h + ranges_max * sizeof *h->ranges);
    if (h == NULL) return NULL;
    *h = (struct failover_hold){ .request = r, .broker = broker_of(r), .ranges_max = ranges_max };
    h->probe = (struct mesh_probe){ .since_us = env_now_us(h->broker->env), .on_heard = on_heard };
    list_init(&h->probe.node);
    return h;
}

void failover_hold_add(struct failover_hold *h, const struct cluster_topic *t, size_t first,
                       size_t n)
{
    ASSERT(h->ranges_n < h->ranges_max && first + n <= t->partitions_n);
    bool waits = false;
    for (size_t i = first; i < first + n; i++) waits |= awaits_partition(h, t, i);
    if (waits) h->ranges[h->ranges_n++] = (struct partition_range){ t->topic_id, first, first + n };
}

bool failover_hold_delays(struct failover_hold *h, void (*resume)(void *arg), void *arg)
{
    if (!must_wait(h)) {
        stop_waiting(h);
        return false;
    }
    h->resume = resume;
    h->arg = arg;
    h->request->user = h;
    h->request->on_gone = on_gone;
    env_timer_start(h->broker->env, &h->poll, POLL_MS, on_poll);
    return true;
}
