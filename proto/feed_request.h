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

#endif
