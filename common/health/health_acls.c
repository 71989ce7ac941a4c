#include "common/health/health.h"

static bool checks_acls(const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->security.n; i++)
        if (s->security.at[i].authorization != 0) return true;
    return false;
}

void health_of_acls(struct problems *ps, const struct cluster_status_response *s)
{
    const struct cluster_status_group_rules *rules = s->group_rules;
    if (rules == NULL || rules->denials == 0 ||
        rules->state == CLUSTER_STATUS_GROUP_RULES_STATE_ARMED ||
        rules->state == CLUSTER_STATUS_GROUP_RULES_STATE_UNKNOWN || !checks_acls(s))
        return;
    if (!problems_add(ps, PROBLEM_GROUP_DENY_DISARMED, "",
                      "%u Deny ACL%s for groups cannot match every member: %s", rules->denials,
                      rules->denials == 1 ? "" : "s", problems_copy(ps, rules->reason)))
        return;
    struct remedy_node node = rules->node_id < 0                ? REMEDY_NO_NODE
                              : rules->role == NODE_ROLE_BROKER ? REMEDY_BROKER(rules->node_id)
                                                                : REMEDY_CONTROLLER(rules->node_id);
    remedy_act(ps, REMEDY_RECONFIGURE, node,
               "set the same oauth.groups_claim on every node that accepts tokens; or deny each "
               "member, and delete the ACLs that flotilla acl list marks");
}
