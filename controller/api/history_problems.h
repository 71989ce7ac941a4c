/* Records in the history when the problems and findings of the status begin and end, and
 * tells the alerter which are due.
 *
 * Owned by the history collector for one term as the leader, and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_HISTORY_PROBLEMS_H
#define FLOTILLA_CONTROLLER_API_HISTORY_PROBLEMS_H

#include "controller/context/context.h"
#include "proto/gen/problem_common.h"

enum { HISTORY_OPEN_PROBLEMS_MAX = 2000 }; /* further ones are recorded when others have ended */

struct history_problems *history_problems_new(struct controller *c);
void history_problems_free(struct history_problems *all);
/* Sets since_ms and due_urgency. `kind` is "problem" or "finding". `all` may be NULL. */
void history_problems_date(const struct history_problems *all, const char *kind,
                           struct problem_array *list);

#endif
