/* The header that marks a record which a subscription has forwarded to a queue. */
#ifndef FLOTILLA_PROTO_FEED_HEADER_H
#define FLOTILLA_PROTO_FEED_HEADER_H

/* Its value is the name of the subscribed topic. SQS's clients do not see it. Any producer can write
 * it, so it is reliable only in a forwarder's batch (forwarder_id.h). */
#define FEED_HEADER_TOPIC "sqs:topic"

#endif
