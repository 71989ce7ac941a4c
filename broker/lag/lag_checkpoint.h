/* Encodes what the next coordinator needs to continue a survey's verdicts. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_LAG_LAG_CHECKPOINT_H
#define FLOTILLA_BROKER_LAG_LAG_CHECKPOINT_H

#include "broker/lag/lag_survey.h"

enum { LAG_CHECKPOINT_BYTES_MAX = 120 << 10 }; /* groups with findings come first */

/* The result is in the arena. It is empty if all groups commit regularly. */
struct slice lag_checkpoint_encode(const struct lag_survey *s, struct arena *a);
/* Reads the next group into `g`, whose times are set. It can then serve as a previous observation.
 * The arena must have no limit, and the texts point into the reader's bytes. */
bool lag_checkpoint_read(struct reader *r, struct arena *a, struct lag_group *g);

#endif
