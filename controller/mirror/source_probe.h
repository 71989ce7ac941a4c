/* Connects to a source once, to learn its cluster id or the reason why it cannot be read. It can
 * also learn how the source restricts access. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_SOURCE_PROBE_H
#define FLOTILLA_CONTROLLER_MIRROR_SOURCE_PROBE_H

#include "common/cloud/credential_cache.h"
#include "common/kafka_client/client.h"
#include "controller/reconcile/copy_guard.h"
#include "proto/gen/describe_acls.h"
#include "proto/gen/describe_user_scram_credentials.h"

struct source_probe {
    /* Called once, never from inside the start, and after the connections have closed. */
    void (*cb)(struct source_probe *probe, enum status result);
    bool wants_access;
    struct arena *arena; /* for `access` */
    /* Results. */
    struct original_access access;
    char cluster_id[KAFKA_CLUSTER_ID_SIZE];
    struct err err;
    /* private */
    struct kafka_client *client;
    struct credential_cache *identity; /* NULL unless the login is AWS_MSK_IAM */
    struct credential_waiter renewal;
    struct kafka_refresh refresh;
    struct kafka_call call;
    struct describe_acls_request acls_request;
    struct describe_user_scram_credentials_request users_request;
    enum status result;
};

/* Valid once the client has connected. */
enum source_kind source_kind_of(const struct kafka_client *client);

void source_probe_start(struct source_probe *probe, struct env *env, struct account *account,
                        const struct mirror_source *source, uint64_t timeout_ms);
/* Makes the callback come soon. */
void source_probe_cancel(struct source_probe *probe);

#endif
