/* A codec transforms the bytes of a stream on their way to and from the socket, as TLS does. The
 * backend's stream runs it, so that the transformation and the system call happen together, on the
 * event loop or on an I/O thread.
 *
 * The stream owns its codec. It calls one function at a time, on any thread, except that `close` is
 * called on the event loop. */
#ifndef FLOTILLA_ENV_ENV_CODEC_H
#define FLOTILLA_ENV_ENV_CODEC_H

#include "common/env/env.h"

enum {
    ENV_CODEC_RECORD_BYTES = 16 << 10,
    /* What one call of `encode`, `drain` or `close` may produce. */
    ENV_CODEC_OUTPUT_BYTES = ENV_CODEC_RECORD_BYTES + (2 << 10),
};

struct env_codec_ops {
    /* Decodes from the front of `input` until that is used up or the room is full, and returns the
     * number of bytes in the room. Sets `end` to CLOSED or IO if no more will come. */
    size_t (*decode)(struct env_codec *c, struct slice *input, struct env_room room,
                     enum status *end);
    /* Whether `decode` would return bytes without further input. */
    bool (*has_decoded)(const struct env_codec *c);
    /* Encodes 1 to ENV_CODEC_RECORD_BYTES bytes. Returns the size of the output, or 0 on failure. */
    size_t (*encode)(struct env_codec *c, struct slice record, uint8_t *out);
    /* May be NULL. Moves output of the codec's own that must precede the next record to `out`, if
     * there is more of it than `encode` can add to a record. Returns its size, or 0. */
    size_t (*drain)(struct env_codec *c, uint8_t *out);
    /* Frees the codec. Returns the size of its last output, which tells the peer of the end. */
    size_t (*close)(struct env_codec *c, uint8_t *out);
};

struct env_codec {
    const struct env_codec_ops *ops;
};

/* Returns the stream that replaces `take_s`. It has no owner yet, and reading is stopped. `input` is
 * what was read too early; it is copied, and is read again first. With a NULL codec, that is all that
 * happens. Bytes that wait in the stream are charged to `account`, which may be NULL. */
struct env_stream *env_stream_attach_codec(struct env_stream *take_s, struct env_codec *take_codec,
                                           struct slice input, struct account *account);
/* Ends a stream that has a codec. Later writes fail, and the owner gets on_end with CLOSED even if it
 * is not reading, but never from inside. */
void env_stream_abort(struct env_stream *s);

/* ---- for backends ---- */

/* The bytes of a write that are still to be sent. */
struct env_pieces {
    struct slice *at;
    size_t count;
    size_t size_bytes;
};

/* Copies the non-empty pieces to `storage`, which has room for `count`. */
struct env_pieces env_pieces_of(const struct slice *pieces, size_t count, struct slice *storage);
void env_pieces_skip(struct env_pieces *p, size_t n);
/* Packs pieces into full records and encodes them, until they are used up or `out` has less than
 * ENV_CODEC_OUTPUT_BYTES left. Returns the size of the output, or 0 on failure. */
size_t env_codec_encode(struct env_codec *c, struct env_pieces *p, struct env_room out);
/* Like `decode`, but a NULL codec copies the input. */
size_t env_codec_decode(struct env_codec *c, struct slice *input, struct env_room room,
                        enum status *end);
bool env_codec_has_decoded(const struct env_codec *c);

#endif
