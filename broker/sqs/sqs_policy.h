/* The attribute Policy of queues and SNS topics. Tools must set one before Amazon lets a topic write to
 * a queue, so it is stored and returned. It grants nothing, because ACLs decide. Nothing here has
 * effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_SQS_SQS_POLICY_H
#define FLOTILLA_BROKER_SQS_SQS_POLICY_H

#include "broker/sqs/sqs_error.h"

#define SQS_POLICY "Policy"

/* Refuses any statement but Allow, because ignoring it would widen access. A NUL follows `text`. *out
 * points to the text, or is NULL if that is empty. */
bool sqs_policy_parse(struct slice text, enum sqs_service service, const char **out,
                      struct sqs_error *e);

#endif
