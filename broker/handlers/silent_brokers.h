/* Finds the brokers that have stopped responding without closing their connections, and have been
 * replaced as leaders. Metadata hides them from clients that react to it, and client_reconnects.h makes
 * those clients ask.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_HANDLERS_SILENT_BROKERS_H
#define FLOTILLA_BROKER_HANDLERS_SILENT_BROKERS_H

#include "broker/context/context.h"
#include "broker/handlers/client_reconnects.h"

/* One broker causes at most two rounds of reconnections at once, and then one in this time. */
enum { SILENT_BROKER_INTERVAL_MS = 30000 };

struct silent_brokers *silent_brokers_new(struct broker *b);
/* Hides no broker and closes no connection from now on. */
void silent_brokers_stop(struct silent_brokers *s);
void silent_brokers_free(struct silent_brokers *s);

bool silent_brokers_include(const struct silent_brokers *s, int32_t node_id);
/* The same for one client, which is told later unless it is known to repeat its requests safely. */
bool silent_brokers_hide_from(const struct silent_brokers *s, const struct caller *caller,
                              int32_t node_id);
/* The caller gets a Metadata response that hides them. */
void silent_brokers_note_told(struct silent_brokers *s, struct caller *caller);
/* True: the Fetch request is taken. It got an error that makes its consumer ask for Metadata. */
bool silent_brokers_interrupt_fetch(struct silent_brokers *s, struct request *r);
/* Call it when a replica's role or leader changes, before that is announced. */
void silent_brokers_on_leadership(struct silent_brokers *s, const struct partition *p);

#endif
