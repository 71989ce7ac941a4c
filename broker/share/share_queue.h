/* The operations of a queue's HTTP clients, at the leader of one partition. They have no session:
 * a receive commits a lease, and any later request may name it. docs/internals/leases.md has the
 * design.
 *
 * Used only on the event loop. After a function has written, callers wait with share_delivery_await
 * before they respond. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_QUEUE_H
#define FLOTILLA_BROKER_SHARE_SHARE_QUEUE_H

#include "broker/share/share_delivery.h"
#include "proto/gen/queue.h"

/* False while the coordinator may still replace the state, which would void leases and deletions. */
bool share_queue_is_open(const struct share_delivery *d);
/* The coordinator has confirmed that no change is pending. */
void share_queue_open(struct share_delivery *d);

/* As share_acquire, but leases the records. */
enum status share_queue_receive(struct share_delivery *d, const struct queue_request *q,
                                struct share_budget *budget, struct share_acquired *out);
/* Describes the records that were just leased. `out` has room for them. */
void share_queue_list(const struct share_delivery *d, const struct share_acquired *leased,
                      struct queue_message_array *out);
/* Ends leases that their client will never learn of. They do not count as deliveries. */
void share_queue_take_back(struct share_delivery *d, uint64_t attempt_id,
                           const struct queue_message_array *messages);

enum share_queue_progress {
    SHARE_QUEUE_UNCHANGED, /* the result holds once the leadership is confirmed */
    SHARE_QUEUE_WRITTEN,
    SHARE_QUEUE_BUSY, /* a transition has yet to commit, so call again soon */
};

/* Takes back all leases of the request's attempt, except its items. */
enum share_queue_progress share_queue_take_back_attempt(struct share_delivery *d,
                                                        const struct queue_request *q);
/* Deletes or hides the request's items, and fills one result for each. */
enum share_queue_progress share_queue_change(struct share_delivery *d,
                                             const struct queue_request *q,
                                             struct queue_result *results);
/* Finishes all records below the offset. It is BUSY until that has committed. */
enum share_queue_progress share_queue_purge(struct share_delivery *d, int64_t end_offset);

bool share_queue_has_too_many_in_flight(const struct share_delivery *d);

/* A client that waits for work without leasing it. */
struct share_poll {
    /* Its callback runs once, possibly inside share_poll_start, and must only defer its work. Remove
     * it with partition_unwatch. */
    struct partition_watch watch;
    int32_t max_records;
    bool has_work; /* otherwise it was woken because the delivery has ended */
};
void share_poll_start(struct share_delivery *d, struct share_poll *poll);

#endif
