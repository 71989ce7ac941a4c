/* Kafka's APIs for ACLs, SCRAM credentials and quotas. A broker describes them from its own copy,
 * which works without controllers and shows what this broker enforces. It forwards changes. */
#include "broker/handlers/forward.h"
#include "broker/handlers/handlers.h"
#include "common/base/feature_level.h"
#include "common/rpc/authorize.h"
#include "common/security/access_responses.h"

/* ---- describing ---- */

/* Returns NULL after closing the connection. Clients retry then, whereas they take an authorization
 * error for final. */
static const struct access *access_for(struct request *take_r)
{
    if (!forward_decoded(take_r)) return NULL;
    const struct cluster *cluster = broker_of(take_r)->cluster;
    if (!cluster_is_incomplete(cluster)) return cluster_access(cluster);
    request_hang_up(take_r, "the broker's metadata is incomplete");
    return NULL;
}

static struct access_error authorize(const struct request *r, enum acl_operation operation)
{
    if (request_may_cluster(r, operation)) return (struct access_error){ 0 };
    return (struct access_error){ KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                                  slice_of_text("Cluster authorization failed.") };
}

static bool begin_answer(struct request *r, bool fits, int16_t error_code, struct writer *w)
{
    if (!fits) {
        request_hang_up(r, "the response exceeds the memory limit of one request");
        return false;
    }
    request_count_error(r, error_code);
    request_begin_answer(r, w);
    return true;
}

void handle_describe_acls(struct request *take_r)
{
    struct describe_acls_request q;
    struct describe_acls_response a;
    struct writer w;
    describe_acls_request_decode(&take_r->body, request_version(take_r), &take_r->arena, &q);
    const struct access *access = access_for(take_r);
    if (access == NULL) return;
    bool fits =
        access_describe_acls(access, &q, authorize(take_r, ACL_OP_DESCRIBE), &take_r->arena, &a);
    if (!begin_answer(take_r, fits, a.error_code, &w)) return;
    describe_acls_response_encode(&w, request_version(take_r), &a);
    request_answer(take_r, &w);
}

void handle_describe_user_scram_credentials(struct request *take_r)
{
    struct describe_user_scram_credentials_request q;
    struct describe_user_scram_credentials_response a;
    struct writer w;
    describe_user_scram_credentials_request_decode(&take_r->body, request_version(take_r),
                                                   &take_r->arena, &q);
    const struct access *access = access_for(take_r);
    if (access == NULL) return;
    bool fits =
        access_describe_users(access, &q, authorize(take_r, ACL_OP_DESCRIBE), &take_r->arena, &a);
    if (!begin_answer(take_r, fits, a.error_code, &w)) return;
    describe_user_scram_credentials_response_encode(&w, request_version(take_r), &a);
    request_answer(take_r, &w);
}

void handle_describe_client_quotas(struct request *take_r)
{
    struct describe_client_quotas_request q;
    struct describe_client_quotas_response a;
    struct writer w;
    describe_client_quotas_request_decode(&take_r->body, request_version(take_r), &take_r->arena,
                                          &q);
    const struct access *access = access_for(take_r);
    if (access == NULL) return;
    bool fits = access_describe_quotas(access, &q, authorize(take_r, ACL_OP_DESCRIBE_CONFIGS),
                                       &take_r->arena, &a);
    if (!begin_answer(take_r, fits, a.error_code, &w)) return;
    describe_client_quotas_response_encode(&w, request_version(take_r), &a);
    request_answer(take_r, &w);
}

/* ---- changing ---- */

/* Storage for the decoded request, which a failure needs. Returns NULL after closing the connection. */
static void *keep_request(struct request *take_r, size_t size_bytes)
{
    void *q = take_r->user = arena_alloc(&take_r->arena, size_bytes);
    if (q == NULL) request_hang_up(take_r, "request exceeds the memory limit of one request");
    return q;
}

/* Controllers of the first release do not know these APIs, so the broker gives the reason itself. */
static struct access_error forwarding_error(const struct request *r, struct err *text,
                                            const char *why)
{
    int32_t level = cluster_feature_level(broker_of(r)->cluster);
    if (level == FEATURE_LEVEL_UNKNOWN ||
        feature_level_require(level, FEATURE_LEVEL_2, "Access control", text) == STATUS_OK)
        return (struct access_error){ KAFKA_REQUEST_TIMED_OUT, slice_of_text(why) };
    return (struct access_error){ KAFKA_UNSUPPORTED_VERSION, slice_of_text(text->text) };
}

static bool fail_create_acls(struct request *r, struct writer *w, const char *why)
{
    struct create_acls_response a;
    struct err text;
    if (!access_create_acls_results(r->user, forwarding_error(r, &text, why), &r->arena, &a))
        return false;
    create_acls_response_encode(w, request_version(r), &a);
    return true;
}

void handle_create_acls(struct request *take_r)
{
    struct slice body = forward_body(take_r);
    struct create_acls_request *q = keep_request(take_r, sizeof *q);
    if (q == NULL) return;
    create_acls_request_decode(&take_r->body, request_version(take_r), &take_r->arena, q);
    if (forward_decoded(take_r)) forward_start(take_r, body, 0, fail_create_acls);
}

static bool fail_delete_acls(struct request *r, struct writer *w, const char *why)
{
    struct delete_acls_response a;
    struct err text;
    if (!access_delete_acls_results(r->user, forwarding_error(r, &text, why), &r->arena, &a))
        return false;
    delete_acls_response_encode(w, request_version(r), &a);
    return true;
}

void handle_delete_acls(struct request *take_r)
{
    struct slice body = forward_body(take_r);
    struct delete_acls_request *q = keep_request(take_r, sizeof *q);
    if (q == NULL) return;
    delete_acls_request_decode(&take_r->body, request_version(take_r), &take_r->arena, q);
    if (forward_decoded(take_r)) forward_start(take_r, body, 0, fail_delete_acls);
}

static bool fail_alter_users(struct request *r, struct writer *w, const char *why)
{
    struct alter_user_scram_credentials_response a;
    struct err text;
    if (!access_alter_users_results(r->user, forwarding_error(r, &text, why), &r->arena, &a))
        return false;
    alter_user_scram_credentials_response_encode(w, request_version(r), &a);
    return true;
}

void handle_alter_user_scram_credentials(struct request *take_r)
{
    struct slice body = forward_body(take_r);
    struct alter_user_scram_credentials_request *q = keep_request(take_r, sizeof *q);
    if (q == NULL) return;
    alter_user_scram_credentials_request_decode(&take_r->body, request_version(take_r),
                                                &take_r->arena, q);
    if (forward_decoded(take_r)) forward_start(take_r, body, 0, fail_alter_users);
}

static bool fail_alter_quotas(struct request *r, struct writer *w, const char *why)
{
    struct alter_client_quotas_response a;
    struct err text;
    if (!access_alter_quotas_results(r->user, forwarding_error(r, &text, why), &r->arena, &a))
        return false;
    alter_client_quotas_response_encode(w, request_version(r), &a);
    return true;
}

void handle_alter_client_quotas(struct request *take_r)
{
    struct slice body = forward_body(take_r);
    struct alter_client_quotas_request *q = keep_request(take_r, sizeof *q);
    if (q == NULL) return;
    alter_client_quotas_request_decode(&take_r->body, request_version(take_r), &take_r->arena, q);
    if (forward_decoded(take_r)) forward_start(take_r, body, 0, fail_alter_quotas);
}
