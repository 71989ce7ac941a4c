/* What gate.c and gate_sasl.c share. */
#ifndef FLOTILLA_RPC_GATE_PRIVATE_H
#define FLOTILLA_RPC_GATE_PRIVATE_H

#include "common/rpc/gate.h"
#include "common/security/sasl_server.h"

enum session_state {
    SESSION_AWAITS_HANDSHAKE,
    SESSION_IN_SASL, /* a mechanism is chosen and its exchange runs */
    SESSION_OPEN,    /* authenticated, or anonymous where that is allowed */
    SESSION_ENDED,   /* the connection is closing */
};

/* Why the gate closed a connection: the label of a metric. */
enum session_end {
    SESSION_END_DEADLINE,
    SESSION_END_CROWDED,
    SESSION_END_PROTOCOL,
    SESSION_END_FAILED,
    SESSION_END_UNAVAILABLE,
    SESSION_END_EXPIRED,
    SESSION_END_REVOKED,
    SESSION_ENDS
};

struct gate {
    struct env *env;
    struct audit *audit;
    struct refusals *refusals;
    struct authenticator *authenticator;
    struct gate_settings settings;
    bool has_access;
    /* Of pending sessions. Clients cannot keep nodes and administrators from logging in. */
    struct account kafka_account, control_account;
    struct list sessions;
    size_t pending_n;
    struct trace_ration log;
    uint64_t *ended_total[SESSION_ENDS];
    void (*on_change)(void *arg); /* may be NULL */
    void *on_change_arg;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

struct gate_session {
    struct gate *gate;
    struct gate_listener *listener;
    struct connection *connection;
    struct caller *caller;
    enum session_state state;
    enum auth_method method;     /* that established caller->principal */
    uint64_t expires_us;         /* 0 = never */
    uint64_t reauthenticated_us; /* when the latest re-authentication began; 0 = never */
    bool has_worked;             /* a request other than those of a login was admitted */
    bool is_client;              /* while anonymous, it sent a request that no node sends */
    struct list node, pending_node;
    struct env_timer deadline; /* runs in SESSION_AWAITS_HANDSHAKE and SESSION_IN_SASL */
    /* Of the user's credentials at the login: for `method`, and the latest. 0 without a password. */
    uint32_t password_stamp, latest_password_stamp;
    uint32_t key_stamp;     /* of its token's signing key */
    struct env_timer grace; /* runs once the session's password has been replaced */
    /* In SESSION_IN_SASL */
    struct sasl_server *sasl;
    enum auth_method sasl_method;
    bool has_bare_tokens;
    struct request *request; /* whose token is being judged */
};

void gate_session_set_state(struct gate_session *s, enum session_state state);
/* Remembers the password, if any, with which the session has just logged in. */
void gate_session_note_login(struct gate_session *s);
/* Counts and logs the end, and closes the connection once its responses have left. */
void gate_session_end(struct gate_session *s, enum session_end end, const char *reason);
/* Writes an audit event with the session's address and listener. */
void gate_session_audit(const struct gate_session *s, struct audit_event event);

#endif
