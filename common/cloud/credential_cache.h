/* Holds the credential of one identity, and renews it in the background from its first use on.
 *
 * Owned by its creator and used only on the event loop. */
#ifndef FLOTILLA_CLOUD_CREDENTIAL_CACHE_H
#define FLOTILLA_CLOUD_CREDENTIAL_CACHE_H

#include "common/cloud/http_client.h"
#include "common/cloud/identity.h"

struct credential_cache;

/* `http` outlives the cache. */
struct credential_cache *credential_cache_new(struct http_client *http,
                                              struct cloud_identity *take_identity);
/* No waiter may be left. Accepts NULL. */
void credential_cache_free(struct credential_cache *c);
/* For --check-config: reads the identity's file, which blocks, but sends nothing. */
enum status credential_cache_check(struct credential_cache *c, struct err *err);

/* NULL unless there is a credential that will outlast a request. Valid until the caller returns to
 * the loop. */
const struct cloud_credential *credential_cache_get(const struct credential_cache *c);

struct credential_failure {
    struct err err;   /* in the service's own words, without secrets */
    bool is_rejected; /* a retry is unlikely to help */
    uint64_t since_ms;
};

/* NULL unless the latest renewal has failed. The earlier credential may still be valid. */
const struct credential_failure *credential_cache_failure(const struct credential_cache *c);

/* Embedded in its owner. A zeroed one is idle. */
struct credential_waiter {
    void (*cb)(struct credential_waiter *w);
    /* private */
    struct list node;
};

/* Calls back, never from inside, as soon as the cache has a credential or else a failure. It waits for
 * a running renewal, but not for a retry. */
void credential_cache_wait(struct credential_cache *c, struct credential_waiter *w);
/* The same, but it waits for a running renewal even if the current credential is valid. */
void credential_cache_wait_renewed(struct credential_cache *c, struct credential_waiter *w);
bool credential_waiter_is_waiting(const struct credential_waiter *w);
/* Accepts an idle waiter. */
void credential_waiter_cancel(struct credential_waiter *w);

/* Starts a renewal now, unless one is running. */
void credential_cache_renew(struct credential_cache *c);
/* A server has refused the credential of that generation, which may have been revoked. It is renewed
 * early. Returns whether a newer one has arrived or is expected, so that a retry may succeed. */
bool credential_cache_note_refusal(struct credential_cache *c, uint64_t generation);

#endif
