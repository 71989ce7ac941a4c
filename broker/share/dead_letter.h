/* Composes the dead letter of one record. Nothing here has effects, and any thread may call it.
 *
 * Share groups may read dead-letter topics and have dead letters of their own, so their settings can
 * form a cycle. The dead letter of a dead letter therefore lists the topics that the record has passed
 * through, and is never written to one of them again.
 *
 * The group of a queue is exempt, because a message that it finishes exists nowhere else. A topic has
 * only one such group, so a cycle of queues moves a message without multiplying it. */
#ifndef FLOTILLA_BROKER_SHARE_DEAD_LETTER_H
#define FLOTILLA_BROKER_SHARE_DEAD_LETTER_H

#include "broker/forwarding/forwarder.h"
#include "proto/gen/share_log.h"

/* Returns false if the record gets no dead letter, because its path is cyclic or too long, or because
 * it is a job that has been trimmed. */
bool dead_letter_compose(struct forward_copy *copy, const struct share_dead_letters *context);

/* Where a dead letter has failed. The slices point into the record, and are empty if it is none. */
struct dead_letter_origin {
    struct slice topic, group_id;
    int32_t partition;
    int64_t offset;   /* -1: unknown */
    bool is_of_queue; /* the group was the queue group of that topic */
    bool is_copy;     /* otherwise it has only its error headers */
    bool is_genuine;  /* a broker has written those headers, and no client */
};
/* The caller clears is_genuine unless the record's batch is a forwarder's. */
struct dead_letter_origin dead_letter_origin_of(const struct record *r);
/* Composes what a redrive sends. Returns false if the dead letter has left the log. */
bool dead_letter_compose_return(struct forward_copy *copy, struct slice addressee);

#endif
