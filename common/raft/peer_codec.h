/* peer_codec -- struct raft_message <-> the messages of proto/schema/peer.schema, and frames of them.
 * A frame is built over one loop turn and leaves at its end: messages of all replicas between two
 * processes, their batches behind them by reference. What comes in is checked batch by batch (length,
 * term, type, CRC) and kept by reference, unless it would pin too much memory (piece_keep_among). */
#ifndef FLOTILLA_RAFT_PEER_CODEC_H
#define FLOTILLA_RAFT_PEER_CODEC_H

#include "common/base/process.h"
#include "common/raft/mailbox.h"
#include "proto/peer_frame.h"

struct replica_key;

/* ---- out ---- */

/* Once a frame has so many bytes nothing is added: with one append behind it, it stays below
 * LIMIT_PEER_FRAME_BYTES. Each frame costs the receiver a read and a turn, so the small
 * batches of one Produce should fit into one. */
#define FRAME_FULL_BYTES KIB(512)
/* An append has at most so many bytes, or one batch. A batch of this size ends its frame. It is then
 * usually more than half of it, and the follower keeps it without a copy even when memory is scarce. */
#define FRAME_APPEND_BYTES KIB(128)
enum { FRAME_FULL_MESSAGES = 4096 };

struct frame {
    /* private */
    struct arena arena;
    struct peer_message *messages;
    uint32_t n, capacity;
    struct entry *entries; /* gathered for the next frame_add, and before: the payload */
    size_t entries_n, entries_capacity;
    size_t gathered_from;
    size_t bytes;
    bool has_large_batch;
};

void frame_init(struct frame *f);
void frame_close(struct frame *f);
static inline uint32_t frame_messages(const struct frame *f)
{
    return f->n;
}
static inline bool frame_is_empty(const struct frame *f)
{
    return f->n == 0;
}
static inline bool frame_is_full(const struct frame *f)
{
    return f->bytes >= FRAME_FULL_BYTES || f->has_large_batch || f->n >= FRAME_FULL_MESSAGES;
}
/* An entry of the append that frame_add adds next; takes a reference to its piece. */
void frame_gather(struct frame *f, const struct entry *e);
void frame_add(struct frame *f, const struct replica_key *from, uint64_t to,
               const struct raft_message *m, struct slice configuration);
/* What libraft knows nothing of. */
void frame_add_rpc(struct frame *f, const struct replica_key *from, uint64_t to,
                   const struct peer_rpc *rpc);
/* The frame is empty then. */
void frame_finish(struct frame *f, uint64_t boot, uint32_t generation, struct account *account,
                  struct message *out);

/* ---- in ---- */

/* The batches of a received frame, and what taking its messages needs. */
struct frame_input {
    struct reader payload;
    size_t payload_bytes; /* before the first message was taken */
    int32_t from_node;
    struct account *account; /* of copies */
    struct mailbox_spares *spares;
};

/* One message out of a decoded frame; the reader stands at its payload and moves behind it. OK with
 * *out == NULL: `wanted` was false. MALFORMED, CORRUPT, UNSUPPORTED_VERSION: the frame is bad. */
enum status peer_message_take(const struct peer_message *m, struct frame_input *in, bool wanted,
                              struct mailbox_message **out);

/* A received batch as the entry at `index`: its header's term and type are as described, its CRC holds.
 * *payload: an internal batch's. The entry's piece is `bytes`, borrowed. */
enum status entry_from_batch(struct piece bytes, uint64_t index, uint32_t term, uint8_t type,
                             struct entry *out, struct slice *payload);

#endif
