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
 * Every change applies from offsets on, which the controller leader adds to it. A new filter or an
 * unsubscribe leaves an earlier period in the list, which is an item with `until`. The periods of a topic
 * are in the order of time, and a record belongs to the first one that ends above it:
 *
 *     orders?filter={"kind":["due"]}&from=5&until=90;orders?filter={"kind":["paid"]}&from=5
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
    /* The high watermarks at which it began, by partition and separated by commas. They bound it whatever
     * a mirror, a restore or a reset makes of its progress, and they never change. */
    struct slice from;
    /* The last stable offsets at that time, if they were lower. Between the two it gets only the records
     * of transactions, which may have committed later. */
    struct slice stable;
    struct slice until;    /* of an earlier period: the high watermarks at which it ended */
    struct slice ended_ms; /* likewise: the wall clock then */
};

struct subscriptions {
    struct subscription *at; /* the current ones */
    size_t n;
    struct subscription *earlier; /* the periods that have ended */
    size_t earlier_n;
};

/* The periods of one topic, in the order of time. The last is the current one, unless it has `until`. */
struct subscription_periods {
    struct subscription *at;
    size_t n;
};

/* A null or empty list has none. The result borrows from `list` and `a`. Returns INVALID with the
 * reason, also if the arena is full. It does not look into filters. */
enum status subscriptions_parse(struct slice list, struct arena *a, struct subscriptions *out,
                                struct err *err);
/* NULL if there is none. */
const struct subscription *subscriptions_find(const struct subscriptions *all, struct slice topic);
/* It has none if the list is invalid, or the arena is full. */
struct subscription_periods subscriptions_periods(struct slice list, struct slice topic,
                                                  struct arena *a);

/* These two read only the names, and allocate nothing. They include a subscription that has ended and
 * still forwards its backlog. The first takes all periods of a topic off the list. */
bool subscriptions_next_topic(struct slice *list, struct slice *topic);
bool subscriptions_have(struct slice list, struct slice topic);

/* Reads `from`, `stable` or `until`. It is 0 for a partition that was added later. */
int64_t subscription_offset(struct slice offsets, int32_t partition);
/* The lowest offset that the period may forward. */
int64_t subscription_first_offset(const struct subscription *s, int32_t partition);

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
    SUBSCRIPTION_STABLE = 1 << 8,
    SUBSCRIPTION_UNTIL = 1 << 9,
    SUBSCRIPTION_ENDED = 1 << 10,
    /* These decide what the queue gets, so they must not change for earlier records. */
    SUBSCRIPTION_CONTENT = SUBSCRIPTION_FILTER | SUBSCRIPTION_SCOPE | SUBSCRIPTION_ENVELOPE,
    /* Only the controller sets these, and it ignores what a client sends. */
    SUBSCRIPTION_BOUNDS =
        SUBSCRIPTION_FROM | SUBSCRIPTION_STABLE | SUBSCRIPTION_UNTIL | SUBSCRIPTION_ENDED,
};

/* What an item of a SUBTRACT removes. */
enum subscription_removal {
    /* The current period, which becomes an earlier one if the item has `until`. */
    SUBSCRIPTION_REMOVE_CURRENT,
    SUBSCRIPTION_REMOVE_ALL, /* "orders?remove=all", which gives the backlog up */
    /* "orders?remove=history": the earlier periods that end at or below the item's `until`. For a
     * client, the controller chooses those whose records are forwarded. */
    SUBSCRIPTION_REMOVE_HISTORY,
};

struct subscription_change {
    struct subscription to;
    unsigned named;  /* the attributes that it sets or removes; the others stay */
    bool must_exist; /* it fails with RESOURCE_NOT_FOUND instead of subscribing */
    enum subscription_removal removal;
};

/* The attributes in which the two differ. */
unsigned subscription_differences(const struct subscription *a, const struct subscription *b);
/* One item for APPEND or SUBTRACT. NULL if the arena is full. */
const char *subscription_change_text(const struct subscription_change *change, struct arena *a);
/* Appends the item to a list of items. False if the arena is full. */
bool subscription_change_add(struct slice *items, const struct subscription_change *change,
                             struct arena *a);
/* Takes one item off a list that is not empty. */
bool subscription_change_next(struct slice *items, struct arena *a, struct subscription_change *out,
                              struct err *err);

/* The list after an APPEND or SUBTRACT. Returns NOT_FOUND for must_exist, and otherwise INVALID, both
 * with the reason. Subtracting an absent topic succeeds. */
enum status subscriptions_change(struct slice list, enum topic_list_change change,
                                 struct slice items, struct arena *a, const char **out,
                                 struct err *err);

#endif
