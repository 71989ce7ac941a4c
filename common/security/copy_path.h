/* Copy paths: the settings that make a broker copy records from one topic to another.
 *
 * The principal that chose such a setting is the path's owner. The broker copies on the owner's
 * behalf, so the owner needs Read on the source and Write on the destination for as long as the
 * copying lasts. From feature level 3 the controller stores the owner as a hidden entry among the
 * settings of the topic or group. A path without an owner is not checked.
 *
 * Memberships of groups are not stored. A caller whose permissions come from one of its groups makes
 * that group the owner.
 *
 * Everything here is pure. */
#ifndef FLOTILLA_SECURITY_COPY_PATH_H
#define FLOTILLA_SECURITY_COPY_PATH_H

#include "common/security/authorizer.h"

enum copy_path_kind {
    COPY_PATH_DELIVERY,       /* from a staging topic to its target */
    COPY_PATH_CHECK_REQUESTS, /* from a staging topic to its check topic */
    COPY_PATH_DEAD_LETTERS,   /* from every topic that a share group reads */
    COPY_PATH_KINDS
};

struct copy_path_type {
    const char *name;
    enum acl_resource_type resource_type; /* of what has the settings: a topic or a group */
    const char *setting;                  /* names the destination */
    const char *owner_entry;              /* is no setting, so clients cannot change it */
    const char *contents_setting;         /* if it is true, more is copied; may be NULL */
};
const struct copy_path_type *copy_path_type(enum copy_path_kind kind);

struct copy_owner {
    struct principal principal;
    struct env_ip ip; /* from which it chose the setting, for ACLs that name a host */
};

/* The value of the owner entry: "10.0.0.7 User:alice". */
enum { COPY_OWNER_TEXT_SIZE = IP_TEXT_SIZE + PRINCIPAL_TEXT_SIZE };
const char *copy_owner_text(const struct copy_owner *owner, char out[COPY_OWNER_TEXT_SIZE]);
/* Returns false, and leaves an anonymous owner, for any other text. */
bool copy_owner_parse(struct slice text, struct copy_owner *out);

/* What the owner of a path must be allowed, and then what it may turn out to need. */
struct copy_needs {
    struct authorizer_action at[4];
    size_t n, required_n;
};
/* For a caller that has passed the checks with all its groups. Among its user and then each of its groups,
 * the first that meets all required needs and the most others becomes the owner. Returns false if none
 * does, unless ACLs are not enforced. A caller without groups is always the owner. */
bool copy_owner_choose(const struct authorizer *a, const struct authorizer_client *caller,
                       const struct copy_needs *needs, struct copy_owner *out);
#define COPY_OWNER_REFUSAL                                                                         \
    "Brokers copy on behalf of one owner, but neither the user nor any single one of its groups "  \
    "may both read the source and write to the destination."

#endif
