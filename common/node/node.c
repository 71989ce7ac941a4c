/* Birth, in the order in which things depend on each other     and when it fails
 * 1 identity_open      lock, boot + 1, durable                 another process, another node: refused
 * 2 hard_state_open    before the first step of any replica    damaged blocks: their replicas only
 * 3 host, journal, links                                       out of descriptors: said
 * The end, in reverse
 * 1 on_host_closed     leaderships moved, logs closed clean; what waits is answered
 * 2 on_drained         answers had DRAIN_MS to leave
 * 3 on_mesh_closed     no link is left, nobody calls back
 * 4 on_service_closed  connections gone: node_free */
#include "common/node/node.h"
#include "common/node/heartbeat_writer.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/node/directory_check.h"
#include "common/node/node_checks.h"
#include "common/node/node_copies.h"
#include "common/node/node_metrics.h"
#include "common/node/node_security.h"
#include "common/node/old_release.h"
#include "common/node/peer_certificates.h"
#include "common/node/verdict.h"
#include "common/node/witness.h"
#include "common/raft/commit_marks.h"
#include "common/raft/host_restore.h"
#include "common/remote/bucket_node.h"
#include "common/rpc/hello_race.h"
#include "common/storage/journal.h"
#include "proto/gen/api.h"
#include "proto/gen/peer_frame.h"

enum { DRAIN_MS = 100, TELL_AGE_MS = 5000 };

static void on_peer_up(void *owner, struct process_id p, const struct greeting *theirs);
static void on_peer_down(void *owner, struct process_id p, bool proven_dead);
static void on_peer_writable(void *owner, struct process_id p);
static uint64_t peer_grace_ms(void *owner, struct process_id p);
static void on_host_closed(struct host_close *op);
static void on_drained(struct env_timer *t);
static void on_older(struct env_timer *t);
static void on_mesh_closed(void *arg);
static void on_service_closed(void *arg);

static const struct mesh_events mesh_events = {
    .on_up = on_peer_up,
    .on_down = on_peer_down,
    .on_writable = on_peer_writable,
};

struct node *node_of(const struct request *r)
{
    return service_owner(r->service);
}

/* ---- what the host and the service ask for ---- */

static enum status send_frame(void *owner, struct process_id to, struct piece *take_pieces,
                              size_t n)
{
    return mesh_send_frame(((struct node *)owner)->mesh, to, take_pieces, n);
}

static size_t peer_queued_bytes(void *owner, struct process_id to)
{
    return mesh_queued_bytes(((struct node *)owner)->mesh, to);
}

static bool is_known(void *owner)
{
    const struct node *n = owner;
    return n->identity.standing == STANDING_MEMBER && acquaintances_have_taken_us(n->known);
}

static enum status authorize(void *owner, const struct request *r, struct err *err)
{
    struct node *n = owner;
    if (r->caller != NULL && r->caller->said_hello)
        acquaintances_heard(n->known, &r->caller->greeting);
    return n->program->authorize(n->owner, r, err);
}

static bool on_unsupported(void *owner, struct request *take_r)
{
    struct node *n = owner;
    return n->program->on_unsupported != NULL && n->program->on_unsupported(n->owner, take_r);
}

static void on_caller_gone(void *owner, struct caller *c)
{
    struct node *n = owner;
    if (c->said_hello) acquaintances_disconnected(n->known, &c->greeting);
    if (n->program->on_caller_gone != NULL) n->program->on_caller_gone(n->owner, c);
}

/* ---- birth ---- */

/* Votes may be missing only where no replica can have cast one: P6. */
static bool has_replicas(struct node *n, const char *folder)
{
    static const char *const places[] = { "partitions", "metadata" };
    char path[256];
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        snprintf(path, sizeof path, "%s/%s", folder, places[i]);
        if (env_path_exists(n->env, path) != STATUS_NOT_FOUND) return true;
    }
    return false;
}

static enum status hard_state_begin(struct node *n, const char *folder, struct hard_state **out,
                                    struct err *err)
{
    char path[256];
    snprintf(path, sizeof path, "%s/hard-state", folder);
    bool may_create = !has_replicas(n, folder);
    enum status s = hard_state_open(n->env, path, may_create, out, err);
    if (s == STATUS_DISK_FULL && reserve_give_up(n->env, folder))
        s = hard_state_open(n->env, path, may_create, out, err);
    if (s == STATUS_OK) hard_state_on_disk_full(*out, reserve_give_up);
    if (s == STATUS_NOT_FOUND)
        err_set(
            err,
            "%s is missing, so the Raft terms and votes of this node's replicas are lost and they must not vote again. Restart this node with an empty data directory and replace it",
            path);
    return s;
}

