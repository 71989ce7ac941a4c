/* Tells a variable that was meant to set an option from one that a process merely inherits. The first
 * stops the start, as an unknown key in a file does. It is not applied instead, because an upgrade
 * would then change a value that has never been in force. Pure. */
#ifndef FLOTILLA_CONFIG_MISSPELLED_VARIABLE_H
#define FLOTILLA_CONFIG_MISSPELLED_VARIABLE_H

#include "common/base/slice.h"
#include "common/config/config.h"

enum { VARIABLE_KEY_SIZE = 128 };

/* Returns the part after "FLOTILLA_", which may be in any case; or a null slice. */
struct slice variable_without_prefix(struct slice variable);
/* "KAFKA_CFG_LOG_DIRS" -> "LOG_DIRS". The words are CFG, BROKER, CONTROLLER and KAFKA. */
struct slice variable_without_extra_words(struct slice name);
/* "LOG__RETENTION_MS" -> "log.retention.ms": the words in lower case, with one dot between two. */
void variable_words(struct slice name, char out[VARIABLE_KEY_SIZE]);
/* `name` lacks the prefix. `meant` gets the option's key, or "" if no single option fits. */
bool variable_means_option(enum config_program program, struct slice name,
                           char meant[VARIABLE_KEY_SIZE]);

#endif
