/* Prepares the directory of a replica that is to start.
 *
 * 1. A replica that is new to this broker joins a queue. Any other replica goes to step 3.
 * 2. At the end of the event-loop iteration, or when a batch ends, the queue becomes a batch. One
 *    job creates all its directories and shares the syncs among them (rlog_create_all).
 * 3. A replica that the batch did not create, or that had too few companions, gets a job of its
 *    own. That job verifies an existing directory or creates one, and explains every failure.
 * 4. hosting_created opens the replica or reports the failure.
 *
 * A new Raft group costs an election and then heartbeats until it sleeps. Thousands at once would
 * saturate the event loop, miss their election timeouts and never get to sleep. The queue therefore
 * waits while SETTLING_MAX new replicas are awake. A group sleeps only when all its replicas run, so
 * this also keeps the brokers in step, and the preferred replicas win their elections. */
#include <stdlib.h>

#include "broker/partition/catalog_impl.h"
#include "common/base/assert.h"
#include "common/raft/life.h"
#include "common/raft/sleep.h"
#include "common/storage/rlog_create.h"

enum {
    /* syncfs also waits for other programs' data, which one or two directories do not justify. */
    BATCH_MIN = 3,
    BATCH_MAX = 256,
    /* One batch writes while the other syncs. The other job threads stay free for running logs. */
    BATCHES_MAX = 2,
    SETTLING_MAX = 1024,
    /* A replica that gets writes, or that lacks its peers, counts for only this long. */
    SETTLING_MS = 3000,
    SETTLING_POLL_MS = 20,
};

struct creation {
    struct hosting *hosting;
    const struct catalog_start *start;
    char folder[FOLDER_PATH_SIZE];
    struct list queued; /* catalog.creations */
    struct env_job job;
    bool is_new;
    enum status result;
    struct err err;
};

struct creation_batch {
    struct catalog *catalog;
    struct list node; /* catalog.creation_batches */
    struct env_job job;
    size_t n;
    struct creation *members[BATCH_MAX];
    struct rlog_creation logs[BATCH_MAX];
};

static void start_batches(struct catalog *c);

/* ---- 4 ---- */

static void finish(struct creation *x, enum folder_origin origin)
{
    x->hosting->creation = NULL;
    x->hosting->settles_by_ms = env_now_ms(x->hosting->catalog->env) + SETTLING_MS;
    hosting_created(x->hosting, x->start, x->result, origin, &x->err);
    free(x);
}

/* ---- 3 ---- */

/* The number of initial voters; 0 for a replica that joins an existing Raft group. */
static size_t founders_of(const struct catalog_start *op)
{
    return op->is_join ? 0 : op->members_n;
}

/* Moves the directory that catalog_refound has prepared into place. */
static enum status put_in_place(struct creation *x)
{
    const struct catalog *c = x->hosting->catalog;
    char name[FOLDER_NAME_SIZE], from[STORAGE_PATH_SIZE];
    folder_name(&x->hosting->id, name);
    path_join(from, c->refound_folder, name);
    enum status s = env_path_rename(c->env, from, x->folder);
    if (s == STATUS_OK) {
        durable_sync_folder(c->env, c->partitions_folder);
        durable_sync_folder(c->env, c->refound_folder);
    } else {
        env_failure_explain(c->env, s, from, &x->err);
    }
    return s;
}

static enum status create_folder(struct creation *x)
{
    const struct hosting *h = x->hosting;
    if (x->start->is_refounded) return put_in_place(x);
    if (h->had_folder) {
        err_set(
            &x->err,
            "%s is missing. The replica may have voted, so it cannot start empty and must be replaced.",
            x->folder);
        return STATUS_FAULTY;
    }
    x->is_new = true;
    return replica_create_folder(h->catalog->env, x->folder, &h->id, x->start->members,
                                 founders_of(x->start), &x->err);
}

static void single_work(struct env_job *job)
{
    struct creation *x = CONTAINER_OF(job, struct creation, job);
    const struct rlog_id *id = &x->hosting->id;
    struct rlog_id found;
    x->result = rlog_identify(job->env, x->folder, &found);
    if (x->result == STATUS_NOT_FOUND) {
        x->result = create_folder(x);
    } else if (x->result != STATUS_OK) {
        env_failure_explain(job->env, x->result, x->folder, &x->err);
    } else if (!is_same_partition(&found, id) || found.raft_group != id->raft_group ||
               found.replica_id != id->replica_id) {
        err_set(&x->err, "%s belongs to another replica", x->folder);
        x->result = STATUS_CONFLICT;
    } else if (!x->start->is_join) { /* It must have been created with the same members. */
        x->result = replica_create_folder(job->env, x->folder, id, x->start->members,
                                          x->start->members_n, &x->err);
    }
}

static void on_single_done(struct env_job *job)
{
    struct creation *x = CONTAINER_OF(job, struct creation, job);
    catalog_job_done(x->hosting->catalog);
    finish(x, x->is_new ? FOLDER_CREATED : FOLDER_FOUND);
}

