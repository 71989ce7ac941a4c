/* Finds imported users whose password has changed at the source, or whom the source has deleted.
 *
 * Every change of a password draws a new salt, and an import keeps the salt. Kafka tells a user's salt
 * only in the first response of a SCRAM login. That login is abandoned before any proof is sent. */
#ifndef FLOTILLA_CLI_MIRROR_PASSWORDS_H
#define FLOTILLA_CLI_MIRROR_PASSWORDS_H

#include "controller/cli/commands/mirror/findings.h"
#include "controller/cli/commands/mirror/remote.h"

/* `there` and `here` come from inventory_users. A changed password gets a finding of that `kind`, and
 * one that cannot be compared gets a warning. */
void passwords_compare(struct remote *source, const json_t *there, json_t *here,
                       enum finding_kind kind, struct findings *out);

#endif
