/* A command                                           and when it fails
 * 1 command_start    encode                            too big: said at on_done
 * 2 propose_held     in their order                    not leading, busy: likewise
 *                                                      the log is full of others: after on_committed
 * 3 on_committed     (applied before it is called)     leadership lost: the outcome is unknown
 * 4 on_done          the callback, in a turn's end
 *
 * Confirming leadership: questions gather while a barrier is under way; the next barrier, proposed
 * after they came, answers all of them.
 *
 * A Raft leader below the lowest served feature level proposes that level, and nothing else. It waits
 * for no broker, because a lost one could then never be removed. It tries again after a failure, and
 * so does the next leader; a repeated command changes nothing. */
#include "controller/state/metadata_group.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/node/old_release.h"
#include "controller/state/snapshot.h"
#include "proto/internal_batch.h"
#include "proto/kafka_error.h"

enum { SEGMENT_BYTES = 16 << 20, RAISE_AGAIN_MS = 200 };

struct metadata_group {
    command_guard *guard; /* may be NULL */
    void *guard_arg;
    struct env *env;
    struct node *node;
    struct store *store;
    struct metadata_machine *machine;
    struct replica *replica;
    const struct metadata_group_events *events;
    void *owner;
    char folder[256];
    uint64_t replica_id;
    /* as the state machine was told last */
    uint32_t serving_term; /* 0 = does not serve */
    char problem[256];
    /* as the owner was told last */
    uint32_t told_term;
    uint64_t told_version;
    int32_t told_leader;
    bool is_problem_told, is_changed;
    struct env_deferred tell;
    struct list commands; /* that wait for their callback */
    struct list held;     /* that are not proposed yet */
    size_t under_way;
    struct env_deferred go_on; /* with those that are held */
    struct list asking;        /* whom the barrier under way answers */
    struct list waiting;       /* who came after it was proposed */
    struct proposal barrier;
    bool is_confirming;
    struct env_deferred confirm;
    enum status confirmed;
    struct command_op raise; /* of the feature level */
    bool is_raising;
    struct env_timer raise_again;
};

static void on_role_changed(void *owner, enum replica_role role, uint32_t term, uint64_t leader);
static void on_serving(void *owner, uint32_t term);
static void on_applied(void *owner);
static void on_replaced(void *owner);
static void on_stopped(void *owner, enum status why, const char *text);
static void on_closed(void *owner);
static void on_no_room(void *owner);
static void on_tell(struct env_deferred *d);
static void on_committed(struct proposal *p, enum status result);
static void on_go_on(struct env_deferred *d);
static void on_done(struct env_deferred *d);
static void on_barrier(struct proposal *p, enum status result);
static void on_confirm(struct env_deferred *d);

static const struct metadata_events machine_events = {
    .role_changed = on_role_changed,
    .serving = on_serving,
    .applied = on_applied,
    .replaced = on_replaced,
    .stopped = on_stopped,
    .closed = on_closed,
    .has_no_room = on_no_room,
};

/* ---- life ---- */

enum status metadata_group_open(const struct metadata_group_opts *opts, struct metadata_group **out,
                                struct err *err)
{
    char path[256];
    struct metadata_group *g = calloc(1, sizeof *g);
    ASSERT(g != NULL);
    g->env = opts->env;
    g->node = opts->node;
    g->events = opts->events;
    g->owner = opts->owner;
    g->told_leader = -1;
    list_init(&g->commands);
    list_init(&g->held);
    list_init(&g->asking);
    list_init(&g->waiting);
    snprintf(g->folder, sizeof g->folder, "%s/metadata", opts->data_folder);
    snprintf(path, sizeof path, "%s/metadata.db", opts->data_folder);
    enum status s = store_open_with_advice(g->env, path, &g->store, err);
    if (s != STATUS_OK) {
        free(g);
        return s;
    }
    g->told_version = store_facts(g->store)->version;
    metadata_machine_new(g->env, g->store, &machine_events, g, &g->machine);
    *out = g;
    return STATUS_OK;
}

