/* Comparisons of schema registries that a dry run or `mirror verify` has requested. Each reads the
 * source again, and changes nothing. That can take minutes, so the client repeats its request, with
 * the same check_id, until the result is there. A new leader starts again. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_SCHEMA_CHECKS_H
#define FLOTILLA_CONTROLLER_MIRROR_SCHEMA_CHECKS_H

#include "controller/mirror/mirroring.h"

/* That run at once. Further ones wait. */
enum { SCHEMA_CHECKS_MAX = 2 };

/* *out is NULL while there is no result. Encode it before returning to the loop. */
enum status schema_checks_poll(struct mirroring *m, const struct alter_mirror_request *q,
                               struct arena *a, struct schema_comparison **out, struct err *err);
/* Cancels and frees them all. */
void schema_checks_clear(struct mirroring *m);

#endif
