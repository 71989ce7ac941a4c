/* Ends a password for both SCRAM mechanisms, although Kafka's tools change only one per request.
 *
 * The server sees only salted passwords, so it must assume that a user's two credentials hold the same
 * one. Replacing or deleting a working credential therefore disables the other, its partner. Setting
 * the disabled one within ten minutes completes that rotation, and both work. A later setting begins
 * the next rotation. These changes end no password, and so disable nothing:
 *
 * - adding a mechanism, or repeating a request;
 * - deleting a disabled credential;
 * - deleting the older credential if the other was added more than ten minutes later, or before
 *   feature level 8. That ends a migration.
 *
 * A disabled credential keeps its row, with keys of zeros. The user and its access keys thus remain
 * until every mechanism is deleted by name, and tools see no drift that they would repair in turns.
 *
 * The decision is part of applying the command, because Terraform sends its requests concurrently. */
#ifndef FLOTILLA_CONTROLLER_STATE_PARTNER_CREDENTIALS_H
#define FLOTILLA_CONTROLLER_STATE_PARTNER_CREDENTIALS_H

#include "controller/state/applying.h"

/* From feature level 8. The command's own rows are written afterwards, and so are never disabled. */
void partner_credentials_disable(struct applying *a,
                                 const struct metadata_command_alter_credentials *x);

#endif