static void start_single(struct creation *x)
{
    struct catalog *c = x->hosting->catalog;
    if (!c->is_quiet) {
        catalog_spawn(c, &x->job, single_work, on_single_done);
        return;
    }
    x->result = STATUS_CLOSED;
    finish(x, FOLDER_FOUND);
}

/* ---- 2 ---- */

static void batch_work(struct env_job *job)
{
    struct creation_batch *b = CONTAINER_OF(job, struct creation_batch, job);
    struct buf *configurations[BATCH_MAX];
    size_t n = b->n;
    for (size_t i = 0; i < n; i++) {
        const struct creation *x = b->members[i];
        b->logs[i].folder = x->folder;
        configurations[i] = replica_birth(&x->hosting->id, x->start->members, founders_of(x->start),
                                          &b->logs[i].birth);
    }
    rlog_create_all(job->env, b->logs, n);
    for (size_t i = 0; i < n; i++) buf_unref(configurations[i]);
}

static void on_batch_done(struct env_job *job)
{
    struct creation_batch *b = CONTAINER_OF(job, struct creation_batch, job);
    struct catalog *c = b->catalog;
    list_remove(&b->node);
    c->creation_batches_n--;
    for (size_t i = 0; i < b->n; i++) {
        if (b->logs[i].is_created)
            finish(b->members[i], FOLDER_CREATED_IN_BATCH);
        else
            start_single(b->members[i]);
    }
    free(b);
    start_batches(c);
    catalog_job_done(c);
}

static struct creation *dequeue(struct catalog *c)
{
    struct creation *x = LIST_ENTRY(list_pop_front(&c->creations), struct creation, queued);
    c->creations_n--;
    ASSERT(!list_is_linked(&x->hosting->settling));
    list_push_back(&c->settling, &x->hosting->settling);
    c->settling_n++;
    return x;
}

void creation_forget(struct hosting *h)
{
    h->catalog->settling_n -= list_is_linked(&h->settling);
    list_remove(&h->settling);
}

static bool has_settled(const struct hosting *h)
{
    if (h->creation != NULL) return false;
    const struct replica *r = h->partition != NULL ? partition_replica(h->partition) : NULL;
    return r == NULL || replica_is_asleep(r) || env_now_ms(h->catalog->env) >= h->settles_by_ms;
}

/* Whether the next batch fits beside the replicas that are still settling. */
static bool has_room(struct catalog *c)
{
    size_t next_n = c->creations_n < BATCH_MAX ? c->creations_n : BATCH_MAX;
    if (c->settling_n + next_n <= SETTLING_MAX) return true;
    LIST_FOR_EACH_SAFE(node, &c->settling)
    {
        struct hosting *h = LIST_ENTRY(node, struct hosting, settling);
        if (has_settled(h)) creation_forget(h);
    }
    return c->settling_n + next_n <= SETTLING_MAX;
}

static void start_batch(struct catalog *c)
{
    struct creation_batch *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->catalog = c;
    while (b->n < BATCH_MAX && c->creations_n > 0) b->members[b->n++] = dequeue(c);
    list_init(&b->node);
    list_push_back(&c->creation_batches, &b->node);
    c->creation_batches_n++;
    catalog_spawn(c, &b->job, batch_work, on_batch_done);
}

static void on_settling_poll(struct env_timer *t)
{
    start_batches(CONTAINER_OF(t, struct catalog, settling_poll));
}

static void start_batches(struct catalog *c)
{
    while (c->creations_n > 0 && c->creation_batches_n < BATCHES_MAX) {
        if (!has_room(c)) {
            env_timer_start(c->env, &c->settling_poll, SETTLING_POLL_MS, on_settling_poll);
            return;
        }
        if (c->may_syncfs && c->creations_n >= BATCH_MIN)
            start_batch(c);
        else
            start_single(dequeue(c));
    }
}

void creations_cancel(struct catalog *c)
{
    ASSERT(c->is_quiet);
    env_timer_stop(c->env, &c->settling_poll);
    while (c->creations_n > 0) start_single(dequeue(c));
}

static void on_turn(struct env_deferred *d)
{
    start_batches(CONTAINER_OF(d, struct catalog, creation_turn));
}

/* ---- 1 ---- */

void creation_start(struct hosting *h, const struct catalog_start *op)
{
    struct catalog *c = h->catalog;
    struct creation *x = calloc(1, sizeof *x);
    ASSERT(x != NULL && h->creation == NULL);
    h->creation = x;
    x->hosting = h;
    x->start = op;
    hosting_folder(h, x->folder);
    if (h->had_folder || op->is_refounded) {
        start_single(x);
        return;
    }
    list_init(&x->queued);
    list_push_back(&c->creations, &x->queued);
    c->creations_n++;
    env_defer(c->env, &c->creation_turn, on_turn);
}

void creations_free(struct catalog *c)
{
    env_defer_cancel(&c->creation_turn);
    env_timer_stop(c->env, &c->settling_poll);
    for (struct list *node; (node = list_pop_front(&c->creation_batches)) != NULL;)
        free(LIST_ENTRY(node, struct creation_batch, node));
    for (struct hosting *h = c->hostings; h != NULL; h = h->hh.next) {
        free(h->creation);
        h->creation = NULL;
    }
}
