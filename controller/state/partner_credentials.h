/* Ends a password for both SCRAM mechanisms, although Kafka's tools change only one per request.
 *
 * The server sees only salted passwords, so it cannot tell whether a user's two credentials hold the
 * same one. Two rules decide when a change of one deletes the other, its partner:
 *
 * - Replacing a credential does. A tool that rotates both then adds the partner again, in any order
 *   and after any time, because adding a credential deletes nothing. Nor does repeating a request.
 * - Deleting a credential does if one request had set both. Otherwise the user has added each by name,
 *   as in a migration between the mechanisms, and deletes each by name.
 *
 * A stored credential therefore always works, and DescribeUserScramCredentials shows a tool what it
 * has to repair. The rules are part of applying the command, because Terraform sends its requests
 * concurrently. */
#ifndef FLOTILLA_CONTROLLER_STATE_PARTNER_CREDENTIALS_H
#define FLOTILLA_CONTROLLER_STATE_PARTNER_CREDENTIALS_H

#include "controller/state/applying.h"

/* From feature level 8. The command's own rows are written afterwards. */
void partner_credentials_delete(struct applying *a,
                                const struct metadata_command_alter_credentials *x);

#endif