static enum status host_begin(struct node *n, const struct node_opts *o, struct err *err)
{
    struct hard_state *hard_state = NULL;
    enum status s = hard_state_begin(n, o->data_folder, &hard_state, err);
    if (s != STATUS_OK) return s;
    s = verdict_apply_accept(&n->identity, hard_state, err);
    struct host_options ho = {
        .env = n->env,
        .metrics = n->metrics,
        .account = &n->account,
        .self = o->self,
        .boot = n->identity.boot,
        .data_folder = o->data_folder,
        .hard_state = hard_state,
        .sync_mode = o->sync_mode,
        .segment_bytes = o->segment_bytes,
        .tail_budget_bytes = o->tail_bytes,
        .election_timeout_ms = o->election_timeout_ms,
        .tick_ms = o->tick_ms,
        .scrub_every_ms = o->scrub_every_ms,
        .send_frame = send_frame,
        .peer_queued_bytes = peer_queued_bytes,
        .is_known = is_known,
        .ask = node_ask,
        .ask_cancel = node_ask_cancel,
        .owner = n,
    };
    if (s == STATUS_OK) s = host_new(&ho, &n->host, err);
    if (s != STATUS_OK) hard_state_close(hard_state);
    if (s == STATUS_OK && o->self.role == PROCESS_BROKER) {
        commit_marks_open(n->host, n->identity.draw);
        commit_marks_persist(n->host, n->identity.feature_level);
    }
    return s;
}

/* A controller has one log, so it would gain nothing. */
static enum status journal_begin(struct node *n, const struct node_opts *o, struct err *err)
{
    struct rlog_shard *shard = host_shard(n->host);
    if (o->self.role != PROCESS_BROKER) return STATUS_OK;
    enum status s = journal_open(
        &(struct journal_options){
            .env = n->env,
            .hard_state = shard->hard_state,
            .folder = o->data_folder,
            .file_bytes = o->journal_bytes,
            .entries_bytes = o->tail_bytes / 4,
        },
        &n->journal, err);
    shard->journal = n->journal;
    return s;
}

/* Logs count on the order in which ext4 writes data and sizes. */
static void warn_of_writeback(struct node *n, const char *folder)
{
    struct env_disk disk;
    if (env_path_disk(n->env, folder, &disk) != STATUS_OK || !disk.is_writeback) return;
    TRACE_WARN(
        n->env->trace,
        "unsafe file system: ext4 with data=writeback or without a journal can expose stale data after a power loss; mount it with data=ordered directory=%s",
        folder);
}

static double account_used(void *arg)
{
    return (double)((struct account *)arg)->used_bytes;
}

