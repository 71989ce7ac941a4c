/* What a SASL login with a token needs besides its mechanism, user and password. This is plain data,
 * and its slices are borrowed. */
#ifndef FLOTILLA_CLOUD_TOKEN_SETTINGS_H
#define FLOTILLA_CLOUD_TOKEN_SETTINGS_H

#include "common/base/slice.h"

#define MECHANISM_OAUTH "OAUTHBEARER"
#define MECHANISM_MSK_IAM "AWS_MSK_IAM"

struct token_settings {
    /* OAUTHBEARER, whose user and password are the client id and the client secret. */
    struct slice url, scope, audience;
    struct slice ca;         /* PEM, to verify `url`; empty means the system's CAs */
    struct slice extensions; /* KIP-342: "name=value,name=value" */
    /* AWS_MSK_IAM */
    struct slice region;
};

static inline bool mechanism_uses_token(struct slice mechanism)
{
    return slice_equal_text(mechanism, MECHANISM_OAUTH) ||
           slice_equal_text(mechanism, MECHANISM_MSK_IAM);
}

#endif
