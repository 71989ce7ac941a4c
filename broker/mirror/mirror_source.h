/* Connects a broker to the source of a mirror in its metadata. */
#ifndef FLOTILLA_BROKER_MIRROR_MIRROR_SOURCE_H
#define FLOTILLA_BROKER_MIRROR_MIRROR_SOURCE_H

#include "common/kafka_client/client.h"

struct stored_mirror;

/* A client that accepts only the mirror's source cluster. The caller closes it, and opens another
 * when the mirror's `source_version` changes. NULL if the mirror's secrets were withheld. */
struct kafka_client *mirror_source_connect(struct env *env, struct account *account,
                                           const struct stored_mirror *mirror);

#endif
