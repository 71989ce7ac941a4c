/* An asynchronous client of a Kafka cluster: Kafka 2.4 or later, Redpanda or Flotilla.
 *
 *     f->call = (struct kafka_call){ .api_key = API_LIST_OFFSETS, .to = kafka_broker(leader_id),
 *                                    .request = &f->request, .cb = on_offsets };
 *     kafka_call_start(client, &f->call);
 *
 * Connections are made when a call needs them. Each negotiates versions, logs in and checks the
 * cluster id before it carries a call. One that fails backs off, for up to 30 s.
 *
 * Owned by its creator and used only on the event loop. For other settings, create another client. */
#ifndef FLOTILLA_KAFKA_CLIENT_CLIENT_H
#define FLOTILLA_KAFKA_CLIENT_CLIENT_H

#include "common/base/arena.h"
#include "common/kafka_client/metadata.h"
#include "common/kafka_client/source.h"
#include "proto/wire.h"

/* A batch of 64 MiB, and room for what surrounds it. */
enum { KAFKA_RESPONSE_BYTES_MAX = 80 << 20 };

struct kafka_client;

struct kafka_client_opts {
    struct env *env;
    /* Is charged for responses, and may be NULL. It never refuses, so look at it before a Fetch. */
    struct account *account;
    const struct kafka_source *source; /* copied; if it is invalid, every call fails and says why */
    const char *name;                  /* of the mirror, for the log; copied; may be NULL */
    /* Brokers of any other cluster are refused. If it is empty, the first id that is seen applies. */
    struct slice cluster_id;
};

struct kafka_client *kafka_client_new(const struct kafka_client_opts *opts);

struct credentials;

struct kafka_direct_opts {
    struct env *env;
    struct credentials *credentials; /* outlive the client; NULL for no login */
    /* Only its TLS settings are used, and copied. If it is NULL, those of this process apply. */
    const struct kafka_source *source;
};

/* A direct client leaves the policy to its caller, because a command may write, and must know what
 * was sent. It sends each call once, in `version_max`, to an address. Its connections only log in, and
 * never back off. A failure has the link's own status, and the client has no state or metadata. A
 * login blocks the loop, so servers must not use it. */
struct kafka_client *kafka_client_new_direct(const struct kafka_direct_opts *opts);

/* Running calls end with CANCELED. After their callbacks, frees the client and calls `on_closed`,
 * which may be NULL, never from inside. Calls that start until then also end with CANCELED. */
void kafka_client_close(struct kafka_client *c, void (*on_closed)(void *arg), void *arg);

/* ---- state ---- */

enum kafka_client_state {
    KAFKA_CLIENT_CONNECTING, /* nothing is known yet */
    KAFKA_CLIENT_CONNECTED,  /* some broker responds; others may still fail */
    KAFKA_CLIENT_UNREACHABLE,
    KAFKA_CLIENT_TLS_FAILED,
    KAFKA_CLIENT_LOGIN_FAILED,
    KAFKA_CLIENT_OTHER_CLUSTER, /* the brokers have another cluster id */
    KAFKA_CLIENT_INCOMPATIBLE,  /* too old, no Kafka at all, or invalid settings */
};

/* It changes only while calls run. */
enum kafka_client_state kafka_client_state(const struct kafka_client *c);
const char *kafka_client_state_name(enum kafka_client_state state); /* "login_failed" */
/* Explains a failed state, with the source's own words in the form of kafka_source_text. Otherwise
 * it is empty. */
const char *kafka_client_message(const struct kafka_client *c);

/* What the source has said so far. Pointers into it are valid until the caller returns to the loop. */
const struct kafka_metadata *kafka_client_metadata(const struct kafka_client *c);
/* The highest version that both sides have, judging by the broker that connected last. It is -1 if
 * there is none, and before the first connection. */
int16_t kafka_client_version(const struct kafka_client *c, int16_t api_key);

/* ---- calls ---- */

