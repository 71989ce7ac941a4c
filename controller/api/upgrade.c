/* Raising the feature level:
 *
 * 1. Check that every controller and broker in the metadata is connected and supports the level. A
 *    process that is down may come back with any program, so it blocks the upgrade.
 * 2. Propose the new level together with the metadata version that was checked.
 * 3. Every controller applies the entry and migrates its database in one transaction.
 *
 * If a broker registers or a controller is added between steps 1 and 3, step 3 rejects the entry with
 * NOT_READY, and the client's retry repeats the check. After step 3, a process that is too old can
 * neither register nor be added. A controller that was rolled back between the steps leaves no trace
 * in the metadata; it exits when the entry reaches it, without applying it. */
#include "controller/api/upgrade.h"

#include <stdlib.h>

#include "common/base/text.h"
#include "common/node/witness.h"
#include "controller/api/admin_command.h"

enum {
    /* Brokers need a moment to find a new leader. Until then, a missing one is not reported. */
    NEW_LEADER_GRACE_MS = 3000,
    BLOCKERS_NAMED_MAX = 10,
};

/* ---- what the processes support ---- */

static int32_t greeted_level(const struct controller *c, struct process_id process)
{
    const struct greeting *g = acquaintances_find(c->node.known, process);
    return g != NULL ? g->feature_level_max : FEATURE_LEVEL_UNKNOWN;
}

static int32_t controller_level(struct controller *c, const struct controller_row *row)
{
    if (!quorum_is_present(&c->node, row)) return FEATURE_LEVEL_UNKNOWN;
    if (row->node_id == c->config->node_id) return c->node.identity.feature_level_max;
    return greeted_level(c, (struct process_id){ row->node_id, PROCESS_CONTROLLER });
}

static int32_t broker_level(struct controller *c, const struct broker_row *row)
{
    struct session_facts session;
    if (!sessions_find(c->sessions, row->node_id, &session) ||
        !(session.is_alive || session.is_expected))
        return FEATURE_LEVEL_UNKNOWN;
    /* After a restart, the handshake arrives before the session of the previous run is replaced. */
    int32_t greeted = greeted_level(c, (struct process_id){ row->node_id, PROCESS_BROKER });
    return greeted < session.feature_level_max ? greeted : session.feature_level_max;
}

static bool list_processes(struct controller *c, struct arena *arena,
                           struct cluster_status_process_array *out)
{
    struct store *store = metadata_group_store(c->metadata);
    struct controller_rows controllers;
    struct broker_rows brokers;
    if (query_controllers(store, arena, &controllers) != STATUS_OK ||
        query_brokers(store, arena, &brokers) != STATUS_OK ||
        !cluster_status_process_array_init(out, arena, (uint32_t)(controllers.n + brokers.n)))
        return false;
    out->n = 0;
    for (size_t i = 0; i < controllers.n; i++)
        out->at[out->n++] = (struct cluster_status_process){
            .role = NODE_ROLE_CONTROLLER,
            .node_id = controllers.at[i].node_id,
            .feature_level_max = controller_level(c, &controllers.at[i]),
        };
    for (size_t i = 0; i < brokers.n; i++) {
        if (brokers.at[i].state == BROKER_REMOVED) continue;
        out->at[out->n++] = (struct cluster_status_process){
            .role = NODE_ROLE_BROKER,
            .node_id = brokers.at[i].node_id,
            .feature_level_max = broker_level(c, &brokers.at[i]),
        };
    }
    return true;
}

static bool list_history(struct controller *c, struct arena *arena,
                         struct cluster_status_level_change_array *out)
{
    struct feature_level_history history;
    query_feature_level_history(metadata_group_store(c->metadata), &history);
    if (!cluster_status_level_change_array_init(out, arena, (uint32_t)history.n)) return false;
    for (size_t i = 0; i < history.n; i++) {
        out->at[i].level = history.at[i].level;
        out->at[i].since_ms = history.at[i].since_ms;
    }
    return true;
}

