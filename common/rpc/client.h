/* client -- of the controllers: finds the leader, asks it, tries again until the deadline. Used by
 * brokers (with a hello) and by the CLI and other admin programs (without).
 *
 *   ask -> the believed leader, else the next in turn
 *     it does not lead; who does     ask that one
 *     link failed, timed out        ask the next; a request that may have been executed is repeated
 *                                   only if the call says that it is idempotent
 *     none leads, none answers      back-off 50 .. 250 ms, until the deadline: TIMED_OUT
 *
 * owner   the program; loop thread. Addresses may change (a controller was added). */
#ifndef FLOTILLA_RPC_CLIENT_H
#define FLOTILLA_RPC_CLIENT_H

#include "common/rpc/hello.h"

struct client;

struct credentials;

struct client_opts {
    struct env *env;
    struct account *account;
    const struct env_address *controllers;
    size_t controllers_n; /* 1..LIMIT_CONTROLLERS */
    /* Both NULL: no hello is said (admin). */
    const struct identity *self;
    struct acquaintances *known;
    /* For an admin client that logs in. Once they are rejected, every ask ends with DENIED. */
    struct credentials *credentials;
    /* A controller that is silent for a second while it is waited for is asked for a sign of life, and
     * cut if none comes. With hellos: only where every request lets others pass (request_let_pass), else
     * it may be late. */
    bool is_watched;
    /* Why this one is not to be asked although it answered the hello; NULL = it is. May be NULL. Asked
     * again with client_learn. */
    const char *(*refuses)(void *owner, const struct greeting *theirs);
    void *owner;
};

struct client *client_new(const struct client_opts *opts);
/* Where the members are now, whatever the opts said: those that it does not know yet are asked, too.
 * An address that was learned earlier, and is not among them, is no longer dialed. */
void client_learn(struct client *c, const struct env_address *members, size_t n);
/* Every ask is called back with CANCELED; then on_closed. Then client_free. */
void client_close(struct client *c, void (*on_closed)(void *arg), void *arg);
bool client_is_closing(const struct client *c); /* or closed */
void client_free(struct client *c);
/* Says Hello again to every connected controller. Only for a client with `self`. */
void client_greet(struct client *c);

/* One question. */
struct ask {
    int16_t api_key, version;
    bool is_idempotent;
    /* Any of them may answer, not the leader alone (ControllerDiscover, long polls). */
    bool is_for_any;
    uint64_t timeout_ms; /* in all */
    uint64_t try_ms;     /* one try; 0 = 5 s */
    /* Encodes the request; called for each try. */
    void (*encode)(struct ask *a, struct writer *w);
    /* Reads the answer far enough to say whether it is "I do not lead", and who does (node id, -1 =
     * not known): then the client goes on. The same bytes are given to cb afterwards. */
    bool (*is_not_leading)(struct ask *a, struct reader body, int32_t *leader_id);
    /* Exactly once. OK: body, borrowed. Else body is NULL: TIMED_OUT (err says what was tried last),
     * CANCELED, LEADERSHIP_LOST (it may have been executed; not repeated). */
    void (*cb)(struct ask *a, enum status result, struct reader *body);
    struct err err;
    bool needs_tls; /* see link_needs_tls */
    /* private */
    struct client *client;
    struct list node;
    struct call call;
    struct env_timer deadline, pause;
    size_t at;    /* which controller is asked */
    size_t named; /* the last one that another named as the leader, from 1; 0 = none */
    uint64_t pause_ms;
    bool is_calling, is_over;
    enum status result;
    struct env_deferred over;
};

/* After client_close: CANCELED, too. */
void ask_start(struct client *c, struct ask *a);
/* cb comes with CANCELED. */
void ask_cancel(struct ask *a);
/* Node id of the controller that led last, -1 = not known. */
int32_t client_leader(const struct client *c);
/* What a controller said that refuses this process, while no other takes it; NULL = none refuses it. */
const char *client_refusal(const struct client *c);

#endif
