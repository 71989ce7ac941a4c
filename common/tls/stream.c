/* OpenSSL never sees the socket. Its BIO reads from `input`, and writes to `sink` or `output`.
 *
 * A TLS error ends the stream with IO. The end of the transport ends it with the transport's status,
 * with or without close_notify: frames carry their length, so truncation cannot go unnoticed. */
#include "common/tls/stream.h"

#include <openssl/err.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/tls/pem.h"

/* What OpenSSL produces while it reads, such as the reply to a key update, leaves with the next write.
 * A peer whose key is used up, as in Java, asks for an update with every record that it receives until
 * the reply arrives, so the allowance grows with the records sent. Beyond it, the stream ends. */
enum {
    OUTPUT_BYTES_MIN = 32 << 10,
    OUTPUT_BYTES_PER_RECORD = 32,
    OUTPUT_BYTES_MAX = 256 << 10,
    OUTPUT_BESIDE_RECORD_BYTES = 1024, /* fits ENV_CODEC_OUTPUT_BYTES together with a full record */
};

struct handshake_write {
    struct env_write write;
    uint8_t *bytes;
};

static struct tls_stream *stream_of(struct env_codec *c)
{
    return (struct tls_stream *)c;
}

/* ---- buffers, and the BIO that connects OpenSSL to them ---- */

static void bytes_add(struct tls_bytes *b, struct slice more)
{
    if (more.n == 0) return;
    ARRAY_RESIZE(b->at, b->n + more.n);
    memcpy(b->at + b->n, more.at, more.n);
    b->n += more.n;
}

static void bytes_clear(struct tls_bytes *b)
{
    free(b->at);
    *b = (struct tls_bytes){ 0 };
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
    charge(s, kept.n);
}

void tls_stream_add_output(struct tls_stream *s, struct slice bytes)
{
    bytes_add(&s->output, bytes);
}

static bool sink_add(struct tls_stream *s, struct slice bytes)
{
    if (bytes.n > ENV_CODEC_OUTPUT_BYTES - s->sink.n) return false;
    if (bytes.n > 0) memcpy(s->sink.at + s->sink.n, bytes.at, bytes.n);
    s->sink.n += bytes.n;
    return true;
}

static int bio_read(BIO *bio, char *out, size_t n, size_t *got)
{
    struct tls_stream *s = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    *got = env_codec_decode(NULL, &s->input, (struct env_room){ (uint8_t *)out, n }, NULL);
    if (*got == 0) BIO_set_retry_read(bio);
    return *got > 0;
}

