/* fence -- what this broker has obeyed: the place (metadata term, applied index) of the newest
 * command, and the replicas that it was told to erase. Durable in <data>/fence, and in its twin, before a
 * command is obeyed, so that a late command of a deposed controller is refused also after a restart, and an
 * erased replica never comes back under its id.
 *
 * life    fence_open (blocking, at start) -> fence_pass_start ... -> fence_close -> fence_free
 * order   newest seen >= durable, always; a pass is called back when its place and its tombstone are
 *         durable; passes that wait together cost one sync
 * pace    the file is rewritten as a whole, so after writing a large one, deletions gather for a moment
 * bound   tombstones of folders that are gone are kept up to FENCE_ERASED_KEPT, oldest first out:
 *         any Start of theirs is older than the command that erased them, so the place refuses it
 * owner   struct agent; loop thread; writes in jobs, one at a time */
#ifndef FLOTILLA_BROKER_AGENT_FENCE_H
#define FLOTILLA_BROKER_AGENT_FENCE_H

#include "common/base/err.h"
#include "common/base/uuid.h"
#include "common/env/env.h"
#include "proto/gen/control_common.h"

enum { FENCE_ERASED_KEPT = 4096 };

struct fence_post;

struct fence_tombstone {
    uint64_t raft_group, replica_id;
    struct uuid topic_id;
    int32_t partition;
    bool is_erased; /* its folder is gone */
};

/* A missing file is a new broker's. CORRUPT, UNSUPPORTED_VERSION, IO: err names the file, and its twin is no
 * better; a broker that forgot what it obeyed must not start. */
enum status fence_open(struct env *env, const char *data_folder, struct fence_post **out,
                       struct err *err);

/* OK, CONFLICT (another cluster's command), FENCED (older than the newest seen): err has the text. */
enum status fence_check(const struct fence_post *f, struct uuid cluster_id,
                        const struct fence *place, struct err *err);

/* A controller leads in this term: it has the word from now on, though it has commanded nothing yet. Not
 * durable: after a restart it is heard again. */
void fence_heard(struct fence_post *f, uint32_t term);

/* The newest place that was seen, without its cluster id. */
struct fence fence_newest(const struct fence_post *f);

struct fence_pass {
    uint32_t term;
    uint64_t applied_index;
    bool is_tombstone;
    bool frees_room; /* a step of a deletion: on a full disk it is worth the reserve (P9) */
    bool can_wait;   /* no client waits for it; implied by frees_room */
    struct fence_tombstone tombstone;
    /* Exactly once, never from inside fence_pass_start. OK: durable, obey. DISK_FULL: do not. */
    void (*cb)(struct fence_pass *p, enum status result);
    /* private */
    struct list node;
    uint64_t write; /* number of the write that makes it durable */
};
/* Its place was checked in this turn. */
void fence_pass_start(struct fence_post *f, struct fence_pass *p);

bool fence_is_tombstoned(const struct fence_post *f, uint64_t raft_group, uint64_t replica_id);
/* The folder is gone. */
void fence_erased(struct fence_post *f, uint64_t raft_group, uint64_t replica_id);

void fence_close(struct fence_post *f, void (*on_closed)(void *arg), void *arg);
void fence_free(struct fence_post *f);

#endif
