/* The Kafka requests that carry out an SQS request. Private to broker/sqs.
 *
 * An operation passes a plan to sqs_call_run. The plan runs on the event loop, where it reads the
 * metadata and adds calls. They proceed in parallel, and are valid until the request ends. */
#ifndef FLOTILLA_BROKER_SQS_SQS_CALL_H
#define FLOTILLA_BROKER_SQS_SQS_CALL_H

#include "broker/sqs/sqs_request.h"
#include "proto/gen/queue.h"

enum {
    SQS_METADATA_LAG_MS =
        250, /* how long a request looks for what another broker may have created */
    SQS_METADATA_WAIT_MS = 2000, /* how long it waits for a change that it knows to be committed */
};

struct sqs_call {
    struct exchange_call sent;
    const char *action; /* completes "Could not " */
    /* Of the delivery, or else the first in the response. */
    enum kafka_error error;
    struct slice detail;
    struct sqs_call *next; /* of the same run, from r->calls */
    bool is_due;           /* private: the next step starts it */
};

/* It returns false with the request's error, and then no call starts. */
typedef bool sqs_plan(struct sqs_request *r, void *arg);

/* ---- off the event loop. A run succeeds even if calls have failed. ---- */

/* Needs the queue to exist, and to be the same as in earlier runs. `plan` may be NULL. */
bool sqs_call_run(struct sqs_request *r, sqs_plan *plan, void *arg);
/* The same without a look at the queue. It repeats no call. */
bool sqs_call_run_unchecked(struct sqs_request *r, sqs_plan *plan, void *arg);

/* Whether the call has succeeded. Otherwise it sets the error. */
bool sqs_call_check(const struct sqs_call *call, struct sqs_error *e);
/* The same for all calls of the latest run. */
bool sqs_call_check_all(struct sqs_request *r);

/* ---- in a plan ---- */

/* Fills in the queue's topic id. */
struct sqs_call *sqs_call_queue(struct sqs_request *r, struct queue_request request);
/* To any partition. The batch must outlive the run. */
struct sqs_call *sqs_call_produce(struct sqs_request *r, struct uuid topic_id, struct slice batch);
/* The same for the queue's topic, with the response that dedup_batch_read needs. */
struct sqs_call *sqs_call_produce_deduplicated(struct sqs_request *r, struct slice batch);
void sqs_call_count_delayed(struct sqs_request *r, int32_t partition);
void sqs_call_purge(struct sqs_request *r, int32_t partition);
void sqs_call_purge_delayed(struct sqs_request *r, int32_t partition);
void sqs_call_purge_ids(struct sqs_request *r, int32_t partition);
void sqs_call_create_topic(struct sqs_request *r, const char *name, int32_t partitions,
                           const struct sqs_settings *settings);
/* Deletes those of the queue's two topics that exist, by their ids.
 * The settings of `group` go with the queue's topic, unless it is empty. */
void sqs_call_delete_topics(struct sqs_request *r, const char *group);
/* Changes nothing. Like every change, it returns once this broker has the controllers' metadata. */
void sqs_call_catch_up(struct sqs_request *r);
void sqs_call_alter_topic(struct sqs_request *r, const struct sqs_settings *settings);
void sqs_call_alter_group(struct sqs_request *r, const struct sqs_settings *settings);
/* `items` is a list of common/config/queue_tags.h. */
void sqs_call_change_tags(struct sqs_request *r, enum topic_list_change change, const char *items);
/* `items` are those of common/config/subscriptions.h. A trial changes nothing. */
enum sqs_change_mode { SQS_CHANGE_TRIAL, SQS_CHANGE_FOR_REAL };
void sqs_call_change_subscriptions(struct sqs_request *r, const char *queue,
                                   enum topic_list_change change, const char *items,
                                   enum sqs_change_mode mode);
/* Lists the topics in which the queue's group has state. */
void sqs_call_describe_group(struct sqs_request *r);
void sqs_call_delete_group(struct sqs_request *r);
/* The request must outlive the run. */
struct redrive_request;
void sqs_call_redrive(struct sqs_request *r, const struct redrive_request *request);

#endif
