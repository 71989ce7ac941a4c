/* The broker's schema directory: it finds a topic's allowed schemas in the metadata, and asks the
 * controllers whether that is current before an id is rejected.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_AGENT_TOPIC_SCHEMAS_H
#define FLOTILLA_BROKER_AGENT_TOPIC_SCHEMAS_H

#include "broker/metadata/cluster.h"
#include "broker/partition/schema_directory.h"
#include "common/rpc/client.h"

struct topic_schemas;

struct topic_schemas *topic_schemas_new(struct env *env, const struct cluster *cluster,
                                        struct client *client);
/* After the client has closed. Accepts NULL. */
void topic_schemas_free(struct topic_schemas *s);

/* For a client's batch that arrives now. `topic` may be NULL. */
struct append_schemas topic_schemas_for_append(struct topic_schemas *s,
                                               const struct cluster_topic *topic);

#endif