void metadata_group_free(struct metadata_group *g)
{
    if (g == NULL) return;
    command_forget(&g->raise);
    ASSERT(list_is_empty(&g->commands));
    ASSERT(list_is_empty(&g->held));
    env_timer_stop(g->env, &g->raise_again);
    env_defer_cancel(&g->go_on);
    env_defer_cancel(&g->tell);
    env_defer_cancel(&g->confirm);
    metadata_machine_free(g->machine);
    store_close(g->store);
    free(g);
}

static struct rlog_id rlog_id_of(const struct metadata_birth *birth)
{
    return (struct rlog_id){ .cluster_id = birth->cluster_id,
                             .raft_group = METADATA_RAFT_GROUP,
                             .replica_id = birth->replica_id };
}

/* The founding configuration stands at index 2, before the log's first entry: for the database it
 * counts as applied, and must be durable there, else it would look like one that was lost. */
static enum status apply_founding(struct metadata_group *g, struct err *err)
{
    uint64_t index = 0;
    enum status s = apply_nothing(g->store, FOUNDING_INDEX, FOUNDING_TERM);
    if (s == STATUS_OK) s = snapshot_checkpoint(g->store, &index);
    if (s != STATUS_OK) err_set(err, "%s: %s", store_path(g->store), status_text(s));
    return s;
}

enum status metadata_group_create(struct metadata_group *g, const struct metadata_birth *birth,
                                  bool is_newcomer, struct err *err)
{
    struct rlog_id id = rlog_id_of(birth);
    enum status s = is_newcomer ? STATUS_OK : apply_founding(g, err);
    if (s == STATUS_OK)
        s = replica_create_folder(g->env, g->folder, &id, birth->members,
                                  is_newcomer ? 0 : birth->members_n, err);
    return s;
}

enum status metadata_group_start(struct metadata_group *g, const struct metadata_birth *birth,
                                 struct err *err)
{
    ASSERT(g->replica == NULL);
    enum status s = env_path_exists(g->env, g->folder);
    if (s != STATUS_OK) {
        err_set(err, "%s: %s", g->folder, status_text(s));
        return s;
    }
    struct replica_spec spec = {
        .id = rlog_id_of(birth),
        .options = { .segment_bytes = SEGMENT_BYTES },
        .machine = &metadata_machine_table,
        .machine_arg = g->machine,
        .known_n = birth->members_n,
    };
    snprintf(spec.folder, sizeof spec.folder, "%s", g->folder);
    memcpy(spec.known, birth->members, sizeof spec.known);
    s = host_start_replica(g->node->host, &spec, &g->replica);
    if (s != STATUS_OK) {
        err_set(err, "%s: %s", g->folder, status_text(s));
        return s;
    }
    g->replica_id = birth->replica_id;
    return STATUS_OK;
}

/* ---- facts ---- */

struct store *metadata_group_store(struct metadata_group *g)
{
    return g->store;
}

bool metadata_group_is_started(const struct metadata_group *g)
{
    return g->replica != NULL;
}

struct replica *metadata_group_replica(struct metadata_group *g)
{
    return g->replica;
}

uint64_t metadata_group_replica_id(const struct metadata_group *g)
{
    return g->replica_id;
}

bool metadata_group_is_below_served(const struct metadata_group *g)
{
    const struct store_facts *facts = store_facts(g->store);
    return !uuid_is_zero(facts->cluster_id) &&
           identity_is_below_served(&g->node->identity, facts->feature_level);
}

bool metadata_group_leads(const struct metadata_group *g)
{
    return g->serving_term != 0 && !metadata_group_is_below_served(g);
}

bool metadata_group_may_answer(const struct metadata_group *g)
{
    return metadata_group_leads(g) && replica_may_answer(g->replica);
}

bool metadata_group_is_current(const struct metadata_group *g)
{
    struct replica_facts f;
    if (g->serving_term != 0) return true;
    if (g->replica == NULL || !replica_keeps_up(g->replica)) return false;
    replica_facts(g->replica, &f);
    return store_facts(g->store)->applied_index >= f.commit_index; /* none waits for room */
}

