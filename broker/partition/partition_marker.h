/* Writes the marker that ends a transaction in one partition.
 *
 * The operation is owned by its starter and used only on the event loop. Markers are idempotent: one
 * whose number is not higher than the producer's last succeeds without being appended, once that last
 * marker has committed. They bypass the sequence, size, timestamp, low-disk and ISR checks. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_MARKER_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_MARKER_H

#include "broker/partition/partition.h"
#include "proto/txn_marker.h"

struct partition_marker {
    struct txn_marker marker;
    uint64_t timeout_ms;
    /* Runs exactly once, and never from inside partition_marker_start.
     *
     * OK: the marker is committed and applied. DELETED: the topic's closing entry has committed, so
     * no marker is needed. After any other result the coordinator must send the marker again.
     *
     * An operator's marker (TXN_NUMBER_NONE) needs an open transaction of exactly its producer id
     * and epoch. It fails with PRODUCER_FENCED for another epoch, and with CONFLICT if there is no
     * open transaction. */
    void (*cb)(struct partition_marker *m, enum status result);
    /* private */
    struct partition_append append;
};

void partition_marker_start(struct partition *p, struct partition_marker *m);

#endif
