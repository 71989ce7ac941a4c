/* The system calls of one connected socket, together with its codec. Nothing here blocks, calls back
 * or touches the event loop.
 *
 * Embedded in struct env_uv_stream. One thread uses it at a time: the event loop, or the I/O thread
 * that runs the stream's transfer. */
#ifndef FLOTILLA_ENV_ENV_UV_SOCKET_H
#define FLOTILLA_ENV_ENV_UV_SOCKET_H

#include "common/env/env_codec.h"

/* One per thread. Encoded bytes pass through it, and it holds nothing between calls, so an idle
 * connection needs no buffer. It is small enough to stay in a core's cache. */
struct env_uv_scratch {
    uint8_t bytes[16 * ENV_CODEC_RECORD_BYTES + ENV_CODEC_OUTPUT_BYTES];
};

/* Encoded bytes that had to be moved out of the scratch buffer. */
struct env_uv_leftover {
    struct slice rest;
    uint8_t *memory;
    size_t size_bytes; /* of `memory` */
};

struct env_uv_socket {
    int fd;
    struct env_codec *codec; /* may be NULL */
    struct env_uv_leftover input, output;
    bool is_readable;        /* set by the stream, and cleared when the kernel has no more bytes */
    enum status read_end;    /* OK while more bytes may come */
    enum status write_error; /* OK while writes work */
};

/* Whether a read could return bytes or find the end. */
bool env_uv_socket_has_input(const struct env_uv_socket *k);
/* Reads until the room is full or there is no input. Returns the number of bytes. */
size_t env_uv_socket_read(struct env_uv_socket *k, struct env_room room,
                          struct env_uv_scratch *scratch);
/* Sends what the kernel takes. Returns false if the rest must wait until the socket is writable, and
 * true if the write is complete or `write_error` is set. */
bool env_uv_socket_write(struct env_uv_socket *k, struct env_pieces *p,
                         struct env_uv_scratch *scratch, bool is_encoded);
void env_uv_socket_unread(struct env_uv_socket *k, struct slice input);
/* Frees the codec and closes the descriptor. The codec's last output is sent only between writes. */
void env_uv_socket_close(struct env_uv_socket *k, bool is_between_writes);

#endif
