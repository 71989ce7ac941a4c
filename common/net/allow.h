/* allow -- who may call: a list of addresses, networks and names.
 *   "10.1.2.3"  "10.0.0.0/8"  "::1"  "fd00::/8"  "controller1.example"
 * Names are looked up at once, then again every minute, every 2 s while one fails, and soon after an
 * unknown address asked (a peer that moved is let in at its next try). A failed look-up keeps what
 * the name last meant.
 *
 * life    allow_new -> allow_has ... -> allow_close -> on_closed, then freed
 * thread  loop thread */
#ifndef FLOTILLA_NET_ALLOW_H
#define FLOTILLA_NET_ALLOW_H

#include "common/base/err.h"
#include "common/env/env.h"

struct allow;

/* INVALID with a text when an entry is neither address, network nor a possible name. */
enum status allow_new(struct env *env, const char *const *entries, size_t count, struct allow **out,
                      struct err *err);
/* Whether one entry would be taken: for checking a configuration without an env. */
enum status allow_check(const char *entry, struct err *err);
bool allow_has(struct allow *a, const struct env_ip *ip);
/* Adds an entry while running (a newcomer's address); a duplicate changes nothing. */
enum status allow_add(struct allow *a, const char *entry, struct err *err);
/* Forgets all addresses and networks, but no names. */
void allow_clear_networks(struct allow *a);
/* Every name has been looked up at least once, well or not. */
bool allow_is_settled(const struct allow *a);
/* NULL: nothing, not even on_closed. */
void allow_close(struct allow *a, void (*on_closed)(void *arg), void *arg);

bool env_ip_is_loopback(const struct env_ip *ip);

#endif
