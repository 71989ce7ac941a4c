/* The client's side of SCRAM or PLAIN on a link, for the CLI. A login runs each time the link connects, and
 * then accepts the link or rejects it. DENIED means that trying again is pointless.
 *
 * Owned by the link's owner and used only on its loop, which it blocks for one PBKDF2. */
#ifndef FLOTILLA_RPC_LOGIN_H
#define FLOTILLA_RPC_LOGIN_H

#include "common/rpc/call.h"
#include "common/security/scram.h"

/* Shared by all links of a program, and outlives them. */
struct credentials {
    struct slice user; /* a valid principal name */
    struct slice password;
    enum scram_mechanism mechanism;
    bool uses_plain;           /* instead of `mechanism`; the password itself is sent */
    bool may_switch_mechanism; /* if a server offers only the other one */
    /* Why a server rejected them; empty until then. They are not sent again afterwards. */
    struct err rejection;
};

struct login;

/* Returns NULL if `credentials` is NULL. */
struct login *login_new(struct env *env, struct credentials *credentials);
/* Call it from the link's on_connected. If the server has no SASL, the link is accepted as it is. */
void login_start(struct login *l, struct link *k);
/* The events of a link that does nothing else, and whose owner is its login. */
extern const struct link_events login_link_events;
/* After the link has closed. Accepts NULL. */
void login_free(struct login *l);

#endif
