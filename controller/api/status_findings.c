#include "controller/api/status_findings.h"

#include "common/activity/client_findings.h"
#include "common/base/java_hash.h"
#include "common/config/internal_topic.h"
#include "common/rpc/request_activity.h"
#include "common/rpc/visibility.h"
#include "common/security/acl.h"
#include "controller/api/hot_partitions.h"
#include "controller/api/silent_topics.h"
#include "controller/api/subscription_losses.h"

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

bool status_has_coordinators(struct controller *c, struct slice group)
{
    const struct wanted *w = reconciler_wanted(c->reconciler);
    int32_t n = 0;
    for (size_t i = 0; i < w->partitions_n; i++)
        n += strcmp(w->partitions[i].topic, CONSUMER_OFFSETS_TOPIC) == 0;
    if (n == 0) return true;
    /* A finding holds only the beginning of a longer id. */
    bool needs_all = slice_is_null(group) || group.n > ACL_NAME_BYTES_MAX;
    int32_t needed = java_hash_partition(group, n);
    for (const struct wanted_partition *p = w->partitions; p < w->partitions + w->partitions_n; p++)
        if ((needs_all || p->partition == needed) &&
            strcmp(p->topic, CONSUMER_OFFSETS_TOPIC) == 0 && !has_coordinator(c, p))
            return false;
    return true;
}

bool status_knows_hot_partitions(struct controller *c)
{
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct problems ps = { .arena = &a, .list = &(struct problem_array){ 0 } };
    bool knows =
        hot_partitions_add_findings(reconciler_wanted(c->reconciler), sessions_traffic(c->sessions),
                                    env_now_ms(c->env), &ps);
    arena_close(&a);
    return knows;
}

/* The leader also refuses requests itself, such as a forwarded CreateTopics. Returns whether its
 * findings are complete. */
static bool merge_own(struct problems *ps, struct visibility viewer, struct controller *c)
{
    struct problems own = { .arena = ps->arena, .list = &(struct problem_array){ 0 } };
    uint64_t now_ms = env_now_ms(c->env);
    refusals_add_findings(service_refusals(c->node.service), now_ms, &own);
    silent_topics_add_findings(metadata_group_store(c->metadata), reconciler_wanted(c->reconciler),
                               c->sessions, env_wall_ms(c->env), &own);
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
    is_covered &= status_has_coordinators(c, SLICE_NULL);
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        struct session_facts f;
        if (slice_equal_text(b->state, "removed")) continue;
        bool is_alive = sessions_find(c->sessions, b->node_id, &f) && f.is_alive;
        bool is_complete = is_alive && visibility_merge_findings(viewer, &f.findings, &ps);
        if (!is_covered || !is_complete || !f.has_all_findings)
            unknown->at[unknown->n++] = b->node_id;
    }
    struct problems noted = { .arena = a, .list = &(struct problem_array){ 0 } };
    if (!subscription_losses_report(c, s, &noted)) return false;
    (void)visibility_merge_findings(viewer, noted.list, &ps);
    return !ps.is_incomplete;
}
