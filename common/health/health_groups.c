/* The problems of groups. */
#include "common/health/health.h"

void health_of_groups(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->failing_groups.n; i++) {
        const struct failing_group *g = &s->failing_groups.at[i];
        const char *id = problems_copy(ps, g->group_id);
        if (problems_add(ps, PROBLEM_STREAMS_GROUP_NOT_READY, id,
                         "streams group %s needs a repair: %s", id, problems_copy(ps, g->reason)))
            remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                       "correct that, and start the application again if it has stopped");
    }
}
