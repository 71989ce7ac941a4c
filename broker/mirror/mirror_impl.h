/* The inside of the mirror service, for the files of this directory.
 *
 * A leader has one copier for each mirrored partition. The copiers of one mirror share a link to its
 * source, and those whose partitions have the same leader there share a session of that link. */
#ifndef FLOTILLA_BROKER_MIRROR_MIRROR_IMPL_H
#define FLOTILLA_BROKER_MIRROR_MIRROR_IMPL_H

#include "broker/metadata/cluster_mirrors.h"
#include "broker/mirror/mirror_lag.h"
#include "broker/mirror/mirror_service.h"
#include "broker/mirror/mirror_state.h"
#include "broker/mirror/source_batches.h"
#include "broker/partition/partition_arrivals.h"
#include "broker/partition/partition_gap.h"
#include "common/base/barrier.h"
#include "common/kafka_client/client.h"

struct mirror_service {
    struct mirror_service_opts opts;
    uint64_t mirrors_version; /* of the metadata that the copiers have been told of */
    struct list copiers;
    struct list due; /* copiers that advance at the end of this loop iteration */
    struct list links;
    struct env_deferred work;
    size_t held_bytes; /* fetched and not yet committed, or reserved for a running Fetch */
    size_t sessions_n;
    size_t searches_reading_n; /* see continued_log.c */
    size_t discards_calls_n;   /* see source_discards.c */
    size_t operations_n;       /* links and jobs that a close must wait for */
    struct metric_family *copied_bytes;
    struct trace_ration failures_ration;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* The extension's state on every replica. */
struct mirror_partition {
    struct mirror_service *service;
    struct partition *partition;
    struct mirror_state state; /* committed */
    struct copier *copier;     /* NULL unless this replica leads */
};

/* The step decides which list `node` is in. */
enum copier_step {
    COPIER_STOPPED, /* none: it is paused, blocked, ended, or has not begun */
    COPIER_BACKING_OFF,
    COPIER_LOCATING, /* a list of its link: it waits for the source's metadata */
    COPIER_CHECKING, /* a list of its session: it waits for OffsetForLeaderEpoch or ListOffsets */
    COPIER_FETCHING, /* the members of its session */
};

/* Batches of one response that are not appended yet. */
struct fetched {
    struct buf *buf; /* NULL: there are none */
    size_t held_bytes;
    struct fetch_aborted_transaction *aborted;
    struct source_batches batches;
    struct source_batch current; /* NONE: take the next one */
    struct buf *trimmed;         /* replaces `buf` as the owner of `current` */
    struct trim_job *trim;
    int32_t last_epoch; /* of the last batch that was taken */
    uint64_t received_ms;
};

struct uncommitted {
    uint64_t end_offset;
    size_t bytes;
};

/* What the source of a queue has discarded; see source_discards.c. */
struct source_discards {
    struct barrier barrier;     /* its metadata are the encoded offsets */
    struct discards_call *call; /* NULL unless one runs */
    struct env_timer timer;     /* runs until the next call is due */
};

struct copier {
    struct mirror_service *service;
    struct partition *partition;
    struct mirror_state state;   /* including the entries that this leader has proposed */
    uint64_t log_start_offset;   /* likewise */
    struct barrier source_start; /* the source's log start offset */
    int64_t gap_ms;              /* when the copy last skipped deleted records; -1: never */
    int64_t gap_end_offset;
    struct source_discards discards;
    struct arrival_series arrivals; /* of the last response, as far as its batches reach */
    int64_t planned_gap_end_offset; /* of the last response, until it is proposed; otherwise 0 */
    int64_t leads_since_ms;
    struct list service_node, due_node;
    struct env_timer repeat_timer; /* after the log has refused an entry */

    enum copier_step step;
    struct list node, link_node;
    struct source_link *link;       /* NULL while it is stopped */
    struct source_session *session; /* while it is checking or fetching */
    struct uuid source_topic_id;
    int32_t leader_epoch; /* of the source's leader that it is checked against */
    bool needs_start;     /* the source has answered OFFSET_OUT_OF_RANGE */
    bool is_asked;        /* the running check includes it */
    int64_t jump_offset;  /* the source's log start, while that lies beyond the log end */
    /* With this retention, the source needs no record below the start of a continued log; -1: unknown. */
    int64_t checked_retention_ms;
    int64_t asked_retention_ms; /* of the running ListOffsets; -1 if that has another purpose */
    struct env_timer backoff_timer;
    struct batch_search *search; /* for the last batch of a continued log; may be NULL */