struct cluster_status_upgrade *upgrade_describe(struct controller *c, struct arena *arena)
{
    struct cluster_status_upgrade *out = arena_alloc(arena, sizeof *out);
    if (out == NULL) return NULL;
    cluster_status_upgrade_init(out);
    bool fits = list_processes(c, arena, &out->processes) && list_history(c, arena, &out->history);
    return fits ? out : NULL;
}

int64_t upgrade_pending_since_ms(struct controller *c)
{
    int32_t level = store_feature_level(metadata_group_store(c->metadata));
    return level < c->node.identity.feature_level_max ? witness_program_since_ms(&c->node) : 0;
}

/* ---- raising the level ---- */

struct blockers {
    size_t too_old, not_connected;
    struct text names;
};

static struct blockers find_blockers(const struct cluster_status_process_array *processes,
                                     int32_t level)
{
    struct blockers b = { 0 };
    for (uint32_t i = 0; i < processes->n; i++) {
        const struct cluster_status_process *p = &processes->at[i];
        if (p->feature_level_max >= level) continue;
        bool is_connected = p->feature_level_max != FEATURE_LEVEL_UNKNOWN;
        size_t before = b.too_old + b.not_connected;
        b.too_old += is_connected;
        b.not_connected += !is_connected;
        if (before >= BLOCKERS_NAMED_MAX) continue;
        text_add(&b.names, "%s%s %d ", before > 0 ? ", " : "",
                 p->role == NODE_ROLE_CONTROLLER ? "controller" : "broker", p->node_id);
        if (is_connected)
            text_add(&b.names, "supports only level %d", p->feature_level_max);
        else
            text_add(&b.names, "is not connected");
    }
    if (b.too_old + b.not_connected > BLOCKERS_NAMED_MAX)
        text_add(&b.names, ", and %zu more", b.too_old + b.not_connected - BLOCKERS_NAMED_MAX);
    return b;
}

static enum status check_processes(struct controller *c, struct arena *arena, int32_t level,
                                   const char **obstacle)
{
    struct cluster_status_process_array processes;
    *obstacle = "the request exceeds its memory budget";
    if (!list_processes(c, arena, &processes)) return STATUS_NO_MEMORY;
    struct blockers b = find_blockers(&processes, level);
    if (b.too_old + b.not_connected == 0) return STATUS_OK;
    char *names = text_take(&b.names);
    const char *text =
        arena_printf(arena, "cannot raise the feature level to %d: %s.%s%s", level, names,
                     b.too_old > 0 ? " Upgrade the processes that run an older program." : "",
                     b.not_connected > 0
                         ? " Start the processes that are not connected, or remove them from "
                           "the cluster if they are permanently lost."
                         : "");
    free(names);
    if (text == NULL) return STATUS_NO_MEMORY;
    *obstacle = text;
    bool is_new_leader = env_now_ms(c->env) - c->leading_since_ms < NEW_LEADER_GRACE_MS;
    return b.too_old == 0 && is_new_leader ? STATUS_NOT_READY : STATUS_UNSUPPORTED_VERSION;
}

enum status upgrade_prepare(struct controller *c, struct arena *arena, int32_t level,
                            struct metadata_command *out, const char **obstacle)
{
    const struct store_facts *facts = store_facts(metadata_group_store(c->metadata));
    *out = (struct metadata_command){ .kind = METADATA_COMMAND_SET_FEATURE_LEVEL };
    metadata_command_set_feature_level_init(&out->set_feature_level);
    out->set_feature_level.level = level;
    if (level <= facts->feature_level) return STATUS_OK;
    out->set_feature_level.checked_version = facts->version;
    out->set_feature_level.since_ms = env_wall_ms(c->env);
    return check_processes(c, arena, level, obstacle);
}

void admin_feature_level(struct admin_command *take_c)
{
    struct admin_command *c = take_c;
    struct metadata_command m;
    const char *obstacle;
    enum status s = upgrade_prepare(c->controller, c->arena, c->q.level, &m, &obstacle);
    if (s != STATUS_OK) {
        admin_command_refuse(c, s, "%s", obstacle);
        return;
    }
    admin_command_propose(c, &m,
                          arena_printf(c->arena, "the feature level is %d and cannot be lowered",
                                       c->q.level));
}
