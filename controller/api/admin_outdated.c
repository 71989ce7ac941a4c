/* The commands that replace or accept a node with an outdated data directory:
 *
 * 1. For a broker, wait briefly until it is known which partitions need its data.
 * 2. Offer the decision in the response to the node's next check. The node stores it and restarts.
 * 3. Wait until the node is back.
 * 4. A replaced node now has an empty directory, and goes on like one that has lost its disk.
 *
 * If the command fails after step 2, the offer is withdrawn. The node may have taken it already,
 * and the status then shows how far it has come.
 *
 * `broker replace` and `broker accept` are refused while another voter of one of the broker's
 * partitions is offline or behind, unless a majority has every committed entry
 * (controller/plan/dependence.h). Otherwise the copy and a lagging replica could outvote the
 * replica that has the records. A copy that is being accepted counts as an offline voter, so
 * concurrent commands take turns.
 *
 * A former sole voter that is accepted before newer copies outvotes them too. They cannot just
 * ignore it: it needs no vote, so the partition would have two leaders. While a leader's
 * configuration lacks an assigned voter, that voter's copy therefore counts as needed, and
 * `broker replace` refuses to erase it.
 *
 * A broker that started with an empty directory takes only steps 1 and 4. Its old directory may be
 * intact on a disk that is not mounted, so it is protected in the same way. */
#include "controller/api/admin_command.h"
#include "controller/api/status_outdated.h"
#include "controller/api/waits.h"
#include "proto/gen/hello.h"

enum { SETTLE_MS = 10000, POLL_MS = 100 };
/* Snapshots of one instant can seem this far apart. */
enum { SAME_TIME_MS = 2000 };

struct resolution {
    struct admin_command *command;
    struct process_id node;
    enum hello_decision decision;
    bool is_wiped;        /* it runs with an empty directory, and not with an outdated one */
    uint64_t draw_before; /* of the node's last run as a member */
    struct dependents dependents[DEPENDENCES];
    uint64_t settle_until_ms, until_ms;
    struct wait wait;
};

static const char *role_of(const struct resolution *r)
{
    return r->node.role == PROCESS_BROKER ? "Broker" : "Controller";
}

static struct outdated_node *find(struct controller *c, struct process_id node)
{
    outdated_nodes_prune(&c->outdated, NULL, env_now_ms(c->env));
    return outdated_nodes_find(&c->outdated, node, NULL);
}

static bool never(struct wait *w)
{
    return false;
}

/* A wait, unlike a timer, also ends with this controller's leadership. */
static void poll_again(struct resolution *r, void (*cb)(struct wait *w, enum status result))
{
    r->wait = (struct wait){ .is_over = never, .cb = cb };
    wait_start(r->command->controller, &r->wait, POLL_MS);
}

struct registration {
    struct uuid folder_id;
    uint64_t draw;
    bool is_held;
};

static struct registration registration_of(struct controller *c, struct process_id node)
{
    struct registration found = { 0 };
    struct broker_row row;
    struct arena arena;
    if (node.role == PROCESS_CONTROLLER) {
        const struct greeting *g = acquaintances_find(c->node.known, node);
        return (struct registration){ .draw = g != NULL ? g->draw : 0 };
    }
    arena_init(&arena, MIB(1));
    if (query_broker(metadata_group_store(c->metadata), &arena, node.node_id, &row) == STATUS_OK &&
        row.state != BROKER_REMOVED)
        found = (struct registration){ row.folder_id, row.draw, row.state == BROKER_HELD };
    arena_close(&arena);
    return found;
}

/* Empty if there are none. */
static const char *partitions_at_risk(const struct resolution *r)
{
    const struct dependents *needed = &r->dependents[DEPENDENCE_NEEDED];
    const struct dependents *unknown = &r->dependents[DEPENDENCE_UNKNOWN];
    if (needed->n == 0 || unknown->n == 0) return needed->n > 0 ? needed->names : unknown->names;
    const char *both = arena_printf(r->command->arena, "%s; %s", needed->names, unknown->names);
    return both != NULL ? both : needed->names;
}

static void report(struct resolution *r)
{
    struct admin_command *c = r->command;
    const char *at_risk = partitions_at_risk(r);
    bool accepts = r->decision == HELLO_DECISION_ACCEPT;
    const char *text = "The other nodes have every record that the current leaders have committed.";
    if (at_risk[0] != '\0')
        text = arena_printf(
            c->arena, "%s: %s.",
            accepts ? "These partitions may lose the records that were acknowledged "
                      "after the copy was made"
                    : "These partitions may be left without a quorum, or without any replica",
            at_risk);
    if (text != NULL && !c->q.is_dry_run)
        text = arena_printf(c->arena, "%s. %s", accepts ? "accepted" : "replaced", text);
    admin_command_done(c, text != NULL ? text : "");
}

