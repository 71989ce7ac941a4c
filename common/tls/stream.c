/* Reading:
 *
 * 1. The transport reads ciphertext into the shared buffer, about as much as the owner has room for.
 * 2. OpenSSL takes it through the stream's BIO and decrypts it into the owner's room.
 * 3. If the owner stops reading first, the rest is kept, and delivered after its next read_start.
 *
 * Writing:
 *
 * 1. The pieces are packed into full records and encrypted into one buffer.
 * 2. The transport writes the buffer, which is charged to the memory account until then.
 *
 * A TLS error ends the stream with IO. The end of the transport ends it with the transport's status,
 * with or without close_notify: frames carry their length, so truncation cannot go unnoticed. */
#include "common/tls/stream.h"

#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/tls/pem.h"

enum {
    RECORD_OVERHEAD_BYTES = 32,
    /* Alerts that OpenSSL produces while reading leave with the next write. A peer that provokes
     * more of them is disconnected. */
    ALERT_BYTES_MAX = 1024,
};

struct write_op {
    struct env_write transport_write;
    struct env_write *write; /* NULL for handshake messages and alerts, which nobody waits for */
    struct account *account;
    struct tls_bytes ciphertext;
    struct env_deferred failed;
};

static size_t min(size_t a, size_t b)
{
    return a < b ? a : b;
}

static struct slice skip(struct slice s, size_t n)
{
    return n == s.n ? SLICE_NULL : slice_of(s.at + n, s.n - n);
}

/* ---- buffers, and the BIO that connects OpenSSL to them ---- */

static void bytes_reserve(struct tls_bytes *b, size_t more)
{
    if (b->capacity - b->n >= more) return;
    b->capacity = b->n + more;
    b->at = realloc(b->at, b->capacity);
    ASSERT(b->at != NULL);
}

static void bytes_add(struct tls_bytes *b, struct slice more)
{
    if (more.n == 0) return;
    bytes_reserve(b, more.n);
    memcpy(b->at + b->n, more.at, more.n);
    b->n += more.n;
}

static void charge(struct tls_stream *s, size_t bytes)
{
    if (s->account != NULL && bytes > 0) account_add(s->account, bytes);
    if (s->account != NULL && s->charged_bytes > 0) account_subtract(s->account, s->charged_bytes);
    s->charged_bytes = bytes;
}

void tls_stream_keep_input(struct tls_stream *s, struct slice more)
{
    struct tls_bytes kept = { 0 };
    bytes_add(&kept, s->input);
    bytes_add(&kept, more);
    free(s->kept.at);
    s->kept = kept;
    s->input = slice_of(kept.at, kept.n);
    charge(s, kept.capacity);
}

void tls_stream_add_output(struct tls_stream *s, struct slice bytes)
{
    bytes_add(&s->output, bytes);
}

static size_t take_input(struct tls_stream *s, void *out, size_t n)
{
    n = min(n, s->input.n);
    if (n > 0) memcpy(out, s->input.at, n);
    s->input = skip(s->input, n);
    return n;
}

static int bio_read(BIO *bio, char *out, size_t n, size_t *got)
{
    BIO_clear_retry_flags(bio);
    *got = take_input(BIO_get_data(bio), out, n);
    if (*got == 0) BIO_set_retry_read(bio);
    return *got > 0;
}

static int bio_write(BIO *bio, const char *bytes, size_t n, size_t *written)
{
    tls_stream_add_output(BIO_get_data(bio), slice_of(bytes, n));
    *written = n;
    return 1;
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    return command == BIO_CTRL_FLUSH;
}

void tls_stream_set_ssl(struct tls_stream *s, SSL *take_ssl)
{
    BIO *bio = BIO_new(s->shared->bio_method);
    ASSERT(bio != NULL);
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    s->ssl = take_ssl;
    SSL_set_bio(s->ssl, bio, bio);
}

