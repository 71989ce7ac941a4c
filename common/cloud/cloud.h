/* What a process offers to logins with a token, which find it in env->cloud.
 *
 * Owned by the program's main function, and used only on the event loop. */
#ifndef FLOTILLA_CLOUD_CLOUD_H
#define FLOTILLA_CLOUD_CLOUD_H

#include "common/cloud/credential_cache.h"

struct cloud {
    struct http_client http;
    const char *proxy;            /* for token endpoints; may be NULL */
    struct credential_cache *msk; /* the process's own AWS identity for MSK; may be NULL */
    const char *msk_hosts;        /* as in mirror.iam_hosts; NULL allows every host */
};

#endif
