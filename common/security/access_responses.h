/* Responses to Kafka's APIs for ACLs, SCRAM credentials and quotas that brokers and controllers
 * build alike.
 *
 * Each function initializes the response, allocates from the arena, and returns false if the arena
 * is exhausted. The response borrows from the request and the snapshot. */
#ifndef FLOTILLA_SECURITY_ACCESS_RESPONSES_H
#define FLOTILLA_SECURITY_ACCESS_RESPONSES_H

#include "common/security/access.h"
#include "proto/gen/alter_client_quotas.h"
#include "proto/gen/alter_user_scram_credentials.h"
#include "proto/gen/create_acls.h"
#include "proto/gen/delete_acls.h"
#include "proto/gen/describe_acls.h"
#include "proto/gen/describe_client_quotas.h"
#include "proto/gen/describe_user_scram_credentials.h"

/* An error of Kafka's protocol. Success is code 0 with a null message. */
struct access_error {
    int16_t code;
    struct slice message;
};

/* These answer from the snapshot, unless `refusal` is an error. */
bool access_describe_acls(const struct access *access, const struct describe_acls_request *request,
                          struct access_error refusal, struct arena *arena,
                          struct describe_acls_response *out);
bool access_describe_users(const struct access *access,
                           const struct describe_user_scram_credentials_request *request,
                           struct access_error refusal, struct arena *arena,
                           struct describe_user_scram_credentials_response *out);
bool access_describe_quotas(const struct access *access,
                            const struct describe_client_quotas_request *request,
                            struct access_error refusal, struct arena *arena,
                            struct describe_client_quotas_response *out);

/* These give every item of the request the same result. */
bool access_create_acls_results(const struct create_acls_request *request,
                                struct access_error error, struct arena *arena,
                                struct create_acls_response *out);
bool access_delete_acls_results(const struct delete_acls_request *request,
                                struct access_error error, struct arena *arena,
                                struct delete_acls_response *out);
/* One result for each user, ordered by name. */
bool access_alter_users_results(const struct alter_user_scram_credentials_request *request,
                                struct access_error error, struct arena *arena,
                                struct alter_user_scram_credentials_response *out);
bool access_alter_quotas_results(const struct alter_client_quotas_request *request,
                                 struct access_error error, struct arena *arena,
                                 struct alter_client_quotas_response *out);
/* The fingerprints of the revoked certificates, concatenated. They are no secret, and every user of
 * the flotilla command needs them. */
bool access_list_revocations(const struct access *access, struct arena *arena, struct slice *out);

#endif
