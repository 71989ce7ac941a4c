/* The defaults of topics that no administrator has set: whether they are tiered (FILE_TIERING_ROW in
 * common/config/file_option.h), and what a mirror knows of its source's defaults. */
#ifndef FLOTILLA_CONTROLLER_STATE_TOPIC_DEFAULTS_H
#define FLOTILLA_CONTROLLER_STATE_TOPIC_DEFAULTS_H

#include "common/base/arena.h"
#include "common/config/file_option.h"
#include "controller/state/store.h"

struct applying;

enum tiering_default { TIERING_DEFAULT_UNDECIDED, TIERING_DEFAULT_OFF, TIERING_DEFAULT_ON };

enum tiering_default tiering_default_of(struct store *s);
/* For a topic without a setting of its own. The cluster's setting overrides the default. */
bool tiering_is_inherited(struct store *s);
/* When the feature level reaches 8, so that the upgrade uploads no further topic. */
void tiering_default_keep(struct applying *a);

/* The source's default, as the mirror's most recently changed copy has inherited it. NULL if no copy
 * has inherited one, or the arena is full. */
const char *query_source_default(struct store *s, struct arena *arena, struct slice mirror,
                                 const struct topic_option *option);

#endif
