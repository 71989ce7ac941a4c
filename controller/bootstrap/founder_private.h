/* What the files of the founder share: founder.c takes the steps, founder_peers.c asks the other
 * controllers what they know, and founder_genesis.c sends and receives the bootstrap record. */
#ifndef FLOTILLA_CONTROLLER_BOOTSTRAP_FOUNDER_PRIVATE_H
#define FLOTILLA_CONTROLLER_BOOTSTRAP_FOUNDER_PRIVATE_H

#include "controller/bootstrap/founder.h"
#include "proto/gen/genesis.h"

enum { FOUNDER_ROUND_MS = 100 };

struct founder_peer {
    struct founder *founder;
    int32_t node_id;
    struct env_address at;
    char configured[LIMIT_ADDRESS]; /* "2@host:port" */
    struct link *link;              /* without hello: it may not want to know us yet */
    struct call ask;
    struct call send; /* over the mesh */
    bool is_asking, is_sending, was_told;
    struct founding_peer facts;
    char other_list[256];
};

/* That a founded controller named this folder as a member. */
struct invitation {
    bool is_there;
    bool has_level;        /* the inviter has reported the next field */
    int32_t feature_level; /* of the cluster */
    struct uuid cluster;
    uint64_t replica_id;
    struct founding_member members[FOUNDING_MEMBERS_MAX];
    size_t members_n;
};

struct founder {
    struct founder_opts opts;
    struct founding_state state;
    struct founder_peer peers[LIMIT_CONTROLLERS];
    size_t peers_n;
    char self_configured[LIMIT_ADDRESS]; /* "" = not in the list */
    struct invitation invitation;
    struct env_timer round;
    struct env_deferred decide;
    char waits_for[512];
    bool is_started, is_closing;
    size_t closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    struct env_deferred closed;
};

/* founder.c */
void founder_decide_soon(struct founder *f);
/* Stores that the cluster is bootstrapped. */
void founder_declare(struct founder *f);
/* NULL if the node id is not in `controllers`. */
const struct config_controller_address *founder_configured(const struct founder *f,
                                                           int32_t node_id);

/* founder_peers.c */
void founder_open_link(struct founder_peer *p);
/* The response updates p->facts, and leads to a new decision. */
void founder_ask(struct founder_peer *p);
/* False if the host name is too long. */
bool founder_take_member(const struct controller_member *from, struct founding_member *to);

/* founder_genesis.c. Does nothing while the link is down or an earlier request is in flight. */
void founder_send_genesis(struct founder_peer *p, enum genesis_phase phase);

#endif