    /* Its place in the fetch session. */
    struct list changed_node;
    bool is_in_session; /* the source knows fetch_offset */
    bool has_response;  /* since it joined; from then on, silence means that nothing changed */
    bool is_comparing;  /* it fetches its last batch again, and appends nothing */
    bool is_suspect;    /* it may have caused an oversized response */
    uint64_t fetch_offset;
    bool has_forgotten_epoch; /* the source's leader does not know the last copied epoch */
    int64_t offered_offset; /* the source's stable offset; -1 before the session's first response */
    bool is_behind;         /* the source has batches at fetch_offset */
    int64_t progress_ms;    /* when it last got further, or was not behind */

    struct fetched fetched;
    ARRAY_OF(struct uncommitted) uncommitted;
    size_t uncommitted_bytes;
    struct mirror_lag lag;
    struct mirror_lag age;     /* like `lag`, but with the times of the requests */
    int64_t hole_end_offset;   /* the source seems to have no batch from the log end up to here */
    bool is_checking_hole;     /* the running or next check looks for records beyond the log end */
    bool has_withheld_records; /* it has found some */

    /* The failures since the last good response. */
    uint32_t failures_n;
    bool has_seen_divergence;
    int64_t failing_since_ms;
    enum mirror_reason reason;
    char *detail;
};

struct topic_ids {
    struct uuid source, local;
};

struct source_link {
    struct mirror_service *service;
    struct list node;
    char *name; /* of the mirror */
    uint64_t since_version, source_version;
    struct kafka_client *client;
    bool is_used;                      /* by a copier, since the last survey */
    struct list copiers;               /* by link_node */
    struct list unlocated, refreshing; /* copiers before and during a metadata request */
    struct list sessions;
    ARRAY_OF(struct topic_ids) topics; /* of the mirror, ordered by source id */
    bool lacks_topic_ids;              /* of some topic, so Fetch must name them */
    struct kafka_refresh refresh;
    struct arena refresh_arena;
    bool is_survey_due;
    struct env_timer survey_timer;
    struct env_timer watch_timer; /* runs while there are sessions */
    bool has_left_broker;         /* the running refresh has given up on one */
    uint64_t bytes_per_second;
    uint64_t paid_until_us; /* when the bytes so far will have been within that rate */
    uint64_t *copied_bytes;
};

struct source_session {
    struct source_link *link;
    struct list node;
    int32_t node_id; /* of the source's broker */

    struct list unchecked, checking; /* copiers before and during a check */
    struct kafka_call check;
    struct arena check_arena;