uint32_t metadata_group_term(const struct metadata_group *g)
{
    struct replica_facts f;
    if (g->replica == NULL) return 0;
    replica_facts(g->replica, &f);
    return f.term;
}

int32_t metadata_group_leader(const struct metadata_group *g)
{
    struct replica_facts f;
    if (g->replica == NULL) return -1;
    replica_facts(g->replica, &f);
    return f.leader == 0 ? -1 : f.leader_node;
}

/* A replica that found no room comes back by itself. */
const char *metadata_group_problem(const struct metadata_group *g)
{
    struct replica_facts f;
    if (g->problem[0] == '\0' || g->replica == NULL) return NULL;
    replica_facts(g->replica, &f);
    return f.state == REPLICA_FULL || f.state == REPLICA_FAULTY ? g->problem : NULL;
}

/* ---- what the state machine says; passed on at the end of the turn ---- */

static void tell_later(struct metadata_group *g)
{
    env_defer(g->env, &g->tell, on_tell);
}

static void on_role_changed(void *owner, enum replica_role role, uint32_t term, uint64_t leader)
{
    struct metadata_group *g = owner;
    if (role != REPLICA_LEADER || term != g->serving_term) g->serving_term = 0;
    tell_later(g);
}

static void on_serving(void *owner, uint32_t term)
{
    struct metadata_group *g = owner;
    g->serving_term = term;
    tell_later(g);
}

static void on_applied(void *owner)
{
    tell_later(owner);
}

static void on_replaced(void *owner)
{
    struct metadata_group *g = owner;
    g->is_changed = true;
    tell_later(g);
}

static void on_stopped(void *owner, enum status why, const char *text)
{
    struct metadata_group *g = owner;
    snprintf(g->problem, sizeof g->problem, "%s: %s", status_text(why), text);
    g->is_problem_told = false;
    g->serving_term = 0;
    tell_later(g);
}

static void on_closed(void *owner)
{
    struct metadata_group *g = owner;
    g->replica = NULL;
}

/* Its log may take entries for long after its database has no room, so nobody would succeed it: and what
 * was decided would come to nothing, though the others could go on. */
static void on_no_room(void *owner)
{
    struct metadata_group *g = owner;
    if (g->replica != NULL) replica_step_aside(g->replica);
}

static void on_raise_again(struct env_timer *t)
{
    struct metadata_group *g = CONTAINER_OF(t, struct metadata_group, raise_again);
    g->is_raising = false;
    tell_later(g);
}

static void on_raised(struct command_op *op, enum status result)
{
    struct metadata_group *g = CONTAINER_OF(op, struct metadata_group, raise);
    env_timer_start(g->env, &g->raise_again, RAISE_AGAIN_MS, on_raise_again);
}

static void raise_level(struct metadata_group *g)
{
    if (g->serving_term == 0 || g->is_raising || !metadata_group_is_below_served(g)) return;
    old_release_check_links(g->node);
    struct metadata_command c = { .kind = METADATA_COMMAND_SET_FEATURE_LEVEL };
    metadata_command_set_feature_level_init(&c.set_feature_level);
    c.set_feature_level.level = g->node->identity.feature_level_min;
    c.set_feature_level.since_ms = env_wall_ms(g->env);
    TRACE_INFO(g->env->trace, "raising the feature level before serving from=%d to=%d",
               store_feature_level(g->store), c.set_feature_level.level);
    g->is_raising = true;
    g->raise.cb = on_raised;
    command_start(g, &g->raise, &c);
}

static void tell_leadership(struct metadata_group *g)
{
    uint32_t term = metadata_group_leads(g) ? g->serving_term : 0;
    if (g->told_term == term) return;
    bool led = g->told_term != 0;
    g->told_term = term;
    if (led) g->events->on_following(g->owner);
    if (g->told_term != 0) g->events->on_leading(g->owner, g->told_term);
}

static void on_tell(struct env_deferred *d)
{
    struct metadata_group *g = CONTAINER_OF(d, struct metadata_group, tell);
    raise_level(g);
    tell_leadership(g);
    int32_t leader = metadata_group_leader(g);
    uint64_t version = store_facts(g->store)->version;
    if (version != g->told_version || leader != g->told_leader || g->is_changed) {
        g->told_version = version;
        g->told_leader = leader;
        g->is_changed = false;
        g->events->on_changed(g->owner);
    }
    if (g->problem[0] != '\0' && !g->is_problem_told) {
        g->is_problem_told = true;
        g->events->on_stopped(g->owner, g->problem);
    }
}

