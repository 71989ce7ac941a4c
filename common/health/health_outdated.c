/* The problems of nodes whose data directory is an outdated copy. */
#include "common/health/health.h"

bool health_is_outdated(const struct cluster_status_response *s, enum node_role role, int32_t id)
{
    for (uint32_t i = 0; i < s->outdated_nodes.n; i++) {
        const struct cluster_status_outdated_node *o = &s->outdated_nodes.at[i];
        if (o->role == role && o->node_id == id && !o->is_clone) return true;
    }
    return false;
}

static void add_broker(struct problems *ps, const struct cluster_status_outdated_node *o,
                       const char *id)
{
    if (!problems_add(
            ps, PROBLEM_BROKER_OUTDATED, id,
            "broker %s neither votes nor serves: its data directory at %s is an outdated copy", id,
            problems_copy(ps, o->address)))
        return;
    if (o->is_given_up && o->needed_by.n + o->undecided.n > 0) {
        remedy_act(ps, REMEDY_REPAIR, REMEDY_BROKER(o->node_id),
                   "this directory was given up, so restart the broker with its current one");
        remedy_run(ps, &(struct remedy_command){ "if that one is lost too, erase this one",
                                                 "broker replace", .operands = { id },
                                                 .options = { "--force" }, .is_lossy = true });
    } else if (o->newer_copy >= 0) {
        remedy_act(ps, REMEDY_REPAIR, REMEDY_BROKER(o->newer_copy),
                   "first follow the remedy for broker %d, whose copy is newer", o->newer_copy);
    } else if (o->undecided.n > 0) {
        remedy_act(ps, REMEDY_START, REMEDY_BROKER(-1),
                   "first start the other brokers of %s, and let them catch up",
                   problems_copy(ps, o->undecided));
        remedy_run(ps, &(struct remedy_command){
                           "only if they are permanently lost, continue from this copy",
                           "broker accept", .operands = { id }, .options = { "--force" },
                           .is_lossy = true });
    } else if (o->needed_by.n > 0) {
        remedy_act(ps, REMEDY_REPAIR, REMEDY_BROKER(o->node_id),
                   "if the current directory still exists, restart the broker with that one");
        remedy_run(ps, &(struct remedy_command){
                           problems_text(ps, "continue from this copy, which is needed for %s",
                                         problems_copy(ps, o->needed_by)),
                           "broker accept", .operands = { id }, .is_lossy = true });
    } else {
        remedy_run(
            ps,
            &(struct remedy_command){
                "erase it, and rebuild its replicas from the other brokers (if those were restored too, accept it instead)",
                "broker replace", .operands = { id } });
    }
}

static bool is_in_quorum(const struct cluster_status_response *s, int32_t node_id)
{
    for (uint32_t i = 0; i < s->controllers.n; i++)
        if (s->controllers.at[i].node_id == node_id) return true;
    return false;
}

static void add_controller(struct problems *ps, const struct cluster_status_response *s,
                           int32_t node_id, const char *id)
{
    if (!problems_add(ps, PROBLEM_CONTROLLER_OUTDATED, id,
                      "controller %s does not vote: its data directory is an outdated copy", id))
        return;
    if (!is_in_quorum(s, node_id))
        remedy_act(
            ps, REMEDY_REPAIR, REMEDY_CONTROLLER(node_id),
            "it is no longer a member, so stop it, or restart it with an empty data directory");
    else
        remedy_run(ps, &(struct remedy_command){ "erase it, and copy the metadata from the leader",
                                                 "controller replace", .operands = { id } });
}

static void add_clone(struct problems *ps, const struct cluster_status_outdated_node *o)
{
    const char *address = problems_copy(ps, o->address);
    if (problems_add(
            ps, PROBLEM_NODE_CLONED, address,
            "a second %s %d runs at %s from an outdated copy of its data directory, and is kept out",
            node_role_text(o->role), o->node_id, address))
        remedy_act(ps, REMEDY_STOP, REMEDY_NO_NODE, "stop the process at %s", address);
}

static void add_disputed(struct problems *ps, const struct cluster_status_disputed_node *d)
{
    struct remedy_node node = { node_role_text(d->role), d->node_id };
    const char *name = problems_text(ps, "%s %d", node.role, node.id);
    const char *witness = problems_copy(ps, d->witness);
    if (!problems_add(
            ps, PROBLEM_NODE_DISPUTED, name,
            "%s keeps running, but the node at %s has seen a later state of its data directory",
            name, witness))
        return;
    remedy_act(ps, REMEDY_RECONFIGURE, node,
               "if %s was just restored from a snapshot, restart it, and then follow this status",
               name);
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "to give up the later state, restart the node at %s with an empty data directory",
               witness);
}

static void add_lost_metadata(struct problems *ps, const struct cluster_status_response *s)
{
    int32_t broker = s->later_metadata_broker;
    if (!problems_add(ps, PROBLEM_METADATA_OUTDATED, "",
                      "the controllers run from an outdated copy: broker %d knows later metadata",
                      broker))
        return;
    remedy_act(ps, REMEDY_REPAIR, REMEDY_CONTROLLER(s->leader_id),
               "stop the controllers, and run flotilla-controller --recover%s on controller %d%s",
               s->controllers.n == 1 ? " --force" : "", s->leader_id,
               s->controllers.n == 1
                   ? ""
                   : ". Then start the others with empty data directories, and add them");
    remedy_act(ps, REMEDY_STOP, REMEDY_BROKER(broker),
               "only if broker %d comes from another copy of this cluster, stop it instead",
               broker);
}

void health_of_outdated(struct problems *ps, const struct cluster_status_response *s)
{
    if (s->later_metadata_broker >= 0) add_lost_metadata(ps, s);
    for (uint32_t i = 0; i < s->disputed_nodes.n; i++) {
        const struct cluster_status_disputed_node *d = &s->disputed_nodes.at[i];
        if (!health_is_outdated(s, d->role, d->node_id)) add_disputed(ps, d);
    }
    for (uint32_t i = 0; i < s->outdated_nodes.n; i++) {
        const struct cluster_status_outdated_node *o = &s->outdated_nodes.at[i];
        const char *id = problems_text(ps, "%d", o->node_id);
        if (o->is_clone)
            add_clone(ps, o);
        else if (o->role == NODE_ROLE_BROKER)
            add_broker(ps, o, id);
        else
            add_controller(ps, s, o->node_id, id);
    }
}
