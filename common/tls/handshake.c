/* A handshake costs up to milliseconds of CPU, so none of it runs on the event loop:
 *
 * 1. The loop reads what the peer has sent and stops reading. The first byte tells TLS from
 *    plaintext.
 * 2. A job gives the bytes to OpenSSL, which verifies certificates and produces the reply.
 * 3. The loop sends the reply, and continues at step 1 until the handshake is complete.
 * 4. The loop checks the certificate against the revocation list and hands over the stream.
 *
 * A client's first job is the expensive one, and only a few of those are queued at a time. In a storm,
 * the later steps of a handshake therefore do not wait behind all newcomers.
 *
 * After a failure, OpenSSL's alert is sent and the transport is closed. A handshake that is canceled
 * while its job is queued or running is freed when the job ends.
 *
 * At most 8 new handshakes are queued for the worker. Once the oldest has waited 5 seconds, the
 * newest is served, because it can still meet its deadline. */
#include <openssl/err.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/net/bad_input.h"
#include "common/net/handshakes.h"
#include "common/tls/state.h"

enum {
    RECORD_HANDSHAKE = 0x16,
    RECORD_ALERT = 0x15,
    INPUT_BYTES_MAX = 64 << 10, /* twice the longest certificate chain */
    OPENING_JOBS_MAX = 8,
};

enum step { STEP_NEEDS_INPUT, STEP_COMPLETE, STEP_FAILED };

struct handshake {
    struct tls *tls;
    struct secure_handshake *request;
    struct tls_stream *stream; /* one reference, besides the future owner's */
    struct tls_contexts *contexts;
    /* For another cluster. The first job replaces `contexts`, which is NULL, with its own. */
    struct secure_profile profile;
    struct buf *profile_bytes; /* NULL if there is no profile */
    bool is_server;
    size_t input_bytes;
    enum env_job_class job_class;
    struct env_job job;
    bool is_working;
    bool is_opening;  /* the job counts in tls.opening_jobs */
    struct list node; /* in tls.openings */
    uint64_t queued_ms;
    atomic_bool is_canceled;
    /* results of the job */
    enum step step;
    bool lacks_certificate;
};

static void start_openings(struct tls *t);

static void handshake_free(struct handshake *h)
{
    list_remove(&h->node);
    tls_stream_unref(h->stream);
    tls_contexts_unref(h->contexts);
    if (h->profile_bytes != NULL)
        explicit_bzero(h->profile_bytes->bytes, h->profile_bytes->size_bytes);
    buf_unref(h->profile_bytes);
    free(h);
}

static void fail(struct handshake *h, enum secure_failure failure, const char *reason)
{
    struct secure_handshake *request = h->request;
    request->failure = failure;
    snprintf(request->reason, sizeof request->reason, "%s", reason);
    tls_stream_send_output(h->stream);
    tls_stream_abandon(h->stream);
    handshake_free(h);
    request->cb(request, NULL);
}

static void succeed(struct handshake *h)
{
    struct secure_handshake *request = h->request;
    /* The periodic check of established connections knows only this process's CAs. */
    if (h->profile_bytes != NULL) h->stream->verification.expires_ms = 0;
    struct env_stream *stream = tls_stream_establish(h->stream);
    handshake_free(h);
    request->cb(request, stream);
}

static void complete(struct handshake *h)
{
    const struct secure_peer *peer = &h->stream->verification.peer;
    char name[SECURE_PEER_TEXT_SIZE], reason[SECURE_REASON_SIZE];
    if (tls_is_revoked(h->tls, &h->stream->verification)) {
        snprintf(reason, sizeof reason, "the certificate of %.100s is revoked",
                 peer->kind == SECURE_PEER_ANONYMOUS ? "the server" : secure_peer_text(peer, name));
        fail(h, SECURE_FAILED_CERTIFICATE, reason);
    } else if (secure_peer_is_node(peer) && SSL_version(h->stream->ssl) < TLS1_3_VERSION) {
        fail(h, SECURE_FAILED_PROTOCOL, "nodes must use TLS 1.3");
    } else {
        succeed(h);
    }
}

static bool load_profile(struct handshake *h)
{
    struct tls_verification *v = &h->stream->verification;
    struct err err;
    v->set = h->contexts = tls_contexts_of_profile(&h->profile, v->now_ms, &err);
    if (h->contexts != NULL) return true;
    slice_to_text(slice_of_text(err.text), v->rejection, sizeof v->rejection);
    h->step = STEP_FAILED;
    return false;
}

