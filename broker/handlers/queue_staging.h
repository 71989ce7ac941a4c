/* Lets the ACLs of an SQS queue cover its delayed messages, so that its users need none on the staging
 * topic. They may stage delayed messages and count them, but not read, commit or cancel any. A Deny on
 * the staging topic still holds. Neither check reports a denial. The queue's size limit covers them too. */
#ifndef FLOTILLA_BROKER_HANDLERS_QUEUE_STAGING_H
#define FLOTILLA_BROKER_HANDLERS_QUEUE_STAGING_H

#include "broker/metadata/cluster.h"
#include "common/rpc/request.h"
#include "proto/gen/produce.h"
#include "proto/gen/staged_messages.h"

/* With Write on the queue. */
bool queue_staging_may_produce(const struct request *r, const struct produce_topic *topic);
/* With Describe on the queue. */
bool queue_staging_may_count(const struct request *r, const struct staged_messages_request *q);
/* The queue's limit on its backlog, or -1 if it has none or `staging` belongs to no queue. */
int64_t queue_staging_limit_bytes(const struct cluster *cluster,
                                  const struct cluster_topic *staging);

#endif
