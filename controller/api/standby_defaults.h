/* A topic that is created on a standby, under a name that its mirror selects, belongs to the primary's
 * applications. It therefore inherits those defaults of the primary that keep records for longer, as
 * the copies do. */
#ifndef FLOTILLA_CONTROLLER_API_STANDBY_DEFAULTS_H
#define FLOTILLA_CONTROLLER_API_STANDBY_DEFAULTS_H

#include "controller/api/topic_settings.h"

/* Applies them to the settings of a new topic, and returns the rows to store with it in `out`. */
struct admin_outcome standby_defaults_inherit(struct topic_settings *s, struct slice name,
                                              struct config_entry_array *out);

#endif
