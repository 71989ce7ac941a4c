/* broker -- the program: what it owns, in the order in which it is built.
 *
 *   node (identity, links, service, raft host) -> cluster view -> catalog of partitions -> client of
 *   the controllers -> coordinator of consumer groups -> agent -> listeners for clients
 *
 * life    broker_open (blocking, before the loop runs) -> broker_stop (leaderships move away first)
 *         -> on_stopped -> broker_free
 * owner   main, or the simulator; one per process */
#ifndef FLOTILLA_BROKER_BROKER_H
#define FLOTILLA_BROKER_BROKER_H

#include "broker/context/context.h"

enum status broker_open(struct env *env, const struct config_broker *config, struct broker **out,
                        struct err *err);
void broker_stop(struct broker *b, void (*on_stopped)(void *arg), void *arg);
void broker_free(struct broker *b);
/* Applies the options that config_reload has changed, and reopens the audit log. */
void broker_reload(struct broker *b);
bool broker_is_ready(const struct broker *b, char reason[256]);

#endif
