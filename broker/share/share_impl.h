/* The inside of the share service, for the files in broker/share and for tests. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_IMPL_H
#define FLOTILLA_BROKER_SHARE_SHARE_IMPL_H

#include "broker/group/core/group_id.h"
#include "broker/share/share_counts.h"
#include "broker/share/share_delay.h"
#include "broker/share/share_delivery.h"
#include "broker/share/share_findings.h"
#include "broker/share/share_keys.h"
#include "broker/share/share_late_deletes.h"
#include "broker/share/share_rate.h"
#include "broker/share/share_reader.h"
#include "broker/share/share_retention.h"
#include "broker/share/share_service.h"
#include "broker/share/share_session.h"
#include "broker/share/share_state.h"
#include "broker/share/share_survey.h"
#include "broker/share/share_unattended.h"
#include "broker/share/share_window.h"
#include "broker/share/subscription_findings.h"
#include "common/config/group.h"

enum { SHARE_FIRST_ATTEMPT_ALONE = 5 };

/* The first rows are the acknowledgement types. */
enum share_counter {
    SHARE_COUNT_LOCK_TIMEOUTS = SHARE_ACK_TYPES,
    SHARE_COUNT_EXPIRED,
    SHARE_COUNT_DISCARDED,
    SHARE_COUNT_DEAD_REJECTED,
    SHARE_COUNT_DEAD_EXHAUSTED,
    SHARE_COUNT_UNREADABLE, /* only for a feed group */
    SHARE_COUNTERS
};

