/* Lists the topics that have had no write for longer than their silence limit. The leader of each
 * partition reports its own silence. Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_SILENT_TOPICS_H
#define FLOTILLA_CONTROLLER_API_SILENT_TOPICS_H

#include "common/health/problems.h"
#include "controller/plan/seen.h"
#include "controller/reconcile/sessions.h"
#include "controller/state/store.h"

void silent_topics_add_findings(struct store *store, const struct wanted *w,
                                const struct sessions *sessions, int64_t wall_ms,
                                struct problems *ps);

#endif