/* ---- commands ---- */

static struct buf *encode(struct metadata_group *g, const struct metadata_command *command,
                          struct slice principal)
{
    struct writer w;
    struct metadata_entry entry;
    metadata_entry_init(&entry);
    entry.command = *command;
    entry.principal = principal;
    writer_init(&w, &g->node->account);
    metadata_entry_encode(&w, 1, &entry);
    struct buf *payload = writer_finish_buf(&w);
    ASSERT(payload != NULL);
    if (payload->size_bytes > LIMIT_COMMAND_BYTES) {
        buf_unref(payload);
        return NULL;
    }
    struct buf *batch = internal_batch_new(&g->node->account, INTERNAL_COMMAND, buf_slice(payload),
                                           env_wall_ms(g->env));
    buf_unref(payload);
    return batch;
}

static enum status propose(struct metadata_group *g, struct command_op *op)
{
    if (op == &g->raise ? g->serving_term == 0 : !metadata_group_leads(g)) return STATUS_NOT_LEADER;
    if (op->batch == NULL) return STATUS_TOO_BIG;
    op->proposal = (struct proposal){
        .type = ENTRY_COMMAND,
        .piece = { op->batch, buf_slice(op->batch) },
        .cb = on_committed,
    };
    enum status s = replica_propose(g->replica, &op->proposal);
    if (s == STATUS_OK)
        metadata_wait(g->machine, &op->waiter, op->proposal.index, op->proposal.term);
    return s;
}

static void finish(struct command_op *op, enum status result)
{
    op->result = result;
    env_defer(op->group->env, &op->done, on_done);
}

static void drop_batch(struct command_op *op)
{
    if (op->batch != NULL) buf_unref(op->batch);
    op->batch = NULL;
}

static void propose_held(struct metadata_group *g)
{
    while (!list_is_empty(&g->held)) {
        struct command_op *op = LIST_ENTRY(g->held.next, struct command_op, node);
        enum status s = propose(g, op);
        if (s == STATUS_BUSY && g->under_way > 0) return;
        if (s == STATUS_BUSY)
            s = STATUS_NOT_LEADER; /* it hands its leadership on: the next one does it */
        list_remove(&op->node);
        list_push_back(&g->commands, &op->node);
        drop_batch(op);
        op->is_under_way = s == STATUS_OK;
        g->under_way += op->is_under_way;
        if (s != STATUS_OK) finish(op, s);
    }
}

static void on_go_on(struct env_deferred *d)
{
    propose_held(CONTAINER_OF(d, struct metadata_group, go_on));
}

void metadata_group_guard(struct metadata_group *g, command_guard *guard, void *arg)
{
    g->guard = guard;
    g->guard_arg = arg;
}

static bool passes_guard(struct metadata_group *g, struct command_op *op,
                         const struct metadata_command *command)
{
    struct err why = { { 0 } };
    if (g->guard == NULL || !metadata_group_leads(g) || g->guard(g->guard_arg, command, &why))
        return true;
    op->applied.status = STATUS_CONFLICT;
    op->applied.kafka_error = KAFKA_POLICY_VIOLATION;
    slice_to_text(slice_of_text(why.text), op->applied.text, sizeof op->applied.text);
    drop_batch(op);
    list_push_back(&g->commands, &op->node);
    finish(op, STATUS_OK);
    return false;
}

void command_start(struct metadata_group *g, struct command_op *op,
                   const struct metadata_command *command)
{
    command_start_as(g, op, command, slice_of_text(""));
}

