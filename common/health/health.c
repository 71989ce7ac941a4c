#include "common/health/health.h"

#include "common/base/assert.h"

static void health_of_restore(struct problems *ps, const struct cluster_status_response *s)
{
    if (s->restore.n > 0 &&
        problems_add(ps, PROBLEM_RESTORE_RUNNING, "",
                     "the cluster is being restored from its bucket, and takes no writes: %s",
                     problems_copy(ps, s->restore)))
        remedy_wait(ps);
}

static void health_of_retention(struct problems *ps, const struct cluster_status_response *s)
{
    if (s->is_retention_paused &&
        problems_add(
            ps, PROBLEM_RETENTION_PAUSED, "",
            "retention and compaction delete nothing, because a forced recovery of the controllers may have revived older settings"))
        remedy_run(ps,
                   &(struct remedy_command){
                       .description =
                           "check the retention of the cluster and its topics, and then resume it",
                       .name = "cluster config",
                       .options = { "--unset", "retention.paused" },
                       .is_lossy = true });
}

static void health_of_upgrade(struct problems *ps, const struct cluster_status_response *s)
{
    enum { WEEK_MS = 7 * 86400000 };
    if (s->upgrade_pending_since_ms != 0 && s->wall_ms - s->upgrade_pending_since_ms >= WEEK_MS &&
        problems_add(
            ps, PROBLEM_UPGRADE_UNFINALIZED, "",
            "the cluster is still at feature level %d, more than a week after its upgrade began",
            s->feature_level))
        remedy_run(ps, &(struct remedy_command){
                           .description =
                               "once every node is upgraded, finalize, which ends the rollback",
                           .name = "cluster upgrade",
                           .options = { "--finalize" } });
}

static void health_of_notifications(struct problems *ps, const struct cluster_status_response *s)
{
    if (s->notify_failure.n > 0 &&
        problems_add(ps, PROBLEM_NOTIFICATIONS_FAILING, "", "controller %d: %s", s->leader_id,
                     problems_copy(ps, s->notify_failure)))
        remedy_act(ps, REMEDY_REPAIR, REMEDY_CONTROLLER(s->leader_id),
                   "correct notify.file or repair the receiver, and run flotilla notify test");
    for (uint32_t i = 0; i < s->controllers.n; i++) {
        const struct cluster_status_controller *c = &s->controllers.at[i];
        if (c->notify_failure.n > 0 && problems_add(ps, PROBLEM_NOTIFICATIONS_FAILING,
                                                    problems_text(ps, "controller %d", c->node_id),
                                                    "if controller %d leads, its %s", c->node_id,
                                                    problems_copy(ps, c->notify_failure)))
            remedy_act(
                ps, REMEDY_REPAIR, REMEDY_CONTROLLER(c->node_id),
                "give every controller the same valid notify.file, and run flotilla notify test");
    }
}

/* Causes come before their effects, so that the first problem of a severity is the one to fix. */
bool health_evaluate(struct cluster_status_response *s, enum health_page page, struct arena *a)
{
    struct problems ps = { .arena = a, .list = &s->problems, .feature_level = s->feature_level };
    s->problems = (struct problem_array){ 0 };
    if (page == HEALTH_FIRST_PAGE) {
        health_of_restore(&ps, s);
        health_of_outdated(&ps, s);
        health_of_certificates(&ps, s);
        health_of_crashes(&ps, s);
        health_of_controllers(&ps, s);
        health_of_membership(&ps, s);
        health_of_brokers(&ps, s);
        health_of_listeners(&ps, s);
        health_of_files(&ps, s);
        health_of_acls(&ps, s);
        health_of_topics(&ps, s);
        health_of_retention(&ps, s);
        health_of_upgrade(&ps, s);
        health_of_groups(&ps, s);
        health_of_queues(&ps, s);
        health_of_mirrors(&ps, s);
        health_of_bucket(&ps, s);
        health_of_notifications(&ps, s);
    }
    health_of_partitions(&ps, s);
    for (uint32_t i = 0; i < s->problems.n; i++) {
        ASSERT(s->problems.at[i].remedies.n > 0);
        ASSERT(!problem_row(problem_code_of(s->problems.at[i].code))->is_finding);
    }
    s->is_evaluated = !ps.is_incomplete;
    return s->is_evaluated;
}

void health_add_unavailable(struct problems *ps, const char *why)
{
    if (problems_add(ps, PROBLEM_CONTROLLERS_UNAVAILABLE, "", "%s", why))
        remedy_act(ps, REMEDY_START, REMEDY_CONTROLLER(-1),
                   "start the controllers, or repair the connection to them");
}
