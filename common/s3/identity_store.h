/* An object store that adds the credentials of a cloud identity to each attempt, and passes it on to
 * another store. Without credentials, attempts fail with the identity service's message.
 *
 * Owned by the program's main function, and used only on the event loop. */
#ifndef FLOTILLA_S3_IDENTITY_STORE_H
#define FLOTILLA_S3_IDENTITY_STORE_H

#include "common/cloud/credential_cache.h"
#include "common/remote/object_store.h"

/* `inner` and `cache` outlive the store. */
struct object_store *identity_store_new(struct env *env, struct object_store *inner,
                                        struct credential_cache *cache);
/* No attempt may be running. Accepts NULL. */
void identity_store_free(struct object_store *store);

#endif
