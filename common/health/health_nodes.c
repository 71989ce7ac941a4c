/* The problems of controllers and brokers. A node has none only in a state that is known to be good. */
#include <stdlib.h>

#include "common/base/host_port.h"
#include "common/base/limits.h"
#include "common/base/order.h"
#include "common/base/slow_reason.h"
#include "common/base/time_text.h"
#include "common/health/health.h"

#define LAPSED "the certificate that it last used has expired"

static void add_wiped_controller(struct problems *ps, const struct cluster_status_controller *c,
                                 const char *id)
{
    char address[LIMIT_ADDRESS];
    if (!problems_add(ps, PROBLEM_CONTROLLER_DATA_LOST, id,
                      "controller %s: its data directory is new", id))
        return;
    const char *member =
        problems_text(ps, "%s@%s", id, host_port_of_slice(c->host, c->port, address));
    remedy_act(ps, REMEDY_REPAIR, REMEDY_CONTROLLER(c->node_id),
               "mount the old directory, and restart it");
    remedy_run(ps,
               &(struct remedy_command){ "add it again", "controller add", .operands = { member },
                                         .options = { "--replaces", id } });
}

static void check_controller(struct problems *ps, const struct cluster_status_response *s,
                             const struct cluster_status_controller *c)
{
    const char *id = problems_text(ps, "%d", c->node_id), *why = problems_copy(ps, c->problem);
    if (c->has_new_directory) {
        add_wiped_controller(ps, c, id);
    } else if (!c->is_connected) {
        if (health_has_lapsed_certificate(s, NODE_ROLE_CONTROLLER, c->node_id)) why = LAPSED;
        if (problems_add(ps, PROBLEM_CONTROLLER_OFFLINE, id,
                         "controller %s: it is not connected%s%s", id, why[0] != '\0' ? ": " : "",
                         why))
            remedy_act(ps, REMEDY_START, REMEDY_CONTROLLER(c->node_id),
                       "start controller %s, or repair the connection to it", id);
    } else if (why[0] != '\0' || c->role != GROUP_ROLE_VOTER) {
        if (!problems_add(ps, PROBLEM_CONTROLLER_NOT_IN_SYNC, id, "controller %s: %s", id,
                          why[0] != '\0' ? why : "it is not a voter yet"))
            return;
        remedy_wait(ps);
        remedy_act(ps, REMEDY_REPAIR, REMEDY_CONTROLLER(c->node_id),
                   "if this lasts, repair what its log names");
    }
}

/* `member` is ID@HOST:PORT. */
static void add_missing_controller(struct problems *ps, const char *member, uint32_t quorum_size)
{
    if (!problems_add(ps, PROBLEM_CONTROLLER_NOT_MEMBER,
                      problems_text(ps, "%ld", strtol(member, NULL, 10)),
                      "controller %s is configured, but is not a member of the quorum of %u",
                      member, quorum_size))
        return;
    remedy_run(ps, &(struct remedy_command){ "once it runs with an empty data directory, add it",
                                             "controller add", .operands = { member },
                                             .options = { "--wait" } });
    remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_CONTROLLER(-1), "remove it from `controllers`");
}

void health_of_controllers(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->controllers.n; i++)
        if (!health_is_outdated(s, NODE_ROLE_CONTROLLER, s->controllers.at[i].node_id))
            check_controller(ps, s, &s->controllers.at[i]);
}

void health_of_membership(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->missing_controllers.n; i++)
        add_missing_controller(ps, problems_copy(ps, s->missing_controllers.at[i]),
                               s->controllers.n);
}

bool health_broker_serves(const struct cluster_status_broker *b)
{
    return !b->is_shutting_down &&
           (slice_equal_text(b->state, "active") || slice_equal_text(b->state, "disk full"));
}

static void add_wiped_broker(struct problems *ps, const struct cluster_status_broker *b,
                             const char *id)
{
    if (!problems_add(ps, PROBLEM_BROKER_DATA_LOST, id,
                      "broker %s is awaiting replacement: it started with a new data directory",
                      id))
        return;
    remedy_act(ps, REMEDY_REPAIR, REMEDY_BROKER(b->node_id),
               "mount the old directory, and restart it");
    remedy_run(ps, &(struct remedy_command){
                       b->is_spare ? "rebuild its replicas from the other brokers"
                                   : "give the old directory up, although a partition may need it",
                       "broker replace", .operands = { id },
                       .options = { b->is_spare ? NULL : "--force" }, .is_lossy = !b->is_spare });
}

