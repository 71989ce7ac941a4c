/* subscription -- what a member of a consumer group says of itself when its protocol type is
 * "consumer": the topics that it reads. Other types' bytes (Connect's) are opaque here.
 *
 * Every version of those bytes begins with the version, the topics and data of the client's own
 * (KIP-429). The topics are read; what follows is the clients' alone. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_SUBSCRIPTION_H
#define FLOTILLA_BROKER_GROUP_CORE_SUBSCRIPTION_H

#include "broker/group/core/name_counts.h"
#include "proto/wire.h"

#define SUBSCRIPTION_PROTOCOL_TYPE "consumer"

/* Adds the topics that it names. False if it does not decode. */
bool subscription_add_topics(struct slice subscription, struct name_counts *names);
/* The same topics, in whatever order. False, too, if either cannot be read. */
bool subscription_is_same(struct slice subscription, struct slice other);
/* Sorts topic names in place and drops repeats. Clients list them in any order. */
struct string_array subscription_in_order(struct string_array names);

#endif
