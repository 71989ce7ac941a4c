/* The part of the command alter_credentials that changes access keys. Private to controller/state. */
#ifndef FLOTILLA_CONTROLLER_STATE_APPLY_ACCESS_KEYS_H
#define FLOTILLA_CONTROLLER_STATE_APPLY_ACCESS_KEYS_H

#include "controller/state/applying.h"

/* Runs after the credentials have changed, and also deletes the keys of the users that have none
 * left. Returns the number of changed rows. */
int apply_access_keys(struct applying *a, const struct metadata_command_alter_credentials *x);

#endif
