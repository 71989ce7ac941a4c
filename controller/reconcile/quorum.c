/* A look                                           and when something fails
 * 1 quorum_poke     at the end of the turn, and each second while it leads
 * 2 on_look         membership_next                waits: says for what
 * 3 change, transfer   by this leader's replica    refused, lost: looked at again in a second
 * 4 record          what the configuration says    likewise */
#include "controller/reconcile/quorum.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"

enum { LOOK_MS = 1000, TRANSFER_MS = 5000, ALONE_MS = 10000 };

struct quorum {
    struct env *env;
    struct node *node;
    struct metadata_group *metadata;
    const struct config_address *advertised;
    bool leads, is_changing, is_recording;
    char state[200];
    bool is_alone;       /* nobody led ten seconds ago */
    char is_missed[300]; /* what was said of it */
    struct env_timer look, alone;
    struct env_deferred poked;
    struct replica_change change;
    struct replica_transfer transfer;
    struct command_op record;
};

static void on_look(struct env_timer *t);
static void on_alone(struct env_timer *t);
static void on_poked(struct env_deferred *d);
static void on_changed(struct replica_change *c, enum status result);
static void on_transferred(struct replica_transfer *t, enum status result);
static void on_recorded(struct command_op *op, enum status result);

struct quorum *quorum_new(struct env *env, struct node *node, struct metadata_group *metadata,
                          const struct config_address *advertised)
{
    struct quorum *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->env = env;
    q->node = node;
    q->metadata = metadata;
    q->advertised = advertised;
    env_timer_start(env, &q->alone, ALONE_MS, on_alone);
    return q;
}

void quorum_free(struct quorum *q)
{
    if (q == NULL) return;
    quorum_follow(q);
    env_timer_stop(q->env, &q->alone);
    env_defer_cancel(&q->poked);
    ASSERT(!q->is_changing);
    free(q);
}

void quorum_lead(struct quorum *q)
{
    q->leads = true;
    q->state[0] = '\0';
    env_timer_start(q->env, &q->look, 0, on_look);
}

void quorum_follow(struct quorum *q)
{
    q->leads = false;
    q->state[0] = '\0';
    env_timer_stop(q->env, &q->look);
    if (q->is_recording) command_forget(&q->record);
    q->is_recording = false;
}

void quorum_poke(struct quorum *q)
{
    if (q->leads) env_defer(q->env, &q->poked, on_poked);
}

static void say(struct quorum *q, const char *text)
{
    if (strcmp(q->state, text) == 0) return;
    snprintf(q->state, sizeof q->state, "%s", text);
    if (text[0] != '\0')
        TRACE_INFO(q->env->trace, "controller quorum is changing status=\"%s\"", text);
}

/* ---- facts ---- */

bool quorum_is_present(struct node *node, const struct controller_row *row)
{
    struct process_id p = { row->node_id, PROCESS_CONTROLLER };
    if (row->node_id == node->identity.process.node_id)
        return uuid_equal(row->folder_id, node->identity.folder_id);
    const struct greeting *g = acquaintances_find(node->known, p);
    return g != NULL && mesh_is_up(node->mesh, p) && uuid_equal(g->folder_id, row->folder_id) &&
           uuid_equal(g->cluster_id, node->identity.cluster_id);
}

static size_t rows_of(struct quorum *q, const struct controller_rows *table,
                      struct membership_row out[PLAN_REPLICAS_MAX])
{
    size_t n = table->n < PLAN_REPLICAS_MAX ? table->n : PLAN_REPLICAS_MAX;
    for (size_t i = 0; i < n; i++) {
        const struct controller_row *row = &table->at[i];
        bool is_mute =
            row->voter && !replica_has_heard(metadata_group_replica(q->metadata), row->replica_id);
        bool runs = quorum_is_present(q->node, row) && !is_mute; /* a faulty one says hello, too */
        out[i] = (struct membership_row){ .replica_id = row->replica_id,
                                          .node_id = row->node_id,
                                          .fate = row->leaving ? FATE_LEAVES : FATE_STAYS,
                                          .created = row->voter || runs,
                                          .runs = runs };
    }
    return n;
}

static void leader_of(const struct replica_facts *f, struct seen_leader *out)
{
    *out = (struct seen_leader){
        .replica_id = f->id.replica_id,
        .term = f->term,
        .serving = f->serving,
        .configuration_committed = f->configuration_committed,
        .configuration_index = f->configuration_index,
        .commit_index = f->commit_index,
    };
    for (size_t i = 0; i < f->members_n && i < PLAN_REPLICAS_MAX; i++) {
        const struct member *m = &f->members[i];
        out->members[out->members_n++] = (struct seen_member){ .replica_id = m->replica_id,
                                                               .node_id = m->node_id,
                                                               .voter = m->role == MEMBER_VOTER,
                                                               .match_index = f->match_index[i] };
        if (m->replica_id == f->id.replica_id) out->node_id = m->node_id;
    }
}