void tls_take_problem(char out[SECURE_REASON_SIZE])
{
    int reason = ERR_GET_REASON(ERR_peek_error());
    const char *text = pem_take_error();
    switch (reason - SSL_AD_REASON_OFFSET) {
    case SSL_AD_UNKNOWN_CA: text = "the peer does not trust the CA of our certificate"; break;
    case SSL_AD_CERTIFICATE_EXPIRED: text = "the peer considers our certificate expired"; break;
    case SSL_AD_CERTIFICATE_REQUIRED: text = "the peer requires a client certificate"; break;
    case SSL_AD_BAD_CERTIFICATE:
    case SSL_AD_CERTIFICATE_UNKNOWN:
    case SSL_AD_UNSUPPORTED_CERTIFICATE: text = "the peer rejected our certificate"; break;
    default: break;
    }
    snprintf(out, SECURE_REASON_SIZE, "%s", text);
}

/* ---- writing ---- */

static void write_finish(struct write_op *op, enum status result)
{
    struct env_write *w = op->write;
    if (op->account != NULL) account_subtract(op->account, op->ciphertext.capacity);
    free(op->ciphertext.at);
    free(op);
    if (w != NULL) w->cb(w, result);
}

static void on_written(struct env_write *w, enum status result)
{
    write_finish(CONTAINER_OF(w, struct write_op, transport_write), result);
}

static void on_write_failed(struct env_deferred *d)
{
    write_finish(CONTAINER_OF(d, struct write_op, failed), STATUS_IO);
}

static struct write_op *write_op_new(struct env_write *w)
{
    struct write_op *op = calloc(1, sizeof *op);
    ASSERT(op != NULL);
    op->write = w;
    return op;
}

/* The transport may move the baseline of env_stream_moves, which the owner reads from this stream. */
static void transport_write(struct tls_stream *s, struct write_op *op, const struct slice *pieces,
                            size_t count)
{
    s->transport->untaken_bytes = s->stream.untaken_bytes;
    env_stream_write(s->transport, &op->transport_write, pieces, count, on_written);
    s->stream.untaken_bytes = s->transport->untaken_bytes;
}

static void send_output(struct tls_stream *s, struct write_op *op)
{
    struct slice piece = slice_of(s->output.at, s->output.n);
    op->ciphertext = s->output;
    s->output = (struct tls_bytes){ 0 };
    /* A write that nobody waits for may outlive the account. */
    op->account = op->write != NULL ? s->account : NULL;
    if (op->account != NULL) account_add(op->account, op->ciphertext.capacity);
    transport_write(s, op, &piece, 1);
}

void tls_stream_send_output(struct tls_stream *s)
{
    if (s->output.n > 0) send_output(s, write_op_new(NULL));
}

static bool encrypt_record(struct tls_stream *s, const uint8_t *bytes, size_t n)
{
    size_t written = 0;
    return n == 0 || SSL_write_ex(s->ssl, bytes, n, &written) == 1;
}

static bool encrypt_pieces(struct tls_stream *s, const struct slice *pieces, size_t count)
{
    uint8_t *record = s->shared->record;
    size_t total = 0, filled = 0;
    for (size_t i = 0; i < count; i++) total += pieces[i].n;
    bytes_reserve(&s->output, total + (total / TLS_RECORD_BYTES + 1) * RECORD_OVERHEAD_BYTES);
    for (size_t i = 0; i < count; i++) {
        for (struct slice rest = pieces[i]; rest.n > 0;) {
            size_t n = min(rest.n, TLS_RECORD_BYTES - filled);
            bool is_in_place = n == TLS_RECORD_BYTES;
            if (!is_in_place) memcpy(record + filled, rest.at, n);
            filled = (filled + n) % TLS_RECORD_BYTES;
            if (filled == 0 && !encrypt_record(s, is_in_place ? rest.at : record, TLS_RECORD_BYTES))
                return false;
            rest = skip(rest, n);
        }
    }
    return encrypt_record(s, record, filled);
}