static int bio_write(BIO *bio, const char *bytes, size_t n, size_t *written)
{
    struct tls_stream *s = BIO_get_data(bio);
    *written = 0;
    if (s->sink.at == NULL)
        tls_stream_add_output(s, slice_of(bytes, n));
    else if (!sink_add(s, slice_of(bytes, n)))
        return 0;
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
    if (reason == SSL_R_UNSUPPORTED_PROTOCOL) text = "the peer offers neither TLS 1.2 nor TLS 1.3";
    if (reason == SSL_R_NO_SHARED_CIPHER)
        text = "no shared cipher: TLS 1.2 needs ECDHE with AES-GCM or ChaCha20";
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

/* ---- the codec: any thread ---- */

static void note_failure(struct tls_stream *s)
{
    if (!s->has_failed) tls_take_problem(s->problem);
    s->has_failed = true;
    ERR_clear_error();
}

static bool has_decoded(const struct env_codec *c)
{
    return SSL_pending(((const struct tls_stream *)c)->ssl) > 0;
}

static bool has_excess_output(const struct tls_stream *s)
{
    return s->output.n > OUTPUT_BYTES_MAX ||
           s->output.n > OUTPUT_BYTES_MIN + s->records_sent * OUTPUT_BYTES_PER_RECORD;
}

static size_t decode(struct env_codec *c, struct slice *input, struct env_room room,
                     enum status *end)
{
    struct tls_stream *s = stream_of(c);
    size_t filled = 0, n = 0;
    s->input = *input;
    if (ERR_peek_error() != 0) ERR_clear_error(); /* SSL_get_error would report it */
    while (filled < room.n && (s->input.n > 0 || has_decoded(c))) {
        if (SSL_read_ex(s->ssl, room.at + filled, room.n - filled, &n) == 1) {
            filled += n;
            continue;
        }
        int error = SSL_get_error(s->ssl, 0);
        if (error == SSL_ERROR_WANT_READ) continue;
        *end = error == SSL_ERROR_ZERO_RETURN ? STATUS_CLOSED : STATUS_IO;
        if (*end == STATUS_IO) note_failure(s);
        break;
    }
    if (has_excess_output(s) && !s->has_failed) {
        snprintf(s->problem, sizeof s->problem, "the peer asked for too many TLS key updates");
        s->has_failed = true;
    }
    if (has_excess_output(s)) *end = STATUS_IO;
    *input = s->input;
    s->input = SLICE_NULL;
    return filled;
}

/* Waiting alerts go first. */
static bool sink_open(struct tls_stream *s, uint8_t *out)
{
    s->sink.at = out;
    s->sink.n = 0;
    if (!sink_add(s, slice_of(s->output.at, s->output.n))) return false;
    bytes_clear(&s->output);
    return true;
}

static size_t sink_close(struct tls_stream *s)
{
    s->sink.at = NULL;
    return s->sink.n;
}

static size_t drain(struct env_codec *c, uint8_t *out)
{
    struct tls_stream *s = stream_of(c);
    if (s->has_failed || s->output.n <= OUTPUT_BESIDE_RECORD_BYTES) return 0;
    size_t n = s->output.n < ENV_CODEC_OUTPUT_BYTES ? s->output.n : ENV_CODEC_OUTPUT_BYTES;
    memcpy(out, s->output.at, n);
    s->output.n -= n;
    memmove(s->output.at, s->output.at + n, s->output.n);
    return n;
}

/* OpenSSL never does this by itself. It refuses while it is in the middle of a message of the peer, and
 * the next record then tries again. */
static void update_worn_key(struct tls_stream *s)
{
    if (s->records_sent - s->records_at_key_update < TLS_RECORDS_PER_KEY ||
        SSL_version(s->ssl) < TLS1_3_VERSION)
        return;
    if (SSL_key_update(s->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
        s->records_at_key_update = s->records_sent;
    else
        ERR_clear_error();
}

static size_t encode(struct env_codec *c, struct slice record, uint8_t *out)
{
    struct tls_stream *s = stream_of(c);
    size_t written = 0;
    if (s->has_failed) return 0;
    update_worn_key(s);
    s->records_sent++;
    bool ok = sink_open(s, out) && SSL_write_ex(s->ssl, record.at, record.n, &written) == 1;
    size_t n = sink_close(s);
    if (!ok) note_failure(s);
    return ok ? n : 0;
}

/* ---- life: on the event loop ---- */

static void on_handshake_written(struct env_write *w, enum status result)
{
    struct handshake_write *op = CONTAINER_OF(w, struct handshake_write, write);
    free(op->bytes);
    free(op);
}

void tls_stream_send_output(struct tls_stream *s)
{
    if (s->output.n == 0) return;
    struct slice piece = slice_of(s->output.at, s->output.n);
    struct handshake_write *op = calloc(1, sizeof *op);
    ASSERT(op != NULL);
    op->bytes = s->output.at;
    s->output = (struct tls_bytes){ 0 };
    env_stream_write(s->transport, &op->write, &piece, 1, on_handshake_written);
}

void tls_stream_end(struct tls_stream *s, const char *reason)
{
    list_remove(&s->node);
    s->end_reason = reason;
    env_stream_abort(s->transport);
}

const char *tls_stream_problem(const struct env_stream *stream)
{
    const struct tls_stream *s = (const struct tls_stream *)stream->codec;
    if (s == NULL) return "";
    if (s->end_reason != NULL) return s->end_reason;
    return s->has_failed ? s->problem : "";
}

void tls_stream_unref(struct tls_stream *s)
{
    if (--s->refs > 0) return;
    SSL_free(s->ssl);
    free(s->kept.at);
    free(s->output.at);
    free(s);
}

static void release_transport(struct tls_stream *s)
{
    charge(s, 0);
    list_remove(&s->node);
    s->transport = NULL;
    tls_stream_unref(s);
}

void tls_stream_abandon(struct tls_stream *s)
{
    env_stream_close(s->transport);
    release_transport(s);
}

static size_t close_codec(struct env_codec *c, uint8_t *out)
{
    struct tls_stream *s = stream_of(c);
    if (sink_open(s, out) && !s->has_failed && s->end_reason == NULL) {
        (void)SSL_shutdown(s->ssl);
        ERR_clear_error();
    }
    size_t n = sink_close(s);
    release_transport(s);
    return n;
}

struct tls_stream *tls_stream_new(struct tls_streams *shared, struct env_stream *take_transport,
                                  struct account *account)
{
    static const struct env_codec_ops ops = {
        .decode = decode,
        .has_decoded = has_decoded,
        .encode = encode,
        .drain = drain,
        .close = close_codec,
    };
    struct tls_stream *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->codec.ops = &ops;
    s->shared = shared;
    s->transport = take_transport;
    s->account = account;
    s->refs = 1;
    s->verification.peer.kind = SECURE_PEER_ANONYMOUS;
    list_init(&s->node);
    return s;
}

struct env_stream *tls_stream_establish(struct tls_stream *s)
{
    struct env_codec *codec = s->ssl != NULL ? &s->codec : NULL;
    struct env_stream *stream = env_stream_attach_codec(s->transport, codec, s->input, s->account);
    s->transport = stream;
    s->input = SLICE_NULL;
    tls_stream_keep_input(s, SLICE_NULL);
    s->verification.set = NULL;
    if (codec == NULL) {
        release_transport(s);
        return stream;
    }
    stream->secure_peer = &s->verification.peer;
    if (s->verification.expires_ms != 0) list_push_back(&s->shared->verified, &s->node);
    return stream;
}

void tls_streams_init(struct tls_streams *shared)
{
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