/* ---- what was seen becomes rows ---- */

static const struct seen_member *member_find(const struct seen_leader *l, uint64_t replica_id)
{
    for (size_t i = 0; i < l->members_n; i++)
        if (l->members[i].replica_id == replica_id) return &l->members[i];
    return NULL;
}

static void record(struct quorum *q, const struct controller_rows *table,
                   const struct seen_leader *leader)
{
    struct metadata_command c = { .kind = METADATA_COMMAND_RECORD_CONTROLLERS };
    struct metadata_command_recorded_controller recorded[PLAN_REPLICAS_MAX];
    uint32_t n = 0;
    if (q->is_recording || !leader->serving || !leader->configuration_committed) return;
    for (size_t i = 0; i < table->n && n < PLAN_REPLICAS_MAX; i++) {
        const struct controller_row *row = &table->at[i];
        const struct seen_member *m = member_find(leader, row->replica_id);
        bool votes = m != NULL && m->voter && !row->voter;
        bool is_out = m == NULL && row->leaving;
        if (!votes && !is_out) continue;
        recorded[n++] = (struct metadata_command_recorded_controller){
            .replica_id = row->replica_id, .set_voter = votes, .set_removed = is_out
        };
    }
    if (n == 0) return;
    metadata_command_record_controllers_init(&c.record_controllers);
    c.record_controllers.controllers.at = recorded;
    c.record_controllers.controllers.n = n;
    q->is_recording = true;
    q->record.cb = on_recorded;
    command_start(q->metadata, &q->record, &c);
}

/* Where it is reached now, if the table says something else. */
static bool is_moved(const struct quorum *q, const struct controller_row *row,
                     struct env_address *to)
{
    if (row->leaving || !quorum_is_present(q->node, row)) return false;
    if (row->node_id == q->node->identity.process.node_id) {
        to->port = q->advertised->port;
        snprintf(to->host, sizeof to->host, "%s", q->advertised->host);
    } else {
        *to = *link_address(
            mesh_link(q->node->mesh, (struct process_id){ row->node_id, PROCESS_CONTROLLER }));
    }
    return to->port != row->port || strcmp(to->host, row->host) != 0;
}

static void move(struct quorum *q, const struct controller_rows *table)
{
    struct metadata_command c = { .kind = METADATA_COMMAND_MOVE_CONTROLLER };
    struct env_address to;
    for (size_t i = 0; i < table->n && !q->is_recording; i++) {
        const struct controller_row *row = &table->at[i];
        if (!is_moved(q, row, &to)) continue;
        TRACE_INFO(q->env->trace, "controller address changed controller=%d from=%s:%u to=%s:%u",
                   row->node_id, row->host, row->port, to.host, to.port);
        metadata_command_move_controller_init(&c.move_controller);
        c.move_controller.replica_id = row->replica_id;
        c.move_controller.host = slice_of_text(to.host);
        c.move_controller.port = to.port;
        q->is_recording = true;
        q->record.cb = on_recorded;
        command_start(q->metadata, &q->record, &c);
    }
}

static void on_recorded(struct command_op *op, enum status result)
{
    struct quorum *q = CONTAINER_OF(op, struct quorum, record);
    q->is_recording = false;
    if (result == STATUS_OK) quorum_poke(q);
}

/* ---- changes ---- */

static void change(struct quorum *q, enum replica_change_kind kind,
                   const struct membership_step *step)
{
    q->is_changing = true;
    q->change = (struct replica_change){
        .kind = kind,
        .member = { .node_id = step->node_id,
                    .replica_id = step->replica_id,
                    .role = kind == CHANGE_ADD_STANDBY ? MEMBER_STANDBY : MEMBER_VOTER },
        .cb = on_changed,
    };
    replica_change_start(metadata_group_replica(q->metadata), &q->change);
}

static void on_changed(struct replica_change *c, enum status result)
{
    struct quorum *q = CONTAINER_OF(c, struct quorum, change);
    q->is_changing = false;
    if (result == STATUS_OK)
        quorum_poke(q);
    else
        TRACE_WARN(q->env->trace, "controller quorum change failed error=\"%s\"",
                   c->err.text[0] != '\0' ? c->err.text : status_text(result));
}

