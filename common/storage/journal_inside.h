/* The body of struct journal, for the files journal*.c and for tests:
 *   journal          members, backlogs and the turn
 *   journal_write    one frame: taken, written, synced
 *   journal_recycle  which files are needed, and the hard state's record of that
 *   journal_recover  from the files to backlogs, at startup */
#ifndef FLOTILLA_STORAGE_JOURNAL_INSIDE_H
#define FLOTILLA_STORAGE_JOURNAL_INSIDE_H

#include "common/base/hash_table.h"
#include "common/storage/journal.h"
#include "common/storage/journal_format.h"
#include "common/storage/journal_policy.h"

/* The journal's slot in the hard state is this replica of Raft group 0. */
#define JOURNAL_SLOT UINT64_MAX

/* What that slot says. Frames from first_sequence on are live, which means that recovery reads them. */
struct journal_anchor {
    uint32_t salt; /* 0: the journal is empty, whatever its files hold */
    uint64_t first_sequence;
    uint64_t synced_sequence; /* a journal that ends before it has lost frames */
};

static inline struct hard_state_value journal_anchor_value(struct journal_anchor a)
{
    return (struct hard_state_value){ .term = a.salt,
                                      .vote = a.first_sequence,
                                      .durable_end = a.synced_sequence };
}

static inline struct journal_anchor journal_anchor_of(struct hard_state_value v)
{
    return (struct journal_anchor){ .salt = v.term,
                                    .first_sequence = v.vote,
                                    .synced_sequence = v.durable_end };
}

struct journal_key {
    uint64_t raft_group, replica_id;
};

struct journal_backlog {
    struct journal_key key;
    struct buf *records;
    UT_hash_handle hh;
};

/* The steps of journal_recycle.c. */
enum journal_phase {
    JOURNAL_STEADY,
    JOURNAL_DRAINING,
    JOURNAL_CARRYING,
    JOURNAL_ANCHORING,
    JOURNAL_TRIMMING,
};

enum { JOURNAL_NO_FILE = -1 };

/* The file that frames are written to. The running frame's job owns `file` and `allocated_bytes`. */
struct journal_current {
    int number; /* or JOURNAL_NO_FILE */
    struct env_file *file;
    uint64_t allocated_bytes;
    uint64_t position;
    uint64_t first_sequence;
    uint64_t frames_bytes, entries_bytes; /* of its members' frames, without the carried backlog */
    uint64_t logs_n;                      /* how many members have written to it */
    uint64_t serial; /* rises with each change of files, and is above 0 when frames are written */
    uint64_t began_ms;
};

struct journal_write {
    bool runs;
    struct env_job job;
    struct journal_member **members; /* none: the frame carries the backlogs */
    size_t members_n, members_capacity;
    struct message body; /* refers to the batches, so a truncation cannot free them */
    uint32_t salt;
    uint64_t sequence;
    uint8_t *bytes; /* aligned for direct I/O */
    size_t size_bytes, capacity_bytes;
    uint64_t long_bytes; /* see struct journal_load */
    uint64_t began_us;
    uint64_t disk_us; /* how long the write and the sync took */
    enum status result;
};

struct journal {
    struct journal_options options;
    struct env *env;
    char folder[STORAGE_PATH_SIZE];
    struct env_deferred turn;

    struct list queued;  /* members that wait for a frame */
    struct list holders; /* members with entries that their segments lack */
    size_t retired_n;    /* those of them with such entries in a retired file */
    uint64_t held_bytes; /* the sum of theirs */
    struct journal_backlog *backlogs;

    /* Members' frames may be written only while the hard state durably has this salt. */
    bool is_accepting;
    bool is_wanted; /* a log has asked while it was not accepting */
    uint32_t salt;
    uint64_t sequence; /* of the last frame that is synced */
    uint64_t last_frame_ms;
    uint64_t last_release_ms; /* when a log last gave up the retired files */
    struct journal_current current;
    struct journal_write write;
    struct journal_policy policy;
    uint64_t slow_until_us; /* see journal_has_slow_appends */

    enum journal_phase phase;
    bool is_starting;            /* this round of recycling introduces a new salt */
    bool has_files;              /* some file may exist */
    bool is_live[JOURNAL_FILES]; /* recovery may need the file */
    int spare;                   /* the file that was retired last, or JOURNAL_NO_FILE */
    uint64_t spare_bytes;
    unsigned quiet_rotations;
    uint64_t rests_until_ms;
    bool has_warned;
    struct journal_anchor anchor;
    struct hard_state_put anchor_put, synced_put;
    bool is_synced_put_running;
    struct env_job trim;
    struct env_timer tick;

    void (*on_ended)(void *owner); /* not NULL once journal_end was called */
    void *owner;
    uint64_t ends_ms;
    bool has_ended;

    struct journal_stats stats;
};

/* ---- journal.c ---- */
void journal_wake(struct journal *j);
void journal_keep_backlog(struct journal *j, struct journal_key key, struct buf *take_records);
void journal_drop_erased_backlogs(struct journal *j);

/* ---- journal_write.c ---- */
bool journal_has_room(const struct journal *j);
bool journal_awaits_room(const struct journal *j);
void journal_write_next(struct journal *j);
void journal_write_backlogs(struct journal *j);

/* ---- journal_recycle.c ---- */
bool journal_is_enabled(const struct journal *j);
void journal_recycle_begin(struct journal *j);
void journal_await_replays(struct journal *j);
/* No frame may be running. */
void journal_recycle_next(struct journal *j);
void journal_on_carried(struct journal *j);
/* A frame could not be written, and may or may not be in the file. */
void journal_suspend(struct journal *j, enum status why);

/* ---- journal_recover.c: blocking ---- */
enum status journal_recover(struct journal *j, struct err *err);

#endif
