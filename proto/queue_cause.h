/* The values of the key "cause", which QueueAdmin adds to some errors of SQS for `flotilla queue`. */
#ifndef FLOTILLA_PROTO_QUEUE_CAUSE_H
#define FLOTILLA_PROTO_QUEUE_CAUSE_H

#define QUEUE_CAUSE_NO_DEAD_LETTER_QUEUE "no_dead_letter_queue"
#define QUEUE_CAUSE_OTHER_ATTRIBUTES "other_attributes"

#endif
