/* Reports a server's state to the service manager that started it, in systemd's sd_notify protocol.
 * flotilla dev listens to the same messages.
 *
 * READY=1 means that the listeners are open. It does not wait for a quorum, because `systemctl start`
 * on the first controller would then block until the other controllers run. STATUS= carries what
 * /readyz says: "ready", or the reason why not.
 *
 * Owned by the program and used only on the event loop. */
#ifndef FLOTILLA_PROGRAM_NOTIFY_H
#define FLOTILLA_PROGRAM_NOTIFY_H

#include "common/env/env.h"

struct notifier;

struct notifier_opts {
    struct env *env;
    const char *socket_name; /* the value of NOTIFY_SOCKET */
    bool (*is_ready)(void *owner, char reason[256]);
    void *owner;
};

/* Sends READY=1, and the status whenever it changes. Returns NULL without a usable socket name. The
 * functions below accept NULL. */
struct notifier *notifier_new(const struct notifier_opts *opts);
void notifier_stopping(struct notifier *n);
void notifier_free(struct notifier *n);

#endif
