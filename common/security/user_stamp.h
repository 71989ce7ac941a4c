/* A stamp shows that a user's password or access keys have changed, and reveals nothing about them.
 * The stamp of a password is keyed with the cluster's secret, so those of two clusters always differ.
 *
 * Everything here is pure. */
#ifndef FLOTILLA_SECURITY_USER_STAMP_H
#define FLOTILLA_SECURITY_USER_STAMP_H

#include "common/security/access.h"
#include "proto/gen/access_tables.h"
#include "proto/gen/mirror_tables.h"

/* No password has one of these stamps. */
enum {
    USER_STAMP_ABSENT,   /* there is no such user */
    USER_STAMP_UNKNOWN,  /* the source has the user, but tells no stamp */
    USER_STAMP_OUTDATED, /* the source had changed the password before the mirror first saw it */
};

/* The rows behind the stamp of a password, ordered by mechanism. Valid as those of access_rows. */
struct stored_credential_array user_credentials_of(const struct access *access, struct slice user);
/* Sets `local` and `local_keys`. */
struct mirror_user_stamps user_stamps_of(const struct access *access, struct slice user);
/* What the mirror has stored of the user; all zeros if it does not know the name. */
struct mirror_user_stamps user_stamps_stored(const struct stored_mirror *m, struct slice user);
bool user_stamps_have_key(const struct stored_mirror *m, struct slice key_id);

#endif
