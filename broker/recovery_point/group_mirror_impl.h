/* The inside of group mirroring:
 *
 *   group_mirror.c          life, marks and admission
 *   group_mirror_listing.c  the periodic listing of the source's groups
 *   group_mirror_job.c      the requests for some groups' members and offsets
 *   group_mirror_topics.c   which of the source's topics those offsets belong to
 *   group_mirror_store.c    clamping the safe offsets and writing them
 *   group_mirror_read.c     what OffsetFetch returns
 *   group_mirror_standby.c  provisional commits
 *   group_mirror_watch.c    groups that go on at the source although they should not
 *   group_mirror_report.c   the reports for the controllers */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_GROUP_MIRROR_IMPL_H
#define FLOTILLA_BROKER_RECOVERY_POINT_GROUP_MIRROR_IMPL_H

#include "broker/group/coordinator_impl.h"
#include "broker/group/share_group.h"
#include "broker/group/standby_offset.h"
#include "broker/metadata/cluster_mirrors.h"
#include "broker/recovery_point/group_mirror.h"
#include "broker/recovery_point/offset_batch.h"
#include "common/kafka_client/client.h"

enum {
    MIRRORED_GROUPS_MAX = 100000, /* in the memory of one broker, for each mirror */
    SOURCE_CALL_MS = 5000,
    /* A listing can lack a group while its coordinator moves, so one absence proves nothing. */
    ABSENT_LISTINGS = 12,
};

/* A group's last offsets at the source, compared with the local ones. */
struct source_usage {
    bool is_observed; /* by this coordinator; until then, only the mark knows anything */
    bool reads_promoted_topic;
    /* Of the offsets that are no longer copied, although their topics are. */
    uint32_t uncopied_n;
    uint64_t digest;
    bool is_ahead, differs;
    int64_t moved_wall_ms;        /* when they were last seen to change; 0: never */
    int64_t local_commit_wall_ms; /* the latest in the same partitions */
};

enum source_presence {
    SOURCE_IDLE,     /* the group has no known members at the source, or was deleted there */
    SOURCE_ACTIVE,   /* the last listing gave a state that has members */
    SOURCE_VANISHED, /* together with most others, so its copy is kept */
};

/* What this broker has seen of one group. It is only a cache: the ledger has the group's mark. */
struct mirrored_group {
    struct slice id;
    uint32_t jobs; /* that refer to it */

    bool is_share; /* at the source */
    enum source_presence presence;
    uint32_t absent_listings; /* complete ones in a row, up to ABSENT_LISTINGS */
    int64_t listed_ms;        /* the start of the last round that listed it, or BARRIER_NEVER */
    struct source_usage usage;

    struct held_offset *offsets;
    uint64_t ticket;                 /* of the job that fetched the latest ones */
    int64_t observed_ms, current_ms; /* the latest and the stored offsets are complete up to then */
    bool is_dirty;                   /* the stored offsets may differ from the safe ones */
    bool is_storing;
    enum kafka_error store_error;

    uint64_t wanted_ticket, finished_ticket; /* of refreshes; one runs while the first is higher */
    uint64_t next_takeover_ms;               /* UINT64_MAX during an attempt */

    /* For the report. The state is `copying`, `failed` or one of the waiting states. */
    enum mirror_group_state state;
    uint64_t client_waits_until_ms; /* a takeover's result is shown until then */
    int32_t source_members, clamped_offsets;
    char *detail;
    UT_hash_handle hh;
};

enum job_kind { JOB_PERIODIC, JOB_REFRESH, JOB_TAKEOVER };

struct job_queue {
    struct list waiting;
    uint32_t running;
};

/* One mirror at this broker. It is replaced when the mirror's source or selection changes. */
struct group_mirror {
    struct group_mirrors *all;
    uint64_t since_version, source_version;
    unsigned selection_hash;
    struct kafka_client *client; /* NULL if the secrets were withheld */
    struct mirrored_group *groups;
    struct job_queue periodic, urgent;
    uint32_t references; /* being open, and each store; the client closes after its calls */
    bool is_closed;

    /* A round is a listing and the periodic jobs that it makes. */
    uint32_t round_tasks; /* those that have not ended; 0 between rounds */
    uint64_t next_round_ms;
    bool was_promoting;                 /* at the last tick */
    struct err round_error, last_error; /* the first of this round, and of the last one */
    int64_t covered_ms;                 /* -1: no round has succeeded */
    int64_t round_start_ms, covered_start_ms;
    UT_hash_handle hh;
};

