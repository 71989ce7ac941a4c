/* One request of the HTTP API, as the REST routes and the SQS protocol see it. Nothing here knows
 * of sockets or threads, so that the simulator runs the same code.
 *
 * A protocol is straight-line code that runs off the event loop, for many requests at once. It
 * parses, hashes and decompresses there, and reaches the broker only through exchange_run:
 *
 * 1. The first run authenticates the request.
 * 2. The protocol's step runs on the event loop. It reads the metadata and starts calls, which are
 *    requests of Kafka's protocol that ordinary handlers serve as the request's user.
 * 3. exchange_run returns when the calls have ended, with their responses decoded.
 *
 * Each run costs two thread switches, so a frequent request looks up its topic and starts its calls
 * in the same step. The thread is blocked during a run, so a step may use its stack and arena. */
#ifndef FLOTILLA_BROKER_GATEWAY_EXCHANGE_H
#define FLOTILLA_BROKER_GATEWAY_EXCHANGE_H

#include "broker/metadata/cluster.h"
#include "common/base/arena.h"
#include "common/security/acl.h"
#include "common/security/principal.h"
#include "proto/gen/queue.h"
#include "proto/kafka_error.h"

enum { EXCHANGE_RESPONSE_HEADERS_MAX = 3, EXCHANGE_HEADER_VALUE_SIZE = 128 };

struct exchange_request {
    const char *method;
    const char *target; /* the path and the query, still percent-encoded */
    struct slice body;
    struct env_ip ip;
    const char *address; /* numeric, with port */
    bool is_tls;
    const struct principal *principal; /* not NULL: a Kafka connection has logged in for it */
};

struct exchange_response {
    int status;
    const char *content_type;
    char *body; /* from malloc */
    size_t body_bytes;
    struct {
        const char *name;
        char value[EXCHANGE_HEADER_VALUE_SIZE];
    } headers[EXCHANGE_RESPONSE_HEADERS_MAX];
    size_t headers_n;
};

struct exchange {
    struct exchange_request request;
    struct exchange_response response;
    struct arena arena;    /* freed after the response; an allocation can fail */
    uint64_t number;       /* counts the requests since this broker started */
    const char *operation; /* a static label for the metrics, which the protocol sets */
    bool is_write;         /* it brings records; the protocol sets that too */
    /* Not 0: all further calls fail, and an error response gets it as Retry-After. */
    unsigned retry_after_s;
};

/* Why the gateway itself rejects a request. */
enum exchange_rejection {
    EXCHANGE_NO_CREDENTIALS,
    EXCHANGE_BAD_CREDENTIALS,
    EXCHANGE_MALFORMED_SIGNATURE,
    EXCHANGE_WRONG_SIGNATURE,
    EXCHANGE_FORBIDDEN,   /* it comes from a web page */
    EXCHANGE_TOO_LARGE,   /* its body, or the memory that it needs */
    EXCHANGE_BUSY,        /* a limit is reached; the client should retry */
    EXCHANGE_UNAVAILABLE, /* the broker is starting or stopping; the client should retry */
};

/* Both functions run off the event loop, and respond. A rejection replaces any response of `serve`,
 * which therefore just returns when exchange_run or exchange_reserve fails. A request that `serve`
 * answers without a run is authenticated afterwards. */
struct exchange_protocol {
    void (*serve)(struct exchange *x);
    void (*reject)(struct exchange *x, enum exchange_rejection why, const char *message);
};

/* ---- off the event loop ---- */

/* Ignores the case of `name`. Returns NULL if the request has no such header. */
const char *exchange_header(const struct exchange *x, const char *name);
/* Replaces any earlier response, with its headers. `content_type` is static. */
void exchange_respond(struct exchange *x, int status, const char *content_type, char *take_body,
                      size_t size_bytes);
/* Follows exchange_respond. `name` is static, and `value` is copied. */
void exchange_add_header(struct exchange *x, const char *name, const char *value);

/* Names the topic or queue for exchange_note_error. */
void exchange_set_topic(struct exchange *x, struct slice name);
struct exchange_error {
    int status;
    const char *cause;  /* static, or NULL for the status's name */
    const char *advice; /* static, or NULL if the request itself is wrong */
    bool is_of_queue;   /* the client knows its topic as an SQS queue */
};
/* The response, or one of its items, is this error. The latest call counts, and the gateway records
 * it for the client. */
void exchange_note_error(struct exchange *x, struct exchange_error error, const char *message);

/* Charges memory, such as that for decompression, to the budget of all requests until this one ends.
 * The parsed body and the responses to calls are charged already. False: the request is rejected. */
bool exchange_reserve(struct exchange *x, size_t size_bytes);
/* The transport replaces a response that it has no room for with a rejection. A request with effects
 * therefore reserves that room while it can still avoid or undo them. False rejects nothing. */
