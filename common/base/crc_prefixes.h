/* The CRC-32C of each prefix of a buffer that ends at a multiple of 1 KiB. The I/O thread that
 * receives a frame computes them without knowing its format. The event loop then derives the CRC of
 * any batch in the frame, and reads only the partial blocks at its two ends.
 *
 * Used by one thread at a time. It describes the bytes as they were received, so it must not serve to
 * check a range that has been changed or stored since. */
#ifndef FLOTILLA_BASE_CRC_PREFIXES_H
#define FLOTILLA_BASE_CRC_PREFIXES_H

#include "common/base/slice.h"

enum { CRC_PREFIX_BLOCK_BYTES = 1024 };

struct crc_prefixes;

/* `buffer` is borrowed, and need not be filled yet. */
struct crc_prefixes *crc_prefixes_new(struct slice buffer);
void crc_prefixes_free(struct crc_prefixes *p);
/* The first `filled_bytes` of the buffer have arrived. */
void crc_prefixes_extend(struct crc_prefixes *p, size_t filled_bytes);
/* Equals crc32c(crc, range.at, range.n) for a range of the buffer. It reads what the prefixes do not
 * cover, which is everything if `p` is NULL. */
uint32_t crc_prefixes_sum(const struct crc_prefixes *p, uint32_t crc, struct slice range);

#endif
