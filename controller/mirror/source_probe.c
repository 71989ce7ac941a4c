#include "controller/mirror/source_probe.h"

#include <stdio.h>

#include "common/base/list.h"
#include "common/cloud/cloud.h"
#include "common/cloud/token_settings.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

enum source_kind source_kind_of(const struct kafka_client *client)
{
    return kafka_client_version(client, API_DESCRIBE_MIRRORS) >= 0 ? SOURCE_IS_FLOTILLA
                                                                   : SOURCE_IS_KAFKA;
}

static void on_closed(void *arg)
{
    struct source_probe *probe = arg;
    probe->cb(probe, probe->result);
}

static void ask(struct source_probe *probe, int16_t api_key, const void *request,
                void (*cb)(struct kafka_call *call, enum status result, void *response))
{
    probe->call = (struct kafka_call){
        .api_key = api_key, .request = request, .timeout_ms = probe->refresh.timeout_ms, .cb = cb
    };
    kafka_call_start(probe->client, &probe->call);
}

static void on_options(struct kafka_call *call, enum status result, void *response)
{
    struct source_probe *probe = CONTAINER_OF(call, struct source_probe, call);
    const struct describe_user_scram_credentials_response *a = response;
    probe->result = result == STATUS_UNSUPPORTED_VERSION ? STATUS_OK : result;
    probe->err = call->err;
    probe->access = copy_guard_of_source(a != NULL ? a->options : NULL, probe->access.has_acls,
                                         SOURCE_IS_FLOTILLA);
    if (!slice_is_null(probe->access.report))
        probe->access.report = arena_slice(probe->arena, probe->access.report);
    kafka_client_close(probe->client, on_closed, probe);
}

/* A source that denies the listing has ACLs. */
static void on_acls(struct kafka_call *call, enum status result, void *response)
{
    struct source_probe *probe = CONTAINER_OF(call, struct source_probe, call);
    const struct describe_acls_response *a = response;
    bool has_acls =
        result == STATUS_TOO_BIG ||
        (a != NULL && (a->resources.n > 0 || a->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED));
    probe->result = has_acls || result == STATUS_UNSUPPORTED_VERSION ? STATUS_OK : result;
    probe->err = call->err;
    probe->access = copy_guard_of_source(NULL, has_acls, SOURCE_IS_KAFKA);
    probe->users_request.users.is_null = true;
    probe->users_request.wants_export = true;
    if (probe->result == STATUS_OK && source_kind_of(probe->client) == SOURCE_IS_FLOTILLA)
        ask(probe, API_DESCRIBE_USER_SCRAM_CREDENTIALS, &probe->users_request, on_options);
    else
        kafka_client_close(probe->client, on_closed, probe);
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
    probe->acls_request = (struct describe_acls_request){ .resource_type = ACL_RESOURCE_ANY,
                                                          .pattern_type = ACL_PATTERN_ANY,
                                                          .operation = ACL_OP_ANY,
                                                          .permission = ACL_PERMISSION_ANY };
    if (probe->result == STATUS_OK && probe->wants_access)
        ask(probe, API_DESCRIBE_ACLS, &probe->acls_request, on_acls);
    else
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
        kafka_call_cancel(&probe->call);
        return;
    }
    credential_waiter_cancel(&probe->renewal);
    probe->result = STATUS_CANCELED;
    err_set(&probe->err, "the identity service has not responded");
    kafka_client_close(probe->client, on_closed, probe);
}
