#include "broker/mirror/mirror_source.h"

#include <stdio.h>

#include "common/base/limits.h"
#include "proto/gen/mirror_tables.h"

struct kafka_client *mirror_source_connect(struct env *env, struct account *account,
                                           const struct stored_mirror *mirror)
{
    if (mirror->are_secrets_withheld) return NULL;
    const struct mirror_source *stored = &mirror->source;
    const struct kafka_source source = {
        .bootstrap = stored->bootstrap,
        .uses_tls = stored->uses_tls,
        .ca = stored->ca_pem,
        .certificate = stored->certificate_pem,
        .key = stored->key_pem,
        .mechanism = stored->mechanism,
        .user = stored->user,
        .password = stored->password,
        .allows_cleartext_password = stored->allows_cleartext_password,
        .skips_host_check = stored->skips_host_check,
    };
    char name[LIMIT_TOPIC_NAME + 1];
    snprintf(name, sizeof name, "%.*s", (int)mirror->name.n, (const char *)mirror->name.at);
    return kafka_client_new(&(struct kafka_client_opts){ .env = env,
                                                         .account = account,
                                                         .source = &source,
                                                         .name = name,
                                                         .cluster_id = mirror->source_cluster_id });
}