static void step_work(struct env_job *job)
{
    struct handshake *h = CONTAINER_OF(job, struct handshake, job);
    struct tls_stream *s = h->stream;
    if (h->is_canceled) return;
    ERR_clear_error();
    s->verification.now_ms = env_wall_ms(h->tls->opts.env);
    if (h->contexts == NULL && !load_profile(h)) return;
    if (s->ssl == NULL) tls_stream_set_ssl(s, tls_contexts_new_ssl(&s->verification));
    int result = SSL_do_handshake(s->ssl);
    if (result == 1) {
        h->step = STEP_COMPLETE;
    } else if (SSL_get_error(s->ssl, result) == SSL_ERROR_WANT_READ) {
        h->step = STEP_NEEDS_INPUT;
    } else {
        h->step = STEP_FAILED;
        h->lacks_certificate =
            ERR_GET_REASON(ERR_peek_error()) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE;
        tls_take_problem(s->problem);
    }
}

static void continue_after_step(struct handshake *h)
{
    struct tls_stream *s = h->stream;
    tls_stream_send_output(s);
    if (h->step == STEP_NEEDS_INPUT)
        env_stream_read_start(s->transport);
    else if (h->step == STEP_COMPLETE)
        complete(h);
    else if (s->verification.rejection[0] != '\0')
        fail(h, SECURE_FAILED_CERTIFICATE, s->verification.rejection);
    else if (h->lacks_certificate)
        fail(h, SECURE_FAILED_CERTIFICATE,
             "the client sent no certificate, and this listener requires one");
    else
        fail(h, SECURE_FAILED_PROTOCOL, s->problem);
}

static void step_done(struct env_job *job)
{
    struct handshake *h = CONTAINER_OF(job, struct handshake, job);
    struct tls *t = h->tls;
    h->is_working = false;
    t->opening_jobs -= h->is_opening;
    h->is_opening = false;
    start_openings(t);
    if (h->is_canceled)
        handshake_free(h);
    else
        continue_after_step(h);
    tls_job_ended(t);
}

static void step_start(struct handshake *h)
{
    env_stream_read_stop(h->stream->transport);
    h->is_working = true;
    h->tls->jobs++;
    env_spawn(h->tls->opts.env, &h->job, h->job_class, step_work, step_done);
}

/* The oldest goes first, until it has used half of its time. The queue is then too long, and every
 * client would be served just before its deadline, in vain. The newest can still finish. */
static struct handshake *next_opening(struct tls *t)
{
    struct handshake *oldest = LIST_ENTRY(t->openings.next, struct handshake, node);
    if (env_now_ms(t->opts.env) - oldest->queued_ms < HANDSHAKE_DEADLINE_MS / 2) return oldest;
    return LIST_ENTRY(t->openings.prev, struct handshake, node);
}

static void start_openings(struct tls *t)
{
    while (t->opening_jobs < OPENING_JOBS_MAX && !list_is_empty(&t->openings)) {
        struct handshake *h = next_opening(t);
        list_remove(&h->node);
        h->is_opening = true;
        t->opening_jobs++;
        step_start(h);
    }
}

static void queue_opening(struct handshake *h)
{
    env_stream_read_stop(h->stream->transport);
    h->queued_ms = env_now_ms(h->tls->opts.env);
    list_push_back(&h->tls->openings, &h->node);
    start_openings(h->tls);
}

/* No legal frame begins with the byte of a handshake record: it would announce 352 MiB. */
static void on_plaintext(struct handshake *h)
{
    /* A fatal protocol_version alert, from which a link can tell that it needs TLS. */
    static const uint8_t alert[] = { RECORD_ALERT, 3, 3, 0, 2, 2, SSL_AD_PROTOCOL_VERSION };
    struct tls_stream *s = h->stream;
    const char *like = bad_input_looks_like(s->input);
    char reason[SECURE_REASON_SIZE];
    if (s->verification.role == TLS_PEER_CONTROL_CLIENT && h->tls->secure.mode != SECURE_REQUIRE) {
        succeed(h);
        return;
    }
    if (h->is_server) tls_stream_add_output(s, slice_of(alert, sizeof alert));
    snprintf(reason, sizeof reason, "%s%s%s",
             h->is_server ? "the client speaks plaintext, but this listener requires TLS"
                          : "the server does not speak TLS",
             like != NULL ? "; " : "", like != NULL ? like : "");
    fail(h, SECURE_FAILED_PLAINTEXT, reason);
}

