/* Records in the history when the problems and findings of the status begin and end, and
 * tells the alerter which are due.
 *
 * Owned by the history collector for one term as the leader, and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_HISTORY_PROBLEMS_H
#define FLOTILLA_CONTROLLER_API_HISTORY_PROBLEMS_H

#include "common/health/problems.h"
#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

enum { HISTORY_OPEN_PROBLEMS_MAX = 2000 }; /* further ones are recorded when others have ended */

struct history_problems *history_problems_new(struct controller *c);
void history_problems_free(struct history_problems *all);

/* In the following, `all` may be NULL, and `kind` is "problem" or "finding". */

/* Of this object, or of any if it is NULL. */
bool history_problems_is_open(const struct history_problems *all, enum problem_code code,
                              const char *object);
/* Adds the open problems that `listed`, from the first page `s`, lacks only for lack of a report.
 * Returns false if the arena is full. */
bool history_problems_carry(struct history_problems *all, const struct cluster_status_response *s,
                            const char *kind, const struct problem_array *listed,
                            struct problems *carried);
/* Sets since_ms and due_urgency. */
void history_problems_date(const struct history_problems *all, const char *kind,
                           struct problem_array *list);

#endif
