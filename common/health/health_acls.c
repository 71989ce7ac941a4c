#include "common/health/health.h"

#include "common/base/feature_level.h"

/* A rolling change opens a gap, and its restart loop waits for a healthy cluster. */
enum { GAP_TOLERATED_MS = 24 * 3600 * 1000 };

static struct remedy_node node_of(enum node_role role, int32_t node_id)
{
    if (node_id < 0) return REMEDY_NO_NODE;
    return role == NODE_ROLE_BROKER ? REMEDY_BROKER(node_id) : REMEDY_CONTROLLER(node_id);
}

static void add_gap(struct problems *ps, const struct cluster_status_response *s)
{
    const struct cluster_status_authorization_gap *gap = s->authorization_gap;
    bool has_lasted = gap->since_ms != 0 && gap->since_ms <= s->wall_ms - GAP_TOLERATED_MS;
    if (problems_add(ps,
                     has_lasted ? PROBLEM_AUTHORIZATION_UNENFORCED
                                : PROBLEM_AUTHORIZATION_INCOMPLETE,
                     "", "the ACLs can be evaded: %s", problems_copy(ps, gap->reason)))
        remedy_act(ps, REMEDY_RECONFIGURE, node_of(gap->role, gap->node_id), "%s",
                   problems_copy(ps, gap->advice));
}

static bool enforces_acls(const struct cluster_status_response *s)
{
    enum { MODE_ENFORCE = 2 };
    for (uint32_t i = 0; i < s->security.n; i++)
        if (s->security.at[i].authorization == MODE_ENFORCE) return true;
    return false;
}

static bool checks_acls(const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->security.n; i++)
        if (s->security.at[i].authorization != 0) return true;
    return false;
}

void health_of_acls(struct problems *ps, const struct cluster_status_response *s)
{
    const struct cluster_status_group_rules *rules = s->group_rules;
    if (s->authorization_gap != NULL) add_gap(ps, s);
    if (s->differing_options.n > 0 &&
        problems_add(ps, PROBLEM_SECURITY_OPTIONS_DIFFER, "", "%s; %s",
                     problems_copy(ps, s->differing_options),
                     s->feature_level >= FEATURE_LEVEL_8
                         ? "only what the majority states is in force"
                         : "each node follows its own file until the upgrade is finalized"))
        remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_NO_NODE, "make that the same on all nodes");
    if (s->super_user_deny.n > 0 && checks_acls(s) &&
        problems_add(ps, PROBLEM_DENY_NAMES_SUPER_USER, "", "%s",
                     problems_copy(ps, s->super_user_deny)))
        remedy_run(ps, &(struct remedy_command){ .description = "find the user's Denies",
                                                 .name = "acl list" });
    if (s->dead_deny.n > 0 && checks_acls(s) &&
        problems_add(ps, PROBLEM_DENY_NEVER_MATCHES, "", "%s", problems_copy(ps, s->dead_deny)))
        remedy_run(ps, &(struct remedy_command){
                           .description =
                               "find the Denies to replace, at the source if a mirror copies them",
                           .name = "acl list" });
    if (s->stopped_path.n > 0 && enforces_acls(s) &&
        problems_add(ps, PROBLEM_DENY_STOPS_STAGING, "", "%s", problems_copy(ps, s->stopped_path)))
        remedy_run(
            ps,
            &(struct remedy_command){
                .description =
                    "list the stopped paths; a user without the Deny takes one over by repeating its setting",
                .name = "acl paths" });
    if (rules == NULL || rules->denials == 0 ||
        rules->state == CLUSTER_STATUS_GROUP_RULES_STATE_ARMED ||
        rules->state == CLUSTER_STATUS_GROUP_RULES_STATE_UNKNOWN || !checks_acls(s))
        return;
    if (!problems_add(ps, PROBLEM_GROUP_DENY_DISARMED, "",
                      "%u Deny ACL%s for groups cannot match every member: %s", rules->denials,
                      rules->denials == 1 ? "" : "s", problems_copy(ps, rules->reason)))
        return;
    remedy_act(ps, REMEDY_RECONFIGURE, node_of(rules->role, rules->node_id),
               "set the same oauth.groups_claim on every node that accepts tokens; or deny each "
               "member, and delete the ACLs that flotilla acl list marks");
}