static void stream_write(struct env_stream *stream, struct env_write *w, const struct slice *pieces,
                         size_t count)
{
    struct tls_stream *s = (struct tls_stream *)stream;
    struct write_op *op = write_op_new(w);
    if (s->ssl == NULL) {
        transport_write(s, op, pieces, count);
    } else if (s->problem[0] == '\0' && encrypt_pieces(s, pieces, count)) {
        send_output(s, op);
    } else {
        if (s->problem[0] == '\0') tls_take_problem(s->problem);
        env_defer(s->shared->env, &op->failed, on_write_failed);
    }
}

/* ---- reading ---- */

static bool has_input(const struct tls_stream *s)
{
    return s->input.n > 0 || (s->ssl != NULL && SSL_pending(s->ssl) > 0);
}

/* Returns the number of plaintext bytes. Sets s->end if no more will come. */
static size_t decrypt(struct tls_stream *s, struct env_room room)
{
    size_t filled = 0, n = 0;
    if (s->ssl == NULL) return take_input(s, room.at, room.n);
    ERR_clear_error();
    while (filled < room.n && has_input(s)) {
        if (SSL_read_ex(s->ssl, room.at + filled, room.n - filled, &n) == 1) {
            filled += n;
            continue;
        }
        int error = SSL_get_error(s->ssl, 0);
        if (error == SSL_ERROR_WANT_READ) continue;
        s->end = error == SSL_ERROR_ZERO_RETURN ? STATUS_CLOSED : STATUS_IO;
        if (s->end == STATUS_IO) tls_take_problem(s->problem);
        break;
    }
    if (s->output.n > ALERT_BYTES_MAX) s->end = STATUS_IO;
    return filled;
}

static bool is_open(const struct tls_stream *s)
{
    return s->transport != NULL && !s->has_ended;
}

static void report_end(struct tls_stream *s)
{
    s->has_ended = true;
    s->input = SLICE_NULL;
    env_stream_read_stop(s->transport);
    s->events->on_end(s->owner, s->end);
}

/* The owner may stop reading or close the stream in any callback. */
static void deliver(struct tls_stream *s)
{
    s->refs++;
    while (is_open(s) && s->is_reading && s->end == STATUS_OK && has_input(s)) {
        size_t n = decrypt(s, s->events->on_room(s->owner));
        if (n > 0) s->events->on_read(s->owner, n);
    }
    if (is_open(s) && s->end != STATUS_OK && (s->is_reading || s->problem[0] != '\0'))
        report_end(s);
    if (is_open(s)) {
        tls_stream_keep_input(s, SLICE_NULL);
        if (s->is_reading) env_stream_read_start(s->transport);
    }
    tls_stream_unref(s);
}

static void on_resume(struct env_deferred *d)
{
    deliver(CONTAINER_OF(d, struct tls_stream, resume));
}

static struct env_room on_transport_room(void *owner)
{
    struct tls_stream *s = owner;
    struct env_room room = s->events->on_room(s->owner);
    if (s->ssl == NULL) return room;
    size_t n = room.n > TLS_RECORD_BYTES ? room.n : TLS_RECORD_BYTES;
    return (struct env_room){ s->shared->received, min(n, TLS_READ_BYTES_MAX) };
}

static void on_transport_read(void *owner, size_t n)
{
    struct tls_stream *s = owner;
    ASSERT(s->input.n == 0);
    if (s->ssl == NULL) {
        s->events->on_read(s->owner, n);
        return;
    }
    s->input = slice_of(s->shared->received, n);
    deliver(s);
}

static void on_transport_end(void *owner, enum status why)
{
    struct tls_stream *s = owner;
    if (s->end == STATUS_OK) s->end = why;
    if (!s->has_ended) report_end(s);
}

static void stream_own(struct env_stream *stream, const struct env_stream_events *events,
                       void *owner)
{
    struct tls_stream *s = (struct tls_stream *)stream;
    s->events = events;
    s->owner = owner;
}

static void stream_read_start(struct env_stream *stream)
{
    struct tls_stream *s = (struct tls_stream *)stream;
    if (s->is_reading || s->has_ended) return;
    s->is_reading = true;
    if (has_input(s) || s->end != STATUS_OK)
        env_defer(s->shared->env, &s->resume, on_resume);
    else
        env_stream_read_start(s->transport);
}