/* ---- 3 and 4 ---- */

static void add_controller_again(struct admin_command *c)
{
    const struct env_address *at =
        link_address(mesh_link(c->controller->node.mesh,
                               (struct process_id){ c->q.node_id, PROCESS_CONTROLLER }));
    c->q.host = arena_slice(c->arena, slice_of_text(at->host));
    c->q.port = at->port;
    c->q.replaces = c->q.node_id;
    admin_controller_add(c);
}

static void await_return(struct wait *w, enum status result)
{
    struct resolution *r = CONTAINER_OF(w, struct resolution, wait);
    struct admin_command *c = r->command;
    struct registration now = registration_of(c->controller, r->node);
    bool leads = result != STATUS_NOT_LEADER;
    bool is_back = now.draw != r->draw_before && mesh_is_up(c->controller->node.mesh, r->node);
    if (leads && !is_back && env_now_ms(c->controller->env) < r->until_ms) {
        poll_again(r, await_return);
        return;
    }
    for (struct outdated_node *o = find(c->controller, r->node); o != NULL;
         o = outdated_nodes_find(&c->controller->outdated, r->node, o))
        o->decision = HELLO_DECISION_NONE;
    if (!leads || !is_back)
        admin_command_refuse(c, leads ? STATUS_TIMED_OUT : STATUS_LEADERSHIP_LOST,
                             "%s %d is not back yet. If it has received the decision, it still "
                             "carries it out. `flotilla cluster status` shows the next step.",
                             role_of(r), r->node.node_id);
    else if (r->node.role == PROCESS_CONTROLLER)
        add_controller_again(c);
    else if (r->decision == HELLO_DECISION_REPLACE && now.is_held)
        admin_broker_replace(c, partitions_at_risk(r));
    else
        report(r);
}

/* ---- 1 and 2 ---- */

/* OK, BUSY if waiting may help, or CONFLICT. */
static enum status check_broker(struct resolution *r, const struct outdated_node *node,
                                struct err *why)
{
    struct controller *c = r->command->controller;
    const struct dependents *needed = &r->dependents[DEPENDENCE_NEEDED];
    const struct dependents *unknown = &r->dependents[DEPENDENCE_UNKNOWN];
    int32_t id = r->node.node_id;
    const struct outdated_node *newer = outdated_dependents(c, id, r->dependents);
    if (r->decision == HELLO_DECISION_ACCEPT &&
        !uuid_equal(registration_of(c, r->node).folder_id, node->folder_id)) {
        err_set(
            why,
            "Broker %d was replaced or removed after this copy was made, so the copy's replicas have been given up. Restart it with its current directory, or erase the copy with `flotilla broker replace %d --force`.",
            id, id);
        return STATUS_CONFLICT;
    }
    if (r->command->q.is_forced) return STATUS_OK;
    if (unknown->n > 0) {
        err_set(
            why,
            "Other replicas of %s are offline or behind. Start their brokers first, or add --force if they are lost.",
            unknown->names);
        return STATUS_BUSY;
    }
    if (newer != NULL && r->decision == HELLO_DECISION_ACCEPT &&
        newer->ran_until_ms - SAME_TIME_MS > node->ran_until_ms) {
        err_set(
            why,
            "Broker %d has a newer copy of the same partitions, whose records would be lost. Run `flotilla broker accept %d` first, or add --force.",
            newer->process.node_id, newer->process.node_id);
        return STATUS_BUSY;
    }
    if (needed->n > 0 && r->decision == HELLO_DECISION_REPLACE) {
        err_set(
            why,
            "Its data is needed for %s. Keep it with `flotilla broker accept %d`, or erase it with --force.",
            needed->names, id);
        return STATUS_CONFLICT;
    }
    return STATUS_OK;
}

/* Returns as check_broker does. The metadata rejects a broker that no longer awaits replacement. */
static enum status check_wiped_broker(struct resolution *r, struct err *why)
{
    struct controller *c = r->command->controller;
    const struct dependents *needed = &r->dependents[DEPENDENCE_NEEDED];
    const struct dependents *unknown = &r->dependents[DEPENDENCE_UNKNOWN];
    if (!registration_of(c, r->node).is_held) return STATUS_OK;
    (void)outdated_dependents(c, r->node.node_id, r->dependents);
    if (r->command->q.is_forced || needed->n + unknown->n == 0) return STATUS_OK;
    if (needed->n > 0)
        err_set(why,
                "Its old data directory is needed for %s. Mount it and restart the broker, or add "
                "--force if it is permanently lost.",
                needed->names);
    else
        err_set(why,
                "Its old data directory may be needed for %s, whose other replicas are offline or "
                "behind. Start their brokers first, or add --force if it is permanently lost.",
                unknown->names);
    return needed->n > 0 ? STATUS_CONFLICT : STATUS_BUSY;
}

