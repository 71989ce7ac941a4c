/* Commands about controllers, brokers, the cluster.
 *
 * controller add                                     and when it fails
 * 1 admin_controller_add  a link to the newcomer     -
 * 2 on_greeted            its folder is known        a folder of this cluster, of another: refused
 *                                                    nobody answers in time: said
 * 3 propose               a member to be; the quorum does the rest */
#include "controller/api/admin_command.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/security/access.h"
#include "controller/state/plaintext_peers.h"

static void on_greeted(struct candidate *x, const struct greeting *theirs);
static void on_end(struct candidate *x);
static void on_deadline(struct env_timer *t);

/* ---- controller add ---- */

enum { MEET_MS_MAX = 30000 };

static void part(struct admin_command *c)
{
    env_timer_stop(c->controller->env, &c->deadline);
    controller_part(c->controller, &c->candidate);
}

static void add(struct admin_command *c, const struct greeting *theirs)
{
    struct metadata_command m = { .kind = METADATA_COMMAND_ADD_CONTROLLER };
    metadata_command_add_controller_init(&m.add_controller);
    m.add_controller.node_id = c->q.node_id;
    m.add_controller.folder_id = theirs->folder_id;
    m.add_controller.feature_level_max = theirs->feature_level_max;
    m.add_controller.host = c->q.host;
    m.add_controller.port = c->q.port;
    m.add_controller.replaces_node_id = c->q.replaces;
    admin_command_propose(
        c, &m,
        arena_printf(c->arena,
                     "added as a standby. Once it has caught up, it becomes a voter%s. "
                     "`flotilla controller list` shows its progress.",
                     c->q.replaces >= 0 ? " in place of the old controller" : ""));
}

static bool is_member(struct admin_command *c, const struct greeting *theirs)
{
    struct controller_rows rows;
    if (query_controllers(metadata_group_store(c->controller->metadata), c->arena, &rows) !=
        STATUS_OK)
        return false;
    for (size_t i = 0; i < rows.n; i++)
        if (rows.at[i].node_id == c->q.node_id && !rows.at[i].leaving &&
            uuid_equal(rows.at[i].folder_id, theirs->folder_id))
            return true;
    return false;
}

/* A folder that was a member before may hold promises under an old id: only an empty one joins. One
 * that is a member now was added by this command already, whose answer was lost. */
static void meet(struct admin_command *c, const struct greeting *theirs)
{
    part(c);
    if (is_member(c, theirs)) {
        admin_command_done(c,
                           "it is already a member with this data directory. Nothing was changed.");
        return;
    }
    if (!uuid_is_zero(theirs->cluster_id)) {
        admin_command_refuse(
            c, STATUS_CONFLICT,
            "The data directory of controller %d already belongs to a cluster. Restart "
            "it with an empty data directory.",
            c->q.node_id);
        return;
    }
    add(c, theirs);
}

static void on_greeted(struct candidate *x, const struct greeting *theirs)
{
    meet(CONTAINER_OF(x, struct admin_command, candidate), theirs);
}

static void on_end(struct candidate *x)
{
    struct admin_command *c = CONTAINER_OF(x, struct admin_command, candidate);
    env_timer_stop(c->controller->env, &c->deadline);
    admin_command_refuse(c, STATUS_NOT_LEADER, "this controller is no longer the leader");
}

static void on_deadline(struct env_timer *t)
{
    struct admin_command *c = CONTAINER_OF(t, struct admin_command, deadline);
    char address[LIMIT_ADDRESS];
    const char *refusal = mesh_refusal(c->controller->node.mesh, c->candidate.process);
    part(c);
    admin_command_refuse(
        c, STATUS_UNREACHABLE, "Cannot connect to controller %d at %s: %s", c->q.node_id,
        host_port_of_slice(c->q.host, c->q.port, address),
        refusal != NULL ? refusal
                        : "check that it is running and that its `controllers` setting lists this "
                          "cluster's controllers");
}

/* A wiped controller that comes back under its node id is linked to already. */
static bool is_met(struct admin_command *c)
{
    struct node *node = &c->controller->node;
    const struct greeting *g = acquaintances_find(node->known, c->candidate.process);
    struct link *k = mesh_link(node->mesh, c->candidate.process);
    if (g == NULL || k == NULL || !mesh_is_up(node->mesh, c->candidate.process) ||
        link_address(k)->port != c->q.port ||
        strcmp(link_address(k)->host, c->candidate.at.host) != 0)
        return false;
    list_init(&c->candidate.node);
    meet(c, g);
    return true;
}

static bool would_expose_access_keys(struct controller *c, const char *host)
{
    struct store *store = metadata_group_store(c->metadata);
    return plaintext_peers_would_include(c->env, host) &&
           access_rows(store_access(store))->keys.n > 0;
}

void admin_controller_add(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    if (c->q.node_id < 0 || slice_is_null(c->q.host) || c->q.host.n == 0 || c->q.port == 0) {
        admin_command_refuse(c, STATUS_INVALID,
                             "A new controller needs a node id, a host and a port.");
        return;
    }
    c->candidate = (struct candidate){ .process = { c->q.node_id, PROCESS_CONTROLLER },
                                       .on_greeted = on_greeted,
                                       .on_end = on_end };
    c->candidate.at.port = c->q.port;
    if (!slice_to_text(c->q.host, c->candidate.at.host, sizeof c->candidate.at.host)) {
        admin_command_refuse(c, STATUS_INVALID, "The host name is too long.");
        return;
    }
    if (would_expose_access_keys(c->controller, c->candidate.at.host)) {
        admin_command_refuse(
            c, STATUS_INVALID,
            "Access keys would travel to the new controller unencrypted. Enable TLS between this cluster's nodes first.");
        return;
    }
    if (is_met(c)) return;
    uint64_t wait_ms = c->q.timeout_ms > 0 && c->q.timeout_ms < MEET_MS_MAX
                           ? (uint64_t)c->q.timeout_ms
                           : MEET_MS_MAX;
    controller_meet(c->controller, &c->candidate);
    env_timer_start(c->controller->env, &c->deadline, wait_ms, on_deadline);
}

void admin_controller_remove(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_REMOVE_CONTROLLER };
    metadata_command_remove_controller_init(&m.remove_controller);
    m.remove_controller.node_id = c->q.node_id;
    admin_command_propose(
        c, &m,
        arena_printf(c->arena,
                     "is being removed from the controller quorum. Stop it when `flotilla "
                     "controller list` no longer shows it."));
}

/* ---- brokers ---- */

void admin_broker_replace(struct admin_command *take_c, const char *at_risk)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_REPLACE_BROKER };
    metadata_command_replace_broker_init(&m.replace_broker);
    m.replace_broker.node_id = c->q.broker_id;
    const char *text = c->q.is_dry_run ? "The replicas in its old data directory are given up."
                                       : "its lost replicas are being re-created under new ids and "
                                         "copied from the other brokers";
    if (at_risk[0] != '\0')
        text = arena_printf(c->arena,
                            "%s old data directory is given up. These partitions may be left "
                            "without a quorum, or without any replica: %s.",
                            c->q.is_dry_run ? "Its" : "its", at_risk);
    admin_command_propose(c, &m, text);
}

void admin_broker_remove(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m = { .kind = METADATA_COMMAND_REMOVE_BROKER };
    metadata_command_remove_broker_init(&m.remove_broker);
    m.remove_broker.node_id = c->q.broker_id;
    admin_command_propose(
        c, &m,
        arena_printf(c->arena,
                     "removed. Its data directory cannot be used in this cluster again."));
}
