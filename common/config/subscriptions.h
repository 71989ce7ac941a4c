/* The subscriptions of a queue. They are the queue's setting TOPIC_QUEUE_SUBSCRIPTIONS, so they vanish
 * with the queue, and a subscriber needs no right to alter the topic. Deleting a topic removes its
 * subscriptions in the same command, so a re-created topic has no subscribers.
 *
 * The setting lists one item for each topic, in the order of their names:
 *
 *     audit;orders?filter={"kind":["paid"]}&scope=body&owner=10.0.0.7 User:alice
 *
 * Values are percent-coded where they have one of "%&;" or an unprintable byte. A client changes the
 * setting with IncrementalAlterConfigs: APPEND takes items of subscription_change_text, and SUBTRACT
 * takes names of topics. Several of either are separated by ';'.
 *
 * Every controller applies subscriptions_change to the same command, so its rules and limits are part
 * of feature level 8. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_SUBSCRIPTIONS_H
#define FLOTILLA_CONFIG_SUBSCRIPTIONS_H

#include "common/base/arena.h"
#include "common/base/queue_names.h"
#include "common/base/uuid.h"
#include "common/config/topic.h"

/* An attribute that is absent is empty or false. */
struct subscription {
    struct slice topic;  /* its name for Kafka's clients, so with SNS_TOPIC_SUFFIX if it has one */
    struct slice filter; /* JSON in Amazon's filter language */
    bool filters_body;   /* the filter reads the value instead of the headers */
    bool has_envelope;   /* SNS's default. Only an SNS topic can have it. */
    /* Both are as an SNS client gave them, and are absent if the CLI has subscribed. */
    struct slice topic_arn, queue_arn;
    struct slice redrive_policy; /* it never acts, because deliveries wait */
    /* As copy_owner_choose writes it. The controller ignores what a client sends. Without an owner,
     * no ACL is checked. */
    struct slice owner;
    /* The offsets at which it began, by partition and separated by commas. It forwards no record below
     * them, whatever a mirror, a restore or a reset makes of its progress. They never change. */
    struct slice from;
    /* If the filter was changed while the subscription was behind: the log's ends at that time, written
     * like `from`. The records below them get the earlier filter, which subscriptions_change keeps. */
    struct slice until, earlier_filter;
    bool earlier_filters_body;
};

struct subscriptions {
    struct subscription *at;
    size_t n;
};

/* A null or empty list has none. The result borrows from `list` and `a`. Returns INVALID with the
 * reason, also if the arena is full. It does not look into filters. */
enum status subscriptions_parse(struct slice list, struct arena *a, struct subscriptions *out,
                                struct err *err);
/* NULL if there is none. */
const struct subscription *subscriptions_find(const struct subscriptions *all, struct slice topic);
/* The setting's value. `all` is in the order of the topics. NULL if the arena is full. */
const char *subscriptions_text(const struct subscriptions *all, struct arena *a);

/* These two read only the names, and allocate nothing. The first takes an item off the list. */
bool subscriptions_next_topic(struct slice *list, struct slice *topic);
bool subscriptions_have(struct slice list, struct slice topic);

/* Reads `from` or `until`. It is 0 for a partition that was added later. */
int64_t subscription_offset(struct slice offsets, int32_t partition);

/* The same in every cluster. It is the last part of the subscription's ARN. */
struct uuid subscription_id(struct slice queue, struct slice topic);

/* ---- changes ---- */

enum subscription_attribute {
    SUBSCRIPTION_FILTER = 1 << 0,
    SUBSCRIPTION_SCOPE = 1 << 1, /* filters_body */
    SUBSCRIPTION_ENVELOPE = 1 << 2,
    SUBSCRIPTION_TOPIC_ARN = 1 << 3,
    SUBSCRIPTION_QUEUE_ARN = 1 << 4,
    SUBSCRIPTION_REDRIVE_POLICY = 1 << 5,
    SUBSCRIPTION_OWNER = 1 << 6,
    SUBSCRIPTION_FROM = 1 << 7,
    SUBSCRIPTION_UNTIL = 1 << 8,
    SUBSCRIPTION_EARLIER = 1 << 9 | 1 << 10, /* its filter and its scope */
    /* These decide what the queue gets, so they must not change for records that still wait. */
    SUBSCRIPTION_CONTENT = SUBSCRIPTION_FILTER | SUBSCRIPTION_SCOPE | SUBSCRIPTION_ENVELOPE,
};

struct subscription_change {
    struct subscription to;
    unsigned named; /* the attributes that it sets or removes; the others stay */
    /* It fails with RESOURCE_NOT_FOUND instead of subscribing. Every change that has not first created
     * the feed group's state needs this, or it could follow a concurrent unsubscribe. */
    bool must_exist;
};

/* The attributes in which the two differ. */
unsigned subscription_differences(const struct subscription *a, const struct subscription *b);
/* One item for APPEND. NULL if the arena is full. */
const char *subscription_change_text(const struct subscription_change *change, struct arena *a);
/* Takes one item off a list that is not empty. */
bool subscription_change_next(struct slice *items, struct arena *a, struct subscription_change *out,
                              struct err *err);

/* The list after an APPEND or SUBTRACT. Returns NOT_FOUND for must_exist, and otherwise INVALID, both
 * with the reason. Subtracting an absent topic succeeds. */
enum status subscriptions_change(struct slice list, enum topic_list_change change,
                                 struct slice items, struct arena *a, const char **out,
                                 struct err *err);

#endif
