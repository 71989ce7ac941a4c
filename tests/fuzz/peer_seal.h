/* peer_seal -- makes the CRC of a peer's frame fit, so that what stands behind it is reached. */
#ifndef FLOTILLA_TESTS_FUZZ_PEER_SEAL_H
#define FLOTILLA_TESTS_FUZZ_PEER_SEAL_H

#include "common/base/buf.h"
#include "common/base/crc32c.h"
#include "proto/bytes.h"

static inline void peer_seal(struct buf *b)
{
    enum { HEADER_BYTES = 32, CRC_AT = 4, COVERED_FROM = 8, DESCRIPTORS_BYTES_AT = 28 };
    if (b->size_bytes < HEADER_BYTES) return;
    uint64_t covered = HEADER_BYTES - COVERED_FROM;
    covered += bytes_get_u32(b->bytes + DESCRIPTORS_BYTES_AT);
    if (covered > b->size_bytes - COVERED_FROM) return;
    bytes_put_u32(b->bytes + CRC_AT, crc32c(0, b->bytes + COVERED_FROM, covered));
}

#endif
