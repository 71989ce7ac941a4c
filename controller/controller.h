/* controller -- the program: what it owns, in the order in which it is built.
 *
 *   node (identity, links, service, raft host) -> metadata group (store, machine, replica)
 *   -> broker sessions -> reconciler, quorum, page scrub -> listener -> founder (finds or founds the cluster)
 *
 * life    controller_open (blocking, before the loop runs) -> controller_stop (leadership moves away
 *         first) -> on_stopped -> controller_free
 * owner   main, or the simulator; one per process */
#ifndef FLOTILLA_CONTROLLER_CONTROLLER_H
#define FLOTILLA_CONTROLLER_CONTROLLER_H

#include "controller/context/context.h"

enum status controller_open(struct env *env, const struct config_controller *config,
                            struct controller **out, struct err *err);
void controller_stop(struct controller *c, void (*on_stopped)(void *arg), void *arg);
void controller_free(struct controller *c);
/* Applies the options that config_reload has changed, and reopens the audit log. */
void controller_reload(struct controller *c);
/* Member of a founded cluster with a known leader; else why not. */
bool controller_is_ready(const struct controller *c, char reason[256]);
/* Whether a call since the start has found it to be a voter that has caught up; else why not. */
bool controller_has_caught_up(struct controller *c, char reason[256]);

#endif
