/* The inside of the share service, for the files in broker/share and for tests. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_IMPL_H
#define FLOTILLA_BROKER_SHARE_SHARE_IMPL_H

#include "broker/group/core/group_id.h"
#include "broker/share/share_delivery.h"
#include "broker/share/share_findings.h"
#include "broker/share/share_reader.h"
#include "broker/share/share_retention.h"
#include "broker/share/share_service.h"
#include "broker/share/share_session.h"
#include "broker/share/share_state.h"
#include "broker/share/share_window.h"
#include "common/config/group.h"

/* The first rows are the acknowledgement types. */
enum share_counter {
    SHARE_COUNT_LOCK_TIMEOUTS = SHARE_ACK_TYPES,
    SHARE_COUNT_EXPIRED,
    SHARE_COUNT_DISCARDED,
    SHARE_COUNT_DEAD_REJECTED,
    SHARE_COUNT_DEAD_EXHAUSTED,
    SHARE_COUNTERS
};

struct share_service {
    struct share_service_opts opts;
    struct share_sessions *sessions;
    struct list led; /* struct share_partition */
    struct share_jobs jobs;
    struct share_losses losses;
    struct metric_family *counter_families[SHARE_COUNTERS];
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

/* The extension of a partition that has, or had, share groups. */
struct share_partition {
    struct share_service *service;
    struct partition *partition;
    struct share_state state;
    /* The rest is used only while the replica leads. */
    struct list led_node;
    struct share_delivery *deliveries; /* a hash table by group id, with every group of `state` */
    size_t unfinished;                 /* records of all deliveries */
    struct share_retention retention;
    struct share_writer writer;
    struct env_timer dead_letter_timer;
};

/* What the leader knows of one group in one partition. It is rebuilt from the replicated state when
 * leadership begins and when the group is reset. */
struct share_delivery {
    struct share_partition *owner;
    const struct share_group_state *state;
    struct share_window window;
    struct share_reader reader;
    /* Each waiting member is in one of these lists. The first has waited longer than the second. The
     * third has those that found the log being read; all of them are woken when the read ends. */
    struct list offered_watches, watches, load_watches;
    struct env_deferred next_offer;
    bool is_offering;       /* next_offer is pending */
    struct env_timer timer; /* for the earliest lock or back-off */
    uint64_t timer_due_ms;
    /* No record below this offset is available or backing off, and end_offset is not below it. */
    int64_t expired_offset;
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
void share_delivery_lock(struct share_delivery *d, struct share_record *r, uint64_t holder_id,
                         uint64_t due_ms);
/* These write a transition, which takes effect when it is applied. */
void share_delivery_finish(struct share_delivery *d, struct share_record *r);
void share_delivery_archive(struct share_delivery *d, struct share_record *r,
                            enum share_outcome why, int16_t delivery_count);
/* Archives the offsets from the window's end up to end_offset. */
void share_delivery_skip_to(struct share_delivery *d, int64_t end_offset);
void share_delivery_release(struct share_delivery *d, uint64_t holder_id,
                            enum share_session_end how);
int64_t share_delivery_lag(const struct share_delivery *d);

/* share_acquire.c: false if share_acquire would certainly find nothing */
bool share_delivery_has_work(const struct share_delivery *d);

/* share_dead_letters.c */
extern const struct forward_source share_dead_letter_source;
/* False also if that topic is the partition's own, which holds the records already. */
bool share_has_dead_letter_topic(const struct share_delivery *d);
void share_dead_letters_submit(struct share_partition *sp);
/* The lowest offset whose dead letter the forwarder has yet to write; UINT64_MAX if there is none. */
uint64_t share_first_unwritten_dead_letter(const struct share_delivery *d);

/* share_calls.c: the handler of LEADER_CALL_SHARE */
void share_serve_call(void *service, struct partition *p, struct slice body,
                      struct leader_caller caller);

/* share_metrics.c */
void share_metrics_open(struct share_service *s);
/* The group id as text, for labels and log lines. */
const char *share_group_text(const struct share_delivery *d, char out[GROUP_ID_LABEL_SIZE]);
void share_count(struct share_delivery *d, enum share_counter counter, uint64_t n);

#endif
