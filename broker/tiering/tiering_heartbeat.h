/* What a broker with a bucket adds to its heartbeats, so that `flotilla cluster status` shows the
 * problems of tiered storage. Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_TIERING_TIERING_HEARTBEAT_H
#define FLOTILLA_BROKER_TIERING_TIERING_HEARTBEAT_H

#include "broker/partition/catalog.h"
#include "common/remote/bucket.h"
#include "proto/gen/broker_heartbeat.h"

struct tiering_heartbeat;

/* Returns NULL if `bucket` is NULL. The other functions accept that. */
struct tiering_heartbeat *tiering_heartbeat_new(struct env *env, const struct bucket *bucket,
                                                const struct catalog *catalog);
void tiering_heartbeat_free(struct tiering_heartbeat *h);

/* Everything that it adds to `q` is allocated from the arena. */
void tiering_heartbeat_fill(struct tiering_heartbeat *h, struct arena *arena,
                            struct broker_heartbeat_request *q);

#endif
