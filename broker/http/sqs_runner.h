/* Runs the SQS operation of a QueueAdmin request as the user of its Kafka connection. The CLI and the
 * console thus create, purge and delete queues with the same code as SQS clients, also on a broker
 * without the HTTP listener.
 *
 * Owned by main.c, and used on the event loop. */
#ifndef FLOTILLA_BROKER_HTTP_SQS_RUNNER_H
#define FLOTILLA_BROKER_HTTP_SQS_RUNNER_H

#include "broker/gateway/gateway.h"
#include "common/rpc/request.h"

struct sqs_runner;

struct sqs_runner *sqs_runner_new(struct env *env, struct gateway *gateway);
void sqs_runner_start(struct sqs_runner *s, struct request *take_r);
/* Fails the running requests and all later ones. Their threads end when the gateway closes. */
void sqs_runner_stop(struct sqs_runner *s);
/* After the gateway has closed, and before it is freed. */
void sqs_runner_free(struct sqs_runner *s);

#endif
