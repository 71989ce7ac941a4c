/* producer_ids -- ids for idempotent producers (KIP-98), handed out from a block that the controllers
 * gave this broker alone. Used up in durable steps of a thousand, so that a restart skips the rest of
 * a step and needs no controller; the next block is asked for when half of this one is used.
 *
 * life    producer_ids_open (blocking, at start: <data>/producer-ids) -> producer_ids_start, once the
 *         controllers know this broker -> next, wait -> producer_ids_close -> producer_ids_free
 * order   next <= marked <= end of the block; an id below `marked` may have been handed out before,
 *         so the mark is durable before an id is
 * owner   struct agent; loop thread; writes in jobs, one at a time */
#ifndef FLOTILLA_BROKER_AGENT_PRODUCER_IDS_H
#define FLOTILLA_BROKER_AGENT_PRODUCER_IDS_H

#include "common/base/err.h"
#include "common/env/env.h"
#include "common/rpc/client.h"

struct identity;
struct producer_ids;

enum { PRODUCER_IDS_STEP = 1000 };

struct producer_id_wait {
    /* Once, never from inside producer_ids_wait. OK, TIMED_OUT, CLOSED. */
    void (*cb)(struct producer_id_wait *w, enum status result, int64_t producer_id);
    uint64_t timeout_ms;
    /* private */
    struct producer_ids *ids;
    struct env_timer timer;
    struct list node;
};

/* UNSUPPORTED_VERSION, IO: err names the file. A missing one is a new broker's; of a damaged one
 * nothing is used, as a new block is only a question away. */
enum status producer_ids_open(struct env *env, const char *data_folder, int32_t broker_id,
                              uint64_t boot, struct client *client, struct producer_ids **out,
                              struct err *err);
/* From now on, the numbers of the blocks are mapped as producer_id_range.h describes. The identity
 * is borrowed, and has its cluster id before the first block arrives. */
void producer_ids_use_range_of(struct producer_ids *ids, const struct identity *broker);
/* Asks for a block if there is need. Again after each registration: harmless. */
void producer_ids_start(struct producer_ids *ids);
/* While they are held none is handed out, and who wants one waits. */
void producer_ids_hold(struct producer_ids *ids, bool is_held);
/* Gives up the present blocks when a restore from the bucket has begun, because producers of the lost
 * cluster may still use those ids. `restore_id` is that of the metadata. */
void producer_ids_follow_restore(struct producer_ids *ids, uint64_t restore_id);
/* Waiters are called back with CLOSED. */
void producer_ids_close(struct producer_ids *ids, void (*on_closed)(void *arg), void *arg);
void producer_ids_free(struct producer_ids *ids);

/* The next id: OK at once, or BUSY: use _wait (a step is being made durable, or a block fetched). */
enum status producer_ids_next(struct producer_ids *ids, int64_t *producer_id);
void producer_ids_wait(struct producer_ids *ids, struct producer_id_wait *w);
void producer_ids_forget(struct producer_id_wait *w);

#endif
