/* coordinator_impl -- the inside of struct coordinator, for the files of this noun alone: coordinator.c
 * (desks, waiting), coordinator_write.c, coordinator_sweep.c (expiry). */
#ifndef FLOTILLA_BROKER_GROUP_COORDINATOR_IMPL_H
#define FLOTILLA_BROKER_GROUP_COORDINATOR_IMPL_H

#include "broker/group/classic/classic_group.h"
#include "broker/group/consumer/modern_group.h"
#include "broker/group/coordinator.h"

struct coordinator {
    struct coordinator_opts opts;
    struct desk *desks;
    struct classic_groups classic; /* what they have in common */
    struct modern_groups modern;
    struct account members; /* bytes that members of consumer groups have said and hold */
    struct list waits;      /* struct coordinator_wait */
    struct env_timer wait_timer;
    struct env_timer sweep_timer;
    int32_t swept; /* the desk that was looked at last */
    uint64_t offsets_expired;
    uint64_t records_written, batches_written;
    size_t batches; /* on their way */
    bool is_ended;
};

/* coordinator_write.c: the desk closes; what is not on its way yet never will be. */
void writes_end(struct desk *d);
/* Some failed, and may still turn out to be in the log. */
bool writes_in_doubt(struct desk *d);
/* Something of this consumer group is on its way: what the ledger has of it is old. */
bool writes_concern(const struct desk *d, struct slice group_id);
/* coordinator_sweep.c: offsets that have outlived their use. */
void sweep_begin(struct coordinator *c);
void sweep_end(struct coordinator *c);

#endif
