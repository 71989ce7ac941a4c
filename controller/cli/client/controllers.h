/* controllers -- a tool's conversation with them: it finds them from the addresses that it
 * was given, asks the leader, and waits for the answer.
 *
 *   controllers_open      ControllerDiscover at any of them: who are the members, who leads; from then
 *                         on the leader is asked first, and members that the tool was not told of as well
 *   controllers_ask       one question, one answer; another leader is found on the way (control/client)
 *   controllers_ask_each  the same question to every address, the answers side by side
 *
 * owner   the program; one question at a time */
#ifndef FLOTILLA_CLI_CONTROLLERS_H
#define FLOTILLA_CLI_CONTROLLERS_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "common/config/address.h"
#include "controller/cli/client/exchange.h"
#include "controller/cli/client/loop.h"

enum { CONTROLLERS_ADDRESSES_MAX = 2 * LIMIT_CONTROLLERS };

struct cli;
struct cli_relay;
struct controllers;

struct credentials;

/* Why the latest request got no response, which decides the advice in the error. */
enum silence_cause {
    SILENCE_OF_CONTROLLERS,
    SILENCE_OF_BROKER,
    SILENCE_WITHOUT_TLS,
    SILENCE_EXPLAINED
};

struct controllers_opts {
    enum silence_cause *silence; /* may be NULL */
    struct loop *loop;
    struct credentials *credentials; /* NULL = no login */
    const struct config_controller_address *controllers;
    size_t controllers_n;    /* 1 to LIMIT_CONTROLLERS */
    struct cli_relay *relay; /* if set, controllers_ask uses it instead of the addresses */
    struct cli *gateway;     /* if set, there are no addresses: see gateway.h */
};

/* Asks nobody yet. */
struct controllers *controllers_new(const struct controllers_opts *opts);
void controllers_free(struct controllers *s);

/* TIMED_OUT: nobody answers, or the cluster is not founded; err says what was seen last. */
enum status controllers_open(struct controllers *s, uint64_t timeout_ms, struct err *err);

/* Opens the conversation if need be. The response is decoded into *response; its texts live in the arena.
 * OK; TIMED_OUT; LEADERSHIP_LOST (the answer was lost, it may have been done); MALFORMED (another
 * version answers there). */
enum status controllers_ask(struct controllers *s, const struct exchange *x, const void *request,
                            uint64_t timeout_ms, struct arena *a, void *response, struct err *err);

/* One controller's own word. */
struct controllers_answer {
    const char *address; /* "host:port" */
    enum status status;
    struct err err;
    void *response; /* OK: of exchange x */
};
/* Asks every address that is known, at the same time. Needs no leader and no founded cluster. */
size_t controllers_ask_each(struct controllers *s, const struct exchange *x, const void *request,
                            uint64_t timeout_ms, struct arena *a,
                            struct controllers_answer answers[CONTROLLERS_ADDRESSES_MAX]);
/* One more address for controllers_ask_each; nothing if it is known already. */
void controllers_learn(struct controllers *s, struct slice host, uint16_t port);
size_t controllers_addresses(const struct controllers *s);

#endif
