/* The identity that ACLs, quotas and the audit log see, and the methods that can establish one.
 *
 * A principal is plain data: copy it freely. A zeroed one is User:ANONYMOUS. */
#ifndef FLOTILLA_SECURITY_PRINCIPAL_H
#define FLOTILLA_SECURITY_PRINCIPAL_H

#include "common/base/process.h"
#include "common/base/slice.h"
#include "common/env/env.h"

enum {
    PRINCIPAL_NAME_MAX = 255,
    PRINCIPAL_TEXT_SIZE = sizeof "Admin:" + PRINCIPAL_NAME_MAX,
    IP_TEXT_SIZE = 46,
};

enum principal_kind {
    PRINCIPAL_ANONYMOUS, /* User:ANONYMOUS, the caller on a listener without authentication */
    PRINCIPAL_USER,      /* User:alice, from SASL or a client certificate */
    PRINCIPAL_ADMIN,     /* Admin:root, only from an administrator's certificate */
    PRINCIPAL_NODE,      /* Node:broker/1, a process of this cluster */
    PRINCIPAL_GROUP,     /* Group:eng, only as the owner of a copy path; it never logs in */
};

struct principal {
    enum principal_kind kind;
    /* private */
    char text[PRINCIPAL_TEXT_SIZE];
    /* The groups of the user's token, as a handle of this process (group_table.h); 0 if it has none.
     * Code that sends the principal to another process must send its groups too. */
    uint64_t groups;
};

/* A name has 1 to PRINCIPAL_NAME_MAX bytes of UTF-8 without control characters. */
bool principal_name_is_valid(struct slice name);
/* ANONYMOUS and *, which ACLs use for other callers. No mechanism may log in a user of that name. */
bool principal_name_is_reserved(struct slice name);
/* Returns false, and leaves `p` anonymous, if the name is invalid. */
bool principal_init(struct principal *p, enum principal_kind kind, struct slice name);
void principal_init_node(struct principal *p, struct process_id node);
/* The reverse of principal_text. Returns false, and leaves `p` anonymous, for a group or any other text. */
bool principal_parse(struct principal *p, struct slice text);
/* Like principal_parse, but also accepts a group. */
bool principal_parse_owner(struct principal *p, struct slice text);
/* "User:alice". Valid as long as `p`. */
const char *principal_text(const struct principal *p);
/* "alice". It is followed by a NUL, and valid as long as `p`. */
struct slice principal_name(const struct principal *p);
/* Whether `text`, from a list such as `super_users`, names `p`; see distinguished_name.h. */
bool principal_matches(const struct principal *p, const char *text);
/* Ignores the groups. */
bool principal_equal(const struct principal *a, const struct principal *b);

enum auth_method {
    AUTH_NONE,
    AUTH_MTLS,
    AUTH_PLAIN,
    AUTH_SCRAM_SHA_256,
    AUTH_SCRAM_SHA_512,
    AUTH_OAUTHBEARER,
    AUTH_ACCESS_KEY, /* a signed HTTP request */
    AUTH_METHODS
};

/* A set of methods is an `unsigned` with these bits. */
#define AUTH_BIT(method) (1U << (method))
#define AUTH_SASL_BITS                                                                             \
    (AUTH_BIT(AUTH_PLAIN) | AUTH_BIT(AUTH_SCRAM_SHA_256) | AUTH_BIT(AUTH_SCRAM_SHA_512) |          \
     AUTH_BIT(AUTH_OAUTHBEARER))

/* "none", "mtls", "access_key", or the name of the SASL mechanism. */
const char *auth_method_name(enum auth_method method);
/* AUTH_NONE if there is no method of that name. */
enum auth_method auth_method_of(struct slice name);

/* "10.0.0.5" or "2001:db8::1". Returns `out`. */
const char *ip_text(const struct env_ip *ip, char out[IP_TEXT_SIZE]);
/* Accepts a numeric IPv4 or IPv6 address. */
bool ip_parse(struct slice text, struct env_ip *out);

#endif
