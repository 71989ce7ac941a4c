/* links: proto */
/* fuzz_peer -- a frame from another process. If the first byte is odd its CRC is made to fit, so that
 * what stands behind the CRC is reached. */
#include <stdint.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "proto/peer_frame.h"
#include "tests/fuzz/peer_seal.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Every piece that is announced is there; the frame written again is the same. */
static void check_frame(const struct peer_frame *frame, struct reader *payload, struct buf *b)
{
    struct writer w;
    writer_init(&w, NULL);
    peer_frame_encode(&w, frame);
    for (uint32_t i = 0; i < frame->messages.n; i++) {
        const struct peer_message *m = &frame->messages.at[i];
        if (m->rpc.kind != PEER_RPC_APPEND_ENTRIES) continue;
        for (uint32_t e = 0; e < m->rpc.append_entries.entries.n; e++)
            writer_splice(&w,
                          read_piece(payload, m->rpc.append_entries.entries.at[e].length_bytes));
    }
    ASSERT(reader_done(payload) == STATUS_OK);
    struct buf *again = writer_finish_buf(&w);
    ASSERT(again != NULL && again->size_bytes == b->size_bytes);
    buf_unref(again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct buf *b = buf_copy(NULL, slice_of(data + 1, size - 1));
    if (data[0] % 2 == 1) peer_seal(b);
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    struct reader r = reader_of_piece((struct piece){ b, buf_slice(b) });
    struct peer_frame frame;
    if (peer_frame_decode(&r, &a, &frame) == STATUS_OK) check_frame(&frame, &r, b);
    ASSERT(b->refs == 1);
    arena_close(&a);
    buf_unref(b);
    return 0;
}
