/* What client.c, connection.c and attempt.c share. */
#ifndef FLOTILLA_KAFKA_CLIENT_CLIENT_PRIVATE_H
#define FLOTILLA_KAFKA_CLIENT_CLIENT_PRIVATE_H

#include "common/kafka_client/client.h"
#include "common/rpc/login.h"
#include "proto/gen/api.h"

/* The versions of each row of api_table that a broker has; `max` is -1 if it lacks the API. */
struct kafka_versions {
    struct {
        int16_t min, max;
    } of[API_COUNT];
    bool is_flotilla;
};

struct kafka_failure {
    enum status status;
    enum kafka_client_state state;
    struct err err;
    bool needs_tls;
};

struct kafka_client {
    struct env *env;
    struct account *account;
    char name[256];
    bool is_direct;
    struct credentials *direct_credentials;
    enum link_peer peer;
    struct kafka_source *source;
    struct secure_profile profile;
    struct token_login *token; /* NULL unless the source's login uses one */
    struct err invalid;        /* why `source` is unusable; empty if it is not */
    struct env_address bootstrap[KAFKA_SOURCE_ADDRESSES_MAX];
    size_t bootstrap_n;
    enum scram_mechanism mechanism; /* the configured one, or the last that worked */
    struct kafka_metadata metadata;
    struct kafka_versions versions; /* of the broker that connected last */

    enum kafka_client_state state;
    struct err message;
    uint64_t state_us; /* when it was last confirmed */

    struct list connections, attempts;
    size_t closing_connections;
    size_t turn; /* among the brokers, followed by the bootstrap addresses */

    bool is_closing;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

struct kafka_connection {
    struct kafka_client *client;
    struct list node;
    int32_t node_id; /* -1 for a bootstrap address */
    bool is_for_long_polls;
    struct link *link;
    struct kafka_versions versions;

    /* Until the link is up. */
    bool is_secured; /* the TLS handshake, if any, has succeeded */
    struct call hello;
    struct login *login; /* NULL if the source needs none */
    struct credentials credentials;
    bool has_switched_mechanism;
    struct kafka_failure hello_failure; /* OK unless this side has rejected the link */
    struct err first_rejection;         /* of the password, before the mechanism was switched */

    bool is_up;
    bool is_silent;               /* a request has timed out, and no response has come since */
    struct kafka_failure failure; /* the latest */
    uint64_t backoff_ms, retry_us;
    struct env_timer pause;
    struct env_deferred turn;
    struct list waiting; /* attempts that have not been sent */
    size_t sent_n;
};

/* The state of a running call. */
struct kafka_attempt {
    struct kafka_client *client;
    struct kafka_call *call;
    struct kafka_refresh *refresh; /* NULL unless `call` is part of one */
    struct list node, waiting_node;
    bool is_looking_up; /* the coordinator, or the address of the broker */
    size_t tries;       /* of "any broker" */
    struct kafka_failure failure;
    uint64_t deadline_us, sent_us;
    size_t unacknowledged_bytes; /* of the connection, at the last stall check */
    uint64_t waiting_since_us;   /* for `connection`; 0 once the call has failed */
    struct env_timer timer;      /* runs unless the link has the request and its deadline */
    struct kafka_connection *connection;
    struct call request;
    bool is_sent, is_canceled, has_stalled;
};

/* ---- client.c ---- */

/* Returns -1 if no version in that range is on both sides. */
int16_t kafka_versions_choose(const struct kafka_versions *theirs, int16_t api_key, int16_t min,
                              int16_t max);
void kafka_client_note_response(struct kafka_client *c);
void kafka_client_note_failure(struct kafka_client *c, const struct kafka_failure *failure);
struct kafka_connection *kafka_client_connection(struct kafka_client *c,
                                                 const struct kafka_node *node,
                                                 bool is_for_long_polls);
/* A connection to any broker that is known to work, or NULL. */
struct kafka_connection *kafka_client_working_connection(struct kafka_client *c,
                                                         bool is_for_long_polls);
/* The next in turn that is not backing off. If all are, returns the next one or NULL. */
struct kafka_connection *kafka_client_next_connection(struct kafka_client *c,
                                                      bool is_for_long_polls, bool may_back_off);
/* Closes unused connections to brokers that have left the metadata. */
void kafka_client_prune(struct kafka_client *c);
/* Call it when an attempt or a connection is gone. */
void kafka_client_check_closed(struct kafka_client *c);

/* ---- connection.c ---- */

struct kafka_connection *kafka_connection_new(struct kafka_client *c, const struct kafka_node *node,
                                              bool is_for_long_polls);
/* No attempt may wait for it. */
void kafka_connection_close(struct kafka_connection *k);
/* At the end of this loop iteration, connects or sends what waits. */
void kafka_connection_wake(struct kafka_connection *k);
/* Sets k->failure and backs off. `why` may be NULL. */
void kafka_connection_note_failure(struct kafka_connection *k, enum status status, const char *why);
void kafka_connection_note_response(struct kafka_connection *k);

/* ---- attempt.c: both take the attempt out of connection->waiting ---- */

void kafka_attempt_send(struct kafka_attempt *a);
void kafka_attempt_fail(struct kafka_attempt *a, const struct kafka_failure *failure);

#endif
