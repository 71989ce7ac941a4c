/* controller -- the program: what it owns, in the order in which it is built.
 *
 *   node (identity, links, service, raft host) -> metadata group (store, machine, replica)
 *   -> broker sessions -> reconciler, quorum, page scrub -> listener -> founder (finds or founds the cluster)
 *
 * life    controller_open (blocking, before the loop runs) -> controller_stop (leadership moves away
 *         first) -> on_stopped -> controller_free
 * owner   main, or the simulator; one per process */
#ifndef FLOTILLA_CONTROLLER_CONTROLLER_H
#define FLOTILLA_CONTROLLER_CONTROLLER_H

#include "common/config/config.h"
#include "common/control/node.h"
#include "controller/founder.h"
#include "controller/metadata_group.h"
#include "controller/quorum.h"
#include "controller/reconciler.h"
#include "controller/sessions.h"

struct allow;
struct listener;
struct page_scrub;

struct controller {
    struct env *env;
    const struct config_controller *config;
    struct node node;
    struct metadata_group *metadata;
    struct founder *founder;
    struct sessions *sessions;
    struct reconciler *reconciler;
    struct quorum *quorum;
    struct page_scrub *page_scrub; /* the log is scrubbed by the raft host */
    struct allow *allow;           /* the configured list */
    struct allow *controllers;     /* addresses of controllers, configured and members */
    struct listener *listener;
    bool is_stopping;
    uint64_t leading_since_ms; /* right after that not every broker was heard of */
    /* Counts changes of who is alive: told to brokers with the metadata. */
    uint64_t alive_version;
    /* Requests that wait: for newer metadata (api/get_topic_metadata), for topics (api/waits). */
    struct list watches, waits;
    struct env_timer watches_again; /* news that could not be told at once */
    uint64_t watches_rest_until_us;
    /* A newcomer that `controller add` asks to be linked to before it is a member. */
    struct list candidates;
    /* private */
    struct node_program program;
    struct env_deferred peers; /* whom to be linked to */
    struct command_op found;
    bool is_finding;
    int closing;
    void (*on_stopped)(void *arg);
    void *on_stopped_arg;
};

/* What its configuration means for its node; program and owner are the caller's. */
struct node_opts controller_node_opts(struct env *env, const struct config_controller *config);
enum status controller_open(struct env *env, const struct config_controller *config,
                            struct controller **out, struct err *err);
void controller_stop(struct controller *c, void (*on_stopped)(void *arg), void *arg);
void controller_free(struct controller *c);
/* Member of a founded cluster with a known leader; else why not. */
bool controller_is_ready(const struct controller *c, char reason[256]);

/* The controller of a request. */
struct controller *controller_of(const struct request *r);
/* It leads and commands may be proposed. */
bool controller_leads(const struct controller *c);
/* Node id of whoever leads, -1 = unknown. */
int32_t controller_leader(const struct controller *c);

/* A link to this address is kept from controller_meet to controller_part; see api/admin_nodes. */
struct candidate {
    struct process_id process;
    struct env_address at;
    void (*on_greeted)(struct candidate *x, const struct greeting *theirs);
    void (*on_end)(struct candidate *x); /* parted: this controller leads no more, or stops */
    /* private */
    struct list node;
};
void controller_meet(struct controller *c, struct candidate *x);
void controller_part(struct controller *c, struct candidate *x);

#endif
