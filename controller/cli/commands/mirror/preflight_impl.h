/* What the files of the preflight checks share. Each check adds findings, and changes nothing. */
#ifndef FLOTILLA_CLI_MIRROR_PREFLIGHT_IMPL_H
#define FLOTILLA_CLI_MIRROR_PREFLIGHT_IMPL_H

#include "common/security/mirror_access.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/preflight.h"

struct inspection {
    struct cli *cli;
    struct remote *source, *local;
    const struct alter_mirror_request *creation;
    const struct describe_mirrors_mirror *resumed;
    const struct verify_opts *verify;
    bool is_dry_run;
    struct preflight *out;
    struct findings *findings;
    struct arena arena;
    struct cluster_status_response status; /* of this cluster; empty if it is denied */
    struct topic_settings *topics;         /* that are copied */
    size_t topics_n;
    int64_t largest_partition_bytes;
    struct stored_acl_array acls; /* that are copied */
    json_t *acl_users;            /* the names in the copied ACLs' User: principals, as keys */
};

static inline const char *text_of(struct inspection *x, struct slice text)
{
    return arena_text(&x->arena, text);
}

static inline bool preflight_copies_schemas(const struct inspection *x)
{
    return x->creation->registry != NULL || (x->resumed != NULL && x->resumed->registry_url.n > 0);
}

/* Whether an earlier run has created the topic here. */
bool preflight_is_resumed(const struct inspection *x, struct slice topic);

/* These need `topics`. */
void preflight_check_disks(struct inspection *x);
void preflight_check_formats(struct inspection *x);
void preflight_check_tombstones(struct inspection *x); /* after the disks */
void preflight_check_expiry(struct inspection *x);
void preflight_check_target(struct inspection *x);
void preflight_check_groups(struct inspection *x);
void preflight_check_transactions(struct inspection *x);
void preflight_check_broker_settings(struct inspection *x);
void preflight_check_access(struct inspection *x);
/* Follows preflight_check_access. */
void preflight_check_subject_access(struct inspection *x, const struct string_array *subjects);

#endif