enum status node_open(struct node *n, const struct node_opts *opts, struct err *err)
{
    *n = (struct node){ .env = opts->env, .program = opts->program, .owner = opts->owner };
    n->opened_ms = env_now_ms(n->env);
    enum status s = identity_open(opts->env, opts->data_folder, opts->self, &n->identity, err);
    if (s != STATUS_OK) return s;
    snprintf(n->identity.host, sizeof n->identity.host, "%s", opts->host);
    n->identity.port = opts->port;
    n->metrics = metrics_new();
    account_init(&n->account, opts->memory_bytes);
    metrics_gauge(
        n->metrics, "memory_account_bytes",
        "Bytes of the memory budget in use by requests, responses, and unsynced or cached records.",
        account_used, &n->account);
    n->known = acquaintances_new(n->env);
    warn_of_writeback(n, opts->data_folder);
    s = verdict_apply_replace(&n->identity, err);
    if (s == STATUS_OK) s = host_begin(n, opts, err);
    if (s == STATUS_OK) s = journal_begin(n, opts, err);
    if (s != STATUS_OK) {
        node_free(n);
        return s;
    }
    n->identity.age = n->identity.age_at_start = host_age(n->host);
    env_timer_start(n->env, &n->aging, TELL_AGE_MS, on_older);
    n->mesh = mesh_new(&(struct mesh_opts){ .env = n->env,
                                            .account = &n->account,
                                            .self = &n->identity,
                                            .known = n->known,
                                            .events = &mesh_events,
                                            .grace_ms = peer_grace_ms,
                                            .owner = n });
    n->service = service_new(&(struct service_opts){ .env = n->env,
                                                     .account = &n->account,
                                                     .metrics = n->metrics,
                                                     .rows = n->program->rows,
                                                     .rows_n = n->program->rows_n,
                                                     .owner = n,
                                                     .authorize = authorize,
                                                     .on_caller_gone = on_caller_gone,
                                                     .on_unsupported = on_unsupported });
    if (opts->remote != NULL && config_remote_is_set(opts->remote))
        n->bucket = bucket_new(&(struct bucket_opts){ .env = n->env,
                                                      .config = opts->remote,
                                                      .metrics = n->metrics,
                                                      .cluster_id = &n->identity.cluster_id,
                                                      .name_writer = heartbeat_name_writer,
                                                      .find_writer = heartbeat_find_writer,
                                                      .arg = n });
    if (n->bucket != NULL) heartbeat_note_controllers(n, opts->controllers);
    n->witness = witness_new(n);
    n->check = directory_check_new(n);
    node_metrics_open(n);
    node_checks_open(n);
    reserve_open(&n->reserve, n->env, n->identity.folder);
    return STATUS_OK;
}

/* Others remember how old our folder was: an older copy of it, started in its place, is none of us. */
static void on_older(struct env_timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, aging);
    env_timer_start(n->env, t, TELL_AGE_MS, on_older);
    n->identity.age = host_age(n->host);
    node_checks_refresh(n);
    old_release_check_links(n);
    mesh_greet(n->mesh);
    if (n->program->on_older != NULL) n->program->on_older(n->owner);
    witness_save(n->witness);
}

/* ---- peers ---- */

static void on_peer_up(void *owner, struct process_id p, const struct greeting *theirs)
{
    struct node *n = owner;
    old_release_check_peer(n, link_name(mesh_link(n->mesh, p)), theirs->feature_level_max);
    /* What an earlier run sent may still be on its way. With another folder boots are counted anew, and the
     * host would take those frames for the newer ones. */
    service_cut_callers(n->service, theirs);
    host_peer_up(n->host, p);
    if (n->program->on_greeted != NULL) n->program->on_greeted(n->owner, theirs, GREETING_SAME);
    if (n->program->on_peer_up != NULL) n->program->on_peer_up(n->owner, p);
}

static void on_peer_down(void *owner, struct process_id p, bool proven_dead)
{
    struct node *n = owner;
    host_peer_down(n->host, p, proven_dead);
    if (n->program->on_peer_down != NULL) n->program->on_peer_down(n->owner, p, proven_dead);
}

static void on_peer_writable(void *owner, struct process_id p)
{
    host_peer_writable(((struct node *)owner)->host, p);
}

static uint64_t peer_grace_ms(void *owner, struct process_id p)
{
    return host_peer_grace_ms(((struct node *)owner)->host, p);
}

/* ---- rows of every program ---- */

/* A copy of this cluster can say all that the original says, but cannot respond at its addresses.
 * A new run is therefore admitted, and remembered, only after this node has called it.
 * An outdated caller is rejected as such, because that makes it check its data directory.
 *
 * Until then, this node rejects the Hello, shows its own run, and calls back. Every controller
 * calls every broker for that purpose. */
static const char *may_greet(void *hello, const struct greeting *theirs,
                             const struct caller *caller)
{
    struct request *r = hello;
    struct node *n = node_of(r);
    const struct hello_request *q = REQUEST_DECODED(r, hello);
    const struct greeting *seen = acquaintances_latest_run(n->known, theirs);
    const char *why = node_check_hello(n, theirs, caller);
    if (why != NULL || caller->said_hello || q->standing != STANDING_MEMBER ||
        uuid_is_zero(theirs->cluster_id) ||
        !uuid_equal(theirs->cluster_id, n->identity.cluster_id) ||
        acquaintances_has_run(n->known, theirs) ||
        (seen != NULL && greeting_is_outdated(theirs, seen)))
        return why;
    if (theirs->process.role == PROCESS_BROKER && n->program->check_new_broker_run != NULL)
        return n->program->check_new_broker_run(n->owner, r);
    return HELLO_UNCONFIRMED;
}

