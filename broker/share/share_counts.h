/* Counts the messages of one share group in one partition, at the partition's leader. Every limit,
 * attribute, metric, warning and page takes its numbers from here.
 *
 * A message is in exactly one state: delayed, waiting, in flight, failed or finished. A delayed
 * message is still in a staging topic, which counts it, unless the queue is a FIFO queue. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_COUNTS_H
#define FLOTILLA_BROKER_SHARE_SHARE_COUNTS_H

#include "broker/share/share_delivery.h"

/* What fills the window once it has no room, so that the group gets no new message. */
enum share_limit {
    SHARE_LIMIT_NONE,
    SHARE_LIMIT_IN_FLIGHT,
    SHARE_LIMIT_KEY_ORDER, /* messages that wait behind an earlier one with their key */
    SHARE_LIMIT_FAILED,
    SHARE_LIMIT_OTHER_GROUPS, /* the partition's groups together have no room */
};

struct share_counts {
    /* The states. Offsets that share_survey.h has yet to examine count as waiting messages. */
    int64_t waiting;
    int64_t in_flight; /* held by a client, backing off, or in a transition that is being written */
    int64_t failed;    /* and not yet in the dead-letter topic */
    int64_t unfinished; /* the sum of those three */
    int64_t delayed;    /* in the log of a FIFO queue, and not part of that sum */
    /* Parts of the states. */
    int64_t unreached;   /* waiting, and not in the window yet */
    int64_t blocked;     /* waiting, behind an earlier message with its key */
    int64_t leased;      /* in flight, at an HTTP client */
    int64_t backing_off; /* in flight, until its next attempt */
    enum share_limit limit;
    /* Of the oldest unfinished message, as of the last survey. 0: there is none. -1: unknown. */
    int64_t oldest_age_ms;
    /* As this leader has seen them. Purged and expired messages are not part of the second. */
    double sent_per_second, finished_per_second;
};

/* Iterates over the groups of a partition that this replica leads. NULL begins and ends. */
struct share_delivery *share_delivery_next(const struct partition *p,
                                           const struct share_delivery *after);
struct slice share_delivery_group(const struct share_delivery *d);

struct share_counts share_counts_of(const struct share_delivery *d);
/* For a FIFO queue: the number of messages of the key that has most of the window, and the offset of
 * one of them. 0 for any other group. */
int64_t share_counts_longest_key(const struct share_delivery *d, int64_t *offset);
/* For a group that has no state in the partition yet, and will start at the log start offset. */
struct share_counts share_counts_without_state(const struct partition *p);
/* The dead letters that a partition holds. They finish in its queue's group, or in the only group under
 * queue retention. Otherwise every record counts that no redrive has moved, except for those that all
 * groups have finished under queue retention. */
int64_t share_counts_dead_letters(const struct partition *p);
/* Those at or after the offset. */
int64_t share_counts_dead_letters_from(const struct partition *p, uint64_t offset);

#endif
