/* One SQS request, and what its operations share. Private to broker/sqs.
 *
 * It lives on the stack of the request's thread. A function that returns false has set `error`, and
 * the operation then ends. */
#ifndef FLOTILLA_BROKER_SQS_SQS_REQUEST_H
#define FLOTILLA_BROKER_SQS_SQS_REQUEST_H

#include "broker/gateway/exchange.h"
#include "broker/sqs/sqs_attributes.h"
#include "broker/sqs/sqs_json.h"
#include "broker/sqs/sqs_limits.h"
#include "common/config/staging_topic.h"

/* A copy of what the metadata had under the queue's names in the latest step. For a request of SNS, the
 * SNS topic takes the place of the queue, here and in sqs_call.h. It has no staging topic or group. */
struct sqs_queue {
    struct uuid
        topic_id; /* zero: no such topic, so only the staging topic and the group are valid */
    int32_t partitions;
    bool is_queue;
    bool is_mirrored; /* the topic or its staging topic */
    int64_t creating; /* SQS_SETTING_CREATING of an unfinished queue; otherwise 0 */
    struct uuid staging_id;
    int32_t staging_partitions; /* 0: it has no staging topic */
    const char *group;          /* a setting, so errors use sqs_request_group_text */
    struct sqs_attributes attributes;
    /* NULL if the setting is absent. The operations on messages do not look them up. */
    const char *tags, *redrive_arn_prefix, *display_name;
};

struct sqs_request {
    struct exchange *exchange;
    enum sqs_service service;
    struct arena arena; /* without a limit: it holds little more than the body, which is charged */
    json_t *in, *out;
    struct sqs_error error;
    /* On the queue's topic. sqs_call_run checks it before a plan sees the queue, because the errors of a
     * plan reveal settings. The leader or the controller then checks it again. */
    enum acl_operation permission;
    bool is_batch;
    const char *name, *staging_name; /* of the queue */
    struct sqs_queue queue;
    struct sqs_call *calls, *last_call; /* see sqs_call.h */
};

static inline bool sqs_request_is_fifo(const struct sqs_request *r)
{
    return r->queue.attributes.flags[SQS_IS_FIFO];
}

/* The operations. They read `in` and add to `out`. */
bool sqs_cancel_move_task(struct sqs_request *r);
bool sqs_change_visibility(struct sqs_request *r);
bool sqs_create_queue(struct sqs_request *r);
bool sqs_delete_message(struct sqs_request *r);
bool sqs_delete_queue(struct sqs_request *r);
bool sqs_get_queue_attributes(struct sqs_request *r);
bool sqs_get_queue_url(struct sqs_request *r);
bool sqs_list_dead_letter_sources(struct sqs_request *r);
bool sqs_list_move_tasks(struct sqs_request *r);
bool sqs_list_queue_tags(struct sqs_request *r);
bool sqs_list_queues(struct sqs_request *r);
bool sqs_purge_queue(struct sqs_request *r);
bool sqs_receive_message(struct sqs_request *r);
bool sqs_send_message(struct sqs_request *r);
bool sqs_set_queue_attributes(struct sqs_request *r);
bool sqs_start_move_task(struct sqs_request *r);
bool sqs_tag_queue(struct sqs_request *r);
bool sqs_untag_queue(struct sqs_request *r);

/* ---- off the event loop ---- */

void sqs_request_set_name(struct sqs_request *r, struct slice name);
/* Null if the request's Authorization header names none. */
struct slice sqs_request_signed_region(struct sqs_request *r);
/* A queue's URL and ARN without its name. They repeat the client's own address and region. The last
 * function makes the ARN of the service "sqs" or "sns". */
const char *sqs_request_url_prefix(struct sqs_request *r);
const char *sqs_request_arn_prefix(struct sqs_request *r);
const char *sqs_request_arn_prefix_of(struct sqs_request *r, const char *service);
/* Sets the error for a missing queue or SNS topic. */
bool sqs_request_fail_missing(struct sqs_request *r);
/* How errors refer to the queue's group. */
const char *sqs_request_group_text(struct sqs_request *r);
void sqs_request_print_url(struct sqs_request *r);
/* For a failure of the exchange, which replaces the response. */
bool sqs_request_abandon(struct sqs_request *r);
bool sqs_request_sleep(struct sqs_request *r, uint32_t duration_ms);

/* ---- in a step ---- */

/* Sets r->queue, also if there is no such queue. */
bool sqs_request_observe(struct sqs_request *r);
bool sqs_request_authorize(struct sqs_request *r, enum acl_operation operation,
                           enum acl_resource_type type, const char *name);
/* A random partition, which has a leader if any has. */
int32_t sqs_request_pick_partition(struct sqs_request *r, struct uuid topic_id);

static inline bool sqs_topic_is_queue(const struct cluster_topic *topic)
{
    return topic != NULL && topic->config.queue_group[0] != '\0';
}

#endif