struct group_mirrors {
    struct coordinator *coordinator;
    struct group_mirror *open; /* by since_version */
    size_t alive;              /* also those that are closing */
    uint64_t metadata_version;
    uint64_t tickets; /* orders the starts of jobs and the requests for a refresh */
    struct env_timer tick;
    struct env_deferred closed;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static inline const struct coordinator_opts *mirror_opts(const struct group_mirror *m)
{
    return &m->all->coordinator->opts;
}

static inline int64_t mirror_now_ms(const struct group_mirror *m)
{
    return (int64_t)env_now_ms(mirror_opts(m)->env);
}

/* NULL unless this broker coordinates the group. */
static inline struct desk *mirror_desk(const struct group_mirror *m, struct slice id)
{
    struct desk *d = NULL;
    return coordinator_desk(m->all->coordinator, id, &d) == KAFKA_NONE ? d : NULL;
}

static inline enum mirror_mark desk_mark(const struct desk *d, uint64_t mirror, struct slice id)
{
    return mirror_marks_get(ledger_marks(d->ledger), mirror, id);
}

static inline struct mirror_mark_value desk_mark_value(const struct desk *d, uint64_t mirror,
                                                       struct slice id)
{
    const struct marked_group *x = mirror_marks_find(ledger_marks(d->ledger), mirror, id);
    return x != NULL ? x->value : (struct mirror_mark_value){ .mark = MIRROR_MARK_NONE };
}

static inline bool is_settled(enum mirror_mark mark)
{
    return mark == MIRROR_MARK_TAKEN_OVER || mark == MIRROR_MARK_LOCAL;
}

/* Whether the mirror has stored offsets of the group, and may store more. */
static inline bool is_being_copied(enum mirror_mark mark)
{
    return mark == MIRROR_MARK_COPYING || mark == MIRROR_MARK_BY_PARTITION;
}

/* NULL unless the group has an offset for this very topic. */
static inline const struct ledger_offset *
desk_offset(const struct desk *d, struct slice id, const struct cluster_topic *t, int32_t partition)
{
    const struct ledger_offset *o =
        ledger_offset(ledger_group(d->ledger, id), slice_of_text(t->name), partition);
    return o != NULL && uuid_equal(o->topic_id, t->topic_id) ? o : NULL;
}

/* What a mirror has written into the stored offset, or 0. `o` may be NULL. */
static inline int64_t copied_offset(const struct ledger_offset *o)
{
    return o == NULL ? 0 : o->is_copy ? o->offset : o->source_offset;
}

static inline struct held_offset *mirrored_offset(const struct mirrored_group *g,
                                                  const struct cluster_topic *t, int32_t partition)
{
    return held_offsets_find(g->offsets, (struct offset_key){ t->topic_id, partition });
}

/* Within the last ABSENT_LISTINGS listings. `g` may be NULL. */
static inline bool is_listed(const struct mirrored_group *g)
{
    return g != NULL && g->listed_ms != BARRIER_NEVER && g->absent_listings < ABSENT_LISTINGS;
}

/* `t` and the result may be NULL. */
static inline const struct stored_mirror *mirror_of_topic(const struct cluster *c,
                                                          const struct cluster_topic *t)
{
    return t != NULL && t->mirror != NULL ? cluster_mirror(c, t->mirror->mirror) : NULL;
}

/* ---- group_mirror.c ---- */

/* NULL unless it is in the metadata. */
const struct stored_mirror *mirror_of_version(const struct cluster *c, uint64_t since_version);
/* NULL unless it is open. */
struct group_mirror *group_mirror_find(const struct group_mirrors *all, uint64_t since_version);
void group_mirror_unref(struct group_mirror *m);
/* The mirror in the metadata; NULL once it is closed or deleted. */
const struct stored_mirror *group_mirror_goal(const struct group_mirror *m);
/* Afterwards every mirror in the metadata is open, and no other. */
void group_mirrors_follow_metadata(struct group_mirrors *all);
struct mirrored_group *mirrored_group_find(const struct group_mirror *m, struct slice id);
/* Finds or adds the group. NULL if there are too many. */
struct mirrored_group *mirrored_group_get(struct group_mirror *m, struct slice id);
/* `detail` may be NULL. */
void mirrored_group_set_state(struct mirrored_group *g, enum mirror_group_state state,
                              const char *detail);
/* The group's desk if this broker coordinates it and may copy it now; otherwise NULL. */
struct desk *group_mirror_copy_desk(const struct group_mirror *m, struct slice id);
/* Whether the group has no mark, and local clients have used it. */
bool group_mirror_finds_local(const struct desk *d, const struct stored_mirror *goal,
                              struct slice id);
/* Whether the mirror copies nothing into the group, and no client waits for the source. */
bool group_mirror_is_released(const struct stored_mirror *goal, struct slice id);
bool group_has_local_members(const struct desk *d, struct slice id);
/* What to write for a new mark of the group. */
struct mirror_mark_value group_mirror_mark_value(const struct group_mirror *m, const struct desk *d,
                                                 struct slice id, enum mirror_mark mark);
void desk_write_unawaited(struct desk *d, const struct stored *records, uint32_t n);
/* These two do not wait for the result. NULL erases the mark. */
void desk_write_mark(struct desk *d, uint64_t mirror, struct slice id,
                     const struct mirror_mark_value *value);
void group_mirror_write_mark(const struct group_mirror *m, struct desk *d, struct slice id,
                             enum mirror_mark mark);

/* ---- group_mirror_listing.c ---- */

void mirror_round_start(struct group_mirror *m);
/* Remembers the first failure of the round. */
void mirror_round_fail(struct group_mirror *m, const char *why);
void mirror_round_end_task(struct group_mirror *m);
/* Whether the last good round included this coordinator partition. */
bool mirror_round_has_covered(const struct group_mirror *m, const struct desk *d);

/* ---- group_mirror_job.c ---- */

enum { NODE_UNKNOWN = -1 };

struct source_offset {
    struct slice topic;
    int32_t partition;
    int64_t offset; /* BARRIER_DELETED: only the copy has one */
    struct slice metadata;
    struct slice finished; /* of a share group: encoded offsets above `offset` */
    bool has_topic;       /* the source had a topic of that name after it had returned the offset */
    struct uuid topic_id; /* of that topic */
};
typedef ARRAY_OF(struct source_offset) source_offsets;

/* One group of a job. */
struct job_item {
    struct mirror_job *job;
    struct mirrored_group *group;
    bool has_offsets; /* the source has responded without an error for the group */
    source_offsets offsets;
    /* Anything but `copying` prevents a takeover. */
    enum mirror_group_state outcome;
    const char *detail;
};

struct mirror_job {
    struct group_mirror *mirror;
    struct list node;
    enum job_kind kind;
    bool is_share;
    int32_t source_node; /* the coordinator; NODE_UNKNOWN: the only group's must be looked up */
    uint64_t ticket;
    int64_t asked_ms; /* for the offsets */
    struct arena arena, response_arena;
    ARRAY_OF(struct job_item) items;
    struct kafka_call call;
    size_t next_describer;
    bool is_found;             /* the source has described the group */
    enum mirror_mark takeover; /* the mark that a takeover of a consumer group writes */
};

struct error_name {
    char text[40];
};
struct error_name source_error_name(int16_t error_code);

/* The caller may change the job until mirror_jobs_run. */
struct mirror_job *mirror_job_queue(struct group_mirror *m, enum job_kind kind,
                                    struct mirrored_group *first);
void mirror_job_add(struct mirror_job *j, struct mirrored_group *g);
/* Starts queued jobs, or fails them if the mirror cannot call its source. */
void mirror_jobs_run(struct group_mirror *m);
/* `failure` applies to all groups of the job, and may be NULL. */
void mirror_job_finish(struct mirror_job *j, const char *failure);
/* Sets the outcome, unless the item has already failed. */
__attribute__((format(printf, 3, 4))) void
job_item_hold(struct job_item *item, enum mirror_group_state outcome, const char *format, ...);

/* ---- group_mirror_topics.c ---- */

/* The local topic, if the mirror copies offsets into it. */
const struct cluster_topic *group_mirror_topic(const struct group_mirror *m, struct slice name);
/* Whether the offset belongs to the very topic of which `t` is a copy. */
bool source_offset_is_of(const struct source_offset *o, const struct cluster_topic *t);
/* Lowers an offset to the end entry. Later records are local ones, which the source's group has not read. */
int64_t group_mirror_limit(const struct cluster_topic *t, int32_t partition, int64_t offset);
/* Whether the group has offsets here that a deletion at the source would remove. */
bool group_mirror_has_copies(const struct group_mirror *m, struct slice id);
/* Hands the offsets that the job's last call has fetched to their groups, and finishes the job. */
void mirror_job_identify_topics(struct mirror_job *j);

/* ---- group_mirror_standby.c ---- */

/* Whether a client of a standby has committed the offset, which may be NULL. */
bool standby_is_commit(const struct stored_mirror *goal, const struct ledger_offset *o);
/* If `stored` is such a commit, changes the copy `v` so that it goes beside that commit. */
void standby_keep_commit(const struct stored_mirror *goal, const struct desk *d, struct slice id,
                         const struct ledger_offset *stored, struct offset_commit_value *v);
/* For a group without writes in flight. */
void standby_settle_commits(struct desk *d, struct slice id);
/* Ends the group's drill if it has moved here, a topic was switched, or the mirror is deleted. Returns
 * whether a client may go on. */
bool standby_apply_switch(const struct group_mirrors *all, struct desk *d, uint64_t mirror,
                          struct slice id);
void standby_admit(struct group_mirror *m, struct desk *d, struct slice id);

/* ---- group_mirror_watch.c ---- */

/* Whether a commit has taken this partition over, in a group whose other ones are copied. */
bool group_mirror_partition_is_local(const struct group_mirror *m, struct desk *d, struct slice id,
                                     const struct cluster_topic *t, int32_t partition);
void source_usage_update(struct job_item *item);
enum mirror_group_conflict source_usage_conflict(const struct group_mirror *m, const struct desk *d,
                                                 const struct mirrored_group *g);
/* Adds to a mark what the next coordinator needs in order to report a divergence. */
void source_usage_save(const struct group_mirror *m, const struct desk *d, struct slice id,
                       struct mirror_mark_value *value);
bool source_usage_is_unsaved(const struct group_mirror *m, const struct desk *d,
                             const struct marked_group *x);

/* ---- group_mirror_store.c ---- */

/* Starts to store the safe offsets of all dirty groups. */
void mirrored_groups_store(struct group_mirror *m);
/* If the job allows a takeover, starts to store the group's latest offsets, and then the mark. */
void mirror_job_take_over(const struct mirror_job *j);

#endif
