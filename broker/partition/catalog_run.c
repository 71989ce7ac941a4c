/* Starting a replica                                  and when it fails
 * 1 catalog_start      may it? a hosting is made      tombstone, wrong topic: refused
 * 2 creation_start     whose folder is it; or a new    another's: CONFLICT; no room: nothing is left
 *                      one, durable                    behind; damaged: FAULTY
 * 3 hosting_created    the host opens it               -
 * 4 hosting_opened     it runs: whoever waited hears   faulty, full: they hear that; it stays and is
 *                                                      shown until somebody stops it
 * Stopping
 * 1 catalog_stop       waiting work of clients ends    being started: BUSY
 * 2 on_replica_closed  its log is closed clean; the    -
 *                      folder stays, or trash_start */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/catalog_impl.h"
#include "common/base/assert.h"

static void on_start_answer(struct env_deferred *d);
static void on_stop_answer(struct env_deferred *d);
static void on_replica_closed(struct replica_close *op);

/* ---- hostings ---- */

struct hosting *hosting_find(const struct catalog *c, uint64_t raft_group, uint64_t replica_id)
{
    struct hosting_key key = { raft_group, replica_id }, damaged = { 0, replica_id };
    struct hosting *h;
    HASH_FIND(hh, c->hostings, &key, sizeof key, h);
    if (h == NULL) HASH_FIND(hh, c->hostings, &damaged, sizeof damaged, h);
    return h;
}

static void note_change(const struct hosting *h)
{
    h->catalog->changed[h->catalog->generation++ % CHANGES_KEPT] = h->key;
}

struct hosting *hosting_new(struct catalog *c, const struct rlog_id *id)
{
    struct hosting *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    h->catalog = c;
    h->id = *id;
    h->key = (struct hosting_key){ id->raft_group, id->replica_id };
    h->state = HOSTING_STOPPED;
    list_init(&h->starts);
    list_init(&h->starting);
    list_init(&h->woken);
    list_init(&h->settling);
    list_init(&h->in_place);
    hosted_group_join(h);
    h->place = place_of(c, id);
    list_push_back(&h->place->hostings, &h->in_place);
    HASH_ADD(hh, c->hostings, key, sizeof h->key, h);
    note_change(h);
    return h;
}

void hosting_free(struct hosting *h)
{
    struct catalog *c = h->catalog;
    ASSERT(h->partition == NULL);
    ASSERT(list_is_empty(&h->starts));
    starting_end(h);
    creation_forget(h);
    hosted_group_leave(h);
    list_remove(&h->in_place);
    place_drop_if_unused(c, h->place);
    HASH_DEL(c->hostings, h);
    note_change(h);
    free(h->problem);
    free(h);
}

void hosting_folder(const struct hosting *h, char out[FOLDER_PATH_SIZE])
{
    char name[FOLDER_NAME_SIZE];
    folder_name(&h->id, name);
    snprintf(out, FOLDER_PATH_SIZE, "%s/%s", h->catalog->partitions_folder, name);
}

static void hosting_enter(struct hosting *h, enum hosting_state to)
{
    static const uint8_t to_allowed[] = {
        [HOSTING_CREATING] = 1u << HOSTING_STARTING | 1u << HOSTING_STOPPED,
        [HOSTING_STARTING] = 1u << HOSTING_RUNNING | 1u << HOSTING_STOPPING,
        [HOSTING_RUNNING] = 1u << HOSTING_STOPPING,
        [HOSTING_STOPPING] = 1u << HOSTING_STOPPED,
        [HOSTING_STOPPED] = 1u << HOSTING_CREATING | 1u << HOSTING_STARTING | 1u << HOSTING_DAMAGED,
        [HOSTING_DAMAGED] = 0,
    };
    ASSERT((to_allowed[h->state] >> to & 1u) != 0);
    h->state = to;
    note_change(h);
    ASSERT((h->partition != NULL) ==
           (to == HOSTING_STARTING || to == HOSTING_RUNNING || to == HOSTING_STOPPING));
}

void hosting_damage(struct hosting *h, const struct err *what)
{
    h->problem = strdup(what->text);
    ASSERT(h->problem != NULL);
    hosting_enter(h, HOSTING_DAMAGED);
    TRACE_ERROR(h->catalog->env->trace,
                "cannot start replica partition=%s-%d replica=%" PRIu64 " error=\"%s\"",
                h->place->topic->name, h->id.partition, h->id.replica_id, what->text);
}

/* ---- starting ---- */

static void start_answer(struct catalog_start *op, enum status result)
{
    op->result = result;
    env_defer(op->catalog->env, &op->answer, on_start_answer);
}

static void on_start_answer(struct env_deferred *d)
{
    struct catalog_start *op = CONTAINER_OF(d, struct catalog_start, answer);
    op->cb(op, op->result);
}

static void starts_answer(struct hosting *h, enum status result, const struct err *err)
{
    for (struct list *node; (node = list_pop_front(&h->starts)) != NULL;) {
        struct catalog_start *op = LIST_ENTRY(node, struct catalog_start, node);
        if (err != NULL) op->err = *err;
        start_answer(op, result);
    }
}

