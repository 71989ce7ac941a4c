#include "common/env/env_uv_socket.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/env/env_uv_loop.h"

enum {
    PIECES_PER_CALL = 256,
    /* A close while unread bytes wait makes the kernel send RST, which may destroy our last response
     * on its way. Up to this many bytes are therefore discarded first. */
    DRAIN_BYTES = 64 << 10,
};

static void leftover_clear(struct env_uv_leftover *l)
{
    free(l->memory);
    *l = (struct env_uv_leftover){ 0 };
}

static void leftover_keep(struct env_uv_leftover *l, struct slice bytes)
{
    ASSERT(l->memory == NULL);
    if (bytes.n == 0) return;
    l->memory = malloc(bytes.n);
    ASSERT(l->memory != NULL);
    memcpy(l->memory, bytes.at, bytes.n);
    l->size_bytes = bytes.n;
    l->rest = slice_of(l->memory, bytes.n);
}

/* ---- reading ---- */

void env_uv_socket_unread(struct env_uv_socket *k, struct slice input)
{
    leftover_keep(&k->input, input);
}

static bool has_buffered_input(const struct env_uv_socket *k)
{
    return k->input.rest.n > 0 || env_codec_has_decoded(k->codec);
}

bool env_uv_socket_has_input(const struct env_uv_socket *k)
{
    return k->read_end == STATUS_OK && (k->is_readable || has_buffered_input(k));
}

/* A short read means that the kernel has no more, which saves the call that would fail. */
static size_t receive(struct env_uv_socket *k, struct env_room room)
{
    ssize_t got;
    do got = recv(k->fd, room.at, room.n, 0);
    while (got < 0 && errno == EINTR);
    if (got == 0) k->read_end = STATUS_CLOSED;
    if (got < 0 && errno != EAGAIN) k->read_end = env_uv_status_of_stream(-errno);
    size_t n = got > 0 ? (size_t)got : 0;
    k->is_readable = n == room.n;
    return n;
}

static size_t decode_buffered(struct env_uv_socket *k, struct env_room room)
{
    size_t n = env_codec_decode(k->codec, &k->input.rest, room, &k->read_end);
    if (k->input.rest.n == 0) leftover_clear(&k->input);
    return n;
}

/* Takes about as much from the kernel as the room holds, so at most one record is left over. */
static size_t receive_and_decode(struct env_uv_socket *k, struct env_room room,
                                 struct env_uv_scratch *scratch)
{
    size_t wanted = min_u64(room.n + ENV_CODEC_RECORD_BYTES, sizeof scratch->bytes);
    struct slice input =
        slice_of(scratch->bytes, receive(k, (struct env_room){ scratch->bytes, wanted }));
    if (input.n == 0) return 0;
    size_t n = env_codec_decode(k->codec, &input, room, &k->read_end);
    if (k->read_end == STATUS_OK) leftover_keep(&k->input, input);
    return n;
}

size_t env_uv_socket_read(struct env_uv_socket *k, struct env_room room,
                          struct env_uv_scratch *scratch)
{
    size_t filled = 0;
    while (filled < room.n && env_uv_socket_has_input(k)) {
        struct env_room rest = { room.at + filled, room.n - filled };
        if (has_buffered_input(k))
            filled += decode_buffered(k, rest);
        else if (k->codec != NULL)
            filled += receive_and_decode(k, rest, scratch);
        else
            filled += receive(k, rest);
    }
    return filled;
}

/* ---- writing ---- */

/* Returns the number of bytes that the kernel took. */
static size_t transmit(struct env_uv_socket *k, struct iovec *pieces, size_t count)
{
    struct msghdr message = { .msg_iov = pieces, .msg_iovlen = count };
    ssize_t sent;
    do sent = sendmsg(k->fd, &message, MSG_NOSIGNAL);
    while (sent < 0 && errno == EINTR);
    if (sent < 0 && errno != EAGAIN && errno != ENOBUFS)
        k->write_error = env_uv_status_of_stream(-errno);
    return sent > 0 ? (size_t)sent : 0;
}

/* Returns what the kernel did not take. */
static struct slice send_bytes(struct env_uv_socket *k, struct slice bytes)
{
    size_t n = transmit(k, &(struct iovec){ (void *)bytes.at, bytes.n }, 1);
    return slice_of(bytes.at + n, bytes.n - n);
}

/* This function and the next two return false if the kernel took less than it was offered. */
static bool send_pieces(struct env_uv_socket *k, struct env_pieces *p)
{
    struct iovec pieces[PIECES_PER_CALL];
    size_t count = min_u64(p->count, PIECES_PER_CALL), offered = 0;
    for (size_t i = 0; i < count; i++) {
        pieces[i] = (struct iovec){ (void *)p->at[i].at, p->at[i].n };
        offered += p->at[i].n;
    }
    size_t n = transmit(k, pieces, count);
    env_pieces_skip(p, n);
    return n == offered;
}

static bool send_leftover(struct env_uv_socket *k)
{
    k->output.rest = send_bytes(k, k->output.rest);
    if (k->output.rest.n > 0) return false;
    leftover_clear(&k->output);
    return true;
}

static bool encode_and_send(struct env_uv_socket *k, struct env_pieces *p,
                            struct env_uv_scratch *scratch)
{
    size_t n =
        env_codec_encode(k->codec, p, (struct env_room){ scratch->bytes, sizeof scratch->bytes });
    if (n == 0) {
        k->write_error = STATUS_IO;
        return false;
    }
    leftover_keep(&k->output, send_bytes(k, slice_of(scratch->bytes, n)));
    return k->output.rest.n == 0;
}

bool env_uv_socket_write(struct env_uv_socket *k, struct env_pieces *p,
                         struct env_uv_scratch *scratch, bool is_encoded)
{
    bool is_taken = k->write_error == STATUS_OK && (k->output.rest.n == 0 || send_leftover(k));
    while (is_taken && p->size_bytes > 0)
        is_taken = is_encoded ? encode_and_send(k, p, scratch) : send_pieces(k, p);
    return is_taken || k->write_error != STATUS_OK;
}

/* ---- closing ---- */

static void close_codec(struct env_uv_socket *k, bool is_between_writes)
{
    uint8_t last[ENV_CODEC_OUTPUT_BYTES];
    size_t n = k->codec->ops->close(k->codec, last);
    k->codec = NULL;
    if (n > 0 && is_between_writes && k->write_error == STATUS_OK)
        (void)send_bytes(k, slice_of(last, n));
}

void env_uv_socket_close(struct env_uv_socket *k, bool is_between_writes)
{
    if (k->codec != NULL) close_codec(k, is_between_writes);
    uint8_t away[4096];
    for (size_t n = 0; n < DRAIN_BYTES; n += sizeof away)
        if (recv(k->fd, away, sizeof away, MSG_DONTWAIT) <= 0) break;
    leftover_clear(&k->input);
    leftover_clear(&k->output);
    close(k->fd);
    k->fd = -1;
}