struct kafka_target {
    enum {
        KAFKA_TO_ANY,         /* tries each broker and bootstrap address once */
        KAFKA_TO_BROKER,      /* one attempt */
        KAFKA_TO_COORDINATOR, /* sends FindCoordinator first, every time; then one attempt */
        KAFKA_TO_ADDRESS,     /* one attempt; each node id has a connection of its own */
    } kind;
    int32_t node_id;
    struct slice group;                /* valid until the callback */
    const struct env_address *address; /* read by kafka_call_start */
};

static inline struct kafka_target kafka_broker(int32_t node_id)
{
    return (struct kafka_target){ .kind = KAFKA_TO_BROKER, .node_id = node_id };
}

static inline struct kafka_target kafka_coordinator(struct slice group)
{
    return (struct kafka_target){ .kind = KAFKA_TO_COORDINATOR, .group = group };
}

/* One request, embedded in its starter's state. It may be started again from its callback. A failure
 * to connect is followed by a pause of up to a second, so a caller that repeats at once does not spin. */
struct kafka_call {
    int16_t api_key;
    /* The highest version in this range that both sides have is used. A maximum of 0 is no limit. */
    int16_t version_min, version_max;
    struct kafka_target to; /* zeroed: any broker */
    bool is_long_poll; /* uses a second connection, so that other calls do not wait behind it */
    /* 0 = 30 s. For a long poll or a direct client it counts from the last progress, else in all. */
    uint64_t timeout_ms;
    /* The generated request struct, valid until the callback. If its layout depends on the version,
     * set `build` instead. That is called just before each send, and its arena has no limit. */
    const void *request;
    const void *(*build)(struct kafka_call *call, int16_t version, struct arena *arena);
    /* If it is set, the response and its bytes are put there and outlive the callback. */
    struct arena *response_arena;
    /* Called once, never from inside kafka_call_start. With OK, `response` is the generated response
     * struct, whose error codes are the caller's business. It is borrowed; to keep `records`, take a
     * reference to their buf. Otherwise `response` is NULL, and `err` explains the result:
     *   DENIED               TLS or the login failed, or FindCoordinator was denied
     *   CONFLICT             the broker belongs to another cluster
     *   UNSUPPORTED_VERSION  no common version, or the request does not fit that version
     *   TOO_BIG              the response exceeds KAFKA_RESPONSE_BYTES_MAX, or `response_arena`
     *   NOT_FOUND            no such host name, broker id or coordinator at present
     *   MALFORMED, INVALID (the source's settings), TIMED_OUT, REFUSED, UNREACHABLE, CLOSED, CANCELED */
    void (*cb)(struct kafka_call *call, enum status result, void *response);
    /* Results. */
    int16_t version;
    int32_t node_id; /* of the broker that was tried last; -1 for a bootstrap address */
    struct err err;
    bool needs_tls; /* of a direct client; see link_needs_tls */
    /* private */
    struct kafka_attempt *attempt;
};

void kafka_call_start(struct kafka_client *c, struct kafka_call *call);
/* The callback comes with CANCELED. Does nothing if the call is not running. */
void kafka_call_cancel(struct kafka_call *call);

/* After so much silence, it is worth asking another broker whether this one has been replaced. */
enum { KAFKA_OVERDUE_MS = 1000 };
/* For how long the broker that the call waits for has sent nothing. 0 if it waits for none. */
uint64_t kafka_call_silent_ms(const struct kafka_call *call);
/* Stops waiting for that broker, as after a timeout. A call to any broker goes on with the next. */
void kafka_call_leave_broker(struct kafka_call *call);

static inline bool kafka_call_is_running(const struct kafka_call *call)
{
    return call->attempt != NULL;
}

/* ---- metadata ---- */

/* Updates kafka_client_metadata, and never creates a topic. Successive refreshes ask the brokers in
 * turn, so that one with an outdated view cannot hold the client back. */
struct kafka_refresh {
    bool wants_all_topics;      /* those that the source does not list then leave the cache */
    const struct slice *topics; /* otherwise these, or none; valid until the callback */
    size_t topics_n;
    uint64_t timeout_ms;
    void (*cb)(struct kafka_refresh *refresh, enum status result);
    struct kafka_call call; /* for `err`, kafka_call_cancel and kafka_call_is_running */
};

void kafka_refresh_start(struct kafka_client *c, struct kafka_refresh *refresh);

#endif