bool is_same_partition(const struct rlog_id *a, const struct rlog_id *b)
{
    return uuid_equal(a->topic_id, b->topic_id) && a->partition == b->partition &&
           uuid_equal(a->cluster_id, b->cluster_id);
}

/* What is said of one that runs: it may have stopped by itself. */
static enum status running_status(const struct hosting *h, struct err *err)
{
    struct replica_facts f;
    const struct replica *r = partition_replica(h->partition);
    if (r == NULL) return STATUS_CLOSED; /* this broker is stopping */
    replica_facts(r, &f);
    if (f.state == REPLICA_FAULTY) {
        err_set(err, "%s", f.problem != NULL ? f.problem : status_text(STATUS_FAULTY));
        return STATUS_FAULTY;
    }
    if (f.state == REPLICA_FULL && f.problem != NULL) {
        err_set(err, "%s", f.problem);
        return STATUS_IO;
    }
    if (f.state == REPLICA_FULL) {
        err_set(err, "%s: %s", replica_spec_of(r)->folder, status_text(STATUS_DISK_FULL));
        return STATUS_DISK_FULL;
    }
    return STATUS_OK;
}

static enum status may_start(const struct catalog *c, const struct catalog_start *op,
                             const struct hosting *h, struct err *err)
{
    const struct rlog_id *id = &op->spec.id;
    if (c->is_quiet) return STATUS_CLOSED;
    if (!c->is_open) {
        err_set(err, "the broker is still scanning its data directory");
        return STATUS_NOT_READY;
    }
    if (c->opts.is_tombstoned(c->opts.owner, id->raft_group, id->replica_id)) {
        err_set(err, "replica %" PRIu64 " of Raft group %" PRIu64 " was deleted from this broker",
                id->replica_id, id->raft_group);
        return STATUS_DELETED;
    }
    if (refound_holds(c, id->raft_group, id->replica_id)) {
        err_set(err, "the replica's log is being copied for a partition recovery");
        return STATUS_BUSY;
    }
    if (h == NULL) return STATUS_OK;
    if (h->state == HOSTING_DAMAGED) {
        err_set(err, "%s", h->problem);
        return STATUS_FAULTY;
    }
    if (!is_same_partition(&h->id, id)) {
        char folder[FOLDER_PATH_SIZE];
        hosting_folder(h, folder);
        err_set(err, "replica %" PRIu64 " belongs to a different partition, in %s", id->replica_id,
                folder);
        return STATUS_CONFLICT;
    }
    if (h->state == HOSTING_STOPPING) {
        err_set(err, "the replica is being stopped");
        return STATUS_BUSY;
    }
    return STATUS_OK;
}

/* It has a hard state, which comes after its folder: so it had one, however empty it is here now. */
static bool has_promised(const struct catalog *c, const struct rlog_id *id)
{
    struct hard_state_value v;
    return hard_state_get(host_shard(c->opts.host)->hard_state, id->raft_group, id->replica_id,
                          &v) == STATUS_OK;
}

void catalog_start(struct catalog *c, struct catalog_start *op)
{
    const struct rlog_id *id = &op->spec.id;
    struct hosting *h = hosting_find(c, id->raft_group, id->replica_id);
    op->catalog = c;
    op->was_running = false;
    op->err = (struct err){ { 0 } };
    op->answer = (struct env_deferred){ 0 };
    list_init(&op->node);
    enum status s = may_start(c, op, h, &op->err);
    if (s != STATUS_OK) {
        start_answer(op, s);
        return;
    }
    if (h != NULL && h->state == HOSTING_RUNNING) {
        op->was_running = true;
        start_answer(op, running_status(h, &op->err));
        return;
    }
    if (h == NULL) {
        h = hosting_new(c, id);
        h->is_first = true;
        h->had_folder = has_promised(c, id);
    }
    list_push_back(&h->starts, &op->node);
    if (h->state != HOSTING_STOPPED) return; /* another start is under way: one end for both */
    if (!h->is_first) h->had_folder = true;
    hosting_enter(h, HOSTING_CREATING);
    creation_start(h, op);
}

void hosting_created(struct hosting *h, const struct catalog_start *op, enum status result,
                     enum folder_origin origin, const struct err *err)
{
    struct catalog *c = h->catalog;
    if (result == STATUS_OK && !c->is_quiet) {
        char name[FOLDER_NAME_SIZE];
        folder_name(&h->id, name);
        strangers_remove(c, name);
        hosting_run(h, &op->spec, op, origin);
        return;
    }
    hosting_enter(h, HOSTING_STOPPED);
    starts_answer(h, c->is_quiet ? STATUS_CLOSED : result, err);
    if (h->is_first) hosting_free(h);
}

