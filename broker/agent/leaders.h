/* leaders -- leaders are told broker to broker: as soon as a replica here serves as its raft group's
 * leader, or no longer does, every broker that has a link hears it, and on each new link the whole of
 * what is led here. So clients of any broker find a new leader while no controller answers.
 * Whom a replica follows is told alike, for brokers that hear this one and not the leader; that word
 * holds until the next link, which begins with a request without rows.
 *
 * order   every change has a number; a broker is told all changes above the newest that it has
 *         acknowledged on this link, in order, one request at a time
 * life    leaders_new -> on_leadership, peer_up ... -> leaders_close -> leaders_free
 * owner   struct agent; loop thread */
#ifndef FLOTILLA_BROKER_AGENT_LEADERS_H
#define FLOTILLA_BROKER_AGENT_LEADERS_H

#include "broker/metadata/cluster.h"
#include "broker/partition/partition.h"
#include "common/rpc/mesh.h"

struct leaders;

struct leaders_opts {
    struct env *env;
    struct mesh *mesh;
    struct cluster *cluster; /* hears our own leaders, too */
    int32_t self;
    void (*on_news)(void *owner); /* the cluster's view of leaders changed */
    void *owner;
};

struct leaders *leaders_new(const struct leaders_opts *opts);
void leaders_close(struct leaders *l, void (*on_closed)(void *arg), void *arg);
void leaders_free(struct leaders *l);

/* A replica here began to serve or to follow, stepped down, changed its ISR, or is gone (its
 * partition has no replica then). */
void leaders_on_change(struct leaders *l, const struct partition *p);
void leaders_on_peer_up(struct leaders *l, struct process_id p);
/* 1009: what another broker says of its replicas. */
void leaders_handle(struct leaders *l, struct request *take_r);

#endif
