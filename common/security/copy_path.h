/* Copy paths: the settings that make a broker copy records from one topic to another.
 *
 * The principal that chose such a setting is the path's owner. The broker copies on the owner's
 * behalf, so the owner needs Read on the source and Write on the destination for as long as the
 * copying lasts. From feature level 3 the controller stores the owner as a hidden entry among the
 * settings of the topic or group. A path without an owner is not checked.
 *
 * No stored membership allows anything. A caller whose permissions come from one of its groups makes
 * that group the owner. The caller's user and all its groups are stored with the owner as restrictions,
 * so that a later Deny binds too. A stale membership can thus stop a path, but never open one.
 *
 * The restrictions keep the caller from reading or writing through the path. A group's path therefore outlasts
 * a caller who has left: one who is locked out, or denied both of its ends.
 *
 * If they do not fit, those that a Deny binds already are stored, and the other groups are unknown, as those
 * of a token without the claim are. So are the groups behind a group that 0.7.0 made an owner. Such an owner is
 * not among its own restrictions.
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

enum {
    COPY_OWNER_RESTRICTIONS_BYTES_MAX = 16 << 10,
    COPY_OWNER_TEXT_SIZE = IP_TEXT_SIZE + PRINCIPAL_TEXT_SIZE + COPY_OWNER_RESTRICTIONS_BYTES_MAX,
};

struct copy_owner {
    struct principal principal;
    struct env_ip ip; /* from which it chose the setting, for ACLs that name a host */
    struct acl_restrictions restrictions; /* borrowed from the text */
    struct principal user;                /* who chose the setting, if known; else `principal` */
};

/* The text is the value of the owner entry: "10.0.0.7 User:alice", followed by the restrictions. Returns
 * false, and leaves an anonymous owner, for any other text. */
bool copy_owner_parse(struct slice text, struct copy_owner *out);

/* The restrictions for one operation of a path: Read on its source, or Write on its destination. There are none
 * if a group owns it, and a Deny for the caller's own name closes the other end. `source` is a topic. */
struct acl_restrictions copy_owner_restrictions(const struct copy_owner *owner,
                                                const struct acl_set *acls,
                                                enum copy_path_kind kind,
                                                enum acl_operation operation, struct slice source,
                                                struct slice destination);

/* What a path does on its owner's behalf. Topics that are not known in advance are is_any_resource. */
struct copy_needs {
    struct authorizer_action at[6];
    size_t required_n; /* the owner must be allowed the first ones */
    size_t n;          /* the rest only makes one candidate better than another */
};
struct copy_dead_letters {
    struct slice group_id, destination;
    bool is_destination_missing; /* a broker may then create it */
};
struct copy_needs copy_needs_of_dead_letters(const struct authorizer *a,
                                             const struct authorizer_client *caller,
                                             const struct copy_dead_letters *path);

struct copy_refusal {
    char text[512];
};
/* For a caller that has passed the checks with all its groups. The candidates are its user and then each
 * of its groups. The first one that meets the required needs, and the most others, becomes the owner.
 * Returns false if there is none while ACLs are enforced, or if the restrictions that a Deny binds do not fit.
 * `out` is the owner's text, which cannot be parsed in that last case. A caller without groups is always
 * the owner, and has no restrictions. */
bool copy_owner_choose(const struct authorizer *a, const struct authorizer_client *caller,
                       const struct copy_needs *needs, int32_t feature_level,
                       char out[COPY_OWNER_TEXT_SIZE], struct copy_refusal *why);

#endif
