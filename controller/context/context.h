/* The components of a running controller, as its request handlers see them.
 *
 * controller_open (controller/controller.h) creates the struct and controller_free releases it. It
 * is used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_CONTEXT_CONTEXT_H
#define FLOTILLA_CONTROLLER_CONTEXT_CONTEXT_H

#include "common/config/config.h"
#include "common/node/node.h"
#include "common/raft/catch_up.h"
#include "controller/bootstrap/founder.h"
#include "controller/context/outdated_nodes.h"
#include "controller/context/outsiders.h"
#include "controller/context/peer_access.h"
#include "controller/reconcile/quorum.h"
#include "controller/reconcile/reconciler.h"
#include "controller/reconcile/sessions.h"
#include "controller/remote/broker_buckets.h"
#include "controller/state/metadata_group.h"

struct alerter;
struct allow;
struct backup_monitor;
struct broker_rules;
struct console;
struct history;
struct history_collector;
struct mode_agreement;
struct listener;
struct cluster_restore;
struct mirroring;
struct page_scrub;
struct problem_metrics;
struct registry_router;
struct registry_server;
struct remote_purger;
struct schema_registry;
struct subscription_sweeper;

struct controller {
    struct env *env;
    const struct config_controller *config;
    struct node node;
    struct metadata_group *metadata;
    struct founder *founder;
    struct sessions *sessions;
    struct broker_rules *broker_rules;
    struct reconciler *reconciler;
    struct mode_agreement *modes;
    struct mirroring *mirroring;
    struct schema_registry *registry;
    struct registry_router *registry_router;
    struct broker_buckets broker_buckets;
    struct remote_purger *remote_purger; /* NULL without a bucket */
    struct cluster_restore *restore;     /* NULL without a bucket */
    struct backup_monitor *backups;      /* NULL without a bucket */
    struct subscription_sweeper *subscription_sweeper;
    struct quorum *quorum;
    struct history *history;
    struct history_collector *history_collector;
    struct alerter *alerter;
    struct notify_test *notify_closer; /* NULL unless a test alert may be open */
    struct problem_metrics *problem_metrics;
    struct access *access;         /* the reference that the service borrows */
    uint64_t access_version;       /* when the service was last told of it */
    uint64_t live_denies_version;  /* of `access`, when it last had no dead Deny */
    uint64_t live_denies_until_ms; /* when they are judged again anyway */
    struct peer_access peer_access;
    struct page_scrub *page_scrub; /* the log is scrubbed by the raft host */
    struct allow *allow;           /* the configured list */
    struct allow *controllers;     /* addresses of controllers, configured and members */
    struct listener *listener;
    struct console *console;                 /* main's; NULL if it is off, and in the simulator */
    struct registry_server *registry_server; /* likewise */
    bool is_stopping;
    uint64_t leading_since_ms; /* right after that not every broker was heard of */
    /* Counts changes of who is alive: told to brokers with the metadata. */
    uint64_t alive_version;
    /* Requests that wait: for newer metadata (api/get_topic_metadata), for topics (api/waits). */
    struct list watches, waits;
    struct env_timer watches_again; /* news that could not be told at once */
    uint64_t watches_rest_until_us;
    /* Broker heartbeats that wait behind a large one (api/brokers), oldest first. */
    struct list heartbeats;
    struct env_timer heartbeats_rested;
    uint64_t heartbeats_rest_until_us;
    /* A newcomer that `controller add` asks to be linked to before it is a member. */
    struct list candidates;
    struct outsiders outsiders;
    struct outdated_nodes outdated, disputed;
    /* private */
    struct node_program program;
    struct env_deferred peers; /* whom to be linked to */
    struct command_op found;
    bool is_finding;
    struct catch_up catch_up;
    bool has_caught_up;
    int closing;
    void (*on_stopped)(void *arg);
    void *on_stopped_arg;
};

/* What its configuration means for its node; program and owner are the caller's. */
struct node_opts controller_node_opts(struct env *env, const struct config_controller *config);

/* The controller of a request. */
struct controller *controller_of(const struct request *r);
/* It leads and commands may be proposed. */
bool controller_leads(const struct controller *c);
/* Node id of whoever leads, -1 = unknown. */
int32_t controller_leader(const struct controller *c);
/* Whether the stored list of controllers is up to date. It is not when the leader joined while this
 * controller was down, until this controller has caught up. */
bool controller_table_is_current(const struct controller *c, const struct controller_rows *rows);

#endif
