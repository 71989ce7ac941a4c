/* What DescribeUserScramCredentials tells a mirror in another Flotilla cluster, beyond Kafka's fields:
 * the revoked certificates, this broker's access options, and each user's stamp and secrets. */
#ifndef FLOTILLA_BROKER_HANDLERS_USER_EXPORT_H
#define FLOTILLA_BROKER_HANDLERS_USER_EXPORT_H

#include "common/rpc/request.h"
#include "common/security/access.h"
#include "proto/gen/describe_acls.h"
#include "proto/gen/describe_user_scram_credentials.h"

/* `a` then borrows from `access`. Returns false if the request's arena is full. */
bool user_export_add(struct request *r, const struct access *access,
                     struct describe_user_scram_credentials_response *a);
/* Sets `is_copy`, if the caller has named its cluster. */
void user_export_mark_acls(const struct request *r, const struct access *access,
                           struct describe_acls_response *a);

#endif
