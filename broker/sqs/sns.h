/* The operations of Amazon SNS, and what they share. They use SQS's request, calls and errors, with the
 * SNS topic in the place of the queue. Private to broker/sqs. docs/internals/sqs.md has the design. */
#ifndef FLOTILLA_BROKER_SQS_SNS_H
#define FLOTILLA_BROKER_SQS_SNS_H

#include "broker/sqs/sqs_call.h"

/* Serves the form in r->in. */
bool sns_dispatch(struct sqs_request *r);

/* The operations. They read `in` and add to `out`. */
bool sns_create_topic(struct sqs_request *r);
bool sns_delete_topic(struct sqs_request *r);
bool sns_get_subscription_attributes(struct sqs_request *r);
bool sns_get_topic_attributes(struct sqs_request *r);
bool sns_list_subscriptions(struct sqs_request *r);
bool sns_list_tags(struct sqs_request *r);
bool sns_list_topics(struct sqs_request *r);
bool sns_publish(struct sqs_request *r);
bool sns_set_subscription_attributes(struct sqs_request *r);
bool sns_set_topic_attributes(struct sqs_request *r);
bool sns_subscribe(struct sqs_request *r);
bool sns_tag(struct sqs_request *r);
bool sns_unsubscribe(struct sqs_request *r);
bool sns_untag(struct sqs_request *r);

/* ---- off the event loop ---- */

/* Null if it is absent. A NUL follows it. */
struct slice sns_parameter(const json_t *in, const char *name);
/* arn:PARTITION:SERVICE:REGION:ACCOUNT:RESOURCE. Returns the resource, or null for any other text or
 * service. Any partition, region and account name this cluster. */
struct slice sns_arn_resource(struct slice arn, const char *service);
/* The resource of an ARN of SNS in that parameter, with Amazon's errors. */
bool sns_parse_arn(struct sqs_request *r, const char *parameter, struct slice *resource);
/* Makes the request one for the SNS topic `name`. False, without an error, if none can have that name. */
bool sns_set_topic(struct sqs_request *r, struct slice name);
/* The ARN that this client gets for the SNS topic with that name in Kafka. */
const char *sns_topic_arn(struct sqs_request *r, struct slice kafka_name);
bool sns_fail_unsupported(struct sqs_error *e, const char *feature, const char *parameter);

/* Precedes a success that rests on the absence of something, which this broker's metadata may just lack. */
bool sns_catch_up(struct sqs_request *r);

/* One page of a listing in the order of its keys. */
enum { SNS_PAGE_MAX = 100 };
struct sns_page {
    struct slice after;    /* it has only larger keys */
    struct slice last_key; /* of its last item */
    json_t *items;         /* r->out owns it */
    bool has_more;
};

/* Reads NextToken, and adds the empty list `name` to the response. */
bool sns_page_open(struct sqs_request *r, const char *name, struct sns_page *page);
/* Whether the page takes the item with that key, which the caller then appends. */
bool sns_page_admit(struct sqs_request *r, struct sns_page *page, struct slice key);
/* Adds the token of the next page to the response. */
void sns_page_close(struct sqs_request *r, const struct sns_page *page);

/* ---- in a plan ---- */

/* `t` may be NULL. */
bool sns_is_topic(const struct cluster_topic *t);
/* Fails unless the broker knows all topics. */
bool sns_check_metadata(struct sqs_request *r);

#endif
