/* Turns an audited change into an event of the history. It has no effects. */
#ifndef FLOTILLA_HISTORY_HISTORY_CHANGE_H
#define FLOTILLA_HISTORY_HISTORY_CHANGE_H

#include "common/security/audit.h"
#include "proto/gen/history_common.h"

/* Sets the class and the event, which borrows from `change` and from an arena without a limit. A change
 * has one event for each of its settings, or else at most one. Returns false if `index` is beyond them. */
bool history_change_describe(const struct audit_event *change, uint32_t index, struct arena *arena,
                             struct history_entry *out);

#endif
