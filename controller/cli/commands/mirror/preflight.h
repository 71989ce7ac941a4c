/* Finds out, without changing either cluster, what a migration would copy and what it would not. */
#ifndef FLOTILLA_CLI_MIRROR_PREFLIGHT_H
#define FLOTILLA_CLI_MIRROR_PREFLIGHT_H

#include "controller/cli/commands/mirror/findings.h"
#include "controller/cli/commands/mirror/remote.h"
#include "controller/cli/commands/mirror/verify.h"
#include "proto/gen/alter_mirror.h"
#include "proto/gen/describe_mirrors.h"

enum disk_verdict { DISKS_UNKNOWN, DISKS_LARGE_ENOUGH, DISKS_TOO_SMALL };

/* Sizes are -1 if they are unknown. */
struct preflight {
    struct findings findings;
    int64_t topics, partitions, groups, acls, quotas;
    int64_t schema_versions; /* -1 if no registry is copied */
    int64_t bytes;           /* of one replica of everything */
    int32_t replication;
    int64_t needed_bytes, free_bytes; /* on this cluster's disks */
    enum disk_verdict disks;
    json_t *bytes_per_offset; /* for struct progress */
};

struct preflight_opts {
    struct remote *source, *local;
    const struct alter_mirror_request *creation;
    const struct describe_mirrors_mirror *resumed; /* NULL if the mirror does not exist yet */
    const struct verify_opts *verify;
    bool
        is_dry_run; /* also name what the real run meets later: producers, transactions, blocked topics */
};

void preflight_run(struct cli *cli, const struct preflight_opts *opts, struct preflight *out);
/* Accepts a zeroed struct. */
void preflight_close(struct preflight *p);

json_t *preflight_tree(const struct preflight *p);
char *preflight_text(const struct preflight *p); /* from malloc */

#endif