void node_handle_hello(struct request *take_r)
{
    struct node *n = node_of(take_r);
    struct greeting theirs;
    enum greeting_news news = GREETING_SAME;
    const struct hello_request *q = REQUEST_DECODED(take_r, hello);
    if (q->is_check) {
        witness_respond(n->witness, take_r);
        return;
    }
    bool is_first =
        q->standing == STANDING_MEMBER && take_r->caller != NULL && !take_r->caller->said_hello;
    struct secure_peer certified =
        take_r->caller != NULL ? take_r->caller->secure : (struct secure_peer){ 0 };
    bool is_admitted =
        hello_answer(take_r, &n->identity, n->known, may_greet, take_r, &theirs, &news);
    if (!is_admitted && news != GREETING_UNCONFIRMED) return;
    struct link *k = mesh_link(n->mesh, theirs.process);
    if (k != NULL) link_redial_now(k); /* it is there: no reason to wait out a back-off */
    if (!is_admitted) return;
    if (n->identity.process.role == PROCESS_CONTROLLER)
        peer_certificates_note(peer_certificates_of(n), &theirs, &certified);
    if (is_first) service_cut_callers(n->service, &theirs);
    if (news == GREETING_REBOOTED || news == GREETING_OTHER_FOLDER)
        host_peer_down(n->host, theirs.process, true);
    if (n->program->on_greeted != NULL) n->program->on_greeted(n->owner, &theirs, news);
}

void node_handle_peer_frame(struct request *take_r)
{
    struct node *n = node_of(take_r);
    struct peer_frame_request q;
    peer_frame_request_decode(&take_r->body, 0, &take_r->arena, &q);
    if (reader_done(&take_r->body) != STATUS_OK || take_r->caller == NULL) {
        request_hang_up(take_r, "malformed PeerFrame request");
        return;
    }
    const struct greeting *from = &take_r->caller->greeting;
    enum status s = host_receive_from(n->host, from->process, from->draw, records_piece(&q.frame));
    if (s == STATUS_OK)
        request_drop(take_r);
    else
        request_hang_up(take_r, "corrupt or invalid Raft frame");
}

/* ---- the end ---- */

void node_close(struct node *n, uint64_t transfer_ms, void (*on_closed)(void *arg), void *arg)
{
    n->on_closed = on_closed;
    n->on_closed_arg = arg;
    n->host_closing.cb = on_host_closed;
    host_close_start(n->host, transfer_ms, &n->host_closing);
}

static void on_host_closed(struct host_close *op)
{
    struct node *n = CONTAINER_OF(op, struct node, host_closing);
    env_timer_stop(n->env, &n->aging);
    if (n->program->on_replicas_closed != NULL) n->program->on_replicas_closed(n->owner);
    service_drain(n->service);
    env_timer_start(n->env, &n->draining, DRAIN_MS, on_drained);
}

static void on_drained(struct env_timer *t)
{
    struct node *n = CONTAINER_OF(t, struct node, draining);
    mesh_close(n->mesh, on_mesh_closed, n);
}

static void on_mesh_closed(void *arg)
{
    struct node *n = arg;
    service_close(n->service, on_service_closed, n);
}

static void on_witness_closed(void *arg)
{
    struct node *n = arg;
    reserve_close(&n->reserve, n->on_closed, n->on_closed_arg);
}

static void on_check_closed(void *arg)
{
    struct node *n = arg;
    witness_close(n->witness, on_witness_closed, n);
}

static void on_bucket_closed(void *arg)
{
    struct node *n = arg;
    directory_check_close(n->check, on_check_closed, n);
}

static void on_service_closed(void *arg)
{
    struct node *n = arg;
    if (n->bucket != NULL)
        bucket_close(n->bucket, on_bucket_closed, n);
    else
        on_bucket_closed(n);
}

void node_free(struct node *n)
{
    directory_check_free(n->check);
    witness_free(n->witness);
    bucket_free(n->bucket);
    service_free(n->service);
    mesh_free(n->mesh);
    if (n->host != NULL) host_free(n->host);
    journal_free(n->journal);
    acquaintances_free(n->known);
    metrics_free(n->metrics);
    node_security_free(n);
    identity_close(&n->identity);
}
