/* group_commit -- one sync round for all logs of a shard that have bytes to write.
 *
 *   1 group_commit_add      a log says "I have bytes"; it is put in the gathering round
 *   2 round_start           no round runs: every gathered log's pending pieces are taken
 *   3 round_work (job)      per log: pwritev; then one fdatasync (one file), or one syncfs, or
 *                           fdatasync of each by several jobs; which: see ARCHITECTURE.md
 *   4 round_done (loop)     each log hears the outcome, in the order they were added; 2 again
 *
 * A write that is in a round counts as durable only by a sync that began after it: the round's own.
 * ENOSPC of a write: that log alone hears DISK_FULL, the others go on. Any other failed write, and
 * any failed sync, ends the process (env_fatal). A failed syncfs: fdatasync of each file of the
 * round, once; any error there ends the process.
 * A round far beyond its usual time with syncfs (somebody else's data): mode `file` for a minute.
 * owner   struct host, one per shard; loop thread */
#ifndef FLOTILLA_STORAGE_GROUP_COMMIT_H
#define FLOTILLA_STORAGE_GROUP_COMMIT_H

#include "common/env/env.h"

enum sync_mode { SYNC_AUTO, SYNC_FILE, SYNC_FILESYSTEM };

struct group_commit;

/* A participant: rlog has one, the metadata log too. */
struct commit_member {
    /* Fills what is to be written; called on the loop when a round starts. The pieces and the file
     * stay valid until `done`. Returns the number of pieces, 0 = nothing after all. */
    size_t (*take)(struct commit_member *m, struct env_file **file, uint64_t *position,
                   const struct slice **pieces);
    /* On the loop: OK = written and synced; DISK_FULL = not written, content of that range unknown. */
    void (*done)(struct commit_member *m, enum status result);
    /* Its file lies on another disk than the shard's folder: syncfs there does not reach it. */
    bool is_elsewhere;
    /* Its bytes are unlikely to be read soon, so bulk data bypasses the page cache. */
    bool is_cold;
    /* private */
    bool was_cold; /* when the round began */
    struct list node;
    struct env_file *file;
    uint64_t position;
    const struct slice *pieces;
    size_t count;
    enum status result;
};

struct group_commit_stats {
    uint64_t rounds, syncs, members; /* members / rounds = logs per sync */
    uint64_t last_us;                /* when the latest round began */
    uint64_t duration_last_us, duration_usual_us;
    bool using_syncfs;
};

/* `folder` is where the logs live: its file system decides what AUTO means. */
enum status group_commit_new(struct env *env, const char *folder, enum sync_mode mode,
                             struct group_commit **out);
void group_commit_free(struct group_commit *gc);
/* Whether its syncfs covers this disk (env_disk.id). Any thread. */
bool group_commit_reaches(const struct group_commit *gc, uint64_t disk_id);
/* Idempotent while waiting; a member in the running round is put in the next. */
void group_commit_add(struct group_commit *gc, struct commit_member *m);
/* Takes it out of the gathering round; a running round still calls done. */
void group_commit_remove(struct commit_member *m);
void group_commit_stats(const struct group_commit *gc, struct group_commit_stats *out);
/* How long the present round has been running; 0: none is. */
uint64_t group_commit_age_us(const struct group_commit *gc);

/* For bytes of little hurry (index records) that ride on somebody else's syncfs: take a stamp when
 * they are written; they are durable once the stamp is covered, that is when a syncfs that began
 * after it went well and none has failed since. False for ever in mode `file`: sync them yourself. */
uint64_t group_commit_stamp(const struct group_commit *gc);
bool group_commit_covers(const struct group_commit *gc, uint64_t stamp);

#endif
