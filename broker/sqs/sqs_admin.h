/* What the operations that change a queue share. Private to broker/sqs. */
#ifndef FLOTILLA_BROKER_SQS_SQS_ADMIN_H
#define FLOTILLA_BROKER_SQS_SQS_ADMIN_H

#include "broker/sqs/sqs_call.h"

/* ---- in a plan ---- */

/* Whether the dead-letter queue exists, has the type of the queue, and the user may send dead letters
 * to it. */
bool sqs_admin_check_redrive(struct sqs_request *r, const struct sqs_redrive *redrive);
/* The changes that leave the queue's group with this policy and no other setting; possibly none. */
struct sqs_settings sqs_admin_reset_group(struct sqs_request *r, const struct sqs_redrive *redrive);
/* The permission that the controllers require for Create or Delete. */
bool sqs_admin_authorize(struct sqs_request *r, enum acl_operation operation, const char *topic);
/* Fails if another queue has the same group, whose settings a request must then leave alone. */
bool sqs_admin_check_group_unshared(struct sqs_request *r);
/* Adds the setting that makes the request's RedrivePolicy read back with the region and account given. */
void sqs_admin_store_arn_prefix(struct sqs_request *r, const struct sqs_attributes *wanted,
                                struct sqs_settings *out);

/* ---- off the event loop ---- */

/* sqs_attributes_parse, which also notes how the policy's ARN is spelled. */
bool sqs_admin_parse_attributes(struct sqs_request *r, struct sqs_attributes *out);
/* Lets the client read its own change from this broker. The change is committed, and a concurrent one
 * may have replaced it, so the request succeeds in any case. */
void sqs_admin_await(struct sqs_request *r,
                     bool (*shows)(const struct sqs_queue *q, const void *arg), const void *arg);
/* Deletes the topics of r->queue, and awaits that. */
bool sqs_admin_delete_topics(struct sqs_request *r);

#endif
