/* The authentication gate of a service. It gives each connection its principal, lets only the
 * requests of a login through until then, and ends sessions that are no longer valid.
 *
 * Each connection has one session. The gate is owned by the service and used only on the event
 * loop. */
#ifndef FLOTILLA_RPC_GATE_H
#define FLOTILLA_RPC_GATE_H

#include "common/net/address_tally.h"
#include "common/rpc/request.h"
#include "common/security/authenticator.h"

struct gate;
struct refusals;

/* The gate's state for one listener. Embedded by the service; it outlives its connections. */
struct gate_listener {
    enum listener_kind kind;
    unsigned methods; /* AUTH_BIT of each; 0 = callers are anonymous */
    bool allows_cleartext_passwords;
    /* private */
    struct gate *gate;
    struct list pending; /* sessions that have yet to authenticate, the oldest first */
    size_t pending_n;
    struct address_tally pending_addresses;
};

struct gate_settings {
    struct authenticator_settings authenticator;
    int64_t session_ms_max; /* connections.max.reauth.ms; 0 = unlimited */
    /* Whether the CA of a client's certificate is in force. It gets authenticator.owner. May be NULL. */
    bool (*has_ca_in_force)(const void *owner, const struct secure_peer *peer,
                            enum listener_kind kind);
};

struct gate *service_gate(const struct service *s);
struct authenticator *gate_authenticator(const struct gate *g);
/* The gate takes over the token verifier, which a later call must repeat. */
void gate_configure(struct gate *g, const struct gate_settings *settings);
/* Refreshes the token verifier, and closes the connections of principals that are now denied. */
void gate_reload(struct gate *g);
/* Has the gate call back whenever the users, keys or denied principals may have changed. */
void gate_watch(struct gate *g, void (*on_change)(void *arg), void *arg);
/* Writes a login to the audit log, and remembers a failed one among the refusals. */
void gate_report_login(struct gate *g, const struct audit_event *event);
/* Logs why a token was not accepted on an HTTP port, where no session is closed that would say so. */
void gate_trace_token_refusal(struct gate *g, const struct audit_event *login);
/* Shortens a wait for records, so that it ends before the caller's session expires. */
int32_t gate_limit_wait_ms(const struct request *r, int32_t wait_ms);

/* Rows of every program. */
void gate_handle_sasl_handshake(struct request *take_r);
void gate_handle_sasl_authenticate(struct request *take_r);

/* ---- for the service ---- */

struct gate *gate_new(struct env *env, struct metrics *metrics, struct audit *audit,
                      struct refusals *refusals);
void gate_set_access(struct gate *g, const struct access *access);
/* Calls back when no job runs, never from inside. */
void gate_close(struct gate *g, void (*on_closed)(void *arg), void *arg);
void gate_free(struct gate *g);
void gate_listener_init(struct gate_listener *l, struct gate *g, enum listener_kind kind,
                        unsigned methods);

/* Sets caller->session. It may close the connection. */
void gate_session_open(struct gate_listener *l, struct connection *c, struct caller *caller);
void gate_session_free(struct gate_session *s);
/* Whether the next frame is a bare SASL token, for gate_handle_token, instead of a request. */
bool gate_session_expects_token(const struct gate_session *s);
void gate_handle_token(struct request *take_r);
/* Whether the caller still has to authenticate for the first time. */
bool gate_session_is_pending(const struct gate_session *s);
/* Notices that a Hello was accepted, which authenticates a node. */
void gate_session_note_hello(struct gate_session *s);
/* Returns true if the request may go on. Otherwise the gate has taken it and ends the connection. */
bool gate_admits(struct request *r);

#endif
