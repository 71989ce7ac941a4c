/* An entry                                      and when it fails
 * 1 on_apply        from the replica, in order      entries wait already (no room): it joins them
 * 2 apply_entry     one transaction                 no room: it waits, referenced; the timer begins
 *                                                   unknown command: this controller stops, for it
 *                                                   cannot know what the others made of it
 * 3 finish_waiter   the proposer's result           nobody waits: nothing
 * 4 on_applied      end of the batch: told once
 *   retry           applies what waits, in order    still no room: later again */
#include "controller/state/metadata_machine.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "controller/state/snapshot.h"
#include "proto/internal_batch.h"

struct waiting_entry {
    struct list node;
    struct entry entry; /* its piece holds a reference */
};

struct metadata_machine {
    struct env *env;
    struct store *store;
    const struct metadata_events *events;
    void *owner;
    struct list waiters;
    struct list entries; /* committed, not applied: no room */
    size_t entries_n;
    uint32_t serving_untold; /* leads in this term, and entries wait; 0 = no */
    struct env_timer retry;
    struct snapshot_export export;
    struct state_export *export_op;      /* NULL = none runs */
    struct env_deferred checkpoint_done; /* callbacks never come from inside the start */
    struct state_checkpoint *checkpoint_op;
    struct env_deferred import_done;
    struct state_import *import_op;
};

/* ---- waiters ---- */

void metadata_wait(struct metadata_machine *m, struct metadata_waiter *w, uint64_t index,
                   uint32_t term)
{
    w->is_applied = false;
    w->result = (struct apply_result){ 0 };
    w->index = index;
    w->term = term;
    list_init(&w->node);
    list_push_back(&m->waiters, &w->node);
}

void metadata_forget(struct metadata_waiter *w)
{
    if (w->node.next != NULL) list_remove(&w->node);
}

/* Indexes of waiters rise, as proposals are made in order. One of another term at this index lost its
 * place: its proposal's callback says so, the result is not its own. */
static void finish_waiters(struct metadata_machine *m, const struct entry *e,
                           const struct apply_result *result)
{
    LIST_FOR_EACH_SAFE(it, &m->waiters)
    {
        struct metadata_waiter *w = LIST_ENTRY(it, struct metadata_waiter, node);
        if (w->index > e->index) continue;
        list_remove(&w->node);
        if (w->index == e->index && w->term == e->term) {
            w->result = *result;
            w->is_applied = true;
        }
    }
}

/* ---- apply ---- */

static enum status apply_payload(struct metadata_machine *m, const struct entry *e,
                                 struct apply_result *result)
{
    struct internal_batch batch;
    enum status status = internal_batch_parse(e->piece.slice, &batch);
    if (status != STATUS_OK) return status;
    if (batch.type != INTERNAL_COMMAND) return STATUS_MALFORMED;
    return apply_command(m->store, e->index, e->term, batch.payload, result);
}

/* False: no room, nothing happened. */
static bool apply_entry(struct metadata_machine *m, const struct entry *e)
{
    struct apply_result result = { .index = e->index };
    enum status status = e->type == ENTRY_COMMAND ? apply_payload(m, e, &result)
                                                  : apply_nothing(m->store, e->index, e->term);
    if (status == STATUS_DISK_FULL) return false;
    if (status != STATUS_OK)
        env_fatal(m->env,
                  "cannot apply metadata entry %llu of term %u: %s. A newer program wrote "
                  "it, or it is corrupt. If the cluster was upgraded, upgrade this "
                  "controller.",
                  (unsigned long long)e->index, e->term, status_text(status));
    finish_waiters(m, e, &result);
    return true;
}

static void retry(struct env_timer *t);

static void let_wait(struct metadata_machine *m, const struct entry *e)
{
    if (m->entries_n == METADATA_WAITING_MAX)
        env_fatal(m->env,
                  "cannot write the metadata database: the disk is full and %d entries are "
                  "waiting. Free disk space and restart the controller.",
                  METADATA_WAITING_MAX);
    if (m->entries_n == 0)
        TRACE_WARN(m->env->trace, "metadata apply paused index=%llu reason=disk_full",
                   (unsigned long long)e->index);
    struct waiting_entry *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->entry = *e;
    if (w->entry.piece.buf != NULL) buf_ref(w->entry.piece.buf);
    list_init(&w->node);
    list_push_back(&m->entries, &w->node);
    m->entries_n++;
    if (!env_timer_is_running(&m->retry))
        env_timer_start(m->env, &m->retry, METADATA_RETRY_MS, retry);
}

static void free_waiting(struct metadata_machine *m, struct waiting_entry *w)
{
    list_remove(&w->node);
    m->entries_n--;
    buf_unref(w->entry.piece.buf);
    free(w);
}

/* A leader that has not applied what came before it would found again what is founded, and deny what was
 * acknowledged. */
static void tell_serving(struct metadata_machine *m, uint32_t term)
{
    m->serving_untold = m->entries_n > 0 ? term : 0;
    if (m->entries_n == 0) m->events->serving(m->owner, term);
}

static void retry(struct env_timer *t)
{
    struct metadata_machine *m = CONTAINER_OF(t, struct metadata_machine, retry);
    while (!list_is_empty(&m->entries)) {
        struct waiting_entry *w = LIST_ENTRY(m->entries.next, struct waiting_entry, node);
        if (!apply_entry(m, &w->entry)) {
            env_timer_start(m->env, &m->retry, METADATA_RETRY_MS, retry);
            m->events->has_no_room(m->owner);
            return;
        }
        free_waiting(m, w);
    }
    TRACE_INFO(m->env->trace, "metadata apply resumed index=%llu",
               (unsigned long long)store_facts(m->store)->applied_index);
    if (m->serving_untold != 0) tell_serving(m, m->serving_untold);
    m->events->applied(m->owner);
}

