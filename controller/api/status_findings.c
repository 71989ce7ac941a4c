#include "controller/api/status_findings.h"

#include "common/activity/client_findings.h"
#include "common/config/internal_topic.h"
#include "common/rpc/request_activity.h"
#include "common/rpc/visibility.h"
#include "controller/api/hot_partitions.h"

static bool has_coordinator(const struct controller *c, const struct wanted_partition *p)
{
    for (size_t i = 0; i < p->n; i++) {
        struct session_facts f;
        if (!sessions_find(c->sessions, p->replicas[i].broker, &f) || !f.is_alive) continue;
        for (uint32_t j = 0; j < f.coordinated.n; j++)
            if (f.coordinated.at[j] == p->partition) return true;
    }
    return false;
}

bool status_has_all_coordinators(struct controller *c)
{
    const struct wanted *w = reconciler_wanted(c->reconciler);
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        if (strcmp(p->topic, CONSUMER_OFFSETS_TOPIC) == 0 && !has_coordinator(c, p)) return false;
    }
    return true;
}

/* The leader also refuses requests itself, such as a forwarded CreateTopics. Returns whether its
 * findings are complete. */
static bool merge_own(struct problems *ps, struct visibility viewer, struct controller *c)
{
    struct problems own = { .arena = ps->arena, .list = &(struct problem_array){ 0 } };
    uint64_t now_ms = env_now_ms(c->env);
    refusals_add_findings(service_refusals(c->node.service), now_ms, &own);
    bool knows_partitions =
        hot_partitions_add_findings(reconciler_wanted(c->reconciler), sessions_traffic(c->sessions),
                                    now_ms, &own);
    return !own.is_incomplete && visibility_merge_findings(viewer, own.list, ps) &&
           knows_partitions;
}

bool status_add_findings(struct controller *c, const struct request *caller, struct arena *a,
                         struct cluster_status_response *s)
{
    struct problems ps = { .arena = a, .list = &s->findings };
    struct int32_array *unknown = &s->brokers_without_findings;
    s->findings = (struct problem_array){ 0 };
    unknown->at = arena_array(a, s->brokers.n + 1, sizeof *unknown->at);
    if (unknown->at == NULL) return false;
    struct visibility viewer = visibility_of(caller);
    /* What these two lack may belong to any broker. */
    bool is_covered = merge_own(&ps, viewer, c);
    is_covered &= status_has_all_coordinators(c);
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        struct session_facts f;
        if (slice_equal_text(b->state, "removed")) continue;
        bool is_alive = sessions_find(c->sessions, b->node_id, &f) && f.is_alive;
        bool is_complete = is_alive && visibility_merge_findings(viewer, &f.findings, &ps);
        if (!is_covered || !is_complete || !f.has_all_findings)
            unknown->at[unknown->n++] = b->node_id;
    }
    return !ps.is_incomplete;
}
