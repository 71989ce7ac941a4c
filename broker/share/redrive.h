/* Moves the unfinished dead letters of one partition back. docs/internals/share-partitions.md has the
 * design. Private to broker/share.
 *
 * A struct redrive is owned by struct share_partition and used only on the event loop. Its tasks and
 * its finished offsets are replicated. */
#ifndef FLOTILLA_BROKER_SHARE_REDRIVE_H
#define FLOTILLA_BROKER_SHARE_REDRIVE_H

#include "broker/share/dead_letter.h"
#include "broker/share/share_impl.h"
#include "proto/gen/redrive_log.h"

enum {
    REDRIVE_FORMAT = 128,     /* the first byte of its entries, intents and snapshots */
    REDRIVE_TASKS_MAX = 10,   /* that a partition remembers, as in SQS */
    REDRIVE_ITEMS_MAX = 1000, /* of one intent */
    REDRIVE_ORIGINALS_BYTES_MAX = 2 << 20, /* that one intent carries */
};

struct redrive {
    struct share_partition *owner;
    struct redrive_task tasks[REDRIVE_TASKS_MAX]; /* oldest first; only the last can be running */
    struct buf *task_bytes[REDRIVE_TASKS_MAX];    /* which their slices point into */
    size_t tasks_n;
    bool has_choice; /* the running task moves only the offsets in `chosen` */
    struct offset_set chosen;
    struct offset_set finished; /* redrive_finished.c */
    struct redrive_run *run;    /* the leader's progress in the running task; may be NULL */
};

static inline bool redrive_has_format(struct slice bytes)
{
    return bytes.n > 0 && bytes.at[0] == REDRIVE_FORMAT;
}

/* ---- redrive_state.c: on every replica ---- */

extern const struct forward_source redrive_source;
void redrive_free(struct redrive *take_rd);
enum status redrive_apply(struct share_partition *sp, struct slice payload);
/* For a change without a group, as redrive_write_finished writes it. */
enum status redrive_apply_finished(struct share_partition *sp, struct share_change change);
void redrive_forget_below(struct redrive *rd, int64_t offset);
/* Wraps the snapshot of the share groups, which may be NULL. */
struct buf *redrive_save(const struct redrive *rd, struct buf *take_share_snapshot);
enum status redrive_load(struct share_partition *sp, struct slice bytes,
                         struct slice *share_snapshot);
/* Reads the redrive_choice that may end a message. Returns its offsets; null if there is none. */
struct slice redrive_read_choice(struct reader *r);
/* Both return NULL if there is none. `rd` may be NULL. */
struct redrive_task *redrive_find(struct redrive *rd, struct uuid id);
struct redrive_task *redrive_running(struct redrive *rd);
/* Of any task if the id is NULL. */
bool redrive_has_open_intent(const struct redrive *rd, const struct uuid *task_id);
/* Searches a sequence of encoded originals. */
bool redrive_find_original(struct slice originals, int64_t offset, struct redrive_original *out);
/* As share_dead_letters_mover. */
bool redrive_mover(struct slice encoded, struct slice *group_id, int64_t *generation);

/* ---- redrive_finished.c ---- */

/* `sp` may be NULL in both. */
const struct offset_set *redrive_finished(const struct share_partition *sp);
int64_t redrive_first_unfinished(const struct share_partition *sp, int64_t offset);
/* Whether only that set finishes the partition's records. Its share groups may just be watching. */
bool redrive_alone_finishes(const struct share_partition *sp);
/* Whether the group stands for that set. */
bool redrive_is_own_group(const struct partition *p, struct slice group_id);
/* RESET replaces the set, and INITIALIZE adds to it. */
void redrive_write_finished(struct share_partition *sp, enum share_change_kind kind,
                            const struct offset_set *offsets);
/* Finishes dead letters that are waiting or held, without a copy. They lie within the keeper's reach. */
void redrive_finish(struct share_partition *sp, const struct offset_set *offsets);
/* Whether such a change may be uncommitted, so that the state of no dead letter is certain. */
bool redrive_is_finishing(const struct share_partition *sp);
/* Call it before a group is added or deleted. Returns what it adds to the set; the caller closes that. */
struct offset_set redrive_keep_progress(struct share_partition *sp);

/* ---- redrive_run.c: at the leader ---- */

/* The group in which the dead letters finish, which is the topic's flotilla.queue.group. NULL if there
 * is none. */
struct share_delivery *redrive_keeper(const struct share_partition *sp);
enum redrive_letter_state {
    REDRIVE_LETTER_WAITING,
    REDRIVE_LETTER_HELD,
    REDRIVE_LETTER_IN_DOUBT, /* a transition has yet to commit */
    REDRIVE_LETTER_FINISHED, /* or it is being moved */
};
enum redrive_letter_state redrive_letter_state(const struct share_partition *sp, int64_t offset);
/* Whether the keeper and the finished set have room to finish the dead letter. */
bool redrive_can_reach(const struct share_partition *sp, int64_t offset);
/* Whether an intent that has yet to be applied may name any dead letter. `rd` may be NULL. */
bool redrive_is_submitting(const struct redrive *rd);
/* Proposes the start of a task that is running, and otherwise its end. `choice` may be null. */
void redrive_propose(struct share_partition *sp, const struct redrive_task *task,
                     struct slice choice);
/* Does what the running task can do now. It may propose. */
void redrive_step(struct redrive *rd);
/* The intent that redrive_step has submitted is applied. */
void redrive_note_taken(struct redrive *rd);
void redrive_stop(struct redrive *rd);

/* ---- redrive_scan.c ---- */

/* The committed records of about 1 MiB of the log. */
struct redrive_scan {
    struct redrive_letter {
        int64_t offset, timestamp_ms, producer_id;
        uint64_t key_hash;
        uint64_t job_hash; /* equal for the dead letters of one job; 0 if a client has written it */
        struct dead_letter_origin origin; /* its slices lie in `arena` */
        bool is_decided;                  /* for the owner */
    } *letters;
    size_t n;
    int64_t end_offset;
    bool is_loading;
    struct arena arena;
    struct writer
        originals; /* the wanted records below end_offset, except those that are too large */
    /* private */
    struct offset_set wanted;
    void (*on_loaded)(void *arg); /* NULL once it is freed */
    void *arg;
    struct share_jobs *jobs;
    struct partition_read read;
    struct share_chunk *chunk;
    struct env_job job;
    size_t capacity;
};
/* Calls back once it has loaded, unless it fails at once. After a failure, end_offset is the offset
 * that was given. It collects `originals` instead of letters unless `wanted` is NULL. */
struct redrive_scan *redrive_scan_start(struct share_partition *sp, int64_t offset,
                                        const struct offset_set *wanted,
                                        void (*on_loaded)(void *arg), void *arg);
/* Accepts NULL, and a scan that is loading. */
void redrive_scan_free(struct redrive_scan *take_scan);

/* ---- redrive_left.c ---- */

/* The keys of which a task has left a dead letter in a FIFO queue. All zeros is empty. */
struct redrive_left {
    struct redrive_left_key *keys;
    bool is_full; /* so it stands for every key */
};
void redrive_left_add(struct redrive_left *left, const struct redrive_letter *l);
/* Whether an earlier letter with its key was added. */
bool redrive_left_precedes(const struct redrive_left *left, const struct redrive_letter *l);
void redrive_left_clear(struct redrive_left *left);

/* ---- redrive_calls.c: the handler of LEADER_CALL_REDRIVE ---- */

void redrive_serve_call(void *service, struct partition *p, struct slice body,
                        struct leader_caller caller);

#endif
