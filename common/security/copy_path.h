/* Copy paths: the settings that make a broker copy records from one topic to another.
 *
 * The principal that chose such a setting is the path's owner. The broker copies on the owner's
 * behalf, so the owner needs Read on the source and Write on the destination for as long as the
 * copying lasts. From feature level 3 the controller stores the owner as a hidden entry among the
 * settings of the topic or group. A path without an owner is not checked.
 *
 * No stored membership allows anything. A caller whose permissions come from one of its groups makes
 * that group the owner. The caller's other principals that a Deny names are stored with the owner,
 * and only their Denies apply. A stale membership can thus stop a path, but never open one.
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
    COPY_OWNER_TEXT_SIZE = 1024,
    COPY_OWNER_RESTRICTIONS_MAX = 16,
    COPY_OWNER_RESTRICTIONS_BYTES_MAX = 700,
};

struct copy_owner {
    struct principal principal;
    struct env_ip ip; /* from which it chose the setting, for ACLs that name a host */
    /* The principals whose Denies also apply, each after a tab. No principal contains one, so a
     * release that knows no restrictions cannot parse such an owner. */
    char restrictions[COPY_OWNER_RESTRICTIONS_BYTES_MAX + 1];
    bool is_incomplete; /* a restriction did not fit; the text of such an owner cannot be parsed */
};

/* The value of the owner entry: "10.0.0.7 User:alice", followed by the restrictions. */
const char *copy_owner_text(const struct copy_owner *owner, char out[COPY_OWNER_TEXT_SIZE]);
/* Returns false, and leaves an anonymous owner, for any other text. */
bool copy_owner_parse(struct slice text, struct copy_owner *out);
/* Takes the first principal off the rest of an owner's restrictions. Returns false at their end. */
bool copy_owner_next_restriction(struct slice *rest, struct principal *out);
/* Whether a Deny for one of the owner's restrictions matches the action. *denied is that principal. */
bool copy_owner_is_restricted(const struct authorizer *a, const struct copy_owner *owner,
                              const struct authorizer_action *action, struct principal *denied);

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
 * Returns false if there is none while ACLs are enforced, or if the restrictions exceed their limits.
 * A caller without groups is always the owner, and has no restrictions. */
bool copy_owner_choose(const struct authorizer *a, const struct authorizer_client *caller,
                       const struct copy_needs *needs, struct copy_owner *out,
                       struct copy_refusal *why);

#endif
