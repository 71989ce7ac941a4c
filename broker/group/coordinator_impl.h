/* coordinator_impl -- the inside of struct coordinator, for the files of this noun alone: coordinator.c
 * (desks, waiting), desk_write.c, coordinator_sweep.c (expiry). */
#ifndef FLOTILLA_BROKER_GROUP_COORDINATOR_IMPL_H
#define FLOTILLA_BROKER_GROUP_COORDINATOR_IMPL_H

#include "broker/group/classic/classic_group.h"
#include "broker/group/consumer/modern_group.h"
#include "broker/group/coordinator.h"
#include "broker/group/failing_groups.h"
#include "broker/group/past_runs.h"

/* A replica keeps a ledger in one file, and one that is far behind gets it in one piece: of at most
 * 64 MiB (partition_state.c). Beyond this only what makes it no larger is taken: who has committed
 * before goes on. */
enum { LEDGER_BYTES_MAX = 48 << 20 };

struct coordinator {
    struct coordinator_opts opts;
    struct coordinator_topic topic;
    struct classic_groups classic; /* what they have in common */
    struct modern_groups modern, streams;
    struct failing_groups failing;
    struct past_runs past_runs;
    uint64_t share_rebalances[MODERN_REASONS];
    struct account members; /* bytes that members of consumer groups have said and hold */
    struct list waits;      /* struct coordinator_wait */
    struct env_timer wait_timer;
    struct env_timer sweep_timer;
    struct sweep *asking; /* the sweep that waits for log start offsets, or NULL */
    int32_t swept;        /* the desk that was looked at last */
    uint64_t offsets_expired;
};

/* NULL unless this broker serves that partition of __consumer_offsets. */
struct desk *coordinator_desk_numbered(const struct coordinator *c, int32_t number);

/* coordinator_sweep.c: offsets that have outlived their use. */
void sweep_begin(struct coordinator *c);
void sweep_end(struct coordinator *c);

#endif