struct share_service {
    struct share_service_opts opts;
    struct share_sessions *sessions;
    struct list led;              /* struct share_partition */
    struct list feeding;          /* those of them that have a feed */
    struct feed_plan *feed_plans; /* a hash table of the current ones, by topic id */
    struct share_jobs jobs;
    struct share_losses losses;
    struct share_findings_scan scan;
    struct share_unattended unattended;
    struct unreadable_bodies unreadable;
    struct metric_family *counter_families[SHARE_COUNTERS];
    uint64_t counters_version; /* of the metadata, when the counters of deleted topics last ended */
    struct env_timer handover_timer;
    void (*on_handed_over)(void *arg);
    void *on_handed_over_arg;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* The extension of a partition that has, or had, share groups. */
struct share_partition {
    struct share_service *service;
    struct partition *partition;
    struct share_state state;
    struct share_keys keys;
    struct redrive *redrive; /* NULL unless the partition has had one */
    /* The rest is used only while the replica leads. */
    struct list led_node, feeding_node;
    struct feed *feed;                 /* NULL unless a queue subscribes to the topic */
    struct share_delivery *deliveries; /* a hash table by group id, with every group of `state` */
    size_t unfinished;                 /* records of all deliveries */
    struct share_retention retention;
    struct share_writer writer;
    struct share_rate sent;
    struct env_timer dead_letter_timer;
    struct env_timer handover_timer; /* runs while a handover does */
    uint64_t handover_began_ms, handover_deadline_ms;
    uint64_t handover_waited_ms; /* when it last waited for a lock */
    int64_t handover_slack_ms;   /* see share_handover.c */
};

/* Finds a holder's detached records. A row may outlast its hold. */
struct share_detached {
    struct share_detached_row {
        uint64_t holder_id;
        int64_t offset;
    } *rows; /* sorted */
    size_t n;
    bool is_outdated; /* rows are missing */
};

struct share_polls {
    struct list waiting; /* struct share_poll, oldest first */
    int64_t promised; /* records for which polls were woken; the timer runs while there are any */
    unsigned lapses;
    struct env_timer timer;
};

/* What the leader knows of one group in one partition. It is rebuilt from the replicated state when
 * leadership begins and when the group is reset. */
struct share_delivery {
    struct share_partition *owner;
    const struct share_group_state *state;
    struct share_window window;
    struct share_reader reader;
    struct share_survey survey;
    /* Where the group began, and until when others that start are its peers: see share_readers.h. */
    int64_t first_offset;
    uint64_t peers_until_ms;
    struct share_rate finished;
    struct share_late_deletes late_deletes;
    uint64_t new_until_ms; /* see share_delivery_is_new */
    uint64_t delivered_ms; /* when this leader last gave a record to a worker, or 0 */
    /* Each waiting member is in one of these lists. The first has waited longer than the second. The
     * third has those that found the log being read; all of them are woken when the read ends. */
    struct list offered_watches, watches, load_watches;
    struct env_deferred next_offer;
    bool is_offering;       /* next_offer is pending */
    struct env_timer timer; /* for the earliest lock or back-off */
    uint64_t timer_due_ms;
    /* No record below this offset is available or backing off, and end_offset is not below it. */
    int64_t expired_offset;
    struct share_detached detached;
    struct share_polls polls;
    int64_t next_retry_offset; /* where the next request looks for retries, if they take turns */
    int64_t retry_round_end;   /* later retries wait for the next round, so that this one ends */
    int64_t retry_excess;      /* retries beyond their half of the recent deliveries */
    /* After retries have failed slowly, first deliveries go first until then. Retries then resume with one
     * in a response, and each that succeeds allows another. */
    uint64_t retries_resume_ms;
    int64_t retries_max; /* 0: no limit */
    struct share_reliable_member reliable;
    bool
        is_retry_turn; /* in a FIFO queue: the last group got first deliveries while retries waited */
    struct share_delay *delay; /* NULL unless it is a FIFO queue with a delay */
    bool is_queue_open;
    bool is_feed; /* of a subscription: the window stays empty, and ends at the start offset */
    int64_t checked_end_offset; /* of the window, at the last retention check */
    int64_t seen_record_end;    /* share_delivery_skip_markers has found a record just below it */
    bool is_seeking_record;     /* that function waits for the reader */
    uint64_t *counters[SHARE_COUNTERS]; /* NULL until first used */
    UT_hash_handle hh;
};

static inline struct env *share_env(const struct share_delivery *d)
{
    return d->owner->service->opts.env;
}

/* Valid until the end of the current callback. */
static inline const struct group_config *share_config(const struct share_delivery *d)
{
    return cluster_group_config(d->owner->service->opts.cluster, d->state->group_id);
}

static inline bool share_is_queue_group(const struct partition *p, struct slice group_id)
{
    const char *queue_group = partition_spec(p)->config.queue_group;
    return queue_group[0] != '\0' && slice_equal_text(group_id, queue_group);
}

/* Other groups that read the topic of a FIFO queue follow their own settings. */
static inline bool share_is_fifo(const struct share_delivery *d)
{
    return partition_spec(d->owner->partition)->config.role.is_fifo &&
           share_is_queue_group(d->owner->partition, d->state->group_id);
}

/* share_partition.c */
extern const struct extension_type share_extension;
/* Applies a valid change on any replica. */
void share_partition_apply(struct share_partition *sp, const struct share_change *change,
                           int64_t time_ms);
static inline bool share_partition_leads(const struct share_partition *sp)
{
    return list_is_linked(&sp->led_node);
}
struct share_delivery *share_partition_delivery(const struct share_partition *sp,
                                                struct slice group_id);
/* How many more unfinished records the group may have. */
size_t share_delivery_room(const struct share_delivery *d);

/* share_delivery.c */
struct share_delivery *share_delivery_new(struct share_partition *sp,
                                          const struct share_group_state *state);
void share_delivery_free(struct share_delivery *d);
/* Gives records the states that have just been applied. */
void share_delivery_apply(struct share_delivery *d, const struct share_range_array *ranges);
/* Archives what retention has removed. */
void share_delivery_expire(struct share_delivery *d);
/* The same, and wakes as many watches as can acquire a record. */
void share_delivery_settle(struct share_delivery *d);
/* Makes the timer visit the records by this time. */
void share_delivery_schedule(struct share_delivery *d, uint64_t due_ms);
/* Ends a lock or a lease without a write. */
void share_delivery_make_available(struct share_delivery *d, struct share_record *r);
/* The number of deliveries after which a record is archived; INT64_MAX if there is no limit. */
int64_t share_delivery_limit(const struct share_delivery *d, const struct group_config *config);
/* Whether records at the delivery limit stay archiving until the operator chooses what becomes of them. */
bool share_delivery_keeps_exhausted(const struct share_delivery *d);
/* The only way to finish a failed record without a dead letter. False: the record must stay. */
bool share_delivery_try_discard(struct share_delivery *d, struct share_record *r);
/* These write a transition, which takes effect when it is applied. */
void share_delivery_finish(struct share_delivery *d, struct share_record *r);
/* Makes the record available with its present delivery count. */
void share_delivery_requeue(struct share_delivery *d, struct share_record *r);
void share_delivery_archive(struct share_delivery *d, struct share_record *r,
                            enum share_outcome why, int16_t delivery_count);
/* Archives the offsets from the window's end up to end_offset. */
void share_delivery_skip_to(struct share_delivery *d, int64_t end_offset);
void share_delivery_release(struct share_delivery *d, uint64_t holder_id,
                            enum share_session_end how);

/* share_holds.c */
enum share_hold_kind { SHARE_HOLD_LOCK, SHARE_HOLD_DURABLE_LOCK, SHARE_HOLD_LEASE };
enum { SHARE_NO_HOLDER = 0 };
/* The terms on which a client gets records. The clocks are read once, so that those form one range. */
struct share_hold {
    enum share_hold_kind kind;
    int32_t duration_ms;
    uint64_t holder_id;
    uint64_t due_ms; /* monotonic */
    int64_t wall_ms; /* when it begins */
};
struct share_hold share_hold_now(const struct share_delivery *d, enum share_hold_kind kind,
                                 uint64_t holder_id, int64_t duration_ms);
/* A lock with the group's settings. */
struct share_hold share_lock_now(const struct share_delivery *d, uint64_t holder_id);
/* Begins or renews a hold, and returns whether it was written. */
bool share_hold_grant(struct share_delivery *d, struct share_record *r,
                      const struct share_hold *hold);
/* Takes back share_extend_locks: the holder's locks end one lock duration after active_ms. */
void share_shorten_locks(struct share_delivery *d, uint64_t holder_id, uint64_t active_ms);
/* Appends the records that an earlier leader has handed out to the window. */
void share_hold_restore(struct share_delivery *d, const struct share_range *range);
void share_hold_detach(struct share_delivery *d, struct share_record *r);
/* The holder's first detached record at or after the offset, or NULL. */
struct share_record *share_hold_next_detached(struct share_delivery *d,
                                              const struct share_hold *hold, int64_t from_offset);
/* When the record was first leased; wall_ms if no lease has committed. */
int64_t share_first_leased_ms(const struct share_delivery *d, int64_t offset, int64_t wall_ms);

/* share_discard.c: adds the offsets that the group has not finished */
void share_discard_add_group(const struct share_delivery *d, struct offset_set *out);

/* share_handover.c: as `hand_over` in struct extension_type */
bool share_handover_step(void *state, enum handover_step step);
/* Whether a member that needs this long for a response gets no records now. */
bool share_handover_withholds(const struct share_partition *sp, int64_t expected_ms);

/* share_polls.c */
void share_polls_offer(struct share_delivery *d);
void share_polls_note_receive(struct share_delivery *d, int64_t records);
void share_polls_close(struct share_delivery *d);

/* share_acquire.c */
enum status share_acquire_with(struct share_delivery *d, const struct share_hold *hold,
                               struct share_budget *budget, struct share_acquired *out);
/* Passes the transaction markers and aborted records at the window's end, as a fetch would. */
void share_delivery_skip_markers(struct share_delivery *d);
/* False if share_acquire would certainly find nothing */
bool share_delivery_has_work(const struct share_delivery *d);

/* share_dead_letters.c */
extern const struct forward_source share_dead_letter_source;
/* False also if that topic is the partition's own, which holds the records already. */
bool share_has_dead_letter_topic(const struct share_delivery *d);
void share_dead_letters_submit(struct share_partition *sp);
/* The lowest offset whose dead letter the forwarder has yet to write; UINT64_MAX if there is none. */
uint64_t share_first_unwritten_dead_letter(const struct share_delivery *d);

/* The group whose records a dead-letter intent finishes when it closes. False if it has none. */
bool share_dead_letters_mover(struct slice encoded, struct slice *group_id, int64_t *generation);

/* share_moves.c */
/* Gives the intent's records this outcome, on any replica. False: the intent is malformed. */
bool share_moves_set(struct share_partition *sp, struct slice group_id, int64_t generation,
                     const struct forward_intent *intent, enum share_outcome outcome);
void share_moves_mark(struct share_delivery *d, const struct forward_intent *intent);
/* Marks the records of all open intents, for a new leader. */
void share_moves_restore(struct share_partition *sp);
/* As in struct forward_source. */
bool share_moves_is_withdrawn(const void *state, struct slice context, uint64_t offset);
/* The target has committed the copies. */
void share_moves_finish(struct share_partition *sp, struct slice group_id, int64_t generation,
                        const struct forward_intent *intent);
/* The target has been deleted, so the records are available again. */
void share_moves_undo(struct share_partition *sp, struct slice group_id, int64_t generation,
                      const struct forward_intent *intent);

/* share_calls.c: the handler of LEADER_CALL_SHARE */
void share_serve_call(void *service, struct partition *p, struct slice body,
                      struct leader_caller caller);

/* share_retention.c: starts a call with a queue_open_call for this partition. The caller sets the kind
 * and the callback. Returns false, without a callback, if __consumer_offsets is missing. */
bool share_call_coordinator(const struct share_partition *sp, struct slice group_id,
                            struct leader_call *call);

/* share_metrics.c */
void share_metrics_open(struct share_service *s);
/* Creates the series that operators alert on, at 0. */
void share_metrics_begin(const struct share_delivery *d);
/* Ends a deleted group's counters for the topic, unless a partition led here still has the group. */
void share_metrics_end(const struct share_partition *sp, struct slice group_id);
/* The group id as text, for labels and log lines. */
const char *share_group_text(const struct share_delivery *d, char out[GROUP_ID_LABEL_SIZE]);
void share_count(struct share_delivery *d, enum share_counter counter, uint64_t n);

/* Whether a restore has yet to bring back the groups' progress in the partition. */
bool share_awaits_progress(const struct share_service *s, const struct partition *p);

#endif
