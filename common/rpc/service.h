/* service -- listeners, the one table of APIs, and what happens between a frame and its handler.
 *
 * Every API is one row: key, class, where it is served, handler. The class decides who may call (the program's
 * `authorize`) before anything of the body is decoded; ApiVersions, dispatch and metrics all come
 * from the table.
 *
 * Kafka's protocol guarantees that the requests of a connection take effect in order. So a request
 * starts only when all earlier ones on its connection are answered, with two exceptions:
 * - Consecutive Produce requests overlap, and so do consecutive OffsetCommit requests. Their handlers
 *   must append in the order of arrival; the log then keeps that order.
 * - A connection that completed the Hello handshake multiplexes independent requests: Raft frames,
 *   long polls, and requests forwarded for many clients. They all overlap, because one of them can
 *   be waiting for a Raft frame that arrives behind it.
 *
 * life    service_new -> service_listen ... -> service_drain -> service_close -> on_closed
 * owner   the program; one per process
 * thread  loop thread */
#ifndef FLOTILLA_RPC_SERVICE_H
#define FLOTILLA_RPC_SERVICE_H

#include "common/base/metrics.h"
#include "common/net/listener.h"
#include "common/rpc/request.h"
#include "proto/api.h"

enum api_class {
    API_METADATA_WRITE, /* changes the cluster: admin */
    API_METADATA_READ,
    API_DATA,         /* records */
    API_CONTROLLER,   /* commands of the controllers to brokers */
    API_INTER_BROKER, /* between processes of the cluster */
};

/* Names and versions of a key are proto's (proto/api.h); here stands what we do with it. */
struct api_row {
    int16_t key;
    enum api_class api_class;
    unsigned listeners; /* enum listener_kind, or-ed: where it is served */
    const char *metric; /* label `type` of inter_broker_*; NULL = none */
    void (*handle)(struct request *take_r);
    /* Answers in the API's own form; NULL = the connection ends. */
    void (*refuse)(struct request *take_r, enum status why, const char *text);
    /* The permissions that the handler checks (authorize.h), in the words of
     * docs/reference/permissions.md. Required. */
    const char *rule;
    bool is_raw;         /* the handler decodes the body itself, or not at all */
    const void *context; /* for a handler that serves several rows */
};

/* The arena has this much left after decoding, however large the request is, so a handler's first
 * allocation of its own state cannot fail. */
enum { SERVICE_HANDLER_RESERVE_BYTES = 32 << 10 };

/* Decodes a request body into the arena. Returns NULL if it is malformed or does not fit. Like
 * Kafka, it ignores trailing bytes in Kafka's APIs, because some clients send them. */
void *service_decode(const struct api *api, int16_t version, struct reader body,
                     struct arena *arena);
/* Decodes the request for REQUEST_DECODED. Returns false after closing the connection. */
bool service_decode_request(struct request *take_r);

struct access;
struct authorizer;

struct service_opts {
    struct env *env;
    struct account *account;
    struct metrics *metrics;
    const struct api_row *rows; /* sorted by key; outlive the service */
    size_t rows_n;
    void *owner; /* service_owner: the program, for handlers */
    /* OK, or DENIED with *text ("unauthorized inter-broker request from 10.0.0.9:40312"). */
    enum status (*authorize)(void *owner, const struct request *r, struct err *err);
    /* A connection ended; its caller is still whole. May be NULL. */
    void (*on_caller_gone)(void *owner, struct caller *c);
    /* Request whose key or version is not served. Answers it (ApiVersions) and returns true, or
     * returns false: the connection ends. May be NULL. */
    bool (*on_unsupported)(void *owner, struct request *take_r);
};

struct service *service_new(const struct service_opts *opts);
struct service_listener_opts {
    const char *name;
    enum listener_kind kind;
    struct env_address at;
    struct account *account; /* of what is read here; NULL = the service's */
    struct connection_limits limits;
    size_t connections_max, connections_per_ip_max; /* 0 = the listener's defaults */
    unsigned authentication; /* AUTH_BIT of each accepted method; 0 = callers are anonymous */
    bool allows_cleartext_passwords; /* PLAIN is offered without TLS to any address */
};
enum status service_listen(struct service *s, const struct service_listener_opts *opts,
                           struct listener **out, struct err *err);
/* Accepts no more; connections answer what they have and close. */
void service_drain(struct service *s);
/* Ends every connection; on_closed comes when all are gone. Requests that handlers still keep must
 * be answered before service_free. */
void service_close(struct service *s, void (*on_closed)(void *arg), void *arg);
void service_free(struct service *s);

/* For common/rpc/throttle.c, which times it: decodes the request and calls the row's handler. */
void service_call_handler(struct request *take_r);

/* For common/rpc/relayed.h. The row of an API that clients may use in that version, else NULL. */
const struct api_row *service_client_row(const struct service *s,
                                         const struct request_header *header);
/* Hands a request that came on no connection to the handler of such a row. */
void service_handle_local(struct service *s, enum listener_kind kind, struct caller *caller,
                          const struct forwarded_client *client, struct reply_slot *slot,
                          const struct request_header *header, struct piece take_body);

void service_each_listener(const struct service *s, void (*each)(void *arg, struct listener *l),
                           void *arg);
void *service_owner(const struct service *s);
struct audit *service_audit(const struct service *s);
struct authorizer *service_authorizer(const struct service *s);
/* The users, ACLs and quotas from now on. They are borrowed until the next call. NULL, as at first,
 * means that they are not loaded: then no password is accepted. */
void service_set_access(struct service *s, const struct access *access);
/* The same as NULL, for tables that may be outdated. The cluster's mode must not fall with them. */
void service_withhold_access(struct service *s, uint8_t cluster_mode);
/* The option `authorization`, as in struct security_status. The stricter of that and the mode in the
 * access tables applies. */
void service_set_own_mode(struct service *s, uint8_t mode);
/* The n-th row's API, for ApiVersions: those served on listeners of this kind. */
size_t service_apis(const struct service *s, enum listener_kind kind, const struct api *out[],
                    size_t max);
size_t service_requests(const struct service *s); /* kept by handlers now */
size_t service_connections(const struct service *s);
/* A process greeted anew: connections of its earlier runs end. */
void service_cut_callers(struct service *s, const struct greeting *current);

#endif
