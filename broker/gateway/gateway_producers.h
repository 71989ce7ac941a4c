/* The idempotent producers (KIP-98) under which this broker writes for clients of the HTTP API. A
 * leader therefore recognizes a batch that the broker repeats, also after a change of leader.
 *
 * A producer belongs to one partition and has one batch in flight. A single producer would allow only
 * five, would need them in order, and would let one user's rejected batch fail those behind it. A
 * write takes the partition's most recently used idle producer, so a partition gets only as many as
 * it has had concurrent writes.
 *
 * Ids are random, with 61 bits. They need neither a controller nor a file, and a restarted broker
 * never continues a sequence.
 *
 * Embedded in struct gateway, and used only on the event loop. All zeros is an empty set. */
#ifndef FLOTILLA_BROKER_GATEWAY_GATEWAY_PRODUCERS_H
#define FLOTILLA_BROKER_GATEWAY_GATEWAY_PRODUCERS_H

#include "common/base/buf.h"
#include "common/base/uuid.h"
#include "common/env/env.h"

/* Beyond this many idle producers, those of the partition with the oldest write are dropped. */
enum { GATEWAY_IDLE_PRODUCERS_MAX = 131072 };

struct gateway_producer;

struct gateway_producers {
    struct idle_producers *partitions; /* that with the oldest write first */
    size_t idle_n;
};

/* Every producer has been released. */
void gateway_producers_close(struct gateway_producers *all);

struct gateway_producer *gateway_producer_acquire(struct gateway_producers *all, struct env *env,
                                                  struct uuid topic_id, int32_t partition);
/* A copy of the batch with the producer's id, epoch and sequence. Call it once for each acquisition. */
struct buf *gateway_producer_stamp(struct gateway_producer *p, struct slice batch);

enum gateway_write_outcome { GATEWAY_WRITE_STORED, GATEWAY_WRITE_UNCONFIRMED };
void gateway_producer_release(struct gateway_producers *all, struct env *env,
                              struct gateway_producer *take_p, enum gateway_write_outcome outcome);

#endif