/* Returns as check_broker does. */
static enum status check(struct resolution *r, const struct outdated_node *node, struct err *why)
{
    struct controller *c = r->command->controller;
    int32_t id = r->node.node_id;
    if (node == NULL) {
        err_set(why, "%s %d is not running with an outdated data directory.", role_of(r), id);
        /* It may be starting, or about to report to a new leader. */
        return outdated_has_original(c, r->node) ? STATUS_CONFLICT : STATUS_BUSY;
    }
    if (outdated_has_original(c, r->node) ||
        outdated_nodes_find(&c->outdated, r->node, node) != NULL) {
        err_set(why,
                "%s %d runs more than once. Stop the clone that `flotilla cluster status` names.",
                role_of(r), id);
        return STATUS_BUSY; /* the link to a machine that has lost its power lingers */
    }
    if (node->decision != HELLO_DECISION_NONE) {
        err_set(why, "%s %d is already being replaced or accepted.", role_of(r), id);
        return STATUS_CONFLICT;
    }
    if (r->node.role == PROCESS_BROKER) return check_broker(r, node, why);
    if (mesh_link(c->node.mesh, r->node) != NULL) return STATUS_OK;
    err_set(
        why,
        "Controller %d is not a member of the quorum. Restart it with an empty data directory, and run `flotilla controller add`.",
        id);
    return STATUS_CONFLICT;
}

static void decide(struct wait *w, enum status result)
{
    struct resolution *r = CONTAINER_OF(w, struct resolution, wait);
    struct admin_command *c = r->command;
    struct err why;
    if (result == STATUS_NOT_LEADER) {
        admin_command_refuse(c, result, "this controller is no longer the leader");
        return;
    }
    if (c->request->caller == NULL) {
        admin_command_refuse(c, STATUS_CANCELED, "the command was interrupted");
        return;
    }
    struct outdated_node *node = find(c->controller, r->node);
    enum status s = r->is_wiped ? check_wiped_broker(r, &why) : check(r, node, &why);
    if (s == STATUS_BUSY && env_now_ms(c->controller->env) < r->settle_until_ms) {
        poll_again(r, decide);
    } else if (s != STATUS_OK) {
        admin_command_refuse(c, STATUS_CONFLICT, "%s Nothing was changed.", why.text);
    } else if (r->is_wiped) {
        admin_broker_replace(c, partitions_at_risk(r));
    } else if (c->q.is_dry_run) {
        report(r);
    } else {
        r->draw_before = registration_of(c->controller, r->node).draw;
        node->decision = (uint8_t)r->decision;
        poll_again(r, await_return);
    }
}

static bool runs_wiped(struct controller *c, struct process_id node)
{
    return find(c, node) == NULL ||
           (registration_of(c, node).is_held && outdated_has_original(c, node));
}

static void begin(struct admin_command *take_c, struct process_id node,
                  enum hello_decision decision)
{
    uint64_t now_ms = env_now_ms(take_c->controller->env);
    uint64_t timeout_ms = take_c->q.timeout_ms > 0 ? (uint64_t)take_c->q.timeout_ms : SETTLE_MS;
    struct resolution *r = arena_alloc(take_c->arena, sizeof *r);
    *r = (struct resolution){
        .command = take_c,
        .node = node,
        .decision = decision,
        .is_wiped = node.role == PROCESS_BROKER && decision == HELLO_DECISION_REPLACE &&
                    runs_wiped(take_c->controller, node),
        .settle_until_ms = now_ms + (timeout_ms / 2 < SETTLE_MS ? timeout_ms / 2 : SETTLE_MS),
        .until_ms = now_ms + timeout_ms,
    };
    decide(&r->wait, STATUS_OK);
}

void admin_broker_accept(struct admin_command *take_c)
{
    begin(take_c, (struct process_id){ take_c->q.broker_id, PROCESS_BROKER },
          HELLO_DECISION_ACCEPT);
}

void admin_broker_replace_any(struct admin_command *take_c)
{
    begin(take_c, (struct process_id){ take_c->q.broker_id, PROCESS_BROKER },
          HELLO_DECISION_REPLACE);
}

void admin_controller_replace(struct admin_command *take_c)
{
    begin(take_c, (struct process_id){ take_c->q.node_id, PROCESS_CONTROLLER },
          HELLO_DECISION_REPLACE);
}