static struct env_room on_room(void *owner)
{
    struct handshake *h = owner;
    return (struct env_room){ h->tls->streams.received, TLS_HANDSHAKE_READ_BYTES };
}

static void on_read(void *owner, size_t n)
{
    struct handshake *h = owner;
    const uint8_t *received = h->tls->streams.received;
    bool is_first = h->input_bytes == 0;
    h->input_bytes += n;
    h->request->has_input = true;
    tls_stream_keep_input(h->stream, slice_of(received, n));
    if (is_first && received[0] != RECORD_HANDSHAKE &&
        (h->is_server || received[0] != RECORD_ALERT))
        on_plaintext(h);
    else if (h->input_bytes > INPUT_BYTES_MAX)
        fail(h, SECURE_FAILED_PROTOCOL, "the handshake is longer than 64 KiB");
    else if (is_first && h->is_server && h->job_class == ENV_JOB_CRYPTO)
        queue_opening(h);
    else
        step_start(h);
}

static void on_end(void *owner, enum status why)
{
    struct handshake *h = owner;
    ASSERT(!h->is_working);
    /* A broker of another cluster that is killed must not seem to have rejected this one. */
    if (h->input_bytes > 0)
        fail(h, h->profile_bytes != NULL ? SECURE_FAILED_CLOSED : SECURE_FAILED_PROTOCOL,
             "the peer closed the connection during the handshake");
    else
        fail(h, SECURE_FAILED_CLOSED,
             "the peer closed the connection at once; check that it uses TLS on that port");
}

static void copy_profile(struct handshake *h, const struct secure_profile *profile)
{
    struct slice *texts[] = { &h->profile.ca, &h->profile.certificate, &h->profile.key };
    h->profile = *profile;
    h->profile_bytes = buf_new(NULL, profile->ca.n + profile->certificate.n + profile->key.n);
    uint8_t *at = h->profile_bytes->bytes;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        if (texts[i]->n > 0) memcpy(at, texts[i]->at, texts[i]->n);
        texts[i]->at = at;
        at += texts[i]->n;
    }
}

static struct handshake *handshake_new(struct tls *t, struct secure_handshake *request,
                                       struct env_stream *take_stream, enum tls_peer_role role,
                                       const char *name)
{
    static const struct env_stream_events events = { on_room, on_read, on_end };
    struct handshake *h = calloc(1, sizeof *h);
    ASSERT(h != NULL);
    h->tls = t;
    list_init(&h->node);
    h->request = request;
    if (request->profile != NULL) {
        copy_profile(h, request->profile);
    } else {
        h->contexts = t->contexts;
        h->contexts->refs++;
    }
    h->job_class = request->is_urgent ? ENV_JOB_CLUSTER_CRYPTO : ENV_JOB_CRYPTO;
    h->stream = tls_stream_new(&t->streams, take_stream, request->account);
    h->stream->refs++;
    struct tls_verification *v = &h->stream->verification;
    v->role = role;
    v->naming = t->secure.naming;
    v->set = h->contexts;
    snprintf(v->name, sizeof v->name, "%s", name != NULL ? name : "");
    request->backend = h;
    request->has_input = false;
    env_stream_own(take_stream, &events, h);
    return h;
}

void tls_handshake_accept(struct secure *s, struct secure_handshake *h,
                          struct env_stream *take_stream)
{
    enum tls_peer_role role = h->listener != NULL ? TLS_PEER_KAFKA_CLIENT : TLS_PEER_CONTROL_CLIENT;
    handshake_new((struct tls *)s, h, take_stream, role, h->listener)->is_server = true;
    env_stream_read_start(take_stream);
}

void tls_handshake_connect(struct secure *s, struct secure_handshake *h,
                           struct env_stream *take_stream)
{
    enum tls_peer_role role = h->host != NULL ? TLS_PEER_KAFKA_LISTENER : TLS_PEER_NODE;
    step_start(handshake_new((struct tls *)s, h, take_stream, role, h->host));
}

void tls_handshake_cancel(struct secure *s, struct secure_handshake *h)
{
    struct handshake *running = h->backend;
    running->is_canceled = true;
    tls_stream_abandon(running->stream);
    if (!running->is_working) handshake_free(running);
}
