/* Decompresses one input after another, and keeps its codecs' contexts and its buffer between them.
 *
 * It can return the output in chunks, and then needs little memory however large the output is: the
 * buffer, an lz4 frame's two blocks, and a zstd frame's window of at most 128 MiB or the limit. A
 * snappy block is always one chunk. One thread at a time may use it. */
#ifndef FLOTILLA_COMPRESS_DECOMPRESSOR_H
#define FLOTILLA_COMPRESS_DECOMPRESSOR_H

#include <stdbool.h>

#include "common/compress/decompress.h"

struct decompressor *decompressor_new(void);
void decompressor_free(struct decompressor *d);

/* Begins another input, which it borrows. The codec is not DECOMPRESS_NONE. `limit_bytes` bounds the
 * sum of all output, and DECOMPRESS_BYTES_MAX bounds each result of the next two functions. */
void decompressor_start(struct decompressor *d, unsigned codec, struct slice in,
                        size_t limit_bytes);
/* The next chunk, which is valid until the next call. It is empty at the end and after an error. */
struct slice decompressor_next(struct decompressor *d);
/* The same with all output in one chunk. */
struct slice decompressor_all(struct decompressor *d);

/* The first error of this input, as those of decompress. */
enum status decompressor_status(const struct decompressor *d);
/* NULL, or a static sentence about a valid feature of this input that some Kafka clients cannot read. */
const char *decompressor_incompatibility(const struct decompressor *d);

#endif