static void check_cleanup(struct problems *ps, const struct cluster_status_broker *b,
                          const char *id)
{
    const char *why = problems_copy(ps, b->cleanup_failure);
    if (why[0] != '\0' && problems_add(ps, PROBLEM_BROKER_CLEANUP_FAILING, id,
                                       "broker %s cannot remove deleted records: %s", id, why))
        remedy_act(ps, b->is_cleanup_out_of_space ? REMEDY_FREE_SPACE : REMEDY_REPAIR,
                   REMEDY_BROKER(b->node_id),
                   "fix that cause on broker %s, which retries within ten minutes", id);
}

/* A small broker on a large shared disk, such as a laptop's, is in no danger at 85%. */
static void check_disk(struct problems *ps, const struct cluster_status_broker *b, const char *id)
{
    double total = (double)b->disk_total_bytes;
    double percent = total > 0 ? 100 * (total - (double)b->disk_free_bytes) / total : 0;
    bool is_filling = percent >= 85 && (b->disk_free_bytes < UINT64_C(10) << 30 ||
                                        b->disk_free_bytes < b->size_bytes);
    if (slice_equal_text(b->state, "disk full")
            ? problems_add(ps, PROBLEM_BROKER_DISK_FULL, id,
                           "broker %s is not active: its disk is full", id)
            : is_filling && problems_add(ps, PROBLEM_BROKER_DISK_FILLING, id,
                                         "broker %s: its disk is %d%% full", id, (int)percent))
        remedy_act(ps, REMEDY_FREE_SPACE, REMEDY_BROKER(b->node_id),
                   "grow its volume, or shorten a retention; see flotilla cluster disk");
}

static void check_serving_broker(struct problems *ps, const struct cluster_status_broker *b,
                                 const char *id)
{
    if (b->is_heartbeat_overdue &&
        problems_add(ps, PROBLEM_BROKER_UNREPORTED, id, "broker %s has not reported for %.1f s", id,
                     (double)b->heard_ms_ago / 1000))
        remedy_wait(ps);
    check_disk(ps, b, id);
    check_cleanup(ps, b, id);
    if (b->slow_reason != SLOW_NONE &&
        problems_add(ps, PROBLEM_BROKER_SLOW, id, "broker %s is much slower than its peers: %s", id,
                     slow_reason_text(b->slow_reason)))
        remedy_act(ps, REMEDY_REPAIR, REMEDY_BROKER(b->node_id),
                   "repair its machine; other brokers lead until it recovers");
}

/* A restart shows that the work goes on, so the hour begins again. */
static void check_maintenance(struct problems *ps, const struct cluster_status_response *s,
                              const struct cluster_status_broker *b, const char *id)
{
    enum { HOUR_MS = 3600000 };
    if (!slice_equal_text(b->mode, "maintenance")) return;
    int64_t since_ms = b->registered_ms;
    for (uint32_t i = 0; i < s->operations.n; i++) {
        const struct cluster_status_operation *o = &s->operations.at[i];
        if (o->kind == OPERATION_KIND_MAINTENANCE && o->broker_id == b->node_id)
            since_ms = max_i64(since_ms, o->started_ms);
    }
    if (since_ms > 0 && s->wall_ms - since_ms >= HOUR_MS &&
        problems_add(ps, PROBLEM_BROKER_LEFT_IN_MAINTENANCE, id,
                     "broker %s has been running in maintenance mode since %s, so the other "
                     "brokers lead its partitions and rebalances wait",
                     id, time_text_of(since_ms).text))
        remedy_run(ps, &(struct remedy_command){ "if the work is done, end the mode",
                                                 "broker maintenance", .operands = { id },
                                                 .options = { "--off" } });
}

static void add_offline_broker(struct problems *ps, const struct cluster_status_response *s,
                               const struct cluster_status_broker *b, const char *id)
{
    struct remedy_node node = REMEDY_BROKER(b->node_id);
    if (slice_equal_text(b->mode, "maintenance") && b->is_shutting_down) {
        if (problems_add(ps, PROBLEM_BROKER_IN_MAINTENANCE, id,
                         "broker %s is not active: it is in maintenance", id))
            remedy_act(ps, REMEDY_START, node, "start broker %s when the work is done", id);
    } else if (health_has_lapsed_certificate(s, NODE_ROLE_BROKER, b->node_id)) {
        if (problems_add(ps, PROBLEM_BROKER_OFFLINE, id, "broker %s is not active: " LAPSED, id))
            remedy_act(ps, REMEDY_START, node,
                       "renew that certificate, and start broker %s if it does not run", id);
    } else if (problems_add(ps, PROBLEM_BROKER_OFFLINE, id, "broker %s is not active", id)) {
        remedy_act(ps, REMEDY_START, node, "start broker %s, or repair the connection to it", id);
        remedy_act(ps, REMEDY_REPAIR, node,
                   "if its disk is permanently lost, start it on a new, empty one");
    }
}

