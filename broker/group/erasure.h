/* erasure -- the end of many records at once, more than one batch may hold: of a consumer group that is
 * deleted, of offsets that have expired. Each part is committed by itself; what is left after a failure
 * can be erased again.
 * owner   whoever starts it, until its callback */
#ifndef FLOTILLA_BROKER_GROUP_ERASURE_H
#define FLOTILLA_BROKER_GROUP_ERASURE_H

#include "broker/group/coordinator.h"

struct erasure_part;

struct erasure {
    /* Once, never from inside erasure_start. NONE: the ledger has forgotten all of them. */
    void (*cb)(struct erasure *e, enum kafka_error result);
    /* private */
    struct erasure_part *parts;
    uint32_t waiting;
    enum kafka_error result;
};

/* n > 0. The keys may be the ledger's own. Of a topic the last partition is first: what stands behind it in the
 * ledger moves up, on every replica. */
void erasure_start(struct erasure *e, struct desk *d, const struct coordinator_key *keys,
                   uint32_t n);

/* All that is stored of a consumer group: offsets first, so that what a failure leaves is known as a
 * consumer group still. Room for `ledger_keys` of them. */
uint32_t ledger_keys(const struct ledger_group *g);
void ledger_keys_fill(const struct ledger_group *g, struct coordinator_key *keys);

#endif
