/* auto_create -- topics that come into being because somebody asks for them
 * (auto.create.topics.enable): one request to the controllers a name, at most so many at a time. The
 * client is answered LEADER_NOT_AVAILABLE meanwhile and asks again. */
#ifndef FLOTILLA_BROKER_METADATA_AUTO_CREATE_H
#define FLOTILLA_BROKER_METADATA_AUTO_CREATE_H

#include "common/config/config.h"
#include "common/config/topic.h"
#include "common/rpc/client.h"
#include "common/rpc/request.h"

enum { AUTO_CREATE_MAX = 64 }; /* at once; beyond it a name is left for the client's next try */

struct auto_create;
struct cluster;
struct create_topics_topic_array;

struct auto_create *auto_create_new(struct env *env, const struct config_broker *config,
                                    const struct cluster *cluster, struct client *client);
/* After client_close's callback. */
void auto_create_free(struct auto_create *a);
/* With this broker's num.partitions and the cluster's default.replication.factor; an internal topic with
 * its own two. The controller authorizes the client of `asked_by`, except for an internal topic,
 * which the broker creates as itself. */
void auto_create_topic(struct auto_create *a, struct slice name, const struct request *asked_by);
/* The broker creates it as itself, with errors.deadletterqueue.group.enable. It is tiered if the
 * source topic is. */
void auto_create_dead_letter_topic(struct auto_create *a, struct slice name,
                                   const struct topic_config *source);

bool auto_create_is_busy(const struct auto_create *a);
/* Creates the topics with their own counts and settings, as the client of `asked_by`. A replication
 * factor of -1 becomes the brokers' default. The callback runs once, and gets the first error, or
 * NULL if all topics exist. Must not be called while auto_create_is_busy. */
void auto_create_topics(struct auto_create *a, struct create_topics_topic_array *topics,
                        const struct request *asked_by,
                        void (*cb)(void *arg, const char *error, bool is_throttled), void *arg);

#endif
