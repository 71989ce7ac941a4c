/* The interface between connections and TLS: which listeners and links use it, how a handshake is
 * started, and what it proved about the peer. common/tls implements it with OpenSSL. The simulator
 * implements it without cryptography.
 *
 * A process has at most one struct secure, in env->secure. Without one, all traffic is plaintext.
 * It is used only on the event loop and outlives all listeners and links. */
#ifndef FLOTILLA_NET_SECURE_H
#define FLOTILLA_NET_SECURE_H

#include "common/base/process.h"
#include "common/env/env.h"

/* How the processes of a cluster connect to each other (tls.cluster), in the order of a migration. */
enum secure_mode {
    SECURE_OFF,     /* accept and dial plaintext */
    SECURE_ACCEPT,  /* accept both, dial plaintext */
    SECURE_DIAL,    /* accept both, dial TLS */
    SECURE_REQUIRE, /* accept and dial TLS */
};

enum secure_peer_kind {
    SECURE_PEER_PLAINTEXT, /* the connection does not use TLS */
    SECURE_PEER_ANONYMOUS, /* TLS, and the peer has not proved an identity */
    SECURE_PEER_USER,      /* the principal User:<name> */
    SECURE_PEER_ADMIN,     /* the super user Admin:<name>; only the cluster's CA can issue one */
    SECURE_PEER_BROKER,
    SECURE_PEER_CONTROLLER,
};

enum { SECURE_NAME_SIZE = 256, SECURE_FINGERPRINT_BYTES = 32, SECURE_REASON_SIZE = 200 };

/* What the handshake of a connection proved. A zeroed struct describes a plaintext connection. */
struct secure_peer {
    enum secure_peer_kind kind;
    int32_t node_id;             /* of a broker or controller */
    char name[SECURE_NAME_SIZE]; /* of a user or administrator; has no control characters */
    uint8_t fingerprint[SECURE_FINGERPRINT_BYTES]; /* SHA-256 of the certificate in DER form */
    /* The fingerprints of the trusted CA of its chain, and of the highest CA above that in the same file.
     * They are 0 if that CA also issued this node's certificate, and was trusted as the cluster's. */
    uint64_t ca, root_ca;
};

/* Never NULL. The result lives as long as the stream, so copy it to keep it. */
const struct secure_peer *secure_peer_of(const struct env_stream *stream);

static inline bool secure_peer_is_encrypted(const struct secure_peer *peer)
{
    return peer->kind != SECURE_PEER_PLAINTEXT;
}

static inline bool secure_peer_is_node(const struct secure_peer *peer)
{
    return peer->kind == SECURE_PEER_BROKER || peer->kind == SECURE_PEER_CONTROLLER;
}

static inline struct secure_peer secure_peer_of_process(struct process_id process)
{
    return (struct secure_peer){
        .kind = process.role == PROCESS_BROKER ? SECURE_PEER_BROKER : SECURE_PEER_CONTROLLER,
        .node_id = process.node_id,
    };
}

/* Whether the peer has the certificate of that broker or controller. */
bool secure_peer_is(const struct secure_peer *peer, struct process_id process);

/* Describes the peer for a message, as in "broker 2" or "User:alice". Returns `out`. */
enum { SECURE_PEER_TEXT_SIZE = SECURE_NAME_SIZE + 16 };
const char *secure_peer_text(const struct secure_peer *peer, char out[SECURE_PEER_TEXT_SIZE]);
const char *secure_mode_name(enum secure_mode mode);

/* Why a handshake failed. */
enum secure_failure {
    SECURE_FAILED_CLOSED,      /* the peer left without sending anything, as a port probe does */
    SECURE_FAILED_PLAINTEXT,   /* the peer does not speak TLS */
    SECURE_FAILED_CERTIFICATE, /* this process rejected the peer's certificate */
    SECURE_FAILED_PROTOCOL, /* anything else, including the peer's rejection of our certificate */
    SECURE_FAILURES
};

/* The certificates for dialing another cluster, as PEM text. Those of this process play no part. */
struct secure_profile {
    struct slice ca;               /* if it is empty, the system's CAs apply */
    struct slice certificate, key; /* both may be empty */
    bool skips_host_check;         /* the server's certificate may name any host */
};

/* One handshake, embedded in its starter's state. It has no deadline of its own. */
struct secure_handshake {
    struct account *account; /* is charged for ciphertext; may be NULL */
    /* Accepting: the name of a Kafka listener, or NULL for the control listener. */
    const char *listener;
    /* Dialing: the host name that the server's certificate must match. NULL requires a node
     * certificate instead, whose identity the caller checks. */
    const char *host;
    const struct secure_profile *profile; /* may accompany `host`; is copied */
    bool is_urgent; /* the peer is probably a node, which must not wait behind clients */
    /* Called once, unless the handshake is canceled. The stream is NULL after a failure. On a
     * control listener that accepts both forms, it may be a plaintext stream. */
    void (*cb)(struct secure_handshake *h, struct env_stream *take_stream);
    /* Set by the implementation. */
    bool has_input; /* the peer has sent something */
    enum secure_failure failure;
    char reason[SECURE_REASON_SIZE];
    void *backend;
};

struct secure;

struct secure_ops {
    /* Whether the Kafka listener of that name uses TLS. */
    bool (*has_listener)(const struct secure *s, const char *listener);
    void (*accept)(struct secure *s, struct secure_handshake *h, struct env_stream *take_stream);
    void (*connect)(struct secure *s, struct secure_handshake *h, struct env_stream *take_stream);
    /* Closes the stream. The callback is not called, and `h` may be freed at once. */
    void (*cancel)(struct secure *s, struct secure_handshake *h);
    /* Why TLS ended an established stream; empty if it did not. */
    const char *(*stream_problem)(const struct env_stream *stream);
    /* Whether the texts can be parsed and the key matches the certificate. */
    bool (*check_profile)(struct secure *s, const struct secure_profile *profile, struct err *err);
};

struct secure_cas {
    const uint64_t *at; /* fingerprints, as in struct secure_peer */
    size_t n;
};

enum secure_naming { SECURE_NAMING_OF_FILE, SECURE_NAMING_CN, SECURE_NAMING_DN };

struct secure {
    const struct secure_ops *ops;
    enum secure_mode mode; /* can change at a reload */
    /* When the first of this process's certificates expires, in wall-clock time; 0 if it has none. */
    int64_t expires_ms;
    const char *expiring_file; /* which holds that one; may be NULL */
    bool has_reload_failed;    /* the latest reload failed, so older files are in use */
    struct secure_cas cas,
        client_cas;            /* loaded from tls.ca, and from all listeners' tls.client_ca */
    enum secure_naming naming; /* the `tls.principal` in force; set by the node */
    /* Set by the broker or controller; may be NULL. Asked after each handshake, and periodically for
     * established connections. */
    bool (*is_revoked)(void *owner, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES]);
    /* Whether a node of the cluster could call from this address. May be NULL. */
    bool (*is_node_address)(void *owner, const struct env_ip *ip);
    void *owner;
    uint64_t next_upgrade_us; /* when the next plaintext link may reconnect with TLS */
};

static inline enum secure_mode secure_mode_of(const struct env *env)
{
    return env->secure != NULL ? env->secure->mode : SECURE_OFF;
}

#endif
