/* agent -- this broker's obedience: it registers with the controllers, does what their leader tells
 * it, reports what is, keeps the image of the cluster, and tells the other brokers what it leads.
 * Nothing here is needed to produce or fetch what is already hosted: with all controllers gone the
 * agent waits and says so.
 *
 * life    agent_new (blocking: reads image and fence from disk) -> agent_start -> agent_close
 *         -> on_closed -> agent_free
 * owner   struct broker; loop thread */
#ifndef FLOTILLA_BROKER_AGENT_AGENT_H
#define FLOTILLA_BROKER_AGENT_AGENT_H

#include "broker/agent/producer_ids.h"
#include "broker/metadata/cluster.h"
#include "broker/partition/catalog.h"
#include "common/config/config.h"
#include "common/node/node.h"
#include "common/rpc/client.h"

struct agent;
struct broker_heartbeat_request;

struct topic_traffic;

struct agent_opts {
    struct env *env;
    struct node *node;
    struct client *client;      /* of the controllers, with our identity */
    struct client *poll_client; /* another, for questions whose answer waits for news */
    struct catalog *catalog;
    struct cluster *cluster;
    struct topic_traffic *traffic;
    const struct config_broker *config;
    /* Who the controllers are, at the start as it was last known, and with each image. */
    void (*on_controllers)(void *owner, const struct cluster_controller *members, size_t n);
    /* An image has been applied. */
    void (*on_metadata)(void *owner);
    /* May be NULL. What it adds lives in the arena. */
    void (*add_to_heartbeat)(void *owner, struct arena *a, struct broker_heartbeat_request *q);
    void *owner;
};

enum status agent_new(const struct agent_opts *opts, struct agent **out, struct err *err);
void agent_start(struct agent *a);
/* Opens the replicas and registers. The data directory has passed its check. */
void agent_join(struct agent *a);
void agent_close(struct agent *a, void (*on_closed)(void *arg), void *arg);
void agent_free(struct agent *a);

/* The catalog's events end here: reported with the next heartbeat, announced at once. */
void agent_on_leadership(struct agent *a, struct partition *p);
void agent_on_state(struct agent *a, struct partition *p);
/* The node's. */
void agent_on_peer_up(struct agent *a, struct process_id p);

/* Whether clients can be served: metadata is known (from disk or a controller), the replicas that
 * were on disk at the start are loaded (catalog_loading), and this broker is neither removed, held
 * nor rejected by a controller. It depends on another broker only if that one has newer users or
 * ACLs, so a stopped cluster can be started one broker at a time. Otherwise `reason` says why not. */
bool agent_is_ready(const struct agent *a, char reason[256]);
/* The stored users and ACLs are not in use, because a peer has newer ones or has yet to be asked. */
bool agent_withholds_access(const struct agent *a);
bool agent_is_registered(const struct agent *a);
/* The controllers have answered the last heartbeat, and this broker has their metadata. */
bool agent_hears_controllers(const struct agent *a);
/* This replica was erased here, or is to be. */
bool agent_has_tombstone(const struct agent *a, uint64_t raft_group, uint64_t replica_id);
struct producer_ids *agent_producer_ids(struct agent *a);
/* Is this process a broker of the image, or one of the configured controllers? For authorize. */
bool agent_knows(const struct agent *a, struct process_id p);
/* A controller with a data folder that is no member's: it was removed, or left behind by a recovery. */
bool agent_is_outsider(const struct agent *a, const struct greeting *controller);

/* Requests on the control listener; broker/handlers/agent_requests.c dispatches them. */
void agent_handle_start(struct agent *a, struct request *take_r);   /* 1003 */
void agent_handle_stop(struct agent *a, struct request *take_r);    /* 1004 */
void agent_handle_change(struct agent *a, struct request *take_r);  /* 1013 */
void agent_handle_leaders(struct agent *a, struct request *take_r); /* 1009 */

#endif
