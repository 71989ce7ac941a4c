/* hello -- the first exchange on every link between processes (api 1005): each says who it is, each
 * judges the other. After it the link, and the connection at the other end, belong to that process.
 * The same exchange later on a link that is up is the sign of life when nothing else is said. */
#ifndef FLOTILLA_RPC_HELLO_H
#define FLOTILLA_RPC_HELLO_H

#include "common/identity/acquaintances.h"
#include "common/identity/identity.h"
#include "common/rpc/call.h"
#include "common/rpc/hello_race.h"
#include "common/rpc/request.h"

/* Versions of peer frames and control messages that this build speaks. */
enum { HELLO_VERSION_MIN = 1, HELLO_VERSION_MAX = 1 };

struct hello {
    const struct identity *self;
    struct acquaintances *known;
    bool is_learned;    /* the link's address comes from the metadata, not from the configuration */
    uint64_t seed_draw; /* of a controller that is connected at a configured address; 0: none */
    /* Called once. OK: `theirs` was judged good, *news says what it brought. Else the link's status,
     * UNSUPPORTED_VERSION, DENIED (the other side refused us), FENCED, CONFLICT, NOT_READY (one
     * side is not a member; see enum standing): err has the text. */
    void (*cb)(struct hello *h, enum status result, const struct greeting *theirs,
               enum greeting_news news);
    struct err err;
    enum hello_cause cause; /* of the other side's rejection */
    /* private */
    struct call call;
    struct link *link;
};

/* The latest rejection of a link's Hello. Its owner empties the text when a Hello succeeds. */
struct hello_refusal {
    struct err reason;
    uint64_t warn_at_ms; /* if that reason lasts; 0: the warning was logged */
};

enum { HELLO_RACE_MS = 10000 };

/* Returns whether to warn now: once for each reason, and for a race only after HELLO_RACE_MS. */
bool hello_refusal_note(struct hello_refusal *r, const struct hello *h, uint64_t now_ms);

struct greeting_facts;
struct hello_request;
struct hello_run;
/* What this process says of itself. */
struct greeting_facts hello_facts(const struct identity *self);
struct greeting greeting_of(const struct greeting_facts *facts);
struct hello_request hello_request_of(const struct identity *self);
struct hello_run hello_run_of(const struct greeting *g);
struct greeting hello_greeting_of_run(const struct hello_run *run);

/* From on_connected of a link (state HELLO). */
void hello_start(struct hello *h, struct link *k);
/* On a link that is up. */
void hello_ping(struct hello *h, struct link *k, uint64_t timeout_ms);

/* The other side: decodes, judges, remembers in r->caller, answers. `may` is the program's word on
 * whether this process may say it at all (allow lists, known controllers): why not; NULL = yes.
 * Returns true and the news when it was accepted. If `may` returns HELLO_UNCONFIRMED
 * and nothing else is wrong, the caller learns this process's run, and must try again. */
bool hello_answer(struct request *take_r, const struct identity *self, struct acquaintances *known,
                  const char *(*may)(void *arg, const struct greeting *theirs,
                                     const struct caller *caller),
                  void *arg, struct greeting *theirs, enum greeting_news *news);

#endif
