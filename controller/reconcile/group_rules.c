/* Decides whether a Deny for a group of users is armed, which means that it can match.
 *
 * A mirror copies a Deny for a group even while it is disarmed. Otherwise one restart without
 * the option would delete it, and leave the Allows. */
#include "controller/reconcile/group_rules.h"

#include "common/base/crc32c.h"

struct census {
    const struct node *node;
    bool has_reader, has_unknown;
    struct process_id
        ignoring;       /* a node that accepts tokens without groups; the id -1 if none does */
    uint32_t claim_crc; /* of the first node that reads groups */
};

static void count(struct census *c, struct process_id process, const struct security_status *status)
{
    if (status->token_use == TOKEN_USE_WITH_GROUPS && !c->has_reader) {
        c->has_reader = true;
        c->claim_crc = status->groups_claim_crc;
    }
    if (status->token_use == TOKEN_USE_WITHOUT_GROUPS && c->ignoring.node_id < 0)
        c->ignoring = process;
}

/* A node that this process has never reached is judged when it returns. */
static void count_peer(void *arg, struct process_id process, struct link *k)
{
    struct census *c = arg;
    const struct greeting *g = acquaintances_find(c->node->known, process);
    c->has_unknown |= g == NULL;
    if (g != NULL) count(c, process, &g->security);
}

static struct census take_census(struct node *node)
{
    struct census c = { .node = node, .ignoring.node_id = -1 };
    count(&c, node->identity.process, &node->identity.security);
    mesh_each(node->mesh, count_peer, &c);
    return c;
}

static const char *role_of(struct process_id process)
{
    return process.role == PROCESS_BROKER ? "broker" : "controller";
}

struct cluster_status_group_rules group_rules_judge(struct node *node, struct err *why)
{
    struct census c = take_census(node);
    struct cluster_status_group_rules rules = { .state = CLUSTER_STATUS_GROUP_RULES_STATE_INERT,
                                                .role = NODE_ROLE_BROKER,
                                                .node_id = -1 };
    if (c.ignoring.node_id >= 0) {
        if (c.has_reader) rules.state = CLUSTER_STATUS_GROUP_RULES_STATE_PARTIAL;
        rules.role = (enum node_role)c.ignoring.role;
        rules.node_id = c.ignoring.node_id;
        err_set(why, "%s %d accepts OAuth tokens without oauth.groups_claim", role_of(c.ignoring),
                c.ignoring.node_id);
    } else if (c.has_reader) {
        rules.state = CLUSTER_STATUS_GROUP_RULES_STATE_ARMED;
        *why = (struct err){ "" };
    } else {
        if (c.has_unknown) rules.state = CLUSTER_STATUS_GROUP_RULES_STATE_UNKNOWN;
        err_set(why, "no %snode takes groups from OAuth tokens; see oauth.groups_claim",
                c.has_unknown ? "reachable " : "");
    }
    rules.reason = slice_of_text(why->text);
    return rules;
}

bool group_rules_read_claim(struct node *node, const char *claim, struct err *why)
{
    if (group_rules_judge(node, why).state != CLUSTER_STATUS_GROUP_RULES_STATE_ARMED) return false;
    err_set(why, "oauth.groups_claim has another value here");
    return take_census(node).claim_crc == crc32c(0, claim, strlen(claim));
}
