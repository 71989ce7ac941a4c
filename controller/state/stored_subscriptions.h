/* The subscriptions of queues (common/config/subscriptions.h) among the stored settings of topics.
 *
 * A client's command carries a change instead of its result, so that concurrent changes all take
 * effect. Applying it also enforces the rules that two concurrent commands could break together: the
 * topic exists, it has room, and no topic is both fed and feeding, which excludes cycles. A mirror
 * stores its source's whole list, which has passed these rules there. Feature level 8. */
#ifndef FLOTILLA_CONTROLLER_STATE_STORED_SUBSCRIPTIONS_H
#define FLOTILLA_CONTROLLER_STATE_STORED_SUBSCRIPTIONS_H

#include "common/base/kept_name.h"
#include "common/config/subscriptions.h"
#include "controller/state/query.h"
#include "proto/gen/metadata_commands.h"
#include "proto/kafka_error.h"

struct applying;

/* Both are lists for subscriptions_change. */
struct stored_subscriptions_change {
    struct slice appended, subtracted;
};

/* The value of a command's entry. Null if the arena is full. */
struct slice stored_subscriptions_encode(struct stored_subscriptions_change change,
                                         struct arena *a);
/* False for a whole list. */
bool stored_subscriptions_decode(struct slice value, struct stored_subscriptions_change *out);

/* As subscriptions_change, for both of its lists. */
enum status stored_subscriptions_result(struct slice list,
                                        struct stored_subscriptions_change change, struct arena *a,
                                        const char **out, struct err *why);

/* Returns false if the entry is no such change. Otherwise it is applied, or the command is rejected. */
bool stored_subscriptions_apply_change(struct applying *a, struct uuid queue_id,
                                       const struct config_entry *c);
void stored_subscriptions_remove(struct applying *a, struct uuid queue_id, struct slice topic);
/* Ends all subscriptions to a topic that is being deleted. The topic keeps the names of its first
 * subscribers in this setting, separated by ';', so that its restore can list them. */
#define FORMER_SUBSCRIBERS_SETTING KEPT_SETTING_PREFIX "subscribers"
enum { FORMER_SUBSCRIBERS_MAX = 100 };
void stored_subscriptions_forget_topic(struct applying *a, struct uuid topic_id);

/* KAFKA_NONE if a queue that does not subscribe to the topic yet may begin to. */
enum kafka_error stored_subscriptions_admit(struct store *s, struct uuid queue_id,
                                            struct slice topic, struct err *why);

/* Null if it has none. */
struct slice stored_subscriptions_of(struct store *s, struct uuid queue_id, struct arena *a);

struct subscribing_queue {
    struct uuid topic_id;
    struct slice name, list;
};

struct subscribing_queues {
    struct subscribing_queue *at;
    size_t n;
};

/* The active queues that subscribe to the topic, or to any if it is null, in the order of their ids.
 * The arena must have no limit. */
struct subscribing_queues stored_subscribers(struct store *s, struct slice topic, struct arena *a);
size_t stored_subscribers_count(struct store *s, struct slice topic);
/* Those that have earlier periods, unless a mirror still copies their settings. */
struct subscribing_queues stored_subscribers_with_history(struct store *s, struct arena *a);

/* ---- losses ---- */

/* A note that a queue has missed records of a topic. It is a hidden setting of the queue, so it outlasts
 * the topic and every restart. For a share group's loss, the topic itself is the queue. */
struct subscription_loss {
    struct uuid queue_id, topic_id;
    struct slice queue, topic;
    struct slice group; /* its label; only with SUBSCRIPTION_LOSS_UNFINISHED */
    /* The numbers are stored. */
    enum subscription_loss_cause {
        SUBSCRIPTION_LOSS_DELETION = 0,   /* of the topic; it counts only once the topic is gone */
        SUBSCRIPTION_LOSS_LOG_START = 1,  /* a trim or retention has passed the subscription */
        SUBSCRIPTION_LOSS_UNREADABLE = 2, /* a body filter could not read the records */
        SUBSCRIPTION_LOSS_UNFINISHED = 3, /* retention has passed a share group */
    } cause;
    int64_t records; /* -1: unknown */
    int64_t noted_ms;
};

struct subscription_losses {
    struct subscription_loss *at;
    size_t n;
};

enum { SUBSCRIPTION_LOSS_LISTED_MS = 24 * 3600 * 1000 };

/* For a command that sets the queue's settings. It replaces a note with that topic, group and cause.
 * The arenas of these two must have no limit. */
struct config_entry subscription_loss_entry(const struct subscription_loss *loss, struct arena *a);
struct subscription_losses stored_subscription_losses(struct store *s, struct arena *a);

#endif
