/* The inside of struct tls, shared by tls.c and handshake.c. */
#ifndef FLOTILLA_TLS_STATE_H
#define FLOTILLA_TLS_STATE_H

#include "common/base/array.h"
#include "common/tls/stream.h"

struct tls_reload;

struct tls {
    struct secure secure; /* first */
    struct tls_opts opts;
    struct tls_settings settings; /* the latest that were asked for, even if they failed to load */
    struct tls_contexts *contexts;
    ARRAY_OF(uint64_t) cas;    /* the storage of secure.cas and secure.client_cas */
    uint8_t files_digest[32];  /* of the files that `contexts` was loaded from */
    struct tls_reload *reload; /* running, or NULL */
    bool is_reload_wanted;
    uint64_t reload_failures;
    struct env_timer files_timer, sweep_timer;
    struct trace_ration closings;
    size_t jobs;
    struct list openings; /* clients' handshakes that wait for their first job, the oldest first */
    size_t opening_jobs;
    void (*on_closed)(void *arg); /* set by tls_close */
    void *on_closed_arg;
    struct env_deferred closed;
    struct tls_streams streams;
};

/* tls.c */
void tls_job_ended(struct tls *t);
bool tls_is_revoked(const struct tls *t, const struct tls_verification *v);

/* handshake.c: the functions of struct secure_ops */
void tls_handshake_accept(struct secure *s, struct secure_handshake *h,
                          struct env_stream *take_stream);
void tls_handshake_connect(struct secure *s, struct secure_handshake *h,
                           struct env_stream *take_stream);
void tls_handshake_cancel(struct secure *s, struct secure_handshake *h);

#endif
