/* session -- this broker's side of its session with the controllers: it registers, says what it
 * hosts, and follows the metadata.
 *
 *   WAITING -> REGISTERING -> REGISTERED: heartbeats, at the interval that it was told, and at once
 *      ^           |              |       when something changed that somebody may act upon
 *      +-----------+--------------+       no controller, refused, the session ended there
 *   beside it, once the cluster is known: a long poll for metadata newer than what is known
 *
 * Nothing waits for it: with all controllers gone it tries on, and says so once.
 * life    session_new -> session_start -> session_close (says that it is leaving) -> session_free
 * owner   struct agent; loop thread */
#ifndef FLOTILLA_BROKER_AGENT_SESSION_H
#define FLOTILLA_BROKER_AGENT_SESSION_H

#include "broker/metadata/cluster.h"
#include "broker/metadata/image_file.h"
#include "broker/partition/catalog.h"
#include "common/config/config.h"
#include "common/rpc/client.h"

struct broker_heartbeat_request;
struct fence_post;
struct session;
struct topic_traffic;

struct session_opts {
    struct env *env;
    struct client *client;
    struct client
        *poll_client; /* of its own: answers of one connection come in order, and a poll waits */
    struct catalog *catalog;
    const struct host *host;
    struct cluster *cluster;
    const struct image_file *image;
    const struct fence_post *fence;
    struct topic_traffic *traffic;
    struct identity *identity; /* learns the cluster's id at the first registration */
    const struct acquaintances *known;
    const struct config_broker *config;
    const struct config_principals *super_users; /* those of the file that are in force */
    void (*on_registered)(void *owner, uint32_t term);
    void (*on_image)(void *owner, const struct cluster_image *applied);
    void (*before_report)(void *owner); /* the last chance for session_note */
    void (*add_to_heartbeat)(void *owner, struct arena *a, struct broker_heartbeat_request *q);
    /* The controllers know that its folder is gone. */
    void (*on_erased)(void *owner, uint64_t raft_group, uint64_t replica_id);
    void *owner;
};

struct session *session_new(const struct session_opts *opts);
void session_start(struct session *s);
void session_close(struct session *s, void (*on_closed)(void *arg), void *arg);
void session_free(struct session *s);

/* Makes the image the broker's view. It fails as cluster_apply does. */
enum status session_apply(struct session *s, const struct cluster_image *image, struct err *err);

/* How many times its reports have examined a replica: a measure of work. */
uint64_t session_examined(const struct session *s);
/* This replica may have changed: the next heartbeat examines it. */
void session_note(struct session *s, const struct rlog_id *id);
/* Sends the next heartbeat within ten milliseconds. Such an extra heartbeat examines only the noted
 * replicas; the others are examined by the periodic heartbeats. */
void session_hurry(struct session *s);
/* The controllers know this process; a held one is known, but takes no part. */
bool session_is_registered(const struct session *s);
bool session_is_held(const struct session *s);
/* Why the controllers that answer want nothing of this process; NULL = they do, or none answers. */
const char *session_refusal(const struct session *s);
/* The controllers' leader answers, and nothing that it has is missing in the cluster's image. */
bool session_is_current(const struct session *s);
/* For how long no controller has accepted a heartbeat. 0 while the session is current. */
uint64_t session_unanswered_ms(const struct session *s);
/* How many times a replica was examined for a heartbeat so far: a measure of work. */
uint64_t session_replicas_examined(const struct session *s);
/* What it waits for; "" = nothing. */
const char *session_waits_for(const struct session *s);

#endif
