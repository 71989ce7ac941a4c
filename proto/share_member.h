/* The member ids of `flotilla consume --share`. It only prints records, so its acknowledgements make no
 * later group skip them (broker/share/share_readers.h). */
#ifndef FLOTILLA_PROTO_SHARE_MEMBER_H
#define FLOTILLA_PROTO_SHARE_MEMBER_H

/* It replaces the first characters of a UUID, which Kafka requires. */
#define CLI_MEMBER_PREFIX "flotilla"

#endif