bool exchange_reserve_response(struct exchange *x, size_t size_bytes);
/* Returns reserved memory early. */
void exchange_release(struct exchange *x, size_t size_bytes);
/* An estimate of the memory that it takes to parse and handle this JSON. */
size_t exchange_json_bytes(struct slice text);

/* Returns false if the request is rejected or its client has gone. */
bool exchange_run(struct exchange *x, void (*step)(struct exchange *x, void *arg), void *arg);
/* The response will have only these of the messages that the request has leased. */
void exchange_take_back_except(struct exchange *x, struct queue_message_array kept);

/* The monotonic and the wall clock, as of the current step or the end of the latest run. */
uint64_t exchange_now_ms(const struct exchange *x);
int64_t exchange_wall_ms(const struct exchange *x);
/* The broker is stopping: waits end at once, and a long poll should respond with what it has. */
bool exchange_is_draining(const struct exchange *x);

/* ---- in a step ---- */

/* For randomness and logging. */
struct env *exchange_env(const struct exchange *x);
const struct principal *exchange_principal(const struct exchange *x);
/* Pointers into the metadata are valid only during the step. It is not filtered by ACLs. */
const struct cluster *exchange_cluster(const struct exchange *x);
/* The ACL checks of common/rpc/authorize.h, for what a protocol reveals of the metadata. */
bool exchange_may(struct exchange *x, enum acl_operation operation, enum acl_resource_type type,
                  struct slice name);
bool exchange_may_quietly(struct exchange *x, enum acl_operation operation,
                          enum acl_resource_type type, struct slice name);
/* Why no owner could be found for the dead letters of a group (common/security/copy_path.h), in the
 * arena. NULL if one could. The destination exists. */
const char *exchange_refuse_dead_letters(struct exchange *x, struct slice group_id,
                                         struct slice destination, struct arena *arena);
/* Needs Describe on the topic, which Read and Write imply. Fails with TOPIC_AUTHORIZATION_FAILED,
 * UNKNOWN_TOPIC_OR_PARTITION, or LEADER_NOT_AVAILABLE while the metadata is incomplete. */
enum kafka_error exchange_find_topic(struct exchange *x, struct slice name,
                                     const struct cluster_topic **out);
/* A random partition, if possible one that has a leader. */
int32_t exchange_pick_partition(const struct exchange *x, const struct cluster_topic *t);

enum exchange_target {
    EXCHANGE_THIS_BROKER, /* which forwards admin requests to the controllers */
    EXCHANGE_LEADER,      /* of topic_id and partition, which is the only one in the request */
    EXCHANGE_COORDINATOR, /* of group_id */
};

/* A leader executes a call once, however often it travels. Produce, Fetch and Queue are repeated at
 * the next leader after NOT_LEADER_OR_FOLLOWER. Other APIs return such errors in their response.
 *
 * A Produce has one batch without a producer id. It is stored at most once, and an error other than
 * REQUEST_TIMED_OUT or NOT_ENOUGH_REPLICAS_AFTER_APPEND means that it is not stored.
 *
 * The gateway gives each receive of the Queue API its attempt id, and takes its leases back unless
 * they reach the client in a response with status 200. A request may lease messages only once. */
struct exchange_call {
    enum exchange_target target;
    struct uuid topic_id;
    int32_t partition;
    struct slice group_id;
    int16_t api_key, api_version;
    const void *request; /* such as a struct produce_request; exchange_start encodes it */
    /* How long the request asks its handler to wait for records. Such a call must change nothing.
     * The first one that ends cancels the other waits of its run. All are canceled when the client's
     * socket closes or the broker stops. */
    uint32_t wait_ms;
    /* Results. The error is that of the delivery: NONE, UNKNOWN_TOPIC_ID for a deleted topic,
     * COORDINATOR_NOT_AVAILABLE, MESSAGE_TOO_LARGE for a response, THROTTLING_QUOTA_EXCEEDED for a
     * quota or a limit of the leader, or REQUEST_TIMED_OUT, after which the outcome is unknown. A
     * canceled wait has REQUEST_TIMED_OUT and is_canceled. */
    enum kafka_error error;
    bool is_canceled;
    void *response; /* in the arena, such as a struct produce_response; NULL after an error */
};

/* The call stays in place until exchange_run returns. The calls of a run proceed in parallel. */
void exchange_start(struct exchange *x, struct exchange_call *call);

/* ---- shorthands for one run, off the event loop ---- */

bool exchange_call(struct exchange *x, struct exchange_call *call);
/* Pauses before a retry. */
bool exchange_sleep(struct exchange *x, uint32_t duration_ms);

#endif
