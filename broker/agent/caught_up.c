/* The metadata, not the disk, says which replicas count, because those of a lost disk and those of a
 * topic that was created during the restart are missing from their quorums too. */
#include "broker/agent/caught_up.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/agent/agent_impl.h"
#include "common/base/assert.h"
#include "common/health/problem_table.h"
#include "common/raft/catch_up.h"

struct tracked_replica {
    struct tracked_key {
        uint64_t raft_group, replica_id;
    } key;
    struct catch_up progress;
    bool has_caught_up;
    uint64_t last_poll; /* that found it in the metadata */
    UT_hash_handle hh;
};

struct survey {
    struct agent *agent;
    size_t replicas_n, missing_n;
    char first_missing[192];
};

static struct tracked_replica *track(struct caught_up *c, uint64_t raft_group, uint64_t replica_id)
{
    struct tracked_key key = { raft_group, replica_id };
    struct tracked_replica *t;
    HASH_FIND(hh, c->replicas, &key, sizeof key, t);
    if (t == NULL) {
        t = calloc(1, sizeof *t);
        ASSERT(t != NULL);
        t->key = key;
        HASH_ADD(hh, c->replicas, key, sizeof key, t);
    }
    t->last_poll = c->polls;
    return t;
}

static void forget_before(struct caught_up *c, uint64_t poll)
{
    struct tracked_replica *t, *next;
    HASH_ITER(hh, c->replicas, t, next)
    {
        if (t->last_poll >= poll) continue;
        HASH_DEL(c->replicas, t);
        free(t);
    }
}

void caught_up_close(struct caught_up *c)
{
    forget_before(c, UINT64_MAX);
}

static bool is_in_announced_isr(const struct cluster_partition *p, uint64_t replica_id)
{
    for (uint32_t i = 0; p->out_of_sync != NULL && i < p->out_of_sync->n; i++)
        if (p->out_of_sync->replica_ids[i] == replica_id) return false;
    return p->is_sync_known;
}

/* An even number of voters tolerates one failure less than it will with the stand-by. */
static bool needs_another_voter(const struct cluster_partition *p)
{
    uint32_t voters = 0;
    for (uint32_t i = 0; i < p->replicas_n; i++)
        voters += p->replicas[i].is_voter && !p->replicas[i].is_lost;
    return voters % 2 == 0;
}

/* The ISR alone is not enough: a new leader presumes its followers to be in sync, and an
 * announcement can be older than this process. */
static const char *obstacle_of(const struct agent *a, const struct cluster_partition *p,
                               const struct cluster_replica *assigned, struct catch_up *progress)
{
    if (assigned->is_lost) return "was lost and is not rebuilt yet";
    struct partition *hosted =
        catalog_replica(a->opts.catalog, p->raft_group, assigned->replica_id);
    const struct replica *r = hosted != NULL ? partition_replica(hosted) : NULL;
    const char *obstacle = catch_up_poll(progress, r);
    if (obstacle != NULL) return obstacle;
    if (!is_in_announced_isr(p, assigned->replica_id)) return "is not in the ISR";
    return catch_up_is_voter(r) || !needs_another_voter(p) ? NULL : "is not a voter yet";
}

static void survey_partition(struct survey *s, const char *topic, const struct cluster_partition *p)
{
    struct agent *a = s->agent;
    for (uint32_t i = 0; i < p->replicas_n; i++) {
        const struct cluster_replica *r = &p->replicas[i];
        if (r->broker != a->opts.config->node_id || (r->is_leaving && !r->is_voter)) continue;
        struct tracked_replica *t = track(&a->caught_up, p->raft_group, r->replica_id);
        const char *obstacle = t->has_caught_up ? NULL : obstacle_of(a, p, r, &t->progress);
        t->has_caught_up = obstacle == NULL;
        s->replicas_n++;
        if (obstacle != NULL && s->missing_n++ == 0)
            snprintf(s->first_missing, sizeof s->first_missing, "%.130s-%d %s", topic,
                     (int)p->partition, obstacle);
    }
}

static void survey_topic(void *arg, const struct cluster_topic *t)
{
    for (size_t i = 0; i < t->partitions_n; i++) survey_partition(arg, t->name, &t->partitions[i]);
}

/* The problems that a broker can see on itself, and that take it out of a quorum. */
struct own_problems {
    const struct agent *agent;
    bool has[PROBLEM_CODES];
};

static void find_stopped_replicas(void *arg, const struct cluster_topic *t)
{
    struct own_problems *own = arg;
    const struct agent_opts *opts = &own->agent->opts;
    for (size_t i = 0; i < t->partitions_n; i++) {
        const struct cluster_partition *p = &t->partitions[i];
        for (uint32_t j = 0; j < p->replicas_n; j++) {
            const struct cluster_replica *r = &p->replicas[j];
            if (r->broker != opts->config->node_id || !r->is_voter) continue;
            own->has[PROBLEM_REPLICA_DAMAGED] |= r->is_lost;
            struct partition *hosted = catalog_replica(opts->catalog, p->raft_group, r->replica_id);
            if (hosted == NULL || partition_replica(hosted) == NULL) continue;
            struct replica_facts facts;
            replica_facts(partition_replica(hosted), &facts);
            own->has[PROBLEM_REPLICA_DAMAGED] |= facts.state == REPLICA_FAULTY;
            own->has[PROBLEM_REPLICA_OFFLINE] |= facts.state == REPLICA_FULL;
        }
    }
}

static bool has_own_problem(const struct agent *a, char reason[256])
{
    struct own_problems own = { .agent = a };
    own.has[PROBLEM_BROKER_DISK_FULL] = catalog_disk_is_low(a->opts.catalog);
    /* Otherwise the survey finds and names them. */
    if (a->caught_up.is_reached) cluster_each_topic(a->opts.cluster, find_stopped_replicas, &own);
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        const struct problem_row *row = problem_row(code);
        if (!own.has[code] || !row->makes_unready) continue;
        snprintf(reason, 256, "%s: %s", row->code, row->meaning);
        return true;
    }
    return false;
}

bool caught_up_poll(struct agent *a, char reason[256])
{
    struct caught_up *c = &a->caught_up;
    if (!agent_is_ready(a, reason) || has_own_problem(a, reason)) {
        c->is_reached = false;
        caught_up_close(c);
        return false;
    }
    if (c->is_reached) return true;
    /* Without controllers the state is CLUSTER_CUT_OFF, and the metadata on disk decides. */
    if (cluster_freshness(a->opts.cluster) == CLUSTER_BEHIND) {
        snprintf(reason, 256, "fetching the current metadata");
        return false;
    }
    struct survey s = { .agent = a };
    c->polls++;
    cluster_each_topic(a->opts.cluster, survey_topic, &s);
    forget_before(c, c->polls);
    ASSERT(HASH_COUNT(c->replicas) <= s.replicas_n);
    c->is_reached = s.missing_n == 0;
    if (c->is_reached)
        caught_up_close(c);
    else
        snprintf(reason, 256, "%u of %u replicas have not caught up; %s", (unsigned)s.missing_n,
                 (unsigned)s.replicas_n, s.first_missing);
    return c->is_reached;
}
