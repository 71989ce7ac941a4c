/* peer_seal -- makes the CRC of a peer's frame fit, so that what stands behind it is reached. */
#ifndef FLOTILLA_TESTS_FUZZ_PEER_SEAL_H
#define FLOTILLA_TESTS_FUZZ_PEER_SEAL_H

#include "common/base/buf.h"
#include "common/base/crc32c.h"
#include "proto/bytes.h"

/* What stands behind the descriptors; null if they do not end. */
static inline struct slice peer_payload(const struct buf *b)
{
    enum { HEADER_BYTES = 32, DESCRIPTORS_BYTES_AT = 28 };
    if (b->size_bytes < HEADER_BYTES) return SLICE_NULL;
    uint64_t at = HEADER_BYTES + (uint64_t)bytes_get_u32(b->bytes + DESCRIPTORS_BYTES_AT);
    return at > b->size_bytes ? SLICE_NULL : slice_of(b->bytes + at, b->size_bytes - at);
}

static inline void peer_seal(struct buf *b)
{
    enum { CRC_AT = 4, COVERED_FROM = 8 };
    struct slice payload = peer_payload(b);
    if (slice_is_null(payload)) return;
    size_t covered = b->size_bytes - payload.n - COVERED_FROM;
    bytes_put_u32(b->bytes + CRC_AT, crc32c(0, b->bytes + COVERED_FROM, covered));
}

#endif
