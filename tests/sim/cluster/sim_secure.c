#include "tests/sim/cluster/sim_secure.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"

enum { MARK = 0x16, MESSAGE_BYTES = 1 + sizeof(struct sim_certificate) };

struct sim_secure_stream {
    struct env_stream stream; /* first */
    struct env_stream *transport;
    struct sim_secure *self;
    struct secure_handshake *handshake; /* NULL once it has ended */
    bool is_server;
    uint8_t received[MESSAGE_BYTES];
    size_t received_n;
    struct sim_certificate ours, theirs;
    bool owes_first_byte; /* of a plaintext connection; it is delivered with the next bytes */
    const struct env_stream_events *events;
    void *owner;
};

struct message_write {
    struct env_write write;
    uint8_t bytes[MESSAGE_BYTES];
    struct list node;
};

/* Keeps the writes of killed processes reachable for LeakSanitizer. */
static struct list writes = { &writes, &writes };

static struct sim_secure_stream *stream_of(const struct env_stream *s)
{
    return (struct sim_secure_stream *)s;
}

/* ---- an established stream ---- */

static struct env_room on_room(void *owner)
{
    struct sim_secure_stream *s = owner;
    struct env_room room = s->events->on_room(s->owner);
    if (!s->owes_first_byte) return room;
    ASSERT(room.n > 1);
    room.at[0] = s->received[0];
    return (struct env_room){ room.at + 1, room.n - 1 };
}

static void on_read(void *owner, size_t n)
{
    struct sim_secure_stream *s = owner;
    n += s->owes_first_byte;
    s->owes_first_byte = false;
    s->events->on_read(s->owner, n);
}

static void on_end(void *owner, enum status why)
{
    struct sim_secure_stream *s = owner;
    s->events->on_end(s->owner, why);
}

static void stream_own(struct env_stream *stream, const struct env_stream_events *events,
                       void *owner)
{
    static const struct env_stream_events forward = { on_room, on_read, on_end };
    struct sim_secure_stream *s = stream_of(stream);
    s->events = events;
    s->owner = owner;
    env_stream_own(s->transport, &forward, s);
}

static void stream_read_start(struct env_stream *s)
{
    env_stream_read_start(stream_of(s)->transport);
}

static void stream_read_stop(struct env_stream *s)
{
    env_stream_read_stop(stream_of(s)->transport);
}

static void stream_write(struct env_stream *s, struct env_write *w, const struct slice *pieces,
                         size_t count)
{
    env_stream_write(stream_of(s)->transport, w, pieces, count, w->cb);
    s->untaken_bytes = stream_of(s)->transport->untaken_bytes;
}

static size_t stream_untaken(const struct env_stream *s)
{
    return stream_of(s)->transport->ops->untaken(stream_of(s)->transport);
}

static void stream_shutdown(struct env_stream *s)
{
    env_stream_shutdown(stream_of(s)->transport);
}

static void stream_close(struct env_stream *s)
{
    env_stream_close(stream_of(s)->transport);
    free(s);
}

static void stream_peer(const struct env_stream *s, char text[ENV_PEER_TEXT_SIZE],
                        struct env_ip *ip)
{
    env_stream_peer(stream_of(s)->transport, text, ip);
}

/* ---- the handshake ---- */

static void on_message_written(struct env_write *w, enum status result)
{
    struct message_write *m = CONTAINER_OF(w, struct message_write, write);
    list_remove(&m->node);
    free(m);
}

static void send_certificate(struct sim_secure_stream *s)
{
    struct message_write *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    list_init(&m->node);
    list_push_back(&writes, &m->node);
    m->bytes[0] = MARK;
    memcpy(m->bytes + 1, &s->ours, sizeof s->ours);
    struct slice piece = slice_of(m->bytes, sizeof m->bytes);
    env_stream_write(s->transport, &m->write, &piece, 1, on_message_written);
}

static void fail(struct sim_secure_stream *s, enum secure_failure failure, const char *reason)
{
    struct secure_handshake *h = s->handshake;
    h->failure = failure;
    snprintf(h->reason, sizeof h->reason, "%s", reason);
    stream_close(&s->stream);
    h->cb(h, NULL);
}

static void succeed(struct sim_secure_stream *s)
{
    struct secure_handshake *h = s->handshake;
    s->handshake = NULL;
    env_stream_read_stop(s->transport);
    h->cb(h, &s->stream);
}

