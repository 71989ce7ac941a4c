/* The client's side of SCRAM, PLAIN or OAUTHBEARER on a link. A login runs each time the link
 * connects, and then accepts the link or rejects it. DENIED means that trying again is pointless.
 * NOT_READY means that a login with a token has failed for a reason that may pass.
 *
 * Owned by the link's owner and used only on its loop. */
#ifndef FLOTILLA_RPC_LOGIN_H
#define FLOTILLA_RPC_LOGIN_H

#include "common/rpc/call.h"
#include "common/security/scram.h"

struct token_login;

/* Shared by all links of a program, and outlives them. */
struct credentials {
    struct slice user; /* a valid principal name */
    struct slice password;
    enum scram_mechanism mechanism;
    bool uses_plain;           /* instead of `mechanism`; the password itself is sent */
    struct token_login *token; /* if it is set, it replaces the password and `mechanism` */
    bool may_switch_mechanism; /* if a server offers only the other one */
    /* Why a server rejected them; empty until then. They are not sent again afterwards. */
    struct err rejection;
};

struct login;

/* Returns NULL if `credentials` is NULL. */
struct login *login_new(struct env *env, struct credentials *credentials);
/* Call it from the link's on_connected. If the server has no SASL, the link is accepted as it is.
 * It blocks the loop for one PBKDF2, which only the CLI may do. */
void login_start(struct login *l, struct link *k);
/* For a server. PBKDF2 runs in a job, and instead of accepting the link, it calls `on_logged_in`. */
void login_start_then(struct login *l, struct link *k, void (*on_logged_in)(void *arg), void *arg);
/* Whether the session is about to expire, so that the link needs another login. Accepts NULL. */
bool login_is_due(const struct login *l);
/* Re-authenticates (KIP-368) on a link that is up and idle, unless that is under way. The link must
 * stay idle until `on_renewed`. A failure cuts the link instead, and the next login tells why. */
void login_renew(struct login *l, void (*on_renewed)(void *arg), void *arg);
/* Explains a failure of the link or of a request if a login with a token has caused it, without
 * being rejected permanently. Otherwise it returns NULL. Accepts NULL. */
const char *login_delay_reason(const struct login *l, enum status failure);
/* The server's unchecked words if it rejected the password of the latest login. */
struct slice login_server_message(const struct login *l);
/* The events of a link that does nothing else, and whose owner is its login. */
extern const struct link_events login_link_events;
/* After the link has closed. Accepts NULL. */
void login_free(struct login *l);
/* The same for a login that may have a job. Calls back when it is freed, which can be at once. */
void login_close(struct login *l, void (*on_closed)(void *arg), void *arg);

#endif
