/* A cloud identity: the one place from which a credential comes. There is no chain of fallbacks,
 * because that could silently pick a wider role. */
#ifndef FLOTILLA_CLOUD_IDENTITY_H
#define FLOTILLA_CLOUD_IDENTITY_H

#include "common/base/arena.h"
#include "common/cloud/aws_credentials.h"
#include "common/config/identity.h"
#include "common/env/env.h"

enum { LIMIT_IDENTITY_TOKEN_BYTES = 32 << 10 };

enum cloud_identity_kind {
    CLOUD_WEB_IDENTITY, /* STS AssumeRoleWithWebIdentity */
    CLOUD_CONTAINER,    /* ECS task roles and EKS Pod Identity */
    CLOUD_INSTANCE,     /* IMDSv2 */
    CLOUD_KEYS,         /* the secret has the format of a credentials file */
    CLOUD_OAUTH,        /* the client credentials grant */
};

/* A text that does not apply is empty. */
struct cloud_identity {
    enum cloud_identity_kind kind;
    const char *url, *cas, *proxy;
    const char *secret;
    const char *secret_file; /* replaces `secret`, and is read for each renewal */
    const char *profile;     /* of a credentials file */
    const char *role_arn, *session_name;
    const char *client_id, *scope, *audience;
    struct arena arena; /* holds the texts */
};

struct cloud_credential {
    union {
        struct aws_credentials aws;
        char access_token[LIMIT_IDENTITY_TOKEN_BYTES + 1]; /* CLOUD_OAUTH */
    };
    int64_t lifetime_ms; /* from its arrival; above 0 */
    uint64_t generation; /* its cache counts its credentials from 1 */
};

struct cloud_identity *cloud_identity_new(enum cloud_identity_kind kind);
void cloud_identity_free(struct cloud_identity *identity);
/* A copy that lives as long as the identity. A null slice becomes an empty text. */
const char *cloud_identity_keep(struct cloud_identity *identity, struct slice text);
const char *cloud_identity_kind_name(enum cloud_identity_kind kind);

struct aws_identity_opts {
    const struct config_identity *config; /* names a source */
    const char *section;                  /* of those options; NULL if only variables can be set */
    char *const *environment;             /* fills in what `config` leaves empty; may be NULL */
    const char *region;                   /* of STS; NULL means $AWS_REGION */
    const char *proxy;
    bool is_outside_amazon; /* Amazon's STS is then no default, and the role is optional */
    bool allows_cleartext;
};

/* Pure, so the caller sets `cas`. Returns NULL if the settings are incomplete or unsafe. */
struct cloud_identity *aws_identity_new(const struct aws_identity_opts *opts, struct err *err);
struct cloud_identity *aws_identity_of_file(const char *path);

bool aws_region_is_valid(struct slice region);
bool aws_host_is_amazons(const char *host);

#endif