static void stream_read_stop(struct env_stream *stream)
{
    struct tls_stream *s = (struct tls_stream *)stream;
    s->is_reading = false;
    env_stream_read_stop(s->transport);
}

void tls_stream_end(struct tls_stream *s, const char *problem)
{
    list_remove(&s->node);
    snprintf(s->problem, sizeof s->problem, "%s", problem);
    s->end = STATUS_CLOSED;
    env_stream_read_stop(s->transport);
    env_defer(s->shared->env, &s->resume, on_resume);
}

/* ---- life ---- */

static size_t stream_untaken(const struct env_stream *stream)
{
    const struct env_stream *transport = ((const struct tls_stream *)stream)->transport;
    return transport->ops->untaken(transport);
}

static void stream_peer(const struct env_stream *stream, char text[ENV_PEER_TEXT_SIZE],
                        struct env_ip *ip)
{
    env_stream_peer(((const struct tls_stream *)stream)->transport, text, ip);
}

void tls_stream_unref(struct tls_stream *s)
{
    if (--s->refs > 0) return;
    SSL_free(s->ssl);
    free(s->kept.at);
    free(s->output.at);
    free(s);
}

void tls_stream_abandon(struct tls_stream *s)
{
    charge(s, 0);
    list_remove(&s->node);
    env_defer_cancel(&s->resume);
    env_stream_close(s->transport);
    s->transport = NULL;
    tls_stream_unref(s);
}

static void stream_close(struct env_stream *stream)
{
    struct tls_stream *s = (struct tls_stream *)stream;
    if (s->ssl != NULL && s->end == STATUS_OK && s->problem[0] == '\0') {
        (void)SSL_shutdown(s->ssl);
        ERR_clear_error();
    }
    tls_stream_send_output(s);
    tls_stream_abandon(s);
}

static const struct env_stream_ops stream_ops = {
    .own = stream_own,
    .read_start = stream_read_start,
    .read_stop = stream_read_stop,
    .write = stream_write,
    .untaken = stream_untaken,
    .close = stream_close,
    .peer = stream_peer,
};

struct tls_stream *tls_stream_new(struct tls_streams *shared, struct env_stream *take_transport,
                                  struct account *account)
{
    struct tls_stream *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->stream.ops = &stream_ops;
    s->shared = shared;
    s->transport = take_transport;
    s->account = account;
    s->refs = 1;
    s->verification.peer.kind = SECURE_PEER_ANONYMOUS;
    list_init(&s->node);
    return s;
}

const struct tls_stream *tls_stream_of(const struct env_stream *stream)
{
    return stream->ops == &stream_ops ? (const struct tls_stream *)stream : NULL;
}

void tls_stream_establish(struct tls_stream *s)
{
    static const struct env_stream_events events = {
        .on_room = on_transport_room,
        .on_read = on_transport_read,
        .on_end = on_transport_end,
    };
    env_stream_read_stop(s->transport);
    env_stream_own(s->transport, &events, s);
    tls_stream_keep_input(s, SLICE_NULL);
    s->verification.set = NULL;
    if (s->ssl != NULL) s->stream.secure_peer = &s->verification.peer;
    if (s->verification.expires_ms != 0) list_push_back(&s->shared->verified, &s->node);
}

void tls_streams_init(struct tls_streams *shared, struct env *env)
{
    shared->env = env;
    list_init(&shared->verified);
    shared->bio_method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "flotilla stream");
    ASSERT(shared->bio_method != NULL);
    BIO_meth_set_read_ex(shared->bio_method, bio_read);
    BIO_meth_set_write_ex(shared->bio_method, bio_write);
    BIO_meth_set_ctrl(shared->bio_method, bio_control);
}

void tls_streams_close(struct tls_streams *shared)
{
    ASSERT(list_is_empty(&shared->verified));
    BIO_meth_free(shared->bio_method);
}
