/* A struct env_stream that carries TLS over another stream, the transport.
 *
 * handshake.c creates it and drives it until the handshake is complete. After that it belongs to
 * a connection or link, and records are encrypted and decrypted on the event loop. While a handshake
 * job runs, only the job touches `ssl`, `input`, `output` and `verification`. */
#ifndef FLOTILLA_TLS_STREAM_H
#define FLOTILLA_TLS_STREAM_H

#include "common/tls/context.h"

enum { TLS_RECORD_BYTES = 16 << 10, TLS_READ_BYTES_MAX = 256 << 10 };

/* What the streams of one event loop share. The buffers hold nothing between callbacks, so that an
 * idle connection needs none of its own. */
struct tls_streams {
    struct env *env;
    BIO_METHOD *bio_method;
    struct list verified; /* established streams whose peer has a certificate */
    uint8_t received[TLS_READ_BYTES_MAX];
    uint8_t record[TLS_RECORD_BYTES];
};

struct tls_bytes {
    uint8_t *at;
    size_t n, capacity;
};

struct tls_stream {
    struct env_stream stream; /* first */
    struct tls_streams *shared;
    struct env_stream *transport; /* NULL once closed */
    /* NULL if the peer speaks plaintext on a listener that accepts both. The stream then only
     * replays the bytes that were read to find that out. */
    SSL *ssl;
    struct tls_verification verification;
    struct slice input; /* received and not yet given to OpenSSL; in `received` or in `kept` */
    struct tls_bytes kept, output;
    struct account *account;
    size_t charged_bytes;
    unsigned refs; /* the owner, a handshake job, and callbacks that are running */
    struct list node;
    const struct env_stream_events *events;
    void *owner;
    struct env_deferred resume;
    bool is_reading, has_ended;
    enum status end; /* to be reported; OK while the stream works */
    char problem[SECURE_REASON_SIZE];
};

void tls_streams_init(struct tls_streams *shared, struct env *env);
void tls_streams_close(struct tls_streams *shared);

struct tls_stream *tls_stream_new(struct tls_streams *shared, struct env_stream *take_transport,
                                  struct account *account);
/* NULL if `stream` is of another kind. */
const struct tls_stream *tls_stream_of(const struct env_stream *stream);
void tls_stream_unref(struct tls_stream *s);

/* For the handshake. Only tls_stream_set_ssl may be called by a job. */
void tls_stream_set_ssl(struct tls_stream *s, SSL *take_ssl);
void tls_stream_keep_input(struct tls_stream *s, struct slice more);
void tls_stream_add_output(struct tls_stream *s, struct slice bytes);
void tls_stream_send_output(struct tls_stream *s);
void tls_stream_establish(struct tls_stream *s);
/* Closes the transport, and drops the owner's reference. */
void tls_stream_abandon(struct tls_stream *s);

/* Ends an established stream. The owner is told at the end of the turn, even if it is not reading. */
void tls_stream_end(struct tls_stream *s, const char *problem);
/* Describes this thread's OpenSSL error, and clears it. */
void tls_take_problem(char out[SECURE_REASON_SIZE]);

#endif