static void on_apply(void *machine, const struct entry *e)
{
    struct metadata_machine *m = machine;
    if (e->index <= store_facts(m->store)->applied_index) return;
    if (m->entries_n > 0 || !apply_entry(m, e)) let_wait(m, e);
}

/* ---- facts passed on ---- */

static void on_role_changed(void *machine, enum replica_role role, uint32_t term, uint64_t leader)
{
    struct metadata_machine *m = machine;
    if (role != REPLICA_LEADER || term != m->serving_untold) m->serving_untold = 0;
    m->events->role_changed(m->owner, role, term, leader);
}

static void on_serving(void *machine, uint32_t term)
{
    tell_serving(machine, term);
}

static void on_applied(void *machine, uint64_t index)
{
    struct metadata_machine *m = machine;
    m->events->applied(m->owner);
}

static void on_stopped(void *machine, enum status why, const char *text)
{
    struct metadata_machine *m = machine;
    m->serving_untold = 0;
    m->events->stopped(m->owner, why, text);
}

/* ---- checkpoint, export, import ---- */

static void answer_checkpoint(struct env_deferred *d)
{
    struct metadata_machine *m = CONTAINER_OF(d, struct metadata_machine, checkpoint_done);
    struct state_checkpoint *op = m->checkpoint_op;
    m->checkpoint_op = NULL;
    uint64_t index = op->index;
    enum status status = snapshot_checkpoint(m->store, &index);
    op->state_name[0] = '\0'; /* it lies in the database, not in a file of its own */
    if (index < op->index) op->index = index;
    op->cb(op, status);
}

static void on_checkpoint(void *machine, struct state_checkpoint *op)
{
    struct metadata_machine *m = machine;
    ASSERT(m->checkpoint_op == NULL);
    m->checkpoint_op = op;
    env_defer(m->env, &m->checkpoint_done, answer_checkpoint);
}

static void export_done(struct snapshot_export *x, enum status result)
{
    struct metadata_machine *m = CONTAINER_OF(x, struct metadata_machine, export);
    struct state_export *op = m->export_op;
    m->export_op = NULL;
    op->index = x->index;
    op->cb(op, result);
}

static void on_export(void *machine, struct state_export *op)
{
    struct metadata_machine *m = machine;
    ASSERT(m->export_op == NULL);
    m->export_op = op;
    m->export.store = m->store;
    m->export.cb = export_done;
    ASSERT(strlen(op->path) < sizeof m->export.path);
    strcpy(m->export.path, op->path);
    snapshot_export_start(&m->export);
}

static void drop_waiting(struct metadata_machine *m)
{
    while (!list_is_empty(&m->entries))
        free_waiting(m, LIST_ENTRY(m->entries.next, struct waiting_entry, node));
    env_timer_stop(m->env, &m->retry);
}

/* At every start: the state is in the database already, and the file of the last import, if the
 * checkpoint still names one, is older. Only one that knows more is taken. */
static enum status take_import(struct metadata_machine *m, const struct state_import *op)
{
    uint64_t applied = store_facts(m->store)->applied_index;
    if (op->index <= applied) return STATUS_OK;
    if (op->path == NULL) {
        TRACE_ERROR(m->env->trace,
                    "metadata lost: the database is older than the checkpoint "
                    "checkpoint_index=%llu applied_index=%llu",
                    (unsigned long long)op->index, (unsigned long long)applied);
        return STATUS_FAULTY;
    }
    struct err err;
    enum status status = snapshot_import(m->store, op->path, op->index, &err);
    if (status != STATUS_OK) {
        TRACE_ERROR(m->env->trace, "metadata snapshot rejected error=\"%s\"", err.text);
        return status == STATUS_DISK_FULL ? status : STATUS_FAULTY;
    }
    drop_waiting(m);
    m->events->replaced(m->owner);
    return STATUS_OK;
}

static void answer_import(struct env_deferred *d)
{
    struct metadata_machine *m = CONTAINER_OF(d, struct metadata_machine, import_done);
    struct state_import *op = m->import_op;
    m->import_op = NULL;
    if (m->export_op != NULL) { /* a follower that is far behind exports to nobody */
        snapshot_export_cancel(&m->export);
        export_done(&m->export, STATUS_CANCELED);
    }
    op->cb(op, take_import(m, op));
}

static void on_import(void *machine, struct state_import *op)
{
    struct metadata_machine *m = machine;
    ASSERT(m->import_op == NULL);
    m->import_op = op;
    env_defer(m->env, &m->import_done, answer_import);
}

static void on_closed(void *machine)
{
    struct metadata_machine *m = machine;
    m->events->closed(m->owner);
}

/* ---- life ---- */

const struct state_machine metadata_machine_table = {
    .apply = on_apply,
    .role_changed = on_role_changed,
    .serving = on_serving,
    .applied = on_applied,
    .checkpoint = on_checkpoint,
    .export_state = on_export,
    .import_state = on_import,
    .stopped = on_stopped,
    .closed = on_closed,
};

void metadata_machine_new(struct env *env, struct store *store,
                          const struct metadata_events *events, void *owner,
                          struct metadata_machine **out)
{
    struct metadata_machine *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->env = env;
    m->store = store;
    m->events = events;
    m->owner = owner;
    list_init(&m->waiters);
    list_init(&m->entries);
    *out = m;
}

void metadata_machine_free(struct metadata_machine *m)
{
    if (m == NULL) return;
    while (!list_is_empty(&m->waiters)) list_remove(m->waiters.next);
    drop_waiting(m);
    if (m->export_op != NULL) snapshot_export_cancel(&m->export);
    env_defer_cancel(&m->checkpoint_done);
    env_defer_cancel(&m->import_done);
    free(m);
}
