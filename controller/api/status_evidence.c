#include "controller/api/status_evidence.h"

#include <stdio.h>

#include "common/health/health.h"
#include "controller/api/status_findings.h"

#define NO_GAP ((struct evidence_gap){ .reason = NULL })

/* The leader observes these itself, and most of them are a node's silence. A code that is missing
 * here stays open for too long, but never ends too early. */
static bool needs_no_report(enum problem_code code)
{
    switch (code) {
    case PROBLEM_CONTROLLER_OFFLINE:
    case PROBLEM_CONTROLLER_DATA_LOST:
    case PROBLEM_CONTROLLER_NOT_IN_SYNC:
    case PROBLEM_CONTROLLER_NOT_MEMBER:
    case PROBLEM_CONTROLLER_OUTDATED:
    case PROBLEM_BROKER_OFFLINE:
    case PROBLEM_BROKER_IN_MAINTENANCE:
    case PROBLEM_BROKER_LEFT_IN_MAINTENANCE:
    case PROBLEM_BROKER_UNREPORTED:
    case PROBLEM_BROKER_DATA_LOST:
    case PROBLEM_BROKER_REJECTED:
    case PROBLEM_BROKER_OUTDATED:
    case PROBLEM_NODE_RESTARTING:
    case PROBLEM_NODE_DISPUTED:
    case PROBLEM_PARTITION_UNAVAILABLE:
    case PROBLEM_PARTITION_DEGRADED:
    case PROBLEM_PARTITION_CHANGING:
    case PROBLEM_PARTITION_SHARES_MACHINE:
    case PROBLEM_PARTITION_QUORUM_EXPOSED:
    case PROBLEM_TOPIC_NOT_ADOPTED:
    case PROBLEM_TOPIC_SCHEMA_MISSING: return true;
    default: return false;
    }
}

/* An object names a node as "2" if its kind is the role, and otherwise as "broker 2", "broker-2" or
 * "broker-2/kafka". */
static bool names_node(const struct evidence_subject *x, struct remedy_node node)
{
    char id[16];
    struct slice rest = x->object;
    snprintf(id, sizeof id, "%d", node.id);
    if (strcmp(problem_row(x->code)->object_kind, node.role) != 0 &&
        !(slice_take_prefix(&rest, node.role) &&
          (slice_take_prefix(&rest, " ") || slice_take_prefix(&rest, "-"))))
        return false;
    return slice_take_prefix(&rest, id) && (rest.n == 0 || rest.at[0] == '/');
}

static struct evidence_gap gap_of_node(const struct cluster_status_response *s,
                                       const struct evidence_subject *x)
{
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        if (!health_broker_serves(b) && !slice_equal_text(b->state, "removed") &&
            names_node(x, REMEDY_BROKER(b->node_id)))
            return (struct evidence_gap){ "the broker is not reporting", REMEDY_BROKER(b->node_id),
                                          .is_failure = !b->is_shutting_down };
    }
    for (uint32_t i = 0; i < s->controllers.n; i++) {
        struct remedy_node node = REMEDY_CONTROLLER(s->controllers.at[i].node_id);
        if (!s->controllers.at[i].is_connected && names_node(x, node))
            return (struct evidence_gap){ "the controller is not reporting", node,
                                          .is_failure = true };
    }
    return NO_GAP;
}

static struct evidence_gap gap_of_partition(struct controller *c, const struct wanted_partition *p,
                                            enum problem_code code)
{
    struct session_facts f;
    int32_t leader;
    uint32_t term;
    if (!sessions_leader(c->sessions, p->raft_group, &leader, &term) ||
        !sessions_find(c->sessions, leader, &f) || !f.is_alive)
        return (struct evidence_gap){ "a partition has no leader", .node = REMEDY_BROKER(-1) };
    if (problem_row(code)->is_finding && !f.has_all_findings)
        return (struct evidence_gap){ "a partition's leader has not judged it again",
                                      .node = REMEDY_NO_NODE };
    if (code != PROBLEM_REPLICA_DAMAGED && code != PROBLEM_REPLICA_OFFLINE) return NO_GAP;
    for (const struct wanted_replica *r = p->replicas; r < p->replicas + p->n; r++)
        if (r->fate == FATE_STAYS && !sessions_is_alive(c->sessions, r->broker))
            return (struct evidence_gap){ "a replica's broker is not reporting",
                                          .node = REMEDY_BROKER(r->broker) };
    return NO_GAP;
}

static struct evidence_gap gap_of_group(struct controller *c, struct slice group)
{
    if (status_has_coordinators(c, group)) return NO_GAP;
    return (struct evidence_gap){ "a group coordinator is not reporting",
                                  .node = REMEDY_BROKER(-1) };
}

/* A broker counts late deletions only in its memory, and needs two periods for the finding. */
static bool has_new_broker(const struct controller *c, const struct cluster_status_response *s)
{
    enum { COUNTING_MS = 15 * 60000 };
    for (uint32_t i = 0; i < s->brokers.n; i++)
        if (env_wall_ms(c->env) - s->brokers.at[i].registered_ms < COUNTING_MS) return true;
    return false;
}

static struct evidence_gap gap_of_topic(struct controller *c,
                                        const struct cluster_status_response *s,
                                        const struct evidence_subject *x)
{
    const struct wanted *w = reconciler_wanted(c->reconciler);
    bool exists = false;
    for (const struct wanted_partition *p = w->partitions; p < w->partitions + w->partitions_n;
         p++) {
        if (p->deleting || (x->topic.n > 0 && !slice_equal_text(x->topic, p->topic))) continue;
        struct evidence_gap gap = gap_of_partition(c, p, x->code);
        if (gap.reason != NULL) return gap;
        exists = true;
    }
    if (exists && x->code == FINDING_PARTITION_HOT && !status_knows_hot_partitions(c))
        return (struct evidence_gap){ "the controller leader is new", .node = REMEDY_NO_NODE };
    if (exists && x->code == FINDING_QUEUE_JOBS_REPEATED && has_new_broker(c, s))
        return (struct evidence_gap){ "a broker has just started", .node = REMEDY_NO_NODE };
    return exists && x->group.n > 0 ? gap_of_group(c, x->group) : NO_GAP;
}

struct evidence_gap status_evidence_gap(struct controller *c,
                                        const struct cluster_status_response *s,
                                        const struct evidence_subject *subject)
{
    const char *kind = problem_row(subject->code)->object_kind;
    if (needs_no_report(subject->code)) return NO_GAP;
    /* A coordinator itself carries the findings about partitions that it cannot measure. */
    if (strcmp(kind, "group") == 0) return gap_of_group(c, subject->group);
    if (strcmp(kind, "topic") == 0 || strcmp(kind, "partition") == 0)
        return gap_of_topic(c, s, subject);
    /* Users choose these names, which may look like those of nodes. */
    if (strcmp(kind, "client") == 0 || strcmp(kind, "mirror") == 0) return NO_GAP;
    return gap_of_node(s, subject);
}
