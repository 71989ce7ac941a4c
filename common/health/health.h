/* Finds the problems in the facts of a ClusterStatus response. The controller leader evaluates its
 * own response. All functions are pure. */
#ifndef FLOTILLA_HEALTH_HEALTH_H
#define FLOTILLA_HEALTH_HEALTH_H

#include "common/health/problems.h"
#include "proto/gen/cluster_status.h"

enum { HEALTH_EXPIRY_WARNING_DAYS = 30 };

/* A response has one page of the partitions. All other problems belong to the first page. */
enum health_page { HEALTH_FIRST_PAGE, HEALTH_LATER_PAGE };

/* Replaces s->problems. Returns false if the arena is full. */
bool health_evaluate(struct cluster_status_response *s, enum health_page page, struct arena *a);

/* For a caller that got no status. */
void health_add_unavailable(struct problems *ps, const char *why);

/* The rules that health_evaluate applies. */
void health_of_controllers(struct problems *ps, const struct cluster_status_response *s);
void health_of_membership(struct problems *ps, const struct cluster_status_response *s);
void health_of_brokers(struct problems *ps, const struct cluster_status_response *s);
void health_of_crashes(struct problems *ps, const struct cluster_status_response *s);
void health_of_outdated(struct problems *ps, const struct cluster_status_response *s);
void health_of_listeners(struct problems *ps, const struct cluster_status_response *s);
void health_of_files(struct problems *ps, const struct cluster_status_response *s);
void health_of_certificates(struct problems *ps, const struct cluster_status_response *s);
void health_of_acls(struct problems *ps, const struct cluster_status_response *s);
void health_of_topics(struct problems *ps, const struct cluster_status_response *s);
void health_of_groups(struct problems *ps, const struct cluster_status_response *s);
void health_of_queues(struct problems *ps, const struct cluster_status_response *s);
void health_of_mirrors(struct problems *ps, const struct cluster_status_response *s);
void health_of_bucket(struct problems *ps, const struct cluster_status_response *s);
void health_of_partitions(struct problems *ps, const struct cluster_status_response *s);

/* Whether every partition stays available when any one node stops. A single replica is no problem,
 * because its owner expects no redundancy, but it makes this false if there are several brokers. */
bool health_may_stop_node(const struct cluster_status_response *s);
/* Such a node has that problem instead of being offline. */
bool health_is_outdated(const struct cluster_status_response *s, enum node_role role, int32_t id);
/* Whether the node is disconnected, and the certificate that it last reported has expired. */
bool health_has_lapsed_certificate(const struct cluster_status_response *s, enum node_role role,
                                   int32_t id);
/* Whether clients are directed to this broker, and to this listener. */
bool health_broker_serves(const struct cluster_status_broker *b);
bool health_listener_is_for_clients(const struct listener_address *l);
bool health_broker_has_listener(const struct cluster_status_broker *b, struct slice name);

#endif
