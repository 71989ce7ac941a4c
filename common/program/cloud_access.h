/* Gives a node's env its object store and its cloud identities, as the configuration names them.
 *
 * Owned by the program's main function, and used only on the event loop. */
#ifndef FLOTILLA_PROGRAM_CLOUD_ACCESS_H
#define FLOTILLA_PROGRAM_CLOUD_ACCESS_H

#include "common/cloud/cloud.h"
#include "common/config/config.h"

struct cloud_access {
    struct env *env;
    const struct config *config;
    char *const *environment;
    /* private; zeroed at first */
    struct cloud cloud;
    struct credential_cache *bucket_credentials;
    struct object_store *s3, *identity_store;
};

/* These send nothing, so a failing identity service does not keep a node from starting. */
enum status cloud_access_open(struct cloud_access *a, struct err *err);
enum status cloud_access_open_bucket(struct cloud_access *a, struct err *err);
/* Also after a failure. */
void cloud_access_close(struct cloud_access *a);

/* For --check-config: opens, reads the files with keys and tokens, and closes. */
enum status cloud_access_check(struct cloud_access *a, struct err *err);

#endif