static void check_broker(struct problems *ps, const struct cluster_status_response *s,
                         const struct cluster_status_broker *b)
{
    if (slice_equal_text(b->state, "removed")) return;
    const char *id = problems_text(ps, "%d", b->node_id);
    if (health_broker_serves(b)) {
        check_serving_broker(ps, b, id);
        check_maintenance(ps, s, b, id);
    } else if (slice_equal_text(b->state, "held")) {
        add_wiped_broker(ps, b, id);
    } else if (slice_equal_text(b->state, "unknown")) {
        if (problems_add(ps, PROBLEM_BROKER_UNREPORTED, id, "broker %s has not reported yet", id))
            remedy_wait(ps);
    } else {
        add_offline_broker(ps, s, b, id);
    }
}

static void add_rejected_broker(struct problems *ps, const struct cluster_status_rejected_broker *b,
                                struct uuid cluster_id)
{
    const char *id = problems_text(ps, "%d", b->node_id);
    if (!problems_add(ps, PROBLEM_BROKER_REJECTED, id, "broker %s is rejected: %s", id,
                      problems_copy(ps, b->reason)))
        return;
    remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_NO_NODE, "correct or stop the process at %s",
               problems_copy(ps, b->address));
    if (!uuid_is_zero(b->cluster_id) && !uuid_equal(b->cluster_id, cluster_id))
        remedy_act(ps, REMEDY_REPAIR, REMEDY_CONTROLLER(-1),
                   "if the controllers lost their data and bootstrapped a new cluster, keep the "
                   "brokers' data, and see --restore and --restore-from-brokers in "
                   "flotilla-controller --help");
}

static void add_no_active_broker(struct problems *ps, const struct cluster_status_response *s)
{
    const struct cluster_status_rejected_broker *first = s->rejected_brokers.at;
    const char *cause = "", *remedy = "start the brokers";
    if (s->rejected_brokers.n > 0)
        cause = problems_text(ps, "; broker %d is rejected: %s", first->node_id,
                              problems_copy(ps, first->reason));
    for (uint32_t i = 0; i < s->brokers.n && cause[0] == '\0'; i++) {
        int32_t id = s->brokers.at[i].node_id;
        if (!health_has_lapsed_certificate(s, NODE_ROLE_BROKER, id)) continue;
        cause = problems_text(ps, "; broker %d: " LAPSED, id);
        remedy = "renew the certificates, and start the brokers that do not run";
    }
    if (problems_add(ps, PROBLEM_NO_ACTIVE_BROKER, "", "no broker is active%s%s",
                     s->brokers.n == 0 ? " yet" : "", cause))
        remedy_act(ps, REMEDY_START, REMEDY_BROKER(-1), "%s", remedy);
}

void health_of_brokers(struct problems *ps, const struct cluster_status_response *s)
{
    bool may_have_active = false;
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        may_have_active |= health_broker_serves(b) || slice_equal_text(b->state, "unknown");
        if (!health_is_outdated(s, NODE_ROLE_BROKER, b->node_id)) check_broker(ps, s, b);
    }
    for (uint32_t i = 0; i < s->rejected_brokers.n; i++)
        add_rejected_broker(ps, &s->rejected_brokers.at[i], s->cluster_id);
    if (!may_have_active) add_no_active_broker(ps, s);
}

void health_of_crashes(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->crashing_nodes.n; i++) {
        const struct cluster_status_crashing_node *c = &s->crashing_nodes.at[i];
        struct remedy_node node = { node_role_text(c->role), c->node_id };
        const char *name = problems_text(ps, "%s %d", node.role, node.id);
        if (problems_add(ps, PROBLEM_NODE_RESTARTING, name,
                         "%s has crashed or been restarted %d times in the last hour", name,
                         c->crashes))
            remedy_act(
                ps, REMEDY_REPAIR, node,
                "read its log, and check whether it runs out of memory or fails a liveness probe");
    }
}