static void transfer(struct quorum *q, const struct membership_step *step)
{
    q->is_changing = true;
    q->transfer = (struct replica_transfer){ .to = step->replica_id,
                                             .timeout_ms = TRANSFER_MS,
                                             .cb = on_transferred };
    replica_transfer_start(metadata_group_replica(q->metadata), &q->transfer);
}

static void on_transferred(struct replica_transfer *t, enum status result)
{
    CONTAINER_OF(t, struct quorum, transfer)->is_changing = false;
}

static void step_take(struct quorum *q, const struct membership_step *step)
{
    say(q, step->kind == MEMBERSHIP_SETTLED ? "" : step->why);
    switch (step->kind) {
    case MEMBERSHIP_SETTLED:
    case MEMBERSHIP_WAITS: return;
    case MEMBERSHIP_ADD_STANDBY: change(q, CHANGE_ADD_STANDBY, step); return;
    case MEMBERSHIP_PROMOTE: change(q, CHANGE_PROMOTE, step); return;
    case MEMBERSHIP_REMOVE: change(q, CHANGE_REMOVE, step); return;
    case MEMBERSHIP_TRANSFER: transfer(q, step); return;
    }
    UNREACHABLE();
}

static void look(struct quorum *q, struct arena *arena)
{
    struct controller_rows table;
    struct membership_row rows[PLAN_REPLICAS_MAX];
    struct replica_facts facts;
    struct seen_leader leader;
    struct membership_step step;
    if (query_controllers(metadata_group_store(q->metadata), arena, &table) != STATUS_OK) return;
    if (table.n == 0) return; /* not founded yet: no row is no wish */
    size_t n = rows_of(q, &table, rows);
    replica_facts(metadata_group_replica(q->metadata), &facts);
    leader_of(&facts, &leader);
    record(q, &table, &leader);
    if (leader.serving) move(q, &table);
    if (q->is_changing) return;
    membership_next(rows, n, &leader, 0, &step);
    step_take(q, &step);
}

static void on_look(struct env_timer *t)
{
    struct quorum *q = CONTAINER_OF(t, struct quorum, look);
    env_timer_start_coarse(q->env, t, LOOK_MS, on_look);
    quorum_poke(q);
}

static void on_poked(struct env_deferred *d)
{
    struct quorum *q = CONTAINER_OF(d, struct quorum, poked);
    struct arena arena;
    if (!q->leads || !metadata_group_leads(q->metadata)) return;
    arena_init(&arena, KIB(256));
    look(q, &arena);
    arena_close(&arena);
}

/* ---- nobody leads ---- */

/* "2 at 10.0.0.2:9190 (connection refused), 3 at ..." */
static void list_missed(const struct quorum *q, const struct controller_rows *table, char *out,
                        size_t size)
{
    size_t n = 0;
    out[0] = '\0';
    for (size_t i = 0; i < table->n && n < size; i++) {
        struct process_id p = { table->at[i].node_id, PROCESS_CONTROLLER };
        struct link *k = mesh_link(q->node->mesh, p);
        if (table->at[i].leaving || k == NULL || mesh_is_up(q->node->mesh, p)) continue;
        n += (size_t)snprintf(out + n, size - n, "%s%d at %s:%u (%s)", n > 0 ? ", " : "", p.node_id,
                              table->at[i].host, table->at[i].port,
                              status_text(link_last_failure(k)));
    }
}

static void say_alone(struct quorum *q)
{
    struct controller_rows table;
    struct arena arena;
    char missed[sizeof q->is_missed];
    arena_init(&arena, KIB(256));
    if (query_controllers(metadata_group_store(q->metadata), &arena, &table) == STATUS_OK) {
        list_missed(q, &table, missed, sizeof missed);
        if (missed[0] == '\0') snprintf(missed, sizeof missed, "none");
        if (strcmp(missed, q->is_missed) != 0)
            TRACE_WARN(q->env->trace,
                       "no controller leader for at least 10 s: a majority of the controllers "
                       "must be connected controllers=%zu unreachable=\"%s\"",
                       table.n, missed);
        snprintf(q->is_missed, sizeof q->is_missed, "%s", missed);
    }
    arena_close(&arena);
}

static void on_alone(struct env_timer *t)
{
    struct quorum *q = CONTAINER_OF(t, struct quorum, alone);
    bool was_alone = q->is_alone;
    env_timer_start(q->env, t, ALONE_MS, on_alone);
    q->is_alone = metadata_group_is_started(q->metadata) && metadata_group_leader(q->metadata) < 0;
    if (!q->is_alone)
        q->is_missed[0] = '\0';
    else if (was_alone)
        say_alone(q);
}
