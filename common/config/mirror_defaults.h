/* The defaults of topics in a broker's settings. A mirror gives each copy the defaults of its source, but a
 * topic that is created after a switch gets those of its own cluster. The controllers and the command line
 * compare them with this pure function. */
#ifndef FLOTILLA_CONFIG_MIRROR_DEFAULTS_H
#define FLOTILLA_CONFIG_MIRROR_DEFAULTS_H

#include "common/config/mirror_settings.h"

/* Whether the option has a default that takes effect here, and that a mirror would copy. */
bool mirror_default_is_compared(const struct topic_option *option);
/* Finds that default among a broker's settings, in the form in which it is stored. Returns the setting
 * that it comes from, or NULL if there is no valid one. */
const struct source_setting *mirror_default_find(const struct topic_option *option,
                                                 const struct source_setting *broker, size_t n,
                                                 struct topic_value *out);

#endif
