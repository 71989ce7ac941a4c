/* How a client creates and deletes the progress of a queue's subscription. It sends
 * AlterShareGroupOffsets for the queue's feed group and partition 0 of the topic, with one of these
 * start offsets. They apply to all partitions, and need feature level 8. */
#ifndef FLOTILLA_PROTO_FEED_REQUEST_H
#define FLOTILLA_PROTO_FEED_REQUEST_H

enum {
    /* Before the subscription is added: starts at the topic's end, unless the state exists. */
    FEED_OFFSET_OPEN = -100,
    /* After it is removed. COORDINATOR_LOAD_IN_PROGRESS while the coordinator still sees it. */
    FEED_OFFSET_CLOSE = -101,
};

/* ListOffsets for the latest offset with `feed_queue` returns the offset below which that queue has all
 * matching records. Before a client ends a subscription or changes
 * its content, it waits until that offset has reached the log's end of that moment. After such
 * a change it asks once more with `feed_change`, so that the leader applies it to every later record. */
#define FEED_ALL_QUEUES "*"

/* It gives up, and changes nothing, if the offset does not move for so long. */
enum { FEED_STALLED_MS = 5000 };

#endif
