/* The TLS state of one connection.
 *
 * handshake.c creates it and drives it until the handshake is complete. While a handshake job runs,
 * only the job touches `ssl`, `input`, `output` and `verification`. After that it is the codec of the
 * connection's stream (common/env/env_codec.h), which may use `ssl`, `input` and `output` on an I/O
 * thread. */
#ifndef FLOTILLA_TLS_STREAM_H
#define FLOTILLA_TLS_STREAM_H

#include <stdatomic.h>

#include "common/env/env_codec.h"
#include "common/tls/context.h"

enum {
    TLS_HANDSHAKE_READ_BYTES = 4 << 10,
    /* RFC 8446, 5.5 allows 2^24.5 for AES-GCM. Java starts to ask for updates after 2^23 full ones. */
    TLS_RECORDS_PER_KEY = 1 << 22,
};

/* What the streams of one event loop share. */
struct tls_streams {
    BIO_METHOD *bio_method;
    struct list verified; /* established streams whose peer has a certificate */
    uint8_t received[TLS_HANDSHAKE_READ_BYTES]; /* holds nothing between callbacks */
};

struct tls_bytes {
    uint8_t *at;
    size_t n;
};

struct tls_stream {
    struct env_codec codec; /* first */
    struct tls_streams *shared;
    struct env_stream *transport; /* NULL once closed */
    SSL *ssl;                     /* NULL before the first handshake job */
    struct tls_verification verification;
    struct slice input;      /* received and not yet given to OpenSSL */
    struct tls_bytes kept;   /* holds `input` during the handshake */
    struct tls_bytes output; /* handshake messages and alerts that have yet to be sent */
    struct tls_bytes sink;   /* while a record is encrypted, OpenSSL writes here instead */
    uint64_t records_sent, records_at_key_update;
    struct account *account;
    size_t charged_bytes;
    unsigned refs; /* the transport and the handshake */
    struct list node;
    /* Why OpenSSL failed. The event loop may read it once `has_failed` is set. */
    char problem[SECURE_REASON_SIZE];
    atomic_bool has_failed;
    const char *end_reason; /* of tls_stream_end; used only on the event loop */
};

void tls_streams_init(struct tls_streams *shared);
void tls_streams_close(struct tls_streams *shared);

struct tls_stream *tls_stream_new(struct tls_streams *shared, struct env_stream *take_transport,
                                  struct account *account);
void tls_stream_unref(struct tls_stream *s);

/* For the handshake. Only tls_stream_set_ssl may be called by a job. */
void tls_stream_set_ssl(struct tls_stream *s, SSL *take_ssl);
void tls_stream_keep_input(struct tls_stream *s, struct slice more);
void tls_stream_add_output(struct tls_stream *s, struct slice bytes);
void tls_stream_send_output(struct tls_stream *s);
/* Returns the stream for the connection's owner. Without `ssl` it is a plaintext stream, which
 * begins with the bytes that were read to find that out. */
struct env_stream *tls_stream_establish(struct tls_stream *s);
/* Closes the transport, and drops its reference. */
void tls_stream_abandon(struct tls_stream *s);

/* Ends an established stream. The owner is told even if it is not reading. `reason` is a literal. */
void tls_stream_end(struct tls_stream *s, const char *reason);
/* Why TLS ended `stream`; empty if it did not. */
const char *tls_stream_problem(const struct env_stream *stream);
/* Describes this thread's OpenSSL error, and clears it. */
void tls_take_problem(char out[SECURE_REASON_SIZE]);

#endif
