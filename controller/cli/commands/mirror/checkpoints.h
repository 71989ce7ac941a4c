/* How far earlier verifications of a mirror have found each partition equal.
 *
 * The checkpoints are a cache, with one file for each mirror in $XDG_CACHE_HOME/flotilla/verified. If it
 * is missing or unreadable, everything is compared. A checkpoint belongs to the ids of both clusters and
 * both topics, and to the mirror's creation, never to a name. */
#ifndef FLOTILLA_CLI_MIRROR_CHECKPOINTS_H
#define FLOTILLA_CLI_MIRROR_CHECKPOINTS_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/mirror/comparison.h"
#include "proto/gen/describe_mirrors.h"

enum checkpoint_use {
    CHECKPOINTS_OF_UNFINISHED, /* only if the last run was interrupted, or could not read everything */
    CHECKPOINTS_ALL,
    CHECKPOINTS_NONE,
};

struct checkpoint_key {
    struct uuid topic_ids[SIDES];
    int32_t partition;
};

struct checkpoint {
    struct resume_point resume;
    int64_t end_offset; /* of the source, if the comparison reached it; otherwise -1 */
    int64_t time_ms;    /* by the wall clock; no tombstone that was not compared is older */
};

struct checkpoints {
    struct cli *cli;
    bool is_finished;
    /* private */
    char *path; /* NULL if they cannot be saved */
    json_t *partitions;
    bool has_changed, was_finished;
};

void checkpoints_open(struct checkpoints *c, struct cli *cli, struct slice cluster_id,
                      const struct describe_mirrors_mirror *mirror, enum checkpoint_use use);
bool checkpoints_get(const struct checkpoints *c, struct checkpoint_key key,
                     struct checkpoint *out);
void checkpoints_put(struct checkpoints *c, struct checkpoint_key key, struct checkpoint value);
void checkpoints_forget(struct checkpoints *c, struct checkpoint_key key);
/* A failure gives one warning. */
void checkpoints_save(struct checkpoints *c);
void checkpoints_close(struct checkpoints *c);

#endif
