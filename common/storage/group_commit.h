/* The group commit writes and syncs the segments of a shard's logs. Small writes share rounds, of
 * which one runs at a time. A large append has a job of its own, beside the rounds.
 *
 * A write counts as durable only after a sync that began after it. If a write finds the disk full,
 * only its member gets DISK_FULL. Any other failed write, and any failed fdatasync, stops the
 * process (P8).
 *
 * One per shard, owned by struct host and used only on the event loop. */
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
    /* The size of its append if the journal declines that for lack of bandwidth. Otherwise 0. */
    uint64_t medium_bytes;
    bool is_flush; /* Its entries are durable in the journal already. */
    /* private */
    bool was_cold; /* when the round began */
    bool is_large; /* which queue `node` is in */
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
/* A member in the running round is put in the next. Call it again when `medium_bytes` has grown. */
void group_commit_add(struct group_commit *gc, struct commit_member *m);
/* Queues the member for a job of its own instead. It must have no write in progress. */
void group_commit_add_large(struct group_commit *gc, struct commit_member *m);
/* Takes it out of the gathering round; a running round still calls done. */
void group_commit_remove(struct commit_member *m);
void group_commit_stats(const struct group_commit *gc, struct group_commit_stats *out);
/* How long the oldest round or large append has been running; 0: none is. */
uint64_t group_commit_age_us(const struct group_commit *gc);

/* For bytes of little hurry (index records) that ride on somebody else's syncfs: take a stamp when
 * they are written; they are durable once the stamp is covered, that is when a syncfs that began
 * after it went well and none has failed since. False for ever in mode `file`: sync them yourself. */
uint64_t group_commit_stamp(const struct group_commit *gc);
bool group_commit_covers(const struct group_commit *gc, uint64_t stamp);

#endif