    struct list members;
    struct list changed; /* members that the next request must add, move or forget */
    size_t in_session_n, behind_n;
    int32_t id, epoch; /* of the fetch session (KIP-227) */
    bool needs_reset;  /* the next request is a full one */
    bool has_suspects, is_probing;
    struct kafka_call fetch;
    struct arena fetch_arena;
    size_t reserved_bytes;
    int64_t sent_ms, answered_ms;
    int64_t answered_sent_ms; /* when the request was sent whose response came at answered_ms */
    int64_t full_ms;          /* when a response last had no room for further partitions */
    bool was_crowded; /* the last response had records or was throttled, so it may lack others */
    int64_t empty_since_ms; /* since then no member has joined, and no response was crowded */
    struct env_timer pause_timer;
};

static inline struct env *copier_env(const struct copier *c)
{
    return c->service->opts.env;
}

static inline int64_t mirror_now_ms(const struct mirror_service *m)
{
    return (int64_t)env_now_ms(m->opts.env);
}

static inline size_t mirror_budget_bytes(const struct mirror_service *m)
{
    return m->opts.account->limit_bytes / 4;
}

/* mirror_service.c */
/* Advances the due copiers, and then the links, at the end of this loop iteration. */
void mirror_service_wake(struct mirror_service *m);
void mirror_service_end_operation(struct mirror_service *m);
/* The replica that serves this partition here, or NULL. */
struct mirror_partition *mirror_service_find(const struct mirror_service *m,
                                             const struct cluster_topic *topic, int32_t partition);

/* mirror_report.c */
void mirror_metrics_open(struct mirror_service *m);

/* copier.c */
struct copier *copier_new(struct mirror_partition *mp);
void copier_free(struct copier *c);
void copier_wake(struct copier *c);
void copier_advance(struct copier *c);
/* Leaves the source, and drops what is not appended. The next advance starts again, if it is due. */
void copier_stop(struct copier *c);
enum status copier_propose(struct copier *c, struct mirror_entry entry);
/* The committed log has every record that the source has below this offset. */
int64_t copier_copied_offset(const struct copier *c);
/* Brings c->lag up to date. */
void copier_update_lag(struct copier *c);

/* copier_failures.c. Each of these failures makes the copier leave its session and back off. */
__attribute__((format(printf, 3, 4))) void copier_fail(struct copier *c, enum mirror_reason reason,
                                                       const char *format, ...);
void copier_fail_call(struct copier *c, enum status result, const struct kafka_call *call);
void copier_fail_code(struct copier *c, const char *api, int16_t error_code);
/* The source's log differs from `source_offset` on; -1 if it only ends below the local one. */
void copier_fail_diverged(struct copier *c, int64_t source_offset);
/* Records a reason that only the operator can clear. */
enum status copier_block(struct copier *c, enum mirror_reason reason, int64_t source_offset);
void copier_clear_failures(struct copier *c);
int64_t copier_failing_ms(const struct copier *c);

/* copier_append.c */
/* Takes a partition's part of a Fetch response. Returns whether the log has grown, or will. */
bool copier_take(struct copier *c, const struct fetch_partition_result *result);
/* Appends what is waiting. The results are those of partition_import.h. */
enum status copier_append(struct copier *c);
/* Moves the log start to the source's, as far as that is safe. */
enum status copier_follow_log_start(struct copier *c);
/* Closes a hole that no batch of the source has announced. */
enum status copier_skip_to(struct copier *c, uint64_t offset);
/* Counts the offsets from the log end up to a higher one as lost. Call it before skipping them. */
enum status copier_record_loss(struct copier *c, uint64_t to_offset);
void copier_drop_fetched(struct copier *c);
void copier_release_below(struct copier *c, uint64_t committed_offset);
bool copier_can_fetch(const struct copier *c);
/* Records how current the copy is, if the last such entry is older than interval_min_ms. */
enum status copier_record_sync(struct copier *c, int64_t interval_min_ms);

/* A partition that was added after a failover may have existed at the source. `goal` may be NULL. */
static inline bool mirror_partition_needs_gap(const struct partition *p,
                                              const struct stored_mirror_topic *goal)
{
    return goal != NULL && goal->phase == MIRROR_PHASE_ENDED && goal->is_failover &&
           partition_is_blank(p);
}

/* continued_log.c */
/* OK: state.last_batch is ready for the first comparison. NOT_READY, BUSY: call again. */
enum status continued_log_search(struct copier *c);
void continued_log_forget(struct copier *c);

/* source_discards.c */
/* Asks the source, if that is due. */
void source_discards_poll(struct copier *c);
void source_discards_open(struct copier *c, int64_t copied_until_ms);
/* The log is about to follow another source. */
void source_discards_forget(struct copier *c);
void source_discards_close(struct copier *c);

/* source_link.c */
/* NULL if the mirror's secrets were withheld. */
struct source_link *source_link_get(struct mirror_service *m, const struct stored_mirror *mirror);
/* Applies a change of the metadata, which may close the link. */
void source_link_follow(struct source_link *link);
void source_link_close(struct source_link *link);
void source_link_advance(struct source_link *link);
void source_link_locate(struct source_link *link, struct copier *c);
/* The local topic for a topic id of the source, or NULL. */
const struct cluster_topic *source_link_topic(const struct source_link *link,
                                              struct uuid source_id);
/* The copier of a partition that a response names, if it is in this session. */
struct copier *source_session_find(const struct source_session *s,
                                   const struct cluster_topic *topic, int32_t partition);

/* source_check.c */
void source_check_add(struct source_session *s, struct copier *c);
/* Whether the start of a continued log has to be compared with what the source keeps. */
bool source_check_awaits_purge(const struct copier *c);
void source_check_advance(struct source_session *s);

/* source_fetch.c */
void source_fetch_add(struct source_session *s, struct copier *c);
void source_fetch_remove(struct source_session *s, struct copier *c);
void source_fetch_advance(struct source_session *s);
/* Starts a check if the source seems to have no batch from this copier's log end on. */
void source_fetch_check_hole(struct copier *c);
/* Whether the source has long claimed records for this copier without returning any. */
bool source_fetch_is_starved(const struct copier *c);

#endif
