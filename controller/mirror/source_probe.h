/* Connects to a source once, to learn its cluster id or the reason why it cannot be read. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_SOURCE_PROBE_H
#define FLOTILLA_CONTROLLER_MIRROR_SOURCE_PROBE_H

#include "common/cloud/credential_cache.h"
#include "common/kafka_client/client.h"
#include "proto/gen/mirror_tables.h"

struct source_probe {
    /* Called once, never from inside the start, and after the connections have closed. */
    void (*cb)(struct source_probe *probe, enum status result);
    /* Results. */
    char cluster_id[KAFKA_CLUSTER_ID_SIZE];
    struct err err;
    /* private */
    struct kafka_client *client;
    struct credential_cache *identity; /* NULL unless the login is AWS_MSK_IAM */
    struct credential_waiter renewal;
    struct kafka_refresh refresh;
    enum status result;
};

void source_probe_start(struct source_probe *probe, struct env *env, struct account *account,
                        const struct mirror_source *source, uint64_t timeout_ms);
/* Makes the callback come soon. */
void source_probe_cancel(struct source_probe *probe);

#endif