static const char *why_rejected(const struct sim_secure_stream *s)
{
    const struct secure *secure = &s->self->secure;
    const struct secure_peer *peer = &s->theirs.identity;
    if (!s->is_server && s->handshake->host == NULL && !secure_peer_is_node(peer))
        return "it is not a node certificate";
    if (peer->kind == SECURE_PEER_ANONYMOUS && s->handshake->profile == NULL) return NULL;
    if (s->theirs.ca != s->ours.ca) return "it was not issued by a trusted CA";
    if (s->handshake->profile != NULL) return NULL;
    if (s->handshake->listener != NULL && secure_peer_is_node(peer))
        return "Kafka listeners do not accept node certificates";
    if (secure->is_revoked != NULL && secure->is_revoked(secure->owner, peer->fingerprint))
        return "it is revoked";
    return NULL;
}

static struct env_room on_handshake_room(void *owner)
{
    struct sim_secure_stream *s = owner;
    return (struct env_room){ s->received + s->received_n,
                              s->received_n == 0 ? 1 : MESSAGE_BYTES - s->received_n };
}

static void on_plaintext(struct sim_secure_stream *s)
{
    s->owes_first_byte = true;
    if (s->is_server && s->handshake->listener == NULL && s->self->secure.mode != SECURE_REQUIRE)
        succeed(s);
    else
        fail(s, SECURE_FAILED_PLAINTEXT, "the peer speaks plaintext");
}

static void on_handshake_read(void *owner, size_t n)
{
    struct sim_secure_stream *s = owner;
    s->handshake->has_input = true;
    s->received_n += n;
    if (s->received[0] != MARK) {
        on_plaintext(s);
        return;
    }
    if (s->received_n < MESSAGE_BYTES) return;
    memcpy(&s->theirs, s->received + 1, sizeof s->theirs);
    const char *why = why_rejected(s);
    if (why != NULL) {
        fail(s, SECURE_FAILED_CERTIFICATE, why);
        return;
    }
    if (s->is_server) send_certificate(s);
    s->stream.secure_peer = &s->theirs.identity;
    succeed(s);
}

static void on_handshake_end(void *owner, enum status why)
{
    struct sim_secure_stream *s = owner;
    fail(s, s->received_n == 0 ? SECURE_FAILED_CLOSED : SECURE_FAILED_PROTOCOL,
         "the peer closed the connection");
}

static struct sim_certificate certificate_of(const struct secure_profile *profile)
{
    struct sim_certificate c = { .identity.kind = profile->certificate.n > 0
                                                      ? SECURE_PEER_USER
                                                      : SECURE_PEER_ANONYMOUS };
    char ca[16];
    slice_to_text(profile->certificate, c.identity.name, sizeof c.identity.name);
    slice_to_text(profile->ca, ca, sizeof ca);
    c.ca = (uint32_t)strtoul(ca, NULL, 10);
    return c;
}

static bool check_profile(struct secure *secure, const struct secure_profile *profile,
                          struct err *err)
{
    if (profile->ca.n == 0 || certificate_of(profile).ca != 0) return true;
    err_set(err, "the CA file contains no certificate");
    return false;
}

static struct sim_secure_stream *begin(struct secure *secure, struct secure_handshake *h,
                                       struct env_stream *take_stream)
{
    static const struct env_stream_ops ops = { .own = stream_own,
                                               .read_start = stream_read_start,
                                               .read_stop = stream_read_stop,
                                               .write = stream_write,
                                               .untaken = stream_untaken,
                                               .shutdown = stream_shutdown,
                                               .close = stream_close,
                                               .peer = stream_peer };
    static const struct env_stream_events events = { on_handshake_room, on_handshake_read,
                                                     on_handshake_end };
    struct sim_secure_stream *s = h->backend = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->stream.ops = &ops;
    s->transport = take_stream;
    s->self = (struct sim_secure *)secure;
    s->handshake = h;
    s->ours = h->profile != NULL ? certificate_of(h->profile) : s->self->certificate;
    env_stream_own(take_stream, &events, s);
    env_stream_read_start(take_stream);
    return s;
}

static void start_accept(struct secure *secure, struct secure_handshake *h,
                         struct env_stream *take_stream)
{
    begin(secure, h, take_stream)->is_server = true;
}

static void start_connect(struct secure *secure, struct secure_handshake *h,
                          struct env_stream *take_stream)
{
    send_certificate(begin(secure, h, take_stream));
}

static void cancel(struct secure *secure, struct secure_handshake *h)
{
    stream_close(h->backend);
}

static bool has_listener(const struct secure *secure, const char *listener)
{
    const char *name = ((const struct sim_secure *)secure)->tls_listener;
    return name != NULL && strcmp(name, listener) == 0;
}

static const char *stream_problem(const struct env_stream *stream)
{
    return "";
}

void sim_secure_install(struct sim_secure *s, struct env *env)
{
    static const struct secure_ops ops = { has_listener, start_accept,   start_connect,
                                           cancel,       stream_problem, check_profile };
    s->secure = (struct secure){ .ops = &ops, .mode = s->secure.mode };
    env->secure = &s->secure;
}
