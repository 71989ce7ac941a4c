/* The partition side of share groups (KIP-932) on one broker: delivery state in the Raft logs of data
 * partitions, share sessions, and dead letters. docs/internals/share-partitions.md explains it.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_SERVICE_H
#define FLOTILLA_BROKER_SHARE_SHARE_SERVICE_H

#include "broker/forwarding/forwarder.h"
#include "broker/metadata/auto_create.h"

struct share_jobs;
struct share_service;
struct share_sessions;

struct share_service_opts {
    struct env *env;
    const struct config_broker *config;
    struct metrics *metrics;
    struct catalog *catalog;
    const struct cluster *cluster;
    struct leader_channel *channel;
    struct forwarder *forwarder;
    struct auto_create *auto_create;
};

/* Call it before the catalog opens a partition. */
struct share_service *share_service_new(const struct share_service_opts *opts);
/* Prepares every led partition for the broker's stop. Returns true if they are ready. Otherwise the
 * callback follows when they are. */
bool share_service_hand_over(struct share_service *s, void (*on_done)(void *arg), void *arg);
/* Call it after catalog_end. The callback runs when no read or job is left, never from inside. */
void share_service_close(struct share_service *s, void (*on_closed)(void *arg), void *arg);
/* After the catalog is freed. */
void share_service_free(struct share_service *s);

/* Call these after each image, and when a partition's leadership changes. */
void share_service_on_metadata(struct share_service *s);
void share_service_on_leadership(struct share_service *s, struct partition *p);

struct share_sessions *share_service_sessions(const struct share_service *s);
struct share_jobs *share_service_jobs(struct share_service *s);

#endif
