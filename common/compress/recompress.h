/* Compresses the records of a batch again, for compaction and for a topic's compression.type. The
 * output is in a form that every client reads; Java's lz4 decoder needs independent blocks.
 * thread  any; no state is left behind */
#ifndef FLOTILLA_COMPRESS_RECOMPRESS_H
#define FLOTILLA_COMPRESS_RECOMPRESS_H

#include "common/compress/decompress.h"

struct recompressed {
    struct slice bytes; /* DECOMPRESS_NONE: the input itself, borrowed */
    /* private */
    uint8_t *owned;
};

/* `like` is what the same producer's bytes looked like: snappy stays raw, or in xerial's frames. OK;
 * TOO_BIG (above DECOMPRESS_BYTES_MAX); INVALID (no such codec); NO_MEMORY. */
enum status recompress(unsigned codec, struct slice in, struct slice like,
                       struct recompressed *out);
/* The same at a level of Kafka's compression.<codec>.level; snappy has none. Snappy is written in
 * xerial's frames, as Kafka writes it. */
enum status recompress_at_level(unsigned codec, int level, struct slice in,
                                struct recompressed *out);
void recompressed_close(struct recompressed *c);

#endif