void command_start_as(struct metadata_group *g, struct command_op *op,
                      const struct metadata_command *command, struct slice principal)
{
    op->group = g;
    op->applied = (struct apply_result){ 0 };
    op->waiter = (struct metadata_waiter){ 0 };
    op->proposal = (struct proposal){ 0 };
    op->done = (struct env_deferred){ 0 };
    op->is_under_way = false;
    op->batch = encode(g, command, principal);
    list_init(&op->node);
    if (!passes_guard(g, op, command)) return;
    list_push_back(&g->held, &op->node);
    propose_held(g);
}

void command_preview(struct metadata_group *g, struct command_op *op,
                     const struct metadata_command *command)
{
    *op = (struct command_op){ .cb = op->cb, .group = g };
    list_init(&op->node);
    if (!passes_guard(g, op, command)) return;
    list_push_back(&g->commands, &op->node);
    finish(op, metadata_group_leads(g)
                   ? apply_preview(metadata_group_store(g), command, &op->applied)
                   : STATUS_NOT_LEADER);
}

/* Its place in the log is free. */
static void leave(struct command_op *op)
{
    if (!op->is_under_way) return;
    op->is_under_way = false;
    op->group->under_way--;
    env_defer(op->group->env, &op->group->go_on, on_go_on);
}

static void on_committed(struct proposal *p, enum status result)
{
    struct command_op *op = CONTAINER_OF(p, struct command_op, proposal);
    leave(op);
    metadata_forget(&op->waiter);
    if (result == STATUS_OK && !op->waiter.is_applied)
        result = STATUS_LEADERSHIP_LOST; /* no room here: it is committed, its effect comes later */
    else if (result != STATUS_OK)
        result = STATUS_LEADERSHIP_LOST;
    op->applied = op->waiter.result;
    finish(op, result);
}

static void on_done(struct env_deferred *d)
{
    struct command_op *op = CONTAINER_OF(d, struct command_op, done);
    list_remove(&op->node);
    op->cb(op, op->result);
}

void command_forget(struct command_op *op)
{
    if (op->group == NULL) return;
    leave(op);
    drop_batch(op);
    proposal_forget(&op->proposal);
    metadata_forget(&op->waiter);
    env_defer_cancel(&op->done);
    list_remove(&op->node);
    op->group = NULL;
}

/* ---- confirming ---- */

static enum status propose_barrier(struct metadata_group *g)
{
    if (!metadata_group_leads(g)) return STATUS_NOT_LEADER;
    struct buf *batch = internal_batch_new(&g->node->account, INTERNAL_BARRIER, slice_of("", 0),
                                           env_wall_ms(g->env));
    g->barrier = (struct proposal){
        .type = ENTRY_BARRIER,
        .piece = { batch, buf_slice(batch) },
        .cb = on_barrier,
    };
    enum status s = replica_propose(g->replica, &g->barrier);
    buf_unref(batch);
    return s;
}

static void confirm_round(struct metadata_group *g)
{
    ASSERT(list_is_empty(&g->asking));
    if (list_is_empty(&g->waiting)) return;
    list_splice_back(&g->asking, &g->waiting);
    g->is_confirming = true;
    g->confirmed = propose_barrier(g);
    if (g->confirmed != STATUS_OK) env_defer(g->env, &g->confirm, on_confirm);
}

void confirm_start(struct metadata_group *g, struct confirm_op *op)
{
    op->group = g;
    list_init(&op->node);
    list_push_back(&g->waiting, &op->node);
    if (!g->is_confirming) confirm_round(g);
}

static void on_barrier(struct proposal *p, enum status result)
{
    struct metadata_group *g = CONTAINER_OF(p, struct metadata_group, barrier);
    g->confirmed = result;
    env_defer(g->env, &g->confirm, on_confirm);
}

static void on_confirm(struct env_deferred *d)
{
    struct metadata_group *g = CONTAINER_OF(d, struct metadata_group, confirm);
    enum status confirmed = g->confirmed;
    for (struct list *node; (node = list_pop_front(&g->asking)) != NULL;) {
        struct confirm_op *op = LIST_ENTRY(node, struct confirm_op, node);
        op->cb(op, confirmed);
    }
    g->is_confirming = false;
    confirm_round(g);
}

void confirm_forget(struct confirm_op *op)
{
    if (op->group != NULL) list_remove(&op->node);
    op->group = NULL;
}