void hosting_run(struct hosting *h, const struct partition_spec *spec,
                 const struct catalog_start *op, enum folder_origin origin)
{
    struct catalog *c = h->catalog;
    /* What the cluster says may have changed since the start was sent, and is not said again. */
    const struct topic_config *config =
        h->place->topic->is_named ? &h->place->topic->config : &spec->config;
    struct replica_spec rs = {
        .id = h->id,
        .options = partition_log_options(config),
        .machine = &partition_machine,
        .is_new = origin == FOLDER_CREATED || origin == FOLDER_CREATED_IN_BATCH,
        .is_folder_synced = origin != FOLDER_FOUND,
        .skips_recovery = origin == FOLDER_CREATED_IN_BATCH,
    };
    if (op != NULL) {
        ASSERT(op->members_n <= MEMBERS_MAX);
        rs.is_founder = !op->is_join;
        rs.term_floor = op->is_join ? 0 : op->term_floor;
        rs.known_n = op->members_n;
        memcpy(rs.known, op->members, op->members_n * sizeof *op->members);
    }
    hosting_folder(h, rs.folder);
    h->is_first = false;
    h->partition = partition_new(&c->shard, spec);
    partition_configure(h->partition, config);
    rs.machine_arg = h->partition;
    /* P9. What a coordinator writes is little, and consumer groups cannot read without it. */
    rs.writes_little = partition_content(h->partition) != NULL;
    hosting_enter(h, HOSTING_STARTING);
    struct replica *replica;
    enum status s = host_start_replica(c->opts.host, &rs, &replica);
    ASSERT(s == STATUS_OK); /* every replica of this host is a hosting here */
    replica_set_topic(replica, spec->topic);
    partition_set_replica(h->partition, replica);
    starting_begin(h);
    c->opts.on_state(c->opts.owner, h->partition);
}

void hosting_opened(struct hosting *h)
{
    struct catalog *c = h->catalog;
    struct err err = { { 0 } };
    hosting_enter(h, HOSTING_RUNNING);
    enum status s = running_status(h, &err);
    starts_answer(h, s, &err);
    c->opts.on_state(c->opts.owner, h->partition);
}

/* ---- stopping ---- */

void stop_answer(struct catalog_stop *op, enum status result)
{
    op->result = result;
    env_defer(op->catalog->env, &op->answer, on_stop_answer);
}

static void on_stop_answer(struct env_deferred *d)
{
    struct catalog_stop *op = CONTAINER_OF(d, struct catalog_stop, answer);
    op->cb(op, op->result);
}

static void stop_stopped(struct catalog *c, struct hosting *h, struct catalog_stop *op)
{
    struct rlog_id id = { .cluster_id = c->cluster_id,
                          .topic_id = op->topic_id,
                          .partition = op->partition,
                          .raft_group = op->raft_group,
                          .replica_id = op->replica_id };
    if (!op->is_erase)
        stop_answer(op, STATUS_NOT_FOUND);
    else
        trash_start(c, h != NULL && h->id.raft_group != 0 ? &h->id : &id, op);
}

void catalog_stop(struct catalog *c, struct catalog_stop *op)
{
    struct hosting *h = hosting_find(c, op->raft_group, op->replica_id);
    op->catalog = c;
    op->answer = (struct env_deferred){ 0 };
    if (c->is_quiet || !c->is_open) {
        stop_answer(op, c->is_quiet ? STATUS_CLOSED : STATUS_NOT_READY);
        return;
    }
    if (refound_holds(c, op->raft_group, op->replica_id)) {
        stop_answer(op, STATUS_BUSY);
        return;
    }
    if (h == NULL || h->state == HOSTING_STOPPED || h->state == HOSTING_DAMAGED) {
        stop_stopped(c, h, op);
        return;
    }
    if (h->state == HOSTING_CREATING || h->state == HOSTING_STOPPING) {
        stop_answer(op, STATUS_BUSY);
        return;
    }
    struct err err;
    err_set(&err, "the replica was stopped before it had started");
    starts_answer(h, STATUS_CANCELED, &err);
    starting_end(h);
    hosting_enter(h, HOSTING_STOPPING);
    h->stop = op;
    partition_end(h->partition);
    host_stop_replica(c->opts.host, partition_replica(h->partition), &h->closing,
                      on_replica_closed);
}

/* The replica is gone: whoever still looks at the partition finds none. */
static void partition_leave(struct hosting *h)
{
    struct catalog *c = h->catalog;
    struct partition *p = h->partition;
    struct partition_facts f;
    partition_facts(p, &f);
    h->is_closing_committed = f.is_closing_committed;
    h->partition = NULL;
    hosting_enter(h, HOSTING_STOPPED);
    c->opts.on_state(c->opts.owner, p);
    partition_free(p);
}

static void on_replica_closed(struct replica_close *op)
{
    struct hosting *h = CONTAINER_OF(op, struct hosting, closing);
    struct catalog *c = h->catalog;
    struct catalog_stop *stop = h->stop;
    h->stop = NULL;
    partition_leave(h);
    if (stop->is_erase && !c->is_quiet)
        trash_start(c, &h->id, stop);
    else
        stop_answer(stop, stop->is_erase ? STATUS_CLOSED : STATUS_OK);
}
