/* Ends the requests to a broker that has gone silent, long before their timeouts. While a response is
 * overdue, it asks other brokers for Metadata. They stop listing a silent broker once it has been
 * replaced as a leader, so a broker that is only slow is waited for.
 *
 * Embedded in struct brokers, whose client must close before it is freed. */
#ifndef FLOTILLA_CLI_BROKER_WATCH_H
#define FLOTILLA_CLI_BROKER_WATCH_H

#include "common/kafka_client/client.h"
#include "proto/gen/metadata.h"

/* Returns a broker other than `silent_id`, or NULL. */
typedef const struct kafka_node *broker_watch_witness(void *owner, int32_t silent_id);

struct broker_watch {
    struct env *env;
    struct kafka_client *client;
    broker_watch_witness *next_witness;
    void *owner;
    size_t turn; /* for next_witness */
    struct list calls;
    struct env_timer timer;
    struct metadata_request request;
    struct kafka_call question;
};

struct watched_call {
    struct list node;
    struct kafka_call *call; /* NULL unless it is watched */
};

void broker_watch_init(struct broker_watch *w, struct env *env, struct kafka_client *client,
                       broker_watch_witness *next_witness, void *owner);
/* The call runs, and its target has a node id. */
void broker_watch_add(struct broker_watch *w, struct watched_call *watched,
                      struct kafka_call *call);
void broker_watch_remove(struct broker_watch *w, struct watched_call *watched);

#endif
