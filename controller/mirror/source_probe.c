#include "controller/mirror/source_probe.h"

#include <stdio.h>

#include "common/base/list.h"
#include "common/cloud/cloud.h"
#include "common/cloud/token_settings.h"

static void on_closed(void *arg)
{
    struct source_probe *probe = arg;
    probe->cb(probe, probe->result);
}

static void on_refreshed(struct kafka_refresh *refresh, enum status result)
{
    struct source_probe *probe = CONTAINER_OF(refresh, struct source_probe, refresh);
    probe->result = result;
    probe->err = refresh->call.err;
    snprintf(probe->cluster_id, sizeof probe->cluster_id, "%s",
             kafka_client_metadata(probe->client)->cluster_id);
    if (result == STATUS_OK && probe->cluster_id[0] == '\0') {
        probe->result = STATUS_MALFORMED;
        err_set(&probe->err, "it reports no cluster id");
    }
    kafka_client_close(probe->client, on_closed, probe);
}

static void on_renewed(struct credential_waiter *w)
{
    struct source_probe *probe = CONTAINER_OF(w, struct source_probe, renewal);
    const struct credential_failure *failure = credential_cache_failure(probe->identity);
    if (failure == NULL || !failure->is_rejected) {
        kafka_refresh_start(probe->client, &probe->refresh);
        return;
    }
    probe->result = STATUS_DENIED;
    probe->err = failure->err;
    kafka_client_close(probe->client, on_closed, probe);
}

void source_probe_start(struct source_probe *probe, struct env *env, struct account *account,
                        const struct mirror_source *source, uint64_t timeout_ms)
{
    struct kafka_source settings = kafka_source_of_row(source);
    probe->client = kafka_client_new(
        &(struct kafka_client_opts){ .env = env, .account = account, .source = &settings });
    probe->refresh = (struct kafka_refresh){ .timeout_ms = timeout_ms, .cb = on_refreshed };
    probe->renewal = (struct credential_waiter){ .cb = on_renewed };
    bool is_iam = env->cloud != NULL && slice_equal_text(source->mechanism, MECHANISM_MSK_IAM);
    probe->identity = is_iam ? env->cloud->msk : NULL;
    if (probe->identity == NULL) {
        kafka_refresh_start(probe->client, &probe->refresh);
        return;
    }
    /* Cached credentials would hide that the role has been withdrawn. */
    credential_cache_renew(probe->identity);
    credential_cache_wait_renewed(probe->identity, &probe->renewal);
}

void source_probe_cancel(struct source_probe *probe)
{
    if (!credential_waiter_is_waiting(&probe->renewal)) {
        kafka_call_cancel(&probe->refresh.call);
        return;
    }
    credential_waiter_cancel(&probe->renewal);
    probe->result = STATUS_CANCELED;
    err_set(&probe->err, "the identity service has not responded");
    kafka_client_close(probe->client, on_closed, probe);
}
