/* node -- what a controller and a broker have in common: an identity, metrics, a memory account, hard
 * states, the raft host, the mesh of links to others, the service with its listeners. The programs
 * embed it, add their rows and their say on who may call.
 *
 *     client/peer -> service -> rows[key].handle            (node_handle_* for what is common)
 *     host -> send_frame -> mesh -> link -> peer's service -> node_handle_peer_frame -> its host
 *
 * life    node_open (blocking, before the loop runs) -> node_listen ... -> node_close -> on_closed ->
 *         node_free
 * owner   the program; loop thread */
#ifndef FLOTILLA_NODE_NODE_H
#define FLOTILLA_NODE_NODE_H

#include "common/base/diagnostics.h"
#include "common/identity/identity.h"
#include "common/identity/reserve.h"
#include "common/net/listener_limit.h"
#include "common/raft/host.h"
#include "common/rpc/mesh.h"
#include "common/rpc/service.h"

struct bucket;
struct config_remote;
struct directory_check;
struct hello_testimony;
struct node;
struct node_security;
struct witness;

/* The program's part; `owner` is given back everywhere. */
struct node_program {
    const struct api_row *rows; /* sorted by key; node's own handlers among them */
    size_t rows_n;
    /* As in service_opts. */
    enum status (*authorize)(void *owner, const struct request *r, struct err *err);
    bool (*on_unsupported)(void *owner, struct request *take_r);
    /* Whether that process may call from this address: NULL = yes, else why not. It has no side
     * effects, because the caller has proved nothing yet. NULL accepts all addresses. */
    const char *(*check_address)(void *owner, struct process_id process, const struct env_ip *ip);
    /* Whether this process may say hello: NULL = yes, else why not. Asked after the address and the
     * certificate have been checked (node_checks.h). */
    const char *(*may_greet)(void *owner, const struct greeting *theirs,
                             const struct caller *caller);
    /* Decides about a broker's run that has not responded on this node's own connection. Returns
     * HELLO_UNCONFIRMED, another reason, or NULL to let it register an address. A program without
     * it admits no such run. */
    const char *(*check_new_broker_run)(void *owner, const struct request *hello);
    /* A hello was accepted, on their link or on ours. */
    void (*on_greeted)(void *owner, const struct greeting *theirs, enum greeting_news news);
    void (*on_peer_up)(void *owner, struct process_id p);
    void (*on_peer_down)(void *owner, struct process_id p, bool proven_dead);
    void (*on_caller_gone)(void *owner, struct caller *c);
    /* For directory_check_start. The first calls directory_check_add_witness for every known node,
     * including this one. */
    void (*list_witnesses)(void *owner);
    void (*on_admitted)(void *owner);
    /* The cluster's level as far as this node knows it, or FEATURE_LEVEL_UNKNOWN (old_release.h).
     * NULL in a recovery, which raises no level. */
    int32_t (*feature_level)(void *owner);
    /* A peer checks its data directory. The program may add to the testimony. May be NULL. */
    void (*on_check)(void *owner, struct request *hello, struct hello_testimony *out);
    /* The operator has accepted this outdated directory. Blocking, and before the decision is stored,
     * so it may be repeated. May be NULL. */
    enum status (*prepare_accept)(void *owner, const struct hello_testimony *decision);
    /* The age has grown, and peers outside the mesh should hear of it. May be NULL. */
    void (*on_older)(void *owner);
    /* node_close: every replica is closed. The program answers what still waits. */
    void (*on_replicas_closed)(void *owner);
};

struct config_controllers;

struct node_opts {
    struct env *env;
    struct process_id self;
    const char *data_folder;
    size_t memory_bytes; /* of frames, unsynced and kept bytes: the account */
    size_t tail_bytes;
    enum sync_mode sync_mode;
    uint64_t segment_bytes;
    uint64_t journal_bytes; /* of one file; 0 = no journal is written */
    uint32_t election_timeout_ms, tick_ms;
    uint64_t scrub_every_ms; /* 0 = never */
    const char *host;        /* where others reach the control listener */
    uint16_t port;
    const struct config_remote *remote;           /* may be NULL */
    const struct config_controllers *controllers; /* needed with `remote` */
    const struct node_program *program;
    void *owner;
};

enum node_check { NODE_CHECK_ADDRESS, NODE_CHECK_CERTIFICATE, NODE_CHECK_ID, NODE_CHECKS };

struct node {
    struct env *env;
    uint64_t opened_ms;
    struct identity identity;
    struct acquaintances *known;
    struct metrics *metrics;
    struct account account;
    struct host *host;
    struct mesh *mesh;
    struct service *service;
    struct bucket *bucket; /* of tiered storage; NULL if none is configured */
    struct diagnostics diagnostics;
    struct listener_limit http_limit;
    struct directory_check *check;
    /* private */
    struct witness *witness;
    struct node_security *security;
    const struct node_program *program;
    void *owner;
    uint64_t failed_checks[NODE_CHECKS]; /* of Hello requests */
    char refusal[128];
    uint8_t controller_hashes[4 * LIMIT_CONTROLLERS]; /* see heartbeat_writer.h */
    size_t controller_hashes_bytes;
    struct journal *journal; /* NULL on a controller */
    struct reserve reserve;
    struct host_close host_closing;
    struct env_timer draining, aging;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* On failure nothing is left open and err says why, as identity_open and hard_state_open do. */
enum status node_open(struct node *n, const struct node_opts *opts, struct err *err);
/* Leaderships move away (at most transfer_ms), connections are drained, links end. */
void node_close(struct node *n, uint64_t transfer_ms, void (*on_closed)(void *arg), void *arg);
void node_free(struct node *n);

/* Rows of every program. */
void node_handle_hello(struct request *take_r);        /* 1005 */
void node_handle_peer_frame(struct request *take_r);   /* 1006 */
void node_handle_read_entries(struct request *take_r); /* 1012 */

/* `service_owner` of a node's requests. */
struct node *node_of(const struct request *r);

#endif
