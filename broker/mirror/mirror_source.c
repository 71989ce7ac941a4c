#include "broker/mirror/mirror_source.h"

#include <stdio.h>

#include "common/base/limits.h"
#include "proto/gen/mirror_tables.h"

struct kafka_client *mirror_source_connect(struct env *env, struct account *account,
                                           const struct stored_mirror *mirror)
{
    if (mirror->are_secrets_withheld) return NULL;
    const struct kafka_source source = kafka_source_of_row(&mirror->source);
    char name[LIMIT_TOPIC_NAME + 1];
    snprintf(name, sizeof name, "%.*s", (int)mirror->name.n, (const char *)mirror->name.at);
    return kafka_client_new(&(struct kafka_client_opts){ .env = env,
                                                         .account = account,
                                                         .source = &source,
                                                         .name = name,
                                                         .cluster_id = mirror->source_cluster_id });
}
