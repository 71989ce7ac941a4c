/* mesh -- our links to the other processes of the cluster, one each: raft frames, commands and
 * announcements to a process leave on the same link, in order; what it sends us comes on its own.
 *
 *   want -> dial -> hello -> up: host_peer_up ... down: host_peer_down -> back-off, dial again
 *
 * A process is proven dead when its link, up before, ended and a redial at once was refused, or when
 * it answers with a newer boot. A link that we cut ourselves proves nothing.
 * A link that hears nothing for a second is asked for a sign of life; without one, or any other word,
 * it is cut: a network that swallows packets tells nobody.
 * owner   the program; loop thread */
#ifndef FLOTILLA_RPC_MESH_H
#define FLOTILLA_RPC_MESH_H

#include "common/rpc/hello.h"

struct mesh;

struct mesh_events {
    void (*on_up)(void *owner, struct process_id p, const struct greeting *theirs);
    void (*on_down)(void *owner, struct process_id p, bool proven_dead);
    void (*on_writable)(void *owner, struct process_id p); /* there is room again after BUSY */
};

struct mesh_opts {
    struct env *env;
    struct account *account;
    const struct identity *self;
    struct acquaintances *known;
    const struct mesh_events *events;
    /* How much longer than usual the peer may take to respond to a ping. May be NULL. */
    uint64_t (*grace_ms)(void *owner, struct process_id p);
    void *owner;
};

struct mesh *mesh_new(const struct mesh_opts *opts);
/* All links end; on_closed comes when they are gone. Then mesh_free. */
void mesh_close(struct mesh *m, void (*on_closed)(void *arg), void *arg);
void mesh_free(struct mesh *m);

/* Keeps a link to it from now on; with another address it moves. Nothing for ourselves. */
void mesh_want(struct mesh *m, struct process_id p, const struct env_address *at);
/* It may be there, too, after it was moved: both are tried, a second each. Forgotten by mesh_unwant. */
void mesh_want_also(struct mesh *m, struct process_id p, const struct env_address *at);
void mesh_unwant(struct mesh *m, struct process_id p);
/* Says hello again on every link: something about us has changed. */
void mesh_greet(struct mesh *m);
/* NULL: not wanted. It may be down. */
struct link *mesh_link(struct mesh *m, struct process_id p);
/* Whether `ip` is an address of the host at which a broker is wanted. Names are resolved in the
 * background from mesh_want on, as in common/net/allow.h. Only a broker's mesh knows this. */
bool mesh_is_address_of(struct mesh *m, struct process_id p, const struct env_ip *ip);
/* The same for any broker. */
bool mesh_has_address(struct mesh *m, const struct env_ip *ip);
bool mesh_is_up(const struct mesh *m, struct process_id p);
/* It is up, or was less than so long ago. */
bool mesh_was_up_within(const struct mesh *m, struct process_id p, uint64_t ms);
/* Why whoever answers there was not taken for it, or did not take us; NULL: nobody answered, or it is up. */
const char *mesh_refusal(const struct mesh *m, struct process_id p);
/* It is proven dead, or its link has just ended and nobody knows yet whether it lives. */
bool mesh_is_missed(const struct mesh *m, struct process_id p);
/* It was up, is not proven dead, and gives no sign of life: it may well live where we do not hear it. */
bool mesh_is_silent(const struct mesh *m, struct process_id p);
/* One frame of api 1006. CLOSED, BUSY: nothing was sent, on_up or on_writable follows. */
enum status mesh_send_frame(struct mesh *m, struct process_id p, struct piece *take_pieces,
                            size_t n);
size_t mesh_queued_bytes(const struct mesh *m, struct process_id p);
/* "broker2:9093": the address as registered, for traces. */
const char *mesh_name(const struct mesh *m, struct process_id p, char out[LIMIT_ADDRESS]);
void mesh_each(struct mesh *m, void (*each)(void *arg, struct process_id p, struct link *k),
               void *arg);

#endif
