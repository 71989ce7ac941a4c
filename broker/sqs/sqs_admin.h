/* What the operations that change a queue share. Private to broker/sqs; all of it runs in a plan. */
#ifndef FLOTILLA_BROKER_SQS_SQS_ADMIN_H
#define FLOTILLA_BROKER_SQS_SQS_ADMIN_H

#include "broker/sqs/sqs_call.h"

/* Whether the dead-letter queue exists, and the user may send dead letters to it. */
bool sqs_admin_check_redrive(struct sqs_request *r, const struct sqs_redrive *redrive);
/* The changes that leave the queue's group with this policy and no other setting; possibly none. */
struct sqs_settings sqs_admin_reset_group(struct sqs_request *r, const struct sqs_redrive *redrive);
/* The permission that the controllers require for Create or Delete. */
bool sqs_admin_authorize(struct sqs_request *r, enum acl_operation operation, const char *topic);
/* Fails if another queue has the same group, whose settings a request must then leave alone. */
bool sqs_admin_check_group_unshared(struct sqs_request *r);

#endif
